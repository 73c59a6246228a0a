//! Which fault did some harm: the one that hit the node where it began.

use std::collections::BTreeMap;

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::action::Action;

use super::{Evidence, Ledger};
use crate::evidence::fault::{FaultTarget, Sides};

/// How long a record may be on its way to a broker.
pub(crate) const IN_TRANSIT: Duration = Duration::from_secs(1);

/// A fault hit a host.
#[derive(Clone, Copy, Debug)]
struct Hit {
    fault: usize,
    from: Instant,
    until: Instant,
    /// 2 if it ends processes, 0 if it only slows something.
    force: u8,
}

/// A fault between a host and clients harms no log, and hits those clients themselves.
fn faces_only_clients(sides: &Sides, host: &FaultTarget) -> bool {
    let opposite = if sides.a.contains(host) { &sides.b } else { &sides.a };
    opposite.iter().all(|other| other.client().is_some())
}

/// Finds faults by whom they hit. There may be an entry for each partition and each restart, so nothing is looked up twice.
#[derive(Debug)]
pub(crate) struct Blame<'a> {
    evidence: Evidence<'a>,
    hits: BTreeMap<FaultTarget, Vec<Hit>>,
    known: BTreeMap<(NodeId, Instant), Option<usize>>,
    recovery: Option<Duration>,
}

impl<'a> Blame<'a> {
    pub(crate) fn new(evidence: Evidence<'a>) -> Blame<'a> {
        Blame { evidence, hits: BTreeMap::new(), known: BTreeMap::new(), recovery: None }
    }

    fn hits(&mut self, host: FaultTarget) -> &[Hit] {
        let Evidence { plan, view, faults, end, .. } = self.evidence;
        self.hits.entry(host).or_insert_with_key(|host| {
            let hits = faults.iter().enumerate().filter_map(|(index, fault)| {
                let (from, until) = view.hits.time_of(fault, host)?;
                if view.hits.sides.get(&fault.label()).is_some_and(|sides| faces_only_clients(sides, host)) {
                    return None;
                }
                let force = match &fault.planned(plan)?.1.action {
                    Action::Crash
                    | Action::PowerLoss
                    | Action::LoseFiles(_)
                    | Action::Restart
                    | Action::RollingRestart => 2,
                    action => u8::from(!action.only_slows() && !action.is_of_clocks()),
                };
                Some(Hit { fault: index, from, until: until.unwrap_or(end), force })
            });
            hits.collect()
        })
    }

    /// The fault that was at work on a node at a time. The cluster may react to one up to a session timeout after its end.
    pub(super) fn fault_on(&mut self, node: NodeId, at: Instant) -> Option<usize> {
        if let Some(known) = self.known.get(&(node, at)) {
            return *known;
        }
        let cluster = &self.evidence.plan.cluster;
        let session = cluster.config.broker_session_timeout;
        let role = if cluster.broker_ids().any(|id| id == node) {
            FaultTarget::Broker
        } else {
            FaultTarget::Controller
        };
        let hits =
            self.hits(role(node)).iter().filter(|hit| hit.from <= at && at <= hit.until.after(session));
        let fault = hits
            .max_by_key(|hit| (hit.from == at, at <= hit.until, hit.force, hit.from))
            .map(|hit| hit.fault);
        *self.known.entry((node, at)).or_insert(fault)
    }

    /// The fault that kept a record from the leader of a log, if it left a client at a time and no broker is known to have had it. The
    /// client may still have sent it to the leader before, or on a connection that a fault had broken.
    pub(crate) fn fault_in_the_way(
        &mut self,
        ledger: &Ledger,
        log: &TopicPartition,
        client: &str,
        sent: Instant,
    ) -> Option<usize> {
        let recovery = *self.recovery.get_or_insert_with(|| self.evidence.plan.recovery_time());
        let mut leaders: Vec<NodeId> = ledger.log(log)?.leaders_by(sent).collect();
        leaders.dedup();
        let hosts = leaders
            .iter()
            .take(2)
            .map(|leader| FaultTarget::Broker(*leader))
            .chain([FaultTarget::Client(client.to_owned())]);
        let nearest = hosts.filter_map(|host| {
            let hits = self
                .hits(host)
                .iter()
                .filter(|hit| hit.from <= sent.after(IN_TRANSIT) && sent <= hit.until.after(recovery));
            hits.map(|hit| (hit.force > 0, hit.until.min(sent), hit.from, hit.fault)).max()
        });
        nearest.max().map(|(.., fault)| fault)
    }
}
