//! The messages between the simulated database and its client, as lines of JSON.

use std::io;

use bytes::BytesMut;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tribunal_connect::capture::Lsn;

use crate::log::{Key, RowChange};

pub(crate) const PORT: u16 = 5432;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Status,
    CreateSlot,
    Snapshot,
    Stream(Lsn),
    Confirm(Option<Lsn>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Status {
        confirmed: Option<Lsn>,
        end: Lsn,
    },
    SlotInUse,
    /// Of a new slot, or of a stream that has begun.
    Position(Lsn),
    /// With their versions.
    Rows(Vec<(Key, Lsn)>),
    SnapshotEnd,
    Begin,
    /// With the time of its commit, in milliseconds.
    Change(RowChange, i64),
    Commit(Lsn),
    Keepalive(Lsn),
}

pub(crate) fn write(message: &impl Serialize, to: &mut Vec<u8>) {
    serde_json::to_writer(&mut *to, message).expect("every message has a JSON form");
    to.push(b'\n');
}

/// What has been received, and not yet taken.
#[derive(Default)]
pub(crate) struct Inbox(BytesMut);

impl Inbox {
    pub(crate) fn take<M: DeserializeOwned>(&mut self) -> Option<M> {
        let line = self.0.split_to(self.0.iter().position(|byte| *byte == b'\n')? + 1);
        Some(serde_json::from_slice(&line).expect("both sides use this protocol"))
    }

    /// Nothing is lost if the future is dropped.
    pub(crate) async fn next<M: DeserializeOwned>(
        &mut self,
        from: &mut (impl AsyncRead + Unpin),
    ) -> io::Result<M> {
        loop {
            if let Some(message) = self.take() {
                return Ok(message);
            }
            self.0.reserve(16 << 10);
            if from.read_buf(&mut self.0).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}
