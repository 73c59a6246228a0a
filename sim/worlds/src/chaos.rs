//! Faults at random times. Each kind is absent from half of the worlds, because one fault can hide what another would show.

use toml::Table;

use crate::action::{self, ISOLATIONS, Kind, action, stop};
use crate::class::{Accepted, Class, Durability};
use crate::draw::{Draw, millis, range};
use crate::scene::Scene;
use crate::timing::Timing;

/// The faults of rare hardware that need no `for`, and those that do.
const RARE_AT_ONCE: [&str; 1] = ["disk-corrupt"];
const RARE_OF_DISKS: [&str; 3] = ["fsync-error", "disk-read-error", "fsync-lies"];
const RARE_OF_FILES: [&str; 2] = ["delete-files", "cut-file"];
const FIRST_CONTROLLER: u32 = 100;

/// Adds a fault that picks one of these actions again and again: about `times` times.
fn repeat(scene: &mut Scene<'_>, name: &str, times: u32, actions: Vec<Table>) {
    let storm = scene.timing.storm();
    let gap = storm / times / 10 * 10;
    let trigger = table! { "every" => range(gap / 5, gap * 9 / 5), "until" => millis(storm) };
    if !actions.is_empty() {
        scene.fault(name, trigger, table! { "pick" => actions });
    }
}

fn up_to(span: u32) -> String {
    range(span / 2, span)
}

/// The faults of brokers and controllers.
pub(crate) fn of_cluster(draw: &mut Draw, scene: &mut Scene<'_>) {
    let kinds = [action::stops(scene), ISOLATIONS.to_vec(), vec![Kind::SlowCpu]].concat();
    let mut actions = Vec::new();
    // With one or two kinds, the same fault comes again before the cluster has recovered from it.
    let share = draw.one(&[10, 45, 45]);
    for kind in draw.some(share, &kinds) {
        let (target, lasts) = (action::role(draw, scene), up_to(scene.timing.span(draw)));
        actions.push(action(draw, scene, kind, &target, &lasts));
    }
    if scene.has_racks {
        let lasts = up_to(scene.timing.span(draw));
        actions.push(action::of_rack(draw, scene, &lasts));
    }
    repeat(scene, "brokers", draw.one(&[6, 12, 20, 30]), actions);
    if draw.percent(40) {
        of_controllers(draw, scene);
    }
    if draw.percent(30) {
        of_connections(draw, scene);
    }
}

/// Requests between nodes that arrive just after their sender has given them up, and has sent them again.
fn of_connections(draw: &mut Draw, scene: &mut Scene<'_>) {
    let Timing { request, unit, .. } = scene.timing;
    let lasts = range(request, request * draw.one(&[1, 2]) + 2 * unit);
    let mut actions = Vec::new();
    for others in draw.some(70, &["all-brokers", "all-controllers"]) {
        let link = format!("link({}, {others})", action::one_broker(draw, scene));
        actions.push(stop("stall-connections", &link, &lasts));
    }
    repeat(scene, "connections", draw.one(&[4, 8]), actions);
}

fn of_controllers(draw: &mut Draw, scene: &mut Scene<'_>) {
    // A controller flushes whatever it commits. In combined mode, its broker stops with it.
    let stops = match scene.is_combined {
        true => action::stops(scene),
        false => vec![
            Kind::Stop("crash"),
            Kind::Stop("power-loss"),
            Kind::Stop("restart"),
            Kind::Disk("disk-full"),
        ],
    };
    let kinds = [stops, ISOLATIONS[1..].to_vec()].concat();
    let mut actions = Vec::new();
    for kind in draw.some(50, &kinds) {
        let target =
            if draw.percent(15) { "all-controllers".to_owned() } else { action::one_controller(draw) };
        let lasts = up_to(scene.timing.span(draw));
        actions.push(action(draw, scene, kind, &target, &lasts));
    }
    if !scene.is_combined && scene.controllers > 1 && scene.own.is_none() && draw.percent(30) {
        // A majority of the others keeps the metadata.
        let target = format!("controller {}", FIRST_CONTROLLER + draw.between(0, scene.controllers - 1));
        actions.push(stop("replace-disk", &target, &up_to(scene.timing.span(draw))));
        scene.loses_a_voter = true;
    }
    repeat(scene, "controllers", draw.one(&[5, 15]), actions);
}

/// The faults of clients, of their requests, and of clocks.
pub(crate) fn of_clients(draw: &mut Draw, scene: &mut Scene<'_>) {
    for client in scene.cast.clients.clone() {
        let is_group = scene.cast.groups.contains(&client);
        if draw.percent(if is_group { 75 } else { 35 }) {
            let actions = of_client(draw, scene, &client, is_group);
            repeat(scene, client.split(' ').next_back().unwrap_or_default(), draw.one(&[4, 10, 20]), actions);
        }
    }
    if draw.percent(35) {
        let mut actions = Vec::new();
        for _ in 0..draw.between(1, 4) {
            let lasts = up_to(scene.timing.span_of_client(draw));
            actions.push(action::of_requests(draw, scene, &lasts));
        }
        repeat(scene, "requests", draw.one(&[4, 10]), actions);
    }
    if draw.percent(12) {
        let target =
            if draw.percent(70) { action::one_broker(draw, scene) } else { draw.one(&scene.cast.clients) };
        let (action, by) = draw.one(&[
            ("clock-jump", "3s"),
            ("clock-jump", "-3s"),
            ("clock-drift", "20%"),
            ("clock-drift", "-20%"),
        ]);
        let mut table = stop(action, &target, &up_to(2 * scene.timing.broker_session));
        table.extend(table! { "by" => by });
        repeat(scene, "clocks", 3, vec![table]);
    }
}

fn of_client(draw: &mut Draw, scene: &Scene<'_>, client: &str, is_group: bool) -> Vec<Table> {
    let one = format!("any({client})");
    let mut kinds =
        vec!["crash", "power-loss", "restart", "pause", "partition", "stall-connections", "slow-link"];
    if is_group && client.starts_with("consumer") {
        kinds.push("slow-work");
    }
    let mut actions = Vec::new();
    let share = draw.one(&[15, 45]);
    for kind in draw.some(share, &kinds) {
        let (broker, lasts) = (action::one_broker(draw, scene), up_to(scene.timing.span_of_client(draw)));
        let brokers = if draw.percent(50) { "all-brokers" } else { &broker };
        let mut table = match kind {
            "partition" => {
                table! { "action" => kind, "side-a" => one.as_str(), "side-b" => brokers, "for" => lasts }
            }
            "stall-connections" | "slow-link" => stop(kind, &format!("link({one}, {brokers})"), &lasts),
            _ => stop(kind, &one, &lasts),
        };
        if kind == "slow-link" {
            table.extend(table! { "latency" => range(scene.timing.unit / 2, scene.timing.unit) });
        }
        if kind == "slow-work" {
            table.extend(table! { "factor" => 100 });
        }
        actions.push(table);
    }
    actions
}

/// What is left of the losses that a world survives happens to the same brokers again and again.
pub(crate) fn of_one_disk(draw: &mut Draw, scene: &mut Scene<'_>) {
    if scene.durability != Durability::FewLosses || scene.losses_left == 0 {
        return;
    }
    let broker = format!("broker {}", draw.between(1, scene.brokers));
    let lasts = up_to(scene.timing.span(draw));
    let mut actions: Vec<Table> =
        draw.some(50, action::losses(scene)).into_iter().map(|loss| stop(loss, &broker, &lasts)).collect();
    if scene.class == Class::RareHardware {
        // A majority of the others keeps the metadata.
        let is_controller =
            !scene.is_combined && scene.controllers > 1 && !scene.loses_a_voter && draw.percent(25);
        let disk = if is_controller {
            format!("disk(controller {FIRST_CONTROLLER})")
        } else {
            format!("disk({broker})")
        };
        scene.loses_a_voter |= is_controller;
        for kind in draw.some(35, &[RARE_AT_ONCE.as_slice(), &RARE_OF_DISKS, &RARE_OF_FILES].concat()) {
            scene.accepted.push(Accepted::Action(kind));
            let (mut table, extent) = match kind {
                _ if RARE_AT_ONCE.contains(&kind) => (
                    table! { "action" => kind, "target" => disk.as_str() },
                    table! { "bits" => draw.one(&[1, 5, 30]) },
                ),
                _ if RARE_OF_DISKS.contains(&kind) => {
                    (stop(kind, &disk, &lasts), table! { "share" => draw.one(&["100%", "20%"]) })
                }
                _ => (stop(kind, &broker, &lasts), Table::new()),
            };
            if !extent.is_empty() {
                table.extend(extent.into_iter().chain(action::some_files(draw)));
            }
            actions.push(table);
        }
    }
    repeat(scene, "one-disk", 5, actions);
}
