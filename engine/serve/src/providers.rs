//! Values that a file takes from elsewhere (`config.providers`, KIP-421): `${env:NAME}`, `${file:PATH:KEY}`, `${dir:PATH:FILE}`.

use std::path::Path;

use tribunal_engine::config::properties::lines;
use tribunal_engine::config::{Scope, key, unbuilt::in_millis};
use tribunal_engine::driver::real::FileLimit;

use super::properties::{Problem, ServerProperties};

/// Puts the values in. Only settings of the engine and those in `of_process` get theirs: the others may be secrets, or name files of another machine.
pub(super) fn resolve(properties: &mut ServerProperties, of_process: &[&str]) -> Result<(), Vec<Problem>> {
    resolve_where(properties, |name| {
        key(Scope::Broker, name).is_some() || in_millis(name, "").is_some() || of_process.contains(&name)
    })
}

pub(super) fn resolve_where(
    properties: &mut ServerProperties,
    is_used: impl Fn(&str) -> bool,
) -> Result<(), Vec<Problem>> {
    let written = properties.clone();
    let mut problems = Vec::new();
    for (name, given) in written.iter().filter(|(name, _)| is_used(name)) {
        match resolved(&written, &given.value) {
            Ok(value) => properties.replace(name, value),
            Err(why) => {
                let problem = Problem::new(&given.origin, format!("`{name}` cannot be resolved: {why}"));
                problems.push(problem.help(format!("provide it, or add --config {name}=VALUE")));
            }
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

fn resolved(properties: &ServerProperties, mut rest: &str) -> Result<String, String> {
    let mut value = String::new();
    while let Some((before, after)) = rest.split_once("${")
        && let Some((inside, after)) = after.split_once('}')
    {
        let provided = inside.split_once(':').and_then(|(provider, what)| {
            Some(provide(&properties.get(&format!("config.providers.{provider}.class"))?.value, what))
        });
        value += before;
        // Without a provider of that name it stays as it is, as in Kafka.
        value += &provided.unwrap_or_else(|| Ok(format!("${{{inside}}}")))?;
        rest = after;
    }
    Ok(value + rest)
}

fn provide(class: &str, what: &str) -> Result<String, String> {
    // Kafka's providers read UTF-8, also in a properties file.
    let read = |path: &Path| match FileLimit::SETTINGS.read_text(path) {
        Ok(text) => Ok(text.trim().to_owned()),
        Err(error) => Err(format!("cannot read {}: {error}", path.display())),
    };
    let (path, name) = what.rsplit_once(':').unwrap_or(("", what));
    match class.trim_start_matches("org.apache.kafka.common.config.provider.") {
        "EnvVarConfigProvider" => {
            std::env::var(name).map_err(|_| format!("the environment variable {name} is not set"))
        }
        "DirectoryConfigProvider" => read(&Path::new(path).join(name)),
        "FileConfigProvider" => {
            let text = read(Path::new(path))?;
            let mut settings: tribunal_engine::config::Properties =
                lines(&text).into_iter().filter_map(|line| line.setting.ok()).collect();
            settings.remove(name).ok_or_else(|| format!("{path} has no `{name}`"))
        }
        _ => Err(format!("the config provider {class} is not supported")),
    }
}
