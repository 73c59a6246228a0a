//! `[cluster]` and `[cluster.disk]`.

use tribunal_engine::config::{BrokerConfig, Scope};
use tribunal_engine::variant::ProtocolVariant;

use super::{Marks, hardware, version};
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::limits::{BROKERS_MAX, CONTROLLERS_MAX};
use crate::plan::{ClusterPlan, Mode, OnPowerLoss, Setting};
use crate::profile::{DiskModel, NetworkModel, PROFILES, Profile};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::settings::{Given, PROPERTIES, PROPERTIES_FILE, config_key};
use crate::tree::{Kind, Table};
use crate::{codes, units};

pub(super) const CLUSTER: &TableKeys = &TableKeys::new(
    "cluster",
    "`[cluster]`",
    &[
        version::KAFKA,
        Key::new("brokers", Type::Integer(1, BROKERS_MAX), "Number of brokers")
            .default("3")
            .note("Their ids start at 1."),
        Key::new(
            "assumed-replication",
            Type::Integer(1, BROKERS_MAX),
            "Stands for `default.replication.factor` if the broker settings do not have it",
        )
        .note("The headline then says that it was assumed."),
        Key::new("controllers", Type::Integer(1, CONTROLLERS_MAX), "Number of controllers: 1, 3 or 5")
            .default("3")
            .note("In combined mode with fewer than 3 brokers, the default is 1."),
        Key::new(
            "mode",
            Type::Word(|| Mode::NAMED.iter().map(|(name, _)| *name).collect()),
            "dedicated, or combined: controllers run in broker processes",
        )
        .default("\"dedicated\"")
        .note(
            "Those are the first brokers. Dedicated controllers have their own machines, with ids \
                 from 100.",
        ),
        Key::new(
            "profile",
            Type::Word(|| PROFILES.iter().map(|profile| profile.name).collect()),
            "Hardware profile: network, disk and CPU speeds",
        )
        .default("\"lan\"")
        .note(
            "`lan` is one rack, `cloud-3az` three zones of a cloud region, and `laptop` one \
                 computer.",
        ),
        Key::new("latency", Type::Distribution, "One-way network latency of each message: \"0.3ms..1.5ms\"")
            .otherwise("from the profile")
            .note("With racks, it applies within a rack."),
        Key::new("client-latency", Type::Distribution, "One-way latency between any client and the brokers")
            .otherwise("as between brokers"),
        Key::new(
            "bandwidth",
            Type::BYTE_RATE,
            "Network bandwidth of each broker, in each direction: \"625MB/s\"",
        )
        .otherwise("from the profile"),
        Key::new(
            "racks",
            Type::Names("list of strings"),
            "Racks or zones, in which the brokers are placed in turn: [\"a\", \"b\", \"c\"]",
        )
        .note("This is the `broker.rack` of each broker. See [racks](../scenario-format.md#racks)."),
        Key::new(
            "controller-racks",
            Type::Names("list of strings"),
            "Racks in which dedicated controllers are placed in turn",
        )
        .otherwise("each rack of `racks` once")
        .note("These may be racks without brokers."),
        Key::new(
            "latency-between-racks",
            Type::Distribution,
            "One-way latency between racks; `latency` then applies within a rack",
        )
        .otherwise("`\"0.3ms..1.5ms\"`, or `latency` if that is higher"),
        Key::new(
            "protocol",
            Type::Word(|| ProtocolVariant::NAMED.iter().map(|(name, ..)| *name).collect()),
            "safe, or the name of an injected bug",
        )
        .default("\"safe\"")
        .note("[Four other values](../scenario-format.md#protocols) are not bugs."),
        Key::new("data-per-broker", Type::SIZE, "Data that each broker already holds: \"2TB\"")
            .note("It is not simulated. [Reassignments](../rehearse.md#rehearse-an-operation) are extrapolated to it."),
        Key::new("cpu", Type::Table(hardware::CPU), "[cluster.cpu]"),
        Key::new("disk", Type::Table(DISK), "[cluster.disk]"),
        PROPERTIES_FILE,
        PROPERTIES,
        config_key(Some(Scope::Broker)),
    ],
);

/// All sites share the protocol.
pub(super) const OF_SITE: &TableKeys = &CLUSTER.except("protocol");

pub(super) const DISK: &TableKeys = &TableKeys::new(
    "disk",
    "`[cluster.disk]`",
    &[
        Key::new("fsync", Type::Distribution, "How long a flush takes").otherwise("from the profile"),
        Key::new("bandwidth", Type::BYTE_RATE, "How fast the disk writes: \"250MB/s\"")
            .otherwise("from the profile"),
        Key::new(
            "on-power-loss",
            Type::Word(|| OnPowerLoss::NAMED.iter().map(|(name, _)| *name).collect()),
            "Which unflushed data is lost on power loss",
        )
        .default("\"unsynced-suffix\"")
        .note("[Disks](../scenario-format.md#disks) explains each value."),
        Key::new(
            "dirty-limit",
            Type::SIZE,
            "Unwritten bytes in the page cache above which writes wait for the disk: \"1GiB\"",
        )
        .default("\"1GiB\""),
    ],
);

const BROKERS_DEFAULT: i64 = 3;

/// Controllers of a cluster that does not say how many, if it has room for them.
const CONTROLLERS_DEFAULT: i64 = 3;

/// About where Linux begins to throttle writers on a machine with 8 GiB of memory: halfway between `vm.dirty_background_ratio` and
/// `vm.dirty_ratio`.
const DIRTY_LIMIT_DEFAULT: u64 = 1 << 30;

/// A protocol variant with its name.
pub(super) type Protocol = (&'static str, ProtocolVariant);

pub(super) fn cluster(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    marks: &mut Marks,
) -> (Option<ClusterPlan>, Protocol, Vec<Setting>) {
    let empty = Table::default();
    let entry = top.table(sink, "cluster");
    let table = entry.and_then(|entry| entry.node.table()).unwrap_or(&empty);
    let head = entry.map_or(Span::default(), |entry| entry.key_span);
    let section = Section { path: "cluster", table, head };
    section.check_keys(sink, CLUSTER);
    let brokers = match section.entry("brokers") {
        Some(_) => section.integer(sink, "brokers", 1, BROKERS_MAX),
        None => Some(BROKERS_DEFAULT),
    };
    let mode = mode(sink, &section);
    let controllers = controllers(sink, &section, mode, brokers);
    let profile = profile(sink, &section);
    let [latency, client_latency] = ["latency", "client-latency"].map(|key| section.distribution(sink, key));
    let (name, protocol) = protocol(sink, &section);
    let data_per_broker = section.quantity(sink, "data-per-broker", "a size", ["GB", "TB"], units::data_size);
    let (disk, on_power_loss, dirty_limit) = disk(sink, &section, profile.disk);
    let (cpu, bandwidth) = (hardware::cpu(sink, &section, profile.cpu), hardware::bandwidth(sink, &section));
    let mut given = Given::written(sink, &section, Scope::Broker);
    let kafka = version::of_cluster(sink, &section, &given);
    given.version = kafka.version;
    given.complete(sink, &section, Scope::Broker);
    assume_replication(sink, &section, &mut given);
    let settings = given.table(sink, &section, Scope::Broker);
    marks.insert("cluster".to_owned(), head);
    for name in given.properties.keys() {
        marks.extend(given.span(name).map(|span| (format!("cluster.config.{name}"), span)));
    }
    let config = match BrokerConfig::from_properties(&given.properties) {
        Ok(config) => Some(config),
        Err(errors) => {
            given.refused(sink, &section, errors);
            None
        }
    };
    let mut plan =
        brokers.and_then(|brokers| u16::try_from(brokers).ok()).zip(config).map(|(brokers, config)| {
            ClusterPlan {
                kafka,
                brokers,
                controllers,
                mode,
                profile,
                network: NetworkModel {
                    latency: latency.unwrap_or(profile.network.latency),
                    bandwidth: bandwidth.unwrap_or(profile.network.bandwidth),
                },
                client_latency,
                cpu,
                disk,
                on_power_loss,
                dirty_limit,
                data_per_broker,
                racks: None,
                properties: given.properties.clone(),
                config,
            }
        });
    if let Some(plan) = &mut plan {
        super::racks::of_cluster(sink, &section, latency, plan);
    }
    (plan, (name, kafka.version.protocol(protocol)), settings)
}

/// `assumed-replication` stands for `default.replication.factor`, unless the settings have that.
fn assume_replication(sink: &mut Sink<'_>, section: &Section<'_>, given: &mut Given) {
    const SETTING: &str = "default.replication.factor";
    let entry = section.entry("assumed-replication");
    let factor = entry.and_then(|entry| section.integer(sink, &entry.key, 1, BROKERS_MAX));
    if let Some(factor) =
        factor.and_then(|it| i16::try_from(it).ok()).filter(|_| given.span(SETTING).is_none())
    {
        given.stands_for(SETTING, factor.to_string(), entry);
        sink.assumptions.push(crate::plan::Assumption::Replication { factor });
    }
}

fn mode(sink: &mut Sink<'_>, section: &Section<'_>) -> Mode {
    let name = section.word(sink, "mode", CLUSTER);
    Mode::NAMED.iter().find(|(known, _)| Some(*known) == name).map(|(_, mode)| *mode).unwrap_or_default()
}

/// How many controllers: an odd number, since four need the same majority as five.
fn controllers(sink: &mut Sink<'_>, section: &Section<'_>, mode: Mode, brokers: Option<i64>) -> u16 {
    let places = match (mode, brokers) {
        (Mode::Combined, Some(brokers)) => brokers,
        _ => CONTROLLERS_MAX,
    };
    let fallback = if places >= CONTROLLERS_DEFAULT { CONTROLLERS_DEFAULT } else { 1 };
    let given = match section.entry("controllers") {
        Some(_) => section.integer(sink, "controllers", 1, CONTROLLERS_MAX),
        None => Some(fallback),
    };
    if let (Some(number), Some(node)) = (given, section.node("controllers")) {
        let problem = if number % 2 == 0 {
            let message = format!("{number} controllers tolerate no more failures than {}", number - 1);
            Some((message, "expected 1, 3 or 5"))
        } else if number > places {
            let message = format!("{number} controllers need {number} brokers in combined mode");
            Some((message, "more controllers than brokers"))
        } else {
            None
        };
        if let Some((message, label)) = problem {
            let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label(label);
            sink.push(node.span, problem);
        }
    }
    given.and_then(|number| u16::try_from(number).ok()).unwrap_or(1)
}

fn profile(sink: &mut Sink<'_>, section: &Section<'_>) -> &'static Profile {
    section.word(sink, "profile", CLUSTER).and_then(Profile::named).unwrap_or_else(Profile::default_profile)
}

fn protocol(sink: &mut Sink<'_>, section: &Section<'_>) -> Protocol {
    let name = section.word(sink, "protocol", CLUSTER);
    let (name, variant, _) = ProtocolVariant::NAMED
        .iter()
        .find(|(known, ..)| Some(*known) == name)
        .unwrap_or(&ProtocolVariant::NAMED[0]);
    (name, *variant)
}

fn disk(sink: &mut Sink<'_>, cluster: &Section<'_>, profile: DiskModel) -> (DiskModel, OnPowerLoss, u64) {
    let mut on_power_loss = OnPowerLoss::UnsyncedSuffix;
    let Some(entry) = cluster.table(sink, "disk") else {
        return (profile, on_power_loss, DIRTY_LIMIT_DEFAULT);
    };
    let Kind::Table(table) = &entry.node.kind else { return (profile, on_power_loss, DIRTY_LIMIT_DEFAULT) };
    let section = Section { path: "cluster.disk", table, head: entry.key_span };
    section.check_keys(sink, DISK);
    let name = section.word(sink, "on-power-loss", DISK);
    if let Some((_, named)) = OnPowerLoss::NAMED.iter().find(|(known, _)| Some(*known) == name) {
        on_power_loss = *named;
    }
    let dirty_limit = section.quantity(sink, "dirty-limit", "a size", ["MiB", "GiB"], units::size);
    let model = DiskModel {
        fsync: section.distribution(sink, "fsync").unwrap_or(profile.fsync),
        bandwidth: hardware::bandwidth(sink, &section).unwrap_or(profile.bandwidth),
    };
    (model, on_power_loss, dirty_limit.unwrap_or(DIRTY_LIMIT_DEFAULT))
}
