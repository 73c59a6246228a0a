//! A burst of decisions shares its writes and syncs.

use super::{Voters, led};
use crate::id::NodeId;
use crate::quorum::Quorum;
use crate::storage::DiskOp;
use crate::time::Duration;
use crate::variant::ProtocolVariant;

/// A leader that has appended a hundred batches, none of which its disk has taken yet.
fn after_a_burst() -> (Voters, NodeId) {
    let (mut voters, leader) = led(3, ProtocolVariant::default(), Voters::default_config());
    assert!((0..100).all(|_| voters.append(leader)));
    (voters, leader)
}

/// Lets the disk of one voter work until it has nothing to do; says what it changed.
fn changes(voters: &mut Voters, id: NodeId) -> Vec<&'static str> {
    let mut changes = Vec::new();
    while let Some((_, op)) = voters.voters[&id].ops.front() {
        changes.extend(match op {
            DiskOp::Append { .. } => Some("append"),
            DiskOp::Sync { .. } => Some("sync"),
            _ => None,
        });
        voters.perform(id);
    }
    changes
}

#[test]
fn the_leader_writes_a_burst_twice_and_a_follower_once() {
    let (mut voters, leader) = after_a_burst();
    let end = voters.quorum(leader).end_offset();
    assert_eq!(changes(&mut voters, leader), ["append", "sync", "append", "sync"]);
    assert_eq!(voters.quorum(leader).log.progress().durable(), end);

    let follower = voters.ids().into_iter().find(|id| *id != leader).expect("three voters");
    while voters.voters[&follower].ops.is_empty() {
        if !voters.deliver(0) && !voters.perform(leader) {
            voters.wait(Duration::from_secs(1));
        }
    }
    assert_eq!(changes(&mut voters, follower), ["append", "sync"]);
    assert_eq!(voters.quorum(follower).log.progress().durable(), end);
}

#[test]
fn a_leader_that_steps_down_writes_what_it_has_gathered() {
    let (mut voters, leader) = after_a_burst();
    let end = voters.quorum(leader).end_offset();
    voters.step(leader, Quorum::step_down);
    changes(&mut voters, leader);
    voters.lose_power(leader);
    voters.start(leader);
    assert_eq!(voters.quorum(leader).end_offset(), end);
}

#[test]
fn what_is_gathered_is_not_committed_while_the_disk_stands_still() {
    let (mut voters, leader) = after_a_burst();
    let committed = voters.quorum(leader).high_watermark();
    for _ in 0..100 {
        let others = voters.ids().into_iter().filter(|id| *id != leader);
        others.for_each(|id| drop(changes(&mut voters, id)));
        while voters.deliver(0) {}
        voters.wait(Duration::from_millis(10));
    }
    assert_eq!(voters.quorum(leader).high_watermark(), committed);
    voters.run(Duration::from_secs(1));
    assert_eq!(voters.quorum(leader).high_watermark(), committed.plus(100));
}
