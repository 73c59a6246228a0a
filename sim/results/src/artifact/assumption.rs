//! What a run takes for granted because no file says it.

use serde::{Deserialize, Serialize};

/// One such thing. It can change the verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "assumed", rename_all = "snake_case")]
pub enum Assumption {
    /// Topics without a replication factor of their own have this one.
    Replication {
        /// The factor.
        factor: i16,
    },
    /// The deployment does not set the variable of a placeholder.
    Placeholder {
        /// Kafka's name of the setting.
        setting: String,
        /// Its value with the placeholder's default.
        value: String,
        /// The variable.
        variable: String,
    },
    /// This one of several parts of a file is meant.
    Part {
        /// `profile`, `service`, `topic`.
        kind: String,
        /// Its name.
        name: String,
        /// The file.
        file: String,
    },
    /// The settings that a key of a file brings in from elsewhere change nothing.
    NothingFrom {
        /// `env_file`.
        key: String,
        /// The file.
        file: String,
    },
    /// Something else.
    Other {
        /// As the headline says it: `the Java client`.
        what: String,
        /// The file that leaves it open; it can be empty.
        file: String,
    },
}
