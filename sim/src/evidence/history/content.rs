//! Tombstones and headers. A tombstone has no value that could name it, so its last header does.

use bytes::Bytes;
use tribunal_engine::client::Headers;
use tribunal_scenario::plan::{HEADER_HEAD_BYTES, TOMBSTONE_HEADER};

use super::{History, RECORD_ID_BYTES, RecordId, Send};

impl RecordId {
    /// The id that a record with this value and these headers carries; `None` if it is not one of ours.
    #[must_use]
    pub fn of_record(value: Option<&[u8]>, headers: &[(Bytes, Option<Bytes>)]) -> Option<RecordId> {
        let of_tombstone = || headers.iter().rfind(|(name, _)| name == TOMBSTONE_HEADER)?.1.as_deref();
        RecordId::of_value(value.or_else(of_tombstone)?)
    }
}

impl History {
    /// Whether a record was sent with a null value.
    #[must_use]
    pub fn is_tombstone(&self, record: RecordId) -> bool {
        self.tombstones.contains(&record)
    }

    /// The value that a record was sent with.
    pub(crate) fn value(&self, record: RecordId, size: usize) -> Option<Bytes> {
        (!self.is_tombstone(record)).then(|| record.to_value_with_noise(size, self.noise_of(record)))
    }

    /// Whether `value` is the one that a record was sent with.
    pub(super) fn is_value_of(&self, send: &Send, value: Option<&[u8]>) -> bool {
        match value {
            Some(_) if self.is_tombstone(send.record) => false,
            Some(value) => send.record.is_value(send.size, self.noise_of(send.record), value),
            None => self.is_tombstone(send.record),
        }
    }

    /// The headers that a record was sent with.
    pub(crate) fn headers_of(&self, record: RecordId) -> Headers {
        let mut headers = self.headers.get(&record.producer).cloned().unwrap_or_default();
        if self.is_tombstone(record) {
            let name = Bytes::from_static(TOMBSTONE_HEADER.as_bytes());
            headers.push((name, Some(record.to_value(RECORD_ID_BYTES))));
        }
        headers
    }

    /// The most that the headers of a record take in a batch.
    pub(crate) fn header_bytes(&self, record: RecordId) -> u64 {
        let bytes =
            |(name, value): &(Bytes, Option<Bytes>)| name.len() + value.as_ref().map_or(0, Bytes::len);
        self.headers_of(record).iter().map(|header| bytes(header) as u64 + HEADER_HEAD_BYTES).sum()
    }

    /// The size of the value that was sent.
    pub(crate) fn value_bytes(&self, send: &Send) -> u64 {
        if self.is_tombstone(send.record) { 0 } else { send.size.max(RECORD_ID_BYTES) as u64 }
    }

    fn noise_of(&self, record: RecordId) -> u32 {
        self.noise.get(&record.producer).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::client::ConsumedRecord;
    use tribunal_engine::epoch::LeaderEpoch;
    use tribunal_engine::id::TopicPartition;
    use tribunal_engine::offset::Offset;
    use tribunal_engine::time::{Instant, Timestamp};

    use super::super::{SendOutcome, key_bytes};
    use super::*;

    /// A record and a tombstone of a producer with two headers, as a consumer receives them.
    fn sent() -> (History, [(RecordId, ConsumedRecord); 2]) {
        let ids = [0, 1].map(|sequence| RecordId { producer: 0, sequence });
        let send = |record| Send {
            record,
            intended: Instant::START,
            invoked: Instant::START,
            placed: None,
            completed: None,
            outcome: SendOutcome::Pending,
            key: Some(7),
            size: 40,
            timestamp: Timestamp(5),
        };
        let headers = vec![("source".into(), Some("shop".into())), ("version".into(), Some("2".into()))];
        let history = History {
            sends: vec![ids.map(send).to_vec()],
            headers: [(0, headers)].into(),
            tombstones: [ids[1]].into(),
            ..History::default()
        };
        let received = |id| ConsumedRecord {
            partition: TopicPartition::new("orders", 0),
            offset: Offset(3),
            leader_epoch: LeaderEpoch(0),
            timestamp: Timestamp(5),
            key: Some(key_bytes(7)),
            value: history.value(id, 40),
            headers: history.headers_of(id),
        };
        let records = ids.map(|id| (id, received(id)));
        (history, records)
    }

    #[test]
    fn a_record_whose_headers_changed_is_not_recognized() {
        let (mut history, records) = sent();
        let changes: [fn(&mut Headers); 5] = [
            |headers| headers.swap(0, 1),
            |headers| headers[0].1 = None,
            |headers| headers[1].1 = Some("3".into()),
            |headers| _ = headers.remove(0),
            |headers| headers.insert(0, ("more".into(), None)),
        ];
        for (id, record) in records {
            assert_eq!(history.recognise(&record), Some(id));
            for change in changes {
                let mut changed = record.clone();
                change(&mut changed.headers);
                assert_eq!(history.recognise(&changed), None);
                assert_eq!(history.altered.pop().map(|one| (one.record, one.what)), Some((id, "headers")));
            }
        }
    }

    #[test]
    fn a_tombstone_has_a_null_value_and_no_other_record_has() {
        let (mut history, [(id, record), (tombstone_id, tombstone)]) = sent();
        assert_eq!(tombstone.value, None);
        for value in [Bytes::new(), tombstone_id.to_value(40)] {
            assert_eq!(history.recognise(&ConsumedRecord { value: Some(value), ..tombstone.clone() }), None);
        }
        let mut emptied = ConsumedRecord { value: None, ..record };
        assert_eq!(history.recognise(&emptied), None);
        emptied.headers.push((TOMBSTONE_HEADER.into(), Some(id.to_value(RECORD_ID_BYTES))));
        assert_eq!(history.recognise(&emptied), None);
    }
}
