//! The brokers and controllers of a world, and their settings.

use toml::Table;

use crate::class::{Accepted, Class, Durability, Weakness};
use crate::draw::Draw;
use crate::scene::{RACKS, Scene};
use crate::timing::Timing;

/// Writes `[cluster]`.
pub(crate) fn draw(draw: &mut Draw, scene: &mut Scene<'_>, protocol: Option<&str>) {
    let mut cluster = table! {
        "brokers" => scene.brokers + u32::from(scene.has_late_broker),
        "controllers" => scene.controllers,
        "mode" => if scene.is_combined { "combined" } else { "dedicated" },
    };
    let protocols = [
        (13, "safe"),
        (3, "transactions-without-epochs"),
        (2, "longest-log-leads"),
        (2, "epochs-nearly-used-up"),
    ];
    let drawn = Some(draw.weighted(&protocols)).filter(|name| *name != "safe" && scene.class == Class::Safe);
    if let Some(name) = protocol.or(drawn) {
        cluster.extend(table! { "protocol" => name });
        // Without an epoch for each transaction, a late request can count for the next one (KIP-890).
        scene.accepted.push(Accepted::Value("transaction.version", "1"));
    }
    cluster.extend(draw.weighted(&[
        (4, Table::new()),
        (1, table! { "profile" => "cloud-3az" }),
        (3, table! { "latency" => "1ms..20ms" }),
        (2, table! { "latency" => "10ms..40ms" }),
    ]));
    if scene.has_racks {
        cluster.extend(table! { "racks" => RACKS.to_vec() });
    }
    let on_power_loss = draw.one(&["unsynced-suffix", "torn-last-batch", "random-subset"]);
    let disk = table! { "fsync" => draw.one(&["1ms", "1ms..10ms"]), "on-power-loss" => on_power_loss };
    let config = scene.own.and_then(|own| own.broker.clone()).unwrap_or_else(|| settings(draw, scene));
    cluster.extend(table! { "disk" => disk, "config" => config });
    scene.tables.insert("cluster".to_owned(), cluster.into());
}

fn settings(draw: &mut Draw, scene: &mut Scene<'_>) -> Table {
    let mut config = table! {
        "default.replication.factor" => 3,
        "min.insync.replicas" => 2,
        "offsets.topic.num.partitions" => draw.between(1, 2),
        "transaction.state.log.num.partitions" => draw.between(1, 2),
    };
    if scene.replicas > 3 && scene.own.is_none() {
        config.extend(table! {
            "default.replication.factor" => scene.replicas,
            "min.insync.replicas" => scene.min_in_sync(),
            "offsets.topic.replication.factor" => scene.replicas,
            "transaction.state.log.replication.factor" => scene.replicas,
            "transaction.state.log.min.isr" => scene.min_in_sync(),
        });
    }
    if scene.durability == Durability::Flushed {
        config.extend(table! { "log.flush.interval.messages" => 1 });
    }
    if scene.is_compacted || scene.has_retention {
        let interval = scene.timing.unit;
        config.extend(table! {
            "log.initial.task.delay.ms" => 100,
            "log.retention.check.interval.ms" => interval,
            "log.cleaner.backoff.ms" => interval,
        });
    }
    if scene.is_weakened(Weakness::UncleanElection) {
        config.extend(table! { "unclean.leader.election.interval.ms" => 4 * scene.timing.unit });
    }
    if scene.has_racks && draw.percent(50) {
        config.extend(
            table! { "replica.selector.class" => "org.apache.kafka.common.replica.RackAwareReplicaSelector" },
        );
    }
    if scene.timing.is_short {
        config.extend(timeouts(draw, scene.timing));
        config.extend(draw.each(15, &unusual()).into_iter().flatten());
        config.extend(expirations(draw, scene));
    } else if scene.own.is_none() && draw.percent(60) {
        // Only these worlds are long enough for the shortest retention of offsets.
        config.extend(
            table! { "offsets.retention.minutes" => 1, "offsets.retention.check.interval.ms" => 1000 },
        );
        scene.accepted.push(Accepted::Settings("offsets.retention."));
    }
    config
}

fn timeouts(draw: &mut Draw, timing: Timing) -> Table {
    let Timing { broker_session, replica_lag, request, member_session, .. } = timing;
    table! {
        "broker.session.timeout.ms" => broker_session,
        "broker.heartbeat.interval.ms" => broker_session / 5,
        "replica.lag.time.max.ms" => replica_lag,
        "replica.fetch.backoff.ms" => draw.one(&[100, 500]),
        "replica.socket.timeout.ms" => request * draw.one(&[1, 2]),
        "request.timeout.ms" => request,
        "controller.socket.timeout.ms" => request * draw.one(&[1, 2]),
        "controller.quorum.election.timeout.ms" => draw.one(&[500, 1000]),
        "controller.quorum.fetch.timeout.ms" => draw.one(&[1000, 2000]),
        "replica.high.watermark.checkpoint.interval.ms" => draw.one(&[500, 5000]),
        "transaction.abort.timed.out.transaction.cleanup.interval.ms" => 1000,
        "offsets.commit.timeout.ms" => request,
        "group.initial.rebalance.delay.ms" => draw.one(&[0, 300]),
        "group.min.session.timeout.ms" => 1000,
        "group.consumer.min.session.timeout.ms" => 1000,
        "group.consumer.session.timeout.ms" => member_session,
        "group.consumer.min.heartbeat.interval.ms" => 100,
        "group.consumer.heartbeat.interval.ms" => member_session / 5,
    }
}

/// A few worlds forget producers after seconds instead of days.
fn expirations(draw: &mut Draw, scene: &mut Scene<'_>) -> Table {
    if scene.class != Class::Safe || scene.program.is_some() || !draw.percent(6) {
        return Table::new();
    }
    let (name, interval) = draw.one(&[
        ("producer.id.expiration.ms", "producer.id.expiration.check.interval.ms"),
        ("transactional.id.expiration.ms", "transaction.remove.expired.transaction.cleanup.interval.ms"),
    ]);
    scene.accepted.push(Accepted::Setting(name));
    table! { name => 4 * scene.timing.request, interval => 1000 }
}

/// Safe settings that lead into code which the defaults seldom reach. Those of one entry belong together.
fn unusual() -> [Table; 11] {
    [
        table! {
            "metadata.log.max.record.bytes.between.snapshots" => 600,
            "metadata.log.segment.ms" => 1000,
            "metadata.max.retention.ms" => 1000,
        },
        table! { "leader.imbalance.check.interval.seconds" => 2 },
        table! { "replica.fetch.max.bytes" => 1000 },
        table! { "replica.fetch.wait.max.ms" => 100 },
        table! { "max.incremental.fetch.session.cache.slots" => 1 },
        table! { "connections.max.idle.ms" => 3000 },
        table! { "log.roll.ms" => 1000 },
        table! { "log.cleaner.io.buffer.size" => 300 },
        table! { "offsets.load.buffer.size" => 300, "transaction.state.log.load.buffer.size" => 300 },
        table! { "log.flush.interval.ms" => 300, "log.flush.scheduler.interval.ms" => 100 },
        table! { "log.flush.offset.checkpoint.interval.ms" => 500 },
    ]
}
