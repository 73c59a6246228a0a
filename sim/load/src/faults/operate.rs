//! The faults that the admin client does to the run's own topics.

use tribunal_engine::client::Outcome;
use tribunal_engine::driver::Platform;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::{
    ConfigChange, ConfigChanges, ConfigOperation, ConfigResource, ConfigResourceType, ElectLeadersRequest,
    MorePartitions, Reassignment,
};
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{Alteration, Altered};
use tribunal_scenario::reassignment::Placement;

use super::Injector;
use crate::run::TICK;

fn accepted(outcome: Outcome<Vec<ErrorCode>>) -> Result<(), String> {
    let codes = outcome.into_result().map_err(|error| format!("the request failed: {error}"))?;
    codes
        .into_iter()
        .find(|code| code.is_error())
        .map_or(Ok(()), |code| Err(format!("the cluster responded with {code}")))
}

impl<P: Platform> Injector<'_, P> {
    pub(super) async fn operate(&self, action: &Action) -> Result<(), String> {
        let (director, workload) = (self.director, &self.director.board.workload);
        let (admin, name) = (director.kafka.admin(), |topic| workload.topics[workload.topic(topic)].clone());
        let own = |partition: &TopicPartition| {
            workload.in_cluster((workload.topic(&partition.topic), partition.partition.0))
        };
        match action {
            Action::AlterConfig(Alteration { of: Altered::Topic(topic), config }) => {
                let set = |(name, value): (&String, &String)| ConfigChange {
                    name: name.clone(),
                    operation: ConfigOperation::Set,
                    value: Some(value.clone()),
                };
                let resource =
                    ConfigResource { kind: ConfigResourceType::Topic, name: name(topic).to_string() };
                let changes = vec![ConfigChanges { resource, changes: config.iter().map(set).collect() }];
                let outcome = admin.incremental_alter_configs(changes, false).await;
                director.settings.borrow_mut()[workload.topic(topic)]
                    .weaken(|name| config.get(name).map(String::as_str));
                accepted(outcome.map(|all| all.iter().map(|one| one.error).collect()))
            }
            Action::AddPartitions { topic, partitions } => {
                let more = vec![MorePartitions { topic: name(topic), count: *partitions, assignments: None }];
                accepted(
                    admin
                        .create_partitions(more, false)
                        .await
                        .map(|all| all.iter().map(|one| one.error).collect()),
                )
            }
            Action::MoveLeader(partition) => {
                let outcome =
                    admin.elect_leaders(ElectLeadersRequest::PREFERRED, Some(vec![own(partition)])).await;
                accepted(
                    outcome
                        .map(|all| all.partitions.iter().map(|one| one.error).chain([all.error]).collect()),
                )
            }
            Action::Reassign { placement: Placement::Given(assignment), .. } => {
                let seen = |partition: &TopicPartition| {
                    let view = director.view.borrow();
                    let seen = workload.place(partition).and_then(|place| view.partitions.get(&place));
                    seen.map(|seen| (seen.replicas.clone(), seen.isr().to_vec())).unwrap_or_default()
                };
                let before: Vec<_> = assignment.keys().map(|partition| seen(partition).0).collect();
                // Metadata lists a new replica as soon as it begins to copy.
                let has_moved = || {
                    assignment.iter().zip(&before).all(|((partition, wanted), before)| {
                        let (replicas, isr) = seen(partition);
                        replicas == *wanted && wanted.iter().all(|id| before.contains(id) || isr.contains(id))
                    })
                };
                if has_moved() {
                    return Err("it had nothing to move, because the replicas were on these brokers already"
                        .to_owned());
                }
                let moves = assignment.iter().map(|(partition, replicas)| Reassignment {
                    partition: own(partition),
                    replicas: Some(replicas.clone()),
                });
                let outcome = admin.alter_partition_reassignments(moves.collect()).await;
                accepted(
                    outcome
                        .map(|all| all.partitions.iter().map(|one| one.error).chain([all.error]).collect()),
                )?;
                while !has_moved() && director.during_load_until(Some(director.now().after(TICK))).await {}
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
