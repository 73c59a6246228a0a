//! What a plan takes for granted because no file says it. Each of these can change a verdict, so the headline names it.

use super::{Origin, Setting};

/// One such thing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Assumption {
    /// Topics without a replication factor of their own have this one.
    Replication {
        /// The factor.
        factor: i16,
    },
    /// The deployment does not set the variable of a placeholder.
    Placeholder {
        /// Kafka's name of the setting.
        setting: &'static str,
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
        /// The file; empty for a text in the scenario.
        file: String,
    },
    /// The settings that a key of a file brings in from elsewhere change nothing.
    NothingFrom {
        /// `env_file`.
        key: String,
        /// The file; empty for a text in the scenario.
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

impl Assumption {
    /// That of a setting in force, if it has a placeholder's default. A name of a group or a client decides no verdict.
    pub(crate) fn of_setting(setting: &Setting) -> Option<Assumption> {
        let Origin::Placeholder { variable, .. } = &setting.origin else { return None };
        (!setting.name.ends_with(".id")).then(|| Assumption::Placeholder {
            setting: setting.name,
            value: setting.value.clone(),
            variable: variable.clone(),
        })
    }
}
