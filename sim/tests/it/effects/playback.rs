//! What the step player and the grid of faults get from a run.

use tribunal_results::artifact::{BrokerState, Playback, PlaybackStep};

use super::{ORDERS, Ran, ran};

const GROUP: &str = r#"consumer.billing = { topics = ["orders"], members = 2, commit = "auto", config = { "auto.offset.reset" = "earliest", "session.timeout.ms" = 6000, "heartbeat.interval.ms" = 1000 } }"#;

fn playback(ran: &Ran) -> (&Playback, &[PlaybackStep]) {
    let playback = &ran.variant().exhibit.as_ref().expect("a run is shown").playback;
    assert!(playback.steps.is_sorted_by_key(|step| step.at_ns));
    (playback, &playback.steps[playback.opens_at as usize..])
}

/// The brokers that have a record which is marked as lost.
fn holders(step: &PlaybackStep) -> Vec<i32> {
    let holding =
        step.replicas.iter().filter(|replica| replica.records.iter().flatten().any(|record| record.lost));
    holding.map(|replica| replica.broker).collect()
}

#[test]
fn the_player_opens_just_before_a_loss_and_follows_the_record() {
    for acks in ["0", "1"] {
        let ran = ran(&[
            &ORDERS
                .replace("6s", "16s")
                .replace("20/s", "400/s")
                .replace("rate =", &format!("config = {{ acks = \"{acks}\", \"linger.ms\" = 0 }}, rate =")),
            r#"cluster.latency = "0.5ms..4ms""#,
            r#"fault.f = { when = "time >= 1s and unreplicated(orders/0) >= 3", for = "12s", action = "crash", target = "broker 1" }"#,
        ]);
        let (_, steps) = playback(&ran);
        let (first, last) = (&steps[0], &steps[steps.len() - 1]);
        assert_eq!((first.leader, first.isr.as_slice()), (Some(1), &[1, 2, 3][..]));
        assert!(
            holders(first).contains(&1) && last.leader.is_some_and(|next| !holders(first).contains(&next)),
            "{first:?}"
        );
        assert!(first.replicas[0].high_watermark < Some(first.replicas[0].log_end));
        assert_eq!(
            (steps[1].replicas[0].state, steps[1].replicas[0].high_watermark),
            (BrokerState::Down, None)
        );
        assert!(last.leader != Some(1) && last.epoch > first.epoch && holders(last).is_empty(), "{last:?}");
        let (_, partition) = ran.run.view.partitions.iter().next().expect("a partition");
        let ends: Vec<u64> = partition.replicas.values().map(|replica| replica.end().0 as u64).collect();
        assert_eq!(last.replicas.iter().map(|replica| replica.log_end).collect::<Vec<_>>(), ends);
    }
}

fn with_group(action: &str) -> Ran {
    let fault = format!(
        r#"fault.f = {{ at = "2s", for = "9s", action = "{action}", target = "any(consumer billing)" }}"#
    );
    ran(&[
        &ORDERS
            .replace("6s", "20s")
            .replace("[[1, 2, 3]]", "[[1, 2, 3], [2, 3, 1]]")
            .replace("rate =", "keys = 10, rate ="),
        GROUP,
        &fault,
    ])
}

#[test]
fn it_opens_when_a_duplicate_is_first_processed() {
    for (action, state) in [("crash", "down"), ("pause", "paused")] {
        let ran = with_group(action);
        let (playback, steps) = playback(&ran);
        assert!(
            playback.group == "billing" && steps[0].caption.ends_with("for the first time."),
            "{:?}",
            steps[0]
        );
        let again = steps.iter().find(|step| step.caption.contains(" again")).expect("the second time");
        let mut members: Vec<_> =
            again.members.iter().map(|one| (one.state == "running", one.partitions.len())).collect();
        members.sort_unstable();
        assert!(
            !members[0].0 && members[1] == (true, 2) && again.members.iter().any(|one| one.state == state),
            "{again:?}"
        );
    }
}

#[test]
fn it_shows_an_eager_rebalance_take_all_partitions_and_give_them_back() {
    let ran = with_group("restart");
    let (_, steps) = playback(&ran);
    assert!(steps[0].caption.starts_with("Just before the rebalance"), "{:?}", steps[0]);
    let without_owner = steps.iter().position(|step| step.unowned.len() == 2).expect("a step without owners");
    assert!(steps[without_owner + 1].unowned.is_empty());
}

#[test]
fn each_outage_counts_for_the_fault_that_caused_it() {
    let ran = ran(&[
        &ORDERS.replace("6s", "40s"),
        r#"fault.bystander = { at = "1s", for = "35s", action = "slow-cpu", target = "broker 3", factor = 2 }"#,
        r#"fault.short = { at = "2s", for = "3s", action = "pause", target = "broker 1" }"#,
        r#"fault.long = { at = "15s", for = "15s", action = "crash", target = "broker 1" }"#,
    ]);
    let figures = &ran.variant().figures;
    let of =
        |fault: &str| figures.outage_by_fault.iter().find(|one| one.fault == fault).map(|one| one.longest_ns);
    let longest = figures.longest_outage.as_ref().map(|outage| outage.end_ns - outage.start_ns);
    assert_eq!((of("bystander"), of("long"), of("")), (Some(0), longest, None));
    assert!(
        of("short").is_some_and(|nanos| (2_800_000_000..3_200_000_000).contains(&nanos)),
        "{:?}",
        of("short")
    );
}
