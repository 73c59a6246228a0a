//! The user's commands for the faults of brokers. They come only from `--hooks`, so a scenario, a report or `created.json` can never
//! run one. No message repeats an argument, because any of them can be a secret.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;
use tribunal_engine::config::nearest::{nearest, suggest};
use tribunal_engine::driver::real::FileLimit;
use tribunal_process::private::missing_program;
use tribunal_results::format;
use tribunal_scenario::action::ACTIONS;
use tribunal_scenario::diagnostic::Lines;
use tribunal_scenario::units;
use tribunal_sim::judge::exhibit::quoted;

use crate::faults::{Edge, Node};

const PLACEHOLDERS: [&str; 3] = ["broker", "host", "rack"];
const TIMEOUT: Duration = Duration::from_secs(120);
const FORM: &str = "a key is missing or unknown, or its value has the wrong type. The file has `cluster-id = \"ID\"`, and each \
    [hook.ACTION] has `begin = [\"program\", \"argument\"]`, and can have such an `end` and `timeout = \"2m\"`";

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Tables {
    cluster_id: String,
    #[serde(default)]
    hook: BTreeMap<String, HookTable>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HookTable {
    begin: Spanned<Vec<String>>,
    end: Option<Spanned<Vec<String>>>,
    timeout: Option<String>,
}

/// A file of hooks.
pub struct HookFile {
    pub(super) cluster_id: String,
    pub(super) path: PathBuf,
    commands: BTreeMap<(String, Edge), HookCommand>,
}

/// The `begin` or the `end` of a hook.
pub(super) struct HookCommand {
    /// Never empty.
    words: Vec<String>,
    line: usize,
    pub(super) timeout: Duration,
}

/// A command as a shell would take it. It is for the user's eyes only.
pub(super) fn in_full(words: &[String]) -> String {
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}

impl HookCommand {
    pub(super) fn program(&self) -> &str {
        &self.words[0]
    }

    /// Its words with the placeholders filled in. Their values come from the cluster, so only those of plain names are accepted.
    pub(super) fn filled(&self, node: &Node) -> Result<Vec<String>, String> {
        let mut words = self.words.clone();
        for (name, value) in
            PLACEHOLDERS.into_iter().zip([Some(node.id.to_string()), node.host.clone(), node.rack.clone()])
        {
            let placeholder = format!("{{{name}}}");
            if !words.iter().any(|word| word.contains(&placeholder)) {
                continue;
            }
            let value = value.ok_or_else(|| format!("the cluster gives no {name} for node {}", node.id))?;
            if !value.starts_with(|first: char| first.is_ascii_alphanumeric())
                || !value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._:-".contains(&byte))
            {
                return Err(format!("the {name} of node {} is not a plain name: {value:?}", node.id));
            }
            words.iter_mut().for_each(|word| *word = word.replace(&placeholder, &value));
        }
        Ok(words)
    }
}

impl HookFile {
    /// # Errors
    /// What is wrong, and where.
    pub fn read(path: &Path) -> Result<HookFile, String> {
        let named = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
        let text = FileLimit::SETTINGS.read_text(path).map_err(|error| named(&error))?;
        let lines = Lines::new(&text);
        let at =
            |offset: usize, problem: &str| format!("{}:{}: {problem}", path.display(), lines.line(offset));
        let place = |error: &toml::de::Error| error.span().unwrap_or_default().start;
        // The whole error quotes the line, and the message about a wrong type quotes the value.
        let parsed = toml::de::DeTable::parse(&text).map_err(|error| at(place(&error), error.message()))?;
        let tables = Tables::deserialize(toml::de::Deserializer::from(parsed))
            .map_err(|error| at(place(&error), FORM))?;
        let mut file = HookFile {
            cluster_id: tables.cluster_id,
            path: std::path::absolute(path).map_err(|error| named(&error))?,
            commands: BTreeMap::new(),
        };
        for (action, hook) in tables.hook {
            let of_hook = |problem: String| named(&format_args!("[hook.{action}]: {problem}"));
            let actions = || ACTIONS.iter().map(|(name, _)| *name);
            if !actions().any(|name| name == action) {
                return Err(of_hook(format!("there is no such action: {}", suggest(&action, actions()))));
            }
            let timeout = hook.timeout.as_deref().map_or(Ok(TIMEOUT), units::duration);
            let timeout = timeout.map_err(|problem| of_hook(format!("`timeout`: {problem}")))?;
            for (edge, words) in
                [(Edge::Begin, hook.begin)].into_iter().chain(hook.end.map(|end| (Edge::End, end)))
            {
                let (start, words) = (words.span().start, words.into_inner());
                file.check(&words)
                    .map_err(|problem| at(start, &format!("hook {}: {problem}", edge.of(&action))))?;
                file.commands
                    .insert((action.clone(), edge), HookCommand { words, line: lines.line(start), timeout });
            }
        }
        Ok(file)
    }

    fn check(&self, words: &[String]) -> Result<(), String> {
        let first = words.first().ok_or("the command is empty; write [\"program\", \"argument\"]")?;
        let (program, folders) = (self.locate(first), std::env::var_os("PATH").unwrap_or_default());
        if !std::env::split_paths(&folders)
            .chain([PathBuf::new()])
            .any(|folder| folder.join(&program).is_absolute() && folder.join(&program).is_file())
        {
            return Err(format!(
                "{} is not a program. There is no shell, so write each argument as a string of its own, and set a variable \
                 with [\"env\", \"NAME=value\", \"program\"]",
                missing_program(first)
            ));
        }
        let is_variable = |name: &str| words.iter().any(|word| word.contains(&format!("${{{name}}}")));
        for (place, word) in words.iter().enumerate() {
            let names = word.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
            let mut unknown = names.filter(|name| !PLACEHOLDERS.contains(name) && !is_variable(name));
            if let Some(near) = unknown.find_map(|name| nearest(name, PLACEHOLDERS)) {
                return Err(format!("argument {place} has an unknown placeholder; did you mean {{{near}}}?"));
            }
        }
        Ok(())
    }

    pub(super) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// The path of a program is relative to the file.
    pub(super) fn locate(&self, program: &str) -> PathBuf {
        if program.contains('/') { self.folder().join(program) } else { program.into() }
    }

    pub(super) fn command(&self, action: &str, edge: Edge) -> Option<&HookCommand> {
        self.commands.get(&(action.to_owned(), edge))
    }

    /// The programs of an action and their places in the file, for the plan; `None` if it has no hook.
    pub(super) fn describe(&self, action: &str) -> Option<String> {
        let file = self.path.file_name().unwrap_or_default().display();
        let one = |command: &HookCommand| {
            let arguments = format::plural(command.words.len() as u64 - 1, "argument");
            format!("{} with {arguments} ({file}:{})", quoted(command.program()), command.line)
        };
        let end = self.command(action, Edge::End).map(|end| format!(", then {}", one(end)));
        Some(one(self.command(action, Edge::Begin)?) + &end.unwrap_or_default())
    }

    /// The name of each hook with its whole command. That is only for a user who asks for it before confirming the plan.
    pub(super) fn with_arguments(&self) -> impl Iterator<Item = String> {
        self.commands
            .iter()
            .map(|((action, edge), command)| format!("{}: {}", edge.of(action), in_full(&command.words)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(hook: &str) -> Result<HookFile, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("hooks.toml");
        std::fs::write(&path, format!("cluster-id = 'c'\n[hook.crash]\n{hook}\n")).unwrap();
        HookFile::read(&path)
    }

    #[test]
    fn a_mistake_is_named_by_its_line_and_never_quoted() {
        for (hook, says) in [
            ("begin = 'curl -u admin:hunter'", "wrong type"),
            ("begin = ['true', 4711]", "wrong type"),
            ("hunter = 'x'", "unknown"),
            ("begin = ['curl -u admin:hunter']", "is not a program"),
            ("begin = ['TOKEN=hunter', 'true']", "is not a program"),
            ("begin = ['./missing', 'hunter']", "`./missing` is not a program"),
            (
                "begin = ['true', 'hunter{brokr}']",
                "argument 1 has an unknown placeholder; did you mean {broker}?",
            ),
            ("begin = ['true', hunter]", "quoted"),
            ("begin = ['true', \"\\hunter\"]", "escape"),
            ("begin = ['true' 'hunter']", "comma"),
            ("begin = []", "empty"),
        ] {
            let problem = read(hook).err().unwrap();
            let (_, problem) = problem.split_once("hooks.toml:3: ").expect(&problem);
            assert!(
                problem.contains(says) && !problem.contains("hunter") && !problem.contains("4711"),
                "{hook}: {problem}"
            );
        }
    }

    #[test]
    fn the_plan_has_the_programs_and_their_lines() {
        let file = read("begin = ['env', 'T=hunter', 'true']\nend = ['sh', '-c', 'echo hunter']").unwrap();
        assert_eq!(
            file.describe("crash").unwrap(),
            "env with 2 arguments (hooks.toml:3), then sh with 2 arguments (hooks.toml:4)"
        );
        assert_eq!(
            file.with_arguments().collect::<Vec<_>>(),
            ["crash.begin: env T=hunter true", "crash.end: sh -c 'echo hunter'"]
        );
    }
}
