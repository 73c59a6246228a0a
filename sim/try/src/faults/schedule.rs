//! The faults of a trial, in real time.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;
use tribunal_results::application::Fault as Row;
use tribunal_scenario::plan::Moment;
use tribunal_scenario::timer::Timer;
use tribunal_stage::{sleep, spawn};

use super::TrialFile;
use super::firing::Firing;
use super::world::World;
use crate::Trial;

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

fn await_recovery(trial: &Rc<Trial>, firing: &Rc<Firing>) -> Rc<Cell<Option<Option<Duration>>>> {
    let (trial, firing, recovery) = (Rc::clone(trial), Rc::clone(firing), Rc::new(Cell::new(None)));
    let found = Rc::clone(&recovery);
    spawn(async move {
        trial.stage.wait(Duration::MAX, |_| firing.ended.get().is_some()).await;
        // The next fault is to find the records of a burst in the application's hands.
        let is_harmless = firing.action == "send" || firing.affected() == 0;
        found.set(Some(if is_harmless { None } else { trial.await_recovery().await }));
    });
    recovery
}

/// Fires the faults of a file until none is left, and ends them. `tell` hears each that begins.
///
/// # Errors
/// A fault that cannot be done to its target.
pub async fn play(
    trial: &Rc<Trial>,
    file: &TrialFile,
    seed: u64,
    mut tell: impl FnMut(&str),
) -> Result<Vec<Row>, String> {
    let (stage, rng) = (&trial.stage, Rng::from_seed(seed));
    let world = World { stage: stage.clone(), trial: Some(Rc::clone(trial)), began: stage.now() };
    let now = || Instant::from_nanos(nanos(stage.now() - world.began));
    let timers = file.faults.iter().map(|fault| {
        Timer::new(
            &fault.name,
            (&fault.trigger, fault.chance),
            fault.injections.iter().map(|(weight, _)| *weight).collect(),
            &rng,
            now(),
        )
    });
    let (mut timers, mut fired): (Vec<Timer>, Vec<Fired>) = (timers.collect(), Vec::new());
    while !trial.is_in_trouble() && stage.now() - world.began < file.duration {
        for (index, fault) in file.faults.iter().enumerate() {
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
                recovery: await_recovery(trial, &firing),
                firing,
                is_told: false,
            });
            let moments = timer.has_fired();
            timers.iter_mut().for_each(|timer| timer.hear(&fault.name, moments, now()));
        }
        for one in fired.iter_mut().filter(|one| !one.is_told && one.recovery.get().is_some()) {
            one.is_told = true;
            timers
                .iter_mut()
                .for_each(|timer| timer.hear(&file.faults[one.fault].name, &[Moment::End], now()));
        }
        if fired.iter().all(|one| one.is_told)
            && timers.iter().all(|timer| !timer.watches && timer.next_due().is_none())
        {
            break;
        }
        sleep(TICK).await;
    }
    fired.iter().for_each(|one| one.firing.must_end.set(true));
    stage.wait(Duration::MAX, |_| fired.iter().all(|one| one.recovery.get().is_some())).await;
    let row = |fault: usize| Row {
        name: file.faults[fault].name.clone(),
        optional: file.faults[fault].is_optional,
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
        hits_broker: firing.hits_broker,
        affected: firing.affected(),
        recovery_ns: recovery.get().flatten().map(nanos),
        ..row(*fault)
    });
    let never = (0..timers.len()).filter(|fault| timers[*fault].fired == 0);
    Ok(done
        .chain(
            never.map(|fault| Row {
                action: file.faults[fault].injections[0].1.action.to_owned(),
                ..row(fault)
            }),
        )
        .collect())
}
