//! The facts of a stream processing application.

use std::collections::BTreeSet;

use tribunal_engine::offset::Offset;
use tribunal_scenario::Guarantee;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::Kind;

use super::work::{End, Work, stops};
use super::{Facts, Fate, Harm, Site, When};
use crate::checker::Case;
use crate::checker::stream::Deviation;

pub(super) fn facts(site: Site<'_>, table: &StreamPlan) -> Facts {
    let Site { run, measured, .. } = site;
    let mut facts = Facts { usual: site.usual_fetch(&table.consumer), ..Facts::default() };
    let (Some(history), Some(figures)) =
        (run.history.streams.get(&table.name), measured.streams.get(&table.name))
    else {
        return facts;
    };
    let probes =
        run.history.producers.iter().zip(&run.history.sends).filter(|(info, _)| info.table.is_none());
    let probes: BTreeSet<_> =
        probes.flat_map(|(_, sends)| sends).filter_map(|send| send.acknowledged()).collect();
    // A function has no tasks, so nothing is known of what it processed.
    let read = history.read.as_ref().filter(|_| table.group().is_some());
    let logs =
        read.iter().flat_map(|read| &read.logs).filter(|(name, _)| table.sources.contains(&name.topic));
    for (queue, (partition, log)) in (0..).zip(logs) {
        let committed = read.and_then(|read| read.committed.get(partition)).copied().unwrap_or(0);
        let readable = site.readable(partition);
        for (offset, _) in
            log.iter().filter(|(offset, _)| !probes.contains(&(partition, Some(Offset(*offset)))))
        {
            // These are the logs as they ended.
            let Some(due) = readable.times(Offset(*offset)).next_back() else { continue };
            facts.work.push(match history.journal.first_processed(partition, *offset) {
                _ if committed <= *offset => Work::new(queue, due, None, measured.end),
                None => Work { due, until: due, queue, end: End::GivenUp },
                done => Work::new(queue, due, done, measured.end),
            });
        }
    }
    facts.stops = stops(&facts.work, facts.usual);
    facts.harm.push((Harm::Dropped, When::Unknown, figures.late + figures.unmatched));
    let mut count = |harm: Harm, counts: fn(&Deviation) -> bool| {
        let is_its =
            |case: &Case| matches!(case, Case::Stream(one) if one.stream == table.name && counts(one));
        facts.harm.extend(site.violations(Guarantee::ResultsEqualModel, |case| is_its(case).then_some(harm)));
    };
    count(Harm::Lost(Fate::Unknown), |one| one.kind == Kind::Lost);
    // An aggregate that has input twice is both repeated and wrong.
    count(Harm::Wrong, |one| one.kind == Kind::Other || one.kind == Kind::Repeated && one.has_other_value());
    match figures.incomplete {
        None => count(Harm::Repeated, |one| one.kind == Kind::Repeated),
        // Its results cannot show what it processed again.
        Some(_) => {
            facts
                .harm
                .extend(history.journal.repeated_at.iter().map(|at| (Harm::Repeated, When::At(*at), 1)));
        }
    }
    let is_done = read.is_some() && figures.incomplete.is_none();
    facts.error =
        site.fatal(history.journal.failure.as_ref(), history.journal.failed_at).filter(|_| !is_done);
    facts
}
