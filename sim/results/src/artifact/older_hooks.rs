//! Earlier releases stored the arguments and the output of hooks, and repeated them in sentences. They can contain secrets, so they
//! are dropped when such a file is read, and no new output has them.

use super::{HookRun, RunArtifact};

/// Only those releases stored a hook without its name.
fn is_older(hook: &HookRun) -> bool {
    hook.name.is_empty()
}

fn program(command: &str) -> &str {
    command.split(' ').next().unwrap_or_default().trim_matches('\'')
}

pub(super) fn without_arguments(mut artifact: RunArtifact) -> serde_json::Result<RunArtifact> {
    let runs = artifact.bench.iter_mut().flat_map(|bench| &mut bench.runs);
    let mut quotes = Vec::new();
    for hook in runs.flat_map(|run| &mut run.hooks).filter(|hook| is_older(hook)) {
        let (program, output) = (program(&hook.command).to_owned(), std::mem::take(&mut hook.output));
        // The last line of the output in such a sentence is Tribunal's own, and says why there is no exit code.
        hook.output =
            output.lines().last().filter(|_| hook.exit_code.is_none()).unwrap_or_default().to_owned();
        if hook.exit_code != Some(0) {
            quotes.push([&hook.command, &program].map(|command| format!("`{command}`")));
        }
        hook.command = program;
    }
    if quotes.is_empty() {
        return Ok(artifact);
    }
    let mut text = artifact.to_json();
    for [whole, short] in &quotes {
        let [whole, short] = [serde_json::to_string(whole)?, serde_json::to_string(short)?];
        text = text.replace(whole.trim_matches('"'), short.trim_matches('"'));
    }
    serde_json::from_str(&text)
}
