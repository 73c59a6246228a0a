//! Whether a setting permits a violation. Clients cannot prove a cause, so a setting counts only if the event that it needs was seen
//! in that partition, and not before the violation can have begun. The first row that matches decides.
//!
//! | Violation | Setting | Event |
//! |---|---|---|
//! | loss, reordering | `acks=0` | a connection closed, or the leader changed |
//! | loss, an acknowledged offset reused | `acks=1` | the leader changed |
//! | duplicate, reordering | no idempotence | that producer retried |
//! | reordering | | that producer restarted |
//! | skipped or unprocessed record | `auto.offset.reset` | a position was reset |
//! | unprocessed record | commits before processing | a member stopped, or lost partitions |
//! | any, on Kafka | unclean election, a minimum ISR of 1, or one replica | the leader changed |
//! | any, on Redpanda | write caching | the leader changed |
//!
//! Without write caching, Redpanda acknowledges a record with `acks=all` when it is on the disks of a majority of the replicas. So
//! neither a single replica nor a power loss excuses its loss.

use tribunal_engine::config::ProducerConfig;
use tribunal_engine::message::Acks;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::Product;
use tribunal_results::{Cause, format};
use tribunal_scenario::action::Action;
use tribunal_scenario::plan::{Commit, restarted_with};
use tribunal_scenario::target::Target;
use tribunal_sim::checker::AllowedBy;

use super::{Case, Evidence, Kind};
use crate::nanos;
use crate::topics::{MIN_INSYNC, REPLICATION, Reply, UNCLEAN, WRITE_CACHING};

pub(super) enum Ruling {
    Allowed(AllowedBy),
    /// With the reason.
    Undecided(String),
    Broken,
}

fn allowed(causes: Vec<Cause>, event: &str) -> Ruling {
    let permits = if causes.len() == 1 { "permits" } else { "permit" };
    let sentence = format!("{} {permits} this, and {event}.", format::listed(&causes));
    Ruling::Allowed(AllowedBy { causes, sentence })
}

impl Evidence<'_> {
    pub(super) fn moment(&self, at: Instant) -> String {
        format::time(at.since(self.origin))
    }

    /// The settings of a producing client: its table's, and those that faults restart it with.
    fn configs(&self, producer: u32) -> Vec<ProducerConfig> {
        let Some(table) = self.workload.producers().nth(producer as usize) else { return Vec::new() };
        let is_meant = |target: &Target| !matches!(target, Target::Producer(name) if *name != table.name);
        let injections = self.workload.plan.faults.iter().flat_map(|fault| &fault.injections);
        let changes = injections.filter(|one| !one.config.is_empty() && one.targets.0.iter().any(is_meant));
        let changed = changes.filter_map(|one| {
            ProducerConfig::from_properties(&restarted_with(&table.properties, &one.config)).ok()
        });
        changed
            .filter(|_| self.sends[producer as usize].sessions.len() > 1)
            .chain([table.config.clone()])
            .collect()
    }

    /// The setting of a topic with which a leader change can lose committed records.
    pub(super) fn weakness(&self, topic: usize) -> Option<Cause> {
        let settings = &self.settings[topic];
        if self.view.product == Product::Redpanda {
            settings.caches_writes.then(|| Cause::setting(WRITE_CACHING, true))
        } else if self.workload.plan.topics[topic].replication == 1 {
            Some(Cause::setting(REPLICATION, 1))
        } else if settings.elects_unclean == Some(true) {
            Some(Cause::setting(UNCLEAN, true))
        } else {
            settings
                .min_insync_replicas
                .filter(|least| *least <= 1)
                .map(|least| Cause::setting(MIN_INSYNC, least))
        }
    }

    /// A setting of a topic that decides its [`Evidence::weakness`], and whose value is not known.
    fn unknown_setting(&self, topic: usize) -> Option<&'static str> {
        let settings = &self.settings[topic];
        match self.view.product {
            Product::Kafka if settings.min_insync_replicas.is_none() => Some(MIN_INSYNC),
            Product::Kafka => settings.elects_unclean.is_none().then_some(UNCLEAN),
            // A release that does not list this setting has no write caching.
            Product::Redpanda => (settings.reply != Reply::Listed).then_some(WRITE_CACHING),
        }
    }

    pub(super) fn rule(&self, case: &Case) -> Ruling {
        let (partition, settings) = (self.workload.in_scenario(case.place), &self.settings[case.place.0]);
        if case.kind == Kind::Deleted {
            let start = self.logs[&case.place].start;
            return Ruling::Undecided(format!(
                "the records before offset {start} of {partition} were deleted, by retention or by a request"
            ));
        }
        if settings.is_compacted {
            return Ruling::Undecided(format!("topic {} was compacted", partition.topic));
        }
        // A consumer's position can be older than any record that it skips.
        let since = if matches!(case.kind, Kind::Skipped(_) | Kind::Unprocessed(_)) {
            Instant::START
        } else {
            case.since
        };
        let election = |since| {
            let election = self.view.election_since(case.place, since)?;
            Some(format!("the leader of {partition} changed at {}", self.moment(election.at)))
        };
        let configs = self.configs(case.producer);
        if let Some(ruling) = self.by_client(case, &configs, election(since).as_deref()) {
            return ruling;
        }
        // A log that loses records also loses what it knew of their producers, however much later they retry.
        let since = if case.kind == Kind::Lost { since } else { Instant::START };
        if let Some((setting, event)) = self.weakness(case.place.0).zip(election(since)) {
            return allowed(vec![setting], &event);
        }
        let unknown = self.unknown_setting(case.place.0);
        let is_on_disk = self.view.product == Product::Redpanda
            && unknown.is_none()
            && !settings.caches_writes
            && configs.iter().all(|config| config.acks == Acks::All);
        let may_destroy =
            |action: &Action| destroys_data(action) && !(is_on_disk && *action == Action::PowerLoss);
        if let Some((fault, action)) = self.faults.iter().find(|(_, action)| may_destroy(action)) {
            return Ruling::Undecided(format!(
                "clients cannot see what fault {fault} ({}) destroyed",
                action.name()
            ));
        }
        if self.view.partitions.get(&case.place).is_none_or(|seen| seen.epoch < 0) {
            return Ruling::Undecided(format!("the cluster reports no leader epoch for {partition}"));
        }
        if let Some(name) = unknown.filter(|_| election(since).is_some()) {
            return Ruling::Undecided(format!(
                "it is not known what topic {} promises when a leader changes, because {}",
                partition.topic,
                settings.why_unknown(name)
            ));
        }
        match case.kind {
            Kind::Lost if configs.iter().any(|config| config.acks == Acks::None) => {
                Ruling::Undecided("with acks=0 they may still have been on their way".to_owned())
            }
            Kind::Unprocessed(table) if self.readings[table].is_cut_short => Ruling::Undecided(
                "the run ended while members were still processing; increase `settle`".to_owned(),
            ),
            _ => Ruling::Broken,
        }
    }

    /// The rows about the settings of clients.
    fn by_client(&self, case: &Case, configs: &[ProducerConfig], election: Option<&str>) -> Option<Ruling> {
        let sends = &self.sends[case.producer as usize];
        let first = |times: &[Instant], what: &str| {
            let at = times.iter().find(|at| nanos(case.since.since(**at)) == 0)?;
            Some(format!("{what} at {}", self.moment(*at)))
        };
        let (closed, retried) =
            (first(&sends.disconnects, "a connection closed"), first(&sends.retries, "the producer retried"));
        let has_acks = |acks| configs.iter().any(|config| config.acks == acks);
        let repeating = || configs.iter().filter(|config| !config.enable_idempotence);
        let not_idempotent = Cause::setting("enable.idempotence", false);
        match case.kind {
            Kind::Lost | Kind::Reordered { .. }
                if has_acks(Acks::None) && (closed.is_some() || election.is_some()) =>
            {
                Some(allowed(vec![Cause::setting("acks", 0)], election.or(closed.as_deref())?))
            }
            Kind::Lost | Kind::Replaced { was_read: false } if has_acks(Acks::Leader) => {
                Some(allowed(vec![Cause::setting("acks", 1)], election?))
            }
            Kind::Duplicate if repeating().any(|config| config.retries > 0) => {
                Some(allowed(vec![not_idempotent], &retried?))
            }
            Kind::Reordered { is_across_restart: true } => Some(allowed(
                vec![Cause::ProducerRestart],
                "idempotence keeps the order only within one session",
            )),
            Kind::Reordered { .. } => {
                let in_flight =
                    repeating().map(|config| config.max_in_flight_requests_per_connection).max()?;
                let several = Cause::setting("max.in.flight.requests.per.connection", in_flight);
                match retried.filter(|_| in_flight > 1) {
                    Some(retried) => Some(allowed(vec![not_idempotent, several], &retried)),
                    // A request that the producer gave up can arrive after the next one.
                    None => Some(allowed(vec![not_idempotent], &closed?)),
                }
            }
            Kind::Skipped(table) | Kind::Unprocessed(table) if case.was_reset => {
                let reset =
                    Cause::setting("auto.offset.reset", self.workload.plan.consumers[table].offset_reset());
                Some(allowed(vec![reset], "the position of the consumer was reset"))
            }
            Kind::Unprocessed(table) => {
                let commit = self.workload.plan.consumers[table].group.as_ref()?.commit;
                let is_early = matches!(commit, Commit::BeforeProcessing | Commit::AutoAsync);
                let (name, _) = Commit::NAMED.iter().find(|(_, known)| is_early && *known == commit)?;
                let event =
                    first(&self.readings[table].interruptions, "a member stopped or lost its partitions")?;
                Some(allowed(vec![Cause::setting("commit", name)], &event))
            }
            _ => None,
        }
    }
}

/// Whether no setting protects against a fault in every case.
fn destroys_data(action: &Action) -> bool {
    match action {
        Action::Disk(_) => !action.only_slows(),
        _ => matches!(
            action,
            Action::PowerLoss | Action::LoseFiles(_) | Action::ClockJump { .. } | Action::AlterConfig(_)
        ),
    }
}
