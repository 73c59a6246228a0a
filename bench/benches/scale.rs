//! What a run costs as the cluster grows: `scenarios/steady.toml` with more brokers, partitions, topics or producers, and always its 40
//! records a second; more partitions for batches to linger in, to wait in during an outage, or to be polled from record by
//! record; more requests in flight; more producers that are done while a group works on; more groups, or one with more partitions
//! or members; and as a run gets longer, with more power losses, pauses, restarts of clients or deleted segments. A run is timed whole:
//! boot, load, final read, checkers, verdicts and figures. Prints a table and draws the cost of an event.

#![expect(clippy::print_stdout, reason = "a bench reports to the person who runs it")]

use std::error::Error;
use std::hint::black_box;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{env, fs};

use plotters::prelude::*;
use tribunal_bench::steady::{self, LOADS};
use tribunal_bench::table;
use tribunal_engine::id::TopicName;
use tribunal_scenario::Plan;
use tribunal_scenario::action::Action;
use tribunal_scenario::distribution::Distribution;
use tribunal_scenario::plan::{Network, TopicPlan};
use tribunal_scenario::units::{DurationRange, Rate};
use tribunal_sim::judge::promise::Verdict;
use tribunal_sim::judge::{self};
use tribunal_sim::run::{self, RunOptions};

/// Of so many runs the median counts.
const ROUNDS: usize = 3;

struct Axis {
    name: &'static str,
    sizes: &'static [u16],
    grow: fn(&mut Plan, u16),
}

const AXES: [Axis; 18] = [
    Axis {
        name: "brokers",
        sizes: &[3, 6, 12, 25, 50],
        grow: |plan, size| {
            plan.cluster.brokers = size;
            // Each broker leads one.
            plan.topics[0].partitions = size.into();
        },
    },
    Axis {
        name: "partitions",
        sizes: &[1, 10, 100, 1_000, 10_000],
        grow: |plan, size| plan.topics[0].partitions = size.into(),
    },
    Axis {
        name: "topics",
        sizes: &[1, 10, 100, 1_000],
        grow: |plan, size| {
            let first = plan.topics[0].clone();
            let idle =
                |number| TopicPlan { name: TopicName::new(&format!("idle-{number}")), ..first.clone() };
            plan.topics.extend((1..size).map(idle));
        },
    },
    Axis { name: "producers", sizes: &[1, 10, 100, 250, 1_000], grow: spread_over_producers },
    Axis {
        name: "idle producers",
        sizes: &[1, 10, 100, 1_000],
        grow: |plan, size| {
            *plan = steady::plan_of("work-off.toml");
            spread_over_producers(plan, size);
        },
    },
    Axis {
        name: "partitions with linger.ms",
        sizes: &[10, 100, 1_000, 10_000],
        grow: |plan, size| *plan = with_partitions("linger.toml", size),
    },
    Axis {
        name: "partitions in an outage",
        sizes: &[10, 100, 1_000, 10_000],
        grow: |plan, size| *plan = with_partitions("outage.toml", size),
    },
    Axis {
        name: "requests in flight",
        sizes: &[10, 100, 1_000, 4_000],
        grow: |plan, size| {
            *plan = steady::plan_of("in-flight.toml");
            let one_way = Duration::from_micros(50) * size.into();
            plan.cluster.network.latency = Distribution::Range(DurationRange { min: one_way, max: one_way });
        },
    },
    Axis {
        name: "partitions, one record per poll",
        sizes: &[10, 100, 1_000, 10_000],
        grow: |plan, size| *plan = with_partitions("one-by-one.toml", size),
    },
    Axis {
        name: "partitions of a group",
        sizes: &[10, 100, 1_000, 10_000],
        grow: |plan, size| *plan = with_group(size, 10),
    },
    Axis {
        name: "partitions of a member",
        sizes: &[10, 100, 1_000, 10_000],
        grow: |plan, size| *plan = with_group(size, 1),
    },
    Axis { name: "members", sizes: &[5, 20, 100, 500], grow: |plan, size| *plan = with_group(size, size) },
    Axis {
        name: "restarting members",
        sizes: &[1, 10, 100, 1_000],
        grow: |plan, size| *plan = with_members(steady::plan_of("deploy.toml"), size),
    },
    Axis { name: "groups", sizes: &[1, 10, 100, 1_000], grow: |plan, size| *plan = with_groups(size) },
    Axis {
        name: "pauses",
        sizes: &[1_000, 2_000, 4_000, 16_000],
        grow: |plan, size| *plan = lasting("pauses.toml", Duration::from_millis(100) * size.into()),
    },
    Axis {
        name: "power losses",
        sizes: &[2, 8, 32, 128],
        grow: |plan, size| *plan = lasting("losses.toml", Duration::from_secs(30) * size.into()),
    },
    Axis {
        name: "client restarts",
        sizes: &[64, 256, 1_024, 4_096],
        grow: |plan, size| *plan = lasting("restarts.toml", Duration::from_secs(size.into())),
    },
    Axis {
        name: "deleted segments",
        sizes: &[64, 256, 1_024, 4_096],
        grow: |plan, size| *plan = lasting("deletions.toml", Duration::from_secs(size.into())),
    },
];

/// So many producers send 40 records a second between them.
fn spread_over_producers(plan: &mut Plan, producers: u16) {
    plan.producers[0].count = producers.into();
    plan.producers[0].rate = Rate { records: 40, per: Duration::from_secs(producers.into()) };
}

/// The plan of a scenario of `bench/`, with a load of this length.
fn lasting(file: &str, duration: Duration) -> Plan {
    let mut plan = steady::plan_of(file);
    plan.run.duration = duration;
    plan
}

/// The plan of a scenario of `bench/`, with so many partitions.
fn with_partitions(file: &str, partitions: u16) -> Plan {
    let mut plan = steady::plan_of(file);
    plan.topics[0].partitions = partitions.into();
    plan
}

fn with_group(partitions: u16, members: u16) -> Plan {
    with_members(with_partitions("group.toml", partitions), members)
}

fn with_members(mut plan: Plan, members: u16) -> Plan {
    plan.consumers[0].group.as_mut().expect("the scenario has a group").members = members.into();
    plan
}

fn with_groups(groups: u16) -> Plan {
    let mut plan = steady::plan_of("deploy.toml");
    for number in 1..groups {
        let mut table = plan.consumers[0].clone();
        table.name = format!("other{number}");
        table.properties.insert("group.id".to_owned(), table.name.clone());
        table.group.as_mut().expect("the scenario has a group").id.clone_from(&table.name);
        plan.consumers.push(table);
    }
    plan
}

struct Point {
    size: u16,
    events: u64,
    /// Simulated seconds in a second.
    speed: f64,
    micros_per_event: f64,
}

fn measure(axis: &Axis, size: u16) -> Point {
    let mut plan = steady::plan(LOADS[0]);
    (axis.grow)(&mut plan, size);
    // Most sizes have too many hosts for the turmoil network.
    plan.run.network = Network::Direct;
    let start = Instant::now();
    let outcome = run::run(&plan, 1, RunOptions::default());
    let judgements = judge::promise::judge_all(&plan, &outcome);
    black_box(judge::measure::measure(&plan, &outcome));
    let seconds = start.elapsed().as_secs_f64();
    let acknowledged = outcome.history.load_sends().filter(|(_, send)| send.acknowledged().is_some()).count();
    let is_quiet = outcome.findings.iter().all(|finding| finding.violations.is_empty());
    let loses_power =
        plan.faults.iter().flat_map(|fault| &fault.injections).any(|it| it.action == Action::PowerLoss);
    let is_sound = is_quiet != loses_power && judgements.iter().all(|one| one.verdict != Verdict::Broken);
    assert!(acknowledged > 2_000 && is_sound, "{size} {}: {acknowledged} records acknowledged", axis.name);
    let (events, speed) = (outcome.event_count, plan.run.duration.as_secs_f64() / seconds);
    Point { size, events, speed, micros_per_event: seconds * 1e6 / events as f64 }
}

fn median(axis: &Axis, size: u16) -> Point {
    let mut rounds: Vec<Point> = (0..ROUNDS).map(|_| measure(axis, size)).collect();
    rounds.sort_by(|one, other| one.speed.total_cmp(&other.speed));
    rounds.swap_remove(ROUNDS / 2)
}

/// Sizes have a logarithmic scale: a cost that grows with their logarithm is a straight line.
fn draw(curves: &[Vec<Point>], file: &Path) -> Result<(), Box<dyn Error>> {
    const COLUMNS: usize = 4;
    let rows = AXES.len().div_ceil(COLUMNS);
    let picture = SVGBackend::new(file, (1600, 320 * u32::try_from(rows)?)).into_drawing_area();
    picture.fill(&WHITE)?;
    let top = curves.iter().flatten().map(|point| point.micros_per_event).fold(0.0, f64::max) * 1.1;
    for ((axis, curve), area) in AXES.iter().zip(curves).zip(picture.split_evenly((rows, COLUMNS))) {
        let sizes = f64::from(axis.sizes[0])..f64::from(axis.sizes[axis.sizes.len() - 1]);
        let mut chart = ChartBuilder::on(&area)
            .margin(20)
            .set_left_and_bottom_label_area_size(40)
            .build_cartesian_2d(sizes.log_scale(), 0.0..top)?;
        let whole = |size: &f64| format!("{size:.0}");
        chart
            .configure_mesh()
            .max_light_lines(0)
            .x_label_formatter(&whole)
            .x_desc(axis.name)
            .y_desc("µs per event")
            .draw()?;
        let points = curve.iter().map(|point| (f64::from(point.size), point.micros_per_event));
        chart.draw_series(LineSeries::new(points, BLUE.filled()).point_size(3))?;
    }
    Ok(picture.present()?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let has = |name: &str| env::args().any(|argument| argument == name);
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("benchmark");
    fs::create_dir_all(&folder)?;
    if has("--test") || has("--list") || !has("--bench") {
        return draw(&AXES.map(|axis| vec![measure(&axis, axis.sizes[1])]), &folder.join("scale-test.svg"));
    }
    let curves = AXES.map(|axis| axis.sizes.iter().map(|size| median(&axis, *size)).collect::<Vec<_>>());
    let mut rows =
        vec![["dimension", "size", "simulated s/s", "events", "µs/event"].map(str::to_owned).to_vec()];
    for (axis, curve) in AXES.iter().zip(&curves) {
        for Point { size, events, speed, micros_per_event } in curve {
            let (speed, cost) = (format!("{speed:.0}"), format!("{micros_per_event:.2}"));
            rows.push(vec![axis.name.to_owned(), size.to_string(), speed, events.to_string(), cost]);
        }
    }
    let file = folder.join("scale.svg");
    draw(&curves, &file)?;
    println!("{}Charts: {}", table::aligned(&rows, 1), file.display());
    Ok(())
}
