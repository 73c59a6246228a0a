//! The settings of `[stream.NAME]`, under the names of Kafka Streams: its own, and those of its clients and internal topics.

use tribunal_engine::config::kafka::setting;
use tribunal_engine::config::nearest::is_slip;
use tribunal_engine::config::{Scope, key};
use tribunal_settings::streams::{SIMULATED, not_simulated};

use super::source::{self, Layer, Written};
use super::{Given, LeftOut};
use crate::codes;
use crate::diagnostic::{Sink, TextProblem};
use crate::read::Section;
use crate::tree::Entry;

/// From the lowest precedence to the highest.
const PREFIXES: [(&str, Scope); 4] = [
    ("consumer.", Scope::Consumer),
    ("main.consumer.", Scope::Consumer),
    ("producer.", Scope::Producer),
    ("topic.", Scope::Topic),
];
/// Kafka Streams sets these itself, whatever its user says.
const OVERRIDDEN: [&str; 4] =
    ["enable.auto.commit", "group.id", "partition.assignment.strategy", "transactional.id"];
/// These matter only to a user's own topology.
const OF_TOPOLOGIES: [&str; 2] = ["deserialization.exception.handler", "errors.dead.letter.queue.topic.name"];

/// The settings of an application that are right.
pub(crate) struct GivenToStream {
    /// Those of Kafka Streams itself. Later ones replace earlier ones.
    pub(crate) own: Vec<Entry>,
    pub(crate) consumer: Given,
    pub(crate) producer: Given,
    pub(crate) topic: Given,
}

/// The settings of one source, by whom they are for.
#[derive(Default)]
struct Sorted {
    clients: Vec<(usize, Scope, Written)>,
    left_out: LeftOut,
}

impl GivenToStream {
    pub(crate) fn read(sink: &mut Sink<'_>, section: &Section<'_>, is_own_program: bool) -> GivenToStream {
        let mut own = Vec::new();
        let layers =
            source::as_written(sink, section, &tribunal_settings::read_streams).map(|(from, layer)| {
                let mut sorted = Sorted::default();
                for written in layer.settings {
                    let name = written.entry.key.as_str();
                    if SIMULATED.iter().any(|(known, _)| *known == name)
                        || is_own_program && OF_TOPOLOGIES.contains(&name)
                    {
                        own.push(written.entry);
                    } else {
                        sorted.add(sink, written);
                    }
                }
                sorted.left_out.tell(sink);
                sorted.clients.sort_by_key(|(rank, ..)| *rank);
                (from, sorted.clients)
            });
        let [consumer, producer, topic] = [Scope::Consumer, Scope::Producer, Scope::Topic].map(|scope| {
            let layers = layers.each_ref().map(|(from, all)| {
                let settings =
                    all.iter().filter(|(_, own, _)| *own == scope).map(|(.., written)| written.clone());
                (*from, Layer { settings: settings.collect(), ..Layer::default() })
            });
            Given::of_layers(sink, section, scope, layers)
        });
        GivenToStream { own, consumer, producer, topic }
    }
}

impl Sorted {
    fn add(&mut self, sink: &mut Sink<'_>, mut written: Written) {
        let (name, span) = (written.entry.key.clone(), written.entry.key_span);
        let prefixed = (1..)
            .zip(PREFIXES)
            .find_map(|(rank, (prefix, scope))| Some((rank, scope, name.strip_prefix(prefix)?)));
        let rest = prefixed.map_or(name.as_str(), |(.., rest)| rest);
        let unused =
            ["admin.", "restore.consumer.", "global.consumer."].iter().any(|prefix| name.starts_with(prefix));
        match not_simulated(rest, &written.entry.node.scalar().unwrap_or_default()) {
            Some(Some(effect)) => return self.left_out.not_simulated.push((written.entry, effect)),
            Some(None) => return,
            None if unused || OVERRIDDEN.contains(&rest) => {
                return self.left_out.without_effect.push((name, span));
            }
            None => rest.clone_into(&mut written.entry.key),
        }
        if let Some((rank, scope, _)) = prefixed {
            return self.clients.push((rank, scope, written));
        }
        if let Some((meant, _)) = SIMULATED.iter().find(|(known, _)| is_slip(&name, known)) {
            let problem =
                TextProblem::new(codes::UNKNOWN_SETTING, 0..0, format!("unknown streams setting `{name}`"));
            return sink
                .push(span, problem.label("unknown setting").help(format!("did you mean `{meant}`?")));
        }
        // Without a prefix, it is for each client that has it.
        let both = [Scope::Consumer, Scope::Producer];
        let mut scopes: Vec<Scope> = both.into_iter().filter(|scope| key(*scope, &name).is_some()).collect();
        if scopes.is_empty() {
            scopes.push(
                both.into_iter().find(|scope| setting(*scope, &name).is_some()).unwrap_or(Scope::Consumer),
            );
        }
        self.clients.extend(scopes.into_iter().map(|scope| (0, scope, written.clone())));
    }
}
