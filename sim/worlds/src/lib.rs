//! Draws a world from a number: a cluster, its settings, a load and faults, as the tables of an ordinary scenario.
//!
//! What must hold in a world follows from how it was drawn ([`Class`]), not from the engine's reading of its settings. So a setting
//! that is misread cannot explain its own violation. Nothing here knows a single bug.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

#[macro_use]
mod draw;

mod action;
mod changes;
mod chaos;
mod class;
mod clients;
mod cluster;
mod operations;
mod own;
mod programs;
mod scene;
mod story;
mod timing;
mod versions;

pub use class::{Accepted, Class, Weakness};
use draw::{Draw, millis};
pub use own::Own;
use scene::Scene;
use serde::{Deserialize, Serialize};
use toml::Table;

/// The highest number of a world. The number is also its seed, which must fit into a number of TOML and of JavaScript.
pub const NUMBER_MAX: u64 = 999_999_999_999_999;

/// What all worlds of a swarm have in common.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Fixed {
    /// The value of `cluster.protocol`. It changes nothing else in a world.
    pub protocol: Option<String>,
    /// The user's settings.
    pub own: Option<Own>,
}

/// A scenario that was drawn.
#[derive(Clone, PartialEq, Debug)]
pub struct World {
    /// What it promises.
    pub class: Class,
    /// The tables of its file.
    pub scenario: Table,
    /// What may allow any violation.
    accepted: Vec<Accepted>,
    /// The same for single guarantees.
    unpromised: Vec<(&'static str, Accepted)>,
}

impl World {
    /// The world with this number, which is at most [`NUMBER_MAX`].
    #[must_use]
    pub fn draw(number: u64, fixed: &Fixed) -> World {
        let root = Draw::of(number);
        let mut scene = Scene::draw(&root, fixed.own.as_ref());
        cluster::draw(&mut root.part("cluster"), &mut scene, fixed.protocol.as_deref());
        clients::draw(&root, &mut scene);
        programs::draw(&root, &mut scene);
        faults(&root, &mut scene);
        versions::draw(&mut root.part("versions"), &mut scene);
        let seed = i64::try_from(number).unwrap_or(i64::MAX);
        let mut scenario = table! {
            "format" => 1,
            "name" => format!("World {number}"),
            "hypothesis" => scene.class.hypothesis(),
            "expect" => vec![table! { "that" => "broken-invariants == 0" }, table! { "that" => "slow == 0" }],
            "run" => table! { "duration" => millis(scene.timing.load()), "seeds" => vec![seed], "network" => "direct" },
        };
        scenario.extend(scene.tables);
        World { class: scene.class, scenario, accepted: scene.accepted, unpromised: scene.unpromised }
    }

    /// Makes this condition its only expectation.
    pub fn expect(&mut self, condition: &str) {
        self.scenario.extend(table! { "expect" => vec![table! { "that" => condition }] });
    }

    /// The causes for a violation of a guarantee that the world was drawn with, such as `acks=1`.
    pub fn accepted(&self, guarantee: &str) -> impl Iterator<Item = Accepted> {
        let own = self.unpromised.iter().filter(move |(its, _)| *its == guarantee);
        self.accepted.iter().copied().chain(own.map(|(_, cause)| *cause))
    }
}

/// Random faults find more than stories do, but not the same: some worlds have only one of the two.
fn faults(root: &Draw, scene: &mut Scene<'_>) {
    if scene.class == Class::Calm {
        return;
    }
    let (has_chaos, has_stories) =
        root.part("style").weighted(&[(2, (true, false)), (1, (false, true)), (1, (true, true))]);
    if has_stories {
        story::draw(&mut root.part("story"), scene);
    }
    if has_chaos {
        chaos::of_cluster(&mut root.part("chaos"), scene);
    }
    chaos::of_clients(&mut root.part("client faults"), scene);
    chaos::of_one_disk(&mut root.part("disk"), scene);
    changes::draw(&mut root.part("changes"), scene);
    operations::draw(&mut root.part("operations"), scene);
}
