//! Small helpers to write sentences.

use crate::scenario::action::Hardware;

/// The kind of hardware as users read it. Its own name is the one that `run.json` stores.
pub(super) fn hardware(hardware: Hardware) -> &'static str {
    match hardware {
        Hardware::Legal => "normal hardware",
        Hardware::Rare => "rare hardware",
        Hardware::Illegal => "faulty hardware",
    }
}

/// `1 run`, `12 runs`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}
