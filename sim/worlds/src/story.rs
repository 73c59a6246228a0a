//! Faults as stories: who is isolated, who is struck next, and who comes back first.
//!
//! ```text
//! story  = setup, strike{1..3}, return
//! setup  = an isolation or a stop, of a role
//! strike = any kind of fault, on a role, after a timeout or at an event of the partition
//! return = as they went | reversed | all at once | shuffled
//! ```

use toml::Table;

use crate::action::{self, ISOLATIONS, Kind, action};
use crate::class::{Class, Durability};
use crate::draw::{Draw, millis};
use crate::scene::{PARTITION, Scene};

/// One fault of a story.
struct Step {
    at: u32,
    /// What it also waits for.
    event: Option<String>,
    kind: Kind,
    target: String,
}

/// Adds stories, one after the other, for as long as faults may begin.
pub(crate) fn draw(draw: &mut Draw, scene: &mut Scene<'_>) {
    let mut start = 2 * scene.timing.unit;
    for number in 1.. {
        if start >= scene.timing.storm() * 3 / 4 {
            break;
        }
        start = story(draw, scene, number, start)
            + draw.one(&[0, scene.timing.unit, scene.timing.broker_session]);
    }
}

/// Returns the time at which it is over.
fn story(draw: &mut Draw, scene: &mut Scene<'_>, number: u32, start: u32) -> u32 {
    let kinds = [action::stops(scene), ISOLATIONS.to_vec()].concat();
    let mut steps =
        vec![Step { at: start, event: None, kind: draw.one(&kinds), target: action::role(draw, scene) }];
    for _ in 0..draw.between(1, 3) {
        let before = steps.last().map_or(start, |step| step.at);
        steps.extend(Some(strike(draw, scene, before)).filter(|step| step.at < scene.timing.storm()));
    }
    let returns = returns(draw, scene, &steps);
    for (index, (step, until)) in steps.iter().zip(&returns).enumerate() {
        let name = if index == 0 { format!("setup-{number}") } else { format!("strike-{number}-{index}") };
        let keys = action(draw, scene, step.kind, &step.target, &millis(until - step.at));
        scene.fault(&name, trigger(step, *until), keys);
    }
    let end = returns.into_iter().max().unwrap_or(start);
    if draw.percent(40) && end < scene.timing.storm() {
        // The recovery is struck, too.
        let step = Step {
            event: Some(format!("isr({PARTITION}) == {}", scene.replicas)),
            at: end,
            ..strike(draw, scene, end)
        };
        let lasts = scene.timing.span(draw);
        let keys = action(draw, scene, step.kind, &step.target, &millis(lasts));
        scene.fault(&format!("again-{number}"), trigger(&step, end + 2 * scene.timing.broker_session), keys);
    }
    end
}

fn trigger(step: &Step, until: u32) -> Table {
    match &step.event {
        None => table! { "at" => millis(step.at) },
        Some(event) => {
            table! { "when" => format!("time >= {} and time < {} and {event}", millis(step.at), millis(until)) }
        }
    }
}

fn strike(draw: &mut Draw, scene: &mut Scene<'_>, before: u32) -> Step {
    let timing = scene.timing;
    let events = [
        format!("isr({PARTITION}) < {}", scene.replicas),
        format!("isr({PARTITION}) < {}", scene.min_in_sync()),
        format!("unreplicated({PARTITION}) >= 1"),
    ];
    let event = draw.one(&events);
    let event = draw.percent(30).then_some(event);
    let timeouts =
        [0, 0, timing.replica_lag * 3 / 2, timing.broker_session, timing.broker_session + timing.replica_lag];
    let at = before
        + if event.is_some() { 0 } else { draw.one(&timeouts) }
        + 10 * draw.between(1, timing.unit / 10);
    let may_lose = scene.durability == Durability::FewLosses
        && scene.class != Class::RareHardware
        && scene.losses_left > 0;
    if may_lose && draw.percent(40) {
        scene.losses_left -= 1;
        return Step {
            at,
            event,
            kind: Kind::Stop(draw.one(action::losses(scene))),
            target: action::one_broker(draw, scene),
        };
    }
    let kind = if draw.percent(60) { draw.one(&action::stops(scene)) } else { draw.one(&ISOLATIONS) };
    Step { at, event, kind, target: action::role(draw, scene) }
}

/// When each step ends.
fn returns(draw: &mut Draw, scene: &Scene<'_>, steps: &[Step]) -> Vec<u32> {
    let timing = scene.timing;
    let first = steps.last().map_or(0, |step| step.at) + timing.span(draw);
    let gap = draw.one(&[0, timing.unit, timing.broker_session + timing.unit]);
    let mut returns: Vec<u32> = (0..).map(|place| first + place * gap).take(steps.len()).collect();
    match draw.between(0, 2) {
        0 => {}
        1 => returns.reverse(),
        _ => draw.shuffle(&mut returns),
    }
    let latest = timing.storm() + timing.broker_session;
    returns.into_iter().map(|time| time.min(latest)).collect()
}
