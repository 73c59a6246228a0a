//! One run over time, as the page shows it.

use std::collections::BTreeMap;

use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::{
    Account, Exhibit, FaultBand, IsrStep, IsrTrack, LagTrack, LagWindow, LatencyWindow, Losses, Metrics,
    Outage, OutcomeWindow, Phase, Playback, StoryStep,
};
use tribunal_results::format;
use tribunal_sim::judge::exhibit::{WINDOWS, stop_lanes};
use tribunal_sim::judge::measure::{ClientEvents, STOP_MIN, Span};

use super::{Judgement, Period, is_produce};
use crate::faults::Cut;
use crate::{nanos, timing};

const SECOND_NS: u64 = 1_000_000_000;
/// The most that a page shows of each.
const ISR_TRACKS_MAX: usize = 8;
const LAG_TRACKS_MAX: usize = 8;
const EVENTS_MAX: usize = 20;
const OUTAGES_MAX: usize = 2_000;

impl Judgement<'_> {
    pub(super) fn exhibit(&self, account: &Account, clients: &[ClientEvents]) -> Exhibit {
        let (run, schedule) = (self.run, self.run.schedule);
        let duration_ns = run.ns(run.end).max(1).next_multiple_of(SECOND_NS);
        let window_ns = duration_ns.div_ceil(WINDOWS).next_multiple_of(SECOND_NS);
        let times = [schedule.origin, schedule.start, schedule.end, run.read_began].map(|at| run.ns(at));
        let ends = times.into_iter().skip(1).chain([duration_ns]);
        let phases = ["warm-up", "load", "drain", "final read"].into_iter().zip(times.into_iter().zip(ends));
        let names: Vec<_> = self.outages.keys().map(|place| run.workload.in_scenario(*place)).collect();
        let stops = |spans: &Vec<Span>| {
            spans.iter().filter(|span| span.length() >= STOP_MIN).map(|span| run.shifted(*span)).collect()
        };
        Exhibit {
            seed: run.seed,
            why: "the worst run of its variant".to_owned(),
            reproduce: String::new(),
            event_hash: String::new(),
            duration_ns,
            phases: phases
                .map(|(name, (start_ns, end_ns))| Phase { name: name.to_owned(), start_ns, end_ns })
                .collect(),
            faults: self.periods.iter().map(|period| self.band(period)).collect(),
            brokers: Vec::new(),
            isr: self.isr_tracks(),
            window_ns,
            outcomes: self.outcome_windows(window_ns),
            outages: self.longest_outages(),
            latency: self.latency_windows(window_ns),
            lag: self.lag_tracks(window_ns),
            groups: Vec::new(),
            metrics: Metrics::default(),
            recoveries: Vec::new(),
            losses: Losses { total: account.harm().lost, ..Losses::default() },
            story: self.story(),
            playback: Playback::default(),
            impact: account.clone(),
            stops: stop_lanes(
                names.iter().zip(self.outages.values().map(stops)).collect(),
                clients,
                window_ns,
            ),
        }
    }

    fn band(&self, period: &Period<'_>) -> FaultBand {
        let nodes = period.firing.nodes.iter().map(|id| {
            format!("{} {id}", if self.run.view.brokers.contains_key(id) { "broker" } else { "controller" })
        });
        let targets: Vec<String> =
            nodes.chain(period.firing.clients.iter().map(|client| self.run.workload.name(*client))).collect();
        FaultBand {
            name: period.plan.name.clone(),
            action: period.action.name().to_owned(),
            target: period.action.subject().unwrap_or_else(|| targets.join(", ")),
            start_ns: self.run.ns(period.firing.span.start),
            end_ns: self.run.ns(period.firing.span.end),
            hardware: period.action.hardware().to_string(),
            struck: None,
        }
    }

    fn longest_outages(&self) -> Vec<Outage> {
        let mut all: Vec<_> = self.all_outages().collect();
        all.sort_by_key(|(_, span)| std::cmp::Reverse(span.length()));
        all.truncate(OUTAGES_MAX);
        all.sort_by_key(|(_, span)| *span);
        let outage = |(place, span): (_, Span)| Outage {
            who: self.run.workload.in_scenario(place).to_string(),
            start_ns: self.run.ns(span.start),
            end_ns: self.run.ns(span.end),
        };
        all.into_iter().map(outage).collect()
    }

    /// A track is drawn against `min.insync.replicas`, so a topic for which that is not known has none.
    fn isr_tracks(&self) -> Vec<IsrTrack> {
        let mut all: Vec<_> = self.run.view.partitions.iter().collect();
        all.sort_by_key(|(_, seen)| std::cmp::Reverse(seen.isrs.len()));
        let step = |(at, isr): &(Instant, Vec<tribunal_engine::id::NodeId>)| IsrStep {
            at_ns: self.run.ns(*at),
            members: isr.iter().map(|id| id.0).collect(),
        };
        let tracks = all.into_iter().take(ISR_TRACKS_MAX).filter_map(|(place, seen)| {
            Some(IsrTrack {
                partition: self.run.workload.in_scenario(*place).to_string(),
                replicas: seen.replicas.len() as u32,
                min_insync_replicas: self.run.settings[place.0].min_insync_replicas? as u32,
                steps: seen.isrs.iter().map(step).collect(),
            })
        });
        tracks.collect()
    }

    fn outcome_windows(&self, window_ns: u64) -> Vec<OutcomeWindow> {
        let mut windows = BTreeMap::new();
        for (second, [acked, failed, unknown]) in self.run.sends.iter().flat_map(|sends| &sends.outcomes) {
            let start_ns = second * SECOND_NS / window_ns * window_ns;
            let sum = windows.entry(start_ns).or_insert(OutcomeWindow {
                start_ns,
                acked: 0,
                failed: 0,
                unknown: 0,
            });
            (sum.acked, sum.failed, sum.unknown) =
                (sum.acked + acked, sum.failed + failed, sum.unknown + unknown);
        }
        windows.into_values().collect()
    }

    fn latency_windows(&self, window_ns: u64) -> Vec<LatencyWindow> {
        let start_of = |second: &Span| self.run.ns(second.start) / window_ns * window_ns;
        let (mut seconds, mut windows) = (self.run.seconds(is_produce).peekable(), Vec::new());
        while let Some(start_ns) = seconds.peek().map(|(second, _)| start_of(second)) {
            let own = std::iter::from_fn(|| seconds.next_if(|(second, _)| start_of(second) == start_ns));
            let all = timing::total(own.map(|(_, histogram)| histogram));
            let [p50_ns, p99_ns, max_ns] = [5_000, 9_900, 10_000].map(|hundredths| all.nanos_at(hundredths));
            windows.push(LatencyWindow { start_ns, samples: all.samples(), p50_ns, p99_ns, max_ns });
        }
        windows
    }

    fn lag_tracks(&self, window_ns: u64) -> Vec<LagTrack> {
        let mut tracks = Vec::new();
        for (own, lags) in self.run.workload.plan.consumers.iter().zip(&self.run.lags) {
            let samples = || {
                lags.iter().map(|(at, records)| LagWindow {
                    start_ns: self.run.ns(*at) / window_ns * window_ns,
                    records: *records,
                    age_ns: 0,
                })
            };
            let windows: BTreeMap<u64, LagWindow> =
                samples().map(|sample| (sample.start_ns, sample)).collect();
            tracks.push(LagTrack {
                group: own.name.clone(),
                windows: windows.into_values().collect(),
                max: samples().max_by_key(|it| it.records),
            });
        }
        tracks.sort_by_key(|track| std::cmp::Reverse(track.max.map(|max| max.records)));
        tracks.truncate(LAG_TRACKS_MAX);
        tracks
    }

    /// Faults, and the leader changes of about the same moment together.
    fn story(&self) -> Vec<StoryStep> {
        let mut steps = Vec::new();
        for period in &self.periods {
            let FaultBand { name, action, target, start_ns, end_ns, .. } = self.band(period);
            let end = if period.firing.cut == Some(Cut::Operation) {
                "has not finished, and the load ends"
            } else {
                "has ended"
            };
            steps.push(StoryStep {
                at_ns: start_ns,
                text: format!("Fault {name} begins: {action} {target}."),
            });
            steps.extend(
                (end_ns - start_ns >= nanos(STOP_MIN))
                    .then(|| StoryStep { at_ns: end_ns, text: format!("Fault {name} {end}.") }),
            );
        }
        for together in
            self.run.view.elections.chunk_by(|one, next| next.at.since(one.at) < Duration::from_secs(1))
        {
            let first = &together[0];
            let more = Some(together.len() as u64 - 1).filter(|more| *more > 0);
            let more = more
                .map(|more| format!(", and {}", format::plural(more, "more leader change")))
                .unwrap_or_default();
            let text = format!(
                "Broker {} leads {} after broker {}{more}.",
                first.to,
                self.run.workload.in_scenario(first.place),
                first.from
            );
            steps.push(StoryStep { at_ns: self.run.ns(first.at), text });
        }
        steps.sort_by_key(|step| step.at_ns);
        steps.truncate(EVENTS_MAX);
        steps
    }
}
