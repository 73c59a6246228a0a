//! After the load, a group that has failed over gets the time to process what its site has for it.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_scenario::plan::ConsumerPlan;

use super::account::Visit;
use super::compared::Logs;
use super::{CATCH_UP_MAX, SILENCE_MAX, Sites, moved};
use crate::evidence::history::{Move, RecordId};
use crate::run::fault::Schedule;
use crate::run::workload::Load;

const LOOK: Duration = Duration::from_secs(1);

/// A group in the site in which it ends.
struct Reader<'a> {
    moved: &'a Move,
    table: &'a ConsumerPlan,
    load: Load,
    /// The offset of the last record of the load in each of its partitions.
    last: BTreeMap<&'a TopicPartition, Offset>,
}

impl Sites<'_> {
    /// Until each has processed all records of the load that were read in `logs`, or gets no further.
    pub(super) fn work_off(&mut self, schedule: &Schedule, logs: &[Logs]) {
        let (plan, lost) = (self.plan, schedule.sites_lost());
        let loads = self.each(|run, _| run.site.load.clone());
        let last_moves: BTreeMap<_, _> = schedule.moves().iter().map(|(_, one)| (&one.table, one)).collect();
        let mut readers = Vec::new();
        for moved in last_moves.into_values() {
            let is_lost = lost.iter().any(|(name, ..)| *name == plan.sites.names[moved.to]);
            let Some(table) = plan.sites.group_in(&moved.table, moved.to).filter(|_| !is_lost) else {
                continue;
            };
            let guest =
                self.guests.iter().find(|(guest, _)| guest.table == moved.table && guest.to == moved.to);
            let load = guest.map_or(&loads[moved.to], |(_, load)| load).clone();
            let mut last = BTreeMap::new();
            for topic in &table.topics {
                let history = loads[plan.sites.lineage(moved.to, topic).site].history();
                let uncommitted = history.uncommitted();
                let is_due = |id: RecordId| !history.is_probe(id) && !uncommitted.contains_key(&id);
                let own = logs[moved.to].sends.iter().flatten().filter(|(name, _)| name.topic == *topic);
                last.extend(own.filter_map(|(name, log)| {
                    Some((name, *log.iter().rfind(|(_, id)| id.is_none_or(is_due))?.0))
                }));
            }
            readers.push(Reader { moved, table, load, last });
        }
        let (mut known, mut since) = (Vec::new(), self.run.cluster.now());
        let deadline = since.after(if plan.run.settle_stated { plan.run.settle } else { CATCH_UP_MAX });
        loop {
            let open: Vec<_> = readers.iter().flat_map(|reader| self.open(reader)).collect();
            let now = self.run.cluster.now();
            let is_done = open.is_empty() && !readers.iter().any(|it| it.load.counts().has_work_in_hand());
            if open != known {
                (known, since) = (open, now);
            }
            if is_done || deadline <= now || SILENCE_MAX <= now.since(since) {
                return;
            }
            self.run.cluster.run_while(now.after(LOOK).min(deadline), |_| true);
        }
    }

    /// The positions of a group in the partitions that it is not done with.
    fn open(&self, Reader { moved, table, load, last }: &Reader<'_>) -> Vec<Option<Offset>> {
        let (history, view) = (load.history(), self.run.cluster.of(moved.to).recorder().view());
        let group = table.group.as_ref().map_or("", |group| group.id.as_str());
        let lives =
            history.members.iter().filter(|life| life.group == group && moved.at <= life.began).collect();
        let committed = moved::committed(&view, group, &table.topics);
        let visit = Visit { site: moved.to, topics: &table.topics, lives, lost: None, committed };
        let positions = visit.positions();
        let all = last.iter().map(|(partition, last)| (positions.get(partition).copied(), *last));
        all.filter(|(position, last)| *position <= Some(*last)).map(|(position, _)| position).collect()
    }
}
