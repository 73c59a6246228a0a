//! Keeps the names in `run.json` stable when their wording changes.
//!
//! Scripts select by `allowed_by`, by a coverage event and by a loss signature, so JSON has these as 0.2.0 wrote them. In
//! memory, and so in the terminal and the report, they have their current wording.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Each name, or part of one, as it is shown and as it is stored.
const NAMES: &[(&str, &str)] = &[
    // What allows a violation.
    ("(faulty hardware)", "(illegal hardware)"),
    ("(normal hardware)", "(legal hardware)"),
    ("before the ISR had fully recovered", "before the ISR was complete again"),
    ("after a clean shutdown", "after a clean stop"),
    ("a producer restart", "a restart of the producer"),
    ("two transaction coordinator failovers", "two changes of the transaction coordinator"),
    ("to fewer in-sync replicas", "to fewer replicas in sync"),
    // Coverage.
    ("process restarts", "restarts of a process"),
    ("corrupt log tails truncated during recovery", "damaged tails cut at recovery"),
    ("disk errors on partition logs", "logs failed at the disk"),
    ("consumer group rebalances", "rebalances of consumer groups"),
    ("group coordinator changes", "coordinators that took over groups"),
    // Loss signatures.
    ("not flushed before the power failure", "not on disk when the power failed"),
    ("acknowledged with acks=all before", "acks=all answered before"),
    ("truncated by an in-sync replica that then became leader", "cut by an in-sync replica that then led"),
    ("leader shut down gracefully", "leader stopped in good order"),
    ("network or other fault", "leader cut off"),
    ("no fault on the leader", "no fault at the leader"),
    ("truncated on rejoining", "truncated on return"),
];

/// A name, with or without an `Option` around it.
pub(super) trait Name {
    fn reworded(&self, reword: fn(&str) -> String) -> Self;
}

impl Name for String {
    fn reworded(&self, reword: fn(&str) -> String) -> Self {
        reword(self)
    }
}

impl Name for Option<String> {
    fn reworded(&self, reword: fn(&str) -> String) -> Self {
        self.as_deref().map(reword)
    }
}

fn to_stored(name: &str) -> String {
    NAMES.iter().fold(name.to_owned(), |name, (shown, stored)| name.replace(shown, stored))
}

fn to_shown(name: &str) -> String {
    NAMES.iter().fold(name.to_owned(), |name, (shown, stored)| name.replace(stored, shown))
}

pub(super) fn serialize<T: Name + Serialize, S: Serializer>(name: &T, to: S) -> Result<S::Ok, S::Error> {
    name.reworded(to_stored).serialize(to)
}

pub(super) fn deserialize<'de, T, D>(from: D) -> Result<T, D::Error>
where
    T: Name + Deserialize<'de>,
    D: Deserializer<'de>,
{
    T::deserialize(from).map(|name| name.reworded(to_shown))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifact::Coverage;

    #[test]
    fn json_has_the_names_of_the_first_releases() {
        for (shown, stored) in NAMES {
            let row = Coverage { what: (*shown).to_owned(), count: 1, seeds: 1 };
            let json = serde_json::to_value(&row).expect("plain data");
            assert_eq!(json["what"], *stored);
            assert_eq!(serde_json::from_value::<Coverage>(json).expect("just written"), row);
        }
    }
}
