//! `[mirror.NAME]`: its sites and its settings, which are read as `tribunal mirror` reads those of a flow.

use tribunal_connect::Error;
use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties, Scope, key};
use tribunal_mirror::FlowConfig;

use super::{cannot_run, named_by};
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::plan::{MirrorPlan, Origin, Setting};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{config_key, origin};
use crate::tree::{Entry, Node};
use crate::validate::check_name;

pub(crate) const MIRROR: &TableKeys = &TableKeys::new(
    "mirror",
    "`[mirror.NAME]`",
    &[
        Key::new("from", Type::TEXT, "The site that it reads").required(),
        Key::new("to", Type::TEXT, "The site that it writes")
            .required()
            .note("Each direction has at most one mirror."),
        Key::new("site", Type::TEXT, "The site in which it runs; by default the one that it writes")
            .otherwise("`to`"),
        config_key(None)
            .otherwise("MirrorMaker's defaults")
            .note("These are the [settings](../mirror.md#settings) of its flow, without prefixes."),
    ],
);

/// The settings that a report lists, with their defaults.
const LISTED: [(&str, &str); 15] = [
    ("topics", ".*"),
    ("groups", ".*"),
    ("replication.policy.class", "DefaultReplicationPolicy"),
    ("replication.factor", "2"),
    ("offset.flush.interval.ms", "60000"),
    ("offset.lag.max", "100"),
    ("offset-syncs.topic.location", "source"),
    ("emit.checkpoints.enabled", "true"),
    ("emit.checkpoints.interval.seconds", "60"),
    ("sync.group.offsets.enabled", "false"),
    ("sync.group.offsets.interval.seconds", "60"),
    ("refresh.topics.interval.seconds", "600"),
    ("refresh.groups.interval.seconds", "600"),
    ("on.source.loss", "fail"),
    ("enabled", "true"),
];

/// The mirrors that are enabled, and where the table of each stands.
pub(super) fn mirrors(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    names: &[String],
    settings: &mut Vec<Setting>,
) -> (Vec<MirrorPlan>, Vec<Span>) {
    let (mut mirrors, mut heads) = (Vec::<MirrorPlan>::new(), Vec::new());
    for entry in top.objects(sink, "mirror") {
        check_name(sink, entry, "a mirror");
        let (Some(table), path) = (entry.node.table(), format!("mirror.{}", entry.key)) else { continue };
        let Some(mirror) =
            mirror(sink, &Section { path: &path, table, head: entry.key_span }, &entry.key, names, settings)
        else {
            continue;
        };
        if let Some(other) = mirrors.iter().find(|other| (other.from, other.to) == (mirror.from, mirror.to)) {
            let message = format!("`{}` also mirrors {}", other.name, mirror.flow);
            cannot_run(
                sink,
                entry.key_span,
                message,
                "each direction has one mirror; list all its topics in `topics`",
            );
            continue;
        }
        mirrors.push(mirror);
        heads.push(entry.key_span);
    }
    (mirrors, heads)
}

fn mirror(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    name: &str,
    names: &[String],
    settings: &mut Vec<Setting>,
) -> Option<MirrorPlan> {
    section.check_keys(sink, MIRROR);
    for (key, line) in [("from", "from = \"east\""), ("to", "to = \"west\"")] {
        if section.entry(key).is_none() {
            section.missing(sink, key, line);
        }
    }
    let [from, to, site] = ["from", "to", "site"].map(|key| named_by(sink, section, key, names));
    let entries = section
        .table(sink, "config")
        .and_then(|entry| entry.node.table())
        .map_or(&[][..], |table| &table.entries);
    let mut given = Properties::from([("enabled".to_owned(), "true".to_owned())]);
    for entry in entries {
        if entry.key.contains("->") {
            let problem =
                TextProblem::new(codes::BAD_SETTING, 0..0, "a setting of a mirror has no prefix here")
                    .label("has a prefix");
            sink.push(
                entry.key_span,
                problem.help("remove `SOURCE->TARGET.`; `from` and `to` give the direction"),
            );
            continue;
        }
        match entry.node.scalar() {
            Some(value) => _ = given.insert(entry.key.clone(), value),
            None => sink.wrong_type(
                &entry.node,
                &section.path_of(&format!("config.{}", entry.key)),
                "a string, a number, true or false",
            ),
        }
    }
    let (from, to) = from.zip(to)?;
    if from == to {
        cannot_run(
            sink,
            section.head,
            format!("`{name}` mirrors {} to itself", names[from]),
            "name another site in `to`",
        );
        return None;
    }
    let read = |source: usize, target: usize, given: &Properties| {
        FlowConfig::of_scenario(&names[source], &names[target], given.clone().into_iter().collect())
    };
    let flow = read(from, to, &given).map_err(|error| refuse(sink, section, entries, &error)).ok()?;
    list_settings(sink, section, entries, settings);
    given.insert("enabled".to_owned(), "false".to_owned());
    Some(MirrorPlan {
        name: name.to_owned(),
        from,
        to,
        site: site.unwrap_or(to),
        opposite: read(to, from, &given).ok()?,
        producer: ProducerConfig::from_properties(&flow.worker.producer).ok()?,
        consumer: ConsumerConfig::from_properties(&flow.consumer).ok()?,
        topics: Vec::new(),
        flow,
    })
}

/// Notes each problem at the setting that it names.
fn refuse(sink: &mut Sink<'_>, section: &Section<'_>, entries: &[Entry], error: &Error) {
    for problem in error.to_string().lines() {
        let names = |entry: &&Entry| {
            problem.strip_prefix(&format!("`{}", entry.key)).is_some_and(|rest| rest.starts_with(['=', '`']))
        };
        let span = entries.iter().find(names).map_or(section.head, |entry| entry.key_span);
        sink.push(
            span,
            TextProblem::new(codes::BAD_SETTING, 0..0, problem)
                .label("invalid")
                .help("docs/mirror.md lists the settings of a flow"),
        );
    }
}

/// The settings of the flow, and those of its clients that were given.
fn list_settings(sink: &Sink<'_>, section: &Section<'_>, entries: &[Entry], settings: &mut Vec<Setting>) {
    let setting =
        |table: String, (name, default): (&'static str, &'static str), node: Option<&Node>| Setting {
            value: node.and_then(Node::scalar).unwrap_or_else(|| default.to_owned()),
            origin: node.map_or(Origin::Default, |node| origin(sink, node)),
            table,
            name,
            default,
        };
    let node = |name: &str| entries.iter().find(|entry| entry.key == name).map(|entry| &entry.node);
    settings.extend(LISTED.map(|listed| setting(section.path.to_owned(), listed, node(listed.0))));
    for entry in entries {
        for (client, scope) in [("producer", Scope::Producer), ("consumer", Scope::Consumer)] {
            let name = entry
                .key
                .split_once(&format!("{client}."))
                .map(|(_, name)| name.trim_start_matches("override."));
            let known = name.and_then(|name| key(scope, name));
            settings.extend(known.map(|known| {
                setting(section.path_of(client), (known.name, known.default), Some(&entry.node))
            }));
        }
    }
}
