//! The ways to make a case smaller. A step may give a scenario that is wrong: whoever tries it reads it first.

use std::ops::Range;
use std::time::Duration;

use toml::Value;
use tribunal_scenario::draft::{Draft, Path};
use tribunal_scenario::units;

use super::case::Case;
use super::firings::{self, Firing, time};
use super::rates::{self, end_load};

const SECOND: Duration = Duration::from_secs(1);
/// Keys whose number is the better the smaller it is.
const COUNTS: [&str; 9] = [
    "brokers",
    "partitions",
    "replication",
    "assumed-replication",
    "count",
    "members",
    "instances",
    "keys",
    "times",
];

/// A smaller scenario.
pub(super) struct Step<'c> {
    /// What it changes. A step that did not work is known again by this when something else has changed.
    pub(super) name: String,
    pub(super) draft: Box<dyn Fn() -> Draft + 'c>,
}

/// Gives the steps of one kind, the largest first.
pub(super) type Pass = fn(&Case) -> Vec<Step<'_>>;

/// In the order in which they are tried: first what makes the other runs shorter.
pub(super) const ALL: &[Pass] = &[
    fewer_firings,
    shorter_load,
    fewer_tables,
    smaller_numbers,
    fewer_keys,
    exact_faults,
    round_times,
    earlier_faults,
];

/// A measure such as a latency changes with every client and setting, and any smaller scenario could miss its limit for a reason of
/// its own. So only the faults are made fewer.
pub(super) const OF_FAULTS: &[Pass] = &[fewer_firings, exact_faults, round_times];

fn step<'c>(case: &'c Case, name: String, change: impl Fn(&mut Draft) + 'c) -> Step<'c> {
    let draft = move || {
        let mut draft = case.draft.clone();
        change(&mut draft);
        draft
    };
    Step { name, draft: Box::new(draft) }
}

fn setting<'c>(case: &'c Case, path: &Path<'c>, value: Value) -> Step<'c> {
    let path = path.to_vec();
    step(case, format!("{path:?} = {value}"), move |draft| draft.set(&path, value.clone()))
}

fn without<'c>(case: &'c Case, path: &Path<'c>) -> Step<'c> {
    let path = path.to_vec();
    step(case, format!("without {path:?}"), move |draft| draft.remove(&path))
}

/// Without faults that never fired; then without all firings, each half, each quarter and so on, the later ones first. At last
/// each alone: a fault that an expectation names keeps its name only then.
fn fewer_firings(case: &Case) -> Vec<Step<'_>> {
    let all = &case.firings;
    let keeping = |name: String, parts: [Range<usize>; 2]| {
        let draft = move || {
            let kept: Vec<&Firing> = parts.iter().flat_map(|part| &all[part.clone()]).collect();
            firings::only(&case.draft, case.plan(), all, &kept)
        };
        Step { name, draft: Box::new(draft) }
    };
    let leave_out =
        |from: usize, to: usize| keeping(format!("without {:?}", &all[from..to]), [0..from, to..all.len()]);
    let mut steps = vec![leave_out(0, 0)];
    for size in std::iter::successors(Some(all.len().max(1)), |size| (*size > 1).then(|| size.div_ceil(2))) {
        let ends = (1..=all.len()).rev().step_by(size);
        steps.extend(ends.map(|to| leave_out(to.saturating_sub(size), to)));
    }
    steps.extend(
        (0..all.len()).map(|index| keeping(format!("only {:?}", all[index]), [index..index + 1, 0..0])),
    );
    steps
}

/// When the firings began and ended.
fn moments(case: &Case) -> impl Iterator<Item = Duration> {
    case.firings.iter().flat_map(|firing| [Some(firing.at), firing.until]).flatten()
}

/// The load ends just after the last fault has begun, or has ended, or halfway to there. A fault that would last longer ends with it.
fn shorter_load(case: &Case) -> Vec<Step<'_>> {
    let now = case.plan().run.duration.as_secs();
    let last = [case.firings.last().map(|it| it.at), moments(case).max()];
    let [begun, over] = last.map(|moment| moment.unwrap_or_default().as_secs() + 1);
    let ends =
        [begun, over, begun.midpoint(now), over.midpoint(now)].into_iter().filter(|end| end + now / 10 < now);
    let until = |end: Duration| {
        step(case, format!("until {end:?}"), move |draft| {
            end_load(draft, end);
            let is_over = |fault: &str| {
                case.firings.iter().any(|it| it.fault == fault && it.until.is_some_and(|until| until <= end))
            };
            for firing in case.firings.iter().filter(|it| it.until.is_some() && !is_over(&it.fault)) {
                draft.remove(&["fault", &firing.fault, "for"]);
            }
        })
    };
    ends.map(Duration::from_secs).map(until).collect()
}

fn fewer_tables(case: &Case) -> Vec<Step<'_>> {
    let of = |kind| case.draft.keys(&[kind]).into_iter().map(move |name| without(case, &[kind, name]));
    // These exist only together.
    let together = |kinds: &'static [&'static str]| {
        let remove = move |draft: &mut Draft| kinds.iter().for_each(|kind| draft.remove(&[kind]));
        case.draft.get(&kinds[..1]).map(|_| step(case, format!("without {kinds:?}"), remove))
    };
    let programs =
        [together(&["connector", "database"]), together(&["site", "mirror", "wan"])].into_iter().flatten();
    programs.chain(["fault", "stream", "consumer", "producer", "topic"].into_iter().flat_map(of)).collect()
}

/// Every key of the cluster, the topics, the clients and the faults, each before the keys in it.
fn keys(draft: &Draft) -> Vec<Vec<&str>> {
    let named = |kind| draft.keys(&[kind]).into_iter().map(move |name| vec![kind, name]);
    let tables =
        ["topic", "producer", "consumer", "stream", "database", "connector", "site", "mirror", "fault"]
            .into_iter()
            .flat_map(named);
    let mut keys = Vec::new();
    for table in std::iter::once(vec!["cluster"]).chain(tables) {
        below(draft, &table, &mut keys);
    }
    keys
}

fn below<'d>(draft: &'d Draft, table: &Path<'d>, keys: &mut Vec<Vec<&'d str>>) {
    for key in draft.keys(table) {
        let path = [table, &[key]].concat();
        keys.push(path.clone());
        below(draft, &path, keys);
    }
}

fn smaller_numbers(case: &Case) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for path in keys(&case.draft).iter().filter(|path| path.last().is_some_and(|key| COUNTS.contains(key))) {
        let Some(now) = case.draft.get(path).and_then(Value::as_integer) else { continue };
        // A hundred members are not tried one by one.
        let fewer = [1, now / 2, now.min(5) - 1].into_iter().filter(|number| (1..now).contains(number));
        steps.extend(fewer.map(|number| setting(case, path, number.into())));
    }
    for producer in &case.plan().producers {
        let slower = rates::simpler(producer).into_iter().map(|rate| case.plan().run.scale.whole_of(rate));
        let path = ["producer", &producer.name, "rate"];
        steps.extend(slower.map(|rate| setting(case, &path, format!("{rate}/s").into())));
    }
    steps
}

/// A key gets its default, or a list loses an entry.
fn fewer_keys(case: &Case) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for path in keys(&case.draft) {
        steps.push(without(case, &path));
        let Some(list) = case.draft.get(&path).and_then(Value::as_array) else { continue };
        for index in 0..list.len() {
            let mut shorter = list.clone();
            shorter.remove(index);
            steps.push(setting(case, &path, shorter.into()));
        }
    }
    steps
}

fn exact_faults(case: &Case) -> Vec<Step<'_>> {
    let is_once = |name: &&str| case.firings.iter().filter(|it| it.fault == *name).count() == 1;
    // `when` tells the reader what matters, and finds that moment with other seeds, too.
    let has_a_time = |name: &&str| case.draft.get(&["fault", name, "when"]).is_none();
    let names = case.draft.keys(&["fault"]).into_iter().filter(is_once).filter(has_a_time);
    let exactly = |name| move || firings::exactly(&case.draft, case.plan(), &case.firings, name);
    names.map(|name| Step { name: format!("exactly {name}"), draft: Box::new(exactly(name)) }).collect()
}

/// The faults that have one time under this key, and that time.
fn times<'c>(case: &'c Case, key: &'static str) -> Vec<([&'c str; 3], Duration)> {
    let of = |name| {
        let path = ["fault", name, key];
        Some((path, units::duration(case.draft.get(&path)?.as_str()?).ok()?))
    };
    case.draft.keys(&["fault"]).into_iter().filter_map(of).collect()
}

fn round_times(case: &Case) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for (path, now) in ["at", "for"].into_iter().flat_map(|key| times(case, key)) {
        let grids = [1_000_000_000, 100_000_000, 10_000_000, 1_000_000].into_iter();
        for grid in grids.take_while(|grid| !now.as_nanos().is_multiple_of(*grid)) {
            let rounded = Duration::from_nanos_u128((now.as_nanos() + grid / 2) / grid * grid);
            steps.extend((!rounded.is_zero()).then(|| setting(case, &path, time(rounded))));
        }
    }
    steps
}

/// The time before a fault in which nothing begins or ends is cut to a second, or to half. Later faults move with it, and so does the
/// end of the load, or else it stays.
fn earlier_faults(case: &Case) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for (path, at) in times(case, "at") {
        let quiet = at - moments(case).filter(|moment| *moment < at).max().unwrap_or_default();
        for by in [quiet.saturating_sub(SECOND), quiet / 2].map(|by| Duration::from_secs(by.as_secs())) {
            let Some(end) = case.plan().run.duration.checked_sub(by).filter(|_| !by.is_zero()) else {
                continue;
            };
            for end in [end, end + by] {
                steps.push(step(case, format!("{path:?} {by:?} earlier, until {end:?}"), move |draft| {
                    for (path, start) in times(case, "at").into_iter().filter(|(_, start)| *start >= at) {
                        draft.set(&path, time(start - by));
                    }
                    end_load(draft, end);
                }));
            }
        }
    }
    steps
}
