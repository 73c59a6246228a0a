//! Fetch: followers and consumers read, by long poll.
//!
//! A request goes through four stages: **open** (its session says what it reads, `session`), **plan** (which bytes
//! of which partitions, `plan`), **wait** (parked until enough bytes are there, there is something to say at once or
//! `max_wait` is over), **read** (disk operations; the answer goes out when the last one ends). A follower's fetch
//! is recorded once, when it arrives. Followers read to the end of what is written, consumers to the high watermark
//! of the replica they ask, which may be a follower (KIP-392).

mod plan;
mod session;

use std::hint::cold_path;
use std::iter;

use self::plan::{Available, Limits, Plan, Reader, Target, Verdict};
use self::session::{Answered, Session, Sessions, TopicKey, Wanted};
use super::parked::{ParkId, Parked};
use super::replicas::{Place, Rest};
use super::{Broker, BrokerSettings, DiskWait, Marks, partition_of};
use crate::error::ErrorCode;
use crate::event::Event;
use crate::file_range::FileRange;
use crate::id::{ConnectionId, NodeId, TopicId, TopicName, TopicPartition};
use crate::log::ReadTrim;
use crate::machine::{Effect, Effects, RequestContext, Wakeup};
use crate::message::{
    FetchRequest, FetchResponse, FetchedPartition, FetchedTopic, IsrMember, MetadataBroker,
};
use crate::metadata::{MetadataImage, TopicImage};
use crate::replica::{FollowerFetch, Leader};
use crate::rng::Rng;
use crate::sorted::{SortedMap, SortedSet};
use crate::storage::{DiskDone, DiskError, DiskOutcome, FileName};
use crate::time::{Instant, Now};

/// Names a fetch that reads.
type ReadId = u64;

/// Where the bytes of a read belong.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReadSlot {
    fetch: ReadId,
    answer: usize,
    trim: ReadTrim,
    /// A batch that turns out to be larger is left for a later answer. The first one of an answer has no limit.
    bytes_max: usize,
}

/// Fetches that wait, fetches that read, and the sessions they belong to.
#[derive(Debug)]
pub(super) struct Fetches {
    sessions: Sessions,
    waiting: Parked<Box<PendingFetch>>,
    reading: SortedMap<ReadId, ReadingFetch>,
    next_read: ReadId,
    /// Files in which readers have found damage.
    damaged: SortedSet<FileName>,
}

/// A fetch that is not answered yet.
#[derive(Debug)]
struct PendingFetch {
    context: RequestContext,
    reader: Reader,
    session: Session,
    limits: Limits,
    /// What it looks at, in order.
    targets: SortedMap<Place, Target>,
    /// Where the targets stand that are partitions: finds the one that changed. A fetch with a single target needs none.
    by_partition: Option<SortedMap<TopicPartition, Place>>,
    /// The targets that have something to say: found when it was parked, or changed since. The others need not be looked
    /// at again.
    news: SortedSet<Place>,
    /// The bytes of the targets in `news`. Empty until more than one has to be counted.
    available: Available,
    deadline: Instant,
}

#[derive(Debug)]
struct ReadingFetch {
    context: RequestContext,
    session: Session,
    is_consumer: bool,
    answered: Vec<Answered>,
    reads_left: usize,
}

impl PendingFetch {
    fn place_of(&self, partition: &TopicPartition) -> Option<Place> {
        if let Some(by_partition) = &self.by_partition {
            return by_partition.get(partition).copied();
        }
        let (place, target) = self.targets.first()?;
        (target.partition.as_ref() == Some(partition)).then_some(*place)
    }

    /// [`PendingFetch::by_partition`], made if there is none.
    fn index(&mut self) -> &mut SortedMap<TopicPartition, Place> {
        let of = |(place, target): (&Place, &Target)| Some((target.partition.clone()?, *place));
        self.by_partition.get_or_insert_with(|| self.targets.iter().filter_map(of).collect())
    }

    /// Gets ready for [`PendingFetch::place_of`], and gives the partitions that it waits for.
    fn begin_to_wait(&mut self) -> Vec<TopicPartition> {
        self.by_partition = None;
        if self.targets.len() == 1 {
            let only = self.targets.first().and_then(|(_, target)| target.partition.clone());
            return only.map_or_else(Vec::new, |only| vec![only]);
        }
        let by_partition = self.index();
        let mut partitions = Vec::with_capacity(by_partition.len());
        partitions.extend(by_partition.keys().cloned());
        partitions
    }
}

impl Fetches {
    pub(super) fn new(settings: &BrokerSettings) -> Fetches {
        let slots = settings.config.max_incremental_fetch_session_cache_slots;
        let (boot, _) = settings.incarnation.0.as_u64_pair();
        Fetches {
            sessions: Sessions::new(slots, Rng::from_seed(boot).fork("fetch-session")),
            waiting: Parked::default(),
            reading: SortedMap::new(),
            next_read: 0,
            damaged: SortedSet::new(),
        }
    }

    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.waiting.forget(connection);
    }

    pub(super) fn next_deadline(&self) -> Option<(Instant, Wakeup)> {
        self.waiting.next_deadline()
    }

    /// Panics on a bug of ours.
    pub(super) fn invariants(&self) {
        self.sessions.invariants();
        self.waiting.invariants();
    }
}

impl Broker {
    pub(super) fn on_fetch(
        &mut self,
        now: Now,
        context: RequestContext,
        request: FetchRequest,
        effects: &mut Effects,
    ) {
        let follower = IsrMember { broker: request.replica, broker_epoch: request.replica_epoch };
        self.end_rests(follower, &request);
        self.note_woken();
        let mut targets = SortedMap::new();
        let session = match self.open_fetch(now, context.api_version, &request, &mut targets) {
            Ok(session) => session,
            Err(error) => {
                cold_path();
                let refused = FetchResponse { error, ..FetchResponse::new(Vec::new()) };
                return effects.respond(&context, refused.into());
            }
        };
        let reader = Reader {
            replica: request.replica,
            version: context.api_version,
            read_committed: request.isolation_level == 1,
            rack: request.rack_id,
        };
        let verdicts = if reader.is_consumer() {
            SortedMap::new()
        } else {
            self.note_follower(now, (session, follower), &targets, effects)
        };
        let bytes_max = request.max_bytes.min(self.settings.config.fetch_max_bytes);
        let most = if reader.is_consumer() { self.readable_at_once(&context) } else { usize::MAX };
        let bytes = |limit: i32| usize::try_from(limit).unwrap_or(0).min(most);
        let fetch = Box::new(PendingFetch {
            context,
            reader,
            session,
            limits: Limits {
                bytes_min: bytes(request.min_bytes.min(bytes_max)),
                bytes_max: bytes(bytes_max),
            },
            by_partition: None,
            news: SortedSet::new(),
            available: Available::default(),
            targets,
            deadline: now.mono.after(request.max_wait),
        });
        let plan = self.plan_fetch(&fetch, fetch.targets.keys(), &verdicts);
        self.let_rest(now, (session, follower), &fetch, &plan, &verdicts);
        self.serve_or_wait(now, fetch, plan, effects);
    }

    /// Finds the session of a request, and the topic of each partition that it wants.
    fn open_fetch(
        &mut self,
        now: Now,
        version: i16,
        request: &FetchRequest,
        targets: &mut SortedMap<Place, Target>,
    ) -> Result<Session, ErrorCode> {
        self.fetches.sessions.open(now.mono, version, request, |wanted| {
            targets.insert(wanted.place, target(&self.image, wanted));
        })
    }

    /// Tells each leader what its follower has; returns what kept a fetch from counting, by target.
    fn note_follower(
        &mut self,
        now: Now,
        (session, follower): (Session, IsrMember),
        targets: &SortedMap<Place, Target>,
        effects: &mut Effects,
    ) -> SortedMap<Place, Verdict> {
        let mut verdicts = SortedMap::new();
        for (place, target) in targets.iter() {
            let Some(partition) = &target.partition else { continue };
            let Some(replica) = self.replicas.get_for_fetch(partition, session.id()) else { continue };
            let is_of_epoch = target.wanted.fetch.current_leader_epoch == replica.leader_epoch();
            if is_of_epoch && self.taking_over.waits(partition) {
                verdicts.insert(*place, Err(ErrorCode::UnknownLeaderEpoch));
                continue;
            }
            let before = Marks::of(replica);
            match replica.on_follower_fetch(now, follower, &target.wanted.fetch, &self.image, effects) {
                Ok(FollowerFetch::Read { moved }) => {
                    let proposes = replica.leader().is_ok_and(Leader::has_unsent_proposal);
                    // Most partitions of most fetches stand still.
                    if moved || proposes || before != Marks::of(replica) {
                        // First, so that readers which rest here are among those that are told.
                        self.replicas.wake(partition);
                        self.after_change(now, partition, before, effects);
                    }
                }
                Ok(FollowerFetch::Diverging(diverging)) => {
                    verdicts.insert(*place, Ok(diverging));
                }
                Err(error) => {
                    verdicts.insert(*place, Err(error));
                }
            }
        }
        verdicts
    }

    fn serve_or_wait(&mut self, now: Now, mut fetch: Box<PendingFetch>, plan: Plan, effects: &mut Effects) {
        // In a session everything may rest.
        let asks_nothing = fetch.targets.is_empty() && fetch.session.id() == 0;
        if plan.is_ready(fetch.limits) || fetch.deadline <= now.mono || asks_nothing {
            return self.start_reads(now, &fetch, plan, effects);
        }
        fetch.news.clear();
        fetch.news.extend(plan.answers.iter().map(|(wanted, _)| wanted.place));
        fetch.news.extend(plan.held_back);
        let partitions = fetch.begin_to_wait();
        let (connection, session, deadline) = (fetch.context.connection, fetch.session, fetch.deadline);
        let id = self.fetches.waiting.park(connection, fetch, partitions, deadline);
        self.fetches.sessions.waits(session, id);
    }

    /// What a follower's session ends with, or leaves out from now on, rests in it no more.
    fn end_rests(&mut self, follower: IsrMember, request: &FetchRequest) {
        if request.replica.0 < 0 {
            return;
        }
        let is_whole =
            [FetchRequest::INITIAL_EPOCH, FetchRequest::FINAL_EPOCH].contains(&request.session_epoch);
        if is_whole || self.replicas.is_of_another(request.session_id, follower) {
            return self.replicas.wake_all();
        }
        for topic in &request.forgotten_topics {
            let key = TopicKey::of(topic.name.as_ref(), topic.id);
            // Without a topic there is no replica, and none rests.
            let Some(image) = self::topic(&self.image, &key) else { continue };
            let partitions: Vec<TopicPartition> =
                topic.partitions.iter().map(|index| partition_of(image, *index)).collect();
            partitions.iter().for_each(|partition| self.replicas.wake(partition));
        }
    }

    /// Lets those partitions rest in a session of which there is nothing to say.
    fn let_rest(
        &mut self,
        now: Now,
        (session, follower): (Session, IsrMember),
        fetch: &PendingFetch,
        plan: &Plan,
        verdicts: &SortedMap<Place, Verdict>,
    ) {
        // To name the nearest replica a leader must know who caught up last.
        let Session::Next { id: session, .. } = session else { return };
        if self.settings.config.replica_selector_rack_aware {
            return;
        }
        let is_consumer = fetch.reader.is_consumer();
        if !is_consumer {
            self.replicas.fetched(session, follower, now.mono);
        }
        // To look at a single partition costs less than to let it rest and wake it.
        if self.fetches.sessions.size(session) == 1 {
            return;
        }
        for (place, target) in fetch.targets.iter() {
            let Some(partition) = &target.partition else { continue };
            let has_news = plan.answers.binary_search_by_key(place, |(wanted, _)| wanted.place).is_ok();
            if has_news || verdicts.contains_key(place) {
                continue;
            }
            let Some(replica) = self.replicas.get(partition) else { continue };
            let high_watermark = replica.high_watermark();
            let may_rest = match is_consumer {
                true => target.wanted.fetch.fetch_offset == high_watermark,
                false => replica.may_rest(follower.broker),
            };
            if may_rest
                && self.replicas.rest(partition, Rest { session, place: *place, is_consumer, high_watermark })
            {
                self.fetches.sessions.rest(session, *place);
            }
        }
    }

    /// What rested and may have changed is looked at again, also by requests that wait.
    #[inline]
    fn note_woken(&mut self) {
        while let Some((partition, rest)) = self.replicas.take_woken() {
            self.look_again(&partition, rest);
        }
    }

    fn look_again(&mut self, partition: &TopicPartition, Rest { session, place, .. }: Rest) {
        let Some((wanted, Some(waiting))) = self.fetches.sessions.wake(session, place) else { return };
        let Some(fetch) = self.fetches.waiting.get_mut(waiting) else { return };
        fetch.targets.get_or_insert_with(&place, || target(&self.image, wanted));
        // Also if its topic is gone, and the target does not name it.
        fetch.index().insert(partition.clone(), place);
        self.fetches.waiting.join(waiting, partition);
    }

    /// What these of its targets have to say.
    fn plan_fetch<'a>(
        &self,
        fetch: &PendingFetch,
        targets: impl IntoIterator<Item = &'a Place>,
        verdicts: &SortedMap<Place, Verdict>,
    ) -> Plan {
        let mut plan = Plan::default();
        // Asked for every plan: a right can be revoked while a fetch waits.
        let rights = self.guard().rights(&fetch.context).filter(|_| fetch.reader.is_consumer());
        for place in targets {
            let Some(target) = fetch.targets.get(place) else { continue };
            if rights.as_ref().is_some_and(|rights| !target.is_readable(rights)) {
                plan.deny(target);
                continue;
            }
            plan.add(self, &fetch.reader, fetch.limits, target, verdicts.get(place));
        }
        plan.denial = rights.and_then(|rights| rights.denial().map(Box::new));
        plan
    }

    fn start_reads(&mut self, now: Now, fetch: &PendingFetch, plan: Plan, effects: &mut Effects) {
        let (PendingFetch { context, reader, session, .. }, answered) = (fetch, plan.answers);
        if !reader.is_consumer() {
            self.note_follower_served(now.mono);
        }
        if let Some(denial) = plan.denial {
            effects.note(*denial);
        }
        if plan.reads.is_empty() {
            return self.answer_fetch(now, context, *session, answered, effects);
        }
        self.fetches.next_read += 1;
        let fetch = self.fetches.next_read;
        let reads_left = plan.reads.len();
        let (context, session, is_consumer) = (context.clone(), *session, reader.is_consumer());
        self.fetches
            .reading
            .insert(fetch, ReadingFetch { context, session, is_consumer, answered, reads_left });
        for (earlier, (answer, read)) in plan.reads.into_iter().enumerate() {
            let bytes_max = if earlier == 0 { usize::MAX } else { read.bytes };
            let token = self.disk_token();
            self.disk.insert(token, DiskWait::Fetch(ReadSlot { fetch, answer, trim: read.trim, bytes_max }));
            effects.push(Effect::Disk { token, op: read.into_send() });
        }
    }

    /// All is read. Quotas and throttles count it only now, as in Kafka: far from the end of a log a plan has only an upper
    /// bound, and a read may yield nothing.
    fn end_reads(&mut self, now: Now, reading: ReadingFetch, effects: &mut Effects) {
        let ReadingFetch { context, session, is_consumer, answered, .. } = reading;
        if is_consumer {
            let bytes: usize = answered.iter().map(|(_, fetched)| record_bytes(fetched)).sum();
            if bytes > 0 && !self.may_read(now.mono, &context, bytes, effects) {
                let nothing = FetchResponse { session_id: session.id(), ..FetchResponse::new(Vec::new()) };
                return effects.respond(&context, nothing.into());
            }
            for (wanted, fetched) in answered.iter().filter(|(_, fetched)| record_bytes(fetched) > 0) {
                if let Some(topic) = topic(&self.image, &wanted.topic) {
                    self.sensors.of(&topic.name).bytes_out.record(now.mono, record_bytes(fetched) as f64);
                }
            }
        } else if self.throttles.leader.is_limited() {
            self.note_sent(now, &answered);
        }
        self.answer_fetch(now, &context, session, answered, effects);
    }

    /// Counts what followers get, for throttles.
    #[cold]
    fn note_sent(&mut self, now: Now, answered: &[Answered]) {
        for (wanted, fetched) in answered {
            if let Some(partition) = self.partition_of_wanted(wanted) {
                self.note_copied(
                    now.mono,
                    |throttles| &mut throttles.leader,
                    &partition,
                    record_bytes(fetched),
                );
            }
        }
    }

    pub(super) fn on_read(&mut self, now: Now, slot: ReadSlot, outcome: DiskOutcome, effects: &mut Effects) {
        let Some(reading) = self.fetches.reading.get_mut(&slot.fetch) else { return };
        let (mut damaged, mut missing) = (None, None);
        match (reading.answered.get_mut(slot.answer), outcome) {
            (Some((wanted, fetched)), Ok(DiskDone::Read(bytes))) => match slot.trim.apply(bytes) {
                Ok(records) if records.len() > slot.bytes_max => {}
                Ok(records) => fetched.records = records,
                Err(error) => {
                    fetched.error = error.error_code();
                    damaged = Some(wanted.clone());
                }
            },
            (Some((_, fetched)), Ok(DiskDone::InFile(range))) => {
                fetched.records_in_file = (range.length() <= slot.bytes_max).then_some(range);
            }
            (Some((wanted, fetched)), outcome @ (Ok(DiskDone::Done) | Err(_))) => {
                fetched.error = ErrorCode::KafkaStorageError;
                missing = (outcome == Err(DiskError::NotFound)).then(|| wanted.clone());
            }
            (None, _) => panic!("read of a slot the fetch does not have"),
        }
        reading.reads_left -= 1;
        if reading.reads_left == 0
            && let Some(ended) = self.fetches.reading.remove(&slot.fetch)
        {
            self.end_reads(now, ended, effects);
        }
        if let Some(wanted) = damaged {
            self.note_damage(&wanted, effects);
        }
        // Reads end before what they read is deleted here: somebody else has done that.
        if let Some(partition) = missing.and_then(|wanted| self.partition_of_wanted(&wanted)) {
            self.fail_replica(now, &partition, effects);
        }
    }

    fn partition_of_wanted(&self, wanted: &Wanted) -> Option<TopicPartition> {
        let topic = match &wanted.topic {
            TopicKey::Name(name) => name.clone(),
            TopicKey::Id(id) => self.image.topic_name(*id)?.clone(),
        };
        Some(TopicPartition { topic, partition: wanted.fetch.partition })
    }

    /// Tells of damage that a reader has come to, once for each file: readers come again and again.
    #[cold]
    fn note_damage(&mut self, wanted: &Wanted, effects: &mut Effects) {
        let Some(partition) = self.partition_of_wanted(wanted) else { return };
        let at = wanted.fetch.fetch_offset;
        let file = self.replicas.get(&partition).and_then(|replica| replica.log().file_of(at));
        if let Some(file) = file.filter(|file| !self.fetches.damaged.contains(file)).cloned() {
            effects.note(Event::BatchDamaged { partition, at, file: Some(file.to_string()) });
            self.fetches.damaged.insert(file);
        }
    }

    fn answer_fetch(
        &mut self,
        now: Now,
        context: &RequestContext,
        session: Session,
        answered: Vec<Answered>,
        effects: &mut Effects,
    ) {
        let response = match self.fetches.sessions.answer(now.mono, session, answered) {
            Ok((session_id, answered)) => {
                let node_endpoints = self.new_leaders(&answered);
                let topics = by_topic(answered);
                FetchResponse { session_id, node_endpoints, ..FetchResponse::new(topics) }
            }
            Err(error) => FetchResponse { error, ..FetchResponse::new(Vec::new()) },
        };
        effects.respond(context, response.into());
    }

    /// Where the leaders listen that an answer names (KIP-951).
    fn new_leaders(&self, answered: &[Answered]) -> Vec<MetadataBroker> {
        let leaders = answered.iter().filter_map(|(_, fetched)| Some(fetched.current_leader?.leader));
        self.endpoints_of(leaders)
    }

    /// Looks at every fetch that waits for this partition, which has changed.
    pub(super) fn release_fetches(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        self.note_woken();
        for id in self.fetches.waiting.waiting_on(partition) {
            if let Some(plan) = self.plan_if_ready(id, partition) {
                self.serve_parked(now, id, plan, effects);
            }
        }
    }

    /// The answer, if the change of one partition lets the fetch be answered. That partition is looked at first: if it has nothing,
    /// the others need not be.
    fn plan_if_ready(&mut self, id: ParkId, changed: &TopicPartition) -> Option<Plan> {
        let fetch = self.fetches.waiting.get_mut(id)?;
        let place = fetch.place_of(changed)?;
        fetch.news.insert(place);
        let fetch = self.fetches.waiting.get(id)?;
        let plan = self.plan_fetch(fetch, iter::once(&place), &SortedMap::new());
        let is_ready = plan.is_ready(fetch.limits);
        if fetch.news.len() == 1 || !is_ready && plan.bytes == 0 {
            return is_ready.then_some(plan);
        }
        if !is_ready && !self.may_have_enough(id, place, plan.available())? {
            return None;
        }
        let fetch = self.fetches.waiting.get(id)?;
        Some(self.plan_news(fetch)).filter(|all| is_ready || all.is_ready(fetch.limits))
    }

    /// Whether it is worth planning all of a fetch, now that one target has so many bytes. With a large `fetch.min.bytes` it may wait
    /// for thousands of partitions, too many to plan after each append. The first call counts them all, later ones what has changed.
    fn may_have_enough(&mut self, id: ParkId, changed: Place, bytes: usize) -> Option<bool> {
        let fetch = self.fetches.waiting.get(id)?;
        if !fetch.reader.is_consumer() || self.settings.config.replica_selector_rack_aware {
            // A throttle may end, or a nearer replica catch up, without a change of the partition.
            return Some(true);
        }
        let counted = if fetch.available.is_empty() {
            let alone =
                |place: &Place| self.plan_fetch(fetch, iter::once(place), &SortedMap::new()).available();
            fetch.news.iter().map(|place| (*place, alone(place))).collect()
        } else {
            vec![(changed, bytes)]
        };
        let fetch = self.fetches.waiting.get_mut(id)?;
        counted.into_iter().for_each(|(place, bytes)| fetch.available.set(place, bytes));
        Some(fetch.available.may_reach(fetch.limits))
    }

    fn plan_news(&self, fetch: &PendingFetch) -> Plan {
        self.plan_fetch(fetch, fetch.news.iter(), &SortedMap::new())
    }

    fn serve_parked(&mut self, now: Now, id: ParkId, plan: Plan, effects: &mut Effects) {
        if let Some(fetch) = self.fetches.waiting.take(id) {
            debug_assert!(
                self.knows_news(&fetch),
                "a change of a partition was not told to who waits for it"
            );
            self.serve_or_wait(now, fetch, plan, effects);
        }
    }

    /// True if a follower's fetch knows every target that has something to say.
    fn knows_news(&self, fetch: &PendingFetch) -> bool {
        let all = self.plan_fetch(fetch, fetch.targets.keys(), &SortedMap::new());
        fetch.reader.replica == NodeId::NONE
            || all.answers.iter().all(|(wanted, _)| fetch.news.contains(&wanted.place))
    }

    pub(super) fn expire_fetches(&mut self, now: Now, effects: &mut Effects) {
        while let Some(id) = self.fetches.waiting.expired(now.mono)
            && let Some(fetch) = self.fetches.waiting.get(id)
        {
            cold_path();
            self.serve_parked(now, id, self.plan_news(fetch), effects);
        }
    }

    /// This broker leads the partition no more: everybody who waits for it is told.
    pub(super) fn fail_waiting(&mut self, now: Now, partition: &TopicPartition, effects: &mut Effects) {
        self.release_produces(partition, effects);
        self.produces.forget_partition(partition);
        self.release_ends(partition, effects);
        self.release_deletions(partition, effects);
        self.release_fetches(now, partition, effects);
    }
}

fn topic<'a>(image: &'a MetadataImage, topic: &TopicKey) -> Option<&'a TopicImage> {
    match topic {
        TopicKey::Name(name) => image.topics().get(name),
        TopicKey::Id(id) => image.topic_by_id(*id),
    }
}

fn target(image: &MetadataImage, wanted: Wanted) -> Target {
    let name = match &wanted.topic {
        TopicKey::Name(name) => image.topics().get(name).map(|topic| &topic.name),
        TopicKey::Id(id) => image.topic_name(*id),
    };
    let partition =
        name.map(|name| TopicPartition { topic: name.clone(), partition: wanted.fetch.partition });
    Target { partition, wanted }
}

fn record_bytes(fetched: &FetchedPartition) -> usize {
    fetched.records_in_file.as_ref().map_or(fetched.records.len(), FileRange::length)
}

/// Groups neighbours of one topic, as the response has them.
fn by_topic(answered: Vec<Answered>) -> Vec<FetchedTopic> {
    let mut topics: Vec<FetchedTopic> = Vec::with_capacity(answered.len().min(1));
    for (wanted, fetched) in answered {
        let (name, id): (Option<TopicName>, TopicId) = match wanted.topic {
            TopicKey::Name(name) => (Some(name), TopicId::ZERO),
            TopicKey::Id(id) => (None, id),
        };
        match topics.last_mut() {
            Some(last) if last.name == name && last.id == id => last.partitions.push(fetched),
            _ => topics.push(FetchedTopic { name, id, partitions: vec![fetched] }),
        }
    }
    topics
}
