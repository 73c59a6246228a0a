//! Questions of operators. The first line of each file in `sim/tests/answers` has the right answer.

use std::path::Path;

use crate::command::{folder, tribunal};

/// What the command printed, in one line and with plain spaces.
struct Answer {
    /// The first paragraph.
    headline: String,
    all: String,
    exit: Option<i32>,
}

fn answer(name: &str, flags: &str) -> Answer {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/answers/{name}.toml"));
    let folder = folder(&format!("answer-{name}-{}", flags.replace(' ', "")));
    for needed in [file.clone(), file.with_file_name("connector-has-failed.toml")] {
        std::fs::copy(&needed, folder.join(needed.file_name().expect("a file"))).expect("it is copied");
    }
    let output = tribunal(&folder, &format!("run {name}.toml --no-report {flags}"));
    let text = String::from_utf8(output.stdout).expect("text");
    let plain = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    Answer {
        headline: plain(text.split("\n\n").next().unwrap_or_default()),
        all: plain(&text),
        exit: output.status.code(),
    }
}

fn verdict(name: &str) -> Answer {
    answer(name, "--no-advice --seed 1")
}

impl Answer {
    #[track_caller]
    fn says(&self, start: &str, parts: &[&str]) -> &Answer {
        assert!(self.headline.starts_with(start), "{}", self.all);
        parts
            .iter()
            .for_each(|part| assert!(self.headline.contains(part), "no `{part}` in: {}", self.headline));
        self
    }

    #[track_caller]
    fn shows(&self, parts: &[&str]) -> &Answer {
        parts.iter().for_each(|part| assert!(self.all.contains(part), "no `{part}` in: {}", self.all));
        self
    }

    #[track_caller]
    fn lacks(&self, part: &str) -> &Answer {
        assert!(!self.all.contains(part), "`{part}` in: {}", self.all);
        self
    }

    #[track_caller]
    fn exits_with(&self, code: i32) {
        assert_eq!(self.exit, Some(code), "{}", self.all);
    }
}

#[test]
fn a_connector_that_failed_for_good_fails_the_command() {
    answer("connector-has-failed", "")
        .says(
            "✖ FAILED: Connector capture failed for good",
            &["MESSAGE_TOO_LARGE", "max.message.bytes", "256 of 412 changes"],
        )
        .shows(&["set max.message.bytes=1048588"])
        .exits_with(1);
}

#[test]
fn advice_against_skipped_changes_neither_drops_them_nor_stops_the_connector() {
    answer("advice-misses-the-cause", "")
        .says("○ ALLOWED: 256 changes were lost", &["errors.tolerance=all"])
        .shows(&["Fix for lost changes: set max.message.bytes=1048588", "(2 changes tried)"])
        .exits_with(0);
}

#[test]
fn retention_of_old_timestamps_is_allowed_and_has_a_fix() {
    answer("old-timestamps", "")
        .says("○ ALLOWED", &["message.timestamp.type=CreateTime", "timestamp"])
        .shows(&["set message.timestamp.type=LogAppendTime"])
        .exits_with(0);
}

#[test]
fn a_mirror_that_falls_behind_decides_between_variants() {
    verdict("mirror-falls-behind")
        .says("✔ ANSWER: Use buffers=large", &["buffers=default fell"])
        .exits_with(0);
}

#[test]
fn a_mirror_that_cannot_keep_up_is_named_with_its_socket_buffers() {
    let parts = [
        "Mirror copy does not keep up",
        "consumer.receive.buffer.bytes=65536",
        "socket.send.buffer.bytes",
        "RPO grows",
    ];
    verdict("mirror-cannot-keep-up").says("○ ALLOWED: Site east was lost", &parts).exits_with(0);
}

#[test]
fn aborted_records_in_the_other_site_decide_between_variants() {
    verdict("mirror-copies-aborted-records")
        .says("✔ ANSWER: Use isolation=read_committed", &[])
        .exits_with(0);
}

#[test]
fn a_site_that_returns_has_its_rpo_and_rto_and_its_copies() {
    let parts = ["(RPO", "(RTO)", "west has a copy of 789 records that east lost"];
    verdict("site-returns").says("○ ALLOWED", &parts).lacks("skipped none").exits_with(0);
}

#[test]
fn a_fail_back_has_rpo_rto_and_repeats_in_both_directions() {
    let parts = [
        "another site (RPO 0)",
        "failed over to west worked again after 16.0 s (RTO)",
        "In west, billing repeated 80 records and skipped none",
        "failed back (fault return), east lacked",
        "In east, billing repeated",
        "east lacks 789 records of orders that west has",
    ];
    verdict("fail-back")
        .says("○ ALLOWED: 789 acknowledged records were lost", &parts)
        .lacks("A failover skips nothing”")
        .exits_with(0);
}

#[test]
fn final_results_wait_for_input() {
    verdict("quiet-input").says("✔ HELD", &["waited up to 63.", "stream time stands still"]).exits_with(0);
}

#[test]
fn an_inner_join_says_how_many_records_it_dropped() {
    let start = "○ ALLOWED: Stream enrich dropped 339 records (4";
    verdict("join-finds-no-partner").says(start, &["no row in the table"]).exits_with(0);
}

#[test]
fn added_partitions_move_keys() {
    verdict("added-partitions-move-keys")
        .says("○ ALLOWED", &["other partitions", "order of a key"])
        .exits_with(0);
}

#[test]
fn events_are_not_recommended_and_each_has_its_cost() {
    verdict("events-are-not-choices")
        .says(
            "✔ HELD",
            &[
                "event=zone lost nothing and stopped clients for up to 30.0 s",
                "event=upgrade lost",
                "event=expand lost",
            ],
        )
        .shows(&["Records Longest stop Recovered after What to change", "△ 30.0 s 46.2 s request.timeout.ms"])
        .lacks("Use event")
        .exits_with(0);
}

#[test]
fn a_full_buffer_blocks_send() {
    let parts = ["buffer.memory", "send() blocked", "healthy partitions", "3 of 3 partitions"];
    verdict("full-buffer-blocks-send").says("○ UNAVAILABLE", &parts).exits_with(0);
}

#[test]
fn a_group_that_is_stuck_for_good_leads() {
    let start = "○ STUCK: Group billing is stuck for good and repeats the same records";
    verdict("group-stuck-for-ever").says(start, &["max.poll.interval.ms=30000"]).exits_with(0);
}

#[test]
fn a_reassignment_is_not_blamed_for_the_outage_of_another() {
    let parts = [
        "a/0 was unavailable for writes for 6.5",
        "after fault move-a",
        "leader.replication.throttled.rate=200000",
    ];
    verdict("outage-of-another-reassignment")
        .says("✔ HELD", &parts)
        .shows(&["△ 0 lost, 6.53 s ✔ 0 lost"])
        .exits_with(0);
}

#[test]
fn what_retention_deletes_while_its_consumer_is_down_counts_for_that_fault() {
    let said = verdict("retention-loss-has-no-fault");
    said.says("○ ALLOWED", &["retention.ms=60000"])
        .shows(&["outage Guarantees ▲ 2939 lost, 2939 skipped"])
        .lacks("Outside faults")
        .exits_with(0);
}

#[test]
fn the_only_replica_is_the_cause_and_not_its_controller() {
    let said = verdict("single-broker-blames-controllers");
    said.says("○ UNAVAILABLE", &["replication.factor=1"]).lacks("controllers was down").exits_with(0);
}

#[test]
fn a_reassignment_has_its_duration_and_its_bytes_in_the_headline() {
    let parts =
        ["Reassignment move took 66.", "and moved 29.", "later, without load", "Replicas in sync count"];
    verdict("reassignment-duration")
        .says("○ TOO SLOW", &parts)
        .shows(&["0 lost", "duration under load"])
        .exits_with(0);
}

#[test]
fn a_throttle_below_the_inflow_has_no_check_mark() {
    let parts = ["cannot finish under this load", "throttled.rate=50000", "below the inflow", "would finish"];
    verdict("throttle-below-inflow").says("○ TOO SLOW", &parts).exits_with(0);
}

#[test]
fn a_delivery_timeout_that_cannot_be_met_is_named() {
    answer("timeout-too-short", "--no-advice --seed 11")
        .says("○ STUCK", &["delivery.timeout.ms=2000"])
        .lacks("broken")
        .exits_with(0);
}

#[test]
fn a_lost_zone_has_its_extent() {
    let extent = "12 of 12 partitions stopped for up to 30.0 s, group billing for 46.1 s.";
    verdict("zone-names-one-partition").says("✔ HELD", &[extent]).exits_with(0);
}

#[test]
#[ignore = "it repeats a long run for each change"]
fn advice_lists_what_gets_worse() {
    answer("advice-hides-its-cost", "")
        .shows(&["set session.timeout.ms=10000", "group billing repeats 4721 records instead of 86"]);
}

#[test]
fn a_gate_fails_what_it_names_and_nothing_else() {
    for (name, exits) in [
        ("join-finds-no-partner", [1, 0, 1]),
        ("full-buffer-blocks-send", [0, 1, 1]),
        ("quiet-input", [0, 0, 0]),
    ] {
        for (gate, exit) in ["loss", "outage", "any"].into_iter().zip(exits) {
            answer(name, &format!("--no-advice --fail-on {gate}")).exits_with(exit);
        }
    }
}

#[test]
fn a_comparison_fails_only_if_something_got_worse() {
    let folder = folder("worse");
    let run = |name: &str, flags: &str| {
        crate::command::done(&folder, &format!("run acks --no-advice --out {name} {flags}"))
    };
    run("safe", "--variant acks=all --seeds 1..3");
    run("again", "--variant acks=all --seeds 4..6");
    run("risky", "--variant acks=1 --seeds 1..3");
    let compare = |before: &str, after: &str, flag: &str| {
        let output = tribunal(&folder, &format!("compare {before}/run.json {after}/run.json {flag}"));
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (exit, text) = compare("safe", "risky", "--fail-on worse");
    assert!(exit == Some(1) && text.contains("records lost, skipped or dropped"), "{text}");
    for (before, after, flag) in
        [("safe", "again", "--fail-on worse"), ("safe", "safe", "--fail-on worse"), ("safe", "risky", "")]
    {
        let (exit, text) = compare(before, after, flag);
        assert_eq!(exit, Some(0), "{text}");
    }
}

#[test]
fn a_change_of_settings_is_an_outage_until_it_is_undone() {
    answer("setting-is-undone", "--no-advice --fail-on outage")
        .says("○ UNAVAILABLE: Connector capture stopped for 1", &["before fault lower had ended"])
        .exits_with(1);
}

#[test]
fn a_latency_is_not_blamed_on_one_of_two_faults_that_overlap() {
    answer("overlapping-faults", "--no-advice")
        .says("○ UNAVAILABLE", &["fault power"])
        .lacks("During fault gc");
}

#[test]
fn a_group_stops_if_one_of_its_partitions_does() {
    verdict("one-partition-of-a-group-stops")
        .says("○ UNAVAILABLE: Group billing stopped for 2", &["before fault cut had ended"]);
}

#[test]
fn librdkafka_fails_a_batch_that_is_too_large() {
    answer("librdkafka-does-not-split", "")
        .says("○ UNAVAILABLE", &["MESSAGE_TOO_LARGE", "clients of librdkafka"])
        .shows(&["set batch.size=16384"])
        .exits_with(4);
}

#[test]
fn a_slot_that_exceeds_its_limit_loses_changes_and_fails_the_connector() {
    answer("slot-exceeds-its-limit", "")
        .says("○ ALLOWED", &["max_slot_wal_keep_size=400kB", "failed for good", "missing or invalidated"])
        .shows(&["8486 lost", "most WAL held 410 kB", "set max_slot_wal_keep_size=-1"])
        .lacks("No fix found")
        .lacks("broken")
        .exits_with(1);
}

#[test]
fn a_dropped_slot_loses_changes_despite_a_new_snapshot() {
    verdict("slot-is-dropped")
        .says("○ ALLOWED", &["fault failover"])
        .lacks("failed for good")
        .lacks("broken")
        .exits_with(0);
}
