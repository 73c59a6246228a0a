//! How a summary keeps in a file what has no serde of its own.

#![expect(clippy::disallowed_methods, reason = "it shares equal texts, whichever run was first")]

use std::cell::RefCell;
use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer};

/// What a checker counts. The name hides the reference from serde's derive, which would otherwise borrow the text from its input.
pub(super) type Unit = &'static str;

thread_local! {
    /// The few units that there are, each once, for as long as the process lives.
    static UNITS: RefCell<BTreeSet<Unit>> = const { RefCell::new(BTreeSet::new()) };
}

/// Reads a unit.
pub(super) fn unit<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Unit, D::Error> {
    let text = String::deserialize(deserializer)?;
    Ok(UNITS.with_borrow_mut(|units| {
        units.get(text.as_str()).copied().unwrap_or_else(|| {
            let unit: Unit = text.leak();
            units.insert(unit);
            unit
        })
    }))
}

/// Moments, as nanoseconds.
pub(super) mod moment {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use tribunal_engine::time::Instant;

    pub(in crate::judge) fn serialize<S: Serializer>(
        moment: &Option<Instant>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        moment.map(Instant::as_nanos).serialize(serializer)
    }

    pub(in crate::judge) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Instant>, D::Error> {
        Ok(Option::deserialize(deserializer)?.map(Instant::from_nanos))
    }
}
