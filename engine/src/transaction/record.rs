//! The records of `__transaction_state`, in Kafka's format (`TransactionLogKey`, `TransactionLogValue`).

use std::collections::BTreeSet;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::state::{State, Transaction};
use crate::codec::{Io, Malformed, Outcome, Wire, by_topic_or_null, malformed};
use crate::id::TopicPartition;

/// The state of a transactional id, or that it is forgotten.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// `transactional.id`.
    pub id: String,
    /// Its state; none if it is forgotten.
    pub value: Option<Transaction>,
}

/// The kind of the keys.
const KEY: i16 = 0;
/// The first version with tagged fields.
const FLEXIBLE: i16 = 1;

impl Wire for Transaction {
    fn exchange(&mut self, io: &mut Io<'_>) -> Outcome {
        self.producer.exchange(io)?;
        self.epoch.exchange(io)?;
        self.timeout_ms.exchange(io)?;
        let mut state = self.state as i8;
        state.exchange(io)?;
        self.state = State::ALL
            .into_iter()
            .find(|known| *known as i8 == state)
            .ok_or_else(|| malformed(format!("a transaction has no state {state}")))?;
        let mut partitions: Option<Vec<TopicPartition>> =
            (self.state != State::Empty).then(|| self.partitions.iter().cloned().collect());
        by_topic_or_null(io, &mut partitions)?;
        self.partitions = partitions.into_iter().flatten().collect::<BTreeSet<_>>();
        self.updated.exchange(io)?;
        self.started.exchange(io)?;
        io.tags(&mut [(0, true, &mut self.previous), (1, true, &mut self.next), (2, true, &mut self.version)])
    }
}

impl Record {
    /// Key and value; no value is a tombstone.
    ///
    /// # Panics
    /// Never: what is stored can be written.
    #[must_use]
    pub fn encode(&self) -> (Bytes, Option<Bytes>) {
        let mut key = BytesMut::new();
        key.put_i16(KEY);
        self.id.clone().exchange(&mut Io::write(&mut key, 0, false)).expect("a text can be written");
        let value = self.value.clone().map(|mut value| {
            let mut out = BytesMut::new();
            out.put_i16(FLEXIBLE);
            value.exchange(&mut Io::write(&mut out, FLEXIBLE, true)).expect("a state can be written");
            out.freeze()
        });
        (key.freeze(), value)
    }

    /// The record of a key and a value; `None` if it is of a kind we do not know.
    ///
    /// # Errors
    /// A sentence that says what is wrong with it.
    pub fn decode(mut key: Bytes, value: Option<Bytes>) -> Result<Option<Record>, String> {
        let why = |Malformed(why): Malformed| String::from(why);
        let cut = |_| "it ends too early".to_owned();
        if key.try_get_i16().map_err(cut)? != KEY {
            return Ok(None);
        }
        let mut id = String::new();
        id.exchange(&mut Io::read(key, 0, false)).map_err(why)?;
        let Some(mut content) = value else { return Ok(Some(Record { id, value: None })) };
        let version = content.try_get_i16().map_err(cut)?;
        if !(0..=FLEXIBLE).contains(&version) {
            return Err(format!("version {version} of a transaction's state is unknown"));
        }
        let mut value = Transaction::new(crate::id::ProducerId::NONE);
        value.exchange(&mut Io::read(content, version, version >= FLEXIBLE)).map_err(why)?;
        Ok(Some(Record { id, value: Some(value) }))
    }
}
