//! Latency, outages, recovery and losses of small runs made by hand.

use tribunal_engine::epoch::PartitionEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::Event;
use tribunal_engine::offset::Offset;
use tribunal_scenario::expr::{Facts, MaxOf, Metric, Quantity, Value, Window};

use super::*;
use crate::checker::sample::Sample;
use crate::checker::transaction::sample::TransactionSample;
use crate::evidence::history::{SendFailure, SendOutcome, TransactionEnd};
use crate::evidence::view::ClusterEventKind;
use crate::sample::{FAULT, finding, millis, orders, outcome, scenario, with_finding};

fn measured(run: &RunOutcome) -> Measured {
    measure(&scenario("").variants[0], run)
}

fn value(run: &RunOutcome, quantity: &Quantity, window: Option<&Window>) -> Option<Value> {
    let measured = measured(run);
    RunFacts { run, measured: &measured }.value(quantity, window)
}

#[test]
fn a_send_that_a_fault_overlaps_is_not_outside_faults() {
    let latency = measured(&outcome(1)).latency;
    assert_eq!(latency.outside_faults.max(), Some(Duration::from_millis(5)));
    assert_eq!(latency.during_faults.max(), Some(Duration::from_millis(6_201)));
    assert_eq!(latency.all.samples(), latency.outside_faults.samples() + latency.during_faults.samples());
}

#[test]
fn a_send_wanted_after_the_cluster_recovered_is_outside_faults() {
    let mut run = outcome(1);
    // Every replica is in sync again at 24 s.
    run.history.sends[0][240].completed =
        Some(run.history.sends[0][240].intended.after(Duration::from_secs(3)));
    assert_eq!(measured(&run).latency.outside_faults.max(), Some(Duration::from_secs(3)));
}

#[test]
fn latency_of_the_client_thread_counts_from_the_call() {
    let mut run = outcome(1);
    for send in &mut run.history.sends[0] {
        send.invoked = send.completed.expect("acknowledged");
    }
    let latency = measured(&run).latency;
    assert_eq!(latency.client_thread.max(), Some(Duration::ZERO));
    assert_eq!(latency.all.max(), Some(Duration::from_millis(6_201)));
}

#[test]
fn the_outage_lasts_from_the_first_send_that_waited_to_the_next_acknowledgement() {
    let measured = measured(&outcome(1));
    let (partition, span) = measured.longest_outage().expect("an outage");
    assert_eq!(*partition, orders());
    assert_eq!(span, Span { start: millis(10_999), end: millis(17_200) });
    assert_eq!(measured.clients["shop-0"].longest, Some(span));
}

#[test]
fn what_a_client_keeps_back_is_no_outage() {
    let calm = || {
        let mut run = outcome(1);
        run.history.sends[0].truncate(100);
        run
    };
    let longest = |plan: &Plan, run: &RunOutcome| {
        measure(plan, run).longest_outage().map(|(_, span)| span.length()).unwrap_or_default()
    };
    let plan = scenario("").variants[0].clone();
    assert!(longest(&plan, &calm()) < Duration::from_secs(1));
    // Each record waits for its turn for 5 s, and is acknowledged 5 ms after the client was called.
    let mut run = calm();
    for send in &mut run.history.sends[0] {
        let (called, answered) = (send.invoked.after(Duration::from_secs(5)), send.completed);
        (send.invoked, send.completed) = (called, answered.map(|at| at.after(Duration::from_secs(5))));
    }
    assert!(longest(&plan, &run) < Duration::from_secs(1), "{:?}", longest(&plan, &run));
    // Fifty records at a time linger for others.
    let mut run = calm();
    for batch in run.history.sends[0].chunks_mut(50) {
        let full = batch.last().and_then(|last| last.completed);
        batch.iter_mut().for_each(|send| send.completed = full);
    }
    let mut plan = plan;
    assert!(longest(&plan, &run) > Duration::from_secs(1));
    plan.producers[0].config.linger = Duration::from_secs(20);
    assert!(longest(&plan, &run) < Duration::from_secs(1), "{:?}", longest(&plan, &run));
}

#[test]
fn transactions_are_counted_by_their_end_and_those_that_timed_out_name_the_timeout() {
    let mut sample = TransactionSample::new();
    sample.transaction(1, TransactionEnd::Committed);
    sample.transaction(1, TransactionEnd::Aborted(None));
    sample.transaction(1, TransactionEnd::Aborted(Some("PRODUCER_FENCED".to_owned())));
    sample.transaction(1, TransactionEnd::Unknown);
    let mut run = sample.sample.outcome();
    let late = run.history.transactions.last_mut().expect("four of them");
    late.asked = Some(late.began.after(Duration::from_secs(60)));
    let counts = measure(&sample.sample.plan, &run).transactions;
    assert_eq!((counts.committed, counts.aborted, counts.failures()), (1, 1, 2));
    let reasons: Vec<&str> = counts.failed.keys().map(String::as_str).collect();
    assert_eq!(reasons, ["PRODUCER_FENCED", "they took longer than transaction.timeout.ms=60000"]);
}

#[test]
fn the_setting_that_decides_how_long_an_outage_lasts_is_proved_by_what_happened() {
    let mut plan = scenario("").variants[0].clone();
    let mut run = outcome(1);
    let setting = |plan: &Plan, run: &RunOutcome| measure(plan, run).outage_setting.map(|why| why.text);
    assert_eq!(setting(&plan, &run).as_deref(), Some("broker.session.timeout.ms=9000"));
    // The same time without a fence: the leader stays, and waits for a replica that has fallen behind.
    run.view
        .cluster_events
        .retain(|one| !matches!(one.what, ClusterEventKind::Event(Event::BrokerFenced { .. })));
    for cluster_event in &mut run.view.cluster_events {
        if let ClusterEventKind::Event(Event::LeaderElected { partition, isr, .. }) = &cluster_event.what
            && cluster_event.at == millis(17_000)
        {
            let (partition, isr) = (partition.clone(), isr.clone());
            cluster_event.what = ClusterEventKind::Event(Event::IsrChanged {
                partition,
                isr,
                partition_epoch: PartitionEpoch(2),
            });
        }
    }
    assert_eq!(setting(&plan, &run), None, "it fell behind long before, or waited for something else");
    plan.cluster.config.replica_lag_time_max = Duration::from_secs(6);
    assert_eq!(setting(&plan, &run).as_deref(), Some("replica.lag.time.max.ms=6000"));
    // Nothing happened in the cluster: the client waited for an answer.
    run.view.cluster_events.retain(|one| one.at < millis(11_000));
    plan.producers[0].config.request_timeout = Duration::from_secs(6);
    assert_eq!(setting(&plan, &run).as_deref(), Some("request.timeout.ms=6000"));
}

#[test]
fn recovery_counts_sends_that_were_wanted_after_the_fault_began() {
    let measured = measured(&outcome(1));
    let recovery = measured.recovery(&outcome(1).faults[0]).expect("it fired");
    assert_eq!(recovery.rto(), Some(Duration::from_millis(6_200)));
    assert_eq!(recovery.detected, Some(millis(17_000)));
    assert_eq!(recovery.new_leader, Some(millis(17_000)));
    assert_eq!(recovery.isr_full, Some(millis(24_000)));
}

/// The same run with one more fault, from one millisecond to another.
fn with_other_fault(run: &RunOutcome, began: u64, ended: u64) -> RunOutcome {
    let (mut run, mut other) = (run.clone(), run.faults[0].clone());
    (other.name, other.began, other.ended) = ("other".to_owned(), Some(millis(began)), Some(millis(ended)));
    run.faults.push(other);
    run
}

#[test]
fn a_second_stop_is_not_blamed_on_a_fault_while_an_earlier_one_lasts() {
    let rto = |run: &RunOutcome| measured(run).recovery(&run.faults[0]).expect("it fired").rto();
    let mut run = outcome(1);
    // From 19 s to 29 s.
    run.history.sends[0][180..280].iter_mut().for_each(|send| send.completed = Some(millis(29_000)));
    let first = Some(Duration::from_millis(6_200));
    assert!(rto(&run) > first);
    assert!(rto(&with_other_fault(&run, 2_000, 3_000)) > first);
    assert_eq!(rto(&with_other_fault(&run, 2_000, 30_000)), first);
}

#[test]
fn what_the_isr_loses_again_after_another_fault_began_is_that_ones() {
    let full = |run: &RunOutcome| measured(run).recovery(&run.faults[0]).expect("it fired").isr_full;
    let mut run = outcome(1);
    run.faults[0].ended = Some(millis(30_000));
    let joined = run.view.cluster_events.last().expect("the ISR is whole at 24 s").clone();
    for (at, members) in [(26_000, 2), (28_000, 3)] {
        let mut changed = joined.clone();
        changed.at = millis(at);
        if let ClusterEventKind::Event(Event::IsrChanged { isr, .. }) = &mut changed.what {
            isr.truncate(members);
        }
        run.view.cluster_events.push(changed);
    }
    assert_eq!(full(&run), Some(millis(28_000)));
    assert_eq!(full(&with_other_fault(&run, 25_000, 27_000)), Some(millis(24_000)));
}

/// The partition that the record with this number goes to instead, acknowledged as before.
fn send_elsewhere(run: &mut RunOutcome, number: usize) -> TopicPartition {
    let other = TopicPartition::new("orders", 1);
    let outcome = SendOutcome::Acknowledged { partition: other.clone(), offset: Some(Offset(0)) };
    let send = &mut run.history.sends[0][number];
    (send.placed, send.outcome) = (Some(other.partition), outcome);
    other
}

/// The same, and the partition lost its leader in the same crash.
fn send_to_another_it_led(run: &mut RunOutcome, number: usize) -> TopicPartition {
    let other = send_elsewhere(run, number);
    run.view.partitions.insert(other.clone(), run.view.partitions[&orders()].clone());
    let mut elected = run.view.cluster_events[1].clone();
    let ClusterEventKind::Event(Event::LeaderElected { partition, .. }) = &mut elected.what else {
        panic!("the first election");
    };
    *partition = other.clone();
    run.view.cluster_events.insert(2, elected);
    other
}

#[test]
fn a_partition_that_is_first_written_long_after_a_fault_has_not_recovered_late() {
    let mut run = outcome(1);
    let other = send_to_another_it_led(&mut run, 240);
    let measured = measured(&run);
    let recovery = measured.recovery(&run.faults[0]).expect("it fired");
    assert!(recovery.partitions.contains(&other));
    assert_eq!(recovery.rto(), Some(Duration::from_millis(6_200)));
}

#[test]
fn a_client_that_is_fenced_waits_for_nothing_and_one_whose_record_failed_does() {
    let mut run = outcome(1);
    let other = send_elsewhere(&mut run, 55);
    let given_up = &mut run.history.sends[0][50];
    (given_up.placed, given_up.outcome) =
        (Some(other.partition), SendOutcome::Failed(SendFailure::refused(ErrorCode::ProducerFenced)));
    let mut plan = scenario("").variants[0].clone();
    plan.topics[0].partitions = 2;
    let longest = |run: &RunOutcome| measure(&plan, run).partitions[&other].longest.map(|span| span.length());
    assert_eq!(longest(&run), Some(Duration::from_millis(5)));
    run.history.sends[0][50].outcome =
        SendOutcome::Failed(SendFailure::refused(ErrorCode::NotEnoughReplicas));
    assert_eq!(longest(&run), Some(Duration::from_millis(505)));
}

#[test]
fn a_rest_after_a_failure_is_no_outage_if_the_next_send_gets_through() {
    // A send fails at once. The next one for its partition comes 20 s later, and is acknowledged after so many milliseconds.
    let longest = |takes: u64| {
        let mut run = outcome(1);
        let other = send_elsewhere(&mut run, 250);
        let failed = &mut run.history.sends[0][50];
        (failed.placed, failed.outcome) =
            (Some(other.partition), SendOutcome::Failed(SendFailure::unanswered()));
        let next = &mut run.history.sends[0][250];
        next.completed = Some(next.intended.after(Duration::from_millis(takes)));
        let mut plan = scenario("").variants[0].clone();
        plan.topics[0].partitions = 2;
        measure(&plan, &run).partitions[&other].longest.map(|span| span.length().as_secs())
    };
    assert_eq!(longest(5), Some(0));
    assert!(longest(60_000) > Some(20), "nothing shows that the partition was back");
}

#[test]
fn a_send_that_fails_was_wanted_by_its_own_partition_only() {
    let mut run = outcome(1);
    let other = send_elsewhere(&mut run, 58);
    run.history.sends[0][50].outcome = SendOutcome::Failed(SendFailure::unanswered());
    let mut plan = scenario("").variants[0].clone();
    plan.topics[0].partitions = 2;
    let longest = |run: &RunOutcome| measure(&plan, run).partitions[&other].longest.map(|span| span.length());
    assert_eq!(longest(&run), Some(Duration::from_millis(5)));
    run.history.sends[0][50].placed = None;
    assert_eq!(longest(&run), Some(Duration::from_millis(805)), "it may have been for any partition");
}

#[test]
fn a_partition_without_a_leader_was_wanted_by_records_that_went_elsewhere() {
    let mut run = outcome(1);
    let sends = 0..run.history.sends[0].len();
    let away = sends.filter(|send| run.history.sends[0][*send].intended >= millis(10_999));
    for number in away.collect::<Vec<_>>() {
        send_elsewhere(&mut run, number);
        let send = &mut run.history.sends[0][number];
        send.completed = Some(send.intended.after(Duration::from_millis(5)));
    }
    let mut plan = scenario("").variants[0].clone();
    plan.topics[0].partitions = 2;
    let longest =
        |run: &RunOutcome| measure(&plan, run).partitions[&orders()].longest.map(|span| span.length());
    // Broker 1 crashes at 11 s, broker 2 leads from 17 s.
    assert_eq!(longest(&run), Some(Duration::from_millis(5_900)));
    run.history.sends[0].iter_mut().for_each(|send| send.key = Some(7));
    assert_eq!(longest(&run), Some(Duration::from_millis(5)), "a record with a key has one partition");
}

#[test]
fn writes_that_stop_again_while_a_fault_lasts_are_felt_until_they_go_on() {
    let mut run = outcome(1);
    // The last records that waited are answered long after every replica is in sync again, at 24 s.
    for send in run.history.sends[0].iter_mut().filter(|send| send.intended >= millis(23_500)) {
        send.completed = send.completed.max(Some(millis(28_000)));
    }
    let latency = measured(&run).latency;
    assert_eq!(latency.outside_faults.max(), Some(Duration::from_millis(5)));
}

#[test]
fn a_producer_that_is_switched_off_does_not_wait() {
    let mut run = outcome(1);
    let sends = &mut run.history.sends[0];
    sends.retain(|send| !(millis(11_000)..millis(17_200)).contains(&send.intended));
    let last = sends.iter_mut().rfind(|send| send.intended < millis(11_000)).expect("before the fault");
    (last.completed, last.outcome) = (Some(millis(11_000)), SendOutcome::Unknown(SendFailure::ClientDied));
    let measured = measured(&run);
    assert_eq!(measured.rto(FAULT), Some(Duration::from_millis(5)));
    assert_eq!(measured.longest_outage().map(|(_, span)| span.length()), Some(Duration::from_millis(5)));
}

#[test]
fn a_record_that_is_refused_for_itself_is_no_outage() {
    let mut run = outcome(1);
    let sends = &mut run.history.sends[0];
    sends.retain(|send| send.intended < millis(10_000) || send.intended >= millis(17_200));
    let last = sends.iter_mut().rfind(|send| send.intended < millis(10_000)).expect("before the fault");
    last.outcome = SendOutcome::Failed(SendFailure::refused(ErrorCode::MessageTooLarge));
    assert_eq!(
        measured(&run).longest_outage().map(|(_, span)| span.length()),
        Some(Duration::from_millis(5))
    );
}

#[test]
fn a_reader_that_is_faster_than_the_answer_to_the_producer_waits_for_nothing() {
    let mut run = outcome(1);
    let longest = |run: &RunOutcome| {
        measured(run).readers[&tribunal_results::Cause::Consumer { name: "audit".to_owned() }.into()]
            .longest
            .map(|span| span.length())
    };
    assert_eq!(longest(&run), Some(Duration::from_millis(20)));
    for (read, send) in run.history.readers[0].reads.iter_mut().zip(&run.history.sends[0]) {
        read.at = Instant::from_nanos(send.completed.expect("acknowledged").as_nanos() - 1);
    }
    assert_eq!(longest(&run), None);
}

#[test]
fn a_fault_that_stops_writes_after_a_while_counts_from_then() {
    let mut run = outcome(1);
    run.faults[0].began = Some(millis(5_000));
    let recovery = measured(&run).recovery(&run.faults[0]).expect("it fired").clone();
    assert_eq!((recovery.rto(), recovery.stopped), (Some(Duration::from_millis(6_201)), true));
    let mut other = run.faults[0].clone();
    (other.name, other.began) = ("other".to_owned(), Some(millis(10_000)));
    run.faults.push(other);
    let measured = measured(&run);
    assert_eq!(
        measured.rto(FAULT),
        Some(Duration::from_millis(5)),
        "another fault began before they stopped"
    );
    assert_eq!(measured.rto("other"), Some(Duration::from_millis(6_201)));
}

#[test]
fn a_partition_that_stays_away_is_not_back_because_another_one_answers() {
    let mut run = outcome(1);
    run.faults[0].began = Some(millis(5_000));
    for send in run.history.sends[0].iter_mut().filter(|send| send.intended >= millis(10_999)) {
        (send.completed, send.outcome) = (None, SendOutcome::Pending);
    }
    send_to_another_it_led(&mut run, 299);
    let last = &mut run.history.sends[0][299];
    (last.intended, last.completed) = (millis(31_095), Some(millis(31_100)));
    assert_eq!(measured(&run).rto(FAULT), Some(Duration::MAX));
}

#[test]
fn a_cluster_that_never_answers_again_recovers_without_end() {
    let mut run = outcome(1);
    for send in run.history.sends[0].iter_mut().filter(|send| send.intended >= millis(11_000)) {
        (send.completed, send.outcome) = (None, SendOutcome::Pending);
    }
    assert_eq!(value(&run, &Quantity::Rto(FAULT.to_owned()), None), Some(Value::Duration(Duration::MAX)));
}

#[test]
fn what_never_happened_is_not_known() {
    let mut run = outcome(1);
    run.faults[0].began = None;
    let during = Window::During(FAULT.to_owned());
    assert_eq!(value(&run, &Quantity::Rto(FAULT.to_owned()), None), None);
    assert_eq!(value(&run, &Quantity::Percentile(9_900, Metric::Produce), Some(&during)), None);
    let unchecked = with_finding(run, finding(Guarantee::NoAckedRecordLost, 0, 0));
    assert_eq!(value(&unchecked, &Quantity::Lost, None), None);
}

#[test]
fn records_are_counted_by_how_they_ended() {
    let mut run = outcome(1);
    run.history.sends[0][0].outcome = SendOutcome::Failed(SendFailure::unanswered());
    run.history.sends[0][1].outcome = SendOutcome::Unknown(SendFailure::unanswered());
    run.history.sends[0][2].outcome = SendOutcome::Pending;
    let counts = measured(&run).counts;
    assert_eq!((counts.sent, counts.acked, counts.failed, counts.unknown), (300, 297, 1, 2));
}

#[test]
fn the_lost_window_spans_the_acknowledgements_of_lost_records() {
    let run = outcome(1);
    let mut lost = finding(Guarantee::NoAckedRecordLost, 300, 2);
    for (violation, send) in lost.violations.iter_mut().zip([10, 40]) {
        violation.at = run.history.sends[0][send].completed;
    }
    let run = with_finding(run, lost);
    assert_eq!(value(&run, &Quantity::Lost, None), Some(Value::Count(2)));
    assert_eq!(value(&run, &Quantity::LostWindow, None), Some(Value::Duration(Duration::from_secs(3))));
}

#[test]
fn the_largest_isr_is_found_in_the_happenings() {
    let run = outcome(1);
    let largest = Quantity::Max(MaxOf::Quantity(Box::new(Quantity::Isr(orders()))));
    assert_eq!(value(&run, &largest, None), Some(Value::Count(3)));
    assert_eq!(value(&run, &Quantity::Epoch(orders()), None), Some(Value::Count(1)));
}

#[test]
fn the_most_unreplicated_records_are_those_of_the_worst_moment() {
    let mut sample = Sample::new();
    sample.elect(1, 0, &[1, 2, 3]);
    sample.append(1, 0, 4, 0, true);
    sample.append(2, 0, 4, 0, false);
    sample.append(1, 5, 5, 0, true);
    let partition = sample.partition.clone();
    let now = Quantity::Unreplicated(partition);
    let largest = Quantity::Max(MaxOf::Quantity(Box::new(now.clone())));
    let run = sample.outcome();
    assert_eq!(value(&run, &now, None), Some(Value::Count(1)));
    assert_eq!(value(&run, &largest, None), Some(Value::Count(5)));
}
