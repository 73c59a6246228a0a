//! What follows from a client's library: librdkafka has other defaults than the Java client, and another timeout for requests.

use tribunal_engine::config::librdkafka::{SOCKET_TIMEOUT, fill_in};
use tribunal_engine::config::{Key, Scope, key};
use tribunal_settings::librdkafka::{marker, translate};

use super::{Given, Layer, Written};
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::plan::Assumption;
use crate::tree::{Entry, Kind, Node};

impl Given {
    /// Gives the settings Kafka's names if they are librdkafka's, and returns whether they are.
    pub(super) fn translate_librdkafka(&mut self, layer: &mut Layer, scope: Scope) -> bool {
        let settings = &mut layer.settings;
        let names: Vec<&str> = settings.iter().map(|setting| setting.entry.key.as_str()).collect();
        let by_form = (layer.is_of_librdkafka && !names.is_empty()).then_some(0);
        let Some(first) = marker(&names).or(by_form) else { return false };
        self.librdkafka.get_or_insert_with(|| settings[first].entry.clone());
        for Written { entry, name, .. } in settings {
            let (written, value) = (entry.key.clone(), entry.node.scalar().unwrap_or_default());
            let (kafkas, meant) = translate(scope, &written, &value);
            if meant != value {
                entry.node.kind = Kind::Text { value: meant, start: None };
            }
            if kafkas != written {
                kafkas.clone_into(&mut entry.key);
                name.get_or_insert(written);
            }
        }
        true
    }

    /// A transactional producer commits the offsets of `consumer`, so it is of the same library. `to` is where it is defined.
    pub(crate) fn share_library(&mut self, consumer: &Given, to: Span) {
        let inherited = || consumer.librdkafka.clone().map(|first| Entry { key_span: to, ..first });
        self.librdkafka = self.librdkafka.take().or_else(inherited);
    }

    /// The client uses librdkafka, because the key at `node` says so.
    pub(crate) fn use_librdkafka(&mut self, node: &Node) {
        self.librdkafka.get_or_insert_with(|| Entry {
            key: String::new(),
            key_span: node.span,
            node: node.clone(),
        });
    }

    /// Notes a setting of librdkafka in a client that the key at `node` calls Java's.
    pub(crate) fn refuse_librdkafka(&self, sink: &mut Sink<'_>, node: &Node) {
        if let Some(first) = &self.librdkafka {
            let message = format!("a Java client does not have `{}`", first.key);
            let problem =
                TextProblem::new(codes::WRONG_SCOPE, 0..0, message).label("its settings are librdkafka's");
            sink.push(
                node.span,
                problem.help("write client = \"librdkafka\", or use the names of the Java client"),
            );
        }
    }

    /// Notes that the client is taken for Java's, if nothing tells its library.
    pub(crate) fn assume_java(&self, sink: &mut Sink<'_>) {
        if let Some(file) = self.of_either_library.clone().filter(|_| self.librdkafka.is_none()) {
            sink.assumptions.push(Assumption::Other { what: "the Java client".to_owned(), file });
        }
    }

    /// Whether the client's library has this setting.
    pub(super) fn library_has(&self, key: &Key) -> bool {
        match self.librdkafka {
            Some(_) => (key.scope, key.name) != (Scope::Consumer, "request.timeout.ms"),
            None => key.name != SOCKET_TIMEOUT,
        }
    }

    /// Drops the settings that the client's library ignores, and adds its defaults.
    pub(super) fn follow_library(&mut self, sink: &mut Sink<'_>, scope: Scope) {
        let entries = std::mem::take(&mut self.entries).into_iter();
        let (kept, ignored): (Vec<_>, Vec<_>) = entries.partition(|(key, _)| self.library_has(key));
        self.entries = kept;
        for (key, node) in ignored {
            self.properties.remove(key.name);
            let (library, instead) = match self.librdkafka {
                Some(_) => ("librdkafka", SOCKET_TIMEOUT),
                None => ("Java", "request.timeout.ms"),
            };
            let message = format!("`{}` has no effect in a {library} {scope}", key.name);
            let problem = TextProblem::new(codes::NO_EFFECT, 0..0, message).label("accepted, has no effect");
            sink.push(node.span, problem.help(format!("to limit the wait for a response, set `{instead}`")));
        }
        let Some(first) = &self.librdkafka else { return };
        let unset = fill_in(scope, &mut self.properties);
        if unset.is_empty() {
            return;
        }
        self.entries.extend(unset.iter().filter_map(|name| Some((key(scope, name)?, first.node.clone()))));
        self.defaults.extend(unset.iter().map(|name| ((*name).to_owned(), "librdkafka")));
        let defaults: Vec<String> =
            unset.iter().map(|name| format!("{name}={}", self.properties[*name])).collect();
        let problem = TextProblem::new(codes::OTHER_NAME, 0..0, "unset settings use librdkafka's defaults");
        sink.push(first.key_span, problem.label("a librdkafka client").help(defaults.join(", ")));
    }
}
