//! What each action does, and what is taken back when its fault ends.

use std::collections::BTreeSet;
use std::rc::Rc;

use tribunal_engine::id::NodeId;
use tribunal_engine::rng::Rng;
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::Injection;
use tribunal_scenario::reassignment::Placement;
use tribunal_scenario::target::Target;

use super::holds::Holds;
use super::target::{resolve, resolve_apart, resolve_one, rest};
use crate::evidence::fault::Sides;
use crate::run::cluster::{ActiveRequestFault, Cluster, DiskFault, Host, NetworkFault, Speed, World as _};
use crate::run::workload::{self, Progress, Reassigning, SlowWork};

/// What has to be taken back when a fault ends.
pub(super) enum Undo {
    Nothing,
    Process(Held),
    Network(NetworkFault, Sides),
    Wan(NetworkFault),
    Disks(DiskFault),
    Work(Vec<(Host, SlowWork)>),
    Speed(Speed),
    /// The sides are the clients and the brokers.
    Requests(Rc<ActiveRequestFault>, Sides),
    /// Nothing: it ends when the operator is done.
    Operation(Progress),
    /// The same for a reassignment.
    Reassignment(Reassigning),
}

/// What became of a process that was struck.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Held {
    /// It is down until the fault ends.
    Down,
    /// It stops in good order, and starts again so long after it has stopped.
    Stopping,
    /// It stops in good order, and stays away.
    Leaving,
    /// It stands still until the fault ends.
    Paused,
}

impl Held {
    /// Lets the process run again, unless another fault still keeps it from that.
    pub(super) fn release(self, host: &Host, cluster: &mut Cluster, holds: &mut Holds) {
        match self {
            Held::Down | Held::Stopping => holds.let_up(host, cluster),
            Held::Paused => holds.resume(host, cluster),
            Held::Leaving => {}
        }
    }
}

/// Strikes the process of a machine; `None` if the action is about something else, which [`begin`] does.
pub(super) fn injection(
    injection: &Injection,
    host: &Host,
    cluster: &mut Cluster,
    holds: &mut Holds,
) -> Option<Held> {
    let action = &injection.action;
    let held = match action {
        Action::Crash | Action::PowerLoss | Action::LoseFiles(_) => Held::Down,
        Action::Restart | Action::RollingRestart => Held::Stopping,
        Action::Remove | Action::FailOver { .. } => Held::Leaving,
        Action::Pause => Held::Paused,
        Action::Partition { .. }
        | Action::SlowLink { .. }
        | Action::StallConnections { .. }
        | Action::Disk(_)
        | Action::Add
        | Action::SlowWork { .. }
        | Action::Reassign { .. }
        | Action::MoveLeader(_)
        | Action::AlterConfig(_)
        | Action::AddPartitions { .. }
        | Action::Requests(_)
        | Action::ClockJump { .. }
        | Action::ClockDrift { .. }
        | Action::SlowCpu { .. }
        | Action::DropSlot
        | Action::Elsewhere { .. } => return None,
    };
    cluster.reconfigure(host, &injection.config);
    match held {
        Held::Paused => holds.pause(host, cluster),
        Held::Leaving => cluster.stop(host),
        Held::Down | Held::Stopping => {
            holds.take_down(host);
            match action {
                Action::PowerLoss if injection.site_lost().is_some() => cluster.lose_with_its_site(host),
                Action::PowerLoss => cluster.power_loss(host),
                Action::LoseFiles(loss) => cluster.lose_files(host, loss),
                _ if held == Held::Stopping => cluster.stop(host),
                _ => cluster.crash(host),
            }
        }
    }
    Some(held)
}

/// Strikes all targets at once; who they are, and what to take back. Nobody: it did not happen.
pub(super) fn begin(
    injection: &Injection,
    rng: &mut Rng,
    cluster: &mut Cluster,
    holds: &mut Holds,
) -> (Vec<Host>, Undo) {
    let nobody = || (Vec::new(), Undo::Nothing);
    if let Some(fault) = cluster.disturb_wan(&injection.action) {
        return (Vec::new(), Undo::Wan(fault));
    }
    let mut hits = match &injection.action {
        Action::Add => newcomers(injection, cluster),
        _ => resolve(&injection.targets, cluster, rng),
    };
    // A client that does not run cannot be hit, and is not started because of it.
    hits.retain(|host| {
        matches!(host, Host::Node(_)) || injection.action == Action::Add || cluster.is_up(host)
    });
    hits.retain(|host| can_be_hit(&injection.action, host));
    let mut change_speed = |speed: Speed| {
        hits.iter().for_each(|host| cluster.set_speed(host, speed, true));
        Undo::Speed(speed)
    };
    let undo = match &injection.action {
        Action::ClockJump { millis } => change_speed(Speed::Jump(*millis)),
        Action::ClockDrift { ppm } => change_speed(Speed::Drift(*ppm)),
        Action::SlowCpu { factor } => change_speed(Speed::Slowdown(*factor)),
        Action::Requests(fault) => {
            let (mut clients, named) = (cluster.senders(fault), resolve(&fault.clients, cluster, rng));
            clients.retain(|client| fault.clients.0.is_empty() || named.contains(client));
            hits.retain(|host| matches!(host, Host::Node(node) if cluster.brokers().contains(node)));
            if clients.is_empty() || hits.is_empty() {
                return nobody();
            }
            let sides = sides(&clients, &hits, false);
            hits = [clients, hits].concat();
            Undo::Requests(cluster.intercept(fault, &hits, Rng::from_seed(rng.next_u64())), sides)
        }
        Action::AlterConfig(alteration) => {
            cluster.expect_alteration(alteration);
            Undo::Operation(workload::alter_config(cluster, alteration))
        }
        Action::AddPartitions { topic, partitions } => {
            Undo::Operation(workload::add_partitions(cluster, topic, *partitions))
        }
        Action::Disk(_) if hits.is_empty() => Undo::Nothing,
        Action::Disk(fault) => Undo::Disks(cluster.break_disks(&hits, fault)),
        Action::SlowWork { factor } => {
            Undo::Work(hits.iter().map(|host| (host.clone(), cluster.work_slowly(host, *factor))).collect())
        }
        Action::Partition { side_a, side_b, cut } => {
            let a = resolve(side_a, cluster, rng);
            let is_rest = side_b.0.contains(&Target::Rest);
            let b = if is_rest { rest(&a, cluster) } else { resolve_apart(side_b, &a, cluster, rng) };
            if a.is_empty() || b.is_empty() {
                return nobody();
            }
            hits.clone_from(&a);
            let mut fault = cluster.partition(&a, &b, *cut);
            if is_rest {
                cluster.cut_from_other_sites(&a, *cut, &mut fault);
            }
            let nodes = |side: &[Host]| side.iter().filter(|host| matches!(host, Host::Node(_))).count();
            Undo::Network(fault, sides(&a, &b, is_rest && nodes(&b) >= nodes(&a)))
        }
        Action::SlowLink { link: (one, other), .. } | Action::StallConnections { link: (one, other) } => {
            let a = resolve_one(one, cluster, rng);
            let b = resolve_one(other, cluster, rng);
            if a.is_empty() || b.is_empty() {
                return nobody();
            }
            hits = a.iter().chain(&b).cloned().collect();
            let fault = match &injection.action {
                Action::SlowLink { latency, .. } => cluster.slow_link(&a, &b, *latency),
                _ => cluster.stall_connections(&a, &b),
            };
            Undo::Network(fault, sides(&a, &b, false))
        }
        Action::DropSlot => {
            hits.retain(|host| cluster.databases.get(host).is_some_and(|database| database.drop_slot()));
            Undo::Nothing
        }
        Action::Add => {
            hits.iter().for_each(|host| cluster.start(host));
            Undo::Nothing
        }
        Action::Reassign { placement, throttle } => return reassign(placement, *throttle, &hits, cluster),
        Action::MoveLeader(partition) => {
            hits = resolve_one(&Target::Leader(partition.clone()), cluster, rng);
            if hits.is_empty() {
                return nobody();
            }
            Undo::Operation(workload::elect_preferred(cluster, partition))
        }
        _ => {
            let held = hits.iter().map(|host| self::injection(injection, host, cluster, holds));
            held.last().map_or(Undo::Nothing, |held| {
                Undo::Process(held.expect("what has no arm here is done to a process"))
            })
        }
    };
    (hits, undo)
}

/// It hits the brokers that get replicas, or those that it adds or drains.
fn reassign(
    placement: &Placement,
    throttle: Option<u64>,
    targets: &[Host],
    cluster: &mut Cluster,
) -> (Vec<Host>, Undo) {
    let mut brokers: Vec<NodeId> = targets.iter().filter_map(|host| host.target().broker()).collect();
    match placement {
        Placement::Given(all) => {
            let mut seen = BTreeSet::new();
            brokers = all.values().flatten().copied().filter(|id| seen.insert(*id)).collect();
        }
        Placement::Expand => brokers.iter().for_each(|id| cluster.add_broker(*id)),
        Placement::Drain if brokers.is_empty() => return (Vec::new(), Undo::Nothing),
        Placement::Drain => cluster.drained.extend(&brokers),
    }
    throttle.into_iter().for_each(|rate| cluster.expect_throttle(rate));
    let reassigning = workload::reassign(cluster, placement, &brokers, throttle);
    (brokers.into_iter().map(Host::Node).collect(), Undo::Reassignment(reassigning))
}

/// A rack has clients, too, but those have neither a disk nor a processor.
pub(super) fn can_be_hit(action: &Action, host: &Host) -> bool {
    matches!(host, Host::Node(_))
        || !matches!(action, Action::Disk(_) | Action::LoseFiles(_) | Action::SlowCpu { .. })
}

fn sides(a: &[Host], b: &[Host], b_is_the_cluster: bool) -> Sides {
    let targets = |side: &[Host]| side.iter().map(Host::target).collect();
    Sides { a: targets(a), b: targets(b), b_is_the_cluster }
}

/// Who is added: the brokers that are named, and of each group that is named its next member.
fn newcomers(injection: &Injection, cluster: &Cluster) -> Vec<Host> {
    let newcomer = |target: &Target| match target {
        Target::Broker(id) => Some(Host::Node(*id)),
        Target::Consumer(name) | Target::Stream(name) => cluster.next_member(name),
        _ => None,
    };
    injection.targets.0.iter().filter_map(newcomer).collect()
}
