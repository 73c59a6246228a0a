//! What an operator does during a run, and the machines that stay down or apart.

use toml::Table;

use crate::action::{self, Kind};
use crate::class::{Accepted, Class, Durability};
use crate::draw::{Draw, millis, range};
use crate::scene::{PARTITION, Scene, TOPIC};

/// Adds their faults.
pub(crate) fn draw(draw: &mut Draw, scene: &mut Scene<'_>) {
    let storm = scene.timing.storm();
    let once = || table! { "at" => range(storm / 10, storm) };
    let often = || table! { "every" => range(storm / 10, storm / 3), "until" => millis(storm) };
    if scene.has_late_broker {
        let add = table! { "action" => "add", "target" => format!("broker {}", scene.brokers + 1) };
        scene.fault("add-broker", table! { "at" => range(storm / 10, storm / 2) }, add);
        let trigger = table! { "after" => format!("add-broker + {}", millis(scene.timing.broker_session)) };
        let expand = reassignment(draw, scene, scene.brokers + 1);
        scene.fault("expand", trigger, expand);
    } else if draw.percent(20) {
        let reassign = reassignment(draw, scene, scene.brokers);
        scene.fault("reassign", once(), reassign);
        if draw.percent(40) {
            let (trigger, again) = (
                table! { "after" => format!("reassign + {}", range(10, scene.timing.broker_session)) },
                reassignment(draw, scene, scene.brokers),
            );
            scene.fault("reassign-again", trigger, again);
        }
    }
    if draw.percent(25) {
        scene.fault("preferred", often(), table! { "action" => "move-leader", "partition" => PARTITION });
    }
    for group in scene.cast.groups.clone() {
        if draw.percent(35) {
            scene.fault("join", often(), table! { "action" => "add", "target" => group.as_str() });
            if draw.percent(50) {
                let after = table! { "after" => format!("join + {}", range(scene.timing.unit, scene.timing.member_session)) };
                scene.fault(
                    "leave",
                    after,
                    table! { "action" => "remove", "target" => format!("any({group})") },
                );
            }
        }
    }
    if scene.own.is_none() {
        of_settings(draw, scene, &once());
    }
    if scene.class == Class::Safe && scene.durability != Durability::FewLosses && draw.percent(15) {
        stay_down(scene);
    } else if scene.program.is_none() && draw.percent(share_that_stays_apart(scene.class)) {
        stay_apart(draw, scene);
    }
}

fn reassignment(draw: &mut Draw, scene: &mut Scene<'_>, brokers: u32) -> Table {
    // Kafka can complete a reassignment that removes the only eligible replicas.
    scene.accepted.push(Accepted::Action("reassign"));
    let mut replicas: Vec<u32> = (1..=brokers).collect();
    draw.shuffle(&mut replicas);
    replicas.truncate(scene.replicas as usize);
    table! { "action" => "reassign", "partition" => PARTITION, "replicas" => replicas }
}

fn of_settings(draw: &mut Draw, scene: &mut Scene<'_>, once: &Table) {
    let topic = format!("topic {TOPIC}");
    if scene.program.is_none() && scene.timing.is_short && !scene.is_compacted && draw.percent(10) {
        let grow = table! { "action" => "add-partitions", "target" => topic.as_str(), "partitions" => scene.partitions + 1 };
        scene.fault("grow", once.clone(), grow);
        scene.unpromised.push(("order-per-key", Accepted::Events("adding partitions")));
    }
    if draw.percent(15) {
        let (target, config) = draw.one(&[
            (topic.as_str(), table! { "segment.ms" => 1500 }),
            (topic.as_str(), table! { "compression.type" => "gzip" }),
            ("all-brokers", table! { "log.index.interval.bytes" => 200 }),
        ]);
        scene.fault(
            "alter",
            once.clone(),
            table! { "action" => "alter-config", "target" => target, "config" => config },
        );
    }
    if scene.cast.apis.contains(&"JoinGroup") && scene.program.is_none() && draw.percent(12) {
        let migrate = table! {
            "action" => "restart",
            "target" => "consumer billing",
            "stagger" => millis(scene.timing.member_session / 2),
            "config" => table! { "group.protocol" => "consumer" },
        };
        scene.has_kip_848 = true;
        scene.unpromised.push(("groups-progress", Accepted::Setting("group.consumer.migration.policy")));
        scene.fault("migrate", table! { "at" => range(1000, scene.timing.storm() / 2) }, migrate);
    }
}

/// A broker and a controller do not come back before the load ends. The others must serve without them.
fn stay_down(scene: &mut Scene<'_>) {
    let at = table! { "at" => millis(scene.timing.storm()) };
    scene.fault(
        "broker-stays-down",
        at.clone(),
        table! { "action" => "crash", "target" => "any(all-brokers)" },
    );
    if !scene.is_combined && scene.controllers > 1 && !scene.loses_a_voter {
        scene.fault("controller-stays-down", at, table! { "action" => "crash", "target" => "controller" });
    }
}

/// With the user's settings, these faults give the outages that depend on the timeouts.
fn share_that_stays_apart(class: Class) -> u32 {
    match class {
        Class::Safe => 30,
        Class::Own => 60,
        _ => 0,
    }
}

/// One machine is paused or cut off from others until the load ends, which is longer than all timeouts.
fn stay_apart(draw: &mut Draw, scene: &mut Scene<'_>) {
    let target =
        if draw.percent(75) { action::one_broker(draw, scene) } else { action::one_controller(draw) };
    let kind = draw.one(&[Kind::Cut, Kind::Cut, Kind::Cut, Kind::OneWayCut, Kind::Stop("pause")]);
    let mut keys = action::action(draw, scene, kind, &target, "");
    keys.remove("for");
    let at = scene.timing.storm() + scene.timing.broker_session + scene.timing.unit;
    scene.fault("stays-apart", table! { "at" => millis(at) }, keys);
}
