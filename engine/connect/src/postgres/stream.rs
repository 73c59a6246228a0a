//! Reads the stream of logical replication.

use bytes::{Buf as _, Bytes};
use pg_walstream::protocol::{
    LogicalReplicationMessage as Output, LogicalReplicationParser, parse_keepalive_message,
};
use postgres_protocol::message::backend;
use tribunal_engine::driver::Platform;

use super::EPOCH;
use super::changes::{Changes, Context};
use super::connection::Connection;
use super::described::Heading;
use super::history::{History, Repetition};
use crate::Error;
use crate::capture::{Change, Lsn, Message};
use crate::limits::MESSAGE_BYTES_MAX;

/// The tag, two positions and a time.
const DATA_HEADER: usize = 25;
/// One read ends after so many bytes of large values from their tables.
const RESELECTED_BYTES_MAX: usize = 4 << 20;

pub(super) struct Stream {
    parser: LogicalReplicationParser,
    changes: Changes,
    /// The id and the commit time of the transaction that is being read.
    transaction: Option<(u32, i64)>,
    /// Everything before this has been read.
    position: Lsn,
    repetition: Option<Repetition>,
    /// An error that waits until the transactions before it are passed on.
    failure: Option<Error>,
}

impl Stream {
    /// It begins at the slot's position, and gives what follows `position`.
    pub(super) fn new(confirmed: Lsn, position: Lsn) -> Stream {
        Stream {
            parser: LogicalReplicationParser::with_protocol_version(1),
            changes: Changes::default(),
            transaction: None,
            position,
            failure: None,
            repetition: Repetition::new(confirmed, position),
        }
    }

    /// Whether the database's history is known to lead to the position.
    pub(super) fn is_verified(&self) -> bool {
        self.repetition.is_none()
    }

    /// Its position, if it is between two transactions.
    pub(super) fn reached(&self) -> Option<Lsn> {
        (self.transaction.is_none() && self.is_verified() && self.failure.is_none()).then_some(self.position)
    }

    /// What has arrived, up to the first transaction that ends at `pause` or later.
    pub(super) async fn read<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
        context: Context<'_, P>,
        history: &mut History,
        pause: Option<Lsn>,
    ) -> Result<Vec<Message>, Error> {
        self.failure.take().map_or(Ok(()), Err)?;
        let mut messages = Vec::new();
        match self.read_into(&mut messages, connection, context, history, pause).await {
            Ok(None) => {}
            Ok(Some(gap)) => return Ok(vec![gap]),
            Err(error) if messages.is_empty() => return Err(error),
            Err(error) => self.failure = Some(error),
        }
        Ok(messages)
    }

    /// Returns a gap, if it meets one.
    async fn read_into<P: Platform>(
        &mut self,
        messages: &mut Vec<Message>,
        connection: &mut Connection<P>,
        mut context: Context<'_, P>,
        history: &mut History,
        pause: Option<Lsn>,
    ) -> Result<Option<Message>, Error> {
        self.changes.reselected_bytes = 0;
        while self.changes.reselected_bytes < RESELECTED_BYTES_MAX
            && pause.is_none_or(|pause| self.reached() < Some(pause))
            && let Some(data) = self.take(connection)?
        {
            if data.starts_with(b"k") {
                let keepalive =
                    parse_keepalive_message(&data).map_err(|error| connection.unreadable(error))?;
                if self.transaction.is_none() {
                    if let Some(gap) = self.verify(keepalive.wal_end, history) {
                        return Ok(Some(gap));
                    }
                    self.position = self.position.max(keepalive.wal_end);
                }
                messages
                    .push(Message::Keepalive { end: self.position, wants_status: keepalive.reply_requested });
                continue;
            }
            if !data.starts_with(b"w") || data.len() < DATA_HEADER {
                return Err(connection.unreadable("an unknown message of the replication protocol"));
            }
            let output = self.parser.parse_wal_message_bytes(data.slice(DATA_HEADER..));
            match output.map_err(|error| connection.unreadable(error))?.message {
                Output::Relation {
                    relation_id: id,
                    namespace,
                    relation_name,
                    replica_identity: identity,
                    columns,
                } => {
                    let (schema, name) = (namespace.to_string(), relation_name.to_string());
                    self.changes.announce(Heading { id, schema, name, identity, columns });
                }
                Output::Type { type_id, type_name, .. } => {
                    _ = self.changes.type_names.insert(type_id, type_name);
                }
                Output::Begin { xid, timestamp, final_lsn } => {
                    if let Some(gap) = self.verify(final_lsn, history) {
                        return Ok(Some(gap));
                    }
                    self.transaction = Some((xid, timestamp.saturating_add(EPOCH)));
                    messages.extend(self.is_verified().then_some(Message::Begin));
                }
                Output::Commit { end_lsn: end, .. } => {
                    let commit = (end, self.transaction.take().map_or(0, |(_, time)| time));
                    match &mut self.repetition {
                        Some(repetition) => repetition.last = Some(commit),
                        None => {
                            (history.last, self.position) = (commit, end);
                            messages.push(Message::Commit { end });
                        }
                    }
                }
                output if self.is_verified() => {
                    self.translate(&mut context, &output, (&data[1..]).get_u64(), messages).await?;
                }
                _ => {}
            }
        }
        Ok(None)
    }

    /// Ends the repetition if the stream has come to its end.
    fn verify(&mut self, at: Lsn, history: &History) -> Option<Message> {
        let gap = self.repetition.as_ref().filter(|repetition| at >= repetition.until)?.gap(history);
        self.repetition.take_if(|_| gap.is_none());
        gap.map(Message::Gap)
    }

    fn take<P: Platform>(&self, connection: &mut Connection<P>) -> Result<Option<Bytes>, Error> {
        // After its tag, a change has the id of its table.
        if let Some(mut id) =
            connection.oversized().and_then(|start| start.get(DATA_HEADER + 1..DATA_HEADER + 5))
        {
            return Err(Error::Fatal(format!(
                "a changed row of the table {} is larger than {} MiB, and the stream cannot pass it. Make the row smaller or exclude its \
                 largest column, drop the replication slot, and set snapshot.mode=when_needed",
                self.changes.name(id.get_u32()).unwrap_or_default(),
                MESSAGE_BYTES_MAX >> 20
            )));
        }
        match connection.take()? {
            None => Ok(None),
            Some(backend::Message::CopyData(data)) => Ok(Some(data.into_bytes())),
            Some(_) => Err(Error::Retriable(format!(
                "{} has ended the replication, as it does when it shuts down",
                connection.name
            ))),
        }
    }

    async fn translate<P: Platform>(
        &mut self,
        context: &mut Context<'_, P>,
        output: &Output,
        lsn: Lsn,
        messages: &mut Vec<Message>,
    ) -> Result<(), Error> {
        let (transaction, time) = self.transaction.unwrap_or_default();
        let (tables, rows) = match output {
            Output::Insert { relation_id, tuple } => (std::slice::from_ref(relation_id), (None, Some(tuple))),
            Output::Update { relation_id, old_tuple, new_tuple, .. } => {
                (std::slice::from_ref(relation_id), (old_tuple.as_ref(), Some(new_tuple)))
            }
            Output::Delete { relation_id, old_tuple, .. } => {
                (std::slice::from_ref(relation_id), (Some(old_tuple), None))
            }
            Output::Truncate { relation_ids, .. } => (&relation_ids[..], (None, None)),
            _ => return Ok(()),
        };
        let is_insert = matches!(output, Output::Insert { .. });
        for id in tables {
            if let Some((table, operation)) =
                self.changes.operation(context, (*id, transaction), rows, is_insert).await?
            {
                messages.push(Message::Change(Change {
                    table,
                    operation,
                    lsn,
                    transaction: Some(transaction),
                    time,
                }));
            }
        }
        Ok(())
    }
}
