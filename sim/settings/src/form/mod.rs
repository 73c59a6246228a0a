//! One module for each form in which settings are written.

mod application;
mod compose;
mod config_map;
pub mod connect;
pub(crate) mod describe;
pub(crate) mod dotnet;
pub(crate) mod environment;
mod helm;
pub(crate) mod java_log;
pub mod librdkafka;
pub(crate) mod prefixed;
pub(crate) mod properties;
mod quarkus;
mod smallrye;
pub(crate) mod spring;
pub mod streams;
mod strimzi;
pub(crate) mod topic;

use crate::names::is_client;
use crate::reader::Reader;
use crate::release::{PROTOCOL, ZOOKEEPER};
use crate::yaml::Node;

/// Reads the documents of a YAML file.
pub(crate) fn read_yaml(reader: &mut Reader<'_>, documents: &[Node]) {
    if strimzi::is_form(documents) {
        strimzi::read(reader, documents);
    } else if let Some(file) = config_map::embedded(documents) {
        config_map::refuse(reader, &file);
    } else if let Some(services) = documents.iter().find_map(compose::services) {
        compose::read(reader, services);
    } else if let Some(values) = documents.iter().find_map(helm::values).filter(|_| !is_client(reader.scope))
    {
        helm::read(reader, values);
    } else {
        read_application(reader, documents);
    }
}

/// Where a form of YAML has what it reads. Each entry is the end of a path whose keys are joined by dots.
#[derive(Clone, Copy, Default)]
pub(crate) struct Layout {
    /// Values that say what the file describes.
    pub(crate) structure: &'static [&'static str],
    /// Maps or texts of Kafka's settings.
    pub(crate) settings: &'static [&'static str],
    /// Maps or lists of environment variables.
    pub(crate) variables: &'static [&'static str],
}

/// The layout of these documents. An application's file has none.
pub(crate) fn layout(documents: &[Node]) -> Layout {
    if strimzi::is_form(documents) {
        strimzi::LAYOUT
    } else if config_map::embedded(documents).is_some() {
        config_map::LAYOUT
    } else if documents.iter().any(|document| compose::services(document).is_some()) {
        compose::LAYOUT
    } else if documents.iter().any(|document| helm::values(document).is_some()) {
        helm::LAYOUT
    } else {
        Layout::default()
    }
}

/// Reads them as the settings of an application.
pub(crate) fn read_application(reader: &mut Reader<'_>, documents: &[Node]) {
    match config_map::embedded(documents) {
        Some(file) => config_map::refuse(reader, &file),
        None => {
            let documents = documents.iter().map(Node::flattened_with_nulls).collect();
            application::read(reader, documents, application::Syntax::Yaml);
        }
    }
}

/// The keys that the forms read like Kafka's settings.
pub(crate) fn keys() -> impl Iterator<Item = &'static str> {
    let lists = [quarkus::KEYS, librdkafka::KEYS, smallrye::KEYS, &[PROTOCOL, ZOOKEEPER]];
    lists.into_iter().flatten().copied().chain(spring::keys()).chain(streams::keys()).chain(connect::keys())
}
