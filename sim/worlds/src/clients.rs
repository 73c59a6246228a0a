//! The topic, the producers and the consumers of a world.

use toml::{Table, Value};

use crate::class::{Accepted, Class, Weakness};
use crate::draw::{Draw, millis, range};
use crate::scene::{Program, RACKS, Scene, TOPIC};
use crate::timing::Timing;

pub(crate) const TRANSACTION_APIS: [&str; 3] = ["InitProducerId", "EndTxn", "FindCoordinator"];
pub(crate) const CLASSIC_APIS: [&str; 4] = ["JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup"];
pub(crate) const OFFSET_APIS: [&str; 3] = ["OffsetCommit", "OffsetFetch", "FindCoordinator"];

/// Writes their tables.
pub(crate) fn draw(root: &Draw, scene: &mut Scene<'_>) {
    topic(&mut root.part("topic"), scene);
    let draw = &mut root.part("clients");
    let is_about_producers = [Weakness::NoAcks, Weakness::LeaderAck, Weakness::NoIdempotence]
        .into_iter()
        .any(|it| scene.is_weakened(it));
    let own = scene.own.and_then(|own| own.producer.as_ref());
    let mix = [(5, (true, false)), (3, (false, true)), (2, (true, true))];
    let (plain, transactional) =
        if is_about_producers || own.is_some() { (true, false) } else { draw.weighted(&mix) };
    scene.cast.apis.extend(["Produce", "Metadata"]);
    if plain {
        producer(&mut root.part("shop"), scene, "shop", false);
    }
    if transactional {
        producer(&mut root.part("bank"), scene, "bank", true);
    }
    let has_transactions = transactional || own.is_some_and(|config| config.contains_key("transactional.id"));
    // Without a consumer, the checkers cannot tell what compaction or retention has removed.
    if draw.percent(50) || scene.is_compacted || scene.has_retention || scene.own.is_some() {
        let mut config = consumer_settings(draw, scene.timing);
        if has_transactions {
            config.extend(table! { "isolation.level" => "read_committed" });
        }
        client(draw, scene, "consumer", "audit", table! { "topics" => vec![TOPIC], "config" => config });
    }
    let needs_group = scene.is_weakened(Weakness::EarlyCommit)
        || scene.program == Some(Program::Mirror)
        || scene.own.is_some_and(|own| own.consumer.is_some());
    if needs_group || scene.program.is_none() && draw.percent(65) {
        group(&mut root.part("billing"), scene, has_transactions);
    }
}

fn topic(draw: &mut Draw, scene: &mut Scene<'_>) {
    let unit = scene.timing.unit;
    let mut config = match scene.class {
        Class::Weakened(Weakness::OneInSync) => table! { "min.insync.replicas" => 1 },
        Class::Weakened(Weakness::UncleanElection) => table! { "unclean.leader.election.enable" => true },
        _ if scene.has_retention => {
            table! { "segment.ms" => 2 * unit, "retention.ms" => 8 * unit }
        }
        _ if scene.is_compacted => {
            table! { "cleanup.policy" => "compact", "segment.ms" => 3 * unit, "min.cleanable.dirty.ratio" => 0.05 }
        }
        _ => Table::new(),
    };
    if scene.is_compacted && draw.percent(40) {
        config.extend(table! { "delete.retention.ms" => 4 * unit });
        scene.accepted.push(Accepted::Setting("delete.retention.ms"));
    }
    let unusual = [table! { "index.interval.bytes" => 100 }, table! { "compression.type" => "lz4" }];
    config.extend(draw.each(10, &unusual).into_iter().flatten());
    if scene.program.is_none() {
        // Producers split the batches that are too large.
        let more =
            [table! { "message.timestamp.type" => "LogAppendTime" }, table! { "max.message.bytes" => 1500 }];
        config.extend(draw.each(8, &more).into_iter().flatten());
    }
    let config = scene.own.map_or(config, |own| own.topic.clone().unwrap_or_default());
    let table =
        table! { "partitions" => scene.partitions, "replication" => scene.replicas, "config" => config };
    scene.add("topic", TOPIC, table);
}

/// Adds a table of clients, perhaps in a rack.
fn client(draw: &mut Draw, scene: &mut Scene<'_>, kind: &str, name: &str, mut table: Table) {
    if scene.has_racks && draw.percent(60) {
        table.insert("rack".to_owned(), draw.one(&RACKS).into());
    }
    if kind == "consumer" {
        scene.cast.apis.extend(["Fetch", "ListOffsets"]);
    }
    scene.cast.clients.push(format!("{kind} {name}"));
    scene.add(kind, name, table);
}

/// The timeouts that producers and consumers share.
pub(crate) fn timeouts(timing: Timing) -> Table {
    if !timing.is_short {
        return Table::new();
    }
    table! {
        "request.timeout.ms" => timing.request,
        "socket.connection.setup.timeout.ms" => 1000,
        "socket.connection.setup.timeout.max.ms" => 2000,
        "metadata.max.age.ms" => 5000,
    }
}

/// The timeouts of a member of a classic group.
pub(crate) fn membership(timing: Timing) -> Table {
    if !timing.is_short {
        return Table::new();
    }
    table! { "session.timeout.ms" => timing.member_session, "heartbeat.interval.ms" => timing.member_session / 5 }
}

fn producer_settings(draw: &mut Draw, scene: &Scene<'_>, is_transactional: bool) -> Table {
    let timing = scene.timing;
    let mut config = timeouts(timing);
    if timing.is_short {
        let delivery = timing.request * draw.one(&[2, 8]);
        config.extend(table! { "delivery.timeout.ms" => delivery, "max.block.ms" => 4 * timing.request });
    }
    if timing.is_short && is_transactional {
        config.extend(table! { "transaction.timeout.ms" => draw.one(&[3000, 6000]) });
    }
    config.extend(draw.weighted(&[
        (3, Table::new()),
        (2, table! { "linger.ms" => 0, "batch.size" => 1 }),
        (1, table! { "linger.ms" => 50, "compression.type" => "zstd" }),
        (1, table! { "max.in.flight.requests.per.connection" => 1 }),
    ]));
    config
}

fn producer(draw: &mut Draw, scene: &mut Scene<'_>, name: &str, is_transactional: bool) {
    let mut config = producer_settings(draw, scene, is_transactional);
    config.extend(match scene.class {
        Class::Weakened(Weakness::NoAcks) => table! { "acks" => "0" },
        Class::Weakened(Weakness::LeaderAck) => table! { "acks" => "1" },
        Class::Weakened(Weakness::NoIdempotence) => table! { "enable.idempotence" => false },
        _ => Table::new(),
    });
    let count = draw.weighted(&[(3, 1), (2, 2), (1, 3)]);
    // Without batches, a slow network carries few records.
    let most = if config.contains_key("batch.size") { 1200 } else { u32::MAX };
    let mut table =
        table! { "topic" => TOPIC, "count" => count, "rate" => rate(draw, scene.timing, count, most) };
    if scene.is_compacted || scene.program.is_some() || scene.own.is_some() || draw.percent(60) {
        table.extend(table! { "keys" => draw.one(if scene.program.is_none() { &[12, 50, 10_000] } else { &[12, 12, 50] }) });
        if scene.program.is_none() && scene.own.is_none() && draw.percent(25) {
            table.extend(table! { "tombstones" => "10%" });
        }
    }
    let extras =
        [table! { "value-size" => "20B..600B" }, table! { "headers" => table! { "source" => name } }];
    table.extend(draw.each(30, &extras).into_iter().flatten());
    if scene.program == Some(Program::Stream) {
        table.extend(table! { "time" => table! { "out-of-order" => "20%", "by" => "0s..3s" } });
    }
    if is_transactional {
        let mut transaction =
            table! { "records" => draw.one(&["1..3", "1..10"]), "abort" => draw.one(&["0%", "20%"]) };
        if draw.percent(40) {
            transaction.extend(table! { "wait" => range(5, scene.timing.unit) });
        }
        if count > 1 && draw.percent(25) {
            transaction.extend(table! { "same-id" => true });
        }
        table.extend(table! { "transaction" => transaction });
        scene.cast.coordinators.push(format!("transaction-coordinator({name})"));
        scene.cast.apis.extend(TRANSACTION_APIS);
    }
    table.extend(table! { "config" => scene.own.and_then(|own| own.producer.clone()).unwrap_or(config) });
    client(draw, scene, "producer", name, table);
}

/// The rate is low after the faults, where the load only has to show that writes succeed.
fn rate(draw: &mut Draw, timing: Timing, clients: u32, most: u32) -> Vec<Value> {
    let per_minute = if timing.is_short {
        draw.weighted(&[(3, 600), (3, 2400), (2, 9000)]).min(most)
    } else {
        draw.one(&[6, 120, 360])
    } / clients;
    let step = |from: u32, per_minute: u32| {
        table! { "from" => millis(from), "rate" => format!("{per_minute}/m") }.into()
    };
    let mut steps = vec![step(0, per_minute)];
    if draw.percent(15) {
        let pause = timing.storm() / 5;
        steps.extend([step(pause, 0), step(pause * draw.between(2, 4), per_minute)]);
    }
    steps.push(step(timing.storm(), per_minute.min(if timing.is_short { 120 } else { 30 })));
    steps
}

fn consumer_settings(draw: &mut Draw, timing: Timing) -> Table {
    let mut config = table! { "auto.offset.reset" => "earliest" };
    config.extend(timeouts(timing));
    let unusual = [table! { "max.partition.fetch.bytes" => 2000 }, table! { "fetch.min.bytes" => 2000 }];
    config.extend(draw.each(12, &unusual).into_iter().flatten());
    config
}

fn group(draw: &mut Draw, scene: &mut Scene<'_>, has_transactions: bool) {
    let timing = scene.timing;
    let mut config = consumer_settings(draw, timing);
    if has_transactions {
        config.extend(table! { "isolation.level" => "read_committed" });
    }
    config.extend(table! { "max.poll.records" => draw.one(&[5, 20]) });
    if timing.is_short {
        config.extend(table! { "max.poll.interval.ms" => 2 * timing.member_session });
    }
    if draw.percent(35) && scene.own.is_none_or(|own| own.kafka.is_none() && own.consumer_client.is_none()) {
        config.extend(table! { "group.protocol" => "consumer" });
        scene.has_kip_848 = true;
        scene.cast.apis.push("ConsumerGroupHeartbeat");
    } else {
        let assignor =
            draw.weighted(&[(2, "Range"), (1, "RoundRobin"), (1, "Sticky"), (3, "CooperativeSticky")]);
        config.extend(membership(timing));
        config.extend(table! { "partition.assignment.strategy" => format!("org.apache.kafka.clients.consumer.{assignor}Assignor") });
        scene.cast.apis.extend(CLASSIC_APIS);
    }
    if scene.has_kip_848 && draw.percent(30) {
        config.extend(table! { "group.remote.assignor" => "range" });
    }
    // Only a rebalance timeout that is shorter than the session removes a member that is silent.
    if timing.is_short && draw.percent(20) {
        config.extend(match scene.has_kip_848 {
            true => table! { "max.poll.interval.ms" => timing.member_session / 2 },
            false => table! { "max.poll.interval.ms" => timing.member_session / 2, "session.timeout.ms" => 3 * timing.member_session },
        });
    }
    if draw.percent(25) {
        config.extend(table! { "group.instance.id" => "till" });
        if scene.own.is_none_or(|own| own.consumer.is_none()) {
            // Kafka fences static members after late requests, and keeps their assignments for too long.
            scene.accepted.push(Accepted::Setting("group.instance.id"));
            scene.unpromised.push(("single-owner-per-generation", Accepted::Settings("max.poll.")));
            scene.unpromised.extend(
                ["groups-progress", "assignment-complete"]
                    .map(|it| (it, Accepted::Setting("partition.assignment.strategy"))),
            );
        }
    }
    let mut commit = match scene.class {
        Class::Weakened(Weakness::EarlyCommit) => draw.one(&["before-processing", "auto-async"]),
        Class::Safe if scene.program.is_none() => {
            draw.weighted(&[(3, "after-processing"), (1, "auto"), (2, "transaction")])
        }
        _ => draw.weighted(&[(3, "after-processing"), (1, "auto")]),
    };
    if commit.starts_with("auto") && timing.is_short {
        config.extend(table! { "auto.commit.interval.ms" => 2 * timing.unit });
    }
    if let Some((own, its_commit)) = scene.own.and_then(|own| own.consumer.as_ref()) {
        (config, commit) = (own.clone(), its_commit);
    }
    let work = draw.one(&["0s", "1ms..10ms"]);
    let mut table = table! { "topics" => vec![TOPIC], "members" => draw.between(1, 4), "work" => work, "commit" => commit };
    if commit == "transaction" {
        let producer = producer_settings(draw, scene, true);
        // Without batches, a slow network carries few records within `delivery.timeout.ms`.
        if producer.contains_key("batch.size") {
            config.extend(table! { "max.poll.records" => 5 });
        }
        let to = table! { "topic" => "invoices", "config" => producer };
        table.extend(table! { "to" => to });
        scene.add("topic", "invoices", table! { "partitions" => 1 });
        scene.cast.coordinators.push("transaction-coordinator(billing)".to_owned());
        scene.cast.apis.extend(TRANSACTION_APIS.into_iter().chain(["TxnOffsetCommit"]));
    }
    table.extend(table! { "config" => config });
    scene.cast.apis.extend(OFFSET_APIS);
    scene.cast.groups.push("consumer billing".to_owned());
    scene.cast.coordinators.push("coordinator(billing)".to_owned());
    client(draw, scene, "consumer", "billing", table);
}
