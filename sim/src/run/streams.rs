//! The end of a run with streams: they process what is left, stop, and have their topics read.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::Program;

use super::cluster::Cluster;
use super::workload::Load;
use crate::evidence::view::GroupView;

/// Whether an application that runs has not committed the ends of its inputs. An offset past an end is that of a lost record.
pub(super) fn have_input(cluster: &Cluster, load: &Load, plan: &Plan) -> bool {
    let view = cluster.recorder().view();
    let is_behind = |group: &GroupView| {
        let is_ahead = |(name, offset): (&TopicPartition, &Offset)| {
            view.partitions.get(name).is_some_and(|state| state.readable_end() < *offset)
        };
        group.lag_now() > 0 || group.committed.iter().any(is_ahead)
    };
    let mut running = plan.streams.iter().filter(|stream| load.runs_stream(&stream.name));
    running.any(|stream| stream.group().and_then(|id| view.groups.get(id)).is_some_and(is_behind))
}

/// A function does not say when it is done, so it runs until it has written nothing for as long as a recovery may take. Returns
/// whether that happened before the deadline.
pub(super) fn wait_for_functions(cluster: &mut Cluster, plan: &Plan) -> bool {
    let functions = plan.streams.iter().filter(|stream| matches!(stream.program, Program::Function(_)));
    let topics: Vec<_> = functions.flat_map(StreamPlan::topics).collect();
    let ends = |cluster: &Cluster| -> Vec<Offset> {
        let view = cluster.recorder().view();
        view.partitions
            .iter()
            .filter(|(name, _)| topics.contains(&&name.topic))
            .map(|(_, state)| state.readable_end())
            .collect()
    };
    let quiet: Duration = plan.recovery_time().max(plan.transactions_end_within());
    let deadline: Instant = cluster.now().after(plan.settle_max() + quiet * 2);
    let (mut known, mut since) = (ends(cluster), cluster.now());
    topics.is_empty()
        || cluster.run_while(deadline, |cluster| {
            let now = ends(cluster);
            if now != known {
                (known, since) = (now, cluster.now());
            }
            cluster.now().since(since) < quiet
        })
}
