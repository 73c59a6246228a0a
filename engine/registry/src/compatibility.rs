//! Compatibility levels, and the check of a schema against the earlier versions of its subject.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::MAX_COMPARED_BYTES;
use crate::identity::Candidate;
use crate::store::{Refusal, Store, Version};
use crate::walk::{Budget, Mismatch};

/// Which versions of a subject must be able to read each other's records.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Level {
    /// Any schema may follow any other.
    None,
    /// The new version reads the latest one.
    #[default]
    Backward,
    /// The new version reads all earlier ones.
    BackwardTransitive,
    /// The latest version reads the new one.
    Forward,
    /// All earlier versions read the new one.
    ForwardTransitive,
    /// Both backward and forward.
    Full,
    /// Both, for all earlier versions.
    FullTransitive,
}

impl std::str::FromStr for Level {
    type Err = String;

    fn from_str(text: &str) -> Result<Level, String> {
        serde_json::from_value(text.to_uppercase().into()).map_err(|_| {
            "a compatibility level is NONE, BACKWARD, FORWARD, FULL, or one of the last three with _TRANSITIVE".to_owned()
        })
    }
}

impl Store {
    /// Why `candidate` may not follow `earlier`, which starts with the oldest version. A check that cannot be made is refused.
    pub(crate) fn conflict(
        &mut self,
        subject: &str,
        candidate: &Candidate,
        earlier: &[Arc<Version>],
    ) -> Result<Option<String>, Refusal> {
        let level = self.level(Some(subject));
        let (is_backward, is_forward) = match level {
            Level::None => return Ok(None),
            Level::Backward | Level::BackwardTransitive => (true, false),
            Level::Forward | Level::ForwardTransitive => (false, true),
            Level::Full | Level::FullTransitive => (true, true),
        };
        let count =
            if matches!(level, Level::Backward | Level::Forward | Level::Full) { 1 } else { earlier.len() };
        let (mut budget, mut bytes, mut doubt) = (Budget::of("steps"), 0, None);
        for version in earlier.iter().rev().take(count) {
            let number = version.version;
            let unchecked = |why: String| {
                Refusal(
                    42201,
                    format!(
                        "The compatibility with version {number} of the subject '{subject}' cannot be checked: {why}. To go on \
                     without a check, PUT {{\"compatibility\": \"NONE\"}} to /config/{subject}, or run `tribunal try` with \
                     --compatibility NONE"
                    ),
                )
            };
            let old = self.parsed(version).map_err(|refusal| unchecked(refusal.1))?;
            bytes += old.bytes + candidate.compiled.bytes;
            if bytes > MAX_COMPARED_BYTES {
                return Err(unchecked(format!(
                    "one check compares at most {MAX_COMPARED_BYTES} bytes of schemas"
                )));
            }
            if self.is_equal(version, candidate) {
                continue;
            }
            let (new, old) = (&candidate.compiled.schema, &old.schema);
            let directions = [
                is_backward.then(|| (new, old, format!("The new schema cannot read version {number}"))),
                is_forward.then(|| (old, new, format!("Version {number} cannot read the new schema"))),
            ];
            for (reader, writer, what) in directions.into_iter().flatten() {
                match reader.reads(writer, &mut budget) {
                    Ok(()) => {}
                    Err(mismatch @ Mismatch { is_undecided: true, .. }) => {
                        doubt = doubt.or_else(|| Some(unchecked(mismatch.into())));
                    }
                    Err(mismatch) => {
                        let level = serde_json::json!(level);
                        return Ok(Some(format!(
                            "{what}, as the level {level} requires: {}",
                            String::from(mismatch)
                        )));
                    }
                }
            }
        }
        doubt.map_or(Ok(None), Err)
    }
}
