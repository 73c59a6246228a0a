//! What a controller receives and responds, and what the disks of the voters hold when it commits or votes.

use tribunal_engine::controller::Controller;
use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::log::directory_of;
use tribunal_engine::machine::{Effect, RequestContext};
use tribunal_engine::message::{PartitionAlteration, Request, Response};

use super::{Open, Pen, named};
use crate::evidence::journal::Action;

enum Asked {
    Vote(NodeId, LeaderEpoch),
    Isrs(Vec<PartitionAlteration>),
}

#[derive(Default)]
pub(super) struct Messages(Open<Asked>);

impl Messages {
    pub(super) fn take(&mut self, context: &RequestContext, request: &Request) {
        match request {
            Request::Vote(vote) if !vote.pre_vote => {
                self.0.add(context, Asked::Vote(vote.candidate, vote.candidate_epoch));
            }
            Request::AlterPartition(alter) => self.0.add(context, Asked::Isrs(alter.partitions.clone())),
            _ => {}
        }
    }

    pub(super) fn perform(&mut self, pen: &Pen, effect: &Effect, controller: &Controller) {
        match effect {
            Effect::Note(Event::MetadataCommitted { batch }) if controller.quorum().is_leader() => {
                let (log, voters) =
                    (TopicPartition::cluster_metadata(), pen.site.plan.cluster.controller_ids());
                let durable = pen.site.disks.borrow_mut().durable(voters, &directory_of(&log));
                pen.write(Some(log), Action::Commits { end: batch.last.next(), durable });
            }
            Effect::Respond { context, response: Some(response) } => match (self.0.take(context), response) {
                (Some(Asked::Vote(candidate, epoch)), Response::Vote(vote)) if vote.granted => {
                    let (log, mut disks) = (TopicPartition::cluster_metadata(), pen.site.disks.borrow_mut());
                    let stored = disks.election_state(pen.node, &directory_of(&log));
                    let end = disks.metadata_end(pen.node, &directory_of(&log));
                    pen.write(Some(log), Action::Votes { candidate, epoch, stored, end });
                }
                (Some(Asked::Isrs(all)), Response::AlterPartition(altered)) => {
                    for (asked, result) in all.into_iter().zip(&altered.partitions) {
                        if !result.error.is_error() {
                            let log = named(controller.image(), asked.topic, asked.partition);
                            let partition_epoch = result.partition_epoch;
                            pen.write(log, Action::AcceptsIsr { asked: Box::new(asked), partition_epoch });
                        }
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }
}
