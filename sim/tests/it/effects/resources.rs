//! Cores, codecs, pauses and bandwidth, and what the result says about them.

use tribunal_results::resources::{Resource, of_busiest_broker};
use tribunal_results::{Word, headline};

use super::{Ran, millis, ran};

const ALONE: &str = "run = { duration = '1s', network = 'direct' }\ncluster.brokers = 1\ntopic.t = { partitions = 1, replication = 1 }";

/// Eight clients that send each record in its own request.
fn requests(per_second: u32) -> String {
    let each = per_second / 8;
    format!(
        "producer.p = {{ topic = 't', count = 8, rate = '{each}/s', config = {{ acks = '1', 'batch.size' = 1, 'linger.ms' = 0 }} }}"
    )
}

impl Ran {
    /// Of the busiest broker outside faults, in percent.
    fn usual(&self, resource: Resource) -> u32 {
        of_busiest_broker(&self.variant().figures.resources.outside_faults, resource).expect("a broker")
            / 10_000
    }

    #[track_caller]
    fn is_too_slow_for(&self, cause: &str) {
        let headline = headline(&self.artifact);
        assert!(
            headline.word == Word::TooSlow
                && format!("{} {}", headline.sentence, headline.cause).contains(cause),
            "{headline:?}"
        );
    }
}

#[test]
fn one_core_is_the_bottleneck_of_a_load_that_four_carry() {
    let one = ran(&[ALONE, &requests(2_000), "cluster.cpu.per-request = '1ms'"]);
    one.is_too_slow_for("The bottleneck was the processor of broker 1");
    let four = ran(&[ALONE, &requests(2_000), "cluster.cpu = { per-request = '1ms', cores = 4 }"]);
    assert_eq!(headline(&four.artifact).word, Word::Held);
    assert!((45..=56).contains(&four.usual(Resource::Processor)), "{}", four.usual(Resource::Processor));
    // More cores make no request faster.
    assert!(four.latency(0.2..0.9).0 >= millis(1));
}

#[test]
fn more_cores_do_not_help_one_connection() {
    let producer = "producer.p = { topic = 't', rate = '2000/s', config = { acks = '1', 'batch.size' = 1, 'linger.ms' = 0 } }";
    ran(&[ALONE, producer, "cluster.cpu = { per-request = '1ms', cores = 8 }"])
        .is_too_slow_for("Each connection carries one request at a time");
}

#[test]
fn a_network_limits_what_a_broker_receives() {
    let producer =
        "producer.p = { topic = 't', count = 4, rate = '1MB/s', value-size = '10kB', config.acks = '1' }";
    let carried = ran(&[ALONE, producer, "cluster.bandwidth = '16MB/s'"]);
    assert!((21..=29).contains(&carried.usual(Resource::Network)), "{}", carried.usual(Resource::Network));
    ran(&[ALONE, producer, "cluster.bandwidth = '2MB/s'"])
        .is_too_slow_for("The bottleneck was the network of broker 1");
}

#[test]
fn a_disk_that_only_the_page_cache_hides_gets_no_check_mark() {
    let producer = "producer.p = { topic = 't', rate = '4MB/s', value-size = '10kB' }";
    ran(&[ALONE, producer, "cluster.disk.bandwidth = '2MB/s'"])
        .is_too_slow_for("The disk of broker 1 does not keep up");
    assert_eq!(
        headline(&ran(&[ALONE, producer, "cluster.disk.bandwidth = '8MB/s'"]).artifact).word,
        Word::Held
    );
}

#[test]
fn gzip_makes_the_producer_the_bottleneck_and_lz4_is_faster() {
    let with = |codec: &str| {
        let producer = format!(
            "producer.p = {{ topic = 't', rate = 'unlimited', value-size = '10kB', compresses-to = '30%', \
             config = {{ 'compression.type' = '{codec}', 'buffer.memory' = 500000, 'batch.size' = 65536 }} }}"
        );
        ran(&[&ALONE.replace("1s", "300ms"), &producer])
    };
    let (gzip, lz4) = (with("gzip"), with("lz4"));
    let rate = |ran: &Ran| ran.variant().unlimited_throughput().unwrap().bytes_per_second;
    assert!(rate(&gzip) < 40_000_000 && rate(&lz4) > 2 * rate(&gzip), "{} {}", rate(&gzip), rate(&lz4));
    assert!(gzip.variant().bottleneck().unwrap().contains("the processor of producer p"));
}

#[test]
fn only_the_leader_pays_for_recompression() {
    let topic =
        "run.duration = '1s'\ntopic.t = { replicas = [[2, 1, 3]], config.'compression.type' = 'gzip' }";
    let ran = ran(&[
        topic,
        "producer.p = { topic = 't', rate = '5MB/s', value-size = '10kB', compresses-to = '30%' }",
    ]);
    let shares = ran
        .variant()
        .figures
        .resources
        .outside_faults
        .iter()
        .map(|it| it.share(Resource::Processor) / 10_000);
    assert!(
        matches!(shares.collect::<Vec<_>>()[..], [..5, 12..25, ..5]),
        "{:?}",
        ran.variant().figures.resources
    );
}

#[test]
fn a_fault_has_its_own_figures_for_each_broker() {
    let ran = ran(&[
        "run = { duration = '8s', network = 'direct' }\ncluster.cpu.per-request = '500us'\ncluster.brokers = 2",
        "topic.t = { partitions = 2, replication = 2 }",
        &requests(400),
        "fault.slow = { at = '4s', for = '3s', action = 'slow-cpu', target = 'broker 2', factor = 2 }",
    ]);
    let resources = &ran.variant().figures.resources;
    let [usual, slowed] = [&resources.outside_faults, &resources.faults["slow"]]
        .map(|all| [0, 1].map(|broker| f64::from(all[broker].share(Resource::Processor))));
    assert!(
        (0.8..1.2).contains(&(slowed[0] / usual[0])) && (1.5..2.1).contains(&(slowed[1] / usual[1])),
        "{resources:?}"
    );
}

#[test]
fn pauses_lengthen_the_tail_and_leave_the_median() {
    let load = [&ALONE.replace("1s", "4s")[..], &requests(400)].join("\n");
    let [calm, paused] = ["", "cluster.cpu = { pause = '50ms', pause-every = '900ms' }"]
        .map(|cpu| ran(&[&load, cpu]).variant().figures.latency.all);
    assert!(
        calm.p99_ns < 3_000_000 && (30_000_000..52_000_000).contains(&paused.p99_ns),
        "{calm:?} {paused:?}"
    );
    assert!(paused.p50_ns < calm.p50_ns * 12 / 10);
}

#[test]
fn a_bound_on_the_use_of_a_resource_is_judged() {
    let expect = "expect = [{ that = 'processor-use < 30%' }, { that = 'processor-use < 70% outside faults' }, { that = 'disk-use < 50%' }]";
    let ran = ran(&[expect, ALONE, &requests(480), "cluster.cpu.per-request = '1ms'"]);
    let met = ran.artifact.expectations.iter().filter(|it| it.line > 0);
    let met: Vec<bool> =
        met.map(|it| it.status == tribunal_results::artifact::ExpectationStatus::Met).collect();
    assert_eq!(met, [false, true, true]);
}

#[test]
fn clients_can_be_far_from_brokers_that_are_close() {
    let ran = ran(&[super::ORDERS, "cluster.client-latency = '20ms'"]);
    let (least, most) = ran.latency(1.0..5.0);
    assert!(least >= millis(40) && most < millis(52), "{least:?} {most:?}");
}

#[test]
fn an_overload_counts_although_the_run_is_too_short_for_a_second_of_backlog() {
    let short = ALONE.replace("1s", "400ms");
    ran(&[&short, &requests(1_600), "cluster.cpu.per-request = '1ms'"])
        .is_too_slow_for("the processor of broker 1");
}

#[test]
fn followers_that_fall_behind_take_the_check_mark_before_they_leave_the_isr() {
    let with = |rate: &str| {
        ran(&[&format!(
            "run = {{ duration = '5s', network = 'direct' }}
            cluster = {{ racks = ['a', 'b', 'c'], latency-between-racks = '20ms', client-latency = '200us' }}
            topic.t = {{ partitions = 1, replication = 3 }}
            producer.p = {{ topic = 't', rate = '{rate}', value-size = '10kB', config.acks = '1' }}"
        )])
    };
    with("3MB/s").is_too_slow_for("Followers fell behind");
    assert_eq!(headline(&with("500kB/s").artifact).word, Word::Held);
}

#[test]
fn a_disk_is_judged_at_the_rate_that_lasts_and_also_while_a_broker_is_down() {
    let with = |rate: &str, fault: &str| {
        ran(&[
            "run = { duration = '12s', network = 'direct' }\ncluster.disk.bandwidth = '200kB/s'",
            "topic.t = { partitions = 3, replication = 3, config = { 'min.insync.replicas' = 2 } }",
            &format!("producer.p = {{ topic = 't', value-size = '5kB', rate = {rate} }}\n{fault}"),
        ])
    };
    let steps = |first, last| {
        format!("[{{ from = '0s', rate = '{first}kB/s' }}, {{ from = '7s', rate = '{last}kB/s' }}]")
    };
    with(&steps(10, 300), "").is_too_slow_for("does not keep up with the load");
    with("'300kB/s'", "fault.down = { at = '0s', action = 'restart', target = 'broker 3', for = '11s' }")
        .is_too_slow_for("The disk of broker");
    assert_eq!(
        headline(&with(&steps(400, 50), "").artifact).word,
        Word::Held,
        "the page cache takes a burst"
    );
}
