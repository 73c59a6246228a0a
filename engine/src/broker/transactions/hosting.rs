//! Transactions on the broker that leads their partition of `__transaction_state`.

use std::collections::VecDeque;

use crate::broker::hosting::{LoadSlot, Shards};
use crate::broker::{Broker, DiskWait, hosting};
use crate::config::BrokerConfig;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::group::coordinator_error;
use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::machine::{Effects, Wakeup};
use crate::message::KnownFeature;
use crate::offset::Offset;
use crate::record::{BatchBuilder, BatchError, Compression, RecordBatch};
use crate::time::{Instant, Now};
use crate::transaction::{Outcome, Record, Shard, Then, Write};

impl hosting::Shard for Shard {
    type Then = Then;
    type Outcome = Outcome;

    const TOPIC: &'static str = TopicName::TRANSACTION_STATE;
    const WAKEUP: Wakeup = Wakeup::Transaction;
    const SHARES_WRITES: bool = false;

    fn new(broker: &Broker) -> Shard {
        Shard::new(broker.settings.config.transaction, broker.transaction_version())
            .with_variant(broker.settings.variant)
    }

    fn shards(broker: &mut Broker) -> &mut Shards<Shard> {
        &mut broker.transactions.shards
    }

    fn load_bytes(config: &BrokerConfig) -> usize {
        config.transaction.state_log_load_buffer_size
    }

    fn loads(slot: LoadSlot) -> DiskWait {
        DiskWait::TransactionLoad(slot)
    }

    fn replay_batch(
        &mut self,
        batch: &RecordBatch,
        skipped: &mut Vec<(Offset, String)>,
    ) -> Result<(), BatchError> {
        if batch.is_control() {
            return Ok(());
        }
        for record in batch.records()? {
            let record = record?;
            let Some(key) = record.key else { continue };
            match Record::decode(key, record.value) {
                Ok(Some(known)) => self.replay(&self.as_loaded(known)),
                Ok(None) => {}
                Err(error) => skipped.push((record.offset, error)),
            }
        }
        Ok(())
    }

    fn start(&mut self, now: Now, partition: TopicPartition, out: &mut Outcome, effects: &mut Effects) {
        effects.note(Event::TransactionsLoaded { partition, ids: self.stored().len() });
        Shard::start(self, now, out);
    }

    fn committed(&mut self, now: Now, then: Then, out: &mut Outcome) {
        Shard::committed(self, now, then, out);
    }

    fn failed(&mut self, now: Now, then: Then, error: ErrorCode, out: &mut Outcome) {
        Shard::failed(self, now, then, coordinator_error(error), out);
    }

    fn late(&mut self, _: Now, then: &mut Option<Then>, error: ErrorCode, out: &mut Outcome) {
        if let Some(then) = then {
            Shard::late(then, coordinator_error(error), out);
        }
    }

    fn resign(
        self,
        _: Now,
        partition: TopicPartition,
        writes: Vec<Then>,
        out: &mut Outcome,
        effects: &mut Effects,
    ) {
        effects.note(Event::TransactionsResigned { partition, ids: self.stored().len() });
        Shard::resign(writes, out);
    }

    fn next_wakeup(&self) -> Option<Instant> {
        Shard::next_wakeup(self)
    }

    fn tick(&mut self, now: Now, out: &mut Outcome) {
        Shard::tick(self, now, out);
    }

    fn invariants(&self) {
        Shard::invariants(self);
    }

    fn carry_out(broker: &mut Broker, now: Now, index: PartitionIndex, out: Outcome, effects: &mut Effects) {
        let mut pending = VecDeque::from([out]);
        while let Some(out) = pending.pop_front() {
            for (ticket, answer) in out.answers {
                broker.answer_transaction(ticket, answer, effects);
            }
            broker.queue_ends(index, out.ends);
            for write in out.writes {
                let mut next = Outcome::default();
                broker.write_transaction(now, index, write, &mut next, effects);
                pending.push_back(next);
            }
        }
        broker.transactions.shards.rearm();
        broker.send_ends(now, effects);
    }

    fn loaded(_: &mut Broker, _: Now, _: PartitionIndex, _: &mut Effects) {}
}

impl Broker {
    fn transaction_version(&self) -> i16 {
        self.image.feature_level_under(self.settings.variant, KnownFeature::TRANSACTIONS)
    }

    /// Tells the coordinators which protocol of transactions is in use.
    pub(in crate::broker) fn apply_transaction_version(&mut self) {
        let version = self.transaction_version();
        self.transactions.shards.all_mut().for_each(|shard| shard.set_version(version));
    }

    fn write_transaction(
        &mut self,
        now: Now,
        index: PartitionIndex,
        write: Write,
        out: &mut Outcome,
        effects: &mut Effects,
    ) {
        let Write { record, then, notes } = write;
        let (key, value) = record.encode();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(now.wall, Some(&key), value.as_deref(), &[]);
        let batch = RecordBatch::parse(batch.build()).map(Some).map_err(|_| ErrorCode::UnknownServerError);
        let replay = |shard: &mut Shard| shard.replay(&record);
        self.write_to::<Shard>(now, index, batch, replay, (then, notes), out, effects);
    }
}
