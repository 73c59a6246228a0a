//! The faults of a trial, in real time.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;
use tribunal_results::application::Fault as Row;
use tribunal_scenario::plan::{Moment, Trigger};
use tribunal_scenario::timer::Timer;
use tribunal_stage::{sleep, spawn};

use super::TrialFile;
use super::fault::{Fault, Need};
use super::firing::Firing;
use super::world::World;
use crate::Trial;
use crate::trial::Round;

const TICK: Duration = Duration::from_millis(5);

struct Fired {
    fault: usize,
    firing: Rc<Firing>,
    /// Set when the application has recovered from it, or is not waited for any more.
    recovery: Rc<Cell<Option<Option<Duration>>>>,
    is_told: bool,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

fn await_recovery(
    trial: &Rc<Trial>,
    name: String,
    firing: &Rc<Firing>,
) -> Rc<Cell<Option<Option<Duration>>>> {
    let (trial, firing, recovery) = (Rc::clone(trial), Rc::clone(firing), Rc::new(Cell::new(None)));
    let found = Rc::clone(&recovery);
    spawn(async move {
        trial.stage.wait(Duration::MAX, |_| firing.ended.get().is_some()).await;
        // The next fault is to find the records of a burst in the application's hands.
        let is_harmless = firing.action == "send" || firing.affected() == 0;
        let fatal = firing.is_fatal.then_some((name.as_str(), firing.began));
        found.set(Some(if is_harmless { None } else { trial.await_recovery(fatal).await }));
    });
    recovery
}

/// The faults that are kept. One that follows another which is not takes its place.
fn only(faults: &[Fault], is_kept: impl Fn(&Fault) -> bool) -> Vec<Fault> {
    let moved = |fault: &Fault| {
        let mut trigger = &fault.trigger;
        while let Trigger::After { fault: name, .. } = trigger
            && let Some(left_out) = faults.iter().find(|other| other.name == *name && !is_kept(other))
        {
            trigger = &left_out.trigger;
        }
        Fault { trigger: trigger.clone(), ..fault.clone() }
    };
    faults.iter().filter(|fault| is_kept(fault)).map(moved).collect()
}

/// Fires the faults of a file, for the whole application or for each of its parts, and waits until it has caught up. `tell` hears each
/// fault that begins.
///
/// # Errors
/// A fault that cannot be done to its target.
pub async fn play(
    trial: &Rc<Trial>,
    file: &TrialFile,
    seed: u64,
    mut tell: impl FnMut(&str),
) -> Result<Vec<Row>, String> {
    let mut played: Vec<(Round, String, Vec<Row>)> = Vec::new();
    let rounds = || if file.is_for_each_service { trial.rounds() } else { vec![Round::whole(&trial.setup)] };
    // A round can bring a step of a pipeline to light.
    while let Some(round) = rounds().into_iter().find(|round| played.iter().all(|(other, ..)| other != round))
        && (played.is_empty() || !trial.is_in_trouble())
    {
        trial.begin(&round);
        let has = |need| match need {
            Need::Records => !trial.setup.writes_by_itself(),
            Need::Input => trial.inputs().next().is_some(),
            Need::Dependency => !trial.dependencies().is_empty(),
            Need::Login => round.instances.iter().any(|instance| {
                trial.stage.state().clients.get(instance).is_some_and(|own| own.has_logged_in)
            }),
        };
        let faults = only(&file.faults, |fault| {
            fault.needs.is_none_or(has) && (!round.is_for_dependency || fault.needs == Some(Need::Dependency))
        });
        let mut name = trial.round_name();
        let earlier = played.iter().filter(|(_, other, _)| other.split(", ").next() == Some(&name)).count();
        if earlier > 0 {
            name = format!("{name}, {}", earlier + 1);
        }
        if rounds().len() > 1 {
            tell(&format!("the faults for {name}"));
        }
        let rows = fire(trial, &faults, file.duration, seed, &mut tell).await?;
        tell("waiting for the application to catch up");
        trial.catch_up().await;
        played.push((round, name, rows));
    }
    let has_names = played.len() > 1;
    let named = |(_, name, rows): (_, String, Vec<Row>)| {
        rows.into_iter().map(move |row| {
            if has_names { Row { name: format!("{} ({name})", row.name), ..row } } else { row }
        })
    };
    Ok(played.into_iter().flat_map(named).collect())
}

/// Fires faults until none is left or their time is over, and ends them.
async fn fire(
    trial: &Rc<Trial>,
    faults: &[Fault],
    duration: Duration,
    seed: u64,
    mut tell: impl FnMut(&str),
) -> Result<Vec<Row>, String> {
    let (stage, rng) = (&trial.stage, Rng::from_seed(seed));
    let world = World { stage: stage.clone(), trial: Some(Rc::clone(trial)), began: stage.now() };
    let now = || Instant::from_nanos(nanos(stage.now() - world.began));
    let timers = faults.iter().map(|fault| {
        Timer::new(
            &fault.name,
            (&fault.trigger, fault.chance),
            fault.injections.iter().map(|(weight, _)| *weight).collect(),
            &rng,
            now(),
        )
    });
    let (mut timers, mut fired): (Vec<Timer>, Vec<Fired>) = (timers.collect(), Vec::new());
    while !trial.is_in_trouble() && stage.now() - world.began < duration {
        for (index, fault) in faults.iter().enumerate() {
            let timer = &mut timers[index];
            let is_due = timer.is_due(now(), |expression| expression.evaluate(&world) == Some(true));
            let Some((_, injection)) =
                is_due.then(|| timer.draw()).flatten().map(|injection| &fault.injections[injection])
            else {
                continue;
            };
            let firing = Firing::begin(&world, &fault.name, injection, &mut timer.rng)
                .map_err(|why| format!("`fault.{}`: {why}", fault.name))?;
            let targets = if firing.targets.is_empty() {
                "has no target".to_owned()
            } else {
                firing.targets.join(", ")
            };
            tell(&format!("{}: {} {targets}", fault.name, firing.action));
            fired.push(Fired {
                fault: index,
                recovery: await_recovery(trial, fault.name.clone(), &firing),
                firing,
                is_told: false,
            });
            let moments = timer.has_fired();
            timers.iter_mut().for_each(|timer| timer.hear(&fault.name, moments, now()));
        }
        for one in fired.iter_mut().filter(|one| !one.is_told && one.recovery.get().is_some()) {
            one.is_told = true;
            timers.iter_mut().for_each(|timer| timer.hear(&faults[one.fault].name, &[Moment::End], now()));
        }
        if fired.iter().all(|one| one.is_told)
            && timers.iter().all(|timer| !timer.watches && timer.next_due().is_none())
        {
            break;
        }
        sleep(TICK).await;
    }
    let is_out_of_time = stage.now() - world.began >= duration;
    fired.iter().for_each(|one| one.firing.must_end.set(true));
    stage.wait(Duration::MAX, |_| fired.iter().all(|one| one.recovery.get().is_some())).await;
    let row = |fault: usize| Row {
        name: faults[fault].name.clone(),
        optional: faults[fault].is_optional,
        ..Row::default()
    };
    let done = fired.iter().map(|Fired { fault, firing, recovery, .. }| Row {
        action: firing.action.to_owned(),
        targets: firing
            .targets
            .iter()
            .cloned()
            .chain(firing.failure.take().map(|why| format!("but {why}")))
            .collect(),
        span_ns: firing.ended.get().map(|ended| (nanos(firing.began), nanos(ended))),
        affected: firing.affected(),
        recovery_ns: recovery.get().flatten().map(nanos),
        ..row(*fault)
    });
    let never = (0..timers.len()).filter(|fault| timers[*fault].fired == 0);
    Ok(done
        .chain(never.map(|fault| Row {
            action: faults[fault].injections[0].1.action.to_owned(),
            // It may have been due next.
            optional: faults[fault].is_optional
                && !(is_out_of_time && matches!(faults[fault].trigger, Trigger::After { .. })),
            ..row(fault)
        }))
        .collect())
}
