//! Operations on the whole cluster, which the other faults interrupt.

use crate::class::{Accepted, Class, Durability};
use crate::draw::{Draw, range};
use crate::scene::Scene;

/// Adds at most one.
pub(crate) fn draw(draw: &mut Draw, scene: &mut Scene<'_>) {
    // With few losses, no other broker may stop.
    let is_safe = scene.class == Class::Safe && scene.durability != Durability::FewLosses;
    if !is_safe
        || scene.program.is_some()
        || scene.has_late_broker
        || !scene.timing.is_short
        || !draw.percent(15)
    {
        return;
    }
    let (name, mut action) = match draw.between(0, 2) {
        0 => ("roll", table! { "action" => "rolling-restart" }),
        _ if scene.brokers > scene.replicas => {
            ("drain", table! { "action" => "drain", "target" => "any(all-brokers)" })
        }
        _ => ("more-brokers", table! { "action" => "expand", "brokers" => draw.between(1, 2) }),
    };
    if name != "roll" {
        // Kafka can complete a reassignment that removes the only eligible replicas.
        scene.accepted.push(Accepted::Action("reassign"));
        if draw.percent(50) {
            action.extend(table! { "throttle" => "10MB/s" });
        }
    }
    let storm = scene.timing.storm();
    scene.fault(name, table! { "at" => range(storm / 10, storm / 2) }, action);
}
