//! The facts of producers, and of the records that the members of a group send.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_engine::message::Acks;
use tribunal_results::artifact::Behind;
use tribunal_results::{Cause, Explanation, format, heaped_up};
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::ProducerPlan;

use super::work::{End, Work};
use super::{Facts, Harm, Pace, STOP_MIN, Site, Span, When};
use crate::evidence::history::{Send, SendFailure, SendOutcome, TransactionEnd};
use crate::judge::measure::loss::{self, Loss};
use crate::judge::measure::{Measured, transactions};

/// All who send in one site, by the names of their tables.
pub(super) struct Writers<'a> {
    site: Site<'a>,
    /// Indexes into the history's producers.
    clients: BTreeMap<&'a str, Vec<u32>>,
    harm: BTreeMap<&'a str, Vec<(Harm, When, u64)>>,
}

impl<'a> Writers<'a> {
    pub(super) fn of(site: Site<'a>) -> Writers<'a> {
        let (run, history) = (site.run, &site.run.history);
        let (mut clients, mut harm) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for (index, info) in (0..).zip(&history.producers) {
            info.table.iter().for_each(|table| clients.entry(table.as_str()).or_default().push(index));
        }
        let mut note = |producer: u32, what: Harm, when: When| {
            let table = history.producers.get(producer as usize).and_then(|info| info.table.as_deref());
            table.into_iter().for_each(|table| harm.entry(table).or_default().push((what, when.clone(), 1)));
        };
        for Loss { record, fault, at, fate } in loss::each(site.plan, run) {
            let fault = fault.map(|index| &run.faults[index]);
            // A record that is on its way when a fault begins is not lost before that.
            let at = fault.and_then(|fault| fault.began).map_or(at, |began| began.max(at));
            note(record.producer, Harm::Lost(fate), When::By(fault.map(|fault| fault.name.clone()), at));
        }
        for (guarantee, what) in
            [(Guarantee::NoDuplicates, Harm::Repeated), (Guarantee::OrderPerPartition, Harm::Reordered)]
        {
            let violations = run.finding(guarantee).into_iter().flat_map(|finding| &finding.violations);
            for send in violations.filter_map(|violation| history.send(violation.record?)) {
                note(send.record.producer, what, When::At(send.completed.unwrap_or(send.invoked)));
            }
        }
        let has_failed =
            |end: &TransactionEnd| matches!(end, TransactionEnd::Aborted(Some(_)) | TransactionEnd::Unknown);
        for one in history.transactions.iter().filter(|one| has_failed(&one.end)) {
            one.ended.into_iter().for_each(|at| note(one.producer, Harm::Failed, When::At(at)));
        }
        for (_, send) in history.measured_sends().filter(|(_, send)| end_of(send) == Some(End::GivenUp)) {
            note(send.record.producer, Harm::Failed, When::At(send.completed.unwrap_or(send.invoked)));
        }
        Writers { site, clients, harm }
    }

    /// Adds what became of the records that a table sent.
    pub(super) fn with_sends(&self, table: &str, mut facts: Facts) -> Facts {
        let Site { run, measured, .. } = self.site;
        facts.harm.extend(self.harm.get(table).into_iter().flatten().cloned());
        for index in self.clients.get(table).into_iter().flatten() {
            let blocks = run.history.blocked.get(index).into_iter().flatten();
            let is_in_outage = |block: &Span| {
                measured.outages.iter().any(|it| it.span.length() >= STOP_MIN && it.span.overlaps(block))
            };
            let blocks = blocks.map(|(start, end)| Span { start: *start, end: *end });
            facts.blocks.extend(blocks.filter(|block| block.length() >= STOP_MIN || is_in_outage(block)));
        }
        facts
    }

    /// `all` are the figures of all sites, which have its wait for a site that is down.
    pub(super) fn of_producer(&self, all: &Measured, table: &ProducerPlan) -> Facts {
        let Site { plan, run, measured } = self.site;
        let is_home = !all.sites.is_empty() && !plan.sites.is_guest(&table.name);
        let mut facts =
            self.with_sends(&table.name, Facts { usual: table.config.linger, ..Facts::default() });
        for index in self.clients.get(table.name.as_str()).into_iter().flatten() {
            facts.work.extend(run.history.sends[*index as usize].iter().filter_map(|send| {
                let until = send.completed.unwrap_or(measured.end).max(send.intended);
                Some(Work { due: send.intended, until, queue: *index, end: end_of(send)? })
            }));
            let name = &run.history.producers[*index as usize].name;
            facts.stops.extend(measured.clients.get(name).into_iter().flat_map(|found| &found.outages));
            facts.stops.extend(all.clients.get(name).and_then(|found| found.longest).filter(|_| is_home));
        }
        if table.is_unlimited() {
            // It sends for as long as there is room.
            facts.blocks.clear();
        }
        facts.pace = Pace::Known(self.behind(table, &facts.work));
        facts
    }

    /// Whether its transactions were held up for at least half of the time that these records would have taken.
    fn has_waited_for(&self, table: &ProducerPlan, unsent: u64) -> bool {
        let Site { run, measured, .. } = self.site;
        let own = self.clients.get(table.name.as_str()).map_or(&[][..], Vec::as_slice);
        let transactions = run.history.transactions.iter().filter(|one| own.contains(&one.producer));
        let ends = transactions.filter_map(|one| Some(one.ended.unwrap_or(measured.end).since(one.asked?)));
        let waited: Duration = ends.filter(|wait| *wait >= STOP_MIN).sum();
        waited.as_secs_f64() * table.mean_rate(measured.load.length()) * 2.0 >= unsent as f64
    }

    /// Its records queued up, and no outage explains that; or it did not get to send them.
    fn behind(&self, table: &ProducerPlan, work: &[Work]) -> Option<Behind> {
        let Site { plan, run, measured } = self.site;
        let unsent = transactions::unsent(plan, run, measured.load, |other| other.name == table.name);
        if unsent > 0 && !self.has_waited_for(table, unsent) {
            let text = format!(
                "It left {} unsent: it runs one transaction at a time, which is too slow for the load.",
                format::plural(unsent, "record")
            );
            return Some(Behind {
                records: unsent,
                at_the_end: false,
                why: Some(Explanation { text, causes: Vec::new() }),
            });
        }
        let outage = measured.longest_outage().map_or(Duration::ZERO, |(_, span)| span.length());
        let slowest = Duration::from_nanos(measured.latency.all.nanos_at(9_900));
        let counts = &measured.counts;
        let is_slow = heaped_up(counts.late, counts.acked) && (outage < STOP_MIN || slowest / 2 > outage);
        let in_time = measured.load.end.after(table.config.linger);
        let late =
            work.iter().filter(|one| one.due < measured.load.end && in_time < one.until).count() as u64;
        // With acks=0 they queue up where no latency shows them.
        let records = if table.config.acks == Acks::None { counts.late } else { late };
        (is_slow && !table.is_unlimited() && heaped_up(records, work.len() as u64)).then_some(Behind {
            records,
            at_the_end: false,
            why: quota(table),
        })
    }
}

/// Its quota, if that is why it falls behind.
pub(super) fn quota(table: &ProducerPlan) -> Option<Explanation> {
    let quota = Cause::setting("producer_byte_rate", table.exceeded_quota()?);
    Some(Explanation { text: format!("Its quota is {quota}."), causes: vec![quota] })
}

/// `None` if the send died with its process.
fn end_of(send: &Send) -> Option<End> {
    match send.outcome {
        SendOutcome::Acknowledged { .. } => Some(End::Done),
        SendOutcome::Pending => Some(End::Waiting),
        SendOutcome::Unknown(SendFailure::ClientDied) => None,
        SendOutcome::Failed(_) | SendOutcome::Unknown(_) => Some(End::GivenUp),
    }
}
