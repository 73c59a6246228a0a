//! A world while it is drawn: the choices that its parts depend on, and its tables so far.

use toml::{Table, Value};

use crate::class::{Accepted, Class, Durability, NEVER_PROMISED, Weakness};
use crate::draw::Draw;
use crate::own::Own;
use crate::timing::Timing;

/// The topic that every world has. Most faults aim at its first partition.
pub(crate) const TOPIC: &str = "orders";
pub(crate) const PARTITION: &str = "orders/0";
pub(crate) const RACKS: [&str; 3] = ["north", "east", "west"];

/// What runs beside producers and consumers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Program {
    Stream,
    Connector,
    Mirror,
}

/// Who is in a world, as faults name them.
#[derive(Default)]
pub(crate) struct Participants {
    /// Every table of clients: `producer shop`.
    pub(crate) clients: Vec<String>,
    /// Those that are a group: `consumer billing`.
    pub(crate) groups: Vec<String>,
    /// `coordinator(billing)`, `transaction-coordinator(bank)`.
    pub(crate) coordinators: Vec<String>,
    /// The requests that they send.
    pub(crate) apis: Vec<&'static str>,
}

pub(crate) struct Scene<'o> {
    pub(crate) class: Class,
    pub(crate) own: Option<&'o Own>,
    pub(crate) timing: Timing,
    pub(crate) durability: Durability,
    /// With [`Durability::FewLosses`], how many more brokers may lose data.
    pub(crate) losses_left: u32,
    /// The brokers that run from the start.
    pub(crate) brokers: u32,
    /// Whether a fault adds another one.
    pub(crate) has_late_broker: bool,
    /// Whether a group uses KIP-848 at some time.
    pub(crate) has_kip_848: bool,
    pub(crate) controllers: u32,
    pub(crate) is_combined: bool,
    /// Whether a controller may get an empty disk, with which it cannot vote.
    pub(crate) loses_a_voter: bool,
    pub(crate) has_racks: bool,
    pub(crate) partitions: u32,
    pub(crate) replicas: u32,
    pub(crate) is_compacted: bool,
    /// Whether the topic keeps its records only for seconds.
    pub(crate) has_retention: bool,
    pub(crate) program: Option<Program>,
    pub(crate) cast: Participants,
    pub(crate) accepted: Vec<Accepted>,
    pub(crate) unpromised: Vec<(&'static str, Accepted)>,
    pub(crate) tables: Table,
}

impl<'o> Scene<'o> {
    pub(crate) fn draw(root: &Draw, own: Option<&'o Own>) -> Scene<'o> {
        let draw = &mut root.part("scene");
        let class = own.map_or_else(|| Class::draw(draw), |_| Class::Own);
        let timing = own.map_or_else(|| Timing::draw(draw), Timing::of);
        let brokers = draw.weighted(&[(6, 3), (2, 4), (2, 5)]).max(own.map_or(0, |own| own.brokers));
        let shaped = own.filter(|own| own.broker.is_some() || own.topic.is_some());
        let replicas =
            shaped.map_or(if brokers == 5 && draw.percent(40) { 5 } else { 3 }, |own| own.replicas);
        let controllers = draw.weighted(&[(7, 3), (2, 1), (1, 5)]);
        let programs = [
            (17, None),
            (4, Some(Program::Stream)),
            (2, Some(Program::Connector)),
            (2, Some(Program::Mirror)),
        ];
        let program = draw
            .weighted(&programs)
            .filter(|_| timing.is_short && matches!(class, Class::Safe | Class::Calm));
        let partitions = draw.weighted(&[(4, 1), (3, 2), (1, 3), (2, 4)]);
        // A mirror has to notice what its source deletes.
        let has_retention = class == Class::Weakened(Weakness::Retention)
            || class == Class::Safe && program == Some(Program::Mirror) && root.part("retention").percent(25);
        Scene {
            class,
            own,
            timing,
            durability: class.durability(draw),
            losses_left: if matches!(class, Class::Safe) { replicas / 2 } else { 1 },
            brokers,
            has_kip_848: false,
            has_late_broker: class == Class::Safe && program.is_none() && draw.percent(8),
            controllers,
            is_combined: controllers <= brokers && draw.percent(25),
            loses_a_voter: false,
            has_racks: program.is_none() && draw.percent(15),
            partitions: own.and_then(|own| own.partitions).unwrap_or(partitions),
            replicas,
            is_compacted: program.is_none() && class == Class::Safe && draw.percent(25),
            has_retention,
            program,
            cast: Participants::default(),
            accepted: match class {
                Class::Weakened(weakness) => weakness.settings().to_vec(),
                _ if has_retention => Weakness::Retention.settings().to_vec(),
                _ => Vec::new(),
            },
            unpromised: NEVER_PROMISED.to_vec(),
            tables: Table::new(),
        }
    }

    pub(crate) fn is_weakened(&self, weakness: Weakness) -> bool {
        self.class == Class::Weakened(weakness)
    }

    /// A majority of the replicas.
    pub(crate) fn min_in_sync(&self) -> u32 {
        self.replicas / 2 + 1
    }

    /// Adds the table `[kind.name]`. A `config` without settings is left out.
    pub(crate) fn add(&mut self, kind: &str, name: &str, mut table: Table) {
        table.retain(|_, value| value.as_table().is_none_or(|inner| !inner.is_empty()));
        if let Value::Table(all) = self.tables.entry(kind).or_insert_with(|| Table::new().into()) {
            all.insert(name.to_owned(), table.into());
        }
    }

    /// Adds a fault with its trigger. It need not fire: its target may not exist at that moment.
    pub(crate) fn fault(&mut self, name: &str, mut trigger: Table, action: Table) {
        trigger.extend(action);
        trigger.extend(table! { "optional" => true });
        self.add("fault", name, trigger);
    }
}
