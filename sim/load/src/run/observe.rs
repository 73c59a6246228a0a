//! What goes on beside all phases: the view of the cluster, the lag of consumers, and the progress line.

use std::convert::Infallible;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::join3;
use tribunal_engine::client::NewTopic;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::message::{ConfigResourceType, MetadataResponse};
use tribunal_engine::time::Duration;

use super::{Director, QUESTION_MAX};
use crate::{faults, topics};

/// How often Metadata is requested, unless it is so large that it gets this time for each partition.
const POLL: Duration = Duration::from_millis(250);
const POLL_PER_PARTITION: Duration = Duration::from_micros(100);
const SECOND: Duration = Duration::from_secs(1);
/// The longest wait for an answer that the run can do without.
const PATIENCE: Duration = Duration::from_secs(10);

/// How far a run is.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// Which run: its variant, its seed or its rate. Empty if there is only one.
    pub run: String,
    /// What it is doing.
    pub phase: &'static str,
    /// The time since the start of the warm-up, and the planned time of the warm-up and the load, unless the user ends it.
    pub time: Option<(Duration, Option<Duration>)>,
    /// Records that were acknowledged, in total and in the last second.
    pub acked: (u64, u64),
    /// Sends that failed, or whose outcome is unknown.
    pub failed: u64,
    /// The highest produce latency of the last second.
    pub slowest: Duration,
    /// The largest lag of a consumer.
    pub lag: u64,
    /// So far.
    pub leader_changes: u64,
    /// The records that the final read has found.
    pub read: u64,
}

impl<P: Platform> Director<'_, P> {
    pub(super) async fn observe(&self) -> Infallible {
        let metadata = async {
            loop {
                self.refresh().await;
                let partitions = u32::try_from(self.view.borrow().partitions.len()).unwrap_or(u32::MAX);
                self.clock().sleep(POLL.max(POLL_PER_PARTITION * partitions)).await;
            }
        };
        join3(metadata, self.find_targets(), self.sample()).await.0
    }

    pub(super) async fn refresh(&self) {
        let workload = &self.setup.workload;
        let response =
            self.clock().timeout(PATIENCE, self.admin.describe(Some(workload.topics.clone()))).await;
        let Some(response) = response.ok().and_then(|outcome| outcome.ok()) else { return };
        self.view.borrow_mut().take(workload, &response, self.now());
        let deleted = self.find_deleted(&response).await;
        let mut view = self.view.borrow_mut();
        view.deleted = view.deleted.or(deleted.map(|topic| (topic, self.now())));
        for (topic, count) in self.board.partitions.iter().enumerate() {
            let last =
                view.partitions.range(..(topic + 1, 0)).next_back().filter(|(place, _)| place.0 == topic);
            count.fetch_max(last.map_or(0, |(place, _)| place.1 + 1), Relaxed);
        }
    }

    /// A topic that the response lacks, if it was deleted. A broker that lags behind lacks a new topic too, so the controller is asked
    /// whether the name is taken. It checks that before anything else about a new topic.
    async fn find_deleted(&self, response: &MetadataResponse) -> Option<usize> {
        let unknown =
            response.topics.iter().find(|topic| topic.error == ErrorCode::UnknownTopicOrPartition)?;
        let name = unknown.name.as_ref()?;
        let question = self.admin.validate_topics(vec![NewTopic::new(name.as_str(), 1, 1)]);
        let answer = self.clock().timeout(QUESTION_MAX, question).await.ok()?.ok()?.pop()?.error;
        let is_free = matches!(
            answer,
            ErrorCode::None | ErrorCode::PolicyViolation | ErrorCode::InvalidReplicationFactor
        );
        self.setup.workload.topics.iter().position(|own| is_free && own == name)
    }

    pub(super) async fn read_settings(&self) {
        let workload = &self.setup.workload;
        // A broker that has not heard of a new topic yet cannot describe it.
        for _ in 0..4 {
            let described = topics::responses(
                &self.admin,
                ConfigResourceType::Topic,
                workload.topics.iter().map(ToString::to_string),
            );
            let mut described = self.clock().timeout(PATIENCE, described).await.unwrap_or_default();
            let is_complete =
                described.values().filter(|one| !one.error.is_error()).count() == workload.topics.len();
            for (known, name) in self.settings.borrow_mut().iter_mut().zip(&workload.topics) {
                described.remove(name.as_str()).into_iter().for_each(|response| known.take(response));
            }
            if is_complete {
                return;
            }
            self.clock().sleep(POLL).await;
        }
    }

    /// Follows the controllers and coordinators that faults name.
    async fn find_targets(&self) {
        let workload = &self.setup.workload;
        let needs = faults::needs(&workload.plan).unwrap_or_default();
        while needs.quorum || !needs.coordinators.is_empty() {
            if let Some(response) = if needs.quorum { self.admin.describe_quorum().await.ok() } else { None }
                && let Some(quorum) = response.partitions.first().filter(|quorum| !quorum.error.is_error())
            {
                let mut view = self.view.borrow_mut();
                view.take_controller(quorum.current_leader.leader, self.now());
                view.voters = quorum.voters.iter().map(|voter| voter.replica).collect();
                view.voters.sort_unstable();
                view.controller_hosts
                    .extend(response.nodes.iter().map(|(id, endpoint)| (*id, endpoint.host.to_string())));
            }
            for table in
                workload.plan.consumers.iter().filter(|table| needs.coordinators.contains(&table.name))
            {
                let found =
                    self.admin.find_coordinator(&workload.group_id(table).unwrap_or_default()).await.ok();
                self.view.borrow_mut().coordinators.extend(found.map(|broker| (table.name.clone(), broker)));
            }
            self.clock().sleep(POLL).await;
        }
    }

    async fn sample(&self) {
        let (board, mut before) = (&self.board, (self.now(), 0));
        loop {
            self.clock().sleep(SECOND).await;
            let (now, acked, schedule) = (self.now(), board.total(|it| &it.acked), board.schedule.get());
            let mut lags = self.lags.borrow_mut();
            for (table, lags) in lags.iter_mut().enumerate().filter(|_| schedule.is_some()) {
                lags.push((now, board.lag(table)));
            }
            let (then, earlier) = std::mem::replace(&mut before, (now, acked));
            (self.setup.progress)(&Progress {
                run: String::new(),
                phase: self.phase.get(),
                time: schedule.map(|it| {
                    (now.since(it.origin), (!self.setup.is_watching).then(|| it.end.since(it.origin)))
                }),
                acked: (acked, ((acked - earlier) as f64 / now.since(then).as_secs_f64()) as u64),
                failed: board.total(|it| &it.failed),
                slowest: Duration::from_nanos(
                    board.status.iter().map(|it| it.slowest.swap(0, Relaxed)).max().unwrap_or(0),
                ),
                lag: lags.iter().filter_map(|lags| Some(lags.last()?.1)).max().unwrap_or(0),
                leader_changes: schedule.map_or(0, |it| {
                    self.view.borrow().elections.iter().filter(|one| one.at >= it.origin).count() as u64
                }),
                read: self.read.get(),
            });
        }
    }
}
