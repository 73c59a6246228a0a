//! What the faults of a plan need on a real cluster, and which cannot be injected there.

use std::collections::BTreeSet;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::expr::Quantity;
use tribunal_scenario::plan::{Altered, Injection, Trigger};
use tribunal_scenario::reassignment::Placement;
use tribunal_scenario::target::Target;

use super::trigger::observable;

#[derive(Default)]
pub(crate) struct Needs {
    /// The actions that need a hook, each with a fault that has it.
    pub(crate) hooks: Vec<(&'static str, String)>,
    /// The brokers and racks that must exist.
    pub(crate) brokers: BTreeSet<NodeId>,
    pub(crate) racks: BTreeSet<String>,
    /// The consumer tables whose coordinators must be known.
    pub(crate) coordinators: BTreeSet<String>,
    /// Whether the controllers must be known.
    pub(crate) quorum: bool,
    /// Whether a target or a condition depends on an ISR.
    pub(crate) isr: bool,
    /// Where faults differ from the simulation.
    pub(crate) notes: Vec<String>,
}

/// The sets of machines that a fault can be applied to, in the order of preference. A fault of the network is applied to one side.
pub(super) fn sides(injection: &Injection) -> Vec<Vec<&Target>> {
    match &injection.action {
        Action::Partition { side_a, side_b, .. } => {
            vec![side_a.0.iter().collect(), side_b.0.iter().collect()]
        }
        Action::SlowLink { link: (one, other), .. } | Action::StallConnections { link: (one, other) } => {
            vec![vec![one], vec![other]]
        }
        _ => vec![injection.targets.0.iter().collect()],
    }
}

/// Whether the action can be done to a client within this process.
pub(super) fn applies_to_clients(action: &Action) -> bool {
    use Action::{Add, Crash, Pause, PowerLoss, Remove, Restart, SlowWork};
    matches!(action, Crash | PowerLoss | Restart | Pause | Add | Remove | SlowWork { .. })
}

/// Whether the admin client does it.
pub(super) fn is_operation(action: &Action) -> bool {
    matches!(
        action,
        Action::AlterConfig(_)
            | Action::AddPartitions { .. }
            | Action::MoveLeader(_)
            | Action::Reassign { .. }
    )
}

/// # Errors
/// The first fault that cannot be injected, and why.
pub(crate) fn needs(plan: &Plan) -> Result<Needs, String> {
    let mut needs = Needs::default();
    for fault in &plan.faults {
        let refused = |why: String| format!("[fault.{}] {why}. Remove it, or pass --no-faults", fault.name);
        if let Trigger::When(condition) = &fault.trigger {
            let rest = observable(condition)
                .ok_or_else(|| refused(format!("waits for `{condition}`, which clients cannot observe")))?;
            needs.isr |= rest.quantities().iter().any(|(quantity, _)| matches!(quantity, Quantity::Isr(_)));
            if rest != *condition {
                needs.notes.push(format!(
                    "Fault {} fires when `{rest}`: clients cannot observe the rest of `{condition}`.",
                    fault.name
                ));
            }
        }
        for injection in &fault.injections {
            needs.add(plan, &fault.name, injection).map_err(refused)?;
        }
    }
    Ok(needs)
}

fn own_partition(partition: &TopicPartition) -> Result<(), String> {
    match partition.topic.is_internal() {
        true => Err(format!("moves {partition}, and `bench` touches only its own topics")),
        false => Ok(()),
    }
}

impl Needs {
    fn add(&mut self, plan: &Plan, fault: &str, injection: &Injection) -> Result<(), String> {
        let action = &injection.action;
        match action {
            Action::AlterConfig(change) if !matches!(change.of, Altered::Topic(_)) => {
                return Err("changes settings of brokers, which `bench` never does".to_owned());
            }
            Action::AlterConfig(change)
                if change.config.get("cleanup.policy").is_some_and(|it| it.contains("compact")) =>
            {
                return Err("compacts a topic, which `bench` cannot verify".to_owned());
            }
            Action::Reassign { throttle: Some(_), .. } => {
                return Err(
                    "has a `throttle`, which changes settings of brokers, and `bench` never does".to_owned()
                );
            }
            Action::Reassign { placement: Placement::Given(all), .. } => {
                all.keys().try_for_each(own_partition)?;
                let late = plan.late_brokers();
                self.brokers.extend(all.values().flatten().filter(|id| !late.contains(id)));
                self.notes.extend(plan.has_data().then(|| {
                    format!("Fault {fault} moves only what the load writes, and is not extrapolated.")
                }));
            }
            Action::Reassign { .. } => {
                return Err(format!(
                    "is `{}`, which moves all topics, and `bench` touches only its own",
                    action.name()
                ));
            }
            Action::RollingRestart => {
                return Err(
                    "is a `rolling-restart`, which waits for all topics, and `bench` watches only its own. \
                    Use `restart` with `stagger`, or restart the brokers yourself with --watch"
                        .to_owned(),
                );
            }
            Action::MoveLeader(partition) => own_partition(partition)?,
            _ if is_operation(action) => {}
            _ => {
                let targets = sides(injection).concat();
                targets.iter().try_for_each(|target| self.add_target(plan, target))?;
                let is_node = |target: &&Target| !target.is_client() && **target != Target::Rest;
                if targets.iter().any(is_node) {
                    self.hooks.push((action.name(), fault.to_owned()));
                } else if !applies_to_clients(action) {
                    return Err(format!(
                        "applies `{}` only to clients, which share one process and one network",
                        action.name()
                    ));
                }
            }
        }
        Ok(())
    }

    fn add_target(&mut self, plan: &Plan, target: &Target) -> Result<(), String> {
        match target {
            Target::Broker(id) => self.brokers.extend((!plan.late_brokers().contains(id)).then_some(*id)),
            Target::Rack(name) => _ = self.racks.insert(name.clone()),
            Target::Coordinator(table) => _ = self.coordinators.insert(table.clone()),
            Target::Controller | Target::AllControllers | Target::OneController(_) => self.quorum = true,
            Target::Leader(partition)
            | Target::Followers(partition)
            | Target::AnyFollower(partition)
            | Target::Isr(partition)
                if partition.topic.is_internal() =>
            {
                return Err(format!("targets `{target}`, and `bench` watches only its own topics"));
            }
            Target::Isr(_) => self.isr = true,
            Target::Any(set) | Target::Minority(set) | Target::Majority(set) | Target::Disk(set) => {
                self.add_target(plan, set)?;
            }
            Target::Except(set, other) | Target::Link(set, other) => {
                [set, other].iter().try_for_each(|one| self.add_target(plan, one))?;
            }
            _ => {}
        }
        Ok(())
    }
}
