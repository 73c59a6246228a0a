//! `tribunal completions`: the script with which a shell completes commands and flags.

use std::io;

use clap::builder::PossibleValuesParser;
use clap::{Arg, Args, Command, CommandFactory};
use clap_complete::Shell;
use tribunal_sim::campaign::verdict::Exit;

use super::{Cli, Streams, explain};
use crate::library;

/// The arguments of `tribunal completions`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  source <(tribunal completions bash)      in ~/.bashrc
  source <(tribunal completions zsh)       in ~/.zshrc, after compinit
  tribunal completions fish | source       in ~/.config/fish/config.fish")]
pub(super) struct Arguments {
    /// The shell to write the script for
    shell: Shell,
}

/// Prints the script.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    clap_complete::generate(arguments.shell, &mut offered(arguments.shell), "tribunal", streams.out);
    Ok(Exit::Met)
}

/// The command line without its hidden commands, and with the words that `explain` and `run` accept.
fn offered(shell: Shell) -> Command {
    let cli = Cli::command();
    let visible = cli.get_subcommands().filter(|command| !command.is_hide_set()).cloned();
    let commands = visible.map(|command| match command.get_name() {
        "explain" => with_words(command, explain::known()),
        // Only bash still completes files when no word matches.
        "run" | "check" | "replay" | "shrink" | "doctor" if shell == Shell::Bash => {
            with_words(command, library::names().collect())
        }
        _ => command,
    });
    let root = Command::new("tribunal").version(env!("CARGO_PKG_VERSION"));
    root.args(cli.get_arguments()).subcommands(commands)
}

fn with_words(command: Command, mut words: Vec<&'static str>) -> Command {
    words.retain(|word| word.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c)));
    words.sort_unstable();
    words.dedup();
    let parser = PossibleValuesParser::new(words);
    command.mut_args(|one: Arg| if one.is_positional() { one.value_parser(parser.clone()) } else { one })
}
