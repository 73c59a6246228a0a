//! Causes as data. Code decides by these, and never by the sentences that are written from them.

use std::cmp::Ordering;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// What allows a violation, decides how long somebody waits, or makes a send fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Cause {
    /// A setting of Kafka, or a key of the scenario such as `commit`.
    Setting {
        /// `acks`.
        name: String,
        /// Absent if it does not matter.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        value: Option<String>,
    },
    /// A setting that nobody has changed.
    Default {
        /// `log.flush.interval.messages`.
        name: String,
    },
    /// An action of a fault that no setting protects against.
    Action {
        /// `disk-corrupt`.
        name: String,
        /// What makes it harmful.
        condition: Condition,
    },
    /// A fault of the scenario.
    Fault {
        /// `kill-leader`.
        name: String,
    },
    /// The loss of a site.
    SiteLoss {
        /// `east`.
        name: String,
    },
    /// An error that a broker returned.
    Error {
        /// `NOT_ENOUGH_REPLICAS`.
        name: String,
    },
    /// A consumer without a group, before the causes of its wait.
    Consumer {
        /// `audit`.
        name: String,
    },
    /// A guarantee that is expected because the settings promise it.
    Promise {
        /// `no-acked-record-lost`.
        name: String,
    },
    /// A settings file, which gives a setting its value.
    SettingsFile,
    /// A producer restarted, and got a new producer id.
    ProducerRestart,
    /// The process of a client ended before its send did.
    ClientDied,
    /// The run ended before a send did.
    RunEnded,
    /// A send never got its turn.
    EarlierRecords,
    /// Any other sequence of events. Nothing depends on which.
    Events {
        /// `every replica was down`.
        description: String,
    },
}

/// What makes the action of a fault harmful.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// Sound hardware does it.
    NormalHardware,
    /// Sound hardware rarely does it.
    RareHardware,
    /// Only faulty hardware does it.
    FaultyHardware,
    /// It hit one broker after the other, before the ISR had recovered.
    BeforeRecovery,
    /// It hit a broker after a clean shutdown.
    AfterCleanShutdown,
    /// It left fewer in-sync replicas than `min.insync.replicas`.
    BelowMinIsr,
}

impl Cause {
    /// A setting with its value.
    pub fn setting(name: impl Into<String>, value: impl fmt::Display) -> Cause {
        Cause::Setting { name: name.into(), value: Some(value.to_string()) }
    }

    /// A setting in milliseconds.
    #[must_use]
    pub fn millis((name, time): (&str, Duration)) -> Cause {
        Cause::setting(name, time.as_millis())
    }

    /// A setting, whatever its value.
    pub fn any_value(name: impl Into<String>) -> Cause {
        Cause::Setting { name: name.into(), value: None }
    }

    /// A sequence of events.
    pub fn events(description: impl Into<String>) -> Cause {
        Cause::Events { description: description.into() }
    }

    /// The name of the setting, if it is one.
    #[must_use]
    pub fn setting_name(&self) -> Option<&str> {
        match self {
            Cause::Setting { name, .. } | Cause::Default { name } => Some(name),
            _ => None,
        }
    }

    /// The value of the setting, if it is one and has one.
    #[must_use]
    pub fn value(&self) -> Option<&str> {
        match self {
            Cause::Setting { value, .. } => value.as_deref(),
            _ => None,
        }
    }

    /// Whether it is the setting with this name.
    #[must_use]
    pub fn is_setting(&self, name: &str) -> bool {
        self.setting_name() == Some(name)
    }

    /// Whether it is the error with this name.
    #[must_use]
    pub fn is_error(&self, error: &str) -> bool {
        matches!(self, Cause::Error { name } if name == error)
    }

    /// Whether it is a topic's `retention.ms` or `retention.bytes`.
    #[must_use]
    pub fn is_retention(&self) -> bool {
        self.is_setting("retention.ms") || self.is_setting("retention.bytes")
    }

    /// `replication.factor=1, flush.messages=20`.
    pub fn listed<'a>(causes: impl IntoIterator<Item = &'a Cause>) -> String {
        causes.into_iter().map(Cause::to_string).collect::<Vec<_>>().join(", ")
    }

    /// Each cause once, in the order in which they first come.
    pub fn distinct<'a>(causes: impl IntoIterator<Item = &'a Cause>) -> Vec<Cause> {
        let mut distinct = Vec::new();
        for cause in causes {
            if !distinct.contains(cause) {
                distinct.push(cause.clone());
            }
        }
        distinct
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Setting { name, value: Some(value) } => write!(f, "{name}={value}"),
            Cause::Setting { name, value: None }
            | Cause::Error { name }
            | Cause::Consumer { name }
            | Cause::Promise { name }
            | Cause::Events { description: name } => f.write_str(name),
            Cause::Default { name } => write!(f, "{name} (default)"),
            Cause::Action { name, condition } => write!(f, "{name} {condition}"),
            Cause::Fault { name } => write!(f, "fault {name}"),
            Cause::SiteLoss { name } => write!(f, "the loss of site {name}"),
            Cause::SettingsFile => f.write_str("a settings file"),
            Cause::ProducerRestart => f.write_str("a producer restart"),
            Cause::ClientDied => f.write_str("the client died"),
            Cause::RunEnded => f.write_str("no answer until the run ended"),
            Cause::EarlierRecords => f.write_str("earlier records waited"),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Condition::NormalHardware => "(normal hardware)",
            Condition::RareHardware => "(rare hardware)",
            Condition::FaultyHardware => "(faulty hardware)",
            Condition::BeforeRecovery => "before the ISR had fully recovered",
            Condition::AfterCleanShutdown => "after a clean shutdown",
            Condition::BelowMinIsr => "(to fewer in-sync replicas than min.insync.replicas)",
        })
    }
}

/// Alphabetical, as readers see them.
impl Ord for Cause {
    fn cmp(&self, other: &Cause) -> Ordering {
        if self == other { Ordering::Equal } else { self.to_string().cmp(&other.to_string()) }
    }
}

impl PartialOrd for Cause {
    fn partial_cmp(&self, other: &Cause) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Why something happened, for readers and for code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Explanation {
    /// For readers.
    pub text: String,
    /// The causes that the text names, in its order.
    pub causes: Vec<Cause>,
}

impl Explanation {
    /// A sequence of events in which a setting has a part, but does not decide alone.
    #[must_use]
    pub fn of_events(text: String, setting: Cause) -> Explanation {
        Explanation { causes: vec![Cause::events(&text), setting], text }
    }
}

impl From<Cause> for Explanation {
    fn from(cause: Cause) -> Explanation {
        Explanation { text: cause.to_string(), causes: vec![cause] }
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
