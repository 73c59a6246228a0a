//! A cooperative rebalance whose second round never comes (KIP-429 with KIP-345).
//!
//! Only the member that has given a partition up asks for that round. A static member that comes back under a new id has
//! nothing to give up, and Kafka hands it the stored assignment without a rebalance.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::plan::ConsumerPlan;

use crate::checker::group::lag::Lag;
use crate::checker::group::{Group, Stored};
use crate::checker::{AllowedBy, FinishedRun};
use crate::evidence::view::Assigned;

impl FinishedRun<'_> {
    /// What allows that an assignment stands which gives a partition to nobody.
    pub(in crate::checker) fn left_to_nobody(
        &self,
        stored: &Stored,
        partition: &TopicPartition,
    ) -> Option<AllowedBy> {
        let group = self.group(&stored.group)?;
        never_asked_for(group, partition, stored.since)
    }

    /// What allows that a group stands still until then: records wait only in such partitions.
    pub(in crate::checker) fn waits_for_a_second_round(
        &self,
        table: &ConsumerPlan,
        until: Instant,
    ) -> Option<AllowedBy> {
        let group = self.group_of(table)?;
        // The step that ends a standstill is no part of it.
        let at = Instant::from_nanos(until.as_nanos().saturating_sub(1));
        let waiting = group.partitions.iter().filter(|name| Lag::in_partition(group, name).at(at) > 0);
        let allowed_by: Option<Vec<AllowedBy>> =
            waiting.map(|name| never_asked_for(group, name, at)).collect();
        allowed_by?.pop()
    }
}

/// Whether the last assignment by then holds the partition back for an owner that was replaced in that generation, or is older than
/// the partition and was only repeated for a member that replaced another.
fn never_asked_for(group: &Group<'_>, partition: &TopicPartition, at: Instant) -> Option<AllowedBy> {
    let instance = group.table.config.membership.as_ref()?.group_instance_id.as_ref()?;

    let by_then =
        || group.view.into_iter().flat_map(|view| &view.assignments).filter(move |one| one.at <= at);
    let last = by_then().next_back()?;
    let holds_back = |one: &&Assigned| {
        one.epoch == last.epoch && one.assignments.iter().all(|(_, share)| !share.contains(partition))
    };
    let first = by_then().rev().take_while(holds_back).last()?;

    let names = |one: &Assigned, id: &str| one.assignments.iter().any(|(named, _)| named == id);
    let is_new = group.cluster.added_partitions.get(partition).is_some_and(|added| *added < last.at)
        && group.knows_of(partition).is_some_and(|known| first.at < known);
    if is_new && first.assignments.iter().any(|(member, _)| !names(last, member)) {
        return Some(AllowedBy::new(
            Cause::setting("group.instance.id", instance),
            "The group's leader is a static member, and rejoined with a new member id after partitions were added. Kafka lets it skip the assignment (KIP-814), so the new partitions stay unassigned until the group changes again.",
        ));
    }
    let was_replaced = group.ownerships_of(partition).any(|(_, owner)| {
        owner.until.is_none_or(|until| first.at <= until)
            && names(first, &owner.member)
            && !names(last, &owner.member)
    });
    (group.is_cooperative() && was_replaced).then(|| {
        AllowedBy::all(
            vec![
                Cause::setting("group.instance.id", instance),
                Cause::setting("partition.assignment.strategy", "CooperativeStickyAssignor"),
            ],
            "A static member rejoined with a new member id between the two rounds of a cooperative rebalance. Kafka returns the stored assignment without a rebalance, so the partitions it had to revoke stay unassigned until the group changes again.",
        )
    })
}

#[cfg(test)]
mod tests {

    use tribunal_scenario::Guarantee;

    use crate::checker::group::sample::GroupSample;

    const ALLOWED: &str = "group.instance.id=till, partition.assignment.strategy=CooperativeStickyAssignor";
    const COOPERATIVE: &str = "CooperativeStickyAssignor";

    /// `a` has owned `orders/0` until then. An assignment of epoch 2 keeps one partition from everybody at 10 ms. At 20 ms `c`
    /// takes the place of `gone`, and the same is assigned in `epoch`.
    fn restart(assignor: &str, until: Option<u64>, kept: i32, gone: &str, epoch: i32) -> GroupSample {
        let config = format!(
            "\"group.instance.id\" = \"till\", \"partition.assignment.strategy\" = \
             \"org.apache.kafka.clients.consumer.{assignor}\", \"session.timeout.ms\""
        );
        let mut sample = GroupSample::with(&[("\"session.timeout.ms\"", config.as_str())]);
        let life = sample.life("billing-0", "a");
        sample.joined(1, "a", None);
        sample.joined(2, "b", None);
        sample.owns(life, 0, 1, (5, until));
        sample.assigned(10, 2, &[("a", &[1 - kept]), ("b", &[])]);
        sample.expelled(20, gone);
        sample.joined(20, "c", None);
        let [one, other] = ["a", "b"].map(|id| if id == gone { "c" } else { id });
        sample.assigned(20, epoch, &[(one, &[1 - kept]), (other, &[])]);
        sample
    }

    #[test]
    fn a_static_member_that_restarts_does_not_ask_for_the_second_round() {
        let verdict = |sample: GroupSample| sample.sample.judged(Guarantee::AssignmentComplete);
        assert_eq!(verdict(restart(COOPERATIVE, None, 0, "a", 2)), ALLOWED);
        assert_eq!(verdict(restart(COOPERATIVE, Some(11), 0, "a", 2)), ALLOWED, "its join was forgotten");
        assert_eq!(verdict(restart(COOPERATIVE, Some(9), 0, "a", 2)), "Broken", "it had been given up");
        assert_eq!(verdict(restart(COOPERATIVE, None, 1, "a", 2)), "Broken", "it owned another one");
        assert_eq!(verdict(restart(COOPERATIVE, None, 0, "b", 2)), "Broken", "the owner is still there");
        assert_eq!(verdict(restart(COOPERATIVE, None, 0, "a", 3)), "Broken", "there was a second round");
        assert_eq!(verdict(restart("RangeAssignor", None, 0, "a", 2)), "Broken", "it needs one round");
    }

    #[test]
    fn a_group_may_stand_still_only_where_nobody_got_the_partition() {
        let verdict = |kept: i32| {
            let mut sample = restart(COOPERATIVE, None, kept, "a", 2);
            sample.drop_timeouts();
            let run = &mut sample.sample;
            run.elect(1, 0, &[1, 2]);
            run.append(1, 0, 9, 0, true);
            run.high_watermark(1, 10);
            sample.committed(20, 0, 5, ("a", 1, 1));
            sample.sample.judged(Guarantee::GroupsProgress)
        };
        assert_eq!(verdict(0), ALLOWED);
        assert_eq!(verdict(1), "Broken", "the records wait in a partition that has an owner");
    }
}
