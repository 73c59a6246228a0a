//! The account of what every client and the cluster went through, for the whole run, for each fault, and outside faults.

use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::{Account, Behind, ClientImpact, ClientKind, Ended, Impact, Stop};
use tribunal_results::{Cause, Explanation, format};
use tribunal_sim::judge::measure::{ClientEvents, Fate, Harm, STOP_MIN, Span, between, has_grown, merged};

use super::Judgement;
use crate::client::{OUTAGE_MIN, Series};
use crate::nanos;
use crate::verify::{Case, Kind};
use crate::workload::Role;

/// What the clients of one table did.
struct Facts<'a> {
    name: &'a str,
    series: Series,
    /// The figures that are known only of the whole run.
    whole: ClientImpact,
    harm: Vec<(Harm, Instant, u64)>,
    stops: Vec<Span>,
    blocks: Vec<Span>,
}

/// Which part of a run.
#[derive(Clone, Copy)]
enum Part<'a> {
    Whole,
    Fault(&'a str),
    Outside,
}

impl Judgement<'_> {
    pub(super) fn account(&self) -> (Impact, Vec<ClientEvents>) {
        let (run, plan) = (self.run, &self.run.workload.plan);
        let mut all: Vec<Facts<'_>> =
            (0..plan.producers.len()).map(|table| self.of_producer(table)).collect();
        let producers_keep_up = all.iter().all(|facts| facts.whole.behind.is_none());
        all.extend((0..plan.consumers.len()).map(|table| self.of_consumer(table, producers_keep_up)));
        if self.generator_limit.is_some() || run.is_interrupted {
            // Nobody knows whether the cluster would have kept up.
            all.iter_mut().for_each(|facts| (facts.whole.behind, facts.whole.waiting) = (None, 0));
        }
        for facts in all.iter_mut().filter(|_| run.view.deleted.is_some()) {
            // Clients fail and fall behind without their topic, which is not the cluster's doing.
            (facts.whole.behind, facts.whole.waiting, facts.whole.ended, facts.harm) = Default::default();
            [&mut facts.stops, &mut facts.blocks]
                .into_iter()
                .for_each(|all| all.retain(|span| run.had_its_topics(*span)));
        }
        let impact = Impact {
            runs: 1,
            abandoned_runs: run.is_interrupted.into(),
            whole: self.part(&all, Part::Whole),
            faults: self
                .fault_names()
                .map(|fault| (fault.to_owned(), self.part(&all, Part::Fault(fault))))
                .collect(),
            outside_faults: self.part(&all, Part::Outside),
            ..Impact::default()
        };
        let events = all.into_iter().map(|facts| ClientEvents {
            kind: facts.whole.kind,
            name: facts.name.to_owned(),
            stops: facts.stops.into_iter().map(|stop| run.shifted(stop)).collect(),
            harm: Vec::new(),
        });
        (impact, events.collect())
    }

    fn part(&self, all: &[Facts<'_>], part: Part<'_>) -> Account {
        let is_its = |fault: Option<&str>| match part {
            Part::Whole => true,
            Part::Fault(name) => fault == Some(name),
            Part::Outside => fault.is_none(),
        };
        let has_second = |second| match part {
            Part::Whole => true,
            Part::Fault(name) => self.is_during(name, second),
            Part::Outside => !self.is_in_a_fault(second),
        };
        let stop = |span: Span, fault| Stop { length_ns: nanos(span.length()), seed: self.run.seed, fault };
        let own = |spans: &[Span]| {
            spans
                .iter()
                .copied()
                .filter(|span| span.length() >= STOP_MIN && is_its(self.fault_of(*span)))
                .collect::<Vec<_>>()
        };
        let longest =
            |spans: &[Span]| own(spans).into_iter().max_by_key(Span::length).map(|span| stop(span, None));
        let outage = |spans: &[Span]| {
            let outlasting =
                own(spans).into_iter().filter_map(|span| Some(stop(span, Some(self.outlasted(span)?))));
            outlasting.max_by_key(|stop| stop.length_ns)
        };
        let mut account = Account::default();
        for facts in all {
            let latency = self.run.latency_in(|series| series == facts.series, has_second);
            let mut client = match part {
                Part::Whole => facts.whole.clone(),
                Part::Fault(_) | Part::Outside => ClientImpact {
                    due: latency.samples(),
                    done: latency.samples(),
                    behind: facts.whole.behind.clone().filter(|_| is_its(None)),
                    ..ClientImpact::default()
                },
            };
            for (harm, _, count) in facts.harm.iter().filter(|(_, at, _)| is_its(self.fault_at(*at))) {
                *harm.of(&mut client) += count;
            }
            client.p99_ns = latency.nanos_at(9_900);
            (client.stop, client.outage, client.blocked) =
                (longest(&facts.stops), outage(&facts.stops), longest(&facts.blocks));
            account.client(facts.whole.kind, facts.name).add(&client);
        }
        let outages: Vec<Span> = self.all_outages().map(|(_, span)| span).collect();
        let cluster = &mut account.cluster;
        (cluster.partitions, cluster.stop, cluster.outage) =
            (self.outages.len() as u64, longest(&outages), outage(&outages));
        cluster.stopped = self.outages.values().filter(|spans| !own(spans).is_empty()).count() as u64;
        if let Part::Fault(name) = part {
            account.recovery_ns = self
                .periods
                .iter()
                .filter(|period| period.plan.name == name)
                .map(|period| nanos(period.felt.length()))
                .max();
        }
        account
    }

    /// The fault of the cluster whose end a stop lasted until.
    fn outlasted(&self, stop: Span) -> Option<String> {
        let has_lasted = |turn: &Span| {
            stop.start < turn.end && turn.end <= stop.end.after(OUTAGE_MIN) && turn.length() >= STOP_MIN
        };
        let mut periods =
            self.periods.iter().filter(|period| period.has_begun(stop) && period.firing.clients.is_empty());
        periods
            .find(|period| period.firing.turns.iter().any(has_lasted))
            .map(|period| period.plan.name.clone())
    }

    fn harm(&self, of: impl Fn(&Case) -> Option<Harm>) -> Vec<(Harm, Instant, u64)> {
        let cases = self.findings.cases.iter();
        cases
            .filter_map(|(case, violations)| Some((of(case)?, self.time_of(case), violations.count)))
            .collect()
    }

    /// The longest part of the load without faults, if a backlog grew in it.
    fn growing(&self, series: Series, usual: Duration) -> Option<Span> {
        let elections = self.all_outages().filter(|(place, outage)| {
            self.run
                .view
                .election_since(*place, outage.start)
                .is_some_and(|election| election.at <= outage.end.after(2 * STOP_MIN))
        });
        let troubled =
            self.periods.iter().map(|period| period.felt).chain(elections.map(|(_, outage)| outage));
        let calm =
            between(&merged(troubled.collect()), self.run.load()).into_iter().max_by_key(Span::length)?;
        let seconds = self
            .run
            .seconds(|own| own == series)
            .filter(|(second, _)| calm.start <= second.start && second.end <= calm.end);
        let ages: Vec<Duration> = seconds.map(|(_, all)| Duration::from_nanos(all.max())).collect();
        has_grown(&ages, usual).then_some(calm)
    }

    fn quota(&self, throttled: Duration) -> Option<Explanation> {
        let text = format!("Brokers throttled it for {}, because of a quota.", format::time(throttled));
        (!throttled.is_zero()).then(|| Explanation { text, causes: vec![Cause::events("a quota")] })
    }

    fn of_producer(&self, table: usize) -> Facts<'_> {
        let (run, own) = (self.run, &self.run.workload.plan.producers[table]);
        let (sends, series) = (run.sends_of(table), Series::Produce(table));
        let sum = |count: fn(&crate::client::Sends) -> u64| sends.clone().map(count).sum::<u64>();
        let is_own = |case: &Case| run.workload.clients[case.producer as usize] == Role::Producer(table);
        let mut harm = self.harm(|case| match case.kind {
            _ if !is_own(case) => None,
            Kind::Lost => Some(Harm::Lost(Fate::Unknown)),
            Kind::Duplicate => Some(Harm::Repeated),
            Kind::Reordered { .. } => Some(Harm::Reordered),
            _ => None,
        });
        for sends in sends.clone() {
            // Those that died with their process, or were still pending at the end, are among the last of their seconds.
            let mut excused = sends.died + sends.unanswered;
            for (second, [_, failed, unknown]) in sends.outcomes.iter().rev() {
                let counted = failed + unknown.saturating_sub(excused);
                excused = excused.saturating_sub(*unknown);
                harm.extend((counted > 0).then(|| {
                    (Harm::Failed, run.schedule.origin.after(Duration::from_secs(*second)), counted)
                }));
            }
        }
        let stops: Vec<Span> = sends
            .clone()
            .flat_map(|sends| sends.acks.values().flat_map(|acks| &acks.outages))
            .copied()
            .collect();
        let is_stopped = stops.iter().any(|stop| {
            stop.length() >= STOP_MIN && stop.end > run.schedule.end && self.fault_of(*stop).is_some()
        });
        let (unsent, late) =
            (sum(|it| it.unsent), sum(|it| it.scheduled).saturating_sub(sum(|it| it.achieved.0)));
        let is_behind = !own.is_unlimited()
            && (unsent > 0 && !is_stopped || self.growing(series, own.config.linger).is_some());
        let why = self.quota(sends.clone().map(|it| it.throttled).sum());
        let whole = ClientImpact {
            kind: ClientKind::Producer,
            due: sum(|it| it.counts.sent - it.died) + unsent,
            done: sum(|it| it.counts.acked),
            waiting: sum(|it| it.unanswered) + unsent,
            behind: is_behind.then_some(Behind { records: late.max(1), at_the_end: false, why }),
            ..ClientImpact::default()
        };
        let blocks = sends.flat_map(|sends| &sends.blocks).copied().filter(|_| !own.is_unlimited()).collect();
        Facts {
            name: &own.name,
            series,
            whole,
            harm,
            stops: merged(stops.into_iter().filter(|stop| stop.length() >= STOP_MIN).collect()),
            blocks,
        }
    }

    fn of_consumer(&self, table: usize, producers_keep_up: bool) -> Facts<'_> {
        let (run, own, reading) =
            (self.run, &self.run.workload.plan.consumers[table], &self.run.readings[table]);
        let (series, waiting) = (Series::EndToEnd(table), self.findings.waiting[table]);
        let passed = if own.group.is_some() { Kind::Unprocessed(table) } else { Kind::Skipped(table) };
        let harm = self.harm(|case| (case.kind == passed).then_some(Harm::Skipped));
        let has_backlog = run.workload.style.backlog.is_some();
        let usual = if own.config.fetch_min_bytes > 1 { own.config.fetch_max_wait } else { Duration::ZERO };
        // While a record waited for its producer, or for a fault to let its producer go on, no consumer could have had it.
        let blocks = run.sends.iter().flat_map(|sends| &sends.blocks);
        let hits_producers = |period: &&super::Period<'_>| {
            period.firing.clients.iter().any(|client| *client < run.sends.len())
        };
        let held: Vec<Span> = blocks
            .copied()
            .chain(self.periods.iter().filter(hits_producers).map(|period| period.firing.span))
            .collect();
        let stops = reading.partitions.iter().filter(|_| !has_backlog).flat_map(|(place, read)| {
            let unwritten =
                merged(self.outages.get(place).into_iter().flatten().chain(&held).copied().collect());
            read.stops.iter().filter_map(move |stop| between(&unwritten, *stop).pop())
        });
        let lag_at =
            |calm: Span| run.lags[table].iter().rfind(|(at, _)| *at <= calm.end).map_or(0, |(_, lag)| *lag);
        let grown = self.growing(series, usual).filter(|_| producers_keep_up && !has_backlog).map(lag_at);
        let records = grown.filter(|lag| *lag > 0).map(|lag| if waiting > 0 { waiting } else { lag });
        let whole = ClientImpact {
            kind: if own.group.is_some() { ClientKind::Group } else { ClientKind::Consumer },
            due: reading.done + waiting + harm.iter().map(|(.., count)| count).sum::<u64>(),
            done: reading.done,
            waiting,
            repeated: reading.repeated,
            behind: records.map(|records| Behind {
                records,
                at_the_end: waiting > 0,
                why: self.quota(reading.throttled),
            }),
            ended: reading.error.clone().map(|error| Ended { runs: 1, seed: run.seed, error: Some(error) }),
            ..ClientImpact::default()
        };
        let stops = merged(stops.filter(|stop| stop.length() >= STOP_MIN + usual).collect());
        Facts { name: &own.name, series, whole, harm, stops, blocks: Vec::new() }
    }

    /// Whether the lag of a consumer has grown by more than a hundredth of what was written, and a tenth of a second.
    pub(crate) fn has_lag_grown(&self) -> bool {
        let (load, records) = (self.run.load(), self.run.total(|it| it.scheduled) as f64);
        let allowed = records * (0.01 + 0.1 / load.length().as_secs_f64()) + 10.0;
        self.run.lags.iter().any(|lags| {
            let last = lags.iter().rev().filter(|(at, _)| *at <= load.end).take(2);
            last.map(|(_, lag)| *lag).min().is_some_and(|lag| lag as f64 > allowed)
        })
    }
}
