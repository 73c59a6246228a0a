//! Notices when a topic that a source keeps complete is deleted, replaced or given more partitions.
//!
//! The id of such a topic and its number of partitions are stored beside the source's positions, before the first record is sent to
//! it. A running connector stops at any change, because its producer may still hold records for the former topic. A starting one
//! writes a lost topic again.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_engine::driver::{Clock as _, Platform, watch};
use tribunal_engine::id::TopicName;
use tribunal_engine::time::{Duration, Instant};

use super::Shared;
use super::topics::Identity;
use crate::{Error, Positions, Source, SourcePartition, Value};

/// The field that tells these entries from the positions of the source.
const TOPIC: &str = "written_topic";
/// How often the topics are described.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often the source is asked for its topics, and how soon a second answer must confirm a change.
const SOON: Duration = Duration::from_secs(1);

pub(super) struct Written<P: Platform> {
    shared: Rc<Shared<P>>,
    connector: String,
    /// As [`Source::topics`].
    wanted: watch::Sender<BTreeMap<TopicName, bool>>,
    asked_at: Cell<Instant>,
    known: RefCell<BTreeMap<TopicName, Identity>>,
    /// The topics that were lost before the start. Their entries say so until a position of this run is stored.
    lost: RefCell<BTreeSet<TopicName>>,
    /// The topics to which this run has written.
    used: RefCell<BTreeSet<TopicName>>,
    unstored: RefCell<BTreeSet<TopicName>>,
}

impl<P: Platform> Written<P> {
    /// Takes its entries out of a connector's offsets, and compares them with the cluster.
    pub(super) async fn open(
        shared: &Rc<Shared<P>>,
        connector: &str,
        stored: &mut Positions,
    ) -> Result<Written<P>, Error> {
        let (mut known, mut lost) = (BTreeMap::new(), BTreeSet::new());
        stored.retain(|partition, entry| {
            let name = Value::from_json(partition.as_json().as_bytes()).unwrap_or_default();
            let Some(topic) = name.get(TOPIC).and_then(Value::as_str).map(TopicName::new) else {
                return true;
            };
            let id = entry.get("id").and_then(Value::as_str).map(str::to_owned);
            let partitions = entry.get("partitions").and_then(|count| count.as_integer()?.try_into().ok());
            lost.extend((entry.get("refill") == Some(&true.into())).then(|| topic.clone()));
            known.extend(id.zip(partitions).map(|(id, partitions)| (topic, Identity { id, partitions })));
            false
        });
        for (topic, now) in shared.identify(known.keys().cloned().collect()).await? {
            if known.get(&topic).map(|before| &before.id) != now.as_ref().map(|now| &now.id) {
                tracing::warn!(
                    "connector {connector}: the topic {topic} was deleted or replaced since it was written"
                );
                known.remove(&topic);
                lost.insert(topic);
            }
        }
        // Without a position, nothing says what these topics have got.
        lost.extend(known.keys().filter(|_| stored.is_empty()).cloned());
        Ok(Written {
            shared: Rc::clone(shared),
            connector: connector.to_owned(),
            wanted: watch::Sender::new(BTreeMap::new()),
            asked_at: Cell::new(shared.now()),
            known: known.into(),
            lost: lost.into(),
            used: RefCell::default(),
            unstored: RefCell::default(),
        })
    }

    /// The topics that the source must write again.
    pub(super) fn lost(&self) -> BTreeSet<TopicName> {
        self.lost.borrow().clone()
    }

    /// Asks the source for its topics, if that is due.
    pub(super) fn follow(&self, source: &impl Source) {
        let now = self.shared.now();
        if self.wanted.borrow().is_empty() || now.since(self.asked_at.get()) >= SOON {
            self.ask(source);
        }
    }

    fn ask(&self, source: &impl Source) {
        self.asked_at.set(self.shared.now());
        let topics = source.topics();
        // A source without such topics causes no wake-up.
        if *self.wanted.borrow() != topics {
            self.wanted.send_replace(topics);
        }
    }

    /// The first records of this run go to these topics next.
    pub(super) async fn admit(
        &self,
        source: &impl Source,
        topics: BTreeMap<TopicName, Identity>,
    ) -> Result<(), Error> {
        self.ask(source);
        for (topic, now) in topics {
            self.compare(&topic, Some(now))?;
            self.used.borrow_mut().insert(topic);
        }
        self.shared.retry(&self.connector, async || self.store().await).await
    }

    /// Ends when a topic has changed.
    pub(super) async fn watch(&self) -> Error {
        let (mut wanted, mut was_changed) = (self.wanted.subscribe(), false);
        loop {
            wanted.wait_for(|topics| !topics.is_empty()).await;
            let topics = wanted.borrow().keys().cloned().collect();
            let compared = match self.shared.identify(topics).await {
                Ok(found) => found.into_iter().try_for_each(|(topic, now)| self.compare(&topic, now)),
                Err(error) => return error,
            };
            // One broker can be behind.
            was_changed = match compared {
                Err(error) if was_changed => return error,
                compared => compared.is_err(),
            };
            self.shared.clock().sleep(if was_changed { SOON } else { INTERVAL }).await;
        }
    }

    /// Notes what a topic is now, and fails if the records that were written to it no longer count.
    fn compare(&self, topic: &TopicName, now: Option<Identity>) -> Result<(), Error> {
        let Some(&has_keys) = self.wanted.borrow().get(topic) else { return Ok(()) };
        let mut known = self.known.borrow_mut();
        let gone = |what: &str| {
            Err(Error::Fatal(format!(
                "the topic {topic} was {what}, so the records that were written to it are gone. Start the worker again, and the \
                 connector writes the topic anew"
            )))
        };
        match (known.get(topic), now) {
            (None, None) => Ok(()),
            (Some(_), None) => gone("deleted"),
            (Some(before), Some(now)) if before.id != now.id => gone("deleted and created again"),
            (Some(before), Some(now)) if now.partitions <= before.partitions => Ok(()),
            (Some(before), Some(now)) if has_keys => Err(Error::Fatal(format!(
                "the topic {topic} had {} partitions and now has {}, so later changes would go to other partitions than the records \
                 that they replace or delete. Let its consumers read to the end, delete the topic, create it again with the \
                 partitions that you want, and start the worker. The connector then writes the topic anew",
                before.partitions, now.partitions
            ))),
            // The producer may still place a first key by the former number.
            (Some(_), Some(_)) if self.used.borrow().contains(topic) => Ok(()),
            (_, Some(now)) => {
                known.insert(topic.clone(), now);
                self.unstored.borrow_mut().insert(topic.clone());
                Ok(())
            }
        }
    }

    /// A position of this run is stored, and the source has noted in it what it must still write again.
    pub(super) fn settle(&self) {
        self.unstored.borrow_mut().extend(self.lost.take());
    }

    /// Stores the entries that have changed.
    pub(super) async fn store(&self) -> Result<(), Error> {
        let entry = |topic: &TopicName| {
            let entry = self.known.borrow().get(topic).map_or(Value::Null, |Identity { id, partitions }| {
                Value::structure([
                    ("id", id.as_str().into()),
                    ("partitions", (*partitions as i64).into()),
                    ("refill", self.lost.borrow().contains(topic).into()),
                ])
            });
            (SourcePartition::new(&Value::structure([(TOPIC, topic.to_string().into())])), entry)
        };
        let topics = self.unstored.take();
        if topics.is_empty() {
            return Ok(());
        }
        let entries: Positions = topics.iter().map(entry).collect();
        self.shared.offsets.store(&self.shared, &self.connector, &entries).await.map_err(|problem| {
            self.unstored.borrow_mut().extend(topics);
            Error::Retriable(format!("the ids of its topics are not stored: {problem}"))
        })
    }
}
