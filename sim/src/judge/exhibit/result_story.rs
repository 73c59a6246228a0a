//! How a record came to have no result that counts, or several: what became of it, one member after the other.

use tribunal_engine::time::Instant;
use tribunal_reports::format;

use super::group_story::Told;
use crate::checker::Case;
use crate::checker::transaction::exactly_once_processing::Miscounted;
use crate::evidence::history::{Delivery, MemberLife};
use crate::judge::promise::{self, Judgement};
use crate::run::RunOutcome;
use crate::scenario::{Guarantee, Plan};

/// What is told stays longer than elections, and no longer than faults.
const WEIGHT: u8 = 96;
/// Cases that are looked at: each is searched for in all that members were given.
const CASES_MAX: usize = 20;
/// Members that are named.
const MEMBERS_MAX: usize = 3;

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
    let mut before: Option<&MemberLife> = None;
    for (place, (life, delivery)) in given.iter().take(MEMBERS_MAX).enumerate() {
        let name = one.record.map_or_else(|| "a record".to_owned(), |record| record.to_string());
        let what = match place {
            0 => format!("{name} (offset {} of {})", one.place.1, one.place.0),
            _ => "the same record".to_owned(),
        };
        let died =
            before.and_then(|before| Some((before, before.ended.filter(|ended| *ended <= delivery.at)?)));
        if let Some((before, ended)) = died {
            told.push((
                ended,
                WEIGHT,
                format!("{} terminates before that record's offset is committed.", before.name),
            ));
        }
        let why = before.map_or_else(String::new, |before| because(before, life, delivery.at));
        let result = match result(run, one, life, delivery) {
            Some(at) => {
                let after = u64::try_from(at.since(delivery.at).as_nanos()).unwrap_or(u64::MAX);
                format!("writes the output record {} later", format::duration(after))
            }
            None if life.ended.is_some() => "terminates before writing the output record".to_owned(),
            None => "writes no output record".to_owned(),
        };
        told.push((delivery.at, WEIGHT, format!("{} receives {what}{why} and {result}.", life.name)));
        before = Some(life);
    }
    told
}

/// Who was given the record, by time.
fn given<'a>(plan: &Plan, run: &'a RunOutcome, one: &Miscounted) -> Vec<(&'a MemberLife, &'a Delivery)> {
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

/// Why the next member got it, too.
fn because(before: &MemberLife, next: &MemberLife, at: Instant) -> String {
    if std::ptr::eq(before, next) {
        return " again".to_owned();
    }
    match before.ended.is_some_and(|ended| ended <= at) {
        true => format!(", because {} terminated before the offset was committed,", before.name),
        false => format!(", because {} lost the partition before the offset was committed,", before.name),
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
