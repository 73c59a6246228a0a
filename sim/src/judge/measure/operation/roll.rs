//! A rolling restart that the end of the load cut short has not tested its other nodes, or is stuck.

use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{ObstacleKind, Operation, OperationEnd};
use tribunal_results::format;

use super::{Firing, existing, obstacle};
use crate::evidence::operation::{Awaited, UnfinishedRoll};

pub(super) fn complete(firing: Firing<'_>, operation: Operation) -> Operation {
    let Firing { plan, run, fault, name } = firing;
    let nodes = fault.targets.len() as u64;
    let Some(UnfinishedRoll { restarted, wait }) = run.view.hits.rolls.get(&fault.label()) else {
        let obstacle = existing::refilling(firing).map(|id| {
            let text = format!(
                "it is unknown how long {name} takes: it waits for broker {id} to copy its existing data again, which is not simulated"
            );
            obstacle(ObstacleKind::Undecided, text, "")
        });
        return Operation { steps: nodes, obstacle, ..operation };
    };
    let (config, end) = (&plan.cluster.config, run.load().0.after(plan.run.duration));
    let done = format!("{restarted} of {}", format::plural(nodes, "node"));
    // A broker is fenced until its old session has expired.
    let patience = (config.broker_session_timeout + config.broker_heartbeat_interval) * 2;
    let waited = wait.as_ref().map(|(awaited, since)| {
        let what = match awaited {
            Awaited::Broker(id) => format!("broker {id} to rejoin"),
            Awaited::Quorum => "every controller to rejoin the quorum".to_owned(),
            Awaited::Replica(partition, id) => format!("broker {id} to rejoin the ISR of {partition}"),
            Awaited::Response => "a description of the topics".to_owned(),
        };
        let time = end.since(*since);
        let gains = matches!(awaited, Awaited::Replica(partition, id)
            if lag(firing, partition, *id, end) < lag(firing, partition, *id, since.after(time / 2)));
        (time > patience && !gains, format!("had waited {} for {what}", format::time(time)))
    });
    let obstacle = match waited {
        Some((true, waited)) => obstacle(
            ObstacleKind::Stuck,
            format!("{name} cannot go on after {done}: when the load ended, it {waited}"),
            "",
        ),
        waited => obstacle(
            ObstacleKind::Undecided,
            format!(
                "{name} had restarted {done} when the load ended{}",
                waited.map(|(_, waited)| format!(", and {waited}")).unwrap_or_default()
            ),
            "Increase `duration` to test the rest.",
        ),
    };
    Operation {
        steps: *restarted as u64,
        end: OperationEnd::Unfinished,
        obstacle: Some(obstacle),
        ..operation
    }
}

/// The records that a replica lacked at a time.
fn lag(firing: Firing<'_>, partition: &TopicPartition, broker: NodeId, at: Instant) -> Option<i64> {
    let appends = &firing.run.view.partitions.get(partition)?.appends;
    let earlier = &appends[..appends.partition_point(|append| append.at <= at)];
    let own = earlier.iter().rfind(|append| append.broker == broker).map_or(-1, |append| append.batch.last.0);
    Some(earlier.iter().map(|append| append.batch.last.0).max()? - own)
}
