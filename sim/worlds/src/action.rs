//! The words of the grammar of faults: who can be hit, and how.

use toml::{Table, Value};

use crate::class::Durability;
use crate::draw::{Draw, range};
use crate::scene::{PARTITION, RACKS, Scene};

/// A kind of fault that hits brokers or controllers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// An action on processes.
    Stop(&'static str),
    Cut,
    OneWayCut,
    SlowLink,
    StallConnections,
    /// A fault of a disk that works again afterwards.
    Disk(&'static str),
    SlowCpu,
}

/// The kinds after which a machine runs, but others cannot rely on it.
pub(crate) const ISOLATIONS: [Kind; 8] = [
    Kind::Cut,
    Kind::Cut,
    Kind::OneWayCut,
    Kind::Stop("pause"),
    Kind::SlowLink,
    Kind::StallConnections,
    Kind::Disk("disk-stall"),
    Kind::Disk("disk-slow"),
];

/// The kinds that stop a broker's process, as far as the world survives them on any number of brokers.
pub(crate) fn stops(scene: &Scene<'_>) -> Vec<Kind> {
    let [crash, power_loss, restart] = ["crash", "power-loss", "restart"].map(Kind::Stop);
    match scene.durability {
        Durability::Flushed | Durability::Unlimited => {
            vec![crash, power_loss, power_loss, restart, Kind::Disk("disk-full")]
        }
        Durability::Powered => vec![crash, crash, restart, Kind::Disk("disk-full")],
        // The controller takes the restart of a broker that has not registered yet for an unclean shutdown.
        Durability::FewLosses => vec![Kind::Stop("pause")],
    }
}

/// The actions by which one of the few brokers loses data.
pub(crate) fn losses(scene: &Scene<'_>) -> &'static [&'static str] {
    // The only controller would lose the cluster's metadata, and so would two of three.
    let keeps_metadata = !scene.is_combined || scene.controllers > 2 * (scene.replicas / 2);
    if keeps_metadata && scene.own.is_none() { &["power-loss", "replace-disk"] } else { &["power-loss"] }
}

pub(crate) fn leader() -> String {
    format!("leader({PARTITION})")
}

/// One broker, by its role.
pub(crate) fn one_broker(draw: &mut Draw, scene: &Scene<'_>) -> String {
    let mut roles = vec![(5, leader()), (2, "any(all-brokers)".to_owned())];
    if scene.replicas > 1 {
        roles.extend([
            (2, format!("any-follower({PARTITION})")),
            (1, format!("any(isr({PARTITION}) except {})", leader())),
            (1, format!("any(followers({PARTITION}) except isr({PARTITION}))")),
        ]);
    }
    roles.extend(scene.cast.coordinators.iter().map(|coordinator| (3, coordinator.clone())));
    draw.weighted(&roles)
}

/// One controller, by its role.
pub(crate) fn one_controller(draw: &mut Draw) -> String {
    draw.weighted(&[
        (3, "controller"),
        (1, "any(all-controllers)"),
        (1, "any(all-controllers except controller)"),
    ])
    .to_owned()
}

/// Brokers or controllers, by their role.
pub(crate) fn role(draw: &mut Draw, scene: &Scene<'_>) -> String {
    let mut sets =
        vec![format!("isr({PARTITION})"), "all-brokers".to_owned(), "majority(all-brokers)".to_owned()];
    if scene.replicas > 1 {
        sets.extend([format!("followers({PARTITION})"), format!("isr({PARTITION}) except {}", leader())]);
    }
    let roles = [(7, one_broker(draw, scene)), (2, draw.one(&sets)), (1, one_controller(draw))];
    draw.weighted(&roles)
}

/// Those from whom a machine is separated.
fn others(draw: &mut Draw, scene: &Scene<'_>) -> Vec<String> {
    let (controllers, client) = ("all-controllers".to_owned(), draw.one(&scene.cast.clients));
    let mut sets = vec![
        (2, vec![controllers.clone()]),
        (2, vec![client]),
        (1, vec![leader()]),
        (1, vec!["all-brokers".to_owned()]),
    ];
    if scene.replicas > 1 {
        let follower = format!("any-follower({PARTITION})");
        sets.extend([
            (2, vec![format!("followers({PARTITION})")]),
            (2, vec![follower.clone()]),
            (1, vec![controllers.clone(), follower]),
            (2, vec![controllers, "all-brokers".to_owned()]),
        ]);
    }
    draw.weighted(&sets)
}

pub(crate) fn stop(action: &str, target: &str, lasts: &str) -> Table {
    table! { "action" => action, "target" => target, "for" => lasts }
}

/// The keys of a fault of this kind.
pub(crate) fn action(draw: &mut Draw, scene: &Scene<'_>, kind: Kind, target: &str, lasts: &str) -> Table {
    let unit = scene.timing.unit;
    let mut others = others(draw, scene);
    others.retain(|other| other != target);
    let link = format!("link({target}, {})", others.first().unwrap_or(&scene.cast.clients[0]));
    let mut table = match kind {
        Kind::Stop(action) => table! { "action" => action, "target" => target },
        Kind::Cut | Kind::OneWayCut => {
            let is_rest = others.is_empty() || draw.percent(30);
            let mut sides: [Value; 2] = [target.into(), if is_rest { "rest".into() } else { others.into() }];
            if kind == Kind::OneWayCut && !is_rest && draw.percent(50) {
                sides.reverse();
            }
            let [a, b] = sides;
            table! { "action" => "partition", "side-a" => a, "side-b" => b }
        }
        Kind::SlowLink => {
            table! { "action" => "slow-link", "target" => link, "latency" => range(unit, 2 * unit) }
        }
        Kind::StallConnections => table! { "action" => "stall-connections", "target" => link },
        Kind::Disk(action) => table! { "action" => action, "target" => format!("disk({target})") },
        Kind::SlowCpu => table! { "action" => "slow-cpu", "target" => target, "factor" => 200 },
    };
    match kind {
        Kind::OneWayCut => table.extend(table! { "cut" => "one-way" }),
        Kind::Disk("disk-slow") => table.extend(table! { "latency" => range(unit / 5, unit) }),
        Kind::Disk("disk-full") => table.extend(table! { "free" => draw.one(&["0B", "100B", "3kB"]) }),
        _ => {}
    }
    if matches!(kind, Kind::Disk(_)) {
        table.extend(some_files(draw));
    }
    table.extend(table! { "for" => lasts });
    table
}

/// A fault of a disk that affects all files ends the broker at its next append, so the errors of other files would never be handled.
pub(crate) fn some_files(draw: &mut Draw) -> Table {
    let files = draw.weighted(&[
        (6, "all"),
        (2, "log"),
        (1, "index"),
        (1, "epoch-checkpoint"),
        (1, "producer-snapshot"),
    ]);
    if files == "all" {
        Table::new()
    } else {
        table! { "files" => files }
    }
}

/// A zone that stops or is cut off.
pub(crate) fn of_rack(draw: &mut Draw, scene: &Scene<'_>, lasts: &str) -> Table {
    let mut kinds = stops(scene);
    kinds.retain(|kind| matches!(kind, Kind::Stop(_)));
    let rack = format!("rack {}", draw.one(&RACKS));
    match draw.one(&kinds) {
        Kind::Stop(action) if draw.percent(60) => stop(action, &rack, lasts),
        _ => table! { "action" => "partition", "side-a" => rack, "side-b" => "rest", "for" => lasts },
    }
}

/// Requests of one API that are refused, delayed or left without a response.
pub(crate) fn of_requests(draw: &mut Draw, scene: &Scene<'_>, lasts: &str) -> Table {
    let api = draw.one(&scene.cast.apis);
    let action = draw.one(if api == "Metadata" {
        &["delay", "drop-response"]
    } else {
        &["delay", "drop-response", "refuse"]
    });
    let mut table = table! { "action" => action, "api" => api, "for" => lasts };
    if action == "delay" {
        table.extend(table! { "by" => range(scene.timing.unit, 2 * scene.timing.request) });
    }
    let errors: &[&str] = match api {
        "Produce" => &["NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR", "UNKNOWN_TOPIC_OR_PARTITION"],
        "Fetch" | "ListOffsets" => &["KAFKA_STORAGE_ERROR", "UNKNOWN_TOPIC_OR_PARTITION"],
        "EndTxn" => &["NOT_COORDINATOR", "COORDINATOR_LOAD_IN_PROGRESS", "CONCURRENT_TRANSACTIONS"],
        "Metadata" | "FindCoordinator" | "InitProducerId" => &[],
        "SyncGroup" | "Heartbeat" => &["NOT_COORDINATOR"],
        _ => &["NOT_COORDINATOR", "COORDINATOR_LOAD_IN_PROGRESS"],
    };
    if action == "refuse" && !errors.is_empty() && draw.percent(65) {
        table.extend(table! { "error" => draw.one(errors) });
    }
    table.extend(draw.one(&[Table::new(), table! { "share" => "30%" }, table! { "requests" => 1 }]));
    table
}
