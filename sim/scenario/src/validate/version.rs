//! Which Kafka is simulated: `kafka` in `[cluster]`, and `client` in the table of a producer or a consumer.

use tribunal_settings::Version;

use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::plan::{Assumption, Kafka, Library};
use crate::read::Section;
use crate::schema::{Key, Type};
use crate::settings::Given;
use crate::tree::{Node, shorten};

pub(super) const KAFKA: Key =
    Key::new("kafka", Type::TEXT, "Version of Apache Kafka, from 3.0 to 4.4: \"3.7\" or \"3.7.1\"")
        .otherwise("what its settings file declares, or `\"4.4\"`")
        .note("See [Kafka versions](../kafka-differences.md#kafka-versions).");

pub(super) const CLIENT: Key =
    Key::new("client", Type::TEXT, "Client library: \"java 3.7\" or \"librdkafka\"")
        .otherwise("what its settings show, or the Java client of the cluster's version")
        .shared();

/// The value of a key, as `parse` reads it.
fn read<'t, T>(
    sink: &mut Sink<'_>,
    section: &Section<'t>,
    key: &str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Option<(T, &'t Node)> {
    let (text, node) = section.text(sink, key)?;
    let refuse = |help: String| {
        let message = format!("`{}` cannot be `{}`", section.path_of(key), shorten(text));
        sink.push(
            node.span,
            TextProblem::new(codes::UNKNOWN_WORD, 0..0, message).label("unknown value").help(help),
        );
    };
    Some((parse(text).map_err(refuse).ok()?, node))
}

/// That of a cluster with these settings.
pub(super) fn of_cluster(sink: &mut Sink<'_>, section: &Section<'_>, given: &Given) -> Kafka {
    let named = read(sink, section, "kafka", str::parse::<Version>).map(|(version, _)| version);
    let declared = named.or(given.declared);
    let newest = if given.uses_zookeeper { Version::LAST_WITH_ZOOKEEPER } else { Version::NEWEST };
    Kafka { version: declared.map_or(newest, Version::nearest), declared, zookeeper: given.uses_zookeeper }
}

/// That of a client with these settings, which follow it from here on. It is `usual` unless something says otherwise.
pub(super) fn of_client(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    given: &mut Given,
    usual: Version,
) -> Version {
    let parse = |text: &str| match text.trim().split_once(' ').unwrap_or((text.trim(), "")) {
        ("librdkafka", "") => Ok(Library::Librdkafka),
        ("java", "") => Ok(Library::Java(usual)),
        ("java", version) => version.parse().map(Library::Java),
        _ => Err("write \"java\", a version such as \"java 3.7\", or \"librdkafka\"".to_owned()),
    };
    given.version = match read(sink, section, "client", parse) {
        Some((Library::Librdkafka, node)) => {
            given.use_librdkafka(node);
            usual
        }
        Some((Library::Java(version), node)) => {
            given.refuse_librdkafka(sink, node);
            version
        }
        None => {
            given.assume_java(sink);
            if let Some(declared) = given.declared.filter(|declared| declared.nearest() != *declared) {
                let what = format!("java {} in place of {declared}", declared.nearest());
                sink.assumptions.push(Assumption::Other { what, file: String::new() });
            }
            given.declared.map_or(usual, Version::nearest)
        }
    };
    given.version
}
