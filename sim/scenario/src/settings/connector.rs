//! The settings of `[connector.NAME]`: those of its worker, of the connector, and of its producer.

use tribunal_connect::PostgresConfig;
use tribunal_connect::config::is_of_distributed_worker;
use tribunal_engine::config::Scope;
use tribunal_engine::config::nearest::is_slip;
use tribunal_settings::connect::{OF_CONNECTOR, OF_WORKER};

use super::source::{self, Layer, Written};
use super::{Given, LeftOut};
use crate::codes;
use crate::diagnostic::{Sink, TextProblem, nearest};
use crate::read::Section;
use crate::tree::{Entry, shorten};

/// Prefixes of settings that are known, and decide nothing in a simulation.
const WITHOUT_EFFECT: &[&str] = &[
    "admin.",
    "bootstrap.servers",
    "column.",
    "config.providers",
    "connector.",
    "consumer.",
    "database.",
    "errors.",
    "exactly.once.",
    "header.converter",
    "key.converter",
    "name",
    "offset.storage.",
    "plugin.",
    "publication.",
    "sasl.",
    "schema.",
    "security.",
    "slot.",
    "ssl.",
    "table.",
    "tasks.max",
    "topic.creation.enable",
    "value.converter",
];

/// The settings of a connector that are right.
pub(crate) struct GivenToConnector {
    /// Those of [`OF_WORKER`] and [`OF_CONNECTOR`]. Later ones replace earlier ones.
    pub(crate) own: Vec<Entry>,
    pub(crate) producer: Given,
}

impl GivenToConnector {
    pub(crate) fn read(sink: &mut Sink<'_>, section: &Section<'_>) -> GivenToConnector {
        let mut own = Vec::new();
        let layers =
            source::as_written(sink, section, &tribunal_settings::read_connect).map(|(from, layer)| {
                let (mut of_producer, mut overrides, mut left_out) =
                    (Vec::new(), Vec::new(), LeftOut::default());
                for written in layer.settings {
                    let name = written.entry.key.clone();
                    let renamed = |rest: &str| Written {
                        entry: Entry { key: rest.to_owned(), ..written.entry.clone() },
                        ..written.clone()
                    };
                    match (name.strip_prefix("producer.override."), name.strip_prefix("producer.")) {
                        (Some(rest), _) => overrides.push(renamed(rest)),
                        (_, Some(rest)) => of_producer.push(renamed(rest)),
                        _ if name == "connector.class"
                            && written
                                .entry
                                .node
                                .scalar()
                                .is_some_and(|class| class.trim() == PostgresConfig::CLASS) => {}
                        _ if simulated().any(|known| known == name) => own.push(written.entry),
                        _ => leave_out(sink, written.entry, from == "config", &mut left_out),
                    }
                }
                left_out.tell(sink);
                of_producer.append(&mut overrides);
                (from, Layer { settings: of_producer, ..Layer::default() })
            });
        GivenToConnector { own, producer: Given::of_layers(sink, section, Scope::Producer, layers) }
    }
}

fn simulated() -> impl Iterator<Item = &'static str> {
    OF_WORKER.into_iter().chain(OF_CONNECTOR).map(|(name, _)| name)
}

/// What a setting that is not simulated changes in production, if that is worth a warning.
fn effect(name: &str, value: &str) -> Option<&'static str> {
    match name {
        "key.converter" | "value.converter" => {
            (!value.ends_with("JsonConverter")).then_some("the size of records; JSON is simulated")
        }
        "connector.class" => {
            Some("everything but the handling of offsets; the PostgreSQL source is simulated")
        }
        "transforms" => Some("the records and their topics"),
        "group.id" => Some("which worker takes over, and when; one worker is simulated, and it restarts"),
        _ if name.starts_with("topic.creation.default.") => {
            Some("the settings of new topics; give them in [topic.NAME]")
        }
        _ => None,
    }
}

fn leave_out(sink: &mut Sink<'_>, entry: Entry, is_strict: bool, left_out: &mut LeftOut) {
    let (name, value) = (entry.key.as_str(), entry.node.scalar().unwrap_or_default());
    if name == "exactly.once.source.support" && value.trim().eq_ignore_ascii_case("enabled") {
        let problem = TextProblem::new(codes::BAD_SETTING, 0..0, "exactly-once sources are not simulated")
            .label("not simulated");
        return sink.push(entry.key_span, problem.help("the verdict would be that of a source that writes at least once; remove the setting to get it"));
    }
    let is_known =
        is_of_distributed_worker(name) || WITHOUT_EFFECT.iter().any(|prefix| name.starts_with(prefix));
    let slip = simulated().find(|known| is_slip(name, known));
    match effect(name, value.trim()).filter(|_| slip.is_none()) {
        Some(effect) => left_out.not_simulated.push((entry, effect)),
        None if slip.is_some() || is_strict && !is_known => {
            let help = slip.or_else(|| nearest(name, simulated())).map_or_else(
                || "docs/connect.md lists the simulated settings; those of the producer begin with `producer.`".to_owned(),
                |meant| format!("did you mean `{meant}`?"),
            );
            let problem = TextProblem::new(
                codes::UNKNOWN_SETTING,
                0..0,
                format!("`{}` is not a setting of a worker or a connector", shorten(name)),
            );
            sink.push(entry.key_span, problem.label("unknown setting").help(help));
        }
        None => left_out.without_effect.push((entry.key, entry.key_span)),
    }
}
