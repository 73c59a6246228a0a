//! Reads Kafka's settings from the files in which people keep them.
//!
//! [`read`] detects the form of a text, and the module of that form hands its settings to a `Reader` under Kafka's names. The
//! reader makes sure that nothing important was dropped. It does not validate values: that is the caller's job, which has the
//! settings of other sources too.
//!
//! Reports embed the files, so callers read the result of [`without_secrets`], which has the same settings on the same lines.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

mod beside;
mod detect;
mod foreign;
mod form;
mod names;
mod needed;
mod placeholder;
mod reader;
mod redact;
mod release;
mod unsupported;
pub mod version;
pub mod yaml;

pub use beside::incomplete;
use detect::{BYTE_ORDER_MARK, Form};
pub use detect::{decode, ignored_by_java};
pub use form::prefixed::translate;
pub use form::topic::Topic as TopicDescription;
pub use form::{connect, librdkafka, streams};
pub use needed::is_command;
use reader::Reader;
pub use reader::{Assumed, Assumption, Entry, Reading, Remark, RemarkKind};
pub use redact::without_secrets;
pub use release::Release;
use tribunal_engine::config::Scope;
pub use unsupported::{Unsupported, unsupported};
pub use version::Version;

/// A text with settings.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// The name of its file; empty if it is not a file.
    pub file: &'a str,
    /// Its content.
    pub text: &'a str,
    /// The service, channel, topic, profile or prefix to take, separated by commas; empty for the default.
    pub choice: &'a str,
}

/// Splits `FILE#CHOICE`.
#[must_use]
pub fn split_choice(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('#').filter(|(file, choice)| !file.is_empty() && !choice.is_empty())
}

/// The settings that a source has for a broker, a topic, a producer or a consumer.
#[must_use]
pub fn read(source: Source<'_>, scope: Scope) -> Reading {
    let mut reader = Reader::new(source, scope);
    let text = source.text.trim_start_matches(BYTE_ORDER_MARK);
    match Form::of(source.file, text) {
        Form::Properties => {
            form::properties::read(&mut reader, source.text);
            reader.reading.fits_both_libraries =
                !source.file.is_empty() && librdkafka::fits_both(&reader.reading);
        }
        Form::Environment => form::environment::read(&mut reader, text),
        Form::JavaLog => form::java_log::read(&mut reader, text),
        Form::Describe => form::describe::read(&mut reader, text),
        Form::Yaml(Ok(file)) => form::read_yaml(&mut reader, &file.documents),
        Form::Yaml(Err(problem)) => reader.invalid(problem),
        Form::Foreign(foreign) => reader.invalid(foreign.problem()),
    }
    reader.finish()
}

/// Every topic in the output of `kafka-topics --describe`; none for a source of another form.
#[must_use]
pub fn read_topics(source: Source<'_>) -> Vec<TopicDescription> {
    let text = source.text.trim_start_matches(BYTE_ORDER_MARK);
    match Form::of(source.file, text) {
        Form::Describe => form::describe::topics(text),
        _ => Vec::new(),
    }
}

/// The settings in the properties of a Kafka Connect worker or connector, as they are written.
#[must_use]
pub fn read_connect(source: Source<'_>) -> Reading {
    let mut reader = Reader::new(source, Scope::Producer);
    reader.program = Some("Kafka Connect");
    reader.expected = Some("pass the worker's properties, such as connect-standalone.properties".to_owned());
    match Form::of(source.file, source.text.trim_start_matches(BYTE_ORDER_MARK)) {
        Form::Properties => connect::read(&mut reader, source.text),
        Form::Foreign(foreign) => reader.invalid(foreign.problem()),
        Form::Yaml(_) | Form::Environment | Form::JavaLog | Form::Describe => {}
    }
    reader.finish()
}

/// The settings that a source has for a Kafka Streams application. Those of its clients keep their prefixes.
#[must_use]
pub fn read_streams(source: Source<'_>) -> Reading {
    let mut reader = Reader::new(source, Scope::Consumer);
    (reader.is_for_streams, reader.program) = (true, Some("Kafka Streams"));
    reader.expected = Some(
        "pass the application's properties, or the application.yml of Spring Boot or Quarkus".to_owned(),
    );
    match Form::of(source.file, source.text.trim_start_matches(BYTE_ORDER_MARK)) {
        Form::Properties => form::properties::read(&mut reader, source.text),
        Form::Yaml(Ok(file)) => form::read_application(&mut reader, &file.documents),
        Form::Yaml(Err(problem)) => reader.invalid(problem),
        Form::Foreign(foreign) => reader.invalid(foreign.problem()),
        Form::Environment | Form::JavaLog | Form::Describe => {}
    }
    reader.finish()
}

#[cfg(test)]
mod tests;
