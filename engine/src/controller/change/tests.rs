//! The rules of a partition's changes, one a test.

use uuid::Uuid;

use super::*;
use crate::offset::Offset;

const TOPIC: TopicId = TopicId(Uuid::nil());
const INDEX: PartitionIndex = PartitionIndex(0);

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Replicas 1, 2, 3 with this ISR and leader.
fn partition(isr: &[i32], leader: Option<i32>) -> PartitionImage {
    PartitionImage::new(nodes(&[1, 2, 3]), nodes(isr), leader.map(NodeId))
}

/// What becomes of `before`, with `min.insync.replicas` 2, when only `alive` may lead.
fn after(
    before: &PartitionImage,
    alive: &[i32],
    change: impl FnOnce(ChangeBuilder<'_>) -> ChangeBuilder<'_>,
) -> Option<PartitionImage> {
    let acceptable = |broker: NodeId| alive.contains(&broker.0);
    let builder = ChangeBuilder::new(TOPIC, INDEX, before, &acceptable).rules(2, true);
    change(builder).build().map(|change| before.merged(&change))
}

#[test]
fn a_leader_that_may_stay_stays() {
    let before = partition(&[1, 2, 3], Some(2));
    assert_eq!(after(&before, &[1, 2, 3], |builder| builder), None);
    let shrunk = after(&before, &[1, 2, 3], |builder| builder.without(&[NodeId(3)])).expect("a change");
    assert_eq!((shrunk.leader, shrunk.leader_epoch), (Some(NodeId(2)), before.leader_epoch));
    assert_eq!(shrunk.isr, nodes(&[1, 2]));
}

#[test]
fn a_lost_leader_is_followed_by_the_first_replica_in_sync_in_a_new_epoch() {
    let before = partition(&[1, 2, 3], Some(1));
    let changed = after(&before, &[2, 3], |builder| builder.without(&[NodeId(1)])).expect("a change");
    assert_eq!((changed.leader, changed.leader_epoch), (Some(NodeId(2)), before.leader_epoch.next()));
    assert_eq!(changed.partition_epoch, before.partition_epoch.next());
}

#[test]
fn who_leaves_an_isr_below_the_minimum_is_eligible_until_the_isr_is_large_enough() {
    let before = partition(&[1, 2], Some(1));
    let below = after(&before, &[1], |builder| builder.without(&[NodeId(2)])).expect("a change");
    assert_eq!((&below.isr, &below.elr), (&nodes(&[1]), &nodes(&[2])));
    let again = after(&below, &[1, 3], |builder| builder.isr(nodes(&[1, 3]))).expect("a change");
    assert_eq!((&again.isr, &again.elr), (&nodes(&[1, 3]), &nodes(&[])));
}

#[test]
fn the_last_member_leaves_too_and_the_last_leader_is_remembered() {
    let mut before = partition(&[3], Some(3));
    before.elr = nodes(&[2]);
    let changed = after(&before, &[], |builder| builder.without(&[NodeId(3)])).expect("a change");
    assert_eq!((changed.leader, &changed.isr), (None, &nodes(&[])));
    assert_eq!((&changed.elr, &changed.last_known_elr), (&nodes(&[2, 3]), &nodes(&[3])));
}

#[test]
fn an_eligible_replica_that_is_elected_is_in_sync_and_no_unclean_leader() {
    let mut before = partition(&[], None);
    (before.elr, before.last_known_elr) = (nodes(&[2, 3]), nodes(&[3]));
    let changed = after(&before, &[2], |builder| builder).expect("a change");
    assert_eq!((changed.leader, changed.recovering), (Some(NodeId(2)), false));
    assert_eq!((&changed.isr, &changed.elr), (&nodes(&[2]), &nodes(&[3])));
    assert_eq!(changed.last_known_elr, nodes(&[]));
}

/// Brokers that are fenced in one step all become eligible, also where one is enough to commit.
#[test]
fn nobody_else_stays_eligible_beside_a_leader_that_commits_alone() {
    let before = PartitionImage { elr: nodes(&[1, 2]), ..partition(&[], None) };
    let eligible = |least| after(&before, &[2], |builder| builder.rules(least, true)).expect("a change").elr;
    assert_eq!((eligible(1), eligible(2)), (nodes(&[]), nodes(&[1])));
}

#[test]
fn who_stopped_uncleanly_is_eligible_no_more() {
    let mut before = partition(&[], None);
    (before.elr, before.last_known_elr) = (nodes(&[2, 3]), nodes(&[3]));
    let changed = after(&before, &[], |builder| builder.without(&[NodeId(3)]).stopped_uncleanly(NodeId(3)));
    let changed = changed.expect("a change");
    assert_eq!((changed.leader, &changed.elr), (None, &nodes(&[2])));
}

#[test]
fn the_last_known_leader_leads_only_when_nobody_is_eligible_and_only_alive() {
    let mut before = partition(&[], None);
    before.last_known_elr = nodes(&[3]);
    assert_eq!(after(&before, &[1, 2], |builder| builder), None);
    let changed = after(&before, &[1, 2, 3], |builder| builder).expect("a change");
    assert_eq!((changed.leader, &changed.isr), (Some(NodeId(3)), &nodes(&[3])));
    assert!(changed.recovering);
}

#[test]
fn without_eligible_leaders_the_last_member_of_an_isr_stays_in_it() {
    let before = partition(&[3], Some(3));
    let acceptable = |broker: NodeId| broker != NodeId(3);
    let builder =
        ChangeBuilder::new(TOPIC, INDEX, &before, &acceptable).rules(2, false).without(&[NodeId(3)]);
    let changed = before.merged(&builder.build().expect("a change"));
    assert_eq!((changed.leader, &changed.isr, &changed.elr), (None, &nodes(&[3]), &nodes(&[])));
}

#[test]
fn only_an_unclean_election_takes_a_replica_that_is_neither_in_sync_nor_eligible() {
    let before = partition(&[3], Some(3));
    let changed = after(&before, &[1, 2], |builder| builder.without(&[NodeId(3)])).expect("a change");
    assert_eq!(changed.leader, None);
    let changed =
        after(&before, &[1, 2], |builder| builder.without(&[NodeId(3)]).election(Election::Unclean));
    let changed = changed.expect("a change");
    assert_eq!((changed.leader, &changed.isr, &changed.elr), (Some(NodeId(1)), &nodes(&[1]), &nodes(&[])));
    assert!(changed.recovering);
}

#[test]
fn the_preferred_replica_takes_over_if_it_is_in_sync() {
    let before = partition(&[1, 2], Some(2));
    let changed = after(&before, &[1, 2], |builder| builder.election(Election::Preferred));
    assert_eq!(changed.expect("a change").leader, Some(NodeId(1)));
    let lagging = partition(&[2, 3], Some(2));
    assert_eq!(after(&lagging, &[1, 2, 3], |builder| builder.election(Election::Preferred)), None);
}

#[test]
fn a_reassignment_is_complete_when_what_it_adds_is_in_sync_and_raises_the_leader_epoch() {
    let mut before = partition(&[1, 2, 3], Some(1));
    before.replicas = nodes(&[1, 2, 4, 3]);
    (before.adding, before.removing) = (nodes(&[4]), nodes(&[3]));
    assert_eq!(after(&before, &[1, 2, 3, 4], |builder| builder), None);
    let changed =
        after(&before, &[1, 2, 3, 4], |builder| builder.isr(nodes(&[1, 2, 3, 4]))).expect("a change");
    assert_eq!((&changed.replicas, &changed.isr), (&nodes(&[1, 2, 4]), &nodes(&[1, 2, 4])));
    assert!(!changed.is_reassigning());
    assert_eq!((changed.leader, changed.leader_epoch), (Some(NodeId(1)), before.leader_epoch.next()));
}

#[test]
fn a_reassignment_waits_for_enough_of_its_final_replicas() {
    let mut before = partition(&[1, 2], Some(1));
    before.replicas = nodes(&[4, 5, 1, 2]);
    (before.adding, before.removing) = (nodes(&[]), nodes(&[1, 2]));
    before.isr = nodes(&[1, 2, 4]);
    assert_eq!(after(&before, &[1, 2, 4, 5], |builder| builder), None);
    let changed = after(&before, &[1, 2, 4, 5], |builder| builder.isr(nodes(&[1, 4, 5]))).expect("a change");
    assert_eq!((&changed.replicas, changed.leader), (&nodes(&[4, 5]), Some(NodeId(4))));
}

#[test]
fn a_reassignment_to_fewer_replicas_waits_for_all_of_them() {
    let mut before = partition(&[1, 2, 4], Some(1));
    (before.replicas, before.removing) = (nodes(&[1, 2, 3, 4]), nodes(&[4]));
    assert_eq!(after(&before, &[1, 2, 4], |builder| builder), None);
    let changed =
        after(&before, &[1, 2, 3, 4], |builder| builder.isr(nodes(&[1, 2, 3, 4]))).expect("a change");
    assert_eq!(changed.replicas, nodes(&[1, 2, 3]));
}

#[test]
fn a_replica_is_replaced_although_too_few_are_in_sync_afterwards() {
    let mut before = partition(&[1], Some(1));
    before.replicas = nodes(&[3, 2, 1]);
    (before.adding, before.removing) = (nodes(&[3]), nodes(&[1]));
    let changed = after(&before, &[1, 3], |builder| builder.isr(nodes(&[1, 3]))).expect("a change");
    assert_eq!((&changed.replicas, &changed.isr), (&nodes(&[3, 2]), &nodes(&[3])));
    assert_eq!(changed.leader, Some(NodeId(3)));
}

/// Latest epoch and end of a log.
type Log = (i32, i64);

/// In place of the epoch of what a log was: it lacks its start, and that is where it ends.
const WITHOUT_START: i32 = -2;

/// A partition whose replicas in sync, `suspects`, all stopped uncleanly, with the logs that brokers tell of, and what
/// those were when they were closed in order, if they are shorter now.
fn longest_of(suspects: &[i32], logs: &[(i32, Log, Option<Log>)]) -> Option<NodeId> {
    longest_with_old(&[], suspects, logs)
}

/// The same when the disks of some brokers are old copies.
fn longest_with_old(old: &[i32], suspects: &[i32], logs: &[(i32, Log, Option<Log>)]) -> Option<NodeId> {
    let old: BTreeSet<NodeId> = nodes(old).into_iter().collect();
    let mut before = partition(&[], None);
    before.last_known_elr = nodes(suspects);
    let reach = |(epoch, end): Log| Reach { last_epoch: LeaderEpoch(epoch), end: Offset(end) };
    let told = logs.iter().map(|(broker, log, had)| {
        let Reach { last_epoch, end } = reach(*log);
        let (topic, leader_epoch) = (TOPIC, before.leader_epoch);
        let (had, end_without_start) = match *had {
            Some((WITHOUT_START, end)) => (None, Some(Offset(end))),
            had => (had.map(reach), None),
        };
        (
            NodeId(*broker),
            LogEnd { topic, partition: INDEX, leader_epoch, last_epoch, end, had, end_without_start },
        )
    });
    let told: BTreeMap<NodeId, LogEnd> = told.collect();
    let alive: Vec<i32> = logs.iter().map(|(broker, ..)| *broker).collect();
    after(&before, &alive, |builder| builder.longest_log_leads(told, BTreeSet::new()).old_disks(old))?.leader
}

#[test]
fn a_copy_that_goes_as_far_as_a_lost_log_went_leads() {
    let lost = |others: (i32, i64)| longest_of(&[3], &[(1, others, None), (3, (-1, 0), Some((4, 90)))]);
    assert_eq!(lost((4, 90)), Some(NodeId(1)));
    assert_eq!(lost((4, 89)), None, "a record is missing");
    assert_eq!(lost((3, 95)), None, "these are of a leader that lost");
    assert_eq!(lost((-1, 90)), Some(NodeId(1)), "retention has emptied it");
    assert_eq!(lost((-1, 89)), None, "of all but a record that it never had");
}

#[test]
fn a_lost_log_without_an_epoch_proves_no_other_whole() {
    let logs = [(1, (-1, 0), Some((-1, 50))), (2, (-1, 0), Some((5, 50))), (3, (0, 55), None)];
    assert_eq!(longest_of(&[1, 2], &logs), None, "the tail of broker 3 was never committed");
}

#[test]
fn a_log_that_is_known_to_be_cut_does_not_lead_over_a_longer_copy() {
    let cut = (3, (4, 50), Some((4, 90)));
    assert_eq!(longest_of(&[3], &[(1, (4, 70), None), cut]), None, "nobody has all, an operator decides");
    assert_eq!(longest_of(&[3], &[(1, (4, 90), None), cut]), Some(NodeId(1)));
}

#[test]
fn an_old_copy_does_not_lead_over_a_longer_log() {
    let logs = |last: Log| [(1, (4, 90), None), (2, (4, 80), None), (3, last, None)];
    assert_eq!(longest_with_old(&[3], &[3], &logs((4, 50))), None, "an operator decides");
    assert_eq!(longest_with_old(&[3], &[3], &logs((4, 90))), Some(NodeId(3)));
}

#[test]
fn the_only_one_that_was_in_sync_may_have_been_cut_and_does_not_lead_over_a_longer_log() {
    assert_eq!(longest_of(&[2], &[(1, (4, 95), None), (2, (4, 90), None)]), Some(NodeId(1)));
    assert_eq!(longest_of(&[2], &[(1, (4, 95), None), (2, (5, 90), None)]), Some(NodeId(2)));
}

#[test]
fn a_log_that_retention_has_emptied_is_longer_than_those_that_end_before_it() {
    let logs = |first: Log| [(1, first, None), (2, (-1, 23), None)];
    assert_eq!(longest_of(&[1, 2], &logs((4, 14))), Some(NodeId(2)));
    assert_eq!(longest_of(&[1, 2], &logs((4, 30))), Some(NodeId(1)));
    assert_eq!(longest_of(&[2], &logs((4, 14))), Some(NodeId(2)));
    assert_eq!(longest_of(&[2], &logs((4, 23))), Some(NodeId(2)));
}

/// The old leader was counted out first, with records that nobody else had: they were never committed.
#[test]
fn the_tail_of_a_former_leader_is_given_up_if_two_were_in_sync() {
    let of_three = [(1, (4, 95), None), (2, (4, 90), None), (3, (4, 88), None)];
    assert_eq!(longest_of(&[2, 3], &of_three), Some(NodeId(2)));
}

#[test]
fn logs_that_have_lost_committed_records_wait_for_every_replica_and_the_longest_leads() {
    let short = |broker| (broker, (4, 20), Some((i32::MAX, i64::MAX)));
    assert_eq!(longest_of(&[2, 3], &[short(2), short(3)]), None, "broker 1 may come back");
    assert_eq!(longest_of(&[2, 3], &[(1, (4, 90), None), short(2), short(3)]), Some(NodeId(1)));
    assert_eq!(longest_of(&[2, 3], &[(1, (4, 10), None), short(2), short(3)]), Some(NodeId(2)));
    assert_eq!(longest_of(&[2, 3], &[short(2), (3, (4, 90), None)]), Some(NodeId(3)), "one is whole");
    let without_start = |end| [(1, (-1, 0), Some((WITHOUT_START, end))), short(2), short(3)];
    assert_eq!(longest_of(&[1, 2, 3], &without_start(40)), None, "an operator decides");
    assert_eq!(longest_of(&[1, 2, 3], &without_start(20)), Some(NodeId(2)));
}

#[test]
fn of_logs_that_all_lack_their_start_the_longest_leads() {
    let without_start = |broker, end| (broker, (-1, 0), Some((WITHOUT_START, end)));
    let logs = [without_start(1, 78), without_start(2, 85), without_start(3, 80)];
    assert_eq!(longest_of(&[1, 2, 3], &logs), Some(NodeId(2)));
    let beside_an_empty_one = [(1, (-1, 0), None), without_start(2, 85)];
    assert_eq!(longest_of(&[1, 2], &beside_an_empty_one), Some(NodeId(2)));
}

#[test]
fn an_empty_log_that_was_alone_in_sync_leads_only_if_every_replica_has_nothing() {
    let (nothing, some): (Log, Log) = ((-1, 0), (4, 90));
    let logs = |second: Log| [(1, nothing, None), (2, second, None), (3, nothing, None)];
    assert_eq!(
        longest_of(&[3], &[(1, nothing, None), (3, nothing, None)]),
        None,
        "broker 2 may have records"
    );
    assert_eq!(longest_of(&[3], &logs(nothing)), Some(NodeId(3)));
    assert_eq!(longest_of(&[3], &logs(some)), None, "an operator decides");
    // Two that were in sync have nothing: then nothing was ever committed.
    assert_eq!(longest_of(&[1, 3], &[(1, nothing, None), (3, nothing, None)]), Some(NodeId(1)));
}

#[test]
fn logs_that_are_empty_on_new_disks_do_not_say_that_nothing_was_written() {
    let nothing: Log = (-1, 0);
    let gone = Some((i32::MAX, i64::MAX));
    assert_eq!(longest_of(&[3], &[(3, nothing, gone)]), None, "the others do not run");
    assert_eq!(longest_of(&[1, 3], &[(1, nothing, gone), (3, nothing, gone)]), None);
    // A replica that has its disk has nothing, either.
    assert_eq!(
        longest_of(&[3], &[(1, nothing, None), (2, nothing, None), (3, nothing, gone)]),
        Some(NodeId(3))
    );
    assert_eq!(longest_of(&[1, 3], &[(1, nothing, None), (3, nothing, gone)]), Some(NodeId(1)));
}

/// The only one that was in sync has lost its disk, and another is known to have all that it had.
#[test]
fn a_log_that_is_known_to_be_whole_leads() {
    let empty = (3, (-1, 0), None);
    assert_eq!(longest_of(&[3], &[(1, (4, 90), None), (2, (4, 80), None), empty]), None, "nobody knows");
    assert_eq!(longest_of(&[3], &[(1, (4, 90), Some((4, 90))), (2, (4, 80), None), empty]), Some(NodeId(1)));
}
