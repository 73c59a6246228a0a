//! What capture needs of a database.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_engine::id::TopicName;
use tribunal_engine::time::Duration;

use crate::{Error, Value};

/// A position in the database's log.
pub type Lsn = u64;

/// A captured column.
#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    /// Its name.
    pub name: Rc<str>,
    /// The description of its schema, with `type` and `optional`.
    pub schema: Value,
}

/// A captured table, with the columns that it had at the time of a change.
#[derive(Clone, PartialEq, Debug)]
pub struct Table {
    /// The database.
    pub database: String,
    /// The schema, such as `public`.
    pub schema: String,
    /// Its name.
    pub name: String,
    /// Its columns.
    pub columns: Vec<Column>,
    /// The indexes of the columns of its key. Without any, its records have no key.
    pub key: Vec<usize>,
    /// Their schemas in the key, each with its `field`.
    pub key_fields: Vec<Value>,
}

/// What happened to a row. A row has one value for each column of its table.
#[derive(Clone, PartialEq, Debug)]
#[expect(missing_docs, reason = "rows before and after")]
pub enum Operation {
    /// A snapshot has read it.
    Read {
        after: Vec<Value>,
    },
    Insert {
        after: Vec<Value>,
    },
    /// The old row is there at least if the key has changed.
    Update {
        before: Option<Vec<Value>>,
        after: Vec<Value>,
    },
    Delete {
        before: Vec<Value>,
    },
    /// All rows are gone.
    Truncate,
}

/// A change of one table.
#[derive(Clone, Debug)]
pub struct Change {
    /// The table.
    pub table: Rc<Table>,
    /// What happened.
    pub operation: Operation,
    /// Where it is in the log. Several changes can have the same position, and a later one a lower one.
    pub lsn: Lsn,
    /// The id of its transaction.
    pub transaction: Option<u32>,
    /// When it was committed, in microseconds since 1970.
    pub time: i64,
}

/// What a database sends.
#[derive(Clone, Debug)]
pub enum Message {
    /// The changes of a committed transaction follow.
    Begin,
    /// A change, or a row of the snapshot.
    Change(Change),
    /// The transaction is complete.
    Commit {
        /// A stream from here begins with the next transaction.
        end: Lsn,
    },
    /// The database is there.
    Keepalive {
        /// It has begun to send every transaction that was committed up to here.
        end: Lsn,
        /// It closes the connection unless a status update follows.
        wants_status: bool,
    },
    /// Between two transactions: the state must be stored before anything more is written.
    Checkpoint,
    /// A snapshot begins, and will have rows of these tables.
    Upcoming(Vec<Rc<Table>>),
    /// The snapshot that begins has all rows of these topics, so their other rows are gone.
    Replaces(BTreeSet<TopicName>),
    /// The snapshot is complete. One of added tables can come between two transactions of the stream.
    SnapshotEnd,
    /// Changes are gone, for this reason.
    Gap(String),
}

/// The state of a database's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Status {
    /// The slot's position, if there is a usable slot. Nothing before it can be read.
    pub confirmed: Option<Lsn>,
    /// The end of the log.
    pub end: Lsn,
}

/// A connection to a database. After any error, it is disconnected and connected again.
pub trait Database {
    /// The next connection finds these topics with unknown rows.
    fn refill(&mut self, _topics: &BTreeSet<TopicName>) {}

    /// Connects, and checks that changes can be captured. If it knows that changes after `position` are gone, it says why.
    fn connect(&mut self, position: Option<&Value>) -> impl Future<Output = Result<Option<String>, Error>>;

    /// Asks for the slot's position. It is an [`Error::Retriable`] if another connection uses the slot.
    fn status(&mut self) -> impl Future<Output = Result<Status, Error>>;

    /// Creates the slot, and returns its position. With `for_snapshot`, the next snapshot sees the tables exactly as they were there.
    fn create_slot(&mut self, for_snapshot: bool) -> impl Future<Output = Result<Lsn, Error>>;

    /// Begins to read all rows, as they were at `position` or later.
    fn begin_snapshot(&mut self, position: Lsn) -> impl Future<Output = Result<(), Error>>;

    /// Begins to read the transactions that were committed after `position`, or after the slot's position if that is later.
    fn begin_stream(&mut self, position: Lsn) -> impl Future<Output = Result<(), Error>>;

    /// What has arrived. It waits up to `limit` if nothing has.
    fn receive(&mut self, limit: Duration) -> impl Future<Output = Result<Vec<Message>, Error>>;

    /// More fields for the position after the messages so far.
    fn state(&self) -> Vec<(&'static str, Value)> {
        Vec::new()
    }

    /// The topics of the captured tables, each with whether its records have keys.
    fn topics(&self) -> BTreeMap<TopicName, bool> {
        BTreeMap::new()
    }

    /// Says how far the stream has been received, lets the slot advance to `confirmed`, and asks for a keepalive.
    fn confirm(&mut self, received: Option<Lsn>, confirmed: Option<Lsn>) -> impl Future<Output = ()>;

    /// Drops the connection.
    fn disconnect(&mut self);

    /// Ends the connection once the database has the last status update.
    fn close(&mut self) -> impl Future<Output = ()>;
}
