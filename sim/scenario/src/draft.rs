//! One variant of a scenario as a single file that a program can change and write.
//!
//! Included files are merged, the matrix is gone, each topic and client has its own table, and what properties files and texts set stands in `config`. Comments are not kept.

use std::fmt;

use crate::plan::Library;
use toml::{Table, Value};
use toml_writer::ToTomlKey as _;
use tribunal_engine::config::Properties;
use tribunal_settings::Version;

use super::action::Action;
use super::bundle::Bundle;
use super::diagnostic::{Sink, Span};
use super::matrix::{CHANGEABLE, Matrix};
use super::plan::{Client, Commit, FaultPlan, Origin, Scale};
use super::read::Section;
use super::reassignment::{self, Placement};
use super::tree::{self, Kind, Node};
use super::{Plan, Scenario, counted, include, parse, with_scale};

/// The keys from the top of the file down to a value: `["fault", "crash", "at"]`.
pub type Path<'a> = [&'a str];

/// The tables of a scenario, in the order of its file.
#[derive(Clone, PartialEq, Debug)]
pub struct Draft(Table);

impl Draft {
    /// A variant under another name. It has no expectations.
    pub fn of(scenario: &Scenario, variant: usize, name: &str) -> Draft {
        let mut draft = Draft::tables(scenario, variant, true);
        draft.set(&["format"], i64::from(scenario.format));
        draft.set(&["name"], name);
        // The draft has the scale, so it needs the settings as they are written.
        let written = scenario.is_scaled().then(|| with_scale(&scenario.source, Scale::FULL));
        let written = written.and_then(|text| parse(&scenario.file_name, &text).ok());
        let plan = &scenario.variants[variant];
        if draft.get(&["run", "network"]).is_some() || plan.run.network != plan.default_network() {
            draft.set(&["run", "network"], plan.run.network.name());
        }
        if !plan.sites.names.is_empty() {
            draft.move_broker_files_to_sites();
        }
        let plan = written.as_ref().map_or(plan, |(scenario, _)| &scenario.variants[variant]);
        plan.each_site().for_each(|site| draft.take_settings_from(site));
        plan.faults.iter().for_each(|fault| draft.take_reassignments_from(fault));
        draft
    }

    /// Writes the JSON in place of the name of its file.
    fn take_reassignments_from(&mut self, fault: &FaultPlan) {
        let Some(table) = self.table_mut(&["fault", &fault.name]) else { return };
        let tables: Vec<&mut Table> = match table.contains_key("pick") {
            true => {
                let picks = table.get_mut("pick").and_then(Value::as_array_mut).into_iter().flatten();
                picks.filter_map(Value::as_table_mut).collect()
            }
            false => vec![table],
        };
        for (table, injection) in tables.into_iter().zip(&fault.injections) {
            if let Action::Reassign { placement: Placement::Given(all), .. } = &injection.as_written().action
                && table.remove(reassignment::FILE_KEY).is_some()
            {
                table.insert(reassignment::TEXT_KEY.to_owned(), reassignment::json(all).trim_end().into());
            }
        }
    }

    /// The tables of a variant: with the copies of those that stand for several, or as they are written.
    pub(crate) fn tables(scenario: &Scenario, variant: usize, has_copies: bool) -> Draft {
        // The text was read before, so nothing is wrong with it.
        let bundle = Bundle::carried_by(&scenario.source);
        let mut sink = Sink::of(&bundle);
        let root = include::merged(&bundle, &mut sink);
        let matrix = Matrix::read(&mut sink, &Section { path: "", table: &root, head: Span::default() });
        let mut file = matrix.materialize(&mut sink, &root, &matrix.combinations[variant]);
        if has_copies {
            counted::expand(&mut sink, &mut file);
        }
        file.entries.retain(|entry| {
            ["assumed", "run"].contains(&entry.key.as_str()) || CHANGEABLE.contains(&entry.key.as_str())
        });
        Draft(table(&file))
    }

    /// Each site has its own merged settings, so those of `[cluster]` that are in a file or a text go into every site.
    fn move_broker_files_to_sites(&mut self) {
        let Some(cluster) = self.table_mut(&["cluster"]) else { return };
        if cluster.remove("properties-file").or(cluster.remove("properties")).is_some() {
            let sites = self.table_mut(&["site"]).into_iter().flat_map(|sites| sites.iter_mut());
            sites
                .filter_map(|(_, site)| site.as_table_mut())
                .for_each(|site| _ = site.insert("properties".to_owned(), "".into()));
        }
    }

    fn take_settings_from(&mut self, plan: &Plan) {
        let cluster =
            if plan.sites.names.is_empty() { vec!["cluster"] } else { vec!["site", plan.sites.name()] };
        let mut given = vec![(cluster, &plan.cluster.properties)];
        given.extend(plan.topics.iter().map(|it| (vec!["topic", it.name.as_str()], &it.properties)));
        given.extend(plan.producers.iter().map(|it| (vec!["producer", it.name.as_str()], &it.properties)));
        for table in &plan.consumers {
            given.push((vec!["consumer", &table.name], &table.properties));
            given.extend(table.output.iter().map(|to| (vec!["consumer", &table.name, "to"], &to.properties)));
        }
        let programs =
            plan.clients().filter(|client| matches!(client, Client::Stream(_) | Client::Connector(_)));
        let programs = programs.map(|client| [client.kind(), client.name()]);
        let programs: Vec<_> = programs.map(|path| (path, of_program(plan, &path.join(".")))).collect();
        given.extend(programs.iter().map(|(path, properties)| (path.to_vec(), properties)));
        for (path, properties) in given {
            let Some(table) = self.table_mut(&path) else { continue };
            let (file, text) = (table.remove("properties-file"), table.remove("properties"));
            if file.or(text).is_some() {
                table.insert("config".to_owned(), config(properties));
                restate(table, &path, plan);
            }
        }
    }

    /// The value at `path`.
    pub fn get(&self, path: &Path<'_>) -> Option<&Value> {
        let (first, rest) = path.split_first()?;
        rest.iter().try_fold(self.0.get(*first)?, |value, key| value.get(key))
    }

    /// The keys of a table; none if there is no such table.
    pub fn keys(&self, path: &Path<'_>) -> Vec<&str> {
        let table = self.get(path).and_then(Value::as_table);
        table.into_iter().flat_map(Table::keys).map(String::as_str).collect()
    }

    fn table_mut(&mut self, path: &Path<'_>) -> Option<&mut Table> {
        path.iter().try_fold(&mut self.0, |table, key| table.get_mut(*key)?.as_table_mut())
    }

    /// Sets a key; nothing happens if its table is not there.
    pub fn set(&mut self, path: &Path<'_>, value: impl Into<Value>) {
        let Some((key, above)) = path.split_last() else { return };
        if let Some(table) = self.table_mut(above) {
            table.insert((*key).to_owned(), value.into());
        }
    }

    /// Takes a key away, and a `config` that has nothing else.
    pub fn remove(&mut self, path: &Path<'_>) {
        let Some((key, above)) = path.split_last() else { return };
        let Some(table) = self.table_mut(above) else { return };
        table.remove(*key);
        if table.is_empty() && above.last() == Some(&"config") {
            self.remove(above);
        }
    }
}

impl From<Table> for Draft {
    fn from(tables: Table) -> Draft {
        Draft(tables)
    }
}

/// The settings that were given to a stream or a connector, those of its clients with their prefixes.
fn of_program(plan: &Plan, table: &str) -> Properties {
    let given =
        plan.settings.iter().filter(|setting| setting.origin != Origin::Default).filter_map(|setting| {
            let name = match setting.table.strip_prefix(table)? {
                "" => setting.name.to_owned(),
                client => format!("{}.{}", client.strip_prefix('.')?, setting.name),
            };
            Some((name, setting.value.clone()))
        });
    given.collect()
}

fn table(read: &tree::Table) -> Table {
    read.entries.iter().filter_map(|entry| Some((entry.key.clone(), value(&entry.node)?))).collect()
}

fn value(node: &Node) -> Option<Value> {
    match &node.kind {
        Kind::Text { value, .. } => Some(value.as_str().into()),
        Kind::Integer(number) => number.map(Value::from),
        Kind::Float(number) => number.parse::<f64>().ok().map(Value::from),
        Kind::Boolean(value) => Some((*value).into()),
        Kind::Array(nodes) => Some(Value::Array(nodes.iter().filter_map(value).collect())),
        Kind::Table(inner) => Some(table(inner).into()),
        Kind::Datetime | Kind::Unresolved => None,
    }
}

/// Writes what a settings file said about a version, a topic or a group as the keys that a scenario has for it.
fn restate(table: &mut Table, path: &Path<'_>, plan: &Plan) {
    if let Some(topic) = plan.topics.iter().find(|topic| path == ["topic", topic.name.as_str()]) {
        table.insert("partitions".to_owned(), topic.partitions.into());
        table.insert("replication".to_owned(), i32::from(topic.replication).into());
    }
    let kafka = plan.cluster.kafka;
    if ["cluster", "site"].contains(&path[0]) && kafka.version != Version::NEWEST {
        table.insert("kafka".to_owned(), kafka.version.to_string().into());
    }
    let producers = plan.producers.iter().map(|it| (["producer", it.name.as_str()], it.java));
    let mut clients =
        producers.chain(plan.consumers.iter().map(|it| (["consumer", it.name.as_str()], it.java)));
    if let Some((_, java)) = clients.find(|(its, java)| path == its && *java != kafka.version) {
        table.insert("client".to_owned(), Library::Java(java).to_string().into());
    }
    if path.first() == Some(&"stream") {
        // It is among the settings.
        table.remove("guarantee");
    }
    let consumer = plan.consumers.iter().find(|consumer| path == ["consumer", consumer.name.as_str()]);
    let Some(group) = consumer.and_then(|consumer| consumer.group.as_ref()) else { return };
    if let Some(Value::Table(config)) = table.get_mut("config") {
        config.retain(|name, _| !["group.id", "enable.auto.commit"].contains(&name));
    }
    table.insert("group".to_owned(), group.id.as_str().into());
    let commit = Commit::NAMED.iter().find(|(_, commit)| *commit == group.commit);
    table.extend(commit.map(|(name, _)| ("commit".to_owned(), Value::from(*name))));
}

/// Settings as the value of `config`.
#[must_use]
pub fn config(properties: &Properties) -> Value {
    let typed = |text: &str| match (text.parse::<i64>(), text.parse::<bool>()) {
        (Ok(number), _) if number.to_string() == text => number.into(),
        (_, Ok(flag)) => flag.into(),
        _ => Value::from(text),
    };
    Value::Table(properties.iter().map(|(name, text)| (name.clone(), typed(text))).collect())
}

/// As people write scenarios: a header for each topic, client and fault, and everything below it in one line.
impl fmt::Display for Draft {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut section = |header: &str, table: &Table| {
            write!(formatter, "{header}")?;
            let mut own = table.iter().filter(|(_, value)| !header.is_empty() || !value.is_table());
            own.try_for_each(|(name, value)| writeln!(formatter, "{} = {value}", name.to_toml_key()))
        };
        section("", &self.0)?;
        let filled =
            |name: &'static str| Some((name, self.0.get(name)?.as_table().filter(|it| !it.is_empty())?));
        for (kind, table) in ["run"].iter().chain(CHANGEABLE).copied().filter_map(filled) {
            if matches!(kind, "run" | "cluster" | "wan") {
                section(&format!("\n[{kind}]\n"), table)?;
                continue;
            }
            for (name, table) in table.iter().filter_map(|(name, value)| Some((name, value.as_table()?))) {
                section(&format!("\n[{kind}.{}]\n", name.to_toml_key()), table)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{example_files, load};

    /// What decides a run: not where it stood in a file.
    fn essence(plan: &Plan) -> Plan {
        let mut plan = plan.clone();
        plan.label.clear();
        plan.axis_values.clear();
        plan.expectations.clear();
        plan.recording = Default::default();
        plan.settings.clear();
        plan.assumptions.clear();
        plan.faults.iter_mut().for_each(|fault| fault.line = 0);
        plan.sites.others = plan.sites.others.iter().map(essence).collect();
        plan
    }

    fn reads_back(scenario: &Scenario) {
        for (variant, plan) in scenario.variants.iter().enumerate() {
            let text = Draft::of(scenario, variant, "Again").to_string();
            let (again, _) = parse("again.toml", &text).unwrap_or_else(|problems| panic!("{problems}"));
            assert_eq!(essence(&again.variants[0]), essence(plan), "{}\n{text}", scenario.file_name);
        }
    }

    #[test]
    fn every_variant_of_the_library_reads_back_as_the_same_plan() {
        let mut scenarios = 0;
        for file in example_files() {
            reads_back(&load(&file).expect("it is right").0);
            scenarios += 1;
        }
        assert!(scenarios > 30, "{scenarios}");
    }

    #[test]
    fn files_of_programs_become_settings_under_kafkas_names() {
        let text = r#"format = 1
name = "Files"
include = ["topics.toml"]
[run]
duration = "1s"
[producer.shop]
topic = "shop.orders"
rate = "1/s"
properties-file = "shop.properties"
properties = "linger.ms=7"
config = { acks = "1" }
[consumer.billing]
topics = ["shop.orders"]
members = 1
commit = "transaction"
to = { topic = "invoices", properties = "linger.ms=3" }
#:file topics.toml
[topic."shop.orders"]
[topic.invoices]
#:file shop.properties
bootstrap.servers=kafka:9092
sasl.password=secret
queue.buffering.max.ms=20
"#;
        let (scenario, _) = parse("files.toml", text).unwrap_or_else(|problems| panic!("{problems}"));
        reads_back(&scenario);
        let written = Draft::of(&scenario, 0, "Again").to_string();
        assert!(
            written.contains("\"linger.ms\" = 7") && written.contains("[topic.\"shop.orders\"]"),
            "{written}"
        );
        assert!(!written.contains("properties") && !written.contains("password"), "{written}");
    }

    #[test]
    fn what_a_file_says_of_a_topic_or_a_group_becomes_keys() {
        let text = r#"
format = 1
name = "Files"
run.duration = "10s"
topic.orders.properties = "Topic: orders PartitionCount: 5 ReplicationFactor: 2 Configs: retention.ms=60000"
producer.shop = { topic = "orders", rate = "1/s" }
consumer.a = { topics = ["orders"], members = 1, commit = "auto", properties = "max.poll.records=5" }
consumer.b = { topics = ["orders"], members = 1, properties = "mp.messaging.incoming.in.enable.auto.commit=true" }
"#;
        let (scenario, _) = parse("files.toml", text).unwrap_or_else(|problems| panic!("{problems}"));
        reads_back(&scenario);
        let written = Draft::of(&scenario, 0, "Again").to_string();
        assert!(
            written.contains("partitions = 5") && written.contains("commit = \"auto-async\""),
            "{written}"
        );
    }
}
