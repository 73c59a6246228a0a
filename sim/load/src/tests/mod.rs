//! The load and its verifier inside the simulation, where the truth is known.

mod products;
mod runs;
mod unfinished;
mod workloads;
mod worlds;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::message::{ConfigEntry, DescribedConfigs};

use crate::topics::TopicSettings;

fn settings_after(response: DescribedConfigs) -> TopicSettings {
    let mut settings = TopicSettings::default();
    settings.take(response);
    settings
}

/// A topic of which the cluster lists these settings, and no others.
pub(crate) fn listed(all: &[(&str, &str)]) -> TopicSettings {
    let entry = |(name, value): &(&str, &str)| ConfigEntry {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
        ..ConfigEntry::default()
    };
    settings_after(DescribedConfigs {
        configs: all.iter().map(entry).collect(),
        ..DescribedConfigs::default()
    })
}

/// A topic whose settings the user may not read.
pub(crate) fn denied() -> TopicSettings {
    settings_after(DescribedConfigs {
        error: ErrorCode::TopicAuthorizationFailed,
        ..DescribedConfigs::default()
    })
}
