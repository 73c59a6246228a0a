//! The figures of one run, or of a variant over all its seeds.
//!
//! Adding is commutative: sums, added histograms, and extremes in which the earlier seed wins a tie.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_results::artifact::{ClientKind, ConnectorFigures, Impact, Resources, SiteFigures};
use tribunal_results::{Cause, Explanation};
use tribunal_scenario::Plan;

use super::RunSummary;
use crate::evidence::traffic::RackTraffic;
use crate::judge::measure::{
    Counts, GroupFigures, Latencies, Measured, ProduceLatency, Refusals, Span, StreamFigures, Throughput,
    TransactionCounts, add_to,
};

/// The longest outage, and where it was.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OutageFound {
    /// The seed.
    pub seed: u64,
    /// When.
    pub span: Span,
    /// The partition.
    pub who: String,
    /// The fault that it began with.
    pub fault: Option<String>,
    /// The setting that decided how long it was.
    pub setting: Option<String>,
    /// What `setting` names. For a wait of a consumer, what `who` names.
    pub causes: Vec<Cause>,
    /// The faults among which [`prove`](super::prove) has to decide; empty if there is no doubt.
    pub suspects: Vec<String>,
    /// Place of the seed in the campaign.
    pub place: usize,
}

/// What writes cost in each seed, every list ascending: how far seeds lie apart says which differences are chance.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SeedCosts {
    /// The p50 of the latency outside faults, in nanoseconds.
    pub p50: Vec<u64>,
    /// The same of the p99.
    pub p99: Vec<u64>,
    /// The p99 of end-to-end latency, of the slowest consumer.
    #[serde(default)]
    pub end_to_end: Vec<u64>,
    /// Requests that wrote records.
    pub requests: Vec<u64>,
}

impl SeedCosts {
    /// Those of one run.
    #[must_use]
    pub fn of(
        latency: &ProduceLatency,
        end_to_end: &BTreeMap<String, Latencies>,
        requests: u64,
    ) -> SeedCosts {
        let outside = &latency.outside_faults;
        let at =
            |hundredths| if outside.samples() > 0 { vec![outside.nanos_at(hundredths)] } else { Vec::new() };
        let slowest = end_to_end.values().map(|all| all.nanos_at(9_900)).max();
        SeedCosts {
            p50: at(5_000),
            p99: at(9_900),
            end_to_end: slowest.into_iter().collect(),
            requests: vec![requests],
        }
    }

    fn add(&mut self, other: &SeedCosts) {
        let lists = [
            (&mut self.p50, &other.p50),
            (&mut self.p99, &other.p99),
            (&mut self.end_to_end, &other.end_to_end),
            (&mut self.requests, &other.requests),
        ];
        for (known, more) in lists {
            for value in more {
                known.insert(known.partition_point(|known| known <= value), *value);
            }
        }
    }
}

/// The figures of one run on which variants are ranked, besides violations and latency. [`Spreads`] defines them.
///
/// [`Spreads`]: tribunal_results::artifact::Spreads
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "`Spreads` defines them")]
pub struct RunFigures {
    pub failed_millionths: u64,
    pub uncommitted_millionths: u64,
    pub queued_millionths: u64,
    pub behind: u64,
    pub outage_ns: u64,
    pub stopped_millionths: u64,
    pub read_wait_ns: u64,
    pub repeated: u64,
    pub unlimited_per_second: u64,
    pub catch_up_ns: u64,
    pub cross_rack_bytes: u64,
    pub late_millionths: u64,
    pub result_delay_ns: u64,
    pub duplicate_changes: u64,
    pub repeated_elsewhere: u64,
    pub missing: u64,
    pub stop_ns: u64,
    pub ended: u64,
}

impl RunFigures {
    fn of(measured: &Measured, summary: &RunSummary) -> RunFigures {
        let millionths = |part: u64, whole: u64| part.saturating_mul(1_000_000).div_ceil(whole.max(1));
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let (counts, transactions) = (&measured.counts, &measured.transactions);
        let groups = || measured.groups.values();
        let streams = || measured.streams.values();
        let account = &measured.impact.whole;
        let readers = account.clients.iter().filter(|client| client.kind != ClientKind::Producer);
        let behind = readers.filter_map(|client| Some(client.behind.as_ref()?.records));
        let waits = groups()
            .flat_map(|group| [group.longest_standstill, group.takeovers.max()])
            .chain([measured.longest_read_outage().map(|(_, span)| span.length())]);
        let uncommitted = transactions.failures();
        let unlimited = measured.throughput.values().filter(|one| one.is_unlimited);
        RunFigures {
            failed_millionths: millionths(summary.unsent, counts.sent),
            uncommitted_millionths: millionths(uncommitted, uncommitted + transactions.committed),
            queued_millionths: millionths(
                counts.late + transactions.unsent,
                counts.acked + transactions.unsent,
            ),
            missing: summary.missing,
            stop_ns: account.longest_stop(),
            ended: account.total(|client| client.ended.is_some().into()),
            behind: behind.max().unwrap_or(0),
            outage_ns: nanos(summary.outage),
            stopped_millionths: groups().filter_map(GroupFigures::stopped_share).max().unwrap_or(0).into(),
            read_wait_ns: waits.flatten().max().map_or(0, nanos),
            repeated: groups().map(|group| group.repeated).sum(),
            catch_up_ns: groups()
                .filter_map(|group| group.backlog)
                .map(|it| nanos(it.time()))
                .max()
                .unwrap_or(0),
            cross_rack_bytes: measured.between_racks.map_or(0, |traffic| traffic.total()),
            duplicate_changes: measured.connectors.values().map(|one| one.duplicates).sum(),
            repeated_elsewhere: measured.across.figures.failovers.iter().map(|one| one.repeated.total).sum(),
            late_millionths: streams().map(|one| millionths(one.late, one.inputs)).max().unwrap_or(0),
            result_delay_ns: streams().map(|one| one.delay.nanos_at(5_000)).max().unwrap_or(0),
            unlimited_per_second: unlimited.map(Throughput::records_per_second).sum(),
        }
    }
}

/// The figures of a variant over all its seeds.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Totals {
    /// How records ended.
    pub counts: Counts,
    /// What the cluster accepted during the load, by producer.
    #[serde(default)]
    pub throughput: BTreeMap<String, Throughput>,
    /// Lost records.
    pub lost: u64,
    /// Those that each fault lost, by its name.
    #[serde(default)]
    pub lost_by_fault: BTreeMap<String, u64>,
    /// The longest outage of each fault that fired, by its name; the empty name has those without a known fault.
    #[serde(default)]
    pub outage_by_fault: BTreeMap<String, Duration>,
    /// How busy the machines were.
    pub resources: Resources,
    /// What crossed racks, if there are some.
    #[serde(default)]
    pub between_racks: Option<RackTraffic>,
    /// Seed and lost records of the seed that lost most; the first of them.
    pub worst_loss: Option<(u64, u64)>,
    /// The place of that seed in the campaign.
    pub worst_place: usize,
    /// Produce latency, histograms added.
    pub latency: ProduceLatency,
    /// The longest outage of a partition.
    pub longest_outage: Option<OutageFound>,
    /// The longest time in which one client could not write.
    #[serde(default)]
    pub longest_client_outage: Option<OutageFound>,
    /// The longest time before any fault in which a follower was too far behind for the ISR.
    #[serde(default)]
    pub longest_out_of_sync: Option<OutageFound>,
    /// The longest time in which a consumer without a group read nothing.
    pub longest_read_outage: Option<OutageFound>,
    /// The most records that a consumer without a group had not read when a run ended, by consumer.
    #[serde(default)]
    pub unread: BTreeMap<String, u64>,
    /// End-to-end latency, by consumer.
    #[serde(default)]
    pub end_to_end: BTreeMap<String, Latencies>,
    /// Why sends failed or have no known end.
    pub refusals: Refusals,
    /// How transactions ended.
    pub transactions: TransactionCounts,
    /// Recovery times by fault, ascending within a fault; without end where nothing was acknowledged afterwards.
    pub recovery: BTreeMap<String, Vec<Duration>>,
    /// The consumer groups, by the name of their table.
    pub groups: BTreeMap<String, GroupFigures>,
    /// The stream processing applications, by the name of their table.
    #[serde(default)]
    pub streams: BTreeMap<String, StreamFigures>,
    /// The connectors, by the name of their table.
    #[serde(default)]
    pub connectors: BTreeMap<String, ConnectorFigures>,
    /// What is between sites.
    #[serde(default)]
    pub sites: SiteFigures,
    /// The latency of each mirror.
    #[serde(default)]
    pub replication: BTreeMap<String, Latencies>,
    /// What every client went through.
    pub impact: Impact,
    /// What writes cost in each seed.
    #[serde(default)]
    pub costs: SeedCosts,
    /// The figures of each run, in ascending order.
    #[serde(default)]
    pub runs: Vec<RunFigures>,
    /// Virtual time under load.
    pub load: Duration,
    /// Virtual time of all runs, in nanoseconds.
    pub simulated_ns: u64,
}

impl Totals {
    /// The figures of one run; `place` is the place of its seed in the campaign.
    pub(super) fn of(place: usize, plan: &Plan, measured: Measured, summary: &RunSummary) -> Totals {
        let found = |who: String, span: Span, why: Option<Explanation>| {
            let fault = measured.fault_behind(span).map(str::to_owned);
            let (setting, causes) = why.map(|why| (Some(why.text), why.causes)).unwrap_or_default();
            OutageFound { seed: summary.seed, span, who, fault, setting, causes, suspects: Vec::new(), place }
        };
        let longest = measured.longest_outage();
        let longest_outage = longest.map(|(who, span)| {
            let own = measured.outages.iter().find(|one| (&one.partition, one.span) == (who, span));
            let found = found(who.to_string(), span, measured.outage_setting.clone());
            match own {
                Some(own) => {
                    OutageFound { fault: own.fault.clone(), suspects: own.suspects.clone(), ..found }
                }
                None => found,
            }
        });
        let outage_by_firing = measured.outage_by_firing();
        // Which fault an outage belongs to is known only for partitions.
        let longest_client_outage = measured
            .longest_client_outage()
            .map(|(who, span)| OutageFound { fault: None, ..found(who.clone(), span, None) });
        let longest_out_of_sync = measured
            .out_of_sync
            .as_ref()
            .map(|(who, span)| OutageFound { fault: None, ..found(who.to_string(), *span, None) });
        let longest_read_outage = measured.longest_read_outage().map(|(who, span)| OutageFound {
            causes: who.causes.clone(),
            ..found(who.text.clone(), span, None)
        });
        let mut recovery: BTreeMap<String, Vec<Duration>> = BTreeMap::new();
        for fault in &summary.faults {
            if let Some(rto) = fault.rto {
                add_time(recovery.entry(fault.fault.clone()).or_default(), rto);
            }
        }
        let mut outage_by_fault: BTreeMap<String, Duration> = BTreeMap::new();
        let affected =
            summary.faults.iter().filter(|one| one.struck != Some(0)).map(|one| one.fault.as_str());
        let affected: BTreeSet<&str> = affected.collect();
        let fired =
            measured.recoveries.iter().map(|recovery| (recovery.fault.as_str(), recovery.label.as_str()));
        let fired = fired.filter(|(fault, label)| {
            affected.contains(fault)
                || outage_by_firing.contains_key(*label)
                || measured.lost_by_fault.get(*fault) > Some(&0)
        });
        for (fault, label) in fired.chain([("", "")]) {
            let longest = outage_by_fault.entry(fault.to_owned()).or_default();
            *longest = outage_by_firing.get(label).map(Span::length).unwrap_or_default().max(*longest);
        }
        Totals {
            outage_by_fault,
            costs: SeedCosts::of(&measured.latency, &measured.end_to_end, measured.counts.requests),
            runs: vec![RunFigures::of(&measured, summary)],
            impact: measured.impact,
            counts: measured.counts,
            throughput: measured.throughput,
            lost: summary.lost,
            lost_by_fault: measured.lost_by_fault,
            resources: measured.resources,
            between_racks: measured.between_racks,
            worst_loss: (summary.lost > 0).then_some((summary.seed, summary.lost)),
            worst_place: place,
            latency: measured.latency,
            longest_outage,
            longest_client_outage,
            longest_out_of_sync,
            longest_read_outage,
            unread: measured.unread,
            end_to_end: measured.end_to_end,
            refusals: measured.refusals,
            transactions: measured.transactions,
            recovery,
            groups: measured.groups,
            streams: measured.streams,
            connectors: measured.connectors,
            sites: measured.across.figures,
            replication: measured.across.latency,
            // The phase lasts longer if its end waits for a process that is stopping.
            load: measured.load.length().min(plan.run.duration),
            simulated_ns: summary.simulated_ns,
        }
    }

    /// Adds the figures of other runs.
    pub(super) fn add(&mut self, other: &Totals) {
        self.counts.add(&other.counts);
        self.sites.add(&other.sites);
        self.impact.add(&other.impact);
        self.resources.add(&other.resources);
        add_to(&mut self.replication, &other.replication, Latencies::add);
        add_to(&mut self.throughput, &other.throughput, Throughput::add);
        self.costs.add(&other.costs);
        for run in &other.runs {
            self.runs.insert(self.runs.partition_point(|known| known <= run), *run);
        }
        self.latency.add(&other.latency);
        self.load += other.load;
        self.simulated_ns += other.simulated_ns;
        add_to(&mut self.groups, &other.groups, GroupFigures::add);
        add_to(&mut self.streams, &other.streams, StreamFigures::add);
        add_to(&mut self.connectors, &other.connectors, ConnectorFigures::add);
        self.add_loss(other);
        for (fault, outage) in &other.outage_by_fault {
            let longest = self.outage_by_fault.entry(fault.clone()).or_default();
            *longest = (*outage).max(*longest);
        }
        self.refusals.add(&other.refusals);
        self.transactions.add(&other.transactions);
        longer(&mut self.longest_outage, other.longest_outage.as_ref());
        longer(&mut self.longest_client_outage, other.longest_client_outage.as_ref());
        longer(&mut self.longest_out_of_sync, other.longest_out_of_sync.as_ref());
        longer(&mut self.longest_read_outage, other.longest_read_outage.as_ref());
        for (consumer, records) in &other.unread {
            let most = self.unread.entry(consumer.clone()).or_default();
            *most = (*records).max(*most);
        }
        add_to(&mut self.end_to_end, &other.end_to_end, Latencies::add);
        for (fault, times) in &other.recovery {
            let known = self.recovery.entry(fault.clone()).or_default();
            for time in times {
                add_time(known, *time);
            }
        }
    }

    fn add_loss(&mut self, other: &Totals) {
        self.lost += other.lost;
        if let Some(more) = other.between_racks {
            self.between_racks = Some(more.with(self.between_racks.unwrap_or_default(), u64::saturating_add));
        }
        for (fault, lost) in &other.lost_by_fault {
            *self.lost_by_fault.entry(fault.clone()).or_default() += lost;
        }
        let Some((_, lost)) = other.worst_loss else { return };
        let worse = self
            .worst_loss
            .is_none_or(|(_, most)| lost > most || (lost == most && other.worst_place < self.worst_place));
        if worse {
            self.worst_loss = other.worst_loss;
            self.worst_place = other.worst_place;
        }
    }
}

/// Adds a time to an ascending list.
fn add_time(times: &mut Vec<Duration>, time: Duration) {
    times.insert(times.partition_point(|known| *known <= time), time);
}

/// Keeps the longer outage, of equal ones that of the earlier seed.
fn longer(known: &mut Option<OutageFound>, found: Option<&OutageFound>) {
    let Some(found) = found else { return };
    let longer = known.as_ref().is_none_or(|known| {
        let (length, longest) = (found.span.length(), known.span.length());
        length > longest || (length == longest && found.place < known.place)
    });
    if longer {
        *known = Some(found.clone());
    }
}
