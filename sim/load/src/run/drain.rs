//! The phases after the load.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::message::Acks;
use tribunal_engine::time::Duration;

use super::{Director, TICK};
use crate::client::Command;
use crate::final_read::{FinalLog, Probes, Reader, probe};
use crate::workload::{Place, Role};

/// The time that members have to finish their work and leave their groups.
const LEAVE_MAX: Duration = Duration::from_secs(10);
/// Records with `acks=0` count as written when no more have come for so long.
const STRAGGLERS: Duration = Duration::from_secs(1);

fn is_producer(role: Role) -> bool {
    matches!(role, Role::Producer(_))
}

impl<P: Platform> Director<'_, P> {
    fn have_stopped(&self, has: fn(Role) -> bool) -> bool {
        !self.board.clients(has).any(|(_, status)| status.is_running.load(Relaxed))
    }

    /// Asks clients to stop, and ends those that have not in time.
    async fn end(&self, has: fn(Role) -> bool, limit: Duration) {
        if self.commands.borrow().is_empty() {
            return;
        }
        self.tell_all(has, &Command::Stop);
        self.wait(limit, || self.have_stopped(has)).await;
        self.board.clients(has).for_each(|(client, _)| self.commands.borrow_mut()[client] = None);
        self.wait(LEAVE_MAX, || self.have_stopped(has)).await;
    }

    pub(super) async fn end_clients(&self) {
        self.end(is_producer, Duration::ZERO).await;
        self.end(|role| !is_producer(role), LEAVE_MAX).await;
    }

    async fn probe(&self) -> Probes {
        let places: Vec<Place> = self.view.borrow().partitions.keys().copied().collect();
        probe(&self.kafka, &self.board, places.into_iter()).await
    }

    /// Waits for the producers and for the cluster, writes the probes, and waits until consumers have reached them.
    pub(super) async fn drain(&self) -> Probes {
        let (board, settle) = (&self.board, self.setup.workload.settle());
        self.end(is_producer, settle + self.setup.grace).await;
        // A broker that returns can still take records with it, and the next run needs it.
        self.refresh().await;
        self.phase.set("waiting for replicas");
        self.wait(settle, || self.view.borrow().is_complete()).await;
        self.phase.set("draining");
        let probes = self.probe().await;
        let has_caught_up = |table: usize| {
            let has_members = board
                .clients(|role| matches!(role, Role::Consumer(own, _) if own == table))
                .any(|(_, it)| it.is_running.load(Relaxed));
            let reading = board.reading(table);
            let is_reached = |place| match probes.get(&place) {
                // Consumers can take minutes to find a partition that was added, and an empty one has nothing for them.
                Some(Ok(probe @ 1..)) => {
                    reading.partitions.get(&place).is_some_and(|read| read.probed_to > *probe)
                }
                _ => true,
            };
            !has_members || reading.error.is_some() || board.places_of(table).all(is_reached)
        };
        let deadline = self.now().after(settle);
        while self.now() < deadline && !(0..board.workload.plan.consumers.len()).all(has_caught_up) {
            self.watch_backlog(self.now());
            self.clock().sleep(TICK).await;
        }
        probes
    }

    /// The offsets that groups have committed, the records of all partitions, and the last word on leaders and settings.
    pub(super) async fn read_everything(&self, probes: Probes) -> BTreeMap<Place, FinalLog> {
        let workload = &self.setup.workload;
        self.phase.set("final read");
        for (table, own) in workload.plan.consumers.iter().enumerate() {
            let Some(group) = workload.group_id(own) else { continue };
            let committed = self.admin.list_group_offsets(&group).await.into_result();
            let mut reading = self.board.reading(table);
            reading.are_commits_unknown = committed.is_err();
            let offsets = committed.into_iter().flatten();
            reading.committed = offsets
                .filter_map(|one| Some((workload.place_in_cluster(&one.partition)?, one.offset.0)))
                .collect();
        }
        let mut reader = Reader::new(&self.kafka, &self.board);
        reader.read_to(&probes, |records| self.read.set(records)).await;
        // Nothing says when a record with acks=0 has arrived, so a probe can overtake it.
        let mut before = None;
        while workload.plan.producers.iter().any(|table| table.config.acks == Acks::None)
            && reader.records < self.board.total(|it| &it.acked)
            && before.replace(reader.records) != Some(reader.records)
            && reader.logs.values().all(|log| log.unread.is_none())
        {
            self.clock().sleep(STRAGGLERS).await;
            reader.read_to(&self.probe().await, |records| self.read.set(records)).await;
        }
        self.refresh().await;
        self.read_settings().await;
        reader.logs
    }
}
