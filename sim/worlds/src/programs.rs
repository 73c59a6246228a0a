//! What runs beside producers and consumers: a stream, a connector or a mirror, with the faults that only it can have.

use toml::Table;

use crate::action::stop;
use crate::class::{Accepted, Class, Durability};
use crate::clients::{CLASSIC_APIS, OFFSET_APIS, TRANSACTION_APIS, membership, timeouts};
use crate::draw::{Draw, millis, range};
use crate::scene::{Program, Scene, TOPIC};

/// Writes its tables.
pub(crate) fn draw(root: &Draw, scene: &mut Scene<'_>) {
    let draw = &mut root.part("program");
    match scene.program {
        Some(Program::Stream) => stream(draw, scene),
        Some(Program::Connector) => connector(draw, scene),
        Some(Program::Mirror) => mirror(draw, scene),
        None => {}
    }
}

fn stream(draw: &mut Draw, scene: &mut Scene<'_>) {
    let mut steps =
        draw.each(25, &[table! { "filter" => "70%" }, table! { "flat-map" => 2 }, table! { "rekey" => 8 }]);
    let joins = draw.percent(35);
    if joins {
        scene.add("topic", "payments", table! { "partitions" => scene.partitions });
        let payer = table! { "topic" => "payments", "rate" => "4/s", "keys" => 12, "config" => timeouts(scene.timing) };
        scene.add("producer", "payer", payer);
        steps.push(match draw.one(&["inner", "left", "outer", "table"]) {
            "table" => table! { "join" => "payments", "table" => true },
            kind => table! { "join" => "payments", "kind" => kind, "within" => "500ms", "grace" => "1s" },
        });
    }
    if draw.percent(if joins { 20 } else { 80 }) {
        let windows = [
            table! { "window" => "tumbling", "size" => "2s", "grace" => "1s" },
            table! { "window" => "hopping", "size" => "2s", "advance" => "1s" },
            table! { "window" => "session", "gap" => "1s", "grace" => "1s" },
        ];
        let window = draw.one(&windows);
        let window = draw.percent(65).then_some(window);
        let mut aggregate = table! { "aggregate" => draw.one(&["count", "sum", "last"]) };
        if window.is_some() && draw.percent(50) {
            aggregate.extend(table! { "emit" => "closed" });
        }
        steps.extend(window.into_iter().chain([aggregate]));
    }
    steps.push(table! { "to" => "results" });
    let mut config = timeouts(scene.timing);
    config.extend(membership(scene.timing));
    config.extend(table! { "commit.interval.ms" => draw.one(&[200, 1000]), "max.poll.interval.ms" => 2 * scene.timing.member_session });
    let guarantee = draw.one(&["at-least-once", "exactly-once"]);
    if guarantee == "exactly-once" {
        config.extend(table! { "transaction.timeout.ms" => 5000 });
        scene.cast.apis.extend(TRANSACTION_APIS);
    } else {
        scene.accepted.push(Accepted::Value("processing.guarantee", "at_least_once"));
    }
    scene.add("topic", "results", table! { "partitions" => draw.between(1, 2) });
    let instances = draw.between(1, 3);
    let table = table! { "from" => TOPIC, "instances" => instances, "guarantee" => guarantee, "steps" => steps, "config" => config };
    scene.add("stream", "revenue", table);
    scene.cast.apis.extend(CLASSIC_APIS.into_iter().chain(OFFSET_APIS));
    scene.cast.clients.push("stream revenue".to_owned());
    scene.cast.groups.push("stream revenue".to_owned());
    scene.cast.coordinators.push("coordinator(revenue)".to_owned());
}

/// The timeouts of a program's client, under its prefix.
fn timeouts_of(client: &str, scene: &Scene<'_>) -> Table {
    timeouts(scene.timing).into_iter().map(|(name, value)| (format!("{client}.{name}"), value)).collect()
}

fn connector(draw: &mut Draw, scene: &mut Scene<'_>) {
    let loses_slot = scene.class == Class::Safe && draw.part("slot").percent(20);
    let mut database = table! {
        "tables" => table! { "customers" => draw.one(&[20, 300]) },
        "rate" => draw.one(&["3/s", "8/s"]),
        "rows" => draw.one(&["1..2", "1..5"]),
    };
    let extras =
        [table! { "rollback" => "10%" }, table! { "long" => table! { "share" => "10%", "for" => "3s" } }];
    database.extend(draw.each(60, &extras).into_iter().flatten());
    scene.add("database", "store", database);
    let mut config = table! {
        "offset.flush.interval.ms" => draw.one(&[500, 2000]),
        "status.update.interval.ms" => 1000,
        "retriable.restart.connector.wait.ms" => 1000,
        "value.converter.schemas.enable" => false,
        "producer.enable.idempotence" => true,
    };
    config.extend(timeouts_of("producer", scene));
    if loses_slot {
        config.extend(table! { "snapshot.mode" => "when_needed" });
    }
    if draw.percent(50) {
        config
            .extend(table! { "offset.storage.topic" => "connect-offsets", "offset.storage.partitions" => 1 });
    }
    scene.add(
        "connector",
        "capture",
        table! { "class" => "postgres-source", "database" => "store", "config" => config },
    );
    scene.unpromised.extend([
        ("no-change-twice", Accepted::Setting("offset.flush.interval.ms")),
        ("no-change-twice", Accepted::Setting("exactly.once.source.support")),
    ]);
    faults(draw, scene, "worker", &stops_of("worker(capture)", scene));
    faults(draw, scene, "database", &stops_of("database store", scene)[..2]);
    if loses_slot {
        let at = table! { "at" => millis(scene.timing.storm() / 2) };
        scene.fault("slot", at, table! { "action" => "drop-slot", "target" => "database store" });
        scene
            .unpromised
            .extend(["every-change-arrives", "topic-equals-table"].map(|it| (it, Accepted::Fault("slot"))));
    }
}

fn mirror(draw: &mut Draw, scene: &mut Scene<'_>) {
    scene.tables.insert("site".to_owned(), table! { "east" => Table::new(), "west" => Table::new() }.into());
    let mut config = table! {
        "replication.factor" => scene.replicas,
        "offset.flush.interval.ms" => draw.one(&[1000, 5000]),
        "offset.storage.partitions" => 1,
        "offset.lag.max" => draw.one(&[10, 100]),
        "emit.checkpoints.interval.seconds" => 1,
        "refresh.groups.interval.seconds" => 2,
        "sync.group.offsets.enabled" => draw.percent(50),
        "consumer.isolation.level" => "read_committed",
        "producer.enable.idempotence" => true,
    };
    config.extend(timeouts_of("producer", scene).into_iter().chain(timeouts_of("consumer", scene)));
    if scene.has_retention {
        config.extend(table! { "on.source.loss" => "continue" });
        // After a failover, retention may have deleted the group's position, or what it had not read.
        let reset = [
            Accepted::Setting("auto.offset.reset"),
            Accepted::Settings("sync.group.offsets."),
            Accepted::Settings("emit.checkpoints."),
        ];
        scene.unpromised.extend(reset.map(|cause| ("failover-skips-nothing", cause)));
    }
    scene.add("mirror", "copy", table! { "from" => "east", "to" => "west", "config" => config });
    faults(draw, scene, "mirror", &stops_of("mirror copy", scene));
    let lasts = range(scene.timing.unit, 3 * scene.timing.request);
    let wan = [
        table! { "action" => "partition", "side-a" => "site east", "side-b" => "site west", "for" => lasts.as_str() },
        table! { "action" => "stall-connections", "target" => "link(site east, site west)", "for" => lasts.as_str() },
    ];
    faults(draw, scene, "wan", &wan);
    faults(draw, scene, "west", &[stop("restart", "any(west:all-brokers)", &lasts)]);
    // With few losses, no other broker may stop uncleanly.
    if scene.class != Class::Calm && scene.durability != Durability::FewLosses && draw.percent(50) {
        disaster(draw, scene);
    }
}

/// The first site is lost after the other faults, and its clients move to the second.
fn disaster(draw: &mut Draw, scene: &mut Scene<'_>) {
    let at = table! { "at" => millis(scene.timing.storm() + scene.timing.broker_session) };
    scene.fault("disaster", at, table! { "action" => "crash", "target" => "site east" });
    let after = table! { "after" => format!("disaster + {}", millis(draw.one(&[100, 3000]))) };
    let mut clients = scene.cast.clients.clone();
    clients.retain(|client| client.starts_with("producer") || scene.cast.groups.contains(client));
    scene.accepted.push(Accepted::SiteLoss("east"));
    scene.fault("switch", after, table! { "action" => "fail-over", "target" => clients, "to" => "west" });
}

fn stops_of(target: &str, scene: &Scene<'_>) -> [Table; 4] {
    let lasts = range(50, 2 * scene.timing.request);
    ["crash", "power-loss", "restart", "pause"].map(|action| stop(action, target, &lasts))
}

fn faults(draw: &mut Draw, scene: &mut Scene<'_>, name: &str, actions: &[Table]) {
    if scene.class != Class::Calm && draw.percent(75) {
        let storm = scene.timing.storm();
        // The first may come while the program starts.
        let from = millis(draw.one(&[20, storm / 10]));
        let trigger =
            table! { "every" => range(storm / 10, storm / 3), "from" => from, "until" => millis(storm) };
        scene.fault(name, trigger, table! { "pick" => draw.some(50, actions) });
    }
}
