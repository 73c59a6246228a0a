//! From a run to what a campaign takes of it, so that verdicts, rankings and reports are those of simulated runs.

mod account;
mod artifact;
mod exhibit;
mod facts;
mod periods;
mod unfinished;

use std::collections::BTreeMap;

pub(crate) use artifact::{Extras, artifact};
use hdrhistogram::Histogram;
use periods::Period;
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::{BenchRun, ClientImpact, ClientKind, Impact, LeaderChange};
use tribunal_results::format;
use tribunal_scenario::{Guarantee, Scenario};
pub(crate) use tribunal_sim::campaign::search::bench_latency;
use tribunal_sim::campaign::{End, OutageFound, RunFigures, SeedCosts, Totals};
use tribunal_sim::judge::measure::{Counts, Latencies, ProduceLatency, STOP_MIN, Span, Throughput, merged};
use tribunal_sim::judge::promise::Verdict;
use tribunal_sim::judge::summary::{self, FaultFired, Judged, RunSummary, Seen, Severity};

use crate::client::{Sends, Series};
use crate::run::Run;
use crate::verify::{self, Case, Evidence, Findings, Kind};
use crate::workload::{Place, Role};
use crate::{nanos, timing};

/// The generator is the limit if a thread is busier, or if the p99 of its delay is above this and half of the latency.
const BUSY_MAX: f64 = 0.9;
const DELAY_MAX: Duration = Duration::from_millis(20);

/// A run with its verdicts and figures.
pub(crate) struct Judgement<'a> {
    pub(crate) run: &'a Run,
    findings: Findings,
    pub(crate) verdicts: Vec<Judged>,
    /// The times in which records waited for each partition that was written.
    outages: BTreeMap<Place, Vec<Span>>,
    periods: Vec<Period<'a>>,
    counts: Counts,
    pub(crate) produce: Latencies,
    delay: Latencies,
    /// Why the figures are those of the generator.
    pub(crate) generator_limit: Option<String>,
}

/// Which series are meant.
type Choice = fn(Series) -> bool;

fn is_produce(series: Series) -> bool {
    matches!(series, Series::Produce(_))
}

fn is_end_to_end(series: Series) -> bool {
    matches!(series, Series::EndToEnd(_))
}

impl Run {
    /// The latencies of some series in each second.
    fn seconds(&self, is_meant: impl Fn(Series) -> bool) -> impl Iterator<Item = (Span, Histogram<u64>)> {
        let all = self.timings.iter().filter(move |(series, _)| is_meant(**series)).map(|(_, timing)| timing);
        let at = |second| self.schedule.origin.after(Duration::from_secs(second));
        timing::by_second(all)
            .map(move |(second, histogram)| (Span { start: at(second), end: at(second + 1) }, histogram))
    }

    /// Those of the seconds that are meant, together.
    fn latency_in(&self, series: impl Fn(Series) -> bool, is_meant: impl Fn(Span) -> bool) -> Latencies {
        timing::total(
            self.seconds(series).filter(|(second, _)| is_meant(*second)).map(|(_, histogram)| histogram),
        )
    }

    fn latency(&self, series: impl Fn(Series) -> bool) -> Latencies {
        self.latency_in(series, |_| true)
    }

    /// The interval logs of HdrHistogram, each with the name of its latency.
    pub(crate) fn logs(&self, began: std::time::SystemTime) -> std::io::Result<Vec<(&'static str, Vec<u8>)>> {
        let all: [(_, Choice); 4] = [
            ("produce", is_produce),
            ("end-to-end", is_end_to_end),
            ("service", |series| series == Series::Service),
            ("generator-delay", |series| series == Series::GeneratorDelay),
        ];
        let log = |(name, is_meant): (_, Choice)| {
            Ok((
                name,
                timing::log(
                    self.timings.iter().filter(|(series, _)| is_meant(**series)).map(|(_, timing)| timing),
                    began,
                )?,
            ))
        };
        all.into_iter().map(log).collect()
    }

    fn sends_of(&self, table: usize) -> impl Iterator<Item = &Sends> + Clone {
        self.sends
            .iter()
            .zip(&self.workload.clients)
            .filter(move |(_, role)| **role == Role::Producer(table))
            .map(|(sends, _)| sends)
    }

    /// The sum of a count over all producers.
    pub(crate) fn total(&self, count: impl Fn(&Sends) -> u64) -> u64 {
        self.sends.iter().map(count).sum()
    }

    pub(crate) fn throttled(&self) -> Duration {
        self.sends.iter().map(|it| it.throttled).chain(self.readings.iter().map(|it| it.throttled)).sum()
    }

    pub(crate) fn load(&self) -> Span {
        Span { start: self.schedule.start, end: self.schedule.end }
    }

    /// False for a wait that may have been one for a deleted topic, and so says nothing about the cluster.
    fn had_its_topics(&self, wait: Span) -> bool {
        self.view.deleted.is_none_or(|(_, noticed)| wait.end.after(STOP_MIN) < noticed)
    }

    /// A time as reports have it.
    fn ns(&self, at: Instant) -> u64 {
        nanos(at.since(self.schedule.origin))
    }

    fn shifted(&self, span: Span) -> Span {
        Span::from((self.ns(span.start), self.ns(span.end)))
    }

    fn throughput(&self, table: usize) -> Throughput {
        let (records, bytes) =
            self.sends_of(table).fold((0, 0), |sum, it| (sum.0 + it.achieved.0, sum.1 + it.achieved.1));
        let is_unlimited = self.workload.plan.producers[table].is_unlimited();
        Throughput { records, bytes, time: self.load().length(), is_unlimited, limit_reached: None }
    }
}

impl<'a> Judgement<'a> {
    pub(crate) fn of(run: &'a Run) -> Judgement<'a> {
        let (workload, mut outages, mut counts) =
            (&*run.workload, BTreeMap::<Place, Vec<Span>>::new(), Counts::default());
        for (sends, table) in run.sends.iter().zip(workload.producers()) {
            for (partition, acks) in &sends.acks {
                outages.entry((workload.topic(&table.topic), *partition)).or_default().extend(&acks.outages);
            }
            let own = &sends.counts;
            (counts.sent, counts.acked, counts.requests) =
                (counts.sent + own.sent, counts.acked + own.acked, counts.requests + own.requests);
            (counts.failed, counts.unknown) = (counts.failed + own.failed, counts.unknown + own.unknown);
            counts.afterwards += own.acked - sends.achieved.0;
        }
        counts.consumed = run.readings.iter().map(|reading| reading.consumed).sum();
        outages.values_mut().for_each(|spans| *spans = merged(std::mem::take(spans)));
        outages.values_mut().for_each(|spans| spans.retain(|span| run.had_its_topics(*span)));
        let periods = periods::of(run, &outages);
        let of_cluster = periods.iter().filter(|period| period.firing.clients.is_empty());
        let evidence = Evidence {
            workload,
            origin: run.schedule.origin,
            sends: &run.sends,
            readings: &run.readings,
            logs: &run.logs,
            view: &run.view,
            settings: &run.settings,
            faults: of_cluster.map(|period| (period.plan.name.as_str(), period.action)).collect(),
        };
        let findings = verify::verify(&evidence);
        let untested = if run.is_interrupted {
            Some("the run was interrupted".to_owned())
        } else {
            periods::idle(&periods)
        };
        let verdicts = verify::verdicts(&evidence, &findings, untested.as_deref());
        let (produce, delay) =
            (run.latency(is_produce), run.latency(|series| series == Series::GeneratorDelay));
        let mut judgement = Judgement {
            run,
            findings,
            verdicts,
            outages,
            periods,
            counts,
            produce,
            delay,
            generator_limit: None,
        };
        judgement.generator_limit = judgement.why_generator_limits();
        judgement
    }

    fn why_generator_limits(&self) -> Option<String> {
        let (run, load) = (self.run, self.run.load().length());
        let [delay, latency] =
            [&self.delay, &self.produce].map(|all| all.percentile(9_900).unwrap_or_default());
        let mut unlimited =
            run.sends.iter().zip(run.workload.producers()).filter(|(_, table)| table.is_unlimited());
        if run.busy > BUSY_MAX {
            Some(format!("one of its threads was {:.0} % busy", run.busy.min(1.0) * 100.0))
        } else if unlimited.any(|(sends, _)| sends.blocked < load.mul_f64(1.0 - BUSY_MAX)) {
            Some("a producer with an unlimited rate hardly ever had to wait for the cluster".to_owned())
        } else if delay > DELAY_MAX && delay > latency / 2 {
            Some(format!("it sent 1 % of the records more than {} late", format::time(delay)))
        } else {
            let longest = self.delay.max().filter(|longest| *longest >= STOP_MIN)?;
            Some(format!("it sent records up to {} late", format::time(longest)))
        }
    }

    /// The violations of a guarantee; `None` if that is not known.
    fn violations(&self, guarantee: Guarantee) -> Option<u64> {
        let judged = self.verdicts.iter().find(|judged| judged.guarantee == guarantee)?;
        matches!(judged.verdict, Verdict::Held | Verdict::Broken | Verdict::Allowed(_))
            .then_some(judged.violated)
    }

    /// When a violation happened, as far as clients can tell: a loss at the election that came next.
    fn time_of(&self, case: &Case) -> Instant {
        let election =
            self.run.view.election_since(case.place, case.since).filter(|_| case.kind == Kind::Lost);
        let first = self.findings.cases[case].record;
        election.map_or_else(
            || self.run.sends[first.producer as usize].time_of(first.sequence),
            |election| election.at,
        )
    }

    fn lost_by(&self, fault: &str) -> u64 {
        self.findings
            .count(|case| case.kind == Kind::Lost && self.fault_at(self.time_of(case)) == Some(fault))
    }

    /// The last fault that had begun and was still felt.
    fn fault_at(&self, at: Instant) -> Option<&'a str> {
        self.periods.iter().rfind(|period| period.has(at)).map(|period| period.plan.name.as_str())
    }

    fn is_in_a_fault(&self, time: Span) -> bool {
        self.periods.iter().any(|period| period.felt.overlaps(&time))
    }

    fn all_outages(&self) -> impl Iterator<Item = (Place, Span)> + Clone {
        self.outages.iter().flat_map(|(place, spans)| spans.iter().map(|span| (*place, *span)))
    }

    /// What only a measurement has.
    pub(crate) fn bench_run(&self) -> BenchRun {
        let (run, plan) = (self.run, &self.run.workload.plan);
        let mut lost = BTreeMap::new();
        for (case, violations) in self.findings.cases.iter().filter(|(case, _)| case.kind == Kind::Lost) {
            *lost.entry((case.place, self.time_of(case))).or_insert(0) += violations.count;
        }
        let changes =
            run.view.elections.iter().filter(|election| election.at >= run.schedule.origin).map(|election| {
                // Metadata shows an election up to some seconds after producers have found the new leader, or before.
                let near = Span {
                    start: Instant::from_nanos(election.at.as_nanos().saturating_sub(nanos(2 * STOP_MIN))),
                    end: election.at.after(STOP_MIN),
                };
                let outages = self
                    .outages
                    .get(&election.place)
                    .into_iter()
                    .flatten()
                    .filter(|outage| outage.overlaps(&near));
                let is_known =
                    run.logs.get(&election.place).is_some_and(|log| log.unread.is_none() && log.start == 0);
                LeaderChange {
                    at_ns: run.ns(election.at),
                    partition: run.workload.in_scenario(election.place).to_string(),
                    from: election.from.0,
                    to: election.to.0,
                    epoch: election.epoch,
                    outage_ns: outages.map(Span::length).max().map_or(0, nanos),
                    lost: is_known.then(|| lost.get(&(election.place, election.at)).copied().unwrap_or(0)),
                }
            });
        let throughputs = || (0..plan.producers.len()).map(|table| run.throughput(table));
        let requested = plan.producers.iter().map(|table| {
            (!table.is_unlimited()).then(|| table.mean_rate(plan.run.duration) * f64::from(table.count))
        });
        BenchRun {
            variant: plan.label.clone(),
            seed: run.seed,
            requested_per_second: requested.sum::<Option<f64>>().map(|rate| rate.round() as u64),
            achieved_per_second: throughputs().map(|one| one.records_per_second()).sum(),
            achieved_bytes_per_second: throughputs().map(|one| one.bytes_per_second()).sum(),
            unsent: run.total(|it| it.unsent),
            produce: bench_latency(&self.produce),
            end_to_end: bench_latency(&run.latency(is_end_to_end)),
            service: bench_latency(&run.latency(|series| series == Series::Service)),
            generator_delay: bench_latency(&self.delay),
            busy_millionths: (run.busy.min(1.0) * 1e6) as u32,
            throttled_ns: nanos(run.throttled()),
            generator_limit: self.generator_limit.clone(),
            stopped: run.stopped.clone(),
            topic_deleted: run.view.deleted.is_some(),
            unfinished: self.unfinished(),
            drain_ns: run.drained.map(nanos),
            leader_changes: changes.collect(),
            hooks: run.injected.hooks.clone(),
        }
    }

    /// What a campaign takes. `place` is that of the run's seed.
    pub(crate) fn end(&self, scenario: &Scenario, place: usize) -> End {
        let (impact, events) = self.account();
        let summary = self.summary(scenario, &impact);
        let exhibit = Some(Box::new(self.exhibit(&impact.whole, &events)));
        End::Judged {
            figures: Box::new(self.totals(place, &summary, impact)),
            summary: Box::new(summary),
            exhibit,
        }
    }

    fn summary(&self, scenario: &Scenario, impact: &Impact) -> RunSummary {
        let (run, plan, account) = (self.run, &self.run.workload.plan, &impact.whole);
        let fired = self.periods.iter().map(|period| FaultFired {
            fault: period.plan.name.clone(),
            fired: true,
            struck: period.no_effect.is_some().then_some(0),
            rto: period.no_effect.is_none().then(|| self.rto(period)),
        });
        let kinds = |has: fn(&ClientImpact) -> bool| {
            account.clients.iter().filter(|it| has(it)).map(|it| it.kind).collect::<Vec<ClientKind>>()
        };
        let conditions = plan
            .expectations
            .iter()
            .filter_map(|index| Some((*index, scenario.expectations[*index].claim.condition()?)));
        let isr_changes = run.view.partitions.values().map(|seen| seen.isrs.len() as u64 - 1).sum();
        RunSummary {
            seed: run.seed,
            rank: summary::rank(&self.verdicts),
            judged: self.verdicts.clone(),
            answers: conditions.map(|(index, condition)| self.answer(index, condition)).collect(),
            faults: fired.collect(),
            seen: [(Seen::LeaderChanges, run.view.elections.len() as u64), (Seen::IsrChanges, isr_changes)]
                .into(),
            sent: self.counts.sent,
            unsent: self.counts.failed + self.counts.unknown - run.total(|it| it.died),
            acked: self.counts.acked,
            uncommitted: false,
            outage: self.all_outages().map(|(_, span)| span.length()).max().unwrap_or_default(),
            read_wait: None,
            overloads: BTreeMap::new(),
            lost: self.violations(Guarantee::NoAckedRecordLost).unwrap_or(0),
            missing: account.total(ClientImpact::missing),
            severity: Severity::of(account),
            has_blocked: account.clients.iter().any(|it| it.blocked.is_some() && it.behind.is_none()),
            failed_clients: kinds(ClientImpact::has_failed),
            slow_clients: kinds(|it| it.behind.is_some()),
            signature: String::new(),
            trace_hash: 0,
            event_count: 0,
            simulated_ns: run.ns(run.end),
            abandoned: run.is_interrupted.then(|| "it was interrupted".to_owned()),
            alarms: Vec::new(),
            breaches: Vec::new(),
        }
    }

    fn totals(&self, place: usize, summary: &RunSummary, impact: Impact) -> Totals {
        let (run, plan, account) = (self.run, &self.run.workload.plan, &impact.whole);
        let latency = ProduceLatency {
            all: self.produce.clone(),
            outside_faults: run.latency_in(is_produce, |second| !self.is_in_a_fault(second)),
            during_faults: run.latency_in(is_produce, |second| self.is_in_a_fault(second)),
            client_thread: run.latency(|series| series == Series::Service),
            during: self
                .fault_names()
                .map(|fault| {
                    (fault.to_owned(), run.latency_in(is_produce, |second| self.is_during(fault, second)))
                })
                .collect(),
            of: BTreeMap::new(),
        };
        let readers =
            plan.consumers.iter().enumerate().map(|(table, own)| {
                (own.name.clone(), run.latency(|series| series == Series::EndToEnd(table)))
            });
        let end_to_end: BTreeMap<_, _> = readers.filter(|(_, all)| all.samples() > 0).collect();
        let throughput: BTreeMap<_, _> = plan
            .producers
            .iter()
            .enumerate()
            .map(|(table, own)| (own.name.clone(), run.throughput(table)))
            .collect();
        let (mut outage_by_fault, mut recovery) =
            (BTreeMap::<String, Duration>::new(), BTreeMap::<String, Vec<Duration>>::new());
        for (fault, rto) in summary.faults.iter().filter_map(|one| Some((&one.fault, one.rto?))) {
            let times = recovery.entry(fault.clone()).or_default();
            times.insert(times.partition_point(|known| *known <= rto), rto);
            outage_by_fault.entry(fault.clone()).or_default();
        }
        for (_, outage) in self.all_outages() {
            let longest =
                outage_by_fault.entry(self.fault_of(outage).unwrap_or_default().to_owned()).or_default();
            *longest = outage.length().max(*longest);
        }
        let longest_outage =
            self.all_outages().max_by_key(|(_, span)| span.length()).map(|(partition, span)| OutageFound {
                seed: run.seed,
                span: run.shifted(span),
                who: run.workload.in_scenario(partition).to_string(),
                fault: self.fault_of(span).map(str::to_owned),
                setting: None,
                causes: Vec::new(),
                suspects: Vec::new(),
                place,
            });
        let millionths = |part: u64| {
            part.saturating_mul(1_000_000).div_ceil((self.counts.sent + run.total(|it| it.unsent)).max(1))
        };
        let behind = |are_producers: bool| {
            account
                .clients
                .iter()
                .filter(move |it| (it.kind == ClientKind::Producer) == are_producers)
                .filter_map(|it| Some(it.behind.as_ref()?.records))
        };
        let readers = account.clients.iter().filter(|it| it.kind != ClientKind::Producer);
        let figures = RunFigures {
            failed_millionths: millionths(summary.unsent),
            queued_millionths: millionths(behind(true).sum()),
            behind: behind(false).max().unwrap_or(0),
            outage_ns: nanos(summary.outage),
            read_wait_ns: readers.filter_map(|it| Some(it.stop.as_ref()?.length_ns)).max().unwrap_or(0),
            repeated: run.readings.iter().map(|reading| reading.repeated).sum(),
            unlimited_per_second: throughput
                .values()
                .filter(|one| one.is_unlimited)
                .map(Throughput::records_per_second)
                .sum(),
            missing: summary.missing,
            stop_ns: account.longest_stop(),
            ended: account.total(|it| it.ended.is_some().into()),
            ..RunFigures::default()
        };
        let late = behind(true).sum::<u64>().min(self.counts.afterwards);
        let mut totals = Totals {
            counts: Counts { late, afterwards: self.counts.afterwards - late, ..self.counts },
            lost: summary.lost,
            lost_by_fault: self.fault_names().map(|fault| (fault.to_owned(), self.lost_by(fault))).collect(),
            worst_loss: (summary.lost > 0).then_some((run.seed, summary.lost)),
            worst_place: place,
            costs: SeedCosts::of(&latency, &end_to_end, self.counts.requests),
            runs: vec![figures],
            load: run.load().length(),
            simulated_ns: summary.simulated_ns,
            throughput,
            outage_by_fault,
            latency,
            longest_outage,
            end_to_end,
            recovery,
            impact,
            ..Totals::default()
        };
        let refusals = run.sends.iter().flat_map(|sends| sends.refusals.iter());
        refusals.for_each(|one| {
            totals.refusals.count(
                tribunal_results::Explanation { text: one.why.clone(), causes: one.causes.clone() },
                one.sends,
            );
        });
        totals
    }
}
