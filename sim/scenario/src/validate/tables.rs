//! Every table of the format, to look up a key whose table is not known.

use super::{
    TOP, cluster, connector, content, database, fault, hardware, injection, keys, load, rate, run, sites,
    steps, stream, topic, transaction,
};
use crate::schema::TableKeys;
use crate::{action, matrix, read};

/// Every table, in the order of the reference.
#[must_use]
pub fn tables() -> Vec<&'static TableKeys> {
    let general = [
        TOP,
        run::EXPECT,
        run::RUN,
        matrix::MATRIX,
        cluster::CLUSTER,
        hardware::CPU,
        cluster::DISK,
        topic::TOPIC,
    ];
    let producers = [load::PRODUCER, content::TIME, rate::RATE_STEP, keys::KEYS, transaction::TRANSACTION];
    let readers = [load::CONSUMER, transaction::TO, stream::STREAM];
    let connectors =
        [database::DATABASE, database::MIX, database::LONG, database::CONFIG, connector::CONNECTOR];
    let sites = [sites::wan::WAN, sites::mirror::MIRROR];
    let faults = [fault::FAULT, injection::PICK, action::KEYS];
    [&general[..], &producers, &readers, steps::KINDS, &connectors, &sites, &faults, &[read::DISTRIBUTION]]
        .concat()
}

/// The tables that have a key of this name, and what it means there. A meaning that several tables share is in the table `any`.
#[must_use]
pub fn key_meanings(name: &str) -> Vec<(&'static str, &'static str)> {
    let mut found = Vec::new();
    for table in tables().into_iter().filter(|table| !table.name.is_empty()) {
        let keys = table.own.iter().filter(|key| key.name == name);
        found.extend(keys.map(|key| (if key.is_shared { "any" } else { table.name }, key.meaning)));
    }
    // Faults come last, and a shared meaning before them.
    found.sort_by_key(|(table, _)| (*table == fault::FAULT.name, *table == "any"));
    found.dedup();
    found
}

/// Where a key that is unknown here would be right.
pub(crate) fn elsewhere(key: &str) -> Option<String> {
    let places = [
        ("at the top of the file, before the first table", TOP),
        ("in [run]", run::RUN),
        ("in [cluster]", cluster::CLUSTER),
        ("in [cluster.disk]", cluster::DISK),
        ("in [cluster.cpu]", hardware::CPU),
        ("in [topic.NAME]", topic::TOPIC),
        ("in [producer.NAME]", load::PRODUCER),
        ("in [consumer.NAME]", load::CONSUMER),
        ("in `transaction = { ... }` of a producer", transaction::TRANSACTION),
        ("in [fault.NAME]", fault::FAULT),
        ("in an entry of `pick` of a fault", injection::PICK),
        ("in [stream.NAME]", stream::STREAM),
        ("in [database.NAME]", database::DATABASE),
        ("in `config = { ... }` of a database", database::CONFIG),
        ("in [connector.NAME]", connector::CONNECTOR),
        ("in [wan]", sites::wan::WAN),
        ("in `time = { ... }` of a producer", content::TIME),
        (
            "in a step of a producer's rate: rate = [{ from = \"0s\", rate = \"50/s\", ramp = \"30s\" }]",
            rate::RATE_STEP,
        ),
    ];
    if let Some((place, _)) = places.iter().find(|(_, keys)| keys.has(key)) {
        return Some(format!("`{key}` belongs {place}"));
    }
    let setting = tribunal_engine::config::KEYS
        .iter()
        .any(|setting| setting.name == key || first_part(setting.name) == key);
    setting.then(|| "Kafka settings go in `config = { ... }`, with their names in quotes".to_owned())
}

/// What TOML makes of an unquoted dotted name: its first part.
fn first_part(name: &str) -> &str {
    name.split('.').next().unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::TABLE;
    use crate::plan::{Origin, Plan};
    use crate::schema::{IfAbsent, Type};

    #[test]
    fn every_action_has_keys_and_every_key_belongs_to_an_action() {
        for row in TABLE {
            assert!(!row.keys.is_empty(), "{}", row.name);
            assert!(row.keys.iter().all(|key| action::KEYS.has(key)), "{}", row.name);
        }
        for key in action::KEYS.names() {
            assert!(TABLE.iter().any(|row| row.keys.contains(&key)), "{key}");
            let mut general = fault::FAULT.own.iter().chain(injection::PICK.own);
            assert!(general.all(|own| own.name != key), "every fault has `{key}`");
        }
    }

    #[test]
    fn every_table_that_a_key_takes_is_listed() {
        for key in tables().into_iter().flat_map(TableKeys::iter) {
            if let Type::Table(inner)
            | Type::Named(inner)
            | Type::Wan(inner)
            | Type::CountOrTable(inner)
            | Type::TextOrTable(inner)
            | Type::List(inner)
            | Type::Picks(inner)
            | Type::RateOrSteps(inner) = key.takes
            {
                assert!(tables().iter().any(|table| table.heading == inner.heading), "{}", inner.heading);
            }
        }
    }

    /// Scenarios in which `@` stands for one more key of a table.
    fn examples() -> Vec<(&'static TableKeys, String)> {
        let top = "format = 1\nname = 't'\ntopic = { a = {}, b = {}, c = {} }\n[run]\nduration = '40s'";
        let producer = |keys: &str| format!("[producer.p]\ntopic = 'a'\n{keys}");
        let sending = |keys: &str| producer(&format!("rate = '5/s'\n{keys}"));
        let stream = |steps: &str| format!("[stream.s]\nfrom = 'a'\nsteps = [{steps}, {{ to = 'c' }}]");
        let connector = "[connector.c]\nclass = 'postgres-source'\ndatabase = 'd'";
        let database = "[database.d]\ntables = { t = 1 }\nrate = '5/s'";
        let fault = |keys: &str| format!("[fault.f]\nat = '1s'\n{keys}");
        let disk = |action: &str| fault(&format!("action = '{action}'\ntarget = 'disk(broker 1)'\n@"));
        let examples = [
            (run::RUN, "@".to_owned()),
            (cluster::CLUSTER, "[cluster]\n@".to_owned()),
            (cluster::DISK, "[cluster.disk]\n@".to_owned()),
            (hardware::CPU, "[cluster.cpu]\n@".to_owned()),
            (load::PRODUCER, sending("@")),
            (rate::RATE_STEP, producer("rate = [{ from = '1s', rate = '5/s', @ }]")),
            (keys::KEYS, sending("keys = { distinct = 5, @ }")),
            (transaction::TRANSACTION, sending("transaction = { @ }")),
            (load::CONSUMER, "[consumer.g]\ntopics = ['a']\nmembers = 2\n@".to_owned()),
            (stream::STREAM, stream("{ rekey = 2 }") + "\n@"),
            (steps::JOIN, stream("{ join = 'b', within = '1s', @ }")),
            (steps::WINDOW, stream("{ window = 'session', gap = '1s', @ }, { aggregate = 'sum' }")),
            (steps::AGGREGATE, stream("{ aggregate = 'sum', @ }")),
            (database::DATABASE, format!("{connector}\n{database}\n@")),
            (database::MIX, format!("{connector}\n{database}\nmix = {{ insert = 1, @ }}")),
            (database::MIX, format!("{connector}\n{database}\nmix = {{ update = 1, @ }}")),
            (connector::CONNECTOR, format!("{database}\n{connector}\n@")),
            (sites::wan::WAN, "[site.east]\n[site.west]\n[wan]\n@".to_owned()),
            (fault::FAULT, fault("action = 'crash'\ntarget = 'broker 1'\n@")),
            (injection::PICK, fault("pick = [{ action = 'crash', target = 'broker 1', @ }]")),
            (action::KEYS, fault("action = 'partition'\nside-a = 'broker 1'\nside-b = 'rest'\n@")),
            (action::KEYS, fault("action = 'refuse'\napi = 'Produce'\n@")),
            (action::KEYS, disk("disk-full")),
            (action::KEYS, disk("disk-corrupt")),
            (action::KEYS, disk("fsync-error")),
        ];
        examples.into_iter().map(|(table, text)| (table, format!("{top}\n{text}"))).collect()
    }

    /// The plan of an example with this in the place of `@`, without where its settings come from.
    fn plan(example: &str, entry: &str) -> Plan {
        let text = example.replace('@', entry).replace(",  }", " }");
        let mut plan = crate::planned(&text).variants.remove(0);
        plan.settings.iter_mut().for_each(|setting| setting.origin = Origin::Default);
        plan
    }

    #[test]
    fn writing_a_default_gives_the_same_plan_as_leaving_it_out() {
        let examples = examples();
        for (table, key) in
            tables().into_iter().flat_map(|table| table.own.iter().map(move |key| (table, key)))
        {
            let IfAbsent::Value(default) = key.if_absent else { continue };
            let can_have = |text: &str| {
                let mut actions = TABLE.iter().filter(|row| row.keys.contains(&key.name));
                table.heading != action::KEYS.heading
                    || actions.any(|row| text.contains(&format!("action = '{}'", row.name)))
            };
            let mut fitting = examples
                .iter()
                .filter(|(of, text)| {
                    of.names().eq(table.names())
                        && can_have(text)
                        && !text.contains(&format!("{{ {} = ", key.name))
                })
                .peekable();
            let entry = format!("{} = {default}", key.name);
            assert!(fitting.peek().is_some(), "{}: no example for {entry}", table.heading);
            for (_, text) in fitting {
                assert!(
                    plan(text, &entry) == plan(text, ""),
                    "{}: {entry} is not the default",
                    table.heading
                );
            }
        }
    }
}
