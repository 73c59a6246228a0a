//! `rolling-restart`, `expand`, `drain`, and reassignments with a throttle or from Kafka's JSON.

use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_results::artifact::{ExpectationStatus, Operation, OperationEnd, Outcome};
use tribunal_results::gate::Gate;
use tribunal_results::{Word, format, headline};
use tribunal_scenario::draft::Draft;
use tribunal_scenario::{parse, parse_in};
use tribunal_sim::evidence::view::ClusterEventKind;

use super::{Ran, ran};

const SHORT_SESSIONS: &str = r#""broker.session.timeout.ms" = 1500, "broker.heartbeat.interval.ms" = 300, "min.insync.replicas" = 2, "offsets.topic.num.partitions" = 4"#;
const LOAD: &str = r#"
run.network = "direct"
topic.orders = { partitions = 6, replication = 3 }
producer.shop = { topic = "orders", rate = "10/s" }
consumer.billing = { topics = ["orders"], members = 1 }
"#;

fn in_cluster(seconds: u32, cluster: &str, faults: &str) -> Ran {
    ran(&[
        &format!("run.duration = '{seconds}s'\ncluster = {{ {cluster}, config = {{ {SHORT_SESSIONS} }} }}"),
        LOAD,
        faults,
    ])
}

impl Ran {
    fn operation(&self) -> &Operation {
        &self.variant().figures.impact.operations["op"]
    }

    /// The headline has this word, and these parts.
    #[track_caller]
    fn says(&self, word: Word, parts: &[&str]) -> String {
        let said = headline(&self.artifact);
        let text = format!("{} {} {}", said.sentence, said.cause, said.also).replace(format::THIN_SPACE, " ");
        assert_eq!(said.word, word, "{text}");
        parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in: {text}"));
        text
    }

    /// The replicas and the leaders of the scenario's partitions on each broker at the end.
    fn counts(&self, brokers: i32) -> Vec<(usize, usize)> {
        let all = || self.run.view.partitions.values();
        let count = |id: NodeId| {
            let leads = all().filter(|it| it.legitimate_leader().is_some_and(|(leader, _)| leader == id));
            (all().filter(|it| it.replicas.contains_key(&id)).count(), leads.count())
        };
        (1..=brokers).map(NodeId).map(count).collect()
    }
}

#[test]
fn a_rolling_restart_has_one_node_out_at_a_time_and_the_active_controller_last() {
    let ran = in_cluster(
        20,
        "mode = 'combined'",
        "fault.op = { at = '1s', action = 'rolling-restart', for = '1s' }",
    );
    ran.says(Word::Held, &["Rolling restart op took", "restarted 3 nodes", "Meanwhile, the produce p99"]);
    let sizes = ran.events().filter_map(|(_, event)| match event {
        Event::IsrChanged { isr, .. } | Event::LeaderElected { isr, .. } => Some(isr.len()),
        _ => None,
    });
    assert_eq!(sizes.min(), Some(2));
    let events = &ran.run.view.cluster_events;
    let last = events.iter().rfind(|it| it.what == ClusterEventKind::Stopped).expect("a stop");
    let is_election = |it: &&tribunal_sim::evidence::view::ClusterEvent| {
        matches!(
            it.what,
            ClusterEventKind::Event(Event::QuorumRoleChanged {
                role: tribunal_engine::event::QuorumRole::Leader,
                ..
            })
        )
    };
    assert_eq!(events.iter().find(is_election).and_then(|it| it.node), last.node);
    assert_eq!(ran.counts(3), [(6, 2); 3], "the preferred leaders lead again");
}

#[test]
fn a_rolling_restart_that_does_not_finish_has_no_check_mark() {
    let roll = "fault.op = { at = '4s', action = 'rolling-restart', target = ['broker 1', 'broker 2'] }";
    let stuck = in_cluster(
        12,
        "brokers = 3",
        &format!("{roll}\nfault.down = {{ at = '1s', action = 'crash', target = 'broker 3' }}"),
    );
    stuck.says(Word::Stuck, &["cannot go on after 0 of 2 nodes", "for broker 3 to rejoin the ISR of"]);
    assert!(stuck.run.view.cluster_events.iter().all(|it| it.what != ClusterEventKind::Stopped));
    in_cluster(5, "brokers = 3", roll)
        .says(Word::Undecided, &["of 2 nodes when the load ended", "Increase `duration`"]);
}

#[test]
fn an_expansion_spreads_replicas_and_leaders_and_no_earlier_fault_starts_its_brokers() {
    let faults = "fault.zone = { at = '1s', for = '1s', action = 'crash', target = 'rack a' }
        fault.op = { at = '8s', action = 'expand', brokers = 3, throttle = '1MB/s' }";
    let ran = in_cluster(12, "racks = ['a', 'b', 'c']", faults);
    assert_eq!(ran.hit(), ["broker 1", "controller 100"]);
    assert_eq!(ran.counts(6), [(3, 1); 6]);
    assert_eq!((ran.operation().steps, ran.operation().end), (9 + 6, OperationEnd::UnderLoad));
}

#[test]
fn a_drain_also_moves_internal_topics_and_says_if_they_do_not_fit() {
    let ran = in_cluster(4, "brokers = 4", "fault.op = { at = '1s', action = 'drain', target = 'broker 2' }");
    ran.says(Word::Held, &["Drain op took"]);
    assert_eq!(ran.counts(4), [(6, 2), (0, 0), (6, 2), (6, 2)]);
    assert!(ran.run.view.internal_leaders.values().all(|leader| leader.is_some_and(|id| id.0 != 2)));
    in_cluster(2, "brokers = 3", "fault.op = { at = '1s', action = 'drain', target = 'leader(orders/0)' }")
        .says(
            Word::Stuck,
            &["Drain op moved nothing: __consumer_offsets/0 needs 3 brokers, and it would leave 2"],
        );
}

/// One partition with an inflow of about 100 kB/s moves a replica at second 10.
fn throttled(seconds: u32, throttle: &str, more: &str) -> Ran {
    ran(&[&format!(
        "run = {{ duration = '{seconds}s', network = 'direct' }}
        cluster = {{ brokers = 4, config = {{ 'replica.fetch.max.bytes' = 50000 }} }}
        topic.orders.replicas = [[1, 2, 3]]
        producer.shop = {{ topic = 'orders', rate = '10/s', value-size = '10kB' }}
        fault.op = {{ at = '10s', action = 'reassign', partition = 'orders/0', replicas = [1, 2, 4], throttle = '{throttle}' }}
        {more}"
    )])
}

#[test]
fn a_throttle_that_the_replicas_in_sync_use_up_never_finishes_and_the_proposed_one_does() {
    let slow = throttled(40, "180kB/s", "expect = [{ that = 'duration(op) < 1h' }]");
    assert!(matches!(slow.operation().end, OperationEnd::AfterLoad(_)));
    assert_eq!(slow.artifact.expectations[0].status, ExpectationStatus::NotMet);
    assert_eq!(Gate::Any.judge(&slow.artifact).status, ExpectationStatus::NotMet);
    let parts =
        ["cannot finish under this load: its throttle of 180 kB/s", "of an inflow of", "later, without load"];
    let said = slow.says(Word::Unexpected, &parts);
    let proposed =
        said.split("A throttle of ").nth(1).and_then(|rest| rest.split(" would").next()).expect("a proposal");
    let quick = throttled(40, proposed, "");
    assert_eq!(quick.operation().end, OperationEnd::UnderLoad);
    quick.says(Word::Held, &["Reassignment op took"]);
}

#[test]
fn a_move_that_is_only_long_keeps_its_check_mark_but_decides_no_upper_bound() {
    let more = "expect = [{ that = 'duration(op) < 1h' }, { that = 'moved(op) > 1MB' }]
        producer.early = { topic = 'orders', rate = [{ from = '0s', rate = '1MB/s' }, { from = '8s', rate = '1/m' }], value-size = '20kB' }";
    let long = throttled(24, "450kB/s", more);
    long.says(Word::Held, &["had not finished when the load ended"]);
    let statuses: Vec<_> = long.artifact.expectations.iter().map(|it| it.status).collect();
    assert_eq!(statuses, [ExpectationStatus::Inconclusive, ExpectationStatus::Met]);
    throttled(12, "50kB/s", "").says(Word::Undecided, &["It is unknown whether reassignment op can finish"]);
}

#[test]
fn a_throttle_is_removed_when_its_reassignment_ends() {
    let back = "fault.back = { after = 'op.end + 1s', action = 'reassign', partition = 'orders/0', replicas = [1, 2, 3] }";
    let ran = throttled(30, "500kB/s", back);
    let operations = &ran.variant().figures.impact.operations;
    assert!(operations["op"].duration_ns > 2_000_000_000 && operations["back"].duration_ns < 1_000_000_000);
    let length = ran.run.replica_logs.values().map(|log| log.len() as u64).max().expect("a log");
    assert!((length / 4..length).contains(&operations["back"].moved_bytes.expect("bytes")));
}

#[test]
fn an_extrapolation_agrees_with_the_simulation_of_all_data() {
    for (cluster, fault, limit, seconds) in [
        (
            "brokers = 4",
            "action = 'drain', target = 'broker 1', throttle = '400kB/s'",
            "throttle of broker",
            45,
        ),
        (
            "brokers = 3",
            "action = 'expand', brokers = 1, throttle = '700kB/s'",
            "follower throttle of broker 4",
            45,
        ),
        ("brokers = 4, latency = '50ms'", "action = 'drain', target = 'broker 1'", "per round trip", 35),
    ] {
        let with = |data: &str, rate: &str| {
            ran(&[&format!(
                "run = {{ duration = '{seconds}s', network = 'direct' }}
                cluster = {{ {cluster} }}
                topic.orders = {{ partitions = 4, replication = 3{data} }}
                producer.shop = {{ topic = 'orders', rate = {rate}, value-size = '20kB', config.acks = '1' }}
                fault.op = {{ at = '22s', {fault} }}"
            )])
        };
        let full = with("", "[{ from = '0s', rate = '1600kB/s' }, { from = '10s', rate = '100kB/s' }]");
        let part = with(", data = '15MB'", "'100kB/s'");
        part.says(Word::Held, &["would take about", limit, "That is extrapolated"]);
        let (full, estimate) =
            (full.operation(), part.operation().extrapolated.as_ref().expect("an estimate"));
        assert_eq!(full.end, OperationEnd::UnderLoad, "{fault}");
        for (measured, computed) in
            [(Some(full.duration_ns), estimate.duration_ns), (full.moved_bytes, Some(estimate.moved_bytes))]
        {
            let ratio = computed.expect("a figure") as f64 / measured.expect("a figure") as f64;
            assert!((0.75..1.25).contains(&ratio), "{fault}: {computed:?} for {measured:?}");
        }
    }
}

#[test]
fn data_that_cannot_be_copied_under_the_load_has_no_check_mark_although_the_simulated_part_finishes() {
    let ran = ran(&["run.duration = '5s'
        cluster = { brokers = 4, data-per-broker = '2TB' }
        topic.orders.replicas = [[1, 2, 3]]
        producer.shop = { topic = 'orders', rate = '10/s', value-size = '10kB' }
        fault.op = { at = '1s', action = 'drain', target = 'broker 3', throttle = '200kB/s' }"]);
    assert_eq!(ran.operation().end, OperationEnd::UnderLoad);
    ran.says(Word::TooSlow, &["cannot finish under this load (extrapolated)"]);
    assert_ne!(headline(&ran.artifact).outcome, Outcome::Held);
}

/// Two partitions of 1 TB on brokers 1 to 3, and a fourth broker.
fn with_data(seconds: u32, more: &str) -> Ran {
    ran(&[
        &format!("run = {{ duration = '{seconds}s', network = 'direct' }}\ncluster.brokers = 4"),
        "topic.orders = { replicas = [[1, 2, 3], [1, 2, 3]], data = '2TB' }\nproducer.shop = { topic = 'orders', rate = '10/s' }",
        more,
    ])
}

const MOVE: &str = "fault.op = { at = '1s', action = 'reassign', partition = 'orders/0', replicas = [1, 2, 4], throttle = '50MB/s' }";

#[test]
fn reassignments_with_existing_data_share_a_throttle_unless_one_waits_for_the_other() {
    let hours = |trigger: &str| {
        let other = MOVE
            .replace("op = { at = '1s'", &format!("other = {{ {trigger}"))
            .replace("orders/0", "orders/1");
        let ran = with_data(5, &format!("{MOVE}\n{other}"));
        let all = ran.variant().figures.impact.operations.values();
        all.map(|it| it.time_under_load().expect("a duration") / 3_600_000_000_000).collect::<Vec<_>>()
    };
    assert_eq!(["at = '1s'", "at = '3s'", "after = 'op.end'"].map(hours), [[11, 11], [11, 11], [5, 5]]);
}

#[test]
fn a_slow_processor_limits_an_extrapolation() {
    with_data(3, &format!("{MOVE}\ncluster.cpu.per-kib = '100us'"))
        .says(Word::Held, &["limited by the processor of broker 4"]);
}

#[test]
fn an_extrapolation_is_undecided_beside_a_fault_that_lasts() {
    for (fault, why) in [
        (
            "action = 'slow-link', target = 'link(broker 1, broker 4)', latency = '50ms'",
            "lasts until the load ends",
        ),
        ("action = 'crash', target = 'broker 4'", "lasts until the load ends"),
        (
            "action = 'alter-config', target = 'all-brokers', config = { 'leader.replication.throttled.rate' = 5000000 }",
            "changes a throttle later",
        ),
    ] {
        let ran = with_data(
            5,
            &format!(
                "expect = [{{ that = 'duration(op) < 7h' }}]\n{MOVE}\nfault.other = {{ at = '3s', {fault} }}"
            ),
        );
        ran.says(Word::Undecided, &[why, "it would take about 5.5"]);
        assert!(
            ran.artifact.expectations.iter().all(|it| it.line == 0 || it.status != ExpectationStatus::Met)
        );
    }
}

#[test]
fn existing_data_has_no_check_mark_if_every_replica_loses_its_files() {
    let wipe = |target: &str| {
        let fault =
            format!("fault.wipe = {{ at = '1s', action = 'replace-disk', target = '{target}', for = '1s' }}");
        let archive =
            "topic.archive = { replicas = [[4]], data = '500GB' }\nexpect = [{ that = 'lost == 0' }]";
        with_data(4, &format!("{archive}\n{fault}"))
    };
    let is_met = |ran: &Ran| {
        ran.artifact.expectations.iter().any(|it| it.line > 0 && it.status == ExpectationStatus::Met)
    };
    let erased = wipe("broker 4");
    erased.says(Word::Undecided, &["Existing data may be lost", "archive/0", "500 GB"]);
    assert!(!is_met(&erased) && is_met(&wipe("broker 3")));
}

#[test]
fn a_rolling_restart_that_waits_for_existing_data_has_no_duration() {
    with_data(
        20,
        &format!(
            "cluster.config = {{ {SHORT_SESSIONS} }}
            topic.archive = {{ replicas = [[1, 4]], data = '500GB' }}
            fault.wipe = {{ at = '1s', action = 'replace-disk', target = 'broker 4', for = '3s' }}
            fault.op = {{ at = '6s', action = 'rolling-restart', target = 'broker 3' }}"
        ),
    )
    .says(Word::Undecided, &["waits for broker 4 to copy its existing data again"]);
}

#[test]
fn data_per_broker_needs_a_topic_without_data() {
    let text =
        "format = 1\nname = 't'\nrun.duration = '1s'\ncluster.data-per-broker = '2TB'\ntopic.t.data = '1GB'";
    let problem = parse("t", text).map(|_| ()).expect_err("it has no effect").render(false, 400);
    assert!(problem.contains("every topic has `data`"), "{problem}");
}

const WITH_A_FILE: &str = "format = 1\nname = 't'\nrun.duration = '2s'\ncluster.brokers = 4\ntopic.orders.replicas = [[1, 2], [2, 3]]
producer.shop = { topic = 'orders', rate = '5/s' }\nfault.op = { at = '1s', action = 'reassign', reassignment-json-file = 'plan.txt' }\n";
const CURRENT: &str = r#"Current partition replica assignment
{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2],"log_dirs":["any","any"]}]}

"#;
const PROPOSAL: &str = r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[4,2],"log_dirs":["any","any"]},
    {"topic":"orders","partition":1,"replicas":[3,4]}],"password":"hunter2"}"#;

fn read_with(bytes: &[u8]) -> Result<tribunal_scenario::Scenario, String> {
    let folder =
        std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("reassignment-{}", bytes.len()));
    std::fs::create_dir_all(&folder).expect("a directory");
    std::fs::write(folder.join("plan.txt"), bytes).expect("a file");
    parse_in(&folder, "t.toml", WITH_A_FILE).map(|(scenario, _)| scenario).map_err(|it| it.render(false, 400))
}

#[test]
fn kafkas_json_and_the_output_of_generate_give_the_proposal_and_replay_without_the_file() {
    let generated =
        format!("{CURRENT}Proposed partition reassignment configuration\n{PROPOSAL}\n").replace('\n', "\r\n");
    let of_powershell: Vec<u8> =
        format!("\u{feff}{generated}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let scenario = read_with(PROPOSAL.as_bytes()).expect("a scenario");
    assert!(!scenario.source.contains("hunter2"));
    for bytes in [generated.as_bytes(), &of_powershell] {
        assert_eq!(read_with(bytes).expect("a scenario").source, scenario.source);
    }
    let action =
        |text: &str| parse("t", text).expect("a scenario").0.variants[0].faults[0].injections.clone();
    assert_eq!(action(&Draft::of(&scenario, 0, "t").to_string()), action(&scenario.source));
    let ran = ran(&[scenario.source.trim_start_matches("format = 1\nname = 't'")]);
    assert_eq!(ran.counts(4).iter().map(|(replicas, _)| *replicas).collect::<Vec<_>>(), [0, 1, 1, 2]);
    let problem = read_with(CURRENT.as_bytes()).expect_err("no proposal");
    assert!(problem.contains("it has the current assignment and no proposed one"), "{problem}");
}
