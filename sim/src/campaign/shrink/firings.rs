//! Each time that a fault struck in a run, and how to write only some of them into a scenario.

use std::time::Duration;

use toml::{Table, Value};
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::plan::{FaultPlan, Trigger};

use crate::evidence::fault::FaultTarget;
use crate::run::RunOutcome;

/// The keys that say when a fault fires, and which of its strikes it is.
const OF_TRIGGER: [&str; 9] = ["at", "when", "after", "every", "from", "until", "times", "chance", "pick"];

/// One time that a fault struck. With `stagger`, the turn of each broker is one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Firing {
    pub(super) fault: String,
    /// Index into the fault's `pick`.
    injection: usize,
    /// After the load began.
    pub(super) at: Duration,
    /// When it was over, if that was before the load ended.
    pub(super) until: Option<Duration>,
    /// Whom it hit, and who was on side b of a partition; empty unless they were all brokers. Nobody else has a name in scenarios.
    brokers: [Vec<String>; 2],
    is_turn: bool,
}

/// The firings of a run, in the order of time.
pub(super) fn of(run: &RunOutcome, plan: &Plan) -> Vec<Firing> {
    let (start, _) = run.load();
    let brokers = |hosts: &[FaultTarget]| match hosts.iter().all(|host| host.broker().is_some()) {
        true => hosts.iter().map(FaultTarget::to_string).collect(),
        false => Vec::new(),
    };
    let mut firings = Vec::new();
    for record in &run.faults {
        let Some(began) = record.began else { continue };
        let firing = |from: Instant, until: Option<Instant>, brokers, is_turn| Firing {
            fault: record.name.clone(),
            injection: record.injection,
            at: from.since(start),
            until: until.map(|until| until.since(start)).filter(|until| *until < plan.run.duration),
            brokers,
            is_turn,
        };
        let (label, hit) = (record.label(), brokers(&record.targets));
        match run.view.hits.turns.get(&label).filter(|_| !hit.is_empty()) {
            Some(turns) => {
                firings.extend(turns.iter().map(|it| {
                    firing(it.from, Some(it.until), [vec![it.target.to_string()], Vec::new()], true)
                }));
            }
            None => {
                let beyond = run.view.hits.sides.get(&label).map(|sides| brokers(&sides.b));
                firings.push(firing(began, record.ended, [hit, beyond.unwrap_or_default()], false));
            }
        }
    }
    firings.sort_by_key(|firing| firing.at);
    firings
}

/// The scenario with only the firings that are `kept`, out of `all`. A fault stays as it is written if it keeps all of its own.
pub(super) fn only(draft: &Draft, plan: &Plan, all: &[Firing], kept: &[&Firing]) -> Draft {
    let count = |firings: &mut dyn Iterator<Item = &Firing>, name: &str| {
        firings.filter(|it| it.fault == name).count()
    };
    rewritten(draft, plan, kept, &|fault| {
        let left = count(&mut kept.iter().copied(), &fault.name);
        left == 0 || left < count(&mut all.iter(), &fault.name)
    })
}

/// The scenario in which one fault leaves nothing to chance.
pub(super) fn exactly(draft: &Draft, plan: &Plan, all: &[Firing], name: &str) -> Draft {
    rewritten(draft, plan, &all.iter().collect::<Vec<_>>(), &|it| it.name == name)
}

/// Writes the faults that are `changed` as one fault for each of their firings, and so those that come `after` them.
fn rewritten(draft: &Draft, plan: &Plan, kept: &[&Firing], changed: &dyn Fn(&FaultPlan) -> bool) -> Draft {
    let mut faults = Table::new();
    for fault in &plan.faults {
        let Some(written) = draft.get(&["fault", &fault.name]).and_then(Value::as_table) else { continue };
        if !chain(plan, fault).any(changed) {
            faults.insert(fault.name.clone(), written.clone().into());
            continue;
        }
        let own: Vec<&&Firing> = kept.iter().filter(|it| it.fault == fault.name).collect();
        let numbered = (1..).map(|number| format!("{}-{number}", fault.name));
        let free = numbered.filter(|name| draft.get(&["fault", name]).is_none());
        let names = (own.len() == 1).then(|| fault.name.clone()).into_iter().chain(free);
        faults
            .extend(own.into_iter().zip(names).map(|(it, name)| (name, it.as_fault(fault, written).into())));
    }
    let mut draft = draft.clone();
    draft.set(&["fault"], faults);
    draft
}

/// A fault, the one that it comes after, and so on.
fn chain<'p>(plan: &'p Plan, fault: &'p FaultPlan) -> impl Iterator<Item = &'p FaultPlan> {
    let before = |fault: &&FaultPlan| match &fault.trigger {
        Trigger::After { fault: other, .. } => plan.faults.iter().find(|it| it.name == *other),
        _ => None,
    };
    std::iter::successors(Some(fault), before).take(plan.faults.len())
}

impl Firing {
    /// A fault that does this and nothing else. `leader(orders/0)` and the like stay: they say why it matters who is hit.
    fn as_fault(&self, fault: &FaultPlan, written: &Table) -> Table {
        let picked = written.get("pick").and_then(|pick| pick.get(self.injection)?.as_table());
        let own = written.iter().chain(picked.into_iter().flatten());
        let own = own.filter(|(key, _)| !OF_TRIGGER.contains(&key.as_str()) && *key != "weight");
        let mut table = Table::from_iter([("at".to_owned(), time(self.at))]);
        table.extend(own.map(|(key, value)| (key.clone(), value.clone())));
        let injection = &fault.injections[self.injection];
        // The `for` of a restart begins when the process has stopped, and that of a fault with `stagger` for each target anew.
        if injection.duration.is_some()
            && !matches!(injection.action, Action::Restart | Action::RollingRestart)
            && (self.is_turn || injection.stagger.is_none())
        {
            match self.until {
                Some(until) => table.insert("for".to_owned(), time(until - self.at)),
                None => table.remove("for"),
            };
        }
        if self.is_turn {
            table.remove("stagger");
        }
        if self.is_turn && injection.action == Action::RollingRestart {
            table.insert("action".to_owned(), "restart".into());
            table.entry("target").or_insert_with(|| "all-brokers".into());
        }
        let [hit, beyond] = &self.brokers;
        let keys = match &injection.action {
            Action::Partition { side_a, side_b, .. } => {
                vec![("side-a", side_a, hit), ("side-b", side_b, beyond)]
            }
            _ => vec![("target", &injection.targets, hit)],
        };
        for (key, targets, brokers) in keys {
            let Some(value) = table.get_mut(key).filter(|_| !brokers.is_empty()) else { continue };
            // Faults of links have no targets of their own.
            if targets.0.iter().any(|target| self.is_turn || target.is_drawn()) {
                let is_disk = matches!(injection.action, Action::Disk(_));
                let named = brokers.iter().map(|it| if is_disk { format!("disk({it})") } else { it.clone() });
                *value = one_or_list(named.map(Value::from).collect());
            }
        }
        table
    }
}

/// A time as scenarios write it.
pub(super) fn time(time: Duration) -> Value {
    if time.is_zero() { "0s".into() } else { format!("{time:?}").into() }
}

/// Targets as scenarios write them.
fn one_or_list(mut targets: Vec<Value>) -> Value {
    if targets.len() == 1 { targets.remove(0) } else { targets.into() }
}
