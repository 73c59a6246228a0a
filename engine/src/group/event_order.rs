//! Keeps a group's events in order when it changes from KIP-848 to the classic protocol.
//!
//! A KIP-848 group reports its events when their records are committed, and a classic group reports most of them immediately.
//! So the first events of the classic group could overtake the last ones of its predecessor. Until the log has caught up, they
//! travel with writes that have no records.

use std::collections::BTreeMap;

use super::{Continuation, Outcome, Then, Write};
use crate::error::ErrorCode;
use crate::event::Event;

/// The groups whose events must wait for the log.
#[derive(Debug, Default)]
pub(super) struct EventOrder {
    /// The number of each group's last such write.
    last: BTreeMap<String, u64>,
    count: u64,
}

impl EventOrder {
    /// From now on, the events of a group wait for what is in `out`.
    pub(super) fn begin(&mut self, group: &str, out: &mut Outcome) {
        let write = self.write(group, Vec::new());
        out.writes.push(write);
    }

    /// Delays the events of a decision, if they must wait. `notes` and `writes` are the lengths of `out` before that decision.
    pub(super) fn keep(&mut self, group: &str, out: &mut Outcome, notes: usize, writes: usize) {
        if out.notes.len() > notes && self.last.contains_key(group) {
            let write = self.write(group, out.notes.split_off(notes));
            out.writes.insert(writes, write);
        }
    }

    /// One of these writes has ended with this result. Returns whether it was the group's last.
    pub(super) fn ended(&mut self, group: &str, number: u64, result: ErrorCode, out: &mut Outcome) -> bool {
        if self.last.get(group) != Some(&number) {
            return false;
        }
        if result == ErrorCode::RequestTimedOut {
            // It may still be committed, and its events are reported then.
            self.begin(group, out);
        } else {
            self.last.remove(group);
        }
        true
    }

    fn write(&mut self, group: &str, notes: Vec<Event>) -> Write {
        self.count += 1;
        self.last.insert(group.to_owned(), self.count);
        let then = Then(Continuation::Reported { group: group.to_owned(), number: self.count });
        Write { records: Vec::new(), producer: None, then, notes }
    }
}
