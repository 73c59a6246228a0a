//! The last bench target by name, so the last to run: what the others have measured since `cargo bench` began, beside the
//! least that a machine needs for it (floor) or what others need (peer). Read from the estimates that criterion writes.

#![expect(clippy::print_stdout, reason = "a bench reports to the person who runs it")]

use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{env, fs};

use serde_json::Value;
use tribunal_bench::{TURNS, table};

/// What is compared, in which unit, and criterion's names of the floor, the peer and ours.
struct Row {
    what: &'static str,
    unit: Unit,
    floor: Option<&'static str>,
    peer: Option<&'static str>,
    ours: &'static str,
}

#[derive(Clone, Copy)]
enum Unit {
    /// Bytes a second, from the throughput that the bench declares.
    Megabytes,
    /// Simulated seconds per second. The bench declares them as its elements.
    SimulatedSeconds,
}

const ROWS: [Row; 10] = [
    Row {
        what: "append to memory (baseline: copy and CRC-32C)",
        unit: Unit::Megabytes,
        floor: Some("append_memory/floor"),
        peer: None,
        ours: "append_memory/tribunal",
    },
    Row {
        what: "append to disk, each batch synced (baseline: write and fsync)",
        unit: Unit::Megabytes,
        floor: Some("append_durable/floor"),
        peer: None,
        ours: "append_durable/tribunal",
    },
    Row {
        what: "append to disk, group commit of eight (baseline: write and fsync)",
        unit: Unit::Megabytes,
        floor: Some("append_group_commit/floor"),
        peer: None,
        ours: "append_group_commit/tribunal",
    },
    Row {
        what: "fetch from the page cache (baseline: read)",
        unit: Unit::Megabytes,
        floor: Some("fetch/floor"),
        peer: None,
        ours: "fetch/tribunal",
    },
    Row {
        what: "cluster at 40 records/s",
        unit: Unit::SimulatedSeconds,
        floor: None,
        peer: Some("cluster_steady_10_per_producer/stock_turmoil_1ms"),
        ours: "cluster_steady_10_per_producer/tribunal",
    },
    Row {
        what: "cluster at 200 records/s",
        unit: Unit::SimulatedSeconds,
        floor: None,
        peer: Some("cluster_steady_50_per_producer/stock_turmoil_1ms"),
        ours: "cluster_steady_50_per_producer/tribunal",
    },
    Row {
        what: "direct network, cluster at 40 records/s",
        unit: Unit::SimulatedSeconds,
        floor: None,
        peer: Some("cluster_steady_10_per_producer/stock_turmoil_1ms"),
        ours: "cluster_steady_10_per_producer/tribunal_direct",
    },
    Row {
        what: "direct network, cluster at 200 records/s",
        unit: Unit::SimulatedSeconds,
        floor: None,
        peer: Some("cluster_steady_50_per_producer/stock_turmoil_1ms"),
        ours: "cluster_steady_50_per_producer/tribunal_direct",
    },
    Row {
        what: "a run of steady (baseline: the direct network)",
        unit: Unit::SimulatedSeconds,
        floor: Some("networks_steady/direct"),
        peer: None,
        ours: "networks_steady/turmoil",
    },
    Row {
        what: "a run of leader-crash (baseline: the direct network)",
        unit: Unit::SimulatedSeconds,
        floor: Some("networks_leader-crash/direct"),
        peer: None,
        ours: "networks_leader-crash/turmoil",
    },
];

/// Where criterion keeps its results.
fn results() -> PathBuf {
    let target = || Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("criterion");
    env::var_os("CRITERION_HOME").map_or_else(target, PathBuf::from)
}

/// When the command began that runs the benches; `None` where the system does not tell.
fn began() -> Option<SystemTime> {
    let stat = fs::read_to_string(format!("/proc/{}/stat", parent_id())).ok()?;
    // Behind the name of the program: the 20th field is its start, in hundredths of a second since the machine's.
    let start: f64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    let uptime = fs::read_to_string("/proc/uptime").ok()?;
    let uptime: f64 = uptime.split_whitespace().next()?.parse().ok()?;
    SystemTime::now().checked_sub(Duration::try_from_secs_f64(uptime - start / 100.0).ok()?)
}

/// The median of the turns that were measured under that name.
fn median(name: &str, unit: Unit, began: Option<SystemTime>) -> Option<f64> {
    let mut turns: Vec<f64> =
        (1..=TURNS).filter_map(|turn| speed(&format!("{name}/{turn}"), unit, began)).collect();
    turns.sort_by(f64::total_cmp);
    turns.get(turns.len() / 2).copied()
}

/// What was measured under that name, in the unit; `None` if it was not since `began`.
fn speed(name: &str, unit: Unit, began: Option<SystemTime>) -> Option<f64> {
    let folder = results().join(name).join("new");
    let estimates = folder.join("estimates.json");
    let written = fs::metadata(&estimates).ok()?.modified().ok()?;
    if began.is_some_and(|began| written < began) {
        return None;
    }
    let read = |path: PathBuf| serde_json::from_slice::<Value>(&fs::read(path).ok()?).ok();
    let estimates = read(estimates)?;
    // As criterion prints it: the slope if it has measured one.
    let nanos = ["/slope/point_estimate", "/mean/point_estimate"];
    let nanos = nanos.iter().find_map(|pointer| estimates.pointer(pointer)?.as_f64())?;
    let (declared, scale) = match unit {
        Unit::Megabytes => ("/throughput/Bytes", 1e3),
        Unit::SimulatedSeconds => ("/throughput/Elements", 1e9),
    };
    Some(read(folder.join("benchmark.json"))?.pointer(declared)?.as_f64()? * scale / nanos)
}

fn main() {
    let is_measured = env::args().any(|argument| argument == "--bench");
    if !is_measured || env::args().any(|argument| argument == "--test" || argument == "--list") {
        return;
    }
    let began = began();
    let head = ["benchmark", "unit", "baseline", "turmoil", "Tribunal", "ratio"];
    let mut rows = vec![head.map(str::to_owned).to_vec()];
    let mut missing = false;
    for Row { what, unit, floor, peer, ours } in ROWS {
        let ours = median(ours, unit, began);
        let [floor, peer] = [floor, peer].map(|other| other.map(|name| median(name, unit, began)));
        missing |= [floor, peer, Some(ours)].contains(&Some(None));
        let told = |speed: Option<Option<f64>>| match speed {
            None => String::new(),
            Some(None) => "not run".to_owned(),
            Some(Some(speed)) => format!("{speed:.0}"),
        };
        let against = floor.or(peer).flatten();
        let ratio =
            ours.zip(against).map_or_else(String::new, |(ours, other)| format!("{:.2}", ours / other));
        let unit = match unit {
            Unit::Megabytes => "MB/s",
            Unit::SimulatedSeconds => "simulated s/s",
        };
        rows.push(vec![what.to_owned(), unit.to_owned(), told(floor), told(peer), told(Some(ours)), ratio]);
    }
    println!(
        "\n{}ratio: Tribunal to the baseline or to stock turmoil; higher is better.",
        table::aligned(&rows, 2)
    );
    if missing {
        println!("“not run”: `cargo bench` without a name or a filter runs everything.");
    }
    let report = results().join("report/index.html");
    if report.exists() {
        println!("All results, with charts: {}", report.display());
    }
}
