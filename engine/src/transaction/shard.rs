//! One partition of `__transaction_state`: its transactional ids, and who is told what.

use std::collections::{BTreeMap, BTreeSet};

use super::record::Record;
use super::state::{State, Transaction, is_exhausted};
use super::{Answer, EPOCH_EACH, End, Outcome, Then, Ticket, Write};
use crate::config::TransactionConfig;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::id::{ProducerId, TopicPartition};
use crate::message::{
    DescribedTransaction, EndTxnRequest, InitProducerIdRequest, ListTransactionsRequest, ListedTransaction,
    PartitionsToAdd, TransactionOutcome,
};
use crate::time::{Duration, Instant, Now, Timestamp};
use crate::variant::{FirstEpoch, Guard, LoadingBug, ProtocolVariant};

/// How long after a write that failed the end of a transaction is tried to be noted again.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// What is known of an id besides what is stored. A new coordinator begins without it.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Live {
    /// The epoch before the last change, if the producer may not have heard of the change; or -1.
    last_epoch: i16,
    /// That epoch before the record that is on its way: it counts again if the record is refused.
    last_epoch_before: Option<i16>,
    /// A record of it is on its way.
    is_pending: bool,
    /// Partitions that join the transaction with that record. Until it is committed, it may be lost, and what they had taken
    /// would never end.
    adding: BTreeSet<TopicPartition>,
    /// Partitions that do not have the outcome yet.
    unmarked: BTreeSet<TopicPartition>,
    /// Epochs that were used up without being written.
    wasted: i16,
}

impl Default for Live {
    fn default() -> Live {
        Live {
            last_epoch: -1,
            last_epoch_before: None,
            is_pending: false,
            adding: BTreeSet::new(),
            unmarked: BTreeSet::new(),
            wasted: 0,
        }
    }
}

/// The transactional ids of one partition.
#[derive(Debug)]
pub struct Shard {
    config: TransactionConfig,
    /// The newest protocol that is spoken (`transaction.version`).
    version: i16,
    stored: BTreeMap<String, Transaction>,
    live: BTreeMap<String, Live>,
    /// When transactions are looked through for those that take too long.
    next_abort: Option<Instant>,
    /// When ids are looked through for those that nobody uses.
    next_expiry: Option<Instant>,
    /// Ids whose end could not be noted, and when that is tried again.
    unfinished: Option<(Instant, BTreeSet<String>)>,
    variant: ProtocolVariant,
}

/// The first epoch with [`FirstEpoch::NearTheLast`].
const NEAR_THE_LAST: i16 = i16::MAX - 20;

type Refused<T> = Result<T, ErrorCode>;

impl Shard {
    /// A shard that knows nothing yet: replay the log, then [`Shard::start`] it.
    #[must_use]
    pub fn new(config: TransactionConfig, version: i16) -> Shard {
        Shard {
            config,
            version,
            stored: BTreeMap::new(),
            live: BTreeMap::new(),
            next_abort: None,
            next_expiry: None,
            unfinished: None,
            variant: ProtocolVariant::SAFE,
        }
    }

    /// Another protocol is the newest from now on.
    pub fn set_version(&mut self, version: i16) {
        self.version = version;
    }

    /// The same with the bugs of a variant.
    #[must_use]
    pub fn with_variant(self, variant: ProtocolVariant) -> Shard {
        Shard { variant, ..self }
    }

    /// A record as this coordinator reads it from the log.
    pub(crate) fn as_loaded(&self, mut record: Record) -> Record {
        if self.variant.loading == LoadingBug::TransactionStartNotLoaded
            && let Some(value) = record.value.as_mut().filter(|value| value.state == State::Ongoing)
        {
            value.started = value.updated;
        }
        record
    }

    /// Takes in a record of the log: the only way in which what is stored changes.
    pub fn replay(&mut self, record: &Record) {
        match &record.value {
            Some(value) => {
                self.stored.insert(record.id.clone(), value.clone());
            }
            None => {
                self.stored.remove(&record.id);
            }
        }
    }

    /// The whole log is replayed: what was decided goes on.
    pub fn start(&mut self, now: Now, out: &mut Outcome) {
        self.next_abort = Some(now.mono.after(self.config.abort_timed_out_interval));
        self.next_expiry = Some(now.mono.after(self.config.remove_expired_interval));
        let ending = self.stored.iter().filter(|(_, stored)| stored.state.is_ending());
        let ending: Vec<String> = ending.map(|(id, _)| id.clone()).collect();
        ending.iter().for_each(|id| self.tell_partitions(now, id, out));
    }

    /// What is stored, by id.
    #[must_use]
    pub fn stored(&self) -> &BTreeMap<String, Transaction> {
        &self.stored
    }

    fn is_pending(&self, id: &str) -> bool {
        self.live.get(id).is_some_and(|live| live.is_pending)
            || self.stored.get(id).is_some_and(|stored| stored.state.is_ending())
    }

    fn write(&mut self, id: &str, value: Transaction, last_epoch: i16, then: Then, out: &mut Outcome) {
        let live = self.live.entry(id.to_owned()).or_default();
        live.last_epoch_before = Some(live.last_epoch);
        (live.last_epoch, live.is_pending) = (last_epoch, true);
        let mut notes = Vec::new();
        if let Some(committed) = value.state.outcome().filter(|_| value.state.is_ending()) {
            notes.push(Event::TransactionDecided {
                id: id.to_owned(),
                producer: value.producer,
                epoch: value.epoch,
                committed,
                partitions: value.partitions.iter().cloned().collect(),
            });
        }
        out.writes.push(Write { record: Record { id: id.to_owned(), value: Some(value) }, then, notes });
    }

    /// A producer takes the id: whoever had it before can write no more. `fresh` is a producer id that nobody has; it is taken
    /// if it is needed.
    pub fn init(
        &mut self,
        now: Now,
        ticket: Ticket,
        request: &InitProducerIdRequest,
        fresh: &mut Option<ProducerId>,
        out: &mut Outcome,
    ) {
        if let Err(error) = self.decide_init(now, ticket, request, fresh, out) {
            out.answers.push((ticket, error.into()));
        }
    }

    fn decide_init(
        &mut self,
        now: Now,
        ticket: Ticket,
        request: &InitProducerIdRequest,
        fresh: &mut Option<ProducerId>,
        out: &mut Outcome,
    ) -> Refused<()> {
        let id = request.transactional_id.as_deref().unwrap_or_default();
        let timeout = request.transaction_timeout_ms;
        if timeout <= 0 || timeout > self.config.max_timeout_ms {
            return Err(ErrorCode::InvalidTransactionTimeout);
        }
        if self.is_pending(id) {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let take = |fresh: &mut Option<ProducerId>| fresh.take().ok_or(ErrorCode::CoordinatorLoadInProgress);
        let current = match self.stored.get(id) {
            Some(stored) => stored.clone(),
            None => Transaction::new(take(fresh)?),
        };
        let named = (request.producer_id != ProducerId::NONE)
            .then_some((request.producer_id, request.producer_epoch));
        // An id that was used up before may be named by who did not hear of the new one.
        let is_owner = |(producer, epoch): (ProducerId, i16)| {
            current.epoch == -1
                || producer == current.producer
                || producer == current.previous && is_exhausted(epoch)
        };
        if named.is_some_and(|named| !is_owner(named)) {
            return Err(ErrorCode::ProducerFenced);
        }
        if current.state == State::Ongoing {
            // Whoever has it open is fenced with its end. The caller comes again, and gets an epoch of its own then.
            let then =
                Then { id: id.to_owned(), answer: Some((ticket, ErrorCode::ConcurrentTransactions.into())) };
            self.fence(now, id, &current, then, out);
            return Ok(());
        }
        let epoch = named.map(|(_, epoch)| epoch);
        let next = match (current.epoch, self.variant.first_epoch) {
            (-1, FirstEpoch::NearTheLast) => NEAR_THE_LAST,
            (epoch, _) => epoch.saturating_add(1),
        };
        let (producer, epoch, last) = match epoch {
            _ if is_exhausted(current.epoch) && epoch.is_none_or(|epoch| epoch == current.epoch) => {
                (take(fresh)?, 0, epoch.map_or(-1, |_| current.epoch))
            }
            None => (current.producer, next, -1),
            Some(epoch) if current.epoch == -1 || epoch == current.epoch => {
                (current.producer, next, current.epoch)
            }
            // Its transaction was aborted in the epoch that is kept for that. Nobody gets it: it could not be fenced.
            Some(epoch) if epoch == self.last_epoch(id) && current.epoch == i16::MAX => {
                (take(fresh)?, 0, epoch)
            }
            // It did not hear the answer, and asks again.
            Some(epoch) if epoch == self.last_epoch(id) => (current.producer, current.epoch, epoch),
            Some(_) => return Err(ErrorCode::ProducerFenced),
        };
        let answer = Answer { error: ErrorCode::None, producer, epoch };
        let then = Then { id: id.to_owned(), answer: Some((ticket, answer)) };
        self.write(id, current.begun(now.wall, (producer, epoch), timeout), last, then, out);
        Ok(())
    }

    fn last_epoch(&self, id: &str) -> i16 {
        self.live.get(id).map_or(-1, |live| live.last_epoch)
    }

    /// Aborts an open transaction in the next epoch, so that its producer can go on with nothing.
    fn fence(&mut self, now: Now, id: &str, current: &Transaction, then: Then, out: &mut Outcome) {
        let wasted = self.live.get(id).map_or(0, |live| live.wasted);
        if wasted > 0 && current.epoch.checked_add(wasted).is_none_or(is_exhausted) {
            out.answers.extend(then.answer.map(|(ticket, _)| (ticket, ErrorCode::UnknownServerError.into())));
            return;
        }
        let (fenced, last) = if self.version >= EPOCH_EACH {
            (current.decided(now.wall, false, self.version, ProducerId::NONE), current.epoch)
        } else {
            let raised = Transaction { epoch: current.epoch.saturating_add(1), ..current.clone() };
            (raised.decided(now.wall, false, 0, ProducerId::NONE), -1)
        };
        self.write(id, fenced, last, then, out);
    }

    /// The state of an id for a producer that says to have it.
    fn owned(&self, id: &str, (producer, epoch): (ProducerId, i16)) -> Refused<&Transaction> {
        let stored = self.stored.get(id).ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if stored.producer != producer {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if stored.epoch == epoch { Ok(stored) } else { Err(ErrorCode::ProducerFenced) }
    }

    /// Partitions get records of a transaction.
    pub fn add(
        &mut self,
        now: Now,
        ticket: Ticket,
        adding: &PartitionsToAdd,
        version: i16,
        out: &mut Outcome,
    ) {
        let id = adding.transactional_id.as_str();
        let owner = (adding.producer_id, adding.producer_epoch);
        let decided = match self.stored.get(id) {
            Some(_) if self.is_pending(id) => Err(ErrorCode::ConcurrentTransactions),
            _ => self.owned(id, owner),
        };
        let current = match decided {
            Ok(current) => current,
            Err(error) => return out.answers.push((ticket, error.into())),
        };
        let has_all = adding.partitions.iter().all(|partition| current.partitions.contains(partition));
        if current.state == State::Ongoing && has_all {
            return out.answers.push((ticket, ErrorCode::None.into()));
        }
        let next = current.with(now.wall, &adding.partitions, version);
        let joining = next.partitions.difference(&current.partitions).cloned().collect();
        let then = Then { id: id.to_owned(), answer: Some((ticket, ErrorCode::None.into())) };
        self.write(id, next, self.last_epoch(id), then, out);
        self.live.entry(id.to_owned()).or_default().adding = joining;
    }

    /// Whether partitions are part of a transaction, one by one.
    #[must_use]
    pub fn verify(&self, adding: &PartitionsToAdd) -> Vec<TransactionOutcome> {
        let owned = self.owned(&adding.transactional_id, (adding.producer_id, adding.producer_epoch));
        let live = self.live.get(&adding.transactional_id);
        let is_joining =
            |partition: &TopicPartition| live.is_some_and(|live| live.adding.contains(partition));
        let judge = |partition: &TopicPartition| match owned {
            Err(error) => error,
            Ok(stored) if stored.state.is_ending() => ErrorCode::ConcurrentTransactions,
            Ok(stored) if stored.partitions.contains(partition) && !is_joining(partition) => ErrorCode::None,
            Ok(_) => ErrorCode::TransactionAbortable,
        };
        let outcome = |partition: &TopicPartition| TransactionOutcome {
            partition: partition.clone(),
            error: judge(partition),
        };
        adding.partitions.iter().map(outcome).collect()
    }

    /// A producer ends its transaction.
    pub fn end(
        &mut self,
        now: Now,
        ticket: Ticket,
        request: &EndTxnRequest,
        version: i16,
        fresh: &mut Option<ProducerId>,
        out: &mut Outcome,
    ) {
        let decided = if version >= EPOCH_EACH {
            self.judge_end(request)
        } else {
            self.judge_end_of_old(request).map(|answer| (answer, false))
        };
        let id = request.transactional_id.as_str();
        let Some(stored) = self.stored.get(id) else {
            return out.answers.push((ticket, ErrorCode::InvalidProducerIdMapping.into()));
        };
        let next = match decided {
            Err(error) => return out.answers.push((ticket, error.into())),
            // It is decided already: the producer did not hear of it.
            Ok((Some(answer), _)) => return out.answers.push((ticket, answer)),
            Ok((None, true)) if is_exhausted(stored.epoch) => match fresh.take() {
                Some(next) => next,
                None => return out.answers.push((ticket, ErrorCode::CoordinatorLoadInProgress.into())),
            },
            Ok(_) => ProducerId::NONE,
        };
        let decided = stored.decided(now.wall, request.committed, version, next);
        let (producer, epoch) = if version >= EPOCH_EACH { decided.after() } else { (ProducerId::NONE, -1) };
        // Who did not hear the answer asks again with the epoch that it had.
        let last = if version >= EPOCH_EACH { request.producer_epoch } else { self.last_epoch(id) };
        let answer = Answer { error: ErrorCode::None, producer, epoch };
        let then = Then { id: id.to_owned(), answer: Some((ticket, answer)) };
        self.write(id, decided, last, then, out);
    }

    /// What an end comes to where an epoch lasts for many transactions: an answer, or that it is to be decided.
    fn judge_end_of_old(&self, request: &EndTxnRequest) -> Refused<Option<Answer>> {
        let id = request.transactional_id.as_str();
        let stored = match self.owned(id, (request.producer_id, request.producer_epoch)) {
            Err(ErrorCode::ProducerFenced) if self.variant.transaction_owner_check == Guard::Off => {
                self.stored.get(id)
            }
            owned => Some(owned?),
        };
        let stored = stored.ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if self.is_pending(id) {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        match stored.state {
            State::Ongoing => Ok(None),
            state if state.outcome() == Some(request.committed) => Ok(Some(ErrorCode::None.into())),
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// What an end comes to where each transaction has an epoch of its own: an answer, or that it is to be decided, in which
    /// case the next epoch begins. A producer that did not hear the answer asks again with the epoch before.
    fn judge_end(&self, request: &EndTxnRequest) -> Refused<(Option<Answer>, bool)> {
        let id = request.transactional_id.as_str();
        let stored = self.stored.get(id).ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if self.is_pending(id) {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let (producer, epoch) = (request.producer_id, request.producer_epoch);
        let of_last_epoch = stored.previous == producer && epoch == i16::MAX - 1 && stored.epoch == 0;
        let is_repeated = of_last_epoch || i32::from(stored.epoch) == i32::from(epoch) + 1;
        if stored.producer != producer && !of_last_epoch {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if self.variant.transaction_owner_check == Guard::Off && stored.state == State::Ongoing {
            return Ok((None, true));
        }
        let was_ended = stored.state.outcome().is_some();
        if epoch != stored.epoch && !(was_ended && is_repeated) {
            return Err(ErrorCode::ProducerFenced);
        }
        match stored.state {
            State::Ongoing => Ok((None, true)),
            // Nothing was written, and the producer wants to be sure.
            _ if !request.committed && !is_repeated => Ok((None, true)),
            // The last epoch is kept to fence with. Instead of it the producer gets another id.
            State::CompleteAbort if !request.committed && stored.epoch == i16::MAX => Ok((None, true)),
            state if is_repeated && state.outcome() == Some(request.committed) => {
                let (producer, epoch) = (stored.producer, stored.epoch);
                Ok((Some(Answer { error: ErrorCode::None, producer, epoch }), false))
            }
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// The high watermark has passed a write.
    pub fn committed(&mut self, now: Now, then: Then, out: &mut Outcome) {
        let Then { id, answer } = then;
        out.answers.extend(answer);
        let Some(stored) = self.stored.get(&id) else {
            // It is forgotten.
            self.live.remove(&id);
            return;
        };
        if let Some(live) = self.live.get_mut(&id) {
            (live.is_pending, live.last_epoch_before) = (false, None);
            live.adding.clear();
        }
        if stored.state.is_ending() {
            self.tell_partitions(now, &id, out);
        }
    }

    /// A write was not appended.
    pub fn failed(&mut self, now: Now, then: Then, error: ErrorCode, out: &mut Outcome) {
        out.answers.extend(then.answer.map(|(ticket, _)| (ticket, error.into())));
        if let Some(live) = self.live.get_mut(&then.id) {
            live.is_pending = self.variant.transaction_write_failure == Guard::Off;
            live.adding.clear();
            live.last_epoch = live.last_epoch_before.take().unwrap_or(live.last_epoch);
            live.wasted += i16::from(self.variant.epoch_write_failure == Guard::Off);
        }
        if self.stored.get(&then.id).is_some_and(|stored| stored.state.is_ending()) {
            let retry = now.mono.after(RETRY_AFTER);
            self.unfinished.get_or_insert_with(|| (retry, BTreeSet::new())).1.insert(then.id);
        }
    }

    /// A write is appended and not committed in time: whoever waits is told that nobody knows. It counts all the same once it
    /// is committed.
    pub fn late(then: &mut Then, error: ErrorCode, out: &mut Outcome) {
        out.answers.extend(then.answer.take().map(|(ticket, _)| (ticket, error.into())));
    }

    /// The partition is led by another broker: everybody who waits for a write is told.
    pub fn resign(writes: impl IntoIterator<Item = Then>, out: &mut Outcome) {
        for then in writes {
            out.answers.extend(then.answer.map(|(ticket, _)| (ticket, ErrorCode::NotCoordinator.into())));
        }
    }

    /// The outcome is decided: the partitions are to be told.
    fn tell_partitions(&mut self, now: Now, id: &str, out: &mut Outcome) {
        let Some(stored) = self.stored.get(id) else { return };
        self.live.entry(id.to_owned()).or_default().unmarked.clone_from(&stored.partitions);
        if stored.partitions.is_empty() {
            return self.complete(now, id, out);
        }
        out.ends.push(End {
            id: id.to_owned(),
            producer: stored.producer,
            epoch: stored.epoch,
            commit: stored.state == State::PrepareCommit,
            version: stored.version,
            partitions: stored.partitions.clone(),
        });
    }

    /// These partitions have the outcome of a transaction, or need it no more.
    pub fn told(
        &mut self,
        now: Now,
        id: &str,
        owner: (ProducerId, i16),
        partitions: &[TopicPartition],
        out: &mut Outcome,
    ) {
        let is_same =
            |stored: &Transaction| (stored.producer, stored.epoch) == owner && stored.state.is_ending();
        if !self.stored.get(id).is_some_and(is_same) {
            return;
        }
        let Some(live) = self.live.get_mut(id) else { return };
        partitions.iter().for_each(|partition| {
            live.unmarked.remove(partition);
        });
        if live.unmarked.is_empty() && !live.is_pending {
            self.complete(now, id, out);
        }
    }

    fn complete(&mut self, now: Now, id: &str, out: &mut Outcome) {
        let Some(stored) = self.stored.get(id) else { return };
        let completed = stored.completed(now.wall);
        let then = Then { id: id.to_owned(), answer: None };
        self.write(id, completed, self.last_epoch(id), then, out);
    }

    /// When [`Shard::tick`] has something to do.
    #[must_use]
    pub fn next_wakeup(&self) -> Option<Instant> {
        let retry = self.unfinished.as_ref().map(|(at, _)| *at);
        let ids = !self.stored.is_empty();
        let checks = [self.next_abort.filter(|_| ids), self.next_expiry.filter(|_| ids)];
        checks.into_iter().flatten().chain(retry).min()
    }

    /// Does what is due: ends transactions that take too long, and forgets ids that nobody uses.
    pub fn tick(&mut self, now: Now, out: &mut Outcome) {
        if let Some((_, ids)) = self.unfinished.take_if(|(at, _)| *at <= now.mono) {
            for id in ids {
                let is_told =
                    self.live.get(&id).is_some_and(|live| live.unmarked.is_empty() && !live.is_pending);
                if is_told && self.stored.get(&id).is_some_and(|stored| stored.state.is_ending()) {
                    self.complete(now, &id, out);
                }
            }
        }
        if self.next_abort.is_some_and(|at| at <= now.mono) {
            self.next_abort = Some(now.mono.after(self.config.abort_timed_out_interval));
            self.abort_timed_out(now, out);
        }
        if self.next_expiry.is_some_and(|at| at <= now.mono) {
            self.next_expiry = Some(now.mono.after(self.config.remove_expired_interval));
            self.forget_unused(now, out);
        }
    }

    fn abort_timed_out(&mut self, now: Now, out: &mut Outcome) {
        let is_late = |stored: &Transaction| {
            stored.state == State::Ongoing
                && stored.started.0.saturating_add(stored.timeout_ms.into()) < now.wall.0
        };
        let late = self.stored.iter().filter(|(id, stored)| is_late(stored) && !self.is_pending(id));
        let late: Vec<(String, Transaction)> =
            late.map(|(id, stored)| (id.clone(), stored.clone())).collect();
        for (id, stored) in late {
            let then = Then { id: id.clone(), answer: None };
            match self.variant.transaction_timeout_fencing {
                Guard::On => self.fence(now, &id, &stored, then, out),
                Guard::Off => {
                    self.write(&id, stored.decided(now.wall, false, 0, ProducerId::NONE), -1, then, out);
                }
            }
        }
    }

    fn forget_unused(&mut self, now: Now, out: &mut Outcome) {
        let expiration = i64::try_from(self.config.id_expiration.as_millis()).unwrap_or(i64::MAX);
        let unused = self.stored.iter().filter(|(id, stored)| {
            let rests = stored.state != State::Ongoing && !self.is_pending(id);
            rests && stored.updated.0 <= now.wall.0.saturating_sub(expiration)
        });
        let unused: Vec<String> = unused.map(|(id, _)| id.clone()).collect();
        for id in unused {
            self.live.entry(id.clone()).or_default().is_pending = true;
            let then = Then { id: id.clone(), answer: None };
            out.writes.push(Write { record: Record { id, value: None }, then, notes: Vec::new() });
        }
    }

    /// What is known of an id.
    #[must_use]
    pub fn describe(&self, id: &str) -> DescribedTransaction {
        let Some(stored) = self.stored.get(id) else {
            return DescribedTransaction {
                error: ErrorCode::TransactionalIdNotFound,
                transactional_id: id.to_owned(),
                started: Timestamp(0),
                producer_id: ProducerId(0),
                ..DescribedTransaction::default()
            };
        };
        let live = self.live.get(id).filter(|live| stored.state.is_ending() && !live.is_pending);
        let unmarked = live.map(|live| &live.unmarked);
        DescribedTransaction {
            error: ErrorCode::None,
            transactional_id: id.to_owned(),
            state: stored.state.name().to_owned(),
            timeout_ms: stored.timeout_ms,
            started: stored.started,
            producer_id: stored.producer,
            producer_epoch: stored.epoch,
            partitions: unmarked.unwrap_or(&stored.partitions).iter().cloned().collect(),
        }
    }

    /// The ids that a list asks for; `matches` judges their names.
    #[must_use]
    pub fn list(
        &self,
        now: Timestamp,
        request: &ListTransactionsRequest,
        matches: impl Fn(&str) -> bool,
    ) -> Vec<ListedTransaction> {
        let is_asked = |id: &str, stored: &Transaction| {
            (request.producer_ids.is_empty() || request.producer_ids.contains(&stored.producer))
                && (request.states.is_empty()
                    || request.states.iter().any(|state| state == stored.state.name()))
                && (request.longer_than_ms < 0
                    || now.0.saturating_sub(stored.started.0) > request.longer_than_ms)
                && matches(id)
        };
        let asked = self.stored.iter().filter(|(id, stored)| is_asked(id, stored));
        asked
            .map(|(id, stored)| ListedTransaction {
                transactional_id: id.clone(),
                producer_id: stored.producer,
                state: stored.state.name().to_owned(),
            })
            .collect()
    }

    /// Panics on a bug of ours.
    pub fn invariants(&self) {
        for (id, stored) in &self.stored {
            assert!(stored.epoch >= 0, "{id}: stored without an epoch");
            assert!(
                stored.state != State::Empty || stored.partitions.is_empty(),
                "{id}: empty with partitions"
            );
        }
        for (id, live) in &self.live {
            let ending = self.stored.get(id).is_some_and(|stored| stored.state.is_ending());
            assert!(
                live.unmarked.is_empty() || ending,
                "{id}: partitions wait for an outcome nobody decided"
            );
        }
    }
}
