//! `${NAME:default}` in a value. The environment is never read, because a run must give the same result everywhere.

use crate::Entry;

/// Placeholders can refer to each other in a cycle.
const STEPS_MAX: usize = 8;
/// No value that counts is longer.
const VALUE_BYTES_MAX: usize = 1_024;

/// A value of Spring Boot or Quarkus, with the properties of the same file and the defaults filled in.
pub(crate) fn of_application(value: &str, file: &[Entry]) -> String {
    resolved(value, |inside| {
        let (name, default) =
            inside.split_once(':').map_or((inside, None), |(name, rest)| (name, Some(rest)));
        // These are Kafka's config providers: `${env:NAME}`.
        let default = default.filter(|_| !["env", "file", "dir"].contains(&name));
        let defined = file.iter().rfind(|entry| entry.name == name && entry.value != value);
        defined.map(|entry| entry.value.as_str()).or(default).map(str::to_owned)
    })
}

/// A value of a shell or Compose, with `${NAME:-default}` and `${NAME-default}` filled in.
pub(crate) fn of_shell(value: &str) -> String {
    resolved(value, |inside| {
        let rest = inside.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
        rest.strip_prefix(":-").or_else(|| rest.strip_prefix('-')).map(str::to_owned)
    })
}

/// Replaces placeholders from the innermost, until one is unknown.
fn resolved(value: &str, meaning: impl Fn(&str) -> Option<String>) -> String {
    let mut value = value.to_owned();
    for _ in 0..STEPS_MAX {
        let Some(start) = value.rfind("${").filter(|_| value.len() <= VALUE_BYTES_MAX) else { break };
        let Some(end) = value[start..].find('}').map(|length| start + length) else { break };
        let Some(meant) = meaning(&value[start + 2..end]) else { break };
        value.replace_range(start..=end, &meant);
    }
    value
}
