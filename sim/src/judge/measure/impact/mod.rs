//! The account of what every client and the cluster went through.
//!
//! Each kind of client only lists its [`Facts`]. One piece of code, in [`account`], turns them into the same figures for all.

mod account;
mod cluster;
mod connector;
mod consumer;
mod mirror;
mod periods;
mod producer;
mod readable;
mod steady;
mod stream;
mod work;

pub use periods::{between, merged};
use std::collections::BTreeMap;
use std::time::Duration;
pub use work::has_grown;

use periods::Periods;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Behind, ClientImpact, ClientKind, Impact};
use tribunal_scenario::plan::Client;
use tribunal_scenario::{Guarantee, Plan};
use work::Work;

use self::readable::Readable;
use super::{Measured, Span};
use crate::checker::{Case, Recovery};
use crate::run::RunOutcome;

/// A shorter time without progress is latency.
pub const STOP_MIN: Duration = Duration::from_secs(1);

/// One site of a run. Without sites it is the whole run.
#[derive(Clone, Copy)]
struct Site<'a> {
    plan: &'a Plan,
    run: &'a RunOutcome,
    measured: &'a Measured,
}

/// What can happen to a record besides being handled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Harm {
    /// It is gone.
    Lost(Fate),
    /// A reader went past it.
    Skipped,
    /// A client left it out on purpose.
    Dropped,
    /// It has other content.
    Wrong,
    /// It is out of order.
    Reordered,
    /// It was processed or written again.
    Repeated,
    /// Its send failed.
    Failed,
}

/// How a record was lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fate {
    /// The logs that had it lost it.
    Removed,
    /// No log is known to have had it.
    NeverStored,
    /// Retention deleted it before it was read.
    Deleted,
    /// Only a site that is lost has it.
    WithSite,
    /// That is not known.
    Unknown,
}

impl Harm {
    /// Its count in the account of a client.
    pub fn of(self, client: &mut ClientImpact) -> &mut u64 {
        match self {
            Harm::Lost(_) => &mut client.lost,
            Harm::Skipped => &mut client.skipped,
            Harm::Dropped => &mut client.dropped,
            Harm::Wrong => &mut client.wrong,
            Harm::Reordered => &mut client.reordered,
            Harm::Repeated => &mut client.repeated,
            Harm::Failed => &mut client.failed,
        }
    }
}

/// To which part of a run harm belongs.
#[derive(Clone, Debug)]
enum When {
    At(Instant),
    /// The fault that is known to have caused it, or none.
    By(Option<String>, Instant),
    /// It counts only for the whole run, unless no fault touched the client.
    Unknown,
}

/// When the clients of one table went through what their account counts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientEvents {
    /// Their kind.
    pub kind: ClientKind,
    /// The name of the table.
    pub name: String,
    /// By start.
    pub stops: Vec<Span>,
    /// Each with its time if that is known, and the number of records.
    pub harm: Vec<(Harm, Option<Instant>, u64)>,
}

/// What the clients of one table did in one site.
#[derive(Default)]
struct Facts {
    work: Vec<Work>,
    harm: Vec<(Harm, When, u64)>,
    /// The times without progress. Those shorter than [`STOP_MIN`] are ignored.
    stops: Vec<Span>,
    /// The times in which `send()` blocked.
    blocks: Vec<Span>,
    /// The longest that its settings let a record wait.
    usual: Duration,
    pace: Pace,
    /// The error with which it has failed for good.
    error: Option<String>,
    /// Whether it is known not to get on with what waits at the end.
    is_stuck: bool,
}

/// Whether a client kept up.
#[derive(Default)]
enum Pace {
    /// Its work shows that.
    #[default]
    OfWork,
    /// The same, with what limits it.
    LimitedBy(tribunal_results::Explanation),
    /// Its kind has a measure of its own for the time outside faults.
    Known(Option<Behind>),
}

/// The account of a run whose other figures are `measured`.
pub(super) fn of(plan: &Plan, run: &RunOutcome, measured: &Measured) -> (Impact, Vec<ClientEvents>) {
    let figures = if measured.sites.is_empty() { std::slice::from_ref(measured) } else { &measured.sites };
    let sites = plan.each_site().zip(run.each_site()).zip(figures);
    let sites: Vec<Site<'_>> = sites.map(|((plan, run), measured)| Site { plan, run, measured }).collect();
    let abandoned_runs = run.each_site().any(|site| site.abandoned.is_some()).into();
    let mut impact = Impact { runs: 1, abandoned_runs, ..Impact::default() };
    let (mut events, mut with_sites) = (Vec::new(), lost_with_sites(&sites, measured));
    for site in &sites {
        let periods = Periods::of(*site);
        let writers = producer::Writers::of(*site);
        let groups: Vec<_> =
            crate::checker::group::groups(site.plan, &site.run.history, &site.run.view).collect();
        for client in site.plan.clients() {
            // Without a wildcard, so that a new kind of client needs its facts.
            let (kind, mut facts) = match client {
                Client::Producer(table) => (ClientKind::Producer, writers.of_producer(measured, table)),
                Client::Consumer(table) => match groups.iter().find(|group| group.table.name == table.name) {
                    Some(group) => (
                        ClientKind::Group,
                        writers
                            .with_sends(&table.name, consumer::of_group(*site, (measured, sites[0]), group)),
                    ),
                    None => (ClientKind::Consumer, consumer::alone(*site, table)),
                },
                Client::Stream(table) => (ClientKind::Stream, stream::facts(*site, table)),
                Client::Connector(table) => (ClientKind::Connector, connector::facts(*site, table)),
                Client::Mirror(table) => (ClientKind::Mirror, mirror::facts(&sites, table)),
            };
            facts
                .harm
                .extend(with_sites.extract_if(.., |(name, _)| *name == client.name()).map(|(_, harm)| harm));
            events.push(account::add(
                &mut impact,
                *site,
                (kind, client.name()),
                facts,
                &periods.touching(client),
            ));
        }
        cluster::add_replication(&mut impact, *site);
        steady::add_replicas(&mut impact, *site);
        periods.add_recovery(&mut impact);
    }
    cluster::add_outages(&mut impact, &sites, measured);
    if abandoned_runs > 0 {
        // Nobody knows how its faults and its backlogs would have ended.
        impact.operations.clear();
        for account in impact.faults.values_mut().chain([&mut impact.whole, &mut impact.outside_faults]) {
            (account.cluster.outage, account.cluster.behind, account.recovery_ns) = (None, None, None);
            account.clients.iter_mut().for_each(|it| (it.outage, it.behind, it.ended) = (None, None, None));
        }
    }
    (impact, events)
}

/// The records that only a lost site has, with the table that they count for: its first mirror, its first client, or a mirror into it.
fn lost_with_sites<'a>(sites: &[Site<'a>], measured: &Measured) -> Vec<(&'a str, (Harm, When, u64))> {
    let of_site = |(name, fault, records): &(String, String, u64)| {
        let Site { plan, run, .. } = sites.iter().find(|site| site.plan.sites.name() == name)?;
        let mirror = sites[0].plan.sites.mirrors.iter().find(|mirror| mirror.from == plan.sites.own);
        let inbound = sites[0].plan.sites.mirrors.iter().find(|mirror| mirror.to == plan.sites.own);
        let table = mirror
            .map(|mirror| mirror.name.as_str())
            .or_else(|| plan.clients().next().map(Client::name))
            .or(inbound.map(|mirror| mirror.name.as_str()))?;
        let when = When::By(Some(fault.clone()), run.history.across.lost.as_ref()?.0);
        Some((table, (Harm::Lost(Fate::WithSite), when, *records)))
    };
    measured.across.lost.iter().filter_map(of_site).collect()
}

impl Site<'_> {
    /// When the cluster worked again after the last fault; `None` if it never did.
    fn recovered(self) -> Option<Instant> {
        match self.run.recovery {
            Recovery::After(time) if self.run.history.across.lost.is_none() => {
                Some(self.run.load().1.after(time))
            }
            _ => None,
        }
    }

    /// The error of a client that failed at that time, if the cluster cannot have been the reason.
    fn fatal(self, failure: Option<&String>, at: Option<Instant>) -> Option<String> {
        failure.filter(|_| self.recovered().is_some_and(|recovered| Some(recovered) <= at)).cloned()
    }

    fn readable(self, partition: &TopicPartition) -> Readable {
        Readable::of(self.run.view.partitions.get(partition).map_or(&[], |state| &state.readable))
    }

    /// The violations of a guarantee that `harm` chooses, each at the time at which its record could first be read.
    fn violations(
        self,
        guarantee: Guarantee,
        harm: impl Fn(&Case) -> Option<Harm>,
    ) -> Vec<(Harm, When, u64)> {
        let mut readable = BTreeMap::new();
        let violations = self.run.finding(guarantee).into_iter().flat_map(|finding| &finding.violations);
        let chosen = violations.filter_map(|violation| {
            let harm = harm(&violation.case)?;
            let at = violation.partition.as_ref().zip(violation.offset).and_then(|(partition, offset)| {
                readable.entry(partition).or_insert_with(|| self.readable(partition)).first(offset)
            });
            Some((harm, at.map_or(When::Unknown, When::At), 1))
        });
        chosen.collect()
    }

    /// The longest that a consumer with these settings may have to wait for a record that is stored.
    fn usual_fetch(self, config: &tribunal_engine::config::ConsumerConfig) -> Duration {
        let fetch = if config.fetch_min_bytes > 1 { config.fetch_max_wait } else { Duration::ZERO };
        let open = self.plan.producers.iter().filter(|_| config.read_committed).filter_map(|table| {
            let transaction = table.transaction?;
            Some(transaction.wait.max() + table.rate.interval().saturating_mul(transaction.records.1))
        });
        fetch + open.max().unwrap_or_default()
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
