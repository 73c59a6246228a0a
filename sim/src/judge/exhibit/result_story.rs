//! How a record came to have no result that counts, or several: what became of it, one member after the other.

use tribunal_engine::time::Instant;
use tribunal_results::format;
use tribunal_scenario::{Guarantee, Plan};

use super::group_story::Told;
use crate::checker::Case;
use crate::checker::transaction::exactly_once_processing::Miscounted;
use crate::evidence::history::{CommitOutcome, Delivery, MemberLife};
use crate::judge::promise::{self, Judgement};
use crate::run::RunOutcome;

/// What is told stays longer than elections, and no longer than faults.
const WEIGHT: u8 = 96;
/// Cases that are looked at: each is searched for in all that members were given.
const CASES_MAX: usize = 20;
/// Members that are named.
const MEMBERS_MAX: usize = 3;

/// A member, and the time that it received the record.
type Given<'a> = (&'a MemberLife, &'a Delivery);

/// The sentences about one record that was counted wrong: of the first cases the earliest.
pub(super) fn story(plan: &Plan, run: &RunOutcome, judgements: &[Judgement<'_>]) -> Vec<Told> {
    let found = promise::on(judgements, Guarantee::ExactlyOnceProcessing);
    let cases = found.into_iter().flat_map(|judgement| &judgement.finding.violations).take(CASES_MAX);
    let cases = cases.filter_map(|violation| match &violation.case {
        Case::Miscounted(one) => Some((one, given(plan, run, one))),
        _ => None,
    });
    let first = cases.filter_map(|(one, given)| Some((given.first()?.1.at, one, given)));
    let Some((_, one, given)) = first.min_by_key(|(at, ..)| *at) else { return Vec::new() };
    let mut told: Vec<Told> = Vec::new();
    let mut before: Option<Given<'_>> = None;
    for (place, (life, delivery)) in given.iter().take(MEMBERS_MAX).enumerate() {
        let name = one.record.map_or_else(|| "a record".to_owned(), |record| record.to_string());
        let what = match place {
            0 => format!("{name} (offset {} of {})", one.place.1, one.place.0),
            _ => "the same record".to_owned(),
        };
        let handover = before.map(|before| (before.0, handover(before, (life, delivery))));
        if let Some((before, Handover::Terminated(ended))) = handover {
            let text = format!("{} terminates before that record's offset is committed.", before.name);
            told.push((ended, WEIGHT, text));
        }
        let why = handover.map_or_else(String::new, |(before, handover)| handover.because(&before.name));
        let result = match result(run, one, life, delivery) {
            Some(at) => {
                let after = u64::try_from(at.since(delivery.at).as_nanos()).unwrap_or(u64::MAX);
                format!("writes the output record {} later", format::duration(after))
            }
            None if life.ended.is_some() => "terminates before writing the output record".to_owned(),
            None => "writes no output record".to_owned(),
        };
        told.push((delivery.at, WEIGHT, format!("{} receives {what}{why} and {result}.", life.name)));
        before = Some((life, delivery));
    }
    told
}

/// Who was given the record, by time.
fn given<'a>(plan: &Plan, run: &'a RunOutcome, one: &Miscounted) -> Vec<Given<'a>> {
    let group = plan.consumers.iter().find(|table| table.name == one.table);
    let group = group.and_then(|table| table.group.as_ref()).map(|group| group.id.as_str());
    let lives = run.history.members.iter().filter(|life| Some(life.group.as_str()) == group);
    let mut given: Vec<_> = lives
        .flat_map(|life| {
            let its = life.deliveries.iter().filter(|given| given.offset == one.place.1);
            let its = its.filter(|given| life.partition(given.partition) == Some(&one.place.0));
            its.map(move |given| (life, given))
        })
        .collect();
    given.sort_by_key(|(_, delivery)| delivery.at);
    given
}

/// Why a member received a record that had been received before.
#[derive(Clone, Copy)]
enum Handover {
    /// It is the same member.
    Again,
    /// It owned the partition before the other member did, and does not know yet that it has lost it.
    Zombie,
    /// The other member terminated at that time, and had not committed the offset.
    Terminated(Instant),
    /// The other member lost the partition, and had not committed the offset.
    Reassigned,
    /// The other member had committed the offset, or the run does not show who owned the partition first.
    Unknown,
}

impl Handover {
    fn because(self, other: &str) -> String {
        match self {
            Handover::Again => " again".to_owned(),
            Handover::Zombie => {
                format!(", because it has not yet noticed that it lost the partition to {other},")
            }
            Handover::Terminated(_) => {
                format!(", because {other} terminated before the offset was committed,")
            }
            Handover::Reassigned => {
                format!(", because {other} lost the partition before the offset was committed,")
            }
            Handover::Unknown => String::new(),
        }
    }
}

/// The roles follow from the order of ownership, not of delivery: a member that was paused receives its records last.
fn handover((before, first): Given<'_>, (next, second): Given<'_>) -> Handover {
    if std::ptr::eq(before, next) {
        return Handover::Again;
    }
    let owned_from =
        |life: &MemberLife, one: &Delivery| Some(life.ownerships.get(one.ownership as usize)?.from);
    let Some((earlier, later)) = owned_from(before, first).zip(owned_from(next, second)) else {
        return Handover::Unknown;
    };
    let was_committed = before.commits.iter().any(|commit| {
        commit.partition == first.partition
            && commit.offset > first.offset
            && commit.outcome == CommitOutcome::Acknowledged
            && commit.sent >= first.at
            && commit.answered.is_some_and(|answered| answered <= later)
    });
    match before.ended.filter(|ended| *ended <= second.at) {
        _ if later < earlier => Handover::Zombie,
        _ if was_committed => Handover::Unknown,
        Some(ended) => Handover::Terminated(ended),
        None => Handover::Reassigned,
    }
}

/// When a member sent the result that came of this delivery.
fn result(run: &RunOutcome, one: &Miscounted, life: &MemberLife, delivery: &Delivery) -> Option<Instant> {
    let its = run.history.derived.iter().filter(|(result, from)| {
        **from == one.place && !run.history.is_made_of_another(**result, one.record)
    });
    let own = its.filter(|(record, _)| {
        let producer = run.history.producers.get(record.producer as usize);
        producer.is_some_and(|producer| producer.name == life.name)
    });
    let sent = own.filter_map(|(record, _)| run.history.send(*record)).map(|send| send.invoked);
    let ended = life.ended.unwrap_or(Instant::from_nanos(u64::MAX));
    sent.filter(|at| delivery.at <= *at && *at <= ended).min()
}
