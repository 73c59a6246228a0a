//! The sentence about what a run assumes.

use crate::artifact::Assumption;

/// The most that it names. `run.json` has all, and "Settings read" marks every placeholder.
const NAMED_MAX: usize = 5;

/// `Assumed: replication factor 3, as no file gives one; acks=all, the default of ${ACKS}.`
pub(crate) fn sentence(all: &[Assumption]) -> Option<String> {
    let mut named: Vec<String> = all.iter().take(NAMED_MAX).map(words).collect();
    named.extend((all.len() > NAMED_MAX).then(|| format!("and {} more", all.len() - NAMED_MAX)));
    (!all.is_empty()).then(|| format!("Assumed: {}.", named.join("; ")))
}

fn words(assumption: &Assumption) -> String {
    match assumption {
        Assumption::Replication { factor } => format!("replication factor {factor}, as no file gives one"),
        Assumption::Placeholder { setting, value, variable } => {
            format!("{setting}={value}, the default of ${{{variable}}}")
        }
        Assumption::Part { kind, name, file } => format!("the {kind} “{name}” of {file}"),
        Assumption::NothingFrom { key, file } => format!("no settings from {key} ({file})"),
        Assumption::Other { what, file } if file.is_empty() => what.clone(),
        Assumption::Other { what, file } => format!("{what} ({file})"),
    }
}
