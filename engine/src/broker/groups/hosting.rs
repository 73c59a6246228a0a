//! Consumer groups on the broker that leads their partition of `__consumer_offsets`.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::broker::hosting::{LoadSlot, Shards};
use crate::broker::{Broker, DiskWait, hosting};
use crate::config::BrokerConfig;
use crate::error::ErrorCode;
use crate::event::Event;
use crate::group::{Outcome, Record, Shard, Then, Write};
use crate::id::{PartitionIndex, TopicName, TopicPartition};
use crate::machine::{Effects, Wakeup};
use crate::offset::Offset;
use crate::record::{BatchBuilder, BatchError, Compression, EndMarker, RecordBatch};
use crate::time::{Instant, Now};

impl hosting::Shard for Shard {
    type Then = Then;
    type Outcome = Outcome;

    const TOPIC: &'static str = TopicName::CONSUMER_OFFSETS;
    const WAKEUP: Wakeup = Wakeup::Group;
    const SHARES_WRITES: bool = true;

    fn new(broker: &Broker) -> Shard {
        let mut shard = Shard::new(broker.settings.config.group, broker.settings.variant);
        shard.set_own_configs(broker.groups.own.clone());
        shard
    }

    fn shards(broker: &mut Broker) -> &mut Shards<Shard> {
        &mut broker.groups.shards
    }

    fn load_bytes(config: &BrokerConfig) -> usize {
        config.group.offsets_load_buffer_size
    }

    fn loads(slot: LoadSlot) -> DiskWait {
        DiskWait::GroupLoad(slot)
    }

    /// Records that are none of ours are passed over, as Kafka does; those that are damaged in themselves, too, and are told.
    fn replay_batch(
        &mut self,
        batch: &RecordBatch,
        skipped: &mut Vec<(Offset, String)>,
    ) -> Result<(), BatchError> {
        if batch.is_control() {
            if let Some(marker) = EndMarker::of(batch) {
                self.end_transaction(batch.producer_id(), marker.commit);
            }
            return Ok(());
        }
        for record in batch.records()? {
            let record = record?;
            let Some(key) = &record.key else { continue };
            match Record::decode(key, record.value.as_ref()) {
                Ok(Some(record)) if batch.is_transactional() => {
                    self.replay_in_transaction(batch.producer_id(), &record);
                }
                Ok(Some(record)) => self.replay(&self.as_loaded(record)),
                Ok(None) => {}
                Err(error) => skipped.push((record.offset, error.to_string())),
            }
        }
        Ok(())
    }

    fn start(&mut self, now: Now, partition: TopicPartition, out: &mut Outcome, effects: &mut Effects) {
        Shard::start(self, now);
        self.loaded().for_each(|group| effects.note(group));
        effects.note(Event::GroupsLoaded { partition, groups: self.stored().groups().len() });
        self.shrink_groups(now, out);
    }

    fn committed(&mut self, now: Now, then: Then, out: &mut Outcome) {
        Shard::committed(self, now, then, out);
    }

    fn failed(&mut self, now: Now, then: Then, error: ErrorCode, out: &mut Outcome) {
        Shard::failed(self, now, then, error, out);
    }

    fn late(&mut self, now: Now, then: &mut Option<Then>, error: ErrorCode, out: &mut Outcome) {
        if let Some(then) = then.take() {
            Shard::failed(self, now, then, error, out);
        }
    }

    fn resign(
        self,
        now: Now,
        partition: TopicPartition,
        writes: Vec<Then>,
        out: &mut Outcome,
        effects: &mut Effects,
    ) {
        effects.note(Event::GroupsResigned { partition, groups: self.stored().groups().len() });
        Shard::resign(self, now, writes, out);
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
        broker.carry_out(now, index, out, effects);
    }

    fn loaded(broker: &mut Broker, now: Now, index: PartitionIndex, effects: &mut Effects) {
        broker.forget_offsets(now, index, &BTreeSet::new(), effects);
    }
}

impl Broker {
    /// Tells the coordinators the settings of all groups, and of those that have their own.
    pub(in crate::broker) fn apply_group_settings(&mut self) {
        let config = &self.settings.config;
        let own = self.image.group_settings().iter();
        self.groups.own = Arc::new(own.map(|(group, own)| (group.clone(), config.of_group(own))).collect());
        for shard in self.groups.shards.all_mut() {
            shard.set_config(config.group);
            shard.set_own_configs(self.groups.own.clone());
        }
    }

    /// Appends what a shard wants to have written. What follows at once goes to `out`.
    pub(super) fn write(
        &mut self,
        now: Now,
        index: PartitionIndex,
        write: Write,
        out: &mut Outcome,
        effects: &mut Effects,
    ) {
        let Write { mut records, producer, then, notes } = write;
        self.name_topics(&mut records);
        let mut batch = BatchBuilder::new(Compression::None);
        if let Some((producer, epoch)) = producer {
            batch.set_producer(producer, epoch, 0);
            batch.set_transactional();
        }
        for record in &records {
            let (key, value) = record.encode();
            batch.push(now.wall, Some(&key), value.as_deref(), &[]);
        }
        let batch = (!batch.is_empty()).then(|| RecordBatch::parse(batch.build())).transpose();
        let replay = |shard: &mut Shard| match producer {
            Some((producer, _)) => {
                records.iter().for_each(|record| shard.replay_in_transaction(producer, record));
            }
            None => records.iter().for_each(|record| shard.replay(record)),
        };
        let batch = batch.map_err(|_| ErrorCode::UnknownServerError);
        self.write_to::<Shard>(now, index, batch, replay, (then, notes), out, effects);
    }
}
