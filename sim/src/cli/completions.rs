//! `tribunal completions`: the script with which a shell completes commands and flags.

use std::io;

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Cli, Streams};
use crate::campaign::verdict::Exit;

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
    // The generator panics if a write fails, so it does not get a pipe that can close.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut Cli::command(), "tribunal", &mut script);
    streams.out.write_all(&script)?;
    Ok(Exit::Met)
}
