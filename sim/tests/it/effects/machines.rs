//! Clocks and processors, disks of controllers, and consumers without a group.

use tribunal_engine::event::Event;
use tribunal_sim::evidence::view::ClusterEventKind;

use super::{ORDERS, Ran, millis, ran};

/// By how many milliseconds the timestamp of the first send from this second on is ahead of the true time.
fn clock_error(ran: &Ran, second: f64) -> i64 {
    let offset = |second: f64| {
        let send = ran.sends(second..6.0)[0];
        send.timestamp.0 - (ran.second(send.invoked) * 1000.0) as i64
    };
    offset(second) - offset(0.0)
}

#[test]
fn a_clock_that_jumps_gives_other_timestamps_until_the_fault_ends() {
    let ran = ran(&[
        ORDERS,
        r#"fault.f = { at = "2s", for = "2s", action = "clock-jump", target = "producer shop", by = "-5m" }"#,
    ]);
    assert!((clock_error(&ran, 3.0) + 300_000).abs() <= 2 && clock_error(&ran, 5.0).abs() <= 2);
    assert!(ran.latency(0.5..6.0).1 < millis(50));
}

#[test]
fn brokers_whose_clocks_jump_ahead_delete_records_early() {
    let log_start = |by: &str| {
        let ran = ran(&[
            &ORDERS.replace(r#""min.insync.replicas" = 2"#, r#""retention.ms" = 3600000"#),
            r#"cluster.config = { "log.retention.check.interval.ms" = 500, "log.initial.task.delay.ms" = 0 }"#,
            &format!(
                r#"fault.f = {{ at = "2s", for = "2s", action = "clock-jump", target = "all-brokers", by = "{by}" }}"#
            ),
        ]);
        ran.run.view.partitions.values().next().expect("one").log_start.0
    };
    assert!(log_start("2h") > 40 && log_start("30m") == 0);
}

#[test]
fn a_clock_that_drifts_gains_time_and_its_timers_fire_early() {
    let lingering = ORDERS.replace(r#""20/s""#, r#""50/s", config = { "linger.ms" = 300 }"#);
    let ran = ran(&[
        &lingering,
        r#"fault.f = { at = "2s", for = "2s", action = "clock-drift", target = "producer shop", by = "50%" }"#,
    ]);
    assert!((480..600).contains(&clock_error(&ran, 3.0)) && clock_error(&ran, 5.0).abs() <= 2);
    assert!(
        ran.latency(0.5..1.5).1 > millis(300)
            && (millis(200)..millis(220)).contains(&ran.latency(2.4..3.6).1)
    );
}

#[test]
fn a_slow_processor_makes_requests_wait() {
    let ran = ran(&[
        ORDERS,
        r#"fault.f = { at = "2s", for = "2s", action = "slow-cpu", target = "broker 1", factor = 1000 }"#,
    ]);
    let (before, during, after) = (ran.latency(0.5..1.9).1, ran.latency(2.2..3.5).0, ran.latency(5.0..6.0).1);
    assert!(during > before * 3 && during > after * 3, "{before:?}, {during:?}, {after:?}");
}

#[test]
fn a_controller_whose_disk_fails_exits_and_another_takes_over() {
    let ran = ran(&[
        &ORDERS.replace("6s", "12s"),
        r#"fault.f = { at = "1s", for = "8s", action = "fsync-error", target = "disk(controller)" }"#,
        r#"fault.write = { at = "2s", action = "alter-config", target = "topic orders", config = { "retention.ms" = 100000 } }"#,
    ]);
    let cluster_events = ran.run.view.cluster_events.iter();
    let exits = cluster_events.filter(|one| one.what == ClusterEventKind::DiskFailed);
    let exits: Vec<_> = exits.map(|one| format!("controller {}", one.node.expect("a node").0)).collect();
    assert_eq!(exits, ran.hit());
    assert!(ran.events().any(|(_, event)| matches!(event, Event::QuorumRoleChanged { .. })));
    assert!(ran.second(ran.run.faults[1].ended.expect("it ended")) < 9.0);
}

#[test]
fn no_leader_is_elected_while_the_disks_of_all_controllers_stall() {
    let ran = ran(&[
        &ORDERS.replace("6s", "30s"),
        r#"fault.f = { at = "1s", for = "19s", action = "disk-stall", target = "disk(all-controllers)" }"#,
        r#"fault.kill = { at = "2s", action = "crash", target = "broker 1" }"#,
    ]);
    assert!(ran.longest_outage() > 18.0, "{}", ran.longest_outage());
}

#[test]
fn a_consumer_without_a_group_keeps_its_position_over_a_pause_and_not_over_a_restart() {
    for (action, reads_again) in [("pause", false), ("crash", true), ("power-loss", true), ("restart", true)]
    {
        let ran = ran(&[
            ORDERS,
            r#"consumer.audit = { topics = ["orders"], config = { "auto.offset.reset" = "earliest" } }"#,
            &format!(
                r#"fault.f = {{ at = "2s", for = "2s", action = "{action}", target = "consumer audit" }}"#
            ),
        ]);
        let reads = || ran.run.history.readers.iter().flat_map(|reader| &reader.reads);
        assert!(!reads().any(|read| (2.6..4.0).contains(&ran.second(read.at))), "{action}");
        assert!(reads().any(|read| ran.second(read.at) > 5.0), "{action}");
        assert_eq!(
            reads().filter(|read| read.offset.0 == 1).count(),
            1 + usize::from(reads_again),
            "{action}"
        );
    }
}
