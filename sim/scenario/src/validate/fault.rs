//! `[fault.X]`: its keys, and what faults mean together.

use std::collections::BTreeSet;
use std::time::Duration;

use super::load::Load;
use super::refer::Names;
use super::{Site, after, alter, check_name, injection, operate, operations, trigger};
use crate::action::{self, Action};
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::{ADDED_MAX, TIMES_MAX};
use crate::plan::{Client, ClusterPlan, FaultPlan, Injection, Moment, RunSettings, Trigger};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::target::Target;
use crate::units::show;
use crate::{codes, units};

pub(super) const FAULT: &TableKeys = &TableKeys::new(
    "fault",
    "`[fault.NAME]`",
    &[
        Key::new("at", Type::Text("duration or range"), "Fires once, at this time: \"10s\" or a range").note(
            "It is measured from the start of the load. A fault has exactly one of `at`, `when`, \
                 `after` and `every`: see [when a fault \
                 fires](../scenario-format.md#when-a-fault-fires).",
        ),
        Key::new(
            "when",
            Type::Text("[expression](../scenario-format.md#expressions)"),
            "Fires once, when this condition becomes true",
        ),
        Key::new("after", Type::TEXT, "Fires after another fault: \"other + 2s\", \"other.end + 2s\"").note(
            "It follows each start or each end of `other`; `\"other.first + 2s\"` follows only the \
                 first start.",
        ),
        Key::new("every", Type::Text("duration or range"), "Fires repeatedly, at this interval: \"3s..8s\"")
            .note("The interval is between starts."),
        Key::new("from", Type::DURATION, "When `every` begins")
            .otherwise("after one interval")
            .note("This is the time of the first firing."),
        Key::new("until", Type::DURATION, "When `every` ends")
            .otherwise("the end of the load")
            .note("The fault fires only before this time."),
        Key::new("times", Type::Integer(1, TIMES_MAX), "Maximum number of times that `every` fires")
            .otherwise("no limit"),
        Key::new("chance", Type::PERCENTAGE, "Probability that the fault fires when triggered: \"30%\"")
            .default("\"100%\"")
            .note("It applies each time."),
        Key::new("pick", Type::Picks(injection::PICK), "One of several actions, chosen at random by weight")
            .note("Each firing chooses again."),
        injection::ACTION.otherwise("required without `pick`"),
        injection::FOR,
        Key::new("optional", Type::Boolean, "Whether it is acceptable that the fault never fires")
            .default("false"),
    ],
)
.and(action::KEYS);

/// Everything a fault is read with.
pub(super) struct Context<'a> {
    /// Those of its site.
    names: &'a Names<'a>,
    /// Those of all sites.
    pub(super) everywhere: &'a Names<'a>,
    pub(super) run: Option<&'a RunSettings>,
    cluster: Option<&'a ClusterPlan>,
    load: &'a Load,
    /// Names of every fault of the file, right or wrong.
    pub(super) faults: &'a [String],
}

pub(super) fn faults(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    (sites, all_tables): (&mut [Site], &Load),
    site_of: &dyn Fn(&str) -> usize,
    run: Option<&RunSettings>,
) -> Vec<FaultPlan> {
    let entries = top.objects(sink, "fault");
    let expand = |(index, site): (usize, &mut Site)| {
        let own = entries.iter().copied().filter(|entry| site_of(&entry.key) == index);
        site.cluster.as_mut().map(|cluster| operations::expansions(own, cluster)).unwrap_or_default()
    };
    let expansions: Vec<_> = sites.iter_mut().enumerate().map(expand).collect();
    let names: Vec<Names<'_>> = sites
        .iter()
        .zip(expansions)
        .map(|(site, added)| {
            Names::of(site.cluster.as_ref(), &site.load, alter::grown(&entries)).with_expansions(added)
        })
        .collect();
    let everywhere = Names::of(None, all_tables, alter::grown(&entries));
    let all: Vec<String> = entries.iter().map(|entry| entry.key.clone()).collect();
    let (mut faults, mut heads) = (Vec::new(), Vec::new());
    for entry in entries {
        check_name(sink, entry, "a fault");
        let Some(table) = entry.node.table() else { continue };
        let path = format!("fault.{}", entry.key);
        let section = Section { path: &path, table, head: entry.key_span };
        heads.push((entry.key.clone(), entry.key_span));
        let (names, Site { cluster, load, .. }) = (&names[site_of(&entry.key)], &sites[site_of(&entry.key)]);
        let context =
            Context { names, everywhere: &everywhere, run, cluster: cluster.as_ref(), load, faults: &all };
        faults.extend(fault(sink, &section, &entry.key, &context));
    }
    for (site, names) in names.iter().enumerate() {
        let own: Vec<FaultPlan> =
            faults.iter().filter(|fault| site_of(&fault.name) == site).cloned().collect();
        operate::enough_brokers_at_first(sink, &own, names, &heads);
    }
    after::check(sink, &faults, &heads, run);
    faults
}

fn fault(sink: &mut Sink<'_>, section: &Section<'_>, name: &str, context: &Context<'_>) -> Option<FaultPlan> {
    section.check_keys(sink, FAULT);
    let trigger = trigger::trigger(sink, section, context);
    let chance = match section.entry("chance") {
        Some(_) => section.quantity(sink, "chance", "a percentage", ["%", "%"], units::share),
        None => Some(1.0),
    };
    let optional = section.boolean(sink, "optional").unwrap_or(false);
    let injections = injection::injections(sink, section, context.names);
    if let (Some(injections), Some(run)) = (&injections, context.run) {
        too_long(sink, section, trigger.as_ref(), injections, run);
        late_turns(sink, section, trigger.as_ref(), injections, context);
    }
    if let (Some(injections), Some(cluster)) = (&injections, context.cluster) {
        hasty_restart(sink, section, injections, cluster);
    }
    let line = sink.lines.line(section.head.start);
    Some(FaultPlan {
        name: name.to_owned(),
        line,
        trigger: trigger?,
        chance: chance?,
        injections: injections?,
        optional,
    })
}

fn too_long(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    trigger: Option<&Trigger>,
    injections: &[Injection],
    run: &RunSettings,
) {
    let Some(from) = trigger.map(trigger::earliest) else { return };
    let ends = |injection: &Injection| injection.duration.map(|lasts| from + lasts.min);
    let end = injections.iter().filter_map(ends).max();
    let node = section.node("for").or_else(|| section.node("pick"));
    let (Some(end), Some(node)) = (end, node) else { return };
    if from < run.duration && end > run.duration {
        let message = format!(
            "`{}` lasts until {}, but the load ends after {}",
            section.path,
            show(end),
            show(run.duration)
        );
        let problem = TextProblem::new(codes::TOO_LONG_FAULT, 0..0, message).label("outlasts the run");
        sink.push(
            node.span,
            problem.help("all faults end with the load; omit `for` if that is what you want"),
        );
    }
}

/// A `stagger` with which the last targets are never struck.
fn late_turns(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    trigger: Option<&Trigger>,
    injections: &[Injection],
    context: &Context<'_>,
) {
    let last_turn = |injection: &Injection| {
        // Targets may name the same machine, so only the largest counts, or the brokers that are named by their ids.
        let targets = || injection.targets.0.iter();
        let named: BTreeSet<_> = targets()
            .filter_map(|target| if let Target::Broker(id) = target { Some(id) } else { None })
            .collect();
        let machines = targets()
            .filter_map(|target| machines(target, context))
            .chain(u32::try_from(named.len()))
            .max()?;
        Some((injection.stagger?.min.saturating_mul(machines.saturating_sub(1)), machines))
    };
    let Some((after, machines)) = injections.iter().filter_map(last_turn).max() else { return };
    let node = section.node("stagger").or_else(|| section.node("pick"));
    let (Some(from), Some(run), Some(node)) = (trigger.map(trigger::earliest), context.run, node) else {
        return;
    };
    let last = from.saturating_add(after);
    if from < run.duration && run.duration <= last {
        let (path, last, end) = (section.path, show(last), show(run.duration));
        let message = format!(
            "`{path}` reaches the last of its {machines} targets after {last}, but the load ends after {end}"
        );
        let problem = TextProblem::new(codes::TOO_LONG_FAULT, 0..0, message).label("outlasts the run");
        sink.push(
            node.span,
            problem
                .help("no fault fires after the load ends; shorten `stagger`, or raise `duration` in [run]"),
        );
    }
}

/// How many machines a target is, if that does not depend on the run.
fn machines(target: &Target, Context { cluster, load, .. }: &Context<'_>) -> Option<u32> {
    let table = |kind: &str, name: &str| load.clients().find(|it| it.kind() == kind && it.name() == name);
    match target {
        Target::AllBrokers => cluster.map(|cluster| cluster.brokers.into()),
        Target::AllControllers => cluster.map(|cluster| cluster.controllers.into()),
        Target::Producer(name) => table("producer", name).map(Client::count),
        Target::Consumer(name) => table("consumer", name).filter(|it| it.has_members()).map(Client::count),
        Target::Stream(name) => table("stream", name).map(Client::count),
        Target::Worker(_) | Target::Database(_) | Target::Mirror(_) => Some(1),
        _ => None,
    }
}

/// Restarts that look as if one broker were back before the next one stops, and it is not.
fn hasty_restart(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    injections: &[Injection],
    cluster: &ClusterPlan,
) {
    let away = cluster.config.broker_heartbeat_interval + cluster.config.broker_session_timeout;
    let is_hasty = |injection: &Injection| {
        let is_of_brokers = |target: &Target| {
            !target.is_client()
                && !matches!(
                    target.base(),
                    Target::Controller | Target::AllControllers | Target::OneController(_)
                )
        };
        let stopped = injection.duration.map(|lasts| lasts.max).unwrap_or_default();
        injection.action == Action::Restart
            && cluster.brokers > 1
            && injection.targets.0.iter().all(is_of_brokers)
            && injection.stagger.is_some_and(|stagger| stopped < stagger.min && stagger.min < away)
    };
    let node = section.node("stagger").or_else(|| section.node("pick"));
    if let Some(node) = node.filter(|_| injections.iter().any(is_hasty)) {
        let message = format!("`{}` stops the next broker before the previous one is back", section.path);
        let label = format!("each is offline for {}, however short `for` is", show(away));
        let enough = show(away + Duration::from_secs(1));
        let help =
            format!("a broker rejoins only after its old session expires: write stagger = \"{enough}\"");
        sink.push(node.span, TextProblem::new(codes::HASTY_RESTART, 0..0, message).label(label).help(help));
    }
}

/// Notes that the fault at `span` can never fire.
pub(super) fn never_fires(sink: &mut Sink<'_>, path: &str, span: Span, at: Duration, load: Duration) {
    let (at, duration) = (show(at), show(load));
    let message = format!("`{path}` cannot fire: the load ends after {duration}");
    let problem = TextProblem::new(codes::NEVER_FIRES, 0..0, message).label(format!("not before {at}"));
    sink.push(span, problem.help("fire earlier, or raise `duration` in [run]"));
}

/// Most members that the faults add to each group.
pub(super) fn added_members(faults: &[FaultPlan], consumer: &str, load: Duration) -> u32 {
    let adds =
        |fault: &&FaultPlan| fault.injections.iter().any(|injection| injection.adds_member_of(consumer));
    let firings = faults.iter().filter(adds).map(|fault| firings_max(fault, faults, load, faults.len()));
    firings.fold(0, u32::saturating_add).min(ADDED_MAX)
}

/// Most times a fault can fire in one run; `depth` faults may wait for each other.
fn firings_max(fault: &FaultPlan, faults: &[FaultPlan], load: Duration, depth: usize) -> u32 {
    match &fault.trigger {
        Trigger::At(_) | Trigger::When(_) | Trigger::After { moment: Moment::First, .. } => 1,
        Trigger::After { fault: other, .. } => {
            // In a circle, which is refused elsewhere, the depth ends it.
            let other = faults.iter().find(|known| known.name == *other).zip(depth.checked_sub(1));
            other.map_or(1, |(other, depth)| firings_max(other, faults, load, depth))
        }
        Trigger::Every { gap, from, until, times } => {
            let time = until.unwrap_or(load).min(load).saturating_sub(from.unwrap_or_default());
            let gaps = time.as_nanos() / gap.min.as_nanos().max(1);
            u32::try_from(gaps).unwrap_or(u32::MAX).saturating_add(1).min(times.unwrap_or(u32::MAX))
        }
    }
}
