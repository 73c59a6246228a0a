//! Everything before the first write: which cluster it is, whether the scenario can run there, and the plan that the user confirms.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_engine::client::{Admin, Kafka, block_on};
use tribunal_engine::config::secrets::shown;
use tribunal_engine::driver::real::{RealPlatform, seed};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::message::{ConfigResourceType, MetadataBroker};
use tribunal_engine::rng::Rng;
use tribunal_results::artifact::Product;
use tribunal_results::format;
use tribunal_scenario::plan::{Client, TopicPlan};
use tribunal_scenario::units::show;
use tribunal_scenario::{Diagnostic, Plan, Scenario};
use tribunal_sim::campaign::search::{Bound, HOLD};

use super::admission::Obstacle;
use super::created::Real;
use super::{HookFile, quota};
use crate::beside::Observed;
use crate::client::Pausable;
use crate::host::Access;
use crate::value::HEAD_BYTES;
use crate::workload::{Style, Workload, unsupported};
use crate::{faults, in_short, redpanda, size, topics};

const CONNECT_MAX: Duration = Duration::from_secs(15);
/// Without `--warm-up`, it is a tenth of the load, and at most this.
const WARM_UP_MAX: Duration = Duration::from_secs(30);

/// A cluster that has answered.
pub struct Cluster {
    pub(super) access: Access,
    /// Its id.
    pub id: String,
    /// Those that are alive, by id.
    pub brokers: Vec<MetadataBroker>,
}

impl Cluster {
    /// Asks for the brokers, and writes nothing.
    ///
    /// # Errors
    /// No broker responds, or the login is refused.
    pub fn connect(access: Access) -> Result<Cluster, String> {
        let mut cluster = Cluster { access, id: String::new(), brokers: Vec::new() };
        let servers = cluster.access.servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let described = block_on(async {
            let kafka = cluster.kafka();
            kafka.platform().clock().timeout(CONNECT_MAX, kafka.admin().describe_cluster()).await
        });
        let silent = |_| {
            format!(
                "no broker at {servers} responded within {}. Check the address, and pass --client if it needs TLS or SASL",
                show(CONNECT_MAX)
            )
        };
        let described =
            described.map_err(silent)?.into_result().map_err(|error| format!("{servers}: {error}"))?;
        cluster.id = described.cluster_id.ok_or_else(|| format!("the cluster at {servers} reports no id"))?;
        cluster.brokers = described.brokers;
        cluster.brokers.sort_by_key(|broker| broker.id);
        // The brokers of --bootstrap may be the ones that a fault stops.
        let others: Vec<_> = cluster
            .brokers
            .iter()
            .map(|broker| broker.endpoint.clone())
            .filter(|one| !cluster.access.servers.contains(one))
            .collect();
        cluster.access.servers.extend(others);
        Ok(cluster)
    }

    pub(super) fn product(&self) -> Product {
        Product::of(&self.id)
    }

    /// For everything that needs a simulation of it.
    ///
    /// # Errors
    /// It is not Kafka. `consequence` says what cannot be done then.
    pub fn require_kafka(&self, consequence: &str) -> Result<(), String> {
        match self.product() {
            Product::Kafka => Ok(()),
            Product::Redpanda => Err(format!(
                "cluster {} is Redpanda, which replicates with Raft. Tribunal simulates only Kafka's replication, so {consequence}. \
                 Measure the cluster with `tribunal bench --bootstrap` instead",
                tribunal_scenario::one_line(&self.id)
            )),
        }
    }

    /// Whether a warning about a scenario is true of this cluster.
    #[must_use]
    pub fn is_concerned_by(&self, warning: &Diagnostic) -> bool {
        self.product() == Product::Kafka || !redpanda::is_only_for_kafka(warning)
    }

    /// What a simulation of it needs.
    pub(super) fn observed(&self) -> Observed {
        if self.product() != Product::Kafka {
            return Observed::default();
        }
        let is_local = |broker: &MetadataBroker| {
            let host = &*broker.endpoint.host;
            host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
        };
        let cores = std::thread::available_parallelism()
            .ok()
            .and_then(|cores| u16::try_from(cores.get().min(256)).ok());
        let survey =
            block_on(async { crate::survey::read_brokers(&self.kafka(), self.brokers.clone()).await });
        Observed {
            cluster: survey.cluster_table(),
            local_cores: cores.filter(|_| self.brokers.iter().all(is_local)),
            runs: Vec::new(),
        }
    }

    /// Its clients live within one `block_on`.
    pub(super) fn kafka(&self) -> Kafka<Real> {
        self.access.kafka(Pausable::new(RealPlatform::of_client()), Rng::from_seed(seed()))
    }
}

/// What happens to the cluster during the load.
pub enum Faults {
    /// The faults of the scenario, with the hooks for those of brokers.
    Injected(Option<HookFile>),
    /// Whatever its operator does.
    Watched,
    /// Nothing.
    None,
}

/// How to measure.
pub struct Options {
    /// Indexes of the variants.
    pub variants: Vec<usize>,
    /// The one that is left out if the cluster refuses its topics.
    pub optional: Option<usize>,
    /// The topic settings of a generated scenario that the user did not ask for. The cluster may refuse them.
    pub chosen: Vec<&'static str>,
    /// Runs of each.
    pub repeat: u64,
    /// The time in which records are verified, but not timed.
    pub warm_up: Option<Duration>,
    /// How the load runs.
    pub style: Style,
    /// What happens meanwhile.
    pub faults: Faults,
    /// The bound of a search for the highest rate. The duration is then that of a step.
    pub bound: Option<Bound>,
    /// What the names of topics and groups begin with.
    pub prefix: String,
    /// The budget of all runs, with replication.
    pub max_bytes: u64,
    /// The most threads for clients.
    pub threads: usize,
    /// Whether topics and groups stay.
    pub keep: bool,
    /// Where the scenario differs from its file.
    pub notes: Vec<String>,
    /// What its files have that is not understood.
    pub warnings: Vec<String>,
}

/// A measurement that can start.
pub struct Prepared {
    pub(super) cluster: Cluster,
    pub(super) scenario: Scenario,
    pub(super) options: Options,
    /// Eight random hexadecimal digits, which are in every name.
    pub id: String,
    /// The programs of the hooks that can run.
    hooks: BTreeSet<String>,
    /// The topic settings that `bench` chose and the cluster refuses.
    pub(super) left_out: Vec<&'static str>,
}

impl Prepared {
    /// Checks a scenario against a cluster, and writes nothing. `is_written` is false for a scenario that was generated.
    /// `waiting` is told each second while a quota holds up the check.
    ///
    /// # Errors
    /// Why it cannot run there.
    pub fn new(
        cluster: Cluster,
        mut scenario: Scenario,
        mut options: Options,
        is_written: bool,
        waiting: impl Fn(&str),
    ) -> Result<Prepared, String> {
        let injects = matches!(options.faults, Faults::Injected(_));
        if !injects && scenario.variants.iter().any(|plan| !plan.faults.is_empty()) {
            options.notes.push("The faults of the scenario are not injected.".to_owned());
            without_faults(&mut scenario);
        }
        if cluster.product() == Product::Redpanda {
            options.notes.push(
                "The cluster is Redpanda, so verdicts follow its guarantees, and the load is not simulated."
                    .to_owned(),
            );
        }
        let id = format!("{:08x}", seed() >> 32);
        let mut prepared =
            Prepared { cluster, scenario, options, id, hooks: BTreeSet::new(), left_out: Vec::new() };
        prepared.check_variants()?;
        block_on(async {
            let kafka = prepared.cluster.kafka();
            let (admin, mut accepted) = (quota::admin(&kafka), Vec::new());
            for variant in prepared.options.variants.clone() {
                let plan = prepared.scenario.variants[variant].clone();
                prepared.check_faults(&admin, &plan).await?;
                let check = prepared.check_topics(&admin, variant, &mut accepted);
                let checked = quota::watch((&kafka, &admin), check, |wait| {
                    wait.into_iter().for_each(&waiting);
                    true
                });
                match checked.await.and_then(Result::err) {
                    Some(Obstacle::Refused(_)) if prepared.options.optional == Some(variant) => {
                        prepared.options.variants.retain(|other| *other != variant);
                    }
                    Some(Obstacle::Refused(why) | Obstacle::Other(why)) => return Err(why),
                    None => {}
                }
            }
            if is_written {
                prepared.note_differences(&admin).await;
            }
            Ok::<(), String>(())
        })?;
        let mut seen = BTreeSet::new();
        prepared.options.notes.retain(|note| seen.insert(note.clone()));
        Ok(prepared)
    }

    pub(super) fn prefix(&self) -> String {
        format!("{}-{}", self.options.prefix, self.id)
    }

    /// The run with this number, from 1.
    pub(super) fn workload(&self, plan: Plan, number: usize) -> Workload {
        let warm_up = self.options.warm_up.unwrap_or((self.scenario.run.duration / 10).min(WARM_UP_MAX));
        let warm_up = if self.is_watching() {
            self.options.warm_up.unwrap_or(warm_up.min(Duration::from_secs(1)))
        } else {
            warm_up
        };
        let mut workload =
            Workload::new(plan, self.options.style.clone(), warm_up, &format!("{}-{number}", self.prefix()));
        workload.left_out.clone_from(&self.left_out);
        workload
    }

    /// The file of hooks, if one of them can run.
    pub(super) fn hook_file(&self) -> Option<&HookFile> {
        let Faults::Injected(file) = &self.options.faults else { return None };
        file.as_ref().filter(|_| !self.hooks.is_empty())
    }

    /// The whole commands of the hooks. They can contain secrets, so they are not in the plan.
    #[must_use]
    pub fn hook_commands(&self) -> Vec<String> {
        self.hook_file().into_iter().flat_map(HookFile::with_arguments).collect()
    }

    pub(super) fn is_watching(&self) -> bool {
        matches!(self.options.faults, Faults::Watched)
    }

    fn plans(&self) -> impl Iterator<Item = &Plan> {
        self.options.variants.iter().map(|variant| &self.scenario.variants[*variant])
    }

    fn check_variants(&mut self) -> Result<(), String> {
        let file = &self.scenario.file_name;
        if let Some(what) = self.plans().find_map(unsupported) {
            return Err(format!("{file} cannot run on a real cluster: {what}. `tribunal run` simulates it"));
        }
        if self.is_watching() && self.options.variants.len() as u64 * self.options.repeat > 1 {
            return Err("--watch makes one run: choose one variant with --variant".to_owned());
        }
        if self.options.bound.as_ref().is_some_and(|bound| !self.plans().all(|plan| bound.fits(plan))) {
            return Err(format!("{file} has no client whose latency the bound of --find-rate is about"));
        }
        let is_redpanda = self.cluster.product() == Product::Redpanda;
        let applied = |plan: &'_ Plan| {
            let effective = |topic: &TopicPlan| {
                let mut settings = topic.properties.clone();
                settings.retain(|name, _| !is_redpanda || !redpanda::IGNORED.contains(&name.as_str()));
                settings
            };
            let topics: Vec<_> = plan
                .topics
                .iter()
                .map(|it| (it.partitions, it.replication, it.replicas.clone(), effective(it)))
                .collect();
            (topics, plan.producers.clone(), plan.consumers.clone(), plan.faults.clone())
        };
        let all: Vec<_> = self.plans().map(|plan| (&plan.label, applied(plan))).collect();
        for (place, (label, one)) in all.iter().enumerate() {
            if let Some((other, _)) = all[..place].iter().find(|(_, other)| other == one) {
                let ignored = if is_redpanda { " in settings that Redpanda ignores," } else { "" };
                return Err(format!(
                    "the variants `{other}` and `{label}` would be the same run: they differ only in [cluster],{ignored} or in faults that are \
                     not injected. Choose one with --variant"
                ));
            }
        }
        let smallest = self.plans().flat_map(|plan| &plan.producers).map(|table| table.value_size.min);
        if smallest
            .chain(self.options.style.sizes.iter().flat_map(crate::Sizes::all))
            .any(|size| size < HEAD_BYTES as u64)
        {
            self.options.notes.push(format!(
                "Values have at least {HEAD_BYTES} bytes, for their id and their scheduled time."
            ));
        }
        Ok(())
    }

    async fn check_faults(&mut self, admin: &Admin<Real>, plan: &Plan) -> Result<(), String> {
        let needs = faults::needs(plan)?;
        let Faults::Injected(file) = &self.options.faults else { return Ok(()) };
        if let Some(file) = file.as_ref().filter(|file| file.cluster_id != self.cluster.id) {
            return Err(format!(
                "{} is for cluster {}, but --bootstrap leads to cluster {}",
                file.path.display(),
                file.cluster_id,
                self.cluster.id
            ));
        }
        for (action, fault) in &needs.hooks {
            let commands = file.as_ref().and_then(|file| file.describe(action)).ok_or_else(|| {
                format!(
                    "[fault.{fault}] needs a command that does `{action}` to a broker. Pass --hooks with a file that has \
                     `cluster-id = \"{}\"` and [hook.{action}], or pass --no-faults",
                    self.cluster.id
                )
            })?;
            self.hooks.insert(format!("{action}: {commands}"));
        }
        let (brokers, ids) = (&self.cluster.brokers, || {
            in_short(self.cluster.brokers.iter().map(|broker| broker.id.to_string()))
        });
        if let Some(id) = needs.brokers.iter().find(|id| !brokers.iter().any(|broker| broker.id == **id)) {
            return Err(format!("a fault names broker {id}, but the brokers of this cluster are {}", ids()));
        }
        if let Some(rack) =
            needs.racks.iter().find(|rack| !brokers.iter().any(|broker| broker.rack.as_ref() == Some(rack)))
        {
            return Err(format!(
                "a fault names rack {rack}, but no broker of this cluster has that broker.rack"
            ));
        }
        if needs.isr && self.cluster.product() == Product::Redpanda {
            return Err(format!(
                "a fault depends on `isr`, but {}. Name the leader or its followers instead",
                redpanda::HAS_NO_ISR
            ));
        }
        if needs.quorum {
            let codes = admin.describe_quorum().await.into_result().map(|it| {
                it.partitions.iter().map(|one| one.error).chain([it.error]).find(|code| code.is_error())
            });
            if let Some(why) =
                codes.map_or_else(|error| Some(error.to_string()), |code| code.map(|code| code.to_string()))
            {
                return Err(format!(
                    "a fault names a controller, but the quorum cannot be described: {why}. Name a broker instead"
                ));
            }
        }
        self.options.notes.extend(needs.notes);
        Ok(())
    }

    /// `[cluster]` is not applied.
    async fn note_differences(&mut self, admin: &Admin<Real>) {
        let first = self.cluster.brokers.iter().take(1).map(|broker| broker.id.to_string());
        let real = topics::describe(admin, ConfigResourceType::Broker, first)
            .await
            .pop_first()
            .map(|(_, entries)| entries);
        let mut differences = BTreeSet::new();
        for cluster in self.plans().map(|plan| &plan.cluster) {
            let brokers = self.cluster.brokers.len();
            differences.extend(
                (usize::from(cluster.brokers) != brokers)
                    .then(|| format!("it has {brokers} brokers, not {}", cluster.brokers)),
            );
            for (name, wanted) in &cluster.properties {
                let value = real
                    .iter()
                    .flatten()
                    .find(|entry| entry.name == *name)
                    .and_then(|entry| entry.value.as_deref());
                differences.extend(match value {
                    Some(value) => (value != wanted)
                        .then(|| format!("{name} is {}, not {}", shown(name, value), shown(name, wanted))),
                    None if real.as_ref().is_some_and(|all| all.iter().all(|entry| entry.name != *name)) => {
                        Some(format!("it has no setting {name}"))
                    }
                    None => Some(format!("{name} cannot be read")),
                });
            }
        }
        if !differences.is_empty() {
            self.options.notes.push(format!(
                "[cluster] is not applied, and this cluster differs: {}.",
                differences.into_iter().collect::<Vec<_>>().join("; ")
            ));
        }
    }

    /// What will be done, as names and texts.
    #[must_use]
    pub fn plan(&self) -> Vec<(&'static str, String)> {
        let (options, all): (_, Vec<Workload>) =
            (&self.options, self.plans().map(|plan| self.workload(plan.clone(), 1)).collect());
        let (Some(first), duration) = (all.first(), self.scenario.run.duration) else { return Vec::new() };
        let brokers =
            self.cluster.brokers.iter().map(|broker| format!("{} at {}", broker.id, broker.endpoint));
        let topics = first.plan.topics.iter().zip(&first.topics).map(|(own, name)| {
            format!(
                "{name} ({} × {})",
                format::plural(own.partitions.unsigned_abs().into(), "partition"),
                format::plural(own.replication.unsigned_abs().into(), "replica")
            )
        });
        let rates = all
            .iter()
            .map(|one| one.plan.peak_rate())
            .try_fold(0.0, |most, rate| rate.map(|rate| rate.max(most)));
        let rate = rates.map_or_else(
            || "unlimited".to_owned(),
            |rate| format!("{} records/s", format::count(rate.round() as u64)),
        );
        let count = |is_producer: bool| {
            first
                .plan
                .clients()
                .filter(|it| matches!(it, Client::Producer(_)) == is_producer)
                .map(|it| u64::from(it.count()))
                .sum()
        };
        let clients = format!(
            "{}, {}",
            format::plural(count(true), "producer"),
            format::plural(count(false), "consumer")
        );
        let (runs, budget) = (all.len() as u64 * options.repeat, size(options.max_bytes));
        let bytes = all
            .iter()
            .map(Workload::bytes)
            .sum::<Option<f64>>()
            .map(|bytes| (bytes * options.repeat as f64) as u64);
        let warm_up = format::time(first.warm_up);
        let (load, time, bytes) = match (&options.bound, bytes) {
            (Some(bound), _) => (
                format!("from {rate}, rising until {bound} fails; {clients}"),
                format!(
                    "about twelve steps of {}, and one of {}, each after a warm-up of {warm_up}",
                    show(duration),
                    show(duration * HOLD)
                ),
                None,
            ),
            (None, bytes) => {
                let until = if self.is_watching() { "until Ctrl-C, at most " } else { "" };
                let each = if runs > 1 { format!("{runs} runs, each ") } else { String::new() };
                let longest =
                    self.plans().map(|plan| plan.run.duration).max().filter(|longest| *longest > duration);
                let longest = longest.map(|longest| format!(" to {}", show(longest))).unwrap_or_default();
                (
                    format!("{rate} at its peak; {clients}"),
                    format!("{each}{until}{}{longest} after a warm-up of {warm_up}", show(duration)),
                    bytes,
                )
            }
        };
        let bytes = match bytes {
            Some(bytes) if bytes > options.max_bytes => format!(
                "about {} with replication, so the budget of {budget} (--max-bytes) will stop it early",
                size(bytes)
            ),
            Some(bytes) => format!("about {} with replication; stops at {budget}", size(bytes)),
            None => format!("at most {budget} with replication"),
        };
        let mut lines = vec![
            ("cluster", self.cluster.id.clone()),
            ("brokers", in_short(brokers)),
            ("topics", in_short(topics)),
        ];
        lines.extend(first.groups().next().map(|_| ("groups", in_short(first.groups()))));
        lines.extend([("load", load), ("time", time), ("writes", bytes)]);
        let faults: BTreeSet<String> = self
            .plans()
            .flat_map(|plan| &plan.faults)
            .flat_map(|fault| {
                fault.injections.iter().map(move |one| {
                    format!("{}: {} {}", fault.name, one.action.told(&one.targets), fault.trigger)
                })
            })
            .collect();
        lines.extend(
            faults
                .into_iter()
                .map(|fault| ("fault", fault))
                .chain(self.hooks.iter().map(|hook| ("hook", hook.clone()))),
        );
        lines.push((
            "at the end",
            if options.keep { "topics and groups are kept" } else { "these topics and groups are deleted" }
                .to_owned(),
        ));
        lines.extend(options.notes.iter().map(|note| ("note", note.clone())));
        lines.extend(options.warnings.iter().map(|warning| ("warning", warning.clone())));
        lines
    }
}

/// Takes the faults away, and the expectations that are about them.
fn without_faults(scenario: &mut Scenario) {
    use tribunal_scenario::expr::{Quantity, Window};
    let is_about_a_fault = |(quantity, window): &(&Quantity, Option<&Window>)| {
        matches!(
            quantity,
            Quantity::Rto(_) | Quantity::LostBy(_) | Quantity::Duration(_) | Quantity::Moved(_)
        ) || matches!(window, Some(Window::During(_)))
    };
    for plan in &mut scenario.variants {
        plan.faults.clear();
        plan.consumers
            .iter_mut()
            .filter_map(|table| table.group.as_mut())
            .for_each(|group| group.added_max = 0);
        let conditions = |index: &usize| {
            scenario.expectations[*index].claim.condition().map(|it| it.quantities()).unwrap_or_default()
        };
        plan.expectations.retain(|index| !conditions(index).iter().any(is_about_a_fault));
    }
}
