//! What the partitions hold at the end.
//!
//! A new leader can report a stale end offset, so the end of a partition is a probe that was written with `acks=all`.

use std::collections::BTreeMap;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tribunal_engine::client::{Consumer, ConsumerEvent, Kafka, Outcome, ProducerRecord};
use tribunal_engine::driver::{Clock as _, Platform, Spawner as _};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;
use tribunal_results::format;

use crate::board::Board;
use crate::trail::{OTHER, Trail};
use crate::value::PROBE;
use crate::workload::Place;

const POLL: Duration = Duration::from_millis(100);

/// The offset of the probe of each partition, or why it has none.
pub(crate) type Probes = BTreeMap<Place, Result<i64, String>>;

/// One partition.
#[derive(Default)]
pub(crate) struct FinalLog {
    /// Every record from `start` on.
    pub(crate) trail: Trail,
    /// The records before this offset were deleted.
    pub(crate) start: i64,
    /// The offset after the last record that was read.
    pub(crate) end: i64,
    /// Why it was not read up to its probe.
    pub(crate) unread: Option<String>,
}

/// Writes a probe to each partition, for as long as the cluster may take to recover.
pub(crate) async fn probe<P: Platform>(
    kafka: &Kafka<P>,
    board: &Board,
    places: impl Iterator<Item = Place>,
) -> Probes {
    let settings = [
        ("enable.idempotence", "false"),
        ("linger.ms", "0"),
        ("batch.size", "256"),
        ("request.timeout.ms", "5000"),
    ];
    let producer = kafka.producer(&settings).expect("the settings are valid");
    let (workload, clock, settle) = (&board.workload, kafka.platform().clock(), board.workload.settle());
    producer.expect_topics(&workload.topics);
    let silent = format!("it accepted no write with acks=all within {} after the load", format::time(settle));
    let mut probes: Probes = places.map(|place| (place, Err(silent.clone()))).collect();
    let write = |place: Place| {
        let (producer, topic) = (&producer, &workload.topics[place.0]);
        async move {
            loop {
                match producer.send(ProducerRecord::new(topic, PROBE).partition(place.1)).await {
                    Outcome::Ok(written) if written.offset.is_some() => {
                        return (place, Ok(written.offset.map_or(0, |at| at.0)));
                    }
                    Outcome::Failed(error) if error.is_denial() => {
                        return (place, Err(format!("its probe was refused: {error}")));
                    }
                    _ => clock.sleep(POLL).await,
                }
            }
        }
    };
    let mut writes: FuturesUnordered<_> = probes.keys().copied().map(write).collect();
    let all = async {
        while let Some((place, result)) = writes.next().await {
            probes.insert(place, result);
        }
    };
    _ = clock.timeout(settle, all).await;
    probes
}

/// A new consumer that reads every partition from its start.
pub(crate) struct Reader<'a, P: Platform> {
    consumer: Consumer<P>,
    platform: P,
    board: &'a Board,
    pub(crate) logs: BTreeMap<Place, FinalLog>,
    /// The records of the load that it has read.
    pub(crate) records: u64,
}

impl<'a, P: Platform> Reader<'a, P> {
    pub(crate) fn new(kafka: &Kafka<P>, board: &'a Board) -> Reader<'a, P> {
        let settings = [
            ("auto.offset.reset", "earliest"),
            ("max.poll.records", "2000"),
            ("fetch.max.bytes", "8388608"),
            ("request.timeout.ms", "10000"),
        ];
        let consumer = kafka.consumer(&settings).expect("the settings are valid");
        Reader { consumer, platform: kafka.platform().clone(), board, logs: BTreeMap::new(), records: 0 }
    }

    /// Goes on up to these probes, for as long as it makes progress. `progress` gets the number of records so far.
    pub(crate) async fn read_to(&mut self, probes: &Probes, progress: impl Fn(u64)) {
        let (workload, clock) = (&self.board.workload, self.platform.clock().clone());
        let mut left = BTreeMap::new();
        for (place, probe) in probes {
            let log = self.logs.entry(*place).or_default();
            match probe {
                _ if log.unread.is_some() => {}
                Ok(offset) if *offset < log.end => {
                    log.unread = Some("it was truncated while it was read".to_owned());
                }
                Ok(offset) => _ = left.insert(*place, *offset),
                Err(why) => log.unread = Some(why.clone()),
            }
        }
        self.consumer.assign(left.keys().map(|place| workload.in_cluster(*place)).collect());
        for place in left.keys() {
            let partition = workload.in_cluster(*place);
            self.consumer.seek(&partition, Offset(self.logs[place].end));
            self.consumer.resume(&partition);
        }
        let (mut progressed, mut error) = (clock.now().mono, String::new());
        while !left.is_empty() && clock.now().mono.since(progressed) < workload.settle() {
            let polled = self.consumer.poll(POLL).await;
            for event in self.consumer.take_events() {
                let (partition, to) = match event {
                    ConsumerEvent::Reset { partition, to, .. }
                    | ConsumerEvent::Truncated { partition, to, .. } => (partition, to.0),
                    ConsumerEvent::FetchFailed { error: code, .. } => {
                        error = format!(": {code}");
                        continue;
                    }
                    _ => continue,
                };
                let Some(place) =
                    workload.place_in_cluster(&partition).filter(|place| left.contains_key(place))
                else {
                    continue;
                };
                let log = self.logs.entry(place).or_default();
                if to < log.end || to > left[&place] {
                    log.unread = Some("it was truncated or deleted while it was read".to_owned());
                    left.remove(&place);
                }
                log.start = to;
            }
            for records in polled.chunk_by(|one, next| one.partition == next.partition) {
                let Some(place) = workload.place_in_cluster(&records[0].partition) else { continue };
                let (Some(probe), Some(log)) = (left.get(&place).copied(), self.logs.get_mut(&place)) else {
                    continue;
                };
                progressed = clock.now().mono;
                for record in records {
                    let (offset, id) = (record.offset.0, self.board.recognize(record).map(|(id, _)| id));
                    let is_in_order = offset >= log.end;
                    if is_in_order {
                        log.trail.push((offset, id.unwrap_or(OTHER)));
                        (log.end, self.records) = (offset + 1, self.records + u64::from(id.is_some()));
                    }
                    if offset >= probe || !is_in_order {
                        if offset != probe || record.value.as_deref() != Some(PROBE) {
                            log.unread = Some("the probe that was written at its end is gone".to_owned());
                        }
                        left.remove(&place);
                        self.consumer.pause(&record.partition);
                        break;
                    }
                }
            }
            progress(self.records);
            self.platform.spawner().take_turns().await;
        }
        let why =
            format!("a new consumer got no records from it for {}{error}", format::time(workload.settle()));
        left.into_keys().for_each(|place| self.logs.entry(place).or_default().unread = Some(why.clone()));
    }
}
