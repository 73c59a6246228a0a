//! Lets only one process run a flow.
//!
//! The processes agree through records in the first partition of the offsets topic, whose offsets order them. A process writes
//! `starting`, and the owner answers that with `running`. If no answer comes, the owner is taken to be dead, and the new process
//! writes `running` itself. An owner that was only paused or cut off reads that later, and stops. After `stopped`, nobody waits.

use tribunal_connect::{Error, Value};
use tribunal_engine::client::{ConsumedRecord, Consumer, NewTopic, Producer};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicName;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Duration;

use crate::ask::{POLL, decoded, own_record, partitions_of};
use crate::flow::Shared;
use crate::position::{Stored, partition_of};

/// How long the owner has for its answer. A start after a kill takes that much longer.
const ANSWER: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Starting,
    /// With the offset of the owner's `starting`.
    Running(Offset),
    Stopped,
}

impl State {
    fn encode(self) -> Value {
        let named = |name: &str| Value::structure([("state", name.into())]);
        match self {
            State::Starting => named("starting"),
            State::Running(since) => named("running").with("since", since.0),
            State::Stopped => named("stopped"),
        }
    }

    fn decode(value: &Value) -> Option<State> {
        match value.get("state")?.as_str()? {
            "starting" => Some(State::Starting),
            "running" => Some(State::Running(Offset(value.get("since")?.as_integer()?))),
            "stopped" => Some(State::Stopped),
            _ => None,
        }
    }
}

struct Log<'s, P: Platform> {
    shared: &'s Shared<P>,
    topic: TopicName,
    /// It has the form of a source offset's key, so that workers can read the topic.
    key: String,
    producer: Producer<P>,
}

impl<P: Platform> Log<'_, P> {
    async fn write(&self, state: State) -> Offset {
        let record = own_record(&self.topic, (self.key.clone().into(), state.encode().to_json().into()));
        self.shared.target.write(&self.producer, &[record]).await.unwrap_or(Offset::ZERO)
    }

    fn state(&self, record: &ConsumedRecord) -> Option<State> {
        record.key.as_ref().filter(|key| **key == self.key)?;
        State::decode(&Value::from_json(record.value.as_ref()?)?)
    }

    fn conflict(&self, what: &str) -> Error {
        Error::Fatal(format!(
            "{what}, as {} in {} shows. Two mirrors would copy every record twice; run only one",
            self.topic, self.shared.target.alias
        ))
    }
}

/// The process that runs a flow.
pub(crate) struct Owner<'s, P: Platform> {
    log: Log<'s, P>,
    consumer: Consumer<P>,
    since: Offset,
}

impl<'s, P: Platform> Owner<'s, P> {
    /// Fails if another process runs the flow.
    pub(crate) async fn claim(shared: &'s Shared<P>, topic: &NewTopic) -> Result<Owner<'s, P>, Error> {
        let (target, name) = (&shared.target, TopicName::new(&topic.name));
        target.create(topic, "offset.storage.replication.factor").await?;
        let count = target
            .describe(Some(vec![name.clone()]))
            .await
            .get(&name)
            .map_or(1, |found| found.partitions.len());
        let key = format!(r#"["MirrorOwner",{{"cluster":"{}"}}]"#, shared.config.source);
        let log = Log { shared, topic: name, key, producer: target.producer("mirror-owner") };
        let (since, mut states) = (log.write(State::Starting).await, Vec::new());
        let take =
            |record: &ConsumedRecord| states.extend(log.state(record).map(|state| (record.offset, state)));
        let consumer = target.read(partitions_of(&log.topic, count), take).await;
        let deadline = shared.now().after(ANSWER);
        loop {
            if states.iter().any(|(offset, state)| *offset > since && matches!(state, State::Running(_))) {
                return Err(log.conflict("another process already runs this flow"));
            }
            let other = states.iter().rfind(|(offset, state)| *offset < since || *state == State::Stopped);
            if other.is_none_or(|(_, state)| *state == State::Stopped) || shared.now() >= deadline {
                break;
            }
            let records = consumer.poll(deadline.since(shared.now())).await;
            states.extend(records.iter().filter_map(|record| Some((record.offset, log.state(record)?))));
        }
        log.write(State::Running(since)).await;
        Ok(Owner { log, consumer, since })
    }

    /// Answers the processes that start. Ends if another one runs the flow.
    pub(crate) async fn defend(&self) -> Error {
        let (log, source) = (&self.log, &self.log.shared.config.source);
        let is_foreign = |key: &[u8], value: &[u8]| {
            partition_of(source, key)?;
            Some(Stored::decode(&Value::from_json(value)?)?.is_foreign())
        };
        loop {
            let mut is_asked = false;
            for record in self.consumer.poll(POLL).await {
                match log.state(&record) {
                    Some(State::Running(since)) if since > self.since => {
                        return log.conflict("another process has taken this flow over");
                    }
                    None if decoded(&record, is_foreign) == Some(true) => {
                        return log
                            .conflict("MirrorMaker or an earlier release of Tribunal also runs this flow");
                    }
                    state => is_asked |= state == Some(State::Starting),
                }
            }
            log.shared.target.hear(&self.consumer);
            if is_asked {
                log.write(State::Running(self.since)).await;
            }
        }
    }

    /// The next process need not wait.
    pub(crate) async fn release(&self) {
        _ = self.log.shared.target.clock().timeout(POLL, self.log.write(State::Stopped)).await;
    }
}
