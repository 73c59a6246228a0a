//! What the turmoil network costs: whole runs of `steady` and `leader-crash` on it and on the direct network, in turns.
//!
//! One iteration is one run, so criterion's `elem/s` is simulated seconds of load per second.

use std::path::Path;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, SamplingMode, Throughput};
use tribunal_bench::TURNS;
use tribunal_scenario::load;
use tribunal_scenario::plan::Network;
use tribunal_sim::run::{RunOptions, run};

fn main() {
    let mut criterion = Criterion::default()
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(3))
        .configure_from_args();
    for name in ["steady", "leader-crash"] {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/{name}.toml"));
        let (mut scenario, _) = load(&file).expect("a scenario of the library");
        let mut group = criterion.benchmark_group(format!("networks/{name}"));
        group
            .sampling_mode(SamplingMode::Flat)
            .sample_size(10)
            .throughput(Throughput::Elements(scenario.run.duration.as_secs()));
        for turn in 1..=TURNS {
            for (name, network) in Network::NAMED {
                scenario.use_network(*network);
                let plan = scenario.variants.last().expect("a variant");
                group.bench_function(BenchmarkId::new(*name, turn), |bencher| {
                    bencher.iter(|| assert!(run(plan, 1, RunOptions::default()).abandoned.is_none()));
                });
            }
        }
        group.finish();
    }
    criterion.final_summary();
}
