//! What a transactional producer and the coordinator of its `transactional.id` say to each other (KIP-98, KIP-360, KIP-890;
//! the transactional half of Kafka's `TransactionManager`).
//!
//! Each question is asked again where that may help, and its caller waits for at most `max.block.ms`. As in Kafka, who the producer is
//! and the end of a transaction are asked for until they are answered: the next call waits for the same answer. Offsets that are not
//! taken in time are given up, and the transaction with them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use super::Shared;
use super::sequences::Identity;
use super::transaction::BeginError;
use crate::client::cluster::Cluster;
use crate::client::connection::ConnectionError;
use crate::client::consumer::to_commit;
use crate::client::coordinator::Coordinator;
use crate::client::outcome::{ClientError, Outcome};
use crate::client::signal::{Lasting, within};
use crate::client::{GroupMetadata, OffsetMetadata, Offsets};
use crate::driver::{Clock as _, Platform};
use crate::error::ErrorCode;
use crate::id::{ProducerId, TopicPartition};
use crate::message::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    ApiKey, EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse, PartitionsToAdd,
    Request, Response, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use crate::time::Duration;
use crate::variant::TransactionProtocol;

/// How long to wait until partitions are announced again (Kafka's `ADD_PARTITIONS_RETRY_BACKOFF_MS`).
const ENDING: Duration = Duration::from_millis(20);

/// How the producer stands with its coordinator.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Standing {
    /// It has to ask who it is.
    Unknown,
    /// It may begin a transaction.
    Ready,
    /// A transaction is open.
    Open,
    /// A transaction is to end, and the coordinator has not confirmed it.
    Ending {
        /// With its records.
        commit: bool,
    },
    /// Another producer has the id, or this one may not use it.
    Lost(ClientError),
}

/// A `transactional.id` and who answers for it.
pub(super) struct Ownership<P: Platform> {
    pub(super) id: String,
    coordinator: Coordinator<P>,
    pub(super) standing: RefCell<Standing>,
    /// The protocol in which a transaction's partitions have to be announced.
    announces: Cell<bool>,
    /// Coordinators of the groups whose offsets were committed.
    groups: RefCell<BTreeMap<String, Rc<Coordinator<P>>>>,
    /// Transactions begun.
    count: Cell<u64>,
    /// The questions that go on when `max.block.ms` has passed.
    identity: Lasting<Result<InitProducerIdResponse, ClientError>>,
    end: Lasting<Result<EndTxnResponse, ClientError>>,
}

/// The transaction that is open, as the sender sees it.
#[derive(Default)]
pub(super) struct Open {
    /// An answer to an earlier transaction is none to this one.
    number: u64,
    /// The coordinator knows of it, or may.
    pub(super) is_known: bool,
    /// Why it can only be aborted.
    pub(super) failure: Option<ClientError>,
    /// A batch with a number was given up. Until version 2 of the protocol only a new epoch begins at 0 again (KIP-360).
    pub(super) lacks_numbers: bool,
    /// Partitions are being announced.
    pub(super) is_announcing: bool,
}

impl<P: Platform> Ownership<P> {
    pub(super) fn new(cluster: &Cluster<P>, transactional_id: &str) -> Self {
        Ownership {
            id: transactional_id.to_owned(),
            coordinator: Coordinator::of_transactions(cluster, transactional_id),
            standing: RefCell::new(Standing::Unknown),
            announces: Cell::new(false),
            groups: RefCell::default(),
            count: Cell::new(0),
            identity: Lasting::new(),
            end: Lasting::new(),
        }
    }

    pub(super) fn standing(&self) -> Standing {
        self.standing.borrow().clone()
    }

    fn stands(&self, standing: Standing) {
        *self.standing.borrow_mut() = standing;
    }

    /// The coordinator of a group.
    fn group(&self, cluster: &Cluster<P>, group_id: &str) -> Rc<Coordinator<P>> {
        let mut groups = self.groups.borrow_mut();
        let new = || Rc::new(Coordinator::of_group(cluster, group_id));
        groups.entry(group_id.to_owned()).or_insert_with(new).clone()
    }
}

impl<P: Platform> Shared<P> {
    /// Gets everything out of the way of a new transaction: what an earlier one left, and the question who this is.
    pub(super) async fn make_ready(self: &Rc<Self>, ownership: &Ownership<P>) -> Result<(), BeginError> {
        loop {
            match ownership.standing() {
                Standing::Ready => return Ok(()),
                Standing::Lost(error) => return Err(BeginError::Lost(error)),
                Standing::Unknown => self.take_over(ownership).await?,
                Standing::Open => self.abandon(ownership).await,
                Standing::Ending { commit } => {
                    let ended = self.end(ownership, commit).await;
                    if let (Some(error), Standing::Ending { .. }) = (ended.error(), ownership.standing()) {
                        return Err(BeginError::Unanswered(error.clone()));
                    }
                }
            }
        }
    }

    /// Opens a transaction; the producer is ready.
    pub(super) fn open(&self, ownership: &Ownership<P>) {
        ownership.count.set(ownership.count.get() + 1);
        let state = &mut *self.state.borrow_mut();
        state.accumulator.announce_first(ownership.announces.get());
        state.open = Some(Open { number: ownership.count.get(), ..Open::default() });
        ownership.stands(Standing::Open);
    }

    /// Gives up what is not sent of the open transaction, and waits for the rest: it can only be aborted.
    pub(super) async fn abandon(&self, ownership: &Ownership<P>) {
        self.fail_transaction(&ClientError::Broker(ErrorCode::TransactionAbortable));
        self.signal.raise();
        self.flush().await;
        ownership.stands(Standing::Ending { commit: false });
    }

    /// The open transaction can only be aborted.
    pub(super) fn fail_transaction(&self, error: &ClientError) {
        self.state.borrow_mut().fail_transaction(error);
    }

    /// Asks who the producer is: from then on nobody who had the id before can write.
    async fn take_over(self: &Rc<Self>, ownership: &Ownership<P>) -> Result<(), BeginError> {
        // A producer that had the id and lost it to another one must not take it back.
        let known = self.state.borrow().accumulator.identity();
        let request = InitProducerIdRequest {
            transactional_id: Some(ownership.id.clone()),
            transaction_timeout_ms: i32::try_from(self.config.transaction_timeout.as_millis())
                .unwrap_or(i32::MAX),
            producer_id: known.map_or(ProducerId::NONE, |known| known.id),
            producer_epoch: known.map_or(-1, |known| known.epoch),
        };
        let error = |response: &InitProducerIdResponse| response.error;
        match self.insist(&ownership.identity, request.into(), error, &Rc::default()).await {
            Ok(InitProducerIdResponse { error: ErrorCode::None, producer_id: id, producer_epoch: epoch }) => {
                self.state.borrow_mut().accumulator.identify(Identity { id, epoch });
                ownership.stands(Standing::Ready);
                Ok(())
            }
            Ok(refused) => {
                let error = ClientError::Broker(refused.error);
                ownership.stands(Standing::Lost(error.clone()));
                Err(BeginError::Lost(error))
            }
            Err(error) => Err(BeginError::Unanswered(error)),
        }
    }

    /// Ends the transaction. Every record of it has its outcome.
    pub(super) async fn end(self: &Rc<Self>, ownership: &Ownership<P>, commit: bool) -> Outcome<()> {
        if let Standing::Lost(error) = ownership.standing() {
            return Outcome::Failed(error);
        }
        let (is_known, lacks_numbers, identity) = {
            let state = self.state.borrow();
            let open = state.open.as_ref();
            let lacks_numbers = open.is_some_and(|open| open.lacks_numbers);
            (open.is_some_and(|open| open.is_known), lacks_numbers, state.accumulator.identity())
        };
        let Some(identity) = identity.filter(|_| is_known) else {
            self.state.borrow_mut().open = None;
            ownership.stands(Standing::Ready);
            return Outcome::Ok(());
        };
        // A commit that was asked for and not answered may have been carried out.
        let doubt = Rc::new(Cell::new(ownership.standing() == Standing::Ending { commit: true }));
        ownership.stands(Standing::Ending { commit });
        let request = EndTxnRequest {
            transactional_id: ownership.id.clone(),
            producer_id: identity.id,
            producer_epoch: identity.epoch,
            committed: commit,
        };
        let error = |response: &EndTxnResponse| response.error;
        let error = match self.insist(&ownership.end, request.into(), error, &doubt).await {
            Ok(response) if response.error == ErrorCode::None => {
                let state = &mut *self.state.borrow_mut();
                state.open = None;
                let has_next = response.producer_id != ProducerId::NONE;
                if has_next {
                    let (id, epoch) = (response.producer_id, response.producer_epoch);
                    state.accumulator.identify(Identity { id, epoch });
                }
                ownership.stands(if lacks_numbers && !has_next {
                    Standing::Unknown
                } else {
                    Standing::Ready
                });
                return Outcome::Ok(());
            }
            Ok(response) if commit && response.error == ErrorCode::TransactionAbortable => {
                ownership.stands(Standing::Ending { commit: false });
                let error = ClientError::Broker(response.error);
                return if doubt.get() { Outcome::Unknown(error) } else { Outcome::Failed(error) };
            }
            // The coordinator has never heard of the transaction.
            Ok(response) if !commit && response.error == ErrorCode::InvalidTxnState => {
                self.state.borrow_mut().open = None;
                ownership.stands(Standing::Unknown);
                return Outcome::Ok(());
            }
            Ok(response) => {
                let error = ClientError::Broker(response.error);
                ownership.stands(Standing::Lost(error.clone()));
                error
            }
            Err(error) => error,
        };
        // Also if it is refused now: an earlier attempt may have committed it, before another producer came.
        if doubt.get() {
            return Outcome::Unknown(error);
        }
        if ownership.standing() == (Standing::Ending { commit: true }) {
            ownership.stands(Standing::Ending { commit: false });
        }
        Outcome::Failed(error)
    }

    /// Makes offsets of a group part of the open transaction.
    pub(super) async fn add_offsets(
        &self,
        ownership: &Ownership<P>,
        offsets: &Offsets,
        metadata: &OffsetMetadata,
        member: &GroupMetadata,
    ) -> Result<(), ClientError> {
        let identity = {
            let state = &mut *self.state.borrow_mut();
            if let Some(open) = &mut state.open {
                // It can still be aborted, which a refusal of the offsets might rule out.
                if let Some(failure) = &open.failure {
                    return Err(failure.clone());
                }
                open.is_known = true;
            }
            state.accumulator.identity().ok_or(ClientError::Broker(ErrorCode::InvalidTxnState))?
        };
        let limit = self.config.max_block;
        let broker =
            |error: ErrorCode| if error.is_error() { Err(ClientError::Broker(error)) } else { Ok(()) };
        if ownership.announces.get() {
            let request = AddOffsetsToTxnRequest {
                transactional_id: ownership.id.clone(),
                producer_id: identity.id,
                producer_epoch: identity.epoch,
                group_id: member.group_id.clone(),
            };
            let error = |response: &AddOffsetsToTxnResponse| response.error;
            let request = request.into();
            let answered = self.ask(ownership, &ownership.coordinator, &request, error, limit).await;
            broker(answered?.error)?;
        }
        let request = TxnOffsetCommitRequest {
            transactional_id: ownership.id.clone(),
            group_id: member.group_id.clone(),
            producer_id: identity.id,
            producer_epoch: identity.epoch,
            generation: member.generation,
            member_id: member.member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
            partitions: to_commit(offsets, metadata),
        };
        let error = |response: &TxnOffsetCommitResponse| {
            worst(response.partitions.iter().map(|outcome| outcome.error))
        };
        let group = ownership.group(&self.cluster, &member.group_id);
        let answered = self.ask(ownership, &group, &request.into(), error, limit).await;
        let error = error(&answered?);
        // Kafka's producer ends here, also if its transaction has only timed out. After a record that is refused so it goes on.
        if matches!(error, ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced) {
            ownership.stands(Standing::Lost(ClientError::Broker(error)));
        }
        broker(error)
    }

    /// Asks the coordinator of the `transactional.id` until it answers, and waits for that for at most `max.block.ms`.
    async fn insist<R>(
        self: &Rc<Self>,
        question: &Lasting<Result<R, ClientError>>,
        request: Request,
        error_of: fn(&R) -> ErrorCode,
        doubt: &Rc<Cell<bool>>,
    ) -> Result<R, ClientError>
    where
        R: TryFrom<Response, Error = ApiKey> + 'static,
    {
        let (shared, its_doubt) = (self.clone(), doubt.clone());
        let work = async move {
            let ownership = shared.ownership.as_ref().ok_or(ClientError::Closed)?;
            shared.until_answered(ownership, &ownership.coordinator, &request, error_of, &its_doubt).await
        };
        let limit = self.config.max_block;
        question.within(&self.platform, limit, work).await.unwrap_or_else(|| {
            doubt.set(true);
            Err(ClientError::ApiTimeout(limit))
        })
    }

    /// Asks a coordinator, and gives up after `limit`.
    async fn ask<R>(
        &self,
        ownership: &Ownership<P>,
        coordinator: &Coordinator<P>,
        request: &Request,
        error_of: impl Fn(&R) -> ErrorCode,
        limit: Duration,
    ) -> Result<R, ClientError>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let doubt = Cell::new(false);
        let work = self.until_answered(ownership, coordinator, request, error_of, &doubt);
        within(self.platform.clock(), limit, work).await.unwrap_or(Err(ClientError::ApiTimeout(limit)))
    }

    /// Asks a coordinator, again and again where that may help. There is `doubt` if an attempt that was not answered, or without a
    /// decision, may have been carried out.
    async fn until_answered<R>(
        &self,
        ownership: &Ownership<P>,
        coordinator: &Coordinator<P>,
        request: &Request,
        error_of: impl Fn(&R) -> ErrorCode,
        doubt: &Cell<bool>,
    ) -> Result<R, ClientError>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let wait = match request {
            // The last transaction is just ending, which takes less than the usual wait.
            Request::AddPartitionsToTxn(_) => self.config.retry_backoff.min(ENDING),
            _ => self.config.retry_backoff,
        };
        loop {
            if let Some(outcome) = self.ask_once(ownership, coordinator, request, &error_of, doubt).await {
                return outcome;
            }
            self.platform.clock().sleep(wait).await;
        }
    }

    /// Asks a coordinator; `None` if it may help to ask again.
    async fn ask_once<R>(
        &self,
        ownership: &Ownership<P>,
        coordinator: &Coordinator<P>,
        request: &Request,
        error_of: impl Fn(&R) -> ErrorCode,
        doubt: &Cell<bool>,
    ) -> Option<Result<R, ClientError>>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let connection = match coordinator.connect().await {
            Ok(connection) => connection,
            Err(error @ (ClientError::Closed | ClientError::Connection(ConnectionError::Refused(_)))) => {
                return Some(Err(self.cluster.given_up(error)));
            }
            Err(ClientError::Broker(error)) if !error.is_retriable() => {
                return Some(Err(ClientError::Broker(error)));
            }
            Err(_) => return None,
        };
        let newest = TransactionProtocol::EpochEach.version();
        ownership.announces.set(connection.transaction_version() < newest);
        let before = doubt.replace(true);
        match coordinator.ask_over::<R>(connection, request, self.config.request_timeout).await {
            Ok(response) => {
                let error = error_of(&response);
                if !error.is_retriable() {
                    doubt.set(before);
                    return Some(Ok(response));
                }
                let untouched = [ErrorCode::ConcurrentTransactions, ErrorCode::CoordinatorLoadInProgress];
                doubt.set(before || !untouched.contains(&error));
                if matches!(error, ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) {
                    coordinator.forget();
                }
                None
            }
            Err(error) => {
                doubt.set(before || error.sent);
                matches!(error.why, ConnectionError::Unsupported(_)).then(|| Err(error.into()))
            }
        }
    }
}

/// Tells the coordinator which partitions the open transaction will write to: until version 2 of the protocol it does not
/// learn that from the leaders.
pub(super) async fn announce<P: Platform>(shared: Rc<Shared<P>>, partitions: Vec<TopicPartition>) {
    let Some(ownership) = &shared.ownership else { return };
    let (number, identity) = {
        let state = &mut *shared.state.borrow_mut();
        let (Some(open), Some(identity)) = (&mut state.open, state.accumulator.identity()) else { return };
        open.is_known = true;
        (open.number, identity)
    };
    let adding = PartitionsToAdd {
        transactional_id: ownership.id.clone(),
        producer_id: identity.id,
        producer_epoch: identity.epoch,
        verify_only: false,
        partitions: partitions.clone(),
    };
    let request = AddPartitionsToTxnRequest { transactions: vec![adding] };
    let error_of = |response: &AddPartitionsToTxnResponse| {
        worst(response.transactions.iter().flat_map(|one| &one.partitions).map(|outcome| outcome.error))
    };
    // No call of the application waits for this, only its records do.
    let (request, limit) = (request.into(), shared.config.delivery_timeout);
    let mut asking = pin!(shared.ask(ownership, &ownership.coordinator, &request, error_of, limit));
    // Asked again after its transaction, it would open another one of which the producer knows nothing.
    let is_wanted = |open: &Open| open.number == number && open.failure.is_none();
    let while_wanted = poll_fn(|context| {
        let is_wanted = shared.state.borrow().open.as_ref().is_some_and(is_wanted);
        if is_wanted { asking.as_mut().poll(context).map(Some) } else { Poll::Ready(None) }
    });
    let Some(answered) = while_wanted.await else { return };
    let refused = match answered {
        Ok(response) => Some(error_of(&response)).filter(|error| error.is_error()).map(ClientError::Broker),
        Err(error) => Some(error),
    };
    let state = &mut *shared.state.borrow_mut();
    if let Some(open) = &mut state.open {
        open.is_announcing = false;
        match refused {
            None => state.accumulator.announced(partitions),
            Some(error) => state.fail_transaction(&error),
        }
        shared.signal.raise();
    }
}

/// The error that decides: one that no other attempt mends, if there is one.
fn worst(errors: impl Iterator<Item = ErrorCode>) -> ErrorCode {
    let badness = |error: &ErrorCode| match error {
        ErrorCode::None => 0,
        // Another one is the reason.
        ErrorCode::OperationNotAttempted => 1,
        error if error.is_retriable() => 2,
        _ => 3,
    };
    errors.max_by_key(badness).unwrap_or(ErrorCode::None)
}
