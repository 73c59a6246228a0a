//! The rules of a migration that Kafka's recorded responses do not cover: timers, failures, settings and events.

use super::super::consumers::{beat, joining as new_protocol, owning};
use super::*;

const ALL: [i32; 6] = [0, 1, 2, 3, 4, 5];
const POLICY: &str = "group.consumer.migration.policy";

impl Bench {
    /// A stable classic group in generation 1, with one member that has this assignment.
    fn classic_owner(&mut self, instance: Option<&str>, assignment: Bytes) -> String {
        let ticket = self.send_join(3, &claiming("", instance, &[], -1));
        self.advance(FORMING);
        let id = self.joined(ticket).member_id;
        let ticket = self.send_sync(syncing(&id, 1, vec![(id.clone(), assignment)]));
        assert_eq!(self.synced(ticket).error, ErrorCode::None);
        id
    }

    /// A stable group in epoch 2. The classic member owns partitions 0 to 2, and the KIP-848 member `new` the others.
    fn mixed(&mut self) -> String {
        let id = self.classic_owner(None, assignment(&ALL));
        assert_eq!(self.told(&topics(), &new_protocol("new", None)), (2, Some(vec![])));
        assert_eq!(self.rejoin(&id, &[]), (2, vec![0, 1, 2]));
        assert_eq!(self.told(&topics(), &owning("new", 2, &[])), (2, Some(vec![3, 4, 5])));
        id
    }

    /// JoinGroup and SyncGroup in a KIP-848 group: the generation and the assignment.
    fn rejoin(&mut self, id: &str, owned: &[i32]) -> (i32, Vec<i32>) {
        let ticket = self.send_join(9, &claiming(id, None, owned, 1));
        let generation = self.joined(ticket).generation;
        let ticket = self.send_sync(syncing(id, generation, Vec::new()));
        let synced = self.synced(ticket);
        assert_eq!(synced.error, ErrorCode::None);
        (generation, indexes(&synced.assignment))
    }

    /// The events since the last call, without the group, and with `old` in place of a member's id.
    fn lines(&mut self, old: &str) -> Vec<String> {
        let line =
            |event: &Event| event.to_string().replace(" \"g\"", "").replace(old, "old").replace('"', "");
        self.take_events().iter().map(line).collect()
    }
}

#[test]
fn the_policy_decides_in_which_directions_a_group_is_converted() {
    for (policy, upgrades, downgrades) in
        [("BIDIRECTIONAL", true, true), ("upgrade", true, false), ("downgrade", false, true)]
    {
        let mut bench = Bench::migrating(&[(POLICY, policy)]);
        bench.classic_owner(None, assignment(&ALL));
        let expected = if upgrades { ErrorCode::None } else { ErrorCode::GroupIdNotFound };
        assert_eq!(bench.refused(&topics(), &new_protocol("new", None)), expected, "{policy}");

        let mut bench = Bench::migrating(&[(POLICY, policy)]);
        bench.told(&topics(), &new_protocol("new", None));
        let ticket = bench.send_join(3, &claiming("", None, &[], -1));
        assert_eq!(bench.joined(ticket).error, ErrorCode::None);
        bench.told(&topics(), &beat("new", -1));
        assert_eq!(bench.state().is_some(), downgrades, "{policy}");
    }
}

#[test]
fn a_group_is_not_converted_into_one_that_would_be_too_large() {
    let mut bench = Bench::migrating(&[("group.consumer.max.size", "1")]);
    let id = bench.classic_owner(None, assignment(&ALL));
    assert_eq!(bench.refused(&topics(), &new_protocol("new", None)), ErrorCode::GroupMaxSizeReached);
    assert_eq!((bench.state(), bench.heartbeat(&id, None, 1)), (Some(GroupState::Stable), ErrorCode::None));

    let mut bench = Bench::migrating(&[("group.max.size", "1")]);
    bench.mixed();
    bench.send_join(3, &claiming("", None, &[], -1));
    bench.told(&topics(), &beat("new", -1));
    assert_eq!(bench.state(), None);
}

#[test]
fn classic_members_that_remain_in_a_consumer_group_take_over_the_partitions() {
    let mut bench = Bench::migrating(&[(POLICY, "upgrade")]);
    let id = bench.mixed();
    bench.told(&topics(), &beat("new", -1));
    assert_eq!(bench.heartbeat(&id, None, 2), ErrorCode::RebalanceInProgress);
    assert_eq!(bench.rejoin(&id, &[]), (3, ALL.to_vec()));
    assert_eq!(bench.heartbeat(&id, None, 3), ErrorCode::None);
}

#[test]
fn a_partition_that_a_cooperative_member_is_revoking_is_not_given_away_by_an_upgrade() {
    let mut bench = Bench::migrating(&[]);
    let id = bench.classic_owner(None, assignment(&ALL));
    let ticket = bench.send_join(9, &claiming(&id, None, &ALL, 1));
    assert_eq!(bench.joined(ticket).generation, 2);
    bench.send_sync(syncing(&id, 2, vec![(id.clone(), assignment(&[0, 1, 2]))]));
    assert_eq!(bench.told(&topics(), &new_protocol("new", None)), (3, Some(vec![])));
    assert_eq!(bench.rejoin(&id, &[0, 1, 2]), (3, vec![0, 1, 2]));
    assert_eq!(bench.told(&topics(), &owning("new", 3, &[])), (3, Some(vec![3, 4, 5])));
}

#[test]
fn a_group_in_its_first_rebalance_is_converted_and_the_waiting_member_joins_again() {
    let mut bench = Bench::migrating(&[]);
    let (id, ticket) = bench.join_new();
    let (epoch, assigned) = bench.told(&topics(), &new_protocol("new", None));
    assert_eq!((epoch, assigned.map(|indexes| indexes.len())), (1, Some(3)));
    assert_eq!(bench.joined(ticket).error, ErrorCode::RebalanceInProgress);
    assert_eq!(bench.rejoin(&id, &[]).1.len(), 3);
}

#[test]
fn a_sync_from_before_the_upgrade_may_name_the_protocol_that_the_classic_group_selected() {
    let mut bench = Bench::migrating(&[]);
    let mut request = claiming("", None, &[], -1);
    bench.send_join(3, &request);
    request.protocols.insert(0, ("sticky".to_owned(), request.protocols[0].1.clone()));
    let ticket = bench.send_join(3, &request);
    bench.advance(FORMING);
    let id = bench.joined(ticket).member_id;
    bench.told(&topics(), &new_protocol("new", None));
    let ticket = bench.send_sync(syncing(&id, 1, Vec::new()));
    assert_eq!(bench.synced(ticket).error, ErrorCode::RebalanceInProgress);
}

#[test]
fn a_partition_that_a_leader_assigned_twice_gets_one_owner() {
    let mut bench = Bench::migrating(&[]);
    let tickets = [(); 2].map(|()| bench.send_join(3, &claiming("", None, &[], -1)));
    bench.advance(FORMING);
    let ids = tickets.map(|ticket| bench.joined(ticket).member_id);
    let twice = ids.iter().map(|id| (id.clone(), assignment(&[0, -1, 99]))).collect();
    bench.send_sync(syncing(&ids[0], 1, twice));
    bench.told(&topics(), &new_protocol("new", None));
    let group = bench.shard.consumer_group(GROUP).expect("converted");
    assert_eq!(ids.map(|id| group.current[&id].assigned.len()), [3, 0]);
}

#[test]
fn a_classic_member_is_removed_if_it_is_silent_does_not_join_or_does_not_sync() {
    for (heartbeats, joins, after, why) in [
        (false, false, SESSION, "session-timed-out"),
        (true, false, REBALANCE, "rebalance-timed-out"),
        (true, true, REBALANCE, "rebalance-timed-out"),
    ] {
        let mut bench = Bench::migrating(&[]);
        let id = bench.classic_owner(None, assignment(&ALL));
        bench.told(&topics(), &new_protocol("new", None));
        if joins {
            bench.send_join(9, &claiming(&id, None, &[], 1));
        }
        for _ in 0..after.as_secs() {
            assert!(bench.told.contains(&id), "{why} too early");
            bench.told(&topics(), &beat("new", 2));
            if heartbeats {
                bench.heartbeat(&id, None, if joins { 2 } else { 1 });
            }
            bench.advance(Duration::from_secs(1));
        }
        assert!(bench.lines(&id).contains(&format!("group-left old {why}")), "{why}");
        assert_eq!(bench.told(&topics(), &beat("new", 2)), (3, Some(ALL.to_vec())));
    }
}

#[test]
fn a_conversion_that_the_log_rejects_changes_nothing() {
    let mut bench = Bench::migrating(&[]);
    let id = bench.classic_owner(None, assignment(&ALL));
    bench.refuses = true;
    assert_eq!(bench.refused(&topics(), &new_protocol("new", None)), ErrorCode::CoordinatorNotAvailable);
    assert_eq!((bench.state(), bench.heartbeat(&id, None, 1)), (Some(GroupState::Stable), ErrorCode::None));

    let mut bench = Bench::migrating(&[]);
    let id = bench.mixed();
    bench.refuses = true;
    assert_eq!(bench.refused(&topics(), &beat("new", -1)), ErrorCode::CoordinatorNotAvailable);
    assert_eq!((bench.state(), bench.heartbeat(&id, None, 2)), (None, ErrorCode::None));
    assert!(bench.shard.successors.is_empty());
}

#[test]
fn a_new_coordinator_finishes_the_rebalance_of_a_downgraded_group() {
    let mut bench = Bench::migrating(&[]);
    let id = bench.mixed();
    bench.told(&topics(), &beat("new", -1));
    bench.take_events();
    bench.fail_over();
    assert_eq!(bench.lines(&id), ["group-converted epoch=2 to=classic", "group-loaded epoch=2 old"]);
    assert_eq!(bench.heartbeat(&id, None, 2), ErrorCode::RebalanceInProgress);
    let ticket = bench.send_join(9, &claiming(&id, None, &[], 2));
    let joined = bench.joined(ticket);
    assert_eq!((joined.generation, joined.leader), (3, id));
}

#[test]
fn a_static_member_changes_its_protocol_and_back_without_a_rebalance() {
    let mut bench = Bench::migrating(&[]);
    bench.classic_owner(Some("i"), assignment(&ALL));
    bench.take_events();
    assert_eq!(bench.told(&topics(), &new_protocol("new", Some("i"))), (1, Some(ALL.to_vec())));
    let ticket = bench.send_join(9, &claiming("", Some("i"), &[], -1));
    let joined = bench.joined(ticket);
    assert_eq!((joined.generation, bench.state()), (1, Some(GroupState::Stable)));
    let ticket = bench.send_sync(syncing(&joined.member_id, 1, Vec::new()));
    assert_eq!(indexes(&bench.synced(ticket).assignment), ALL);
    assert!(!bench.take_events().iter().any(|event| matches!(event, Event::GroupRebalanceBegan { .. })));
}

#[test]
fn the_events_of_a_downgraded_group_wait_until_the_conversion_is_committed() {
    let mut bench = Bench::migrating(&[]);
    let id = bench.mixed();
    bench.take_events();
    bench.commits = false;
    bench.consumer(&topics(), &beat("new", -1));
    bench.advance(SESSION);
    (0..4).for_each(|_| bench.fail_next(ErrorCode::RequestTimedOut));
    assert_eq!(bench.take_events(), []);
    bench.commit_next();
    let expected = [
        "group-left new left",
        "group-converted epoch=2 to=classic",
        "group-rebalance epoch=2 member-left",
        "group-left old session-timed-out",
        "group-stable epoch=3",
    ];
    assert_eq!(bench.lines(&id), expected);
}
