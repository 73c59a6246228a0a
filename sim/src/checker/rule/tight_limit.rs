//! A timeout or size that is too tight for a cluster's ordinary work allows what it holds up, and nothing else.

use std::collections::BTreeMap;

use tribunal_results::Cause;
use tribunal_scenario::plan::{Reached, Stops, TightLimit};

use super::AllowedBy;
use crate::checker::FinishedRun;
use crate::evidence::history::Send;

impl FinishedRun<'_> {
    /// What allows that the cluster gets nowhere, or the clients of a table.
    pub(in crate::checker) fn stopped_by_a_limit(&self, table: Option<&str>) -> Option<AllowedBy> {
        self.stopped_by(table, |_| true)
    }

    /// The same by some limits only.
    pub(in crate::checker) fn stopped_by(
        &self,
        table: Option<&str>,
        counts: impl Fn(&TightLimit<'_>) -> bool,
    ) -> Option<AllowedBy> {
        let stops = |limit: &TightLimit<'_>| match limit.stops {
            Stops::Cluster => limit.reached == Reached::Always,
            Stops::Table(name) => table == Some(name) && self.has_reached(name, limit.reached),
        };
        // The run does not show which of several it was.
        let limits = self.plan.tight_limits().into_iter().filter(|limit| counts(limit) && stops(limit));
        let limits: BTreeMap<Cause, String> =
            limits.map(|limit| (Cause::setting(limit.name, limit.value), limit.why)).collect();
        let (settings, reasons): (Vec<Cause>, Vec<String>) = limits.into_iter().unzip();
        let sentence = format!("This is too small: {}.", reasons.join("; "));
        (!settings.is_empty()).then(|| AllowedBy::all(settings, sentence))
    }

    fn has_reached(&self, table: &str, reached: Reached) -> bool {
        let bytes = |send: &Send| self.history.bytes_of(self.plan, send);
        let clients =
            (0..).zip(&self.history.sends).filter_map(|(index, sends)| Some((self.producer(index)?, sends)));
        match reached {
            Reached::Always => true,
            Reached::Elsewhere => false,
            Reached::ByBacklog(most) => {
                clients.filter(|(writer, _)| writer.name == table).any(|(_, sends)| {
                    sends.iter().filter(|send| send.acknowledged().is_none()).map(bytes).sum::<u64>() > most
                })
            }
            Reached::ByBatch(most) => {
                let is_read = |topic| {
                    self.plan.consumers.iter().any(|it| it.name == table && it.topics.contains(topic))
                };
                let sends = clients.filter(|(writer, _)| is_read(writer.topic)).flat_map(|(_, sends)| sends);
                let logs = self.view.partitions.iter().filter(|(name, _)| is_read(&name.topic));
                let batches = logs
                    .flat_map(|(_, log)| &log.appends)
                    .map(|it| it.batch.last.next().since(it.batch.base));
                let records = batches.max().map_or(0, i64::unsigned_abs);
                records * sends.map(bytes).max().unwrap_or(0) > most
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_engine::message::Acks;

    use crate::checker::sample::Sample;

    #[test]
    fn a_timeout_below_the_round_trip_explains_a_cluster_that_does_not_work() {
        let mut sample = Sample::new();
        let linger = sample.plan.cluster.config.quorum.append_linger;
        let round_trip = sample.plan.cluster.slowest_latency().at(0.9) * 2;
        // The answer waits for the other controllers, too.
        let answered = round_trip * 3 + linger + Duration::from_millis(10);
        for (timeout, is_allowed) in [(round_trip + linger, true), (answered, false)] {
            sample.plan.cluster.config.controller_quorum_request_timeout = timeout;
            assert_eq!(sample.finished().stopped_by_a_limit(None).is_some(), is_allowed);
        }
    }

    #[test]
    fn a_size_explains_nothing_that_never_came_near_it() {
        let mut sample = Sample::new();
        sample.plan.cluster.config.socket_request_max_bytes = 100_000;
        sample.plan.producers[0].value_size.max = 200_000;
        let name = sample.plan.producers[0].name.clone();
        let producer = sample.producer(Acks::All);
        sample.unknown(producer);
        assert_eq!(sample.finished().stopped_by_a_limit(Some(&name)), None);
        sample.history.sends[0][0].size = 200_000;
        assert!(sample.finished().stopped_by_a_limit(Some(&name)).is_some());
    }

    #[test]
    fn the_timeout_of_one_client_explains_nothing_of_the_others() {
        let mut sample = Sample::new();
        sample.plan.producers[0].config.request_timeout = Duration::from_millis(1);
        let name = sample.plan.producers[0].name.clone();
        let setting =
            |table| sample.finished().stopped_by_a_limit(table).map(|allowed_by| allowed_by.listed());
        assert_eq!(setting(Some(&name)).as_deref(), Some("request.timeout.ms=1"));
        assert_eq!((setting(Some("another")), setting(None)), (None, None));
    }
}
