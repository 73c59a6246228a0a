//! The versions of a world's brokers and clients.

use toml::{Table, Value};

use crate::class::{Accepted, Class};
use crate::draw::Draw;
use crate::own::Own;
use crate::scene::Scene;

const WITH_KIP_848: [&str; 3] = ["4.2", "4.1", "4.0"];
const OLDER: [&str; 6] = ["3.9", "3.7", "3.6", "3.5", "3.3", "3.1.0"];

/// Gives some safe worlds an older cluster, and some tables an older Java client or librdkafka. It changes nothing else in a world.
pub(crate) fn draw(draw: &mut Draw, scene: &mut Scene<'_>) {
    if let Some(own) = scene.own {
        return take(own, &mut scene.tables);
    }
    let has_protocol = scene.tables.get("cluster").is_some_and(|cluster| cluster.get("protocol").is_some());
    if scene.class != Class::Safe || has_protocol || scene.program.is_some() || !draw.percent(30) {
        return;
    }
    let versions = [&WITH_KIP_848[..], if scene.has_kip_848 { &[] } else { &OLDER }].concat();
    if let Some(Value::Table(cluster)) = scene.tables.get_mut("cluster").filter(|_| draw.percent(75)) {
        cluster.insert("kafka".to_owned(), draw.one(&versions).into());
    }
    let kinds = scene.tables.iter_mut().filter(|(kind, _)| ["producer", "consumer"].contains(&kind.as_str()));
    for (_, table) in
        kinds.filter_map(|(_, tables)| tables.as_table_mut()).flat_map(|tables| tables.iter_mut())
    {
        if let Some(table) = table.as_table_mut().filter(|_| draw.percent(30)) {
            table.insert("client".to_owned(), format!("java {}", draw.one(&versions)).into());
        } else if let Some(table) = table.as_table_mut().filter(|_| draw.percent(30)) {
            use_librdkafka(draw, table);
        }
    }
    // What older versions do not promise.
    let causes = [
        "kafka",
        "client",
        "eligible.leader.replicas.version",
        "transaction.version",
        "transaction.partition.verification.enable",
        "enable.idempotence",
        "max.in.flight.requests.per.connection",
    ];
    scene.accepted.extend(causes.map(Accepted::Setting));
}

/// Moves a table to librdkafka, with the timeouts that it has.
fn use_librdkafka(draw: &mut Draw, table: &mut Table) {
    table.insert("client".to_owned(), "librdkafka".into());
    if let Some(Value::Table(config)) = table.get_mut("to").and_then(|to| to.get_mut("config")) {
        translate(config);
    }
    let is_producer = table.contains_key("topic");
    let Some(Value::Table(config)) = table.get_mut("config") else { return };
    translate(config);
    if is_producer && draw.percent(50) {
        config.insert("enable.idempotence".to_owned(), true.into());
    }
}

fn translate(config: &mut Table) {
    if config.contains_key("transaction.timeout.ms") {
        // librdkafka derives both from that.
        config.retain(|name, _| !["request.timeout.ms", "delivery.timeout.ms"].contains(&name));
    } else if let Some(timeout) = config.remove("request.timeout.ms") {
        config.insert("socket.timeout.ms".to_owned(), timeout);
    }
}

/// Gives a world the versions of the user's files.
fn take(own: &Own, tables: &mut Table) {
    for (kind, tables) in
        tables.iter_mut().filter_map(|(kind, value)| Some((kind.as_str(), value.as_table_mut()?)))
    {
        match (kind, own) {
            ("cluster", Own { kafka: Some(version), .. }) => {
                drop(tables.insert("kafka".to_owned(), version.as_str().into()));
            }
            ("producer", Own { producer_client: Some(client), .. })
            | ("consumer", Own { consumer_client: Some(client), .. }) => {
                for table in tables.iter_mut().filter_map(|(_, table)| table.as_table_mut()) {
                    table.insert("client".to_owned(), client.as_str().into());
                }
            }
            _ => {}
        }
    }
}
