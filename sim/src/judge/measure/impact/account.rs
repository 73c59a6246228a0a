//! From the facts of one client to its figures: for the whole run, for each fault, and outside faults.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Behind, ClientImpact, ClientKind, Ended, Impact, Stop};

use super::periods::{Period, between, merged};
use super::work::{End, backlog};
use super::{ClientEvents, Facts, Harm, Pace, STOP_MIN, Site, Span, When, nanos};
use crate::judge::measure::UNDER_WAY;

/// Adds a client, which these faults touched, to the accounts.
pub(super) fn add(
    impact: &mut Impact,
    site: Site<'_>,
    (kind, name): (ClientKind, &str),
    mut facts: Facts,
    periods: &[Period<'_>],
) -> ClientEvents {
    facts.work.sort_by_key(|one| one.due);
    facts.stops.retain(|stop| stop.length() >= STOP_MIN);
    facts.stops.sort_unstable();
    let client = Client { site, facts: &facts, periods };
    let stopped: Vec<Span> = periods.iter().map(|period| client.with_stops(period)).collect();
    let mut times: BTreeMap<&str, Vec<Span>> = BTreeMap::new();
    for (period, time) in periods.iter().zip(client.with_backlogs(&stopped)) {
        times.entry(&period.fault.name).or_default().push(time);
        let account = impact.faults.entry(period.fault.name.clone()).or_default();
        account.recovery_ns = account.recovery_ns.max(Some(nanos(time.length())));
    }
    for (_, when, _) in &facts.harm {
        // A fault can lose the records of a client that it does not touch.
        if let When::By(Some(fault), _) = when {
            times.entry(fault).or_default();
        }
    }
    let always = Span { start: Instant::START, end: Instant::from_nanos(u64::MAX) };
    let calm = between(&merged(times.values().flatten().copied().collect()), always);
    let of_any = with_aftermath(times.values().flatten());
    let first = periods.iter().map(|period| period.felt.start).min();
    // What happens to data after a fault can be its late consequence, so it is known only of the whole run.
    let is_clean = |harm, at| harm == Harm::Failed || first.is_none_or(|first| at < first);
    let mut outside = client.within(&calm, |harm, when| match when {
        When::At(at) => !contains(&of_any, *at) && is_clean(harm, *at),
        When::By(fault, _) => fault.is_none(),
        When::Unknown => periods.is_empty(),
    });
    outside.behind = client.behind_outside(&merged(stopped));
    let mut whole = client.within(&[always], |_, _| true);
    (whole.behind, whole.ended) = (outside.behind.clone(), client.ended());
    let last_progress = facts.stops.last().map_or(site.measured.end, |stop| stop.start.after(UNDER_WAY));
    let ended_in = |times: &[Span]| whole.ended.clone().filter(|_| contains(times, last_progress));
    outside.ended = ended_in(&calm);
    let mut behind = None;
    for (fault, times) in times {
        let (of_harm, times) = (with_aftermath(&times), merged(times));
        let mut own = client.within(&times, |_, when| match when {
            When::At(at) => contains(&of_harm, *at),
            When::By(by, _) => by.as_deref() == Some(fault),
            When::Unknown => false,
        });
        (own.behind, own.ended) = (client.behind_during(fault), ended_in(&times));
        behind = behind.max(own.behind.clone());
        impact.faults.entry(fault.to_owned()).or_default().client(kind, name).add(&own);
    }
    whole.behind = whole.behind.or(behind).or_else(|| super::steady::behind(site, (kind, name), &facts));
    impact.outside_faults.client(kind, name).add(&outside);
    impact.whole.client(kind, name).add(&whole);
    let timed = |(harm, when, count)| match when {
        When::At(at) | When::By(_, at) => (harm, Some(at), count),
        When::Unknown => (harm, None, count),
    };
    let harm = facts.harm.into_iter().filter(|(.., count)| *count > 0).map(timed).collect();
    ClientEvents { kind, name: name.to_owned(), stops: facts.stops, harm }
}

/// The times of faults for harm. A client that has caught up can still be writing or committing what it has processed again.
fn with_aftermath<'a>(times: impl IntoIterator<Item = &'a Span>) -> Vec<Span> {
    merged(times.into_iter().map(|time| Span { end: time.end.after(STOP_MIN), ..*time }).collect())
}

fn contains(times: &[Span], at: Instant) -> bool {
    times.get(times.partition_point(|time| time.end <= at)).is_some_and(|time| time.start <= at)
}

struct Client<'a> {
    site: Site<'a>,
    facts: &'a Facts,
    periods: &'a [Period<'a>],
}

impl Client<'_> {
    /// The time of a fault, until the stops that began in it had ended.
    fn with_stops(&self, period: &Period<'_>) -> Span {
        let stops = &self.facts.stops;
        let later = &stops[stops.partition_point(|stop| stop.start.after(UNDER_WAY) < period.felt.start)..];
        let own = later.iter().take_while(|stop| period.has(**stop));
        Span { end: own.map(|stop| stop.end).fold(period.felt.end, Instant::max), ..period.felt }
    }

    /// The same times, each until the work that was due in it was done.
    fn with_backlogs(&self, times: &[Span]) -> Vec<Span> {
        let work = &self.facts.work;
        if times.is_empty() {
            return Vec::new();
        }
        let mut latest = Instant::START;
        let done = work.iter().map(|one| {
            latest = latest.max(one.until);
            latest
        });
        let done: Vec<Instant> = done.collect();
        let until = |time: &Span| done[..work.partition_point(|one| one.due <= time.end)].last().copied();
        times
            .iter()
            .map(|time| Span { end: until(time).map_or(time.end, |at| at.max(time.end)), ..*time })
            .collect()
    }

    /// The figures of some times, which are in order. `counts` chooses the harm.
    fn within(&self, times: &[Span], counts: impl Fn(Harm, &When) -> bool) -> ClientImpact {
        let (facts, mut own, mut waits) = (self.facts, ClientImpact::default(), Vec::new());
        for time in times {
            let place = |at: Instant| facts.work.partition_point(|one| one.due < at);
            for one in &facts.work[place(time.start)..place(time.end)] {
                own.due += 1;
                own.done += u64::from(one.end == End::Done);
                own.waiting += u64::from(one.end == End::Waiting);
                waits.extend((one.end == End::Done).then(|| one.until.as_nanos() - one.due.as_nanos()));
            }
        }
        if let Some(last) = waits.len().checked_sub(1) {
            own.p99_ns = *waits.select_nth_unstable(last * 99 / 100).1;
        }
        for (harm, when, count) in &facts.harm {
            if counts(*harm, when) {
                *harm.of(&mut own) += count;
            }
        }
        // Its wait may have begun a little before a fault stopped it.
        let is_within =
            |span: &&Span| contains(times, span.start.after((facts.usual + STOP_MIN).min(span.length() / 2)));
        let stop =
            |span: &Span, fault| Stop { length_ns: nanos(span.length()), seed: self.site.run.seed, fault };
        let longest =
            |spans: &[Span]| Some(stop(spans.iter().filter(is_within).max_by_key(|it| it.length())?, None));
        (own.stop, own.blocked) = (longest(&facts.stops), longest(&facts.blocks));
        let outages = facts
            .stops
            .iter()
            .filter(is_within)
            .filter_map(|span| Some(stop(span, Some(self.outlasted(*span)?))));
        own.outage = outages.max_by_key(|outage| outage.length_ns);
        own
    }

    /// The fault whose end a stop lasted until. A client whose process was stopped has done what it was told.
    fn outlasted(&self, stop: Span) -> Option<String> {
        let suspects = || self.periods.iter().filter(|period| period.has(stop));
        if self.periods.iter().any(|period| period.stops_it && period.felt.overlaps(&stop)) {
            return None;
        }
        let is_only = |period: &Period<'_>| period.has(stop) && suspects().count() == 1;
        let period = self.periods.iter().find(|period| period.is_outlasted_by(stop, is_only(period)))?;
        Some(period.fault.name.clone())
    }

    fn behind_in(&self, time: Span) -> Option<Behind> {
        let records = backlog(&self.facts.work, time, self.facts.usual)?;
        Some(Behind { records, at_the_end: false, why: None })
    }

    /// Whether it fell behind in the longest part of the load without faults.
    fn behind_outside(&self, faults: &[Span]) -> Option<Behind> {
        let calm = between(faults, self.site.measured.load).into_iter().max_by_key(Span::length);
        match &self.facts.pace {
            Pace::Known(behind) => behind.clone(),
            _ if self.ended().is_some() => None,
            Pace::OfWork => self.behind_in(calm?),
            Pace::LimitedBy(why) => Some(Behind { why: Some(why.clone()), ..self.behind_in(calm?)? }),
        }
    }

    /// Whether it fell behind for as long as a fault made something slower, and no fault stopped anything.
    fn behind_during(&self, fault: &str) -> Option<Behind> {
        let others =
            self.periods.iter().filter(|period| period.fault.name != fault || !period.action.only_slows());
        let slow =
            self.periods.iter().filter(|period| period.fault.name == fault && period.action.only_slows());
        let period = slow.max_by_key(|period| period.felt.length())?;
        let active = Span { end: period.fault.ended?.min(self.site.measured.load.end), ..period.felt };
        let others = merged(others.map(|period| self.with_stops(period)).collect());
        let alone = between(&others, active).into_iter().max_by_key(Span::length);
        let Some(behind) = alone.and_then(|time| self.behind_in(time)) else {
            // Several faults that only slow things down can have caused it, so none is named.
            let stopping = self.periods.iter().filter(|period| !period.action.only_slows());
            let stopping = merged(stopping.map(|period| self.with_stops(period)).collect());
            return self.behind_in(between(&stopping, active).into_iter().max_by_key(Span::length)?);
        };
        let cause = tribunal_results::Cause::Fault { name: fault.to_owned() };
        let text = format!("Its backlog grew for as long as {cause} lasted.");
        Some(Behind { why: Some(tribunal_results::Explanation { text, causes: vec![cause] }), ..behind })
    }

    /// It has failed, or records wait for it that it has had the whole time of a recovery for.
    fn ended(&self) -> Option<Ended> {
        let (Site { plan, run, measured }, facts) = (self.site, self.facts);
        let is_stuck = || {
            let mut last = facts.stops.iter().filter(|stop| stop.end >= measured.end);
            let since = |stop: &Span| stop.start.max(measured.load.end);
            let is_long =
                |stop: &Span| facts.is_stuck || measured.end.since(since(stop)) >= plan.recovery_time();
            self.site.recovered().is_some()
                && last.any(is_long)
                && facts.work.iter().any(|one| one.end == End::Waiting)
        };
        (facts.error.is_some() || is_stuck()).then(|| Ended {
            runs: 1,
            seed: run.seed,
            error: facts.error.clone(),
        })
    }
}
