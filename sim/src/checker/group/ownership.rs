//! Who owned a partition when, as far as it counts.
//!
//! A member owns a partition from the end of the callback that gave it to the end of the one that took it. It ends
//! earlier when its process dies, and when the coordinator stops counting it as a member: what it does after that it
//! does as a zombie, which no coordinator can prevent; commits of a zombie are another checker's business. A member that
//! was counted out before it hears of its assignment, because it stood still or the answer was slow, never owns it.

use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;

use super::Group;
use crate::evidence::history::{MemberLife, Ownership};

/// One stretch of ownership.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Interval<'a> {
    /// Whose.
    pub(crate) life: &'a MemberLife,
    /// The member id it had.
    pub(crate) member: &'a str,
    /// The generation or member epoch.
    pub(crate) epoch: i32,
    /// From.
    pub(crate) from: Instant,
    /// To.
    pub(crate) until: Instant,
}

/// Every stretch of ownership of a partition, by start.
pub(crate) fn intervals<'a>(
    group: &Group<'a>,
    partition: &TopicPartition,
    end: Instant,
) -> Vec<Interval<'a>> {
    let interval = |(life, ownership): (&'a MemberLife, &'a Ownership)| {
        let (member, epoch, from) = (ownership.member.as_str(), ownership.epoch, ownership.from);
        let expelled = group.view.and_then(|view| view.left(member, from));
        let forgotten = group.view.and_then(|view| view.left_and_forgotten(member, from));
        if group.view.is_some_and(|view| view.had_left(member, from))
            || forgotten.is_some_and(|left| left < from)
        {
            return None;
        }
        let ends = [ownership.until, life.ended, expelled.map(|departure| departure.at), forgotten];
        Some(Interval { life, member, epoch, from, until: ends.into_iter().flatten().min().unwrap_or(end) })
    };
    let mut all: Vec<_> = group.ownerships_of(partition).filter_map(interval).collect();
    all.sort_by_key(|interval| (interval.from, interval.until));
    all
}
