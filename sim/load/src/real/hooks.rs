//! The user's commands for the faults of brokers. They come only from `--hooks`, so a scenario or a report can never run one.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use serde::Deserialize;
use tribunal_engine::config::nearest::{nearest, suggest};
use tribunal_engine::config::properties;
use tribunal_engine::config::secrets::{HIDDEN, is_secret};
use tribunal_engine::driver::real::FileLimit;
use tribunal_results::format;
use tribunal_scenario::action::ACTIONS;
use tribunal_scenario::units;
use tribunal_sim::judge::exhibit::quoted;

use super::created::Created;
use crate::faults::{Call, Edge, Hooks, Node};
use crate::run::TICK;

const PLACEHOLDERS: [&str; 3] = ["broker", "host", "rack"];
const TIMEOUT: Duration = Duration::from_secs(120);
/// So much of the end of a command's output is kept.
const OUTPUT_BYTES: u64 = 2_000;

/// A file of hooks.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct HookFile {
    pub(super) cluster_id: String,
    #[serde(default)]
    hook: BTreeMap<String, Hook>,
    #[serde(skip)]
    pub(super) path: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Hook {
    begin: Vec<String>,
    end: Option<Vec<String>>,
    timeout: Option<String>,
}

/// A command as others may see it.
fn shown(command: &[String]) -> String {
    let is_secret =
        |word: &str| is_secret(&word.trim_start_matches('-').replace(['-', '_'], ".").to_lowercase());
    let word = |(place, word): (usize, &String)| match word.split_once('=') {
        Some((name, _)) if is_secret(name) => format!("{name}={HIDDEN}"),
        _ if place > 0
            && command[place - 1].starts_with('-')
            && !command[place - 1].contains('=')
            && is_secret(&command[place - 1]) =>
        {
            HIDDEN.to_owned()
        }
        _ if word.starts_with('{') && word.ends_with('}') && !word.contains(' ') => word.clone(),
        _ => quoted(word),
    };
    command.iter().enumerate().map(word).collect::<Vec<_>>().join(" ")
}

impl Hook {
    fn commands(&self) -> impl Iterator<Item = &Vec<String>> {
        [&self.begin].into_iter().chain(&self.end)
    }

    fn timeout(&self) -> Result<Duration, String> {
        self.timeout
            .as_deref()
            .map_or(Ok(TIMEOUT), units::duration)
            .map_err(|problem| format!("`timeout`: {problem}"))
    }
}

impl HookFile {
    /// # Errors
    /// What is wrong, and where.
    pub fn read(path: &Path) -> Result<HookFile, String> {
        let named = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
        let text = FileLimit::SETTINGS.read_text(path).map_err(|error| named(&error))?;
        // The message of the parser would quote the line, which can have a secret.
        let mut file: HookFile = toml::from_str(&text).map_err(|error| {
            let line = error.span().map_or(1, |span| text[..span.start].matches('\n').count() + 1);
            format!("{}:{line}: {}", path.display(), error.message())
        })?;
        file.path = std::path::absolute(path).map_err(|error| named(&error))?;
        for (action, hook) in &file.hook {
            file.check(action, hook).map_err(|problem| named(&format_args!("[hook.{action}]: {problem}")))?;
        }
        Ok(file)
    }

    fn check(&self, action: &str, hook: &Hook) -> Result<(), String> {
        if !ACTIONS.iter().any(|(name, _)| *name == action) {
            return Err(format!(
                "there is no such action: {}",
                suggest(action, ACTIONS.iter().map(|(name, _)| *name))
            ));
        }
        for command in hook.commands() {
            let program =
                self.program(command.first().ok_or("a command is empty; write [\"program\", \"argument\"]")?);
            let folders = std::env::var_os("PATH").unwrap_or_default();
            if !std::env::split_paths(&folders)
                .chain([PathBuf::new()])
                .any(|folder| folder.join(&program).is_absolute() && folder.join(&program).is_file())
            {
                return Err(format!(
                    "there is no program {}. Write each argument as a string of its own; there is no shell",
                    program.display()
                ));
            }
            let names = command
                .iter()
                .flat_map(|word| word.split('{').skip(1))
                .filter_map(|rest| Some(rest.split_once('}')?.0));
            let mut misspelt = names
                .filter(|name| !PLACEHOLDERS.contains(name))
                .filter_map(|name| Some((name, nearest(name, PLACEHOLDERS)?)));
            if let Some((name, near)) =
                misspelt.find(|(name, _)| !command.iter().any(|word| word.contains(&format!("${{{name}}}"))))
            {
                return Err(format!("there is no placeholder {{{name}}}; did you mean {{{near}}}?"));
            }
        }
        hook.timeout().map(drop)
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// A path is relative to the file.
    fn program(&self, word: &str) -> PathBuf {
        if word.contains('/') { self.folder().join(word) } else { word.into() }
    }

    /// The commands of an action, for the plan; `None` if it has no hook.
    pub(super) fn describe(&self, action: &str) -> Option<String> {
        Some(
            self.hook
                .get(action)?
                .commands()
                .map(|command| shown(command))
                .collect::<Vec<_>>()
                .join(", then "),
        )
    }

    /// Runs a command in a process group of its own, so that Ctrl-C reaches neither it nor a broker that it starts.
    async fn execute(&self, command: &[String], timeout: Duration) -> Call {
        let mut call =
            Call { command: shown(command), has_started: false, exit_code: None, output: String::new() };
        let result = async {
            // Unlike a pipe, a file lets a broker that the command starts go on writing.
            let mut output = tempfile::tempfile()?;
            let mut process = Command::new(self.program(&command[0]));
            process
                .args(&command[1..])
                .current_dir(self.folder())
                .stdin(Stdio::null())
                .stdout(output.try_clone()?)
                .stderr(output.try_clone()?);
            #[cfg(unix)]
            std::os::unix::process::CommandExt::process_group(&mut process, 0);
            let (mut child, started) = (process.spawn()?, std::time::Instant::now());
            call.has_started = true;
            while child.try_wait()?.is_none() && started.elapsed() < timeout {
                tokio::time::sleep(TICK).await;
            }
            let status = child.try_wait()?;
            if status.is_none() {
                #[cfg(unix)]
                let _ = rustix::process::kill_process_group(
                    rustix::process::Pid::from_child(&child),
                    rustix::process::Signal::KILL,
                );
                child.kill().and_then(|()| child.wait())?;
            }
            let (skipped, mut end) = (output.metadata()?.len().saturating_sub(OUTPUT_BYTES), Vec::new());
            output.seek(SeekFrom::Start(skipped))?;
            output.take(OUTPUT_BYTES).read_to_end(&mut end)?;
            // A line without its start could be a secret without its name.
            let text = String::from_utf8_lossy(&end);
            call.output = properties::without_secrets(if skipped > 0 {
                text.split_once('\n').unwrap_or_default().1
            } else {
                &text
            });
            call.exit_code = status.and_then(|status| status.code());
            match status {
                None => Err(io::Error::other(format!(
                    "it took longer than its timeout of {}",
                    format::time(timeout)
                ))),
                Some(status) if status.code().is_none() => Err(io::Error::other(status.to_string())),
                Some(_) => Ok(()),
            }
        };
        let problem = result.await.err().map(|error: io::Error| error.to_string()).unwrap_or_default();
        call.output = format!("{}\n{problem}", call.output.trim_end()).trim().to_owned();
        call
    }
}

/// A command with its placeholders filled in. Their values come from the cluster, so only those of plain names are accepted.
fn filled(command: &[String], node: &Node) -> Result<Vec<String>, String> {
    let mut command = command.to_vec();
    for (name, value) in
        PLACEHOLDERS.into_iter().zip([Some(node.id.to_string()), node.host.clone(), node.rack.clone()])
    {
        let placeholder = format!("{{{name}}}");
        if !command.iter().any(|word| word.contains(&placeholder)) {
            continue;
        }
        let value = value.ok_or_else(|| format!("the cluster gives no {name} for node {}", node.id))?;
        if !value.starts_with(|first: char| first.is_ascii_alphanumeric())
            || !value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:-".contains(&byte))
        {
            return Err(format!("the {name} of node {} is not a plain name: {value:?}", node.id));
        }
        command.iter_mut().for_each(|word| *word = word.replace(&placeholder, &value));
    }
    Ok(command)
}

/// Runs hooks, and keeps the `end` commands that are due in the list.
pub(super) struct Runner<'a> {
    pub(super) file: Option<&'a HookFile>,
    pub(super) created: &'a Created,
}

impl Hooks for Runner<'_> {
    fn call<'a>(&'a self, action: &'a str, edge: Edge, node: &'a Node) -> LocalBoxFuture<'a, Option<Call>> {
        Box::pin(async move {
            let (file, hook) = self.file.and_then(|file| Some((file, file.hook.get(action)?)))?;
            let refused = |output| {
                Some(Call { command: shown(&hook.begin), has_started: false, exit_code: None, output })
            };
            // Nothing begins that could not be ended.
            let commands =
                match hook.commands().map(|command| filled(command, node)).collect::<Result<Vec<_>, _>>() {
                    Ok(commands) => commands,
                    Err(why) => return refused(why),
                };
            let due = commands.get(1).map(|end| shown(end));
            if edge == Edge::Begin
                && let Err(why) = self.created.update(|list| list.hooks_due.extend(due.clone()))
            {
                return refused(why);
            }
            let call = file
                .execute(commands.get(usize::from(edge == Edge::End))?, hook.timeout().unwrap_or(TIMEOUT))
                .await;
            if if edge == Edge::End { call.exit_code == Some(0) } else { !call.has_started } {
                let done = |list: &mut super::Leftovers| {
                    list.hooks_due
                        .iter()
                        .position(|one| Some(one) == due.as_ref())
                        .map(|place| list.hooks_due.remove(place))
                };
                _ = self.created.update(|list| _ = done(list));
            }
            Some(call)
        })
    }
}
