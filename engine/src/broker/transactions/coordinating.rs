//! What producers, leaders and admin clients ask a coordinator of transactions.

use crate::broker::Broker;
use crate::broker::hosting::Shard as _;
use crate::error::ErrorCode;
use crate::id::{ConnectionId, Endpoint, NodeId, PartitionIndex, ProducerId, TopicName, TopicPartition};
use crate::machine::{Effects, RequestContext};
use crate::message::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddedPartitions, DescribeTransactionsResponse, DescribedTransaction, EndTxnRequest, EndTxnResponse,
    InitProducerIdRequest, InitProducerIdResponse, ListTransactionsRequest, ListTransactionsResponse,
    PartitionsToAdd, Request, TransactionOutcome,
};
use crate::time::{Now, Timestamp};
use crate::transaction::{Answer, EPOCH_EACH, Outcome, Shard, State, Ticket};

/// What an answer of a shard is for.
#[derive(Debug)]
pub(super) enum Asked {
    Init(RequestContext),
    Offsets(RequestContext),
    End(RequestContext),
    /// One transaction of a request about many.
    Part {
        gather: u64,
        place: usize,
    },
}

/// A request that adds partitions to transactions.
#[derive(Debug)]
pub(super) struct Gather {
    pub(super) context: RequestContext,
    transactions: Vec<AddedPartitions>,
    /// So many have no outcome yet.
    open: usize,
}

impl Asked {
    pub(super) fn connection(&self) -> Option<ConnectionId> {
        match self {
            Asked::Init(context) | Asked::Offsets(context) | Asked::End(context) => Some(context.connection),
            Asked::Part { .. } => None,
        }
    }
}

/// Older versions have no word for a producer that another instance has fenced.
fn in_words_of(context: &RequestContext, knows_since: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if context.api_version < knows_since => ErrorCode::InvalidProducerEpoch,
        error => error,
    }
}

/// What one transaction is told of all its partitions.
fn all(adding: &PartitionsToAdd, error: ErrorCode) -> Vec<TransactionOutcome> {
    let outcome = |partition: &TopicPartition| TransactionOutcome { partition: partition.clone(), error };
    adding.partitions.iter().map(outcome).collect()
}

impl Broker {
    pub(in crate::broker) fn on_transaction_request(
        &mut self,
        now: Now,
        context: RequestContext,
        request: Request,
        effects: &mut Effects,
    ) {
        match request {
            Request::AddPartitionsToTxn(request) => self.on_add_partitions(now, context, &request, effects),
            Request::AddOffsetsToTxn(request) => self.on_add_offsets(now, context, &request, effects),
            Request::EndTxn(request) => self.on_end_transaction(now, context, &request, effects),
            Request::WriteTxnMarkers(request) => self.on_write_ends(now, context, &request, effects),
            Request::DescribeTransactions(request) => {
                let transactions = request.transactional_ids.iter().map(|id| self.describe_transaction(id));
                let response = DescribeTransactionsResponse { transactions: transactions.collect() };
                effects.respond(&context, response.into());
            }
            Request::ListTransactions(request) => {
                effects.respond(&context, self.list_transactions(now.wall, &request).into());
            }
            other => panic!("{:?} is about no transaction", other.key()),
        }
    }

    fn transaction_ticket(&mut self, asked: Asked) -> Ticket {
        self.transactions.last_ticket += 1;
        let ticket = Ticket(self.transactions.last_ticket);
        self.transactions.tickets.insert(ticket, asked);
        ticket
    }

    /// The shard that keeps a transactional id.
    ///
    /// # Errors
    /// NOT_COORDINATOR, or COORDINATOR_LOAD_IN_PROGRESS.
    fn shard_of_transaction(&mut self, id: &str) -> Result<(PartitionIndex, &mut Shard), ErrorCode> {
        let index = self.partition_of_key(Shard::TOPIC, id).ok_or(ErrorCode::NotCoordinator)?;
        Ok((index, self.transactions.shards.of(index)?))
    }

    /// Asks the shard of an id, and does what it decides.
    fn ask_coordinator(
        &mut self,
        now: Now,
        id: &str,
        asked: Asked,
        decide: impl FnOnce(&mut Shard, Ticket, &mut Outcome),
        effects: &mut Effects,
    ) {
        let ticket = self.transaction_ticket(asked);
        match self.shard_of_transaction(id) {
            Ok((index, shard)) => {
                let mut out = Outcome::default();
                decide(shard, ticket, &mut out);
                Shard::carry_out(self, now, index, out, effects);
            }
            Err(error) => self.answer_transaction(ticket, error.into(), effects),
        }
    }

    /// Sends an answer, or keeps it until the others are there.
    pub(super) fn answer_transaction(&mut self, ticket: Ticket, answer: Answer, effects: &mut Effects) {
        let Answer { error, producer: producer_id, epoch: producer_epoch } = answer;
        match self.transactions.tickets.remove(&ticket) {
            Some(Asked::Init(context)) => {
                let error = in_words_of(&context, 4, error);
                let response = InitProducerIdResponse { error, producer_id, producer_epoch };
                effects.respond(&context, response.into());
            }
            Some(Asked::Offsets(context)) => {
                let error = in_words_of(&context, 2, error);
                effects.respond(&context, AddOffsetsToTxnResponse { error }.into());
            }
            Some(Asked::End(context)) => {
                let error = in_words_of(&context, 2, error);
                effects.respond(&context, EndTxnResponse { error, producer_id, producer_epoch }.into());
            }
            Some(Asked::Part { gather, place }) => {
                let Some(waiting) = self.transactions.gathers.get_mut(&gather) else { return };
                if let Some(part) = waiting.transactions.get_mut(place) {
                    part.partitions.iter_mut().for_each(|outcome| outcome.error = error);
                }
                waiting.open -= 1;
                self.answer_gather(gather, effects);
            }
            // Its connection is gone.
            None => {}
        }
    }

    fn answer_gather(&mut self, gather: u64, effects: &mut Effects) {
        if self.transactions.gathers.get(&gather).is_none_or(|waiting| waiting.open > 0) {
            return;
        }
        let Some(Gather { context, mut transactions, .. }) = self.transactions.gathers.remove(&gather) else {
            return;
        };
        for outcome in transactions.iter_mut().flat_map(|transaction| &mut transaction.partitions) {
            outcome.error = in_words_of(&context, 2, outcome.error);
        }
        let response = AddPartitionsToTxnResponse { error: ErrorCode::None, transactions };
        effects.respond(&context, response.into());
    }

    /// A producer takes its transactional id.
    pub(in crate::broker) fn init_transaction(
        &mut self,
        now: Now,
        context: RequestContext,
        request: &InitProducerIdRequest,
        effects: &mut Effects,
    ) {
        let id = request.transactional_id.as_deref().unwrap_or_default();
        let mut fresh = self.producer_ids.take();
        let decide = |shard: &mut Shard, ticket, out: &mut Outcome| {
            shard.init(now, ticket, request, &mut fresh, out);
        };
        self.ask_coordinator(now, id, Asked::Init(context), decide, effects);
        self.return_producer_id(fresh, effects);
    }

    fn return_producer_id(&mut self, unused: Option<ProducerId>, effects: &mut Effects) {
        self.producer_ids.give_back(unused);
        self.ask_for_producer_ids(effects);
    }

    fn on_add_partitions(
        &mut self,
        now: Now,
        context: RequestContext,
        request: &AddPartitionsToTxnRequest,
        effects: &mut Effects,
    ) {
        self.transactions.last_ticket += 1;
        let gather = self.transactions.last_ticket;
        // Only leaders send these, for producers of the newer protocol.
        let version = if context.api_version >= 4 { EPOCH_EACH } else { 0 };
        let transactions: Vec<AddedPartitions> = request
            .transactions
            .iter()
            .map(|adding| AddedPartitions {
                transactional_id: adding.transactional_id.clone(),
                partitions: all(adding, ErrorCode::None),
            })
            .collect();
        let open = transactions.len();
        self.transactions.gathers.insert(gather, Gather { context, transactions, open });
        for (place, adding) in request.transactions.iter().enumerate() {
            let known = self.judge_partitions(adding);
            let known = known.or_else(|| adding.verify_only.then(|| self.verify_partitions(adding)));
            if let Some(partitions) = known {
                let Some(waiting) = self.transactions.gathers.get_mut(&gather) else { continue };
                waiting.open -= 1;
                if let Some(part) = waiting.transactions.get_mut(place) {
                    part.partitions = partitions;
                }
                continue;
            }
            let asked = Asked::Part { gather, place };
            let decide =
                |shard: &mut Shard, ticket, out: &mut Outcome| shard.add(now, ticket, adding, version, out);
            self.ask_coordinator(now, &adding.transactional_id, asked, decide, effects);
        }
        self.answer_gather(gather, effects);
    }

    /// What is wrong with partitions whatever the transaction is: if one does not exist, none is added.
    fn judge_partitions(&self, adding: &PartitionsToAdd) -> Option<Vec<TransactionOutcome>> {
        let exists = |partition: &TopicPartition| self.image.partition(partition).is_some();
        if !adding.partitions.iter().all(exists) {
            let mut outcomes = all(adding, ErrorCode::OperationNotAttempted);
            for outcome in outcomes.iter_mut().filter(|outcome| !exists(&outcome.partition)) {
                outcome.error = ErrorCode::UnknownTopicOrPartition;
            }
            return Some(outcomes);
        }
        adding.transactional_id.is_empty().then(|| all(adding, ErrorCode::InvalidRequest))
    }

    fn verify_partitions(&mut self, adding: &PartitionsToAdd) -> Vec<TransactionOutcome> {
        match self.shard_of_transaction(&adding.transactional_id) {
            Ok((_, shard)) => shard.verify(adding),
            Err(error) => all(adding, error),
        }
    }

    fn on_add_offsets(
        &mut self,
        now: Now,
        context: RequestContext,
        request: &AddOffsetsToTxnRequest,
        effects: &mut Effects,
    ) {
        let topic = TopicName::new(TopicName::CONSUMER_OFFSETS);
        let Some(partition) = self.partition_of_key(topic.as_str(), &request.group_id) else {
            self.create_missing(vec![topic], effects);
            let error = ErrorCode::CoordinatorNotAvailable;
            return effects.respond(&context, AddOffsetsToTxnResponse { error }.into());
        };
        let id = request.transactional_id.clone();
        if id.is_empty() {
            let error = ErrorCode::InvalidRequest;
            return effects.respond(&context, AddOffsetsToTxnResponse { error }.into());
        }
        let adding = PartitionsToAdd {
            transactional_id: id.clone(),
            producer_id: request.producer_id,
            producer_epoch: request.producer_epoch,
            verify_only: false,
            partitions: vec![TopicPartition { topic, partition }],
        };
        let decide = |shard: &mut Shard, ticket, out: &mut Outcome| shard.add(now, ticket, &adding, 0, out);
        self.ask_coordinator(now, &id, Asked::Offsets(context), decide, effects);
    }

    fn on_end_transaction(
        &mut self,
        now: Now,
        context: RequestContext,
        request: &EndTxnRequest,
        effects: &mut Effects,
    ) {
        if request.transactional_id.is_empty() {
            return effects.respond(&context, EndTxnResponse::new(ErrorCode::InvalidRequest).into());
        }
        let version = if context.api_version >= 5 { EPOCH_EACH } else { 0 };
        let mut fresh = self.producer_ids.take();
        let decide = |shard: &mut Shard, ticket, out: &mut Outcome| {
            shard.end(now, ticket, request, version, &mut fresh, out);
        };
        self.ask_coordinator(now, &request.transactional_id, Asked::End(context), decide, effects);
        self.return_producer_id(fresh, effects);
    }

    fn describe_transaction(&mut self, id: &str) -> DescribedTransaction {
        let refused = |error| DescribedTransaction {
            error,
            transactional_id: id.to_owned(),
            started: Timestamp(0),
            producer_id: ProducerId(0),
            ..DescribedTransaction::default()
        };
        if id.is_empty() {
            return refused(ErrorCode::InvalidRequest);
        }
        match self.shard_of_transaction(id) {
            Ok((_, shard)) => shard.describe(id),
            Err(error) => refused(error),
        }
    }

    fn list_transactions(
        &self,
        now: Timestamp,
        request: &ListTransactionsRequest,
    ) -> ListTransactionsResponse {
        let refused = |error| ListTransactionsResponse { error, ..ListTransactionsResponse::default() };
        let shards = match self.transactions.shards.loaded() {
            Ok(shards) => shards,
            Err(error) => return refused(error),
        };
        let pattern = request.pattern.as_deref().filter(|pattern| !pattern.is_empty());
        let pattern = match pattern.map(crate::group::compile_pattern).transpose() {
            Ok(pattern) => pattern,
            Err(_) => return refused(ErrorCode::InvalidRegularExpression),
        };
        let matches = |id: &str| pattern.as_ref().is_none_or(|pattern| pattern.is_match(id));
        let is_unknown = |name: &&String| !State::ALL.iter().any(|state| state.name() == name.as_str());
        ListTransactionsResponse {
            error: ErrorCode::None,
            unknown_states: request.states.iter().filter(is_unknown).cloned().collect(),
            transactions: shards.into_iter().flat_map(|shard| shard.list(now, request, matches)).collect(),
        }
    }

    /// Whom to ask about a transactional id.
    pub(super) fn coordinator_of(&self, id: &str) -> Option<(NodeId, Endpoint)> {
        self.leader_of_key(Shard::TOPIC, id)
    }
}
