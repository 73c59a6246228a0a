//! The turmoil network and the direct one, socket buffers, and what the page cache does to writers.

use std::path::Path;
use std::sync::atomic::AtomicBool;

use tribunal_results::artifact::{RunArtifact, Variant};
use tribunal_scenario::plan::{Network, TURMOIL_HOSTS_MAX};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Plan, Scenario, load, parse};
use tribunal_sim::campaign::{self, CampaignOptions};
use tribunal_sim::report;
use tribunal_sim::run::{RunOptions, run};

fn scenario(text: &str) -> Scenario {
    let text = format!("format = 1\nname = \"network\"\n{text}");
    parse("network.toml", &text).unwrap_or_else(|problems| panic!("{}", problems.render(false, 100))).0
}

/// The first seed of the last variant.
fn artifact(scenario: &Scenario) -> RunArtifact {
    let options = CampaignOptions {
        seeds: SeedSet::List(vec![1]),
        variants: vec![scenario.variants.len() - 1],
        jobs: 1,
    };
    let runner = |plan: &Plan, seed: u64| run(plan, seed, RunOptions::default());
    report::artifact(
        scenario,
        &[],
        &campaign::run(scenario, &options, &runner, &|_| {}, &AtomicBool::new(false)),
        "test",
    )
}

#[test]
fn five_scenarios_have_the_same_outcomes_on_both_networks_and_latencies_within_ten_percent() {
    for name in ["steady", "leader-crash", "controller-crash", "coordinator-crash", "late-commit"] {
        let (mut scenario, _) =
            load(&Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/{name}.toml")))
                .unwrap_or_else(|problems| panic!("{problems}"));
        assert_eq!(scenario.run.network, Network::Turmoil, "{name}");
        let on_turmoil = artifact(&scenario);
        scenario.use_network(Network::Direct);
        let direct = artifact(&scenario);
        assert_eq!([&on_turmoil.run.network, &direct.run.network], ["turmoil", "direct"]);
        let [one, other] = [&on_turmoil.variants[0], &direct.variants[0]];
        let outcomes =
            |variant: &Variant| variant.verdicts.iter().map(|verdict| verdict.outcome).collect::<Vec<_>>();
        assert_eq!(outcomes(one), outcomes(other), "{name}");
        let [one, other] = [one, other].map(|variant| &variant.figures.latency.outside_faults);
        assert!(one.samples > 0, "{name}");
        for (one, other) in [(one.p50_ns, other.p50_ns), (one.p99_ns, other.p99_ns)] {
            assert!(one.abs_diff(other) * 10 <= other, "{name}: {one} ns and {other} ns");
        }
    }
}

/// Megabytes per second that a consumer reads over a link of 25 ms while 10 MB/s are written, and the network.
fn read_over_a_slow_link(network: &str, broker: &str, consumer: &str) -> (f64, Network) {
    let scenario = scenario(&format!(
        r#"
run = {{ duration = "3s", settle = "1s"{network} }}
cluster = {{ brokers = 1, controllers = 1, config = {{ {broker} }} }}
topic.orders = {{}}
producer.shop = {{ topic = "orders", rate = "1000/s", value-size = "10kB" }}
consumer.audit = {{ topics = ["orders"], config = {{ {consumer} }} }}
fault.far = {{ at = "0s", action = "slow-link", target = "link(consumer audit, broker 1)", latency = "25ms" }}
"#
    ));
    let outcome = run(&scenario.variants[0], 1, RunOptions::default());
    // Records come a whole fetch at a time, so the rate is taken from the first to the last of those.
    let reads = &outcome.history.readers[0].reads;
    let during: Vec<_> = reads.iter().filter(|read| read.at < outcome.load().1).map(|read| read.at).collect();
    let (first, last) = (during[0], during[during.len() - 1]);
    let records = during.iter().filter(|at| first < **at).count();
    (records as f64 * 0.01 / last.since(first).as_secs_f64(), scenario.run.network)
}

#[test]
fn a_consumer_reads_one_socket_buffer_in_each_round_trip() {
    for network in ["turmoil", "direct"] {
        let (rate, _) = read_over_a_slow_link(&format!(r#", network = "{network}""#), "", "");
        assert!((1.0..2.0).contains(&rate), "{rate} MB/s on {network}");
    }
    let (rate, network) = read_over_a_slow_link(
        "",
        r#""socket.send.buffer.bytes" = 1048576"#,
        r#""receive.buffer.bytes" = 1048576"#,
    );
    assert!(rate > 8.0 && network == Network::Direct, "{rate} MB/s on {network}");
}

#[test]
fn the_default_is_turmoil_up_to_a_number_of_hosts() {
    let with_hosts = |hosts: usize| {
        let producers =
            format!(r#"producer.shop = {{ topic = "orders", rate = "1/s", count = {} }}"#, hosts - 6);
        scenario(&format!("run.duration = \"1s\"\ntopic.orders = {{}}\n{producers}")).variants[0].run.network
    };
    assert_eq!(
        [TURMOIL_HOSTS_MAX, TURMOIL_HOSTS_MAX + 1].map(with_hosts),
        [Network::Turmoil, Network::Direct]
    );
}

#[test]
fn a_power_loss_takes_what_was_written_since_the_last_writeback_of_the_file() {
    let lost = [62, 75, 88, 101, 114, 125].map(|seconds| {
        let text = format!(
            r#"
run.duration = "{}s"
cluster = {{ brokers = 1, controllers = 1 }}
topic.orders = {{}}
producer.shop = {{ topic = "orders", rate = "10/s" }}
fault.power = {{ at = "{seconds}s", action = "power-loss", target = "broker 1" }}
"#,
            seconds + 1
        );
        artifact(&scenario(&text)).variants[0].figures.lost
    });
    assert!(
        lost.iter().all(|lost| *lost < 400) && (100..250).contains(&(lost.iter().sum::<u64>() / 6)),
        "{lost:?}"
    );
}

#[test]
fn a_lasting_load_above_the_speed_of_the_disk_waits_once_the_page_cache_is_full() {
    let p50 = |limit: &str| {
        let text = format!(
            r#"
run.duration = "200ms"
cluster = {{ brokers = 1, controllers = 1, profile = "cloud-3az", latency = "20us", disk.dirty-limit = "{limit}" }}
topic.orders = {{}}
producer.shop = {{ topic = "orders", rate = "1000/s", count = 4, value-size = "100kB" }}
"#
        );
        artifact(&scenario(&text)).variants[0].figures.latency.outside_faults.p50_ns
    };
    let (free, held) = (p50("1GiB"), p50("1MiB"));
    assert!(held > 5 * free, "{held} ns and {free} ns");
}
