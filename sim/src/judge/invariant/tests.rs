//! A correct run keeps every invariant. Each of them is broken by an injected bug, or by a change to the journal of that run.

use std::collections::BTreeSet;

use tribunal_engine::epoch::{BrokerEpoch, LeaderEpoch};
use tribunal_engine::event::{Event, TruncationReason};
use tribunal_engine::id::ProducerId;
use tribunal_engine::offset::Offset;

use super::*;
use crate::evidence::journal::{Action, Batch, ConsumerRequest, Journal, ReplicaState, Step};
use crate::evidence::view::ClusterEventKind;
use crate::sample::{orders, planned};

const SCENARIO: &str = r#"format = 1
name = "Invariants"
expect = [{ that = "broken-invariants == 0" }]
run = { duration = "24s", network = "direct" }
topic.orders = { partitions = 2, replication = 3, config = { "min.insync.replicas" = 2 } }
consumer.audit = { topics = ["orders"] }
consumer.billing = { topics = ["orders"], members = 1 }
producer.shop = { topic = "orders", count = 2, rate = "5/s", keys = 10 }
producer.bank = { topic = "orders", rate = "10/s", keys = 10, transaction = { records = "8..12", abort = "50%" } }

[fault]
leader = { at = "2s", action = "crash", target = "leader(orders/0)", for = "2s" }
disk = { at = "3s", action = "replace-disk", target = "any(all-controllers except controller)", for = "1s" }
groups = { at = "6s", action = "restart", target = "coordinator(billing)", for = "100ms" }
transactions = { at = "9s", action = "crash", target = "transaction-coordinator(bank)", for = "100ms" }
followers = { at = "13s", action = "crash", target = "followers(orders/0)", for = "5s" }
controller = { at = "16s", action = "crash", target = "controller", for = "500ms" }
reassign = { at = "21s", action = "expand", brokers = 1 }

[cluster]
controllers = 3
mode = "dedicated"
protocol = "PROTOCOL"

[cluster.config]
"broker.session.timeout.ms" = 1000
"broker.heartbeat.interval.ms" = 200
"replica.lag.time.max.ms" = 1000
"log.flush.interval.messages" = 1
"offsets.topic.num.partitions" = 1
"transaction.state.log.num.partitions" = 1
"group.initial.rebalance.delay.ms" = 0
"metadata.log.max.record.bytes.between.snapshots" = 100
"#;

fn run_with(protocol: &str) -> (Plan, RunOutcome) {
    let plan = planned(&SCENARIO.replace("PROTOCOL", protocol)).variants.remove(0);
    let run = crate::run::run_for_campaign(&plan, 1);
    (plan, run)
}

fn names(plan: &Plan, run: &RunOutcome) -> Vec<String> {
    breaches(plan, run).into_iter().map(|breach| breach.invariant).collect()
}

fn is_copy(step: &Step) -> bool {
    matches!(step.event(), Some(Event::Appended { as_leader: false, .. }))
}

fn followers_copy_nothing(journal: &mut Journal) {
    journal.steps.retain(|step| !is_copy(step));
}

/// The node of the last step of `orders/0` that is wanted also reports this event, just before that step.
fn add(journal: &mut Journal, wanted: fn(&Step) -> bool, event: impl Fn(&Step) -> Event) {
    let place = journal
        .steps
        .iter()
        .rposition(|step| step.log == Some(orders()) && wanted(step))
        .expect("such a step");
    let step = &journal.steps[place];
    let action = Action::Happened(ClusterEventKind::Event(event(step)));
    journal.steps.insert(place, Step { action, ..step.clone() });
}

fn truncation(_: &Step) -> Event {
    Event::Truncated {
        partition: orders(),
        from: Offset(9),
        to: Offset(1),
        reason: TruncationReason::ToHighWatermark,
    }
}

/// Changes every action that fits a pattern.
macro_rules! change {
    ($pattern:pat => $change:expr) => {
        |journal| {
            for step in &mut journal.steps {
                if let $pattern = &mut step.action {
                    $change;
                }
            }
        }
    };
}

fn batches(journal: &mut Journal) -> impl DoubleEndedIterator<Item = &mut Batch> {
    journal.batches.values_mut().flat_map(|log| log.values_mut())
}

fn states(journal: &mut Journal) -> impl Iterator<Item = &mut ReplicaState> {
    journal.steps.iter_mut().filter_map(|step| match &mut step.action {
        Action::Holds(state) => Some(&mut **state),
        _ => None,
    })
}

type Change = fn(&mut Journal);

const CHANGES: &[(&str, Change)] = &[
    ("commit-needs-isr", |journal| {
        let first = journal.steps.iter().position(|step| step.log == Some(orders()) && is_copy(step));
        let node = journal.steps[first.expect("a copy")].node;
        journal.steps.retain(|step| !is_copy(step) || step.node != node);
    }),
    ("commit-needs-flush", change!(Action::Commits { durable, .. } => durable.pop())),
    ("acknowledgment-needs-min-isr", followers_copy_nothing),
    ("consumers-read-committed-records", change!(Action::Serves { end } => *end = end.next())),
    ("follower-joins-when-caught-up", followers_copy_nothing),
    (
        "follower-checks-for-divergence",
        change!(Action::Fetches { last_epoch } => *last_epoch = LeaderEpoch::NONE),
    ),
    (
        "logs-match",
        change!(Action::Happened(ClusterEventKind::Event(Event::Appended { batch, as_leader: false, .. })) => {
            batch.epoch = if batch.base.0 % 2 == 0 { LeaderEpoch::ZERO } else { batch.epoch }
        }),
    ),
    ("leader-only-appends", |journal| {
        add(
            journal,
            |step| matches!(step.event(), Some(Event::Appended { as_leader: true, .. })),
            truncation,
        );
    }),
    ("candidates-keep-committed-records", |journal| add(journal, is_copy, truncation)),
    ("isr-member-has-committed-records", followers_copy_nothing),
    (
        "isr-change-is-current",
        change!(Action::AcceptsIsr { partition_epoch, .. } => *partition_epoch = partition_epoch.next()),
    ),
    (
        "isr-change-is-current",
        change!(Action::AcceptsIsr { asked, .. } => asked.new_isr[0].broker_epoch = BrokerEpoch(0)),
    ),
    ("clean-leader-has-committed-records", followers_copy_nothing),
    ("unclean-shutdown-ends-eligibility", |journal| {
        journal.steps.retain(
            |step| !matches!(step.event(), Some(Event::EligibleLeadersChanged { elr, .. }) if elr.is_empty()),
        );
    }),
    ("reassignment-waits-for-new-replicas", followers_copy_nothing),
    ("metadata-commit-needs-majority", change!(Action::Commits { durable, .. } => durable.truncate(1))),
    ("vote-is-durable", change!(Action::Votes { stored: Some(stored), .. } => stored.voted = None)),
    ("new-disk-does-not-vote", |journal| {
        let place = journal
            .steps
            .iter()
            .position(|step| matches!(step.action, Action::Damaged(_)))
            .expect("the new disk");
        let step = journal.steps[place].clone();
        let action =
            Action::Votes { candidate: step.node, epoch: LeaderEpoch(9), stored: None, end: Offset::ZERO };
        journal.steps.insert(place + 1, Step { action, ..step });
    }),
    ("only-committed-records-are-removed", |journal| {
        add(journal, is_copy, |_| Event::LogStart { partition: orders(), log_start: Offset(10_000) });
    }),
    ("marker-outlives-records", |journal| {
        let all = journal.batches[&orders()].iter();
        let batches = all
            .filter(|(_, it)| it.writer.is_transactional && it.marker.is_none())
            .map(|((_, base), _)| *base);
        let last =
            journal.steps.iter().rfind(|step| step.log == Some(orders()) && is_copy(step)).expect("a copy");
        let action = Action::Keeps { end: Offset(30), batches: batches.take(3).collect() };
        journal.steps.push(Step { action, ..last.clone() });
    }),
    ("member-is-stored", |journal| batches(journal).for_each(|batch| batch.members.clear())),
    ("sequence-continues", |journal| batches(journal).for_each(|batch| batch.last_sequence += 1)),
    ("epochs-never-go-back", |journal| {
        batches(journal).rev().find_map(|batch| batch.marker.as_mut()).expect("a marker").coordinator_epoch =
            -1;
    }),
    ("epochs-never-go-back", |journal| {
        batches(journal).rfind(|batch| batch.marker.is_some()).expect("a marker").writer.epoch = 0;
    }),
    (
        "coordinator-confirms-committed-state",
        change!(Action::Confirms { offset, .. } => *offset = offset.next()),
    ),
    ("producer-id-is-unique", change!(Action::GivesProducerId(id) => *id = ProducerId(7))),
    ("transaction-has-its-partition", |journal| {
        batches(journal)
            .filter_map(|batch| batch.transaction.as_mut())
            .for_each(|it| _ = it.partitions.remove(&orders()));
    }),
    ("marker-follows-decision", |journal| {
        batches(journal).filter_map(|batch| batch.marker.as_mut()).for_each(|marker| marker.commit = true);
    }),
    ("consumer-validates-position", |journal| {
        let validates = |step: &Step| {
            matches!(step.action, Action::Asked { what: ConsumerRequest::OffsetForLeaderEpoch { .. }, .. })
        };
        journal.steps.retain(|step| !validates(step));
    }),
    ("commit-waits-for-writes", |journal| {
        let commits = |step: &Step| {
            matches!(step.event(), Some(Event::HighWatermark { .. } | Event::Acknowledged { .. }))
        };
        journal.steps.retain(|step| step.log != Some(orders()) || !commits(step));
    }),
    ("producers-are-rebuilt", |journal| states(journal).for_each(|state| _ = state.producers.pop_last())),
    ("producers-are-rebuilt", |journal| {
        states(journal)
            .flat_map(|state| state.producers.values_mut())
            .for_each(|it| it.coordinator_epoch = Some(-1));
    }),
    ("aborted-transactions-are-rebuilt", |journal| states(journal).for_each(|state| _ = state.aborted.pop())),
    ("aborted-transactions-are-rebuilt", |journal| {
        states(journal).for_each(|state| state.aborted.push((ProducerId(0), Offset(10_000), Offset(10_001))));
    }),
    ("leader-epochs-are-rebuilt", |journal| {
        states(journal).for_each(|state| _ = state.epochs.truncate_from(Offset(1)));
    }),
];

/// With a word of the difference.
const BUGS: &[(&str, &str, &str)] = &[
    ("metadata-is-rebuilt", "snapshot-omits-eligible-replicas", "elr"),
    ("groups-are-rebuilt", "offset-epoch-not-loaded", "leader_epoch"),
    ("transactions-are-rebuilt", "transaction-start-not-loaded", "started"),
];

#[test]
fn a_correct_run_keeps_every_invariant_until_its_journal_is_changed() {
    let (plan, mut run) = run_with("safe");
    assert_eq!(breaches(&plan, &run), []);
    let journal = run.view.journal.clone();
    let mut missed = Vec::new();
    for (invariant, change) in CHANGES {
        run.view.journal = journal.clone();
        change(&mut run.view.journal);
        if !names(&plan, &run).contains(&invariant.to_string()) {
            missed.push(invariant);
        }
    }
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn state_that_is_loaded_wrongly_breaks_its_invariant_and_no_guarantee() {
    let violated =
        |run: &RunOutcome| run.findings.iter().map(|it| !it.violations.is_empty()).collect::<Vec<_>>();
    let without_bug = violated(&run_with("safe").1);
    for (invariant, bug, word) in BUGS {
        let (plan, run) = run_with(bug);
        let found = breaches(&plan, &run);
        assert!(
            matches!(&found[..], [one] if one.invariant == *invariant && one.text.contains(word)),
            "{bug}: {found:?}"
        );
        assert_eq!(violated(&run), without_bug, "{bug}");
    }
}

#[test]
fn every_invariant_has_a_test_and_a_name_of_its_own() {
    let tested: BTreeSet<&str> = CHANGES.iter().map(|it| it.0).chain(BUGS.iter().map(|it| it.0)).collect();
    let mut all: Vec<&str> = ALL.iter().flat_map(|(_, some)| *some).map(|it| it.name).collect();
    all.sort_unstable();
    assert_eq!(all, Vec::from_iter(tested));
}

#[test]
fn the_journal_changes_no_event_and_is_kept_only_on_request() {
    let (plan, run) = run_with("safe");
    let plain = crate::run::run_for_campaign(&Plan { recording: Default::default(), ..plan }, 1);
    assert_eq!(plain.trace_hash, run.trace_hash);
    assert!(plain.view.journal.steps.is_empty() && plain.view.journal.batches.is_empty());
}
