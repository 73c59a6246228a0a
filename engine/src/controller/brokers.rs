//! Registrations, heartbeats, fencing (KIP-631; Kafka's `ClusterControlManager`, `BrokerHeartbeatManager`).

use std::collections::BTreeSet;

use super::{Controller, Decision};
use crate::epoch::BrokerEpoch;
use crate::error::ErrorCode;
use crate::id::NodeId;
use crate::machine::{Effects, Wakeup};
use crate::message::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
    UnregisterBrokerResponse,
};
use crate::metadata::{BrokerImage, MetadataRecord};
use crate::offset::Offset;
use crate::time::{Duration, Instant, Now};
use crate::variant::{ControllerChange, LastResort};

/// How often sessions are looked at in the length of one (Kafka's `QuorumController`).
const SESSION_CHECKS: u32 = 8;

/// What a controller knows of a broker besides its registration. Soft: a new controller gives everybody a whole
/// session, and begins controlled shutdowns anew.
#[derive(Clone, Copy, Debug)]
pub(super) struct Contact {
    /// When it was last heard of.
    last: Instant,
    /// When its last heartbeat came, if this controller has had one.
    heartbeat: Option<Instant>,
    /// The metadata offset it said it has applied.
    applied: Offset,
    /// It has registered and will soon say what it has.
    coming: bool,
    /// It stopped in order, but not the last time: its disk is an old copy.
    has_old_disk: bool,
    /// Its disk failed or is full. It stays fenced until it restarts, whatever its logs hold.
    disk_failed: bool,
    /// While it is in controlled shutdown: the offset of the last record that took something from it. Every active
    /// broker must have applied it before the broker may go.
    shutdown_offset: Option<Offset>,
}

impl Contact {
    /// Just heard of; nothing else is known.
    pub(super) fn new(last: Instant) -> Contact {
        Contact {
            last,
            heartbeat: None,
            applied: Offset::NONE,
            coming: true,
            has_old_disk: false,
            disk_failed: false,
            shutdown_offset: None,
        }
    }
}

/// What becomes of a broker with a heartbeat (Kafka's `BrokerControlState`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Next {
    Fenced,
    Unfenced,
    ControlledShutdown,
    ShutdownNow,
}

impl Controller {
    /// Accepts a broker that is unknown or the same boot again. Another boot of a broker whose session still lives
    /// must wait for its end: two processes may claim one id.
    ///
    /// A boot that cannot name the epoch of the one before as having stopped cleanly may have lost what that one
    /// acknowledged (KIP-966): it is not eligible anywhere.
    pub(super) fn decide_registration(&mut self, now: Now, request: &BrokerRegistrationRequest) -> Decision {
        let refuse =
            |error| Decision::reply(BrokerRegistrationResponse { error, broker_epoch: BrokerEpoch::NONE });
        if request.cluster_id != self.settings.cluster_id {
            return refuse(ErrorCode::InconsistentClusterId);
        }
        let record = MetadataRecord::RegisterBroker {
            broker: request.broker,
            incarnation: request.incarnation,
            endpoint: request.endpoint.clone(),
            rack: request.rack.clone(),
        };
        let mut records = vec![record];
        if !request.other_listeners.is_empty() {
            records.push(MetadataRecord::OtherListeners {
                broker: request.broker,
                listeners: request.other_listeners.clone(),
            });
        }
        if let Some(known) = self.image.brokers().get(&request.broker) {
            if known.incarnation == request.incarnation {
                let broker_epoch = known.epoch;
                return Decision::reply(BrokerRegistrationResponse { error: ErrorCode::None, broker_epoch });
            }
            if self.has_session(now, request.broker, known) {
                return refuse(ErrorCode::DuplicateBrokerRegistration);
            }
            let stopped_cleanly = request.previous_broker_epoch == known.epoch;
            let has_old_disk = !stopped_cleanly && request.previous_broker_epoch != BrokerEpoch::NONE;
            self.contacts.insert(request.broker, Contact { has_old_disk, ..Contact::new(now.mono) });
            records.extend(match stopped_cleanly {
                true => self.elections_without(&[request.broker]),
                false => self.elections_after_unclean_stop(request.broker),
            });
        } else {
            // Of one that was unregistered nobody knows any more how it stopped, nor whether its disk is an older copy.
            let has_old_disk = request.previous_broker_epoch != BrokerEpoch::NONE;
            self.contacts.insert(request.broker, Contact { has_old_disk, ..Contact::new(now.mono) });
            records.extend(self.elections_after_unclean_stop(request.broker));
        }
        self.contacts.entry(request.broker).or_insert_with(|| Contact::new(now.mono));
        let broker_epoch = BrokerEpoch(self.quorum.end_offset().0);
        let response = BrokerRegistrationResponse { error: ErrorCode::None, broker_epoch }.into();
        Decision { records, response }
    }

    /// Whether the registered boot of a broker still keeps the next one out. In Kafka only time ends a session: a broker
    /// that has stopped in order stays away as long as one that has crashed.
    fn has_session(&self, now: Now, broker: NodeId, known: &BrokerImage) -> bool {
        let timeout = self.settings.config.broker_session_timeout;
        let heartbeat = self.contacts.get(&broker).and_then(|contact| contact.heartbeat);
        match self.settings.variant.controller_change {
            ControllerChange::AfterFailure => {
                !known.fenced || heartbeat.is_some_and(|at| now.mono < at.after(timeout))
            }
            ControllerChange::AtOnce => known.is_active(),
        }
    }

    /// Forgets a broker. Its partitions stay assigned to it, as in Kafka: whoever removes it for good moves them first.
    pub(super) fn decide_unregister(&mut self, broker: NodeId) -> Decision {
        let Some(known) = self.image.brokers().get(&broker) else {
            return Decision::reply(UnregisterBrokerResponse {
                error: ErrorCode::BrokerIdNotRegistered,
                error_message: Some(format!("Broker ID {broker} is not currently registered")),
            });
        };
        let broker_epoch = known.epoch;
        let mut records = self.elections_without(&[broker]);
        records.push(MetadataRecord::UnregisterBroker { broker, broker_epoch });
        self.contacts.remove(&broker);
        Decision { records, response: UnregisterBrokerResponse::default().into() }
    }

    /// Keeps a session alive; unfences a broker that has applied its own registration, and only asks for that
    /// one record: waiting for the moving end of a busy log would starve it (KAFKA-13959). A broker that wants to
    /// stop gives up its leaderships first, and may go when every active broker knows that.
    pub(super) fn decide_heartbeat(&mut self, now: Now, request: &BrokerHeartbeatRequest) -> Decision {
        let answer = |error, is_caught_up, is_fenced, should_shut_down| BrokerHeartbeatResponse {
            error,
            is_caught_up,
            is_fenced,
            should_shut_down,
        };
        let Some(known) = self.image.brokers().get(&request.broker) else {
            return Decision::reply(answer(ErrorCode::BrokerIdNotRegistered, false, true, false));
        };
        if known.epoch != request.broker_epoch {
            return Decision::reply(answer(ErrorCode::StaleBrokerEpoch, false, true, false));
        }
        let (epoch, fenced, leaving) = (known.epoch, known.fenced, known.in_controlled_shutdown);
        let contact = self.contacts.entry(request.broker).or_insert_with(|| Contact::new(now.mono));
        (contact.last, contact.applied) = (now.mono, request.current_metadata_offset);
        contact.heartbeat = Some(now.mono);
        contact.disk_failed = request.want_fence;
        contact.coming &= !request.want_fence && request.current_metadata_offset < Offset(epoch.0);
        self.log_ends.told(request.broker, &request.log_ends);
        let next = self.next_state(request, epoch, fenced, leaving);
        let broker = request.broker;
        let records = match next {
            Next::Unfenced if fenced => self.unfence(broker, epoch),
            Next::Fenced | Next::ShutdownNow if !fenced => self.fence(&[(broker, epoch)]),
            Next::ControlledShutdown => self.begin_shutdown(broker, epoch, leaving),
            Next::Unfenced if !request.log_ends.is_empty() => self.elections_with(broker),
            Next::Unfenced | Next::Fenced | Next::ShutdownNow => Vec::new(),
        };
        let caught_up = request.current_metadata_offset >= Offset(epoch.0);
        let is_fenced = matches!(next, Next::Fenced | Next::ShutdownNow);
        let response = answer(ErrorCode::None, caught_up, is_fenced, next == Next::ShutdownNow).into();
        Decision { records, response }
    }

    /// Kafka's `BrokerHeartbeatManager.calculateNextBrokerState`.
    fn next_state(
        &self,
        request: &BrokerHeartbeatRequest,
        epoch: BrokerEpoch,
        fenced: bool,
        leaving: bool,
    ) -> Next {
        let leads = || self.image.partitions().any(|(_, _, state)| state.leader == Some(request.broker));
        match (request.want_shut_down, request.want_fence) {
            (true, _) if fenced => Next::ShutdownNow,
            (true, true) => Next::ShutdownNow,
            (true, false) if leaving && !leads() && self.knows_shutdown(request.broker) => Next::ShutdownNow,
            (true, false) => Next::ControlledShutdown,
            // What has begun to leave does not come back in this registration.
            (false, _) if leaving && !fenced => Next::ControlledShutdown,
            (false, true) => Next::Fenced,
            (false, false) if fenced && request.current_metadata_offset < Offset(epoch.0) => Next::Fenced,
            (false, false) => Next::Unfenced,
        }
    }

    /// True if every active broker has applied what took the leaderships from `leaving`.
    fn knows_shutdown(&self, leaving: NodeId) -> bool {
        let Some(needed) = self.contacts.get(&leaving).and_then(|contact| contact.shutdown_offset) else {
            return false;
        };
        let applied = |broker| self.contacts.get(&broker).map_or(Offset::NONE, |contact| contact.applied);
        self.image.active_brokers().all(|broker| applied(broker) >= needed)
    }

    /// The records that begin a controlled shutdown, or go on with one: what the broker still leads is given to
    /// others, and it leaves every ISR (KIP-841).
    fn begin_shutdown(&mut self, broker: NodeId, epoch: BrokerEpoch, leaving: bool) -> Vec<MetadataRecord> {
        let mut records = self.elections_without(&[broker]);
        if !leaving {
            records.insert(0, MetadataRecord::ControlledShutdown { broker, broker_epoch: epoch });
        }
        let end = self.quorum.end_offset().plus(i64::try_from(records.len()).unwrap_or(i64::MAX));
        if let Some(contact) = self.contacts.get_mut(&broker)
            && (contact.shutdown_offset.is_none() || !records.is_empty())
        {
            contact.shutdown_offset = Some(end.plus(-1));
        }
        records
    }

    /// The records that fence brokers and take them out of every ISR and leadership.
    fn fence(&self, gone: &[(NodeId, BrokerEpoch)]) -> Vec<MetadataRecord> {
        let fence = |(broker, broker_epoch)| MetadataRecord::FenceBroker { broker, broker_epoch };
        let mut records: Vec<MetadataRecord> = gone.iter().copied().map(fence).collect();
        let brokers: Vec<NodeId> = gone.iter().map(|(broker, _)| *broker).collect();
        records.extend(self.elections_without(&brokers));
        records
    }

    /// The records that unfence a broker and give leaderless partitions to it.
    fn unfence(&self, broker: NodeId, broker_epoch: BrokerEpoch) -> Vec<MetadataRecord> {
        let mut records = vec![MetadataRecord::UnfenceBroker { broker, broker_epoch }];
        records.extend(self.elections_with(broker));
        records
    }

    /// Fences every broker whose session has ended, as Kafka one after the other: each decision sees the one before, and
    /// of three that died together the last is the whole ISR. If the longest log leads, nobody is, but all are eligible:
    /// none of them committed anything between these records.
    ///
    /// Sessions are looked at every eighth of their length, as in Kafka: one ends up to so much late.
    pub(super) fn expire_sessions(&mut self, now: Now, effects: &mut Effects) {
        let timeout = self.settings.config.broker_session_timeout;
        if now.mono < self.sessions_at {
            return;
        }
        self.sessions_at = now.mono.after((timeout / SESSION_CHECKS).max(Duration::from_millis(1)));
        for contact in self.contacts.values_mut().filter(|contact| contact.last.after(timeout) <= now.mono) {
            contact.coming = false;
        }
        let at_once = match self.settings.variant.last_resort {
            LastResort::LastKnownLeader => 1,
            LastResort::LongestLog => usize::MAX,
        };
        loop {
            let gone: Vec<_> = self.expired_sessions(now).take(at_once).collect();
            if gone.is_empty() {
                return;
            }
            let records = self.fence(&gone);
            self.apply(now, &records, effects);
        }
    }

    fn expired_sessions(&self, now: Now) -> impl Iterator<Item = (NodeId, BrokerEpoch)> {
        let timeout = self.settings.config.broker_session_timeout;
        let active = self.image.brokers().iter().filter(|(_, image)| !image.fenced);
        active
            .filter(move |(broker, _)| self.last_heard(**broker).after(timeout) <= now.mono)
            .map(|(broker, image)| (*broker, image.epoch))
    }

    /// When the next session may end; without an active broker none does.
    pub(super) fn next_session_end(&self) -> Option<(Instant, Wakeup)> {
        let is_active = self.image.brokers().values().any(|image| !image.fenced);
        is_active.then_some((self.sessions_at, Wakeup::Session))
    }

    /// The brokers that have registered and will soon say how long their logs are.
    pub(super) fn coming(&self) -> BTreeSet<NodeId> {
        self.contacts.iter().filter(|(_, contact)| contact.coming).map(|(broker, _)| *broker).collect()
    }

    /// The brokers that came back with an old copy of their disk.
    pub(super) fn with_old_disks(&self) -> BTreeSet<NodeId> {
        self.contacts.iter().filter(|(_, contact)| contact.has_old_disk).map(|(broker, _)| *broker).collect()
    }

    /// The brokers that have asked to be fenced because their disk failed.
    pub(super) fn with_failed_disks(&self) -> BTreeSet<NodeId> {
        self.contacts.iter().filter(|(_, contact)| contact.disk_failed).map(|(broker, _)| *broker).collect()
    }

    fn last_heard(&self, broker: NodeId) -> Instant {
        self.contacts.get(&broker).map_or(Instant::START, |contact| contact.last)
    }
}
