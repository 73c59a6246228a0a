//! The controller: who is alive, who leads, which ISR counts.
//!
//! Decide, then replay. A handler reads the image and returns a [`Decision`]: records and a reply. The records go
//! into the metadata log and through [`MetadataImage::replay`], the only mutator; the reply is parked until the
//! records are committed. What is not in the log is soft: when a broker was last heard of.
//!
//! Sources: KIP-500, KIP-631, KIP-497 (AlterPartition), KIP-903 (broker epochs in the ISR); Kafka's
//! `ReplicationControlManager`, `ClusterControlManager`, `PartitionChangeBuilder`.
//!
//! Not here: the quorum's elections ([`crate::quorum`]).

mod admission;
mod alter_partition;
mod awaited;
mod balance;
mod brokers;
mod change;
mod configs;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod describe_cluster;
mod elect_leaders;
mod election;
mod features;
mod log_ends;
mod metrics;
mod own_settings;
mod placement;
mod producer_ids;
mod quotas;
mod reassign;
mod standby;
mod voters;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};

use crate::access::{acls, agreement, credentials, out_of_turn};
use crate::config::{BrokerConfig, Properties, TopicConfig};
use crate::epoch::{BrokerEpoch, LeaderEpoch};
use crate::error::ErrorCode;
use crate::event::{ElectionReason, Event};
use crate::id::{DirectoryId, Endpoint, NodeId, TopicPartition};
use crate::machine::{Effect, Effects, Input, Machine, RequestContext, Wakeup};
use crate::message::{Listener, Request, Response, ScramCredentials, refusal};
use crate::metadata::described::Described;
use crate::metadata::{MetadataImage, MetadataRecord, PartitionChange, PartitionImage, Unfit};
use crate::offset::Offset;
use crate::quorum::{Committed, Quorum, QuorumError, QuorumSettings};
use crate::rng::Rng;
use crate::time::{Instant, Now};
use crate::variant::{LoadingBug, ProtocolVariant};
use crate::wire::{Reached, api_versions};

/// Why a part of a request is refused: the code and a sentence for a person.
type Refusal = (ErrorCode, String);

/// Most partitions one request may create (Kafka's `MAX_PARTITIONS_PER_BATCH`).
const PARTITIONS_MAX: usize = 10_000;

/// What a handler wants: records to commit, and the reply once they are.
#[derive(Clone, PartialEq, Debug)]
struct Decision {
    records: Vec<MetadataRecord>,
    response: Response,
}

impl Decision {
    /// A reply that needs nothing to be committed.
    fn reply(response: impl Into<Response>) -> Decision {
        Decision { records: Vec::new(), response: response.into() }
    }
}

impl<R: Into<Response>> From<(Vec<MetadataRecord>, R)> for Decision {
    fn from((records, response): (Vec<MetadataRecord>, R)) -> Decision {
        Decision { records, response: response.into() }
    }
}

/// A reply that waits for the high watermark to reach `needs`.
#[derive(Debug)]
struct Parked {
    needs: Offset,
    context: RequestContext,
    response: Response,
}

/// What a controller is born with.
#[derive(Clone, Debug)]
pub struct ControllerSettings {
    /// Its `node.id`.
    pub node: NodeId,
    /// The cluster's id.
    pub cluster_id: String,
    /// `server.properties`.
    pub config: BrokerConfig,
    /// Every voter of the quorum, this one too, and where it listens.
    pub voters: BTreeMap<NodeId, Endpoint>,
    /// The id of its log directory.
    pub directory: DirectoryId,
    /// The directories of all voters when the cluster was formatted; empty if nobody has said so.
    pub directories: BTreeMap<NodeId, DirectoryId>,
    /// The protocol's knobs.
    pub variant: ProtocolVariant,
    /// For topic ids, placement and election timeouts.
    pub rng: Rng,
}

impl ControllerSettings {
    /// What its voter is born with.
    #[must_use]
    pub fn quorum(&self) -> QuorumSettings {
        QuorumSettings {
            node: self.node,
            cluster_id: self.cluster_id.clone(),
            voters: self.voters.clone(),
            directory: self.directory,
            directories: self.directories.clone(),
            config: self.config.quorum,
            variant: self.variant,
            rng: self.rng.fork("quorum"),
        }
    }
}

/// One controller of a cluster. It decides while its voter leads the quorum, and follows otherwise.
#[derive(Debug)]
pub struct Controller {
    settings: ControllerSettings,
    quorum: Quorum,
    /// What the committed records add up to.
    committed: MetadataImage,
    /// While it decides: what all records add up to, those too that are not committed yet. Given up when the
    /// leadership is lost, and taken from `committed` when it is won.
    image: MetadataImage,
    /// The epoch it decides in.
    active: Option<LeaderEpoch>,
    /// What is known of each broker besides its registration.
    contacts: BTreeMap<NodeId, brokers::Contact>,
    log_ends: log_ends::LogEnds,
    awaited: awaited::Awaited,
    parked: VecDeque<Parked>,
    /// When the balance of leaderships is checked next.
    balance_at: Option<Instant>,
    /// When the sessions of brokers are looked at next.
    sessions_at: Instant,
    /// When the partitions without a leader are looked at next.
    unclean_at: Instant,
    /// What topics have under these settings of the cluster and of this node, as it was worked out last.
    topic_defaults: RefCell<Option<(Vec<Properties>, TopicConfig)>>,
    /// Unclean elections that were committed while it was active.
    unclean_elections: Cell<u64>,
    /// It has had all committed records since its start, and so knows the ACLs.
    has_metadata: bool,
    started: bool,
    stopping: bool,
    /// The committed record that cannot be applied, and why.
    unfit: Option<(Offset, Unfit)>,
}

impl Controller {
    /// A controller over the voter it recovered. Starts with its first step.
    #[must_use]
    pub fn new(settings: ControllerSettings, quorum: Quorum) -> Controller {
        Controller {
            settings,
            quorum,
            committed: MetadataImage::default(),
            image: MetadataImage::default(),
            active: None,
            contacts: BTreeMap::new(),
            log_ends: log_ends::LogEnds::default(),
            awaited: awaited::Awaited::default(),
            parked: VecDeque::new(),
            balance_at: None,
            sessions_at: Instant::START,
            unclean_at: Instant::START,
            topic_defaults: RefCell::default(),
            unclean_elections: Cell::new(0),
            has_metadata: false,
            started: false,
            stopping: false,
            unfit: None,
        }
    }

    /// The metadata as this controller holds it; while it decides, with records that are not committed yet.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        if self.active.is_some() { &self.image } else { &self.committed }
    }

    /// The committed metadata, and the end of the log that it stands for.
    #[must_use]
    pub fn committed(&self) -> (&MetadataImage, Offset) {
        (&self.committed, self.quorum.applied())
    }

    /// Its voter.
    #[must_use]
    pub fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    /// Why it has stopped by itself: its disk failed, its log holds what cannot be applied, or its leader lacks what is committed.
    #[must_use]
    pub fn failure(&self) -> Option<QuorumError> {
        let unfit = self.unfit.clone();
        let unfit = unfit.map(|(offset, reason)| self.quorum.unfit(offset, reason));
        self.quorum.failure().map(QuorumError::Disk).or(unfit).or_else(|| self.quorum.lost_by_leader())
    }

    fn has_failed(&self) -> bool {
        self.quorum.failure().is_some() || self.unfit.is_some() || self.quorum.lost_by_leader().is_some()
    }

    fn on_request(&mut self, now: Now, context: RequestContext, request: Request, effects: &mut Effects) {
        let request = match request {
            Request::ApiVersions(request) => {
                let reached = Reached {
                    listener: Listener::Controller,
                    has_security: self.settings.config.access.is_some(),
                    node: self.settings.node,
                    cluster_id: &self.settings.cluster_id,
                    metadata: self.quorum.high_watermark(),
                    level: &|name| self.image().feature_level_under(self.settings.variant, name),
                };
                let mut response = api_versions(context.api_version, &request, reached);
                let name = || format!("controller-{}", self.settings.node);
                response.agreement =
                    agreement::answer(&self.settings.config, name, &request.introduction, effects);
                return effects.respond(&context, response.into());
            }
            Request::DescribeCluster(request) => {
                return effects.respond(&context, self.describe_cluster(&request).into());
            }
            Request::DescribeConfigs(request) => {
                let (node, mut file) = (self.settings.node, self.settings.config.given.clone());
                file.extend(self.settings.config.of_process.clone());
                file.insert("node.id".to_owned(), node.to_string());
                let described = Described { node, image: &self.committed, file };
                return effects.respond(&context, described.describe(&request).into());
            }
            Request::DescribeAcls(request) => {
                let described = acls::describe(&self.settings.config, self.committed.acls(), &request.filter);
                return effects.respond(&context, described.into());
            }
            request if let Some(response) = out_of_turn(&request) => {
                return effects.respond(&context, response);
            }
            request => request,
        };
        if self.active.is_none() {
            return standby::refuse(&context, &request, effects);
        }
        if let Some((error, why)) = self.refused_as_a_whole(&request)
            && let Some(response) = refusal(&request, error, why)
        {
            return effects.respond(&context, response);
        }
        let mut told = Vec::new();
        let decision = match request {
            Request::BrokerRegistration(request) => self.decide_registration(now, &request),
            Request::BrokerHeartbeat(mut request) => {
                let decision = self.decide_heartbeat(now, &request);
                // Where a broker that leaves had the last word, there is nobody else to lead. That is no news.
                if !request.want_shut_down {
                    told = std::mem::take(&mut request.log_ends);
                }
                decision
            }
            Request::AlterPartition(request) => self.decide_alter_partition(&request),
            Request::CreateTopics(request) => self.decide_create_topics(&request),
            Request::DeleteTopics(request) => self.decide_delete_topics(&request),
            Request::CreatePartitions(request) => self.decide_create_partitions(&request),
            Request::ElectLeaders(request) => self.decide_elect_leaders(&request),
            Request::AlterPartitionReassignments(request) => self.decide_alter_reassignments(&request),
            Request::ListPartitionReassignments(request) => self.list_reassignments(&request),
            Request::AlterConfigs(request) => self.decide_alter_configs(&request),
            Request::IncrementalAlterConfigs(request) => self.decide_incremental_alter_configs(&request),
            Request::AlterClientQuotas(request) => self.decide_alter_client_quotas(&request),
            Request::CreateAcls(request) => {
                acls::create(&self.settings.config, self.image.acls(), &request).into()
            }
            Request::DeleteAcls(request) => {
                acls::delete(&self.settings.config, self.image.acls(), &request).into()
            }
            Request::AlterUserScramCredentials(request) => credentials::alter(&self.image, &request).into(),
            Request::UpdateFeatures(request) => self.decide_update_features(&request),
            Request::UnregisterBroker(request) => self.decide_unregister(request.broker),
            Request::AddRaftVoter(request) => self.refuse_voter(&request),
            Request::RemoveRaftVoter(request) => self.keep_voter(&request),
            Request::AllocateProducerIds(request) => self.decide_allocate_producer_ids(&request),
            _ => {
                let reason = "request that controllers do not serve";
                return effects.push(Effect::Close { connection: context.connection, reason });
            }
        };
        let needs = self.apply(now, &decision.records, effects);
        self.tell_awaited(now, &told, effects);
        self.park(Parked { needs, context, response: decision.response }, effects);
    }

    /// Why nothing is done of all that a request asks for.
    fn refused_as_a_whole(&self, request: &Request) -> Option<(ErrorCode, &'static str)> {
        // CreateTopics looks at its time by itself: it answers once for a topic that is named twice.
        let timeout = match request {
            Request::DeleteTopics(_) if !self.settings.config.delete_topic_enable => {
                return Some((ErrorCode::TopicDeletionDisabled, "delete.topic.enable is false"));
            }
            Request::DeleteTopics(request) => request.timeout,
            Request::ElectLeaders(request) => request.timeout,
            Request::AlterPartitionReassignments(request) => request.timeout,
            _ => return None,
        };
        timeout.is_zero().then_some((ErrorCode::RequestTimedOut, "no time was given"))
    }

    /// Writes records to the log and replays them; returns the offset that must be committed for them to count.
    fn apply(&mut self, now: Now, records: &[MetadataRecord], effects: &mut Effects) -> Offset {
        if records.is_empty() {
            // Even a reply without records may reveal what an earlier decision wrote: it waits with it.
            return self.quorum.end_offset();
        }
        let base = self.quorum.end_offset();
        self.quorum.append(now, records, effects);
        for (offset, record) in (base.0..).map(Offset).zip(records) {
            self.image.replay(offset, record);
        }
        self.quorum.end_offset()
    }

    /// Keeps a reply until what it reveals is committed.
    fn park(&mut self, parked: Parked, effects: &mut Effects) {
        if parked.needs <= self.quorum.high_watermark() {
            effects.respond(&parked.context, parked.response);
        } else {
            self.parked.push_back(parked);
        }
    }

    fn release(&mut self, effects: &mut Effects) {
        let committed = self.quorum.high_watermark();
        while self.parked.front().is_some_and(|parked| parked.needs <= committed) {
            if let Some(parked) = self.parked.pop_front() {
                effects.respond(&parked.context, parked.response);
            }
        }
    }

    /// Takes over what the voter has learnt: a lost leadership, committed records, a won leadership.
    fn follow_quorum(&mut self, now: Now, effects: &mut Effects) {
        if self.active.is_some() && self.active != self.quorum.active_epoch() {
            self.stand_by(effects);
        }
        while let Some(committed) = self.quorum.take_committed(effects) {
            if let Err(unfit) = self.take_committed(committed, effects) {
                self.unfit = Some(unfit);
                return self.stand_by(effects);
            }
        }
        if self.quorum.wants_snapshot(now) {
            self.quorum.write_snapshot(now, self.snapshot_records(), effects);
        }
        if self.active.is_none() && self.quorum.active_epoch().is_some() {
            self.active = self.quorum.active_epoch();
            self.image = self.committed.clone();
            let brokers = self.image.brokers().keys();
            self.contacts = brokers.map(|broker| (*broker, brokers::Contact::new(now.mono))).collect();
            self.schedule_balance(now);
            self.sessions_at = now.mono;
            self.unclean_at = now.mono.after(self.settings.config.unclean_leader_election_interval());
            self.fix_min_insync_replicas(now, effects);
            self.apply(now, &credentials::initial(&self.settings.config, &self.image), effects);
        }
        self.has_metadata = self.has_metadata || self.active.is_some() || self.quorum.is_relied_on();
        self.release(effects);
    }

    fn snapshot_records(&self) -> Vec<MetadataRecord> {
        let mut records = self.committed.records();
        if self.settings.variant.loading == LoadingBug::EligibleReplicasNotInSnapshot {
            for record in &mut records {
                if let MetadataRecord::Partition { state, .. } = record {
                    state.elr.clear();
                }
            }
        }
        records
    }

    /// Applies what is committed. The log comes from files, which may have been put together from parts that do not belong
    /// together: then this controller ends, and says where.
    fn take_committed(&mut self, committed: Committed, effects: &mut Effects) -> Result<(), (Offset, Unfit)> {
        let records = match committed {
            Committed::Snapshot { id, records } => {
                let image = MetadataImage::try_of_snapshot(&records);
                self.committed = image.map_err(|unfit| (id.end_offset, unfit))?;
                return Ok(());
            }
            Committed::Batch { records, .. } => records,
        };
        for (offset, record) in &records {
            let reason = self.election_reason(record);
            let touched = self.committed.try_replay(*offset, record).map_err(|unfit| (*offset, unfit))?;
            // One voice is enough: what the leader commits is what happens.
            if self.quorum.is_leader() {
                self.note(*offset, record, touched, reason, effects);
            }
        }
        Ok(())
    }

    /// Decides no more. What is not committed may be or may never be: whoever waits for it is not told, but loses
    /// the connection.
    fn stand_by(&mut self, effects: &mut Effects) {
        self.active = None;
        self.image = MetadataImage::default();
        self.log_ends = log_ends::LogEnds::default();
        self.awaited = awaited::Awaited::default();
        for parked in std::mem::take(&mut self.parked) {
            let reason = "the controller has lost its leadership";
            effects.push(Effect::Close { connection: parked.context.connection, reason });
        }
    }

    /// Why a record about to be replayed elects a leader, if it does.
    fn election_reason(&self, record: &MetadataRecord) -> Option<ElectionReason> {
        match record {
            MetadataRecord::Partition { .. } => Some(ElectionReason::Created),
            MetadataRecord::PartitionChange(change) if change.leader.is_some() => {
                let topic = self.committed.topic_by_id(change.topic)?;
                let unclean = topic.config(self.topic_defaults()).unclean_leader_election_enable;
                Some(election::reason(topic.partitions.get(&change.partition)?, change, unclean))
            }
            _ => None,
        }
    }

    fn note(
        &self,
        offset: Offset,
        record: &MetadataRecord,
        touched: Option<TopicPartition>,
        reason: Option<ElectionReason>,
        effects: &mut Effects,
    ) {
        match record {
            MetadataRecord::RegisterBroker { broker, .. } => {
                let broker_epoch = BrokerEpoch(offset.0);
                effects.note(Event::BrokerRegistered { broker: *broker, broker_epoch });
            }
            MetadataRecord::FenceBroker { broker, .. } => {
                effects.note(Event::BrokerFenced { broker: *broker });
            }
            MetadataRecord::UnfenceBroker { broker, .. } => {
                effects.note(Event::BrokerUnfenced { broker: *broker });
            }
            MetadataRecord::ControlledShutdown { broker, .. } => {
                effects.note(Event::BrokerShuttingDown { broker: *broker });
            }
            _ => {}
        }
        let Some(partition) = touched else { return };
        let Some(image) = self.committed.partition(&partition) else { return };
        let isr = image.isr.clone();
        if let Some(reason) = reason {
            let (leader, epoch) = (image.leader, image.leader_epoch);
            if self.active.is_some()
                && leader.is_some()
                && matches!(reason, ElectionReason::Unclean | ElectionReason::LastKnownLeader)
            {
                self.unclean_elections.update(|count| count + 1);
            }
            effects.note(Event::LeaderElected { partition: partition.clone(), leader, epoch, isr, reason });
        } else {
            let partition_epoch = image.partition_epoch;
            effects.note(Event::IsrChanged { partition: partition.clone(), isr, partition_epoch });
        }
        if let MetadataRecord::PartitionChange(PartitionChange { elr: Some(elr), .. }) = record {
            effects.note(Event::EligibleLeadersChanged { partition, elr: elr.clone() });
        }
    }
}

impl Machine for Controller {
    fn step(&mut self, now: Now, input: Input, effects: &mut Effects) {
        if !self.started {
            self.started = true;
            self.quorum.start(now, effects);
        }
        match input {
            Input::Request { context, request } => {
                if let Some((context, request)) = self.admit(context, request, effects)
                    && let Some((context, request)) = self.quorum.on_request(now, context, request, effects)
                {
                    self.on_request(now, context, request, effects);
                }
            }
            Input::Disk { token, outcome } => self.quorum.on_disk(now, token, outcome, effects),
            Input::Closed { connection } => self.quorum.forget(connection),
            Input::Reply { token, outcome } => self.quorum.on_reply(now, token, outcome, effects),
            Input::Shutdown { .. } => {
                self.stopping = true;
                self.quorum.step_down(now, effects);
            }
            Input::Tick => {}
        }
        if !self.has_failed() {
            self.quorum.tick(now, effects);
            self.follow_quorum(now, effects);
            if self.active.is_some() {
                self.expire_sessions(now, effects);
                self.maybe_balance(now, effects);
                self.maybe_elect_uncleanly(now, effects);
            }
        }
        self.finish_responses(effects);
    }

    fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        let deciding = [self.next_session_end(), self.next_balance()].into_iter().flatten().min();
        let deciding = self.active.and(deciding);
        [deciding, self.quorum.next_wakeup()].into_iter().flatten().min()
    }

    /// What it has promised is on disk: it waits for nothing but that the others hear it goes, and for its note of what is
    /// committed. One whose disk failed, or whose log cannot be applied, does not go on (Kafka's controller halts its process,
    /// too).
    fn may_stop(&self) -> bool {
        let is_done = !self.quorum.is_telling() && !self.quorum.is_noting();
        (self.stopping && is_done) || self.has_failed()
    }

    fn scram_credentials(&self) -> Option<&ScramCredentials> {
        self.has_metadata.then(|| self.committed.scram_credentials())
    }

    fn invariants(&self) {
        self.quorum.invariants();
        if self.unfit.is_some() {
            // What was applied of such a log keeps no promise.
            return;
        }
        for (topic, index, partition) in self.image().partitions() {
            let name = &topic.name;
            let PartitionImage { replicas, isr, leader, .. } = partition;
            assert!(
                isr.iter().all(|member| replicas.contains(member)),
                "{name}/{index}: ISR outside the replicas"
            );
            assert!(self.keeps_elr() || !isr.is_empty(), "{name}/{index}: empty ISR");
            assert!(
                !partition.elr.iter().any(|eligible| isr.contains(eligible)),
                "{name}/{index}: in sync and merely eligible at once"
            );
            if let Some(leader) = leader {
                assert!(isr.contains(leader), "{name}/{index}: leader {leader} outside the ISR");
            }
        }
    }
}
