//! The transactional producer against a scripted broker: what it asks, in which order, under both protocols.

use std::cell::RefCell;
use std::rc::Rc;

use expect_test::{Expect, expect};

use super::tests::{record, start, value_of};
use super::{BeginError, Producer};
use crate::client::consumer::{GroupMetadata, Offsets, Position};
use crate::client::outcome::{ClientError, Outcome};
use crate::client::test_broker::{Answer, TestCluster, located, produced};
use crate::driver::Clock as _;
use crate::driver::test_platform::TestPlatform;
use crate::epoch::LeaderEpoch;
use crate::error::ErrorCode;
use crate::id::{ProducerId, TopicPartition};
use crate::message::{
    AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, AddedPartitions, EndTxnResponse,
    InitProducerIdResponse, OffsetOutcome, Request, TransactionOutcome, TxnOffsetCommitResponse,
};
use crate::offset::Offset;
use crate::record::RecordBatch;
use crate::time::Duration;

const NAME: &str = "billing-0";

/// The two protocols.
const EPOCH_EACH: i16 = 2;
const EPOCH_OF_PRODUCER: i16 = 1;

/// A request in few words; none for those that only look for a coordinator.
fn describe(request: &Request) -> Option<String> {
    Some(match request {
        Request::FindCoordinator(_) => return None,
        Request::InitProducerId(init) => format!("who am I? ({}/{})", init.producer_id, init.producer_epoch),
        Request::AddPartitionsToTxn(adding) => {
            let partitions = adding.transactions.iter().flat_map(|one| &one.partitions);
            format!("announce {}", partitions.map(ToString::to_string).collect::<Vec<_>>().join(" "))
        }
        Request::Produce(produce) => {
            let records = produce.partitions[0].records.clone().expect("records");
            let batch = RecordBatch::parse(records).expect("a batch");
            assert!(batch.is_transactional() && produce.transactional_id.as_deref() == Some(NAME));
            let value = String::from_utf8(value_of(produce).to_vec()).expect("text");
            format!("{}/{} {value}", batch.producer_epoch(), batch.base_sequence())
        }
        Request::AddOffsetsToTxn(adding) => format!("announce offsets of {}", adding.group_id),
        Request::TxnOffsetCommit(commit) => {
            format!(
                "offset {} of {} in generation {}",
                commit.partitions[0].offset, commit.group_id, commit.generation
            )
        }
        Request::EndTxn(end) => {
            format!("{} {}", if end.committed { "commit" } else { "abort" }, end.producer_epoch)
        }
        other => panic!("not of a transaction: {other:?}"),
    })
}

/// Answers as a broker does that speaks `version` and has no trouble, but for `error`.
fn answer(request: &Request, version: i16, error: ErrorCode) -> Answer {
    match request {
        Request::FindCoordinator(find) => located(find, 1).into(),
        Request::InitProducerId(init) => {
            let (producer_id, producer_epoch) = (ProducerId(7), init.producer_epoch + 1);
            InitProducerIdResponse { error, producer_id, producer_epoch }.into()
        }
        Request::AddPartitionsToTxn(adding) => {
            let partitions = adding.transactions[0].partitions.iter();
            let outcome =
                |partition: &TopicPartition| TransactionOutcome { partition: partition.clone(), error };
            let added = AddedPartitions {
                transactional_id: String::new(),
                partitions: partitions.map(outcome).collect(),
            };
            AddPartitionsToTxnResponse { error: ErrorCode::None, transactions: vec![added] }.into()
        }
        Request::AddOffsetsToTxn(_) => AddOffsetsToTxnResponse { error }.into(),
        Request::TxnOffsetCommit(commit) => {
            let outcome = |partition: &TopicPartition| OffsetOutcome { partition: partition.clone(), error };
            let partitions = commit.partitions.iter().map(|one| outcome(&one.partition)).collect();
            TxnOffsetCommitResponse { partitions }.into()
        }
        Request::EndTxn(end) if version == EPOCH_EACH && error == ErrorCode::None => {
            let (producer_id, producer_epoch) = (end.producer_id, end.producer_epoch + 1);
            EndTxnResponse { error, producer_id, producer_epoch }.into()
        }
        Request::EndTxn(_) => EndTxnResponse::new(error).into(),
        request => produced(request, error),
    }
}

/// What goes wrong: the first request that is described so is answered with the error, or not at all.
type Trouble = (&'static str, Option<ErrorCode>);

struct Stage {
    cluster: TestCluster,
    dialogue: Rc<RefCell<String>>,
}

impl Stage {
    fn new(version: i16, troubles: &[Trouble]) -> Stage {
        let cluster = TestCluster::new(&[1]);
        cluster.speak_transactions(version);
        let dialogue = Rc::new(RefCell::new(String::new()));
        let (written, mut troubles) = (dialogue.clone(), troubles.to_vec());
        cluster.broker(1, move |request| {
            let Some(text) = describe(request) else { return answer(request, version, ErrorCode::None) };
            let trouble = troubles.iter().position(|(words, _)| text == *words);
            let trouble = trouble.map(|place| troubles.remove(place).1);
            let line = match trouble {
                Some(None) => format!("{text} -> closes\n"),
                Some(Some(error)) => format!("{text} -> {error}\n"),
                None => format!("{text}\n"),
            };
            written.borrow_mut().push_str(&line);
            match trouble {
                Some(None) => Answer::Close,
                Some(Some(error)) => answer(request, version, error),
                None => answer(request, version, ErrorCode::None),
            }
        });
        Stage { cluster, dialogue }
    }

    fn producer(&self) -> Producer<TestPlatform> {
        start(&self.cluster, &[("transactional.id", NAME), ("linger.ms", "0"), ("retry.backoff.ms", "10")])
    }

    /// Two transactions, the first with `a` and the second with `b`; gives the outcomes of both commits.
    fn two(&self) -> [Result<Outcome<()>, BeginError>; 2] {
        let mut producer = self.producer();
        self.cluster.platform.run(async move {
            let mut outcomes = Vec::new();
            for value in ["a", "b"] {
                outcomes.push(match producer.begin().await {
                    Err(error) => Err(error),
                    Ok(transaction) => {
                        drop(transaction.send(record(value)));
                        Ok(transaction.commit().await)
                    }
                });
            }
            outcomes.try_into().expect("two outcomes")
        })
    }

    fn said(&self, expected: &Expect) {
        expected.assert_eq(&self.dialogue.borrow());
    }
}

const COMMITTED: Result<Outcome<()>, BeginError> = Ok(Outcome::Ok(()));

fn broker(error: ErrorCode) -> ClientError {
    ClientError::Broker(error)
}

#[test]
fn each_transaction_has_an_epoch_of_its_own() {
    let stage = Stage::new(EPOCH_EACH, &[]);
    assert_eq!(stage.two(), [COMMITTED, COMMITTED]);
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        0/0 a
        commit 0
        1/0 b
        commit 1
    "#]]);
}

#[test]
fn under_the_old_protocol_partitions_are_announced_and_the_epoch_stays() {
    let stage = Stage::new(EPOCH_OF_PRODUCER, &[]);
    assert_eq!(stage.two(), [COMMITTED, COMMITTED]);
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        announce orders/0
        0/0 a
        commit 0
        announce orders/0
        0/1 b
        commit 0
    "#]]);
}

#[test]
fn an_abort_that_was_wanted_takes_no_new_epoch_under_the_old_protocol() {
    let stage = Stage::new(EPOCH_OF_PRODUCER, &[]);
    let mut producer = stage.producer();
    stage.cluster.platform.run(async move {
        for value in ["a", "b"] {
            let transaction = producer.begin().await.expect("ready");
            assert!(transaction.send(record(value)).await.ok().is_some());
            transaction.abort().await;
        }
    });
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        announce orders/0
        0/0 a
        abort 0
        announce orders/0
        0/1 b
        abort 0
    "#]]);
}

#[test]
fn a_commit_whose_answer_was_lost_is_asked_for_again() {
    let stage = Stage::new(EPOCH_EACH, &[("commit 0", None)]);
    assert_eq!(stage.two(), [COMMITTED, COMMITTED]);
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        0/0 a
        commit 0 -> closes
        commit 0
        1/0 b
        commit 1
    "#]]);
}

/// Kafka 4.4.0 does the same: `initTransactions` and `commitTransaction` succeed when they are called again.
#[test]
fn a_producer_that_may_not_wait_goes_on_asking_and_asks_once() {
    for version in [EPOCH_EACH, EPOCH_OF_PRODUCER] {
        let stage = Stage::new(version, &[]);
        let mut producer = start(&stage.cluster, &[("transactional.id", NAME), ("max.block.ms", "0")]);
        let platform = stage.cluster.platform.clone();
        let timeout = ClientError::ApiTimeout(Duration::ZERO);
        stage.cluster.platform.run(async move {
            let pause = || platform.sleep(Duration::from_secs(1));
            assert_eq!(producer.init_transactions().await, Err(BeginError::Unanswered(timeout.clone())));
            pause().await;
            let transaction = producer.begin().await.expect("it was answered meanwhile");
            assert!(transaction.send(record("a")).await.ok().is_some());
            assert_eq!(transaction.commit().await, Outcome::Unknown(timeout));
            pause().await;
            assert_eq!(producer.init_transactions().await, Ok(()));
        });
        let said = stage.dialogue.borrow().replace("announce orders/0\n", "");
        assert_eq!(said, "who am I? (-1/-1)\n0/0 a\ncommit 0\n");
    }
}

#[test]
fn partitions_are_not_announced_again_when_their_transaction_is_over() {
    let stage =
        Stage::new(EPOCH_OF_PRODUCER, &[("announce orders/0", Some(ErrorCode::ConcurrentTransactions)); 100]);
    let mut producer = stage.producer();
    let platform = stage.cluster.platform.clone();
    stage.cluster.platform.run(async move {
        let transaction = producer.begin().await.expect("ready");
        drop(transaction.send(record("a")));
        platform.sleep(Duration::from_millis(500)).await;
        transaction.abort().await;
        platform.sleep(Duration::from_secs(5)).await;
    });
    let said = stage.dialogue.borrow();
    assert!(said.ends_with("announce orders/0 -> CONCURRENT_TRANSACTIONS\nabort 0\n"), "{said}");
}

#[test]
fn a_transaction_without_one_of_its_records_is_aborted() {
    for (version, expected) in [
        (
            EPOCH_EACH,
            expect![[r#"
        who am I? (-1/-1)
        0/0 a -> MESSAGE_TOO_LARGE
        abort 0
        1/0 b
        commit 1
    "#]],
        ),
        (
            EPOCH_OF_PRODUCER,
            expect![[r#"
        who am I? (-1/-1)
        announce orders/0
        0/0 a -> MESSAGE_TOO_LARGE
        abort 0
        who am I? (7/0)
        announce orders/0
        1/0 b
        commit 1
    "#]],
        ),
    ] {
        let stage = Stage::new(version, &[("0/0 a", Some(ErrorCode::MessageTooLarge))]);
        assert_eq!(stage.two(), [Ok(Outcome::Failed(broker(ErrorCode::MessageTooLarge))), COMMITTED]);
        stage.said(&expected);
    }
}

#[test]
fn a_producer_whose_name_is_taken_is_at_its_end() {
    let stage = Stage::new(EPOCH_EACH, &[("commit 0", Some(ErrorCode::ProducerFenced))]);
    let fenced = broker(ErrorCode::ProducerFenced);
    assert_eq!(stage.two(), [Ok(Outcome::Failed(fenced.clone())), Err(BeginError::Lost(fenced))]);
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        0/0 a
        commit 0 -> PRODUCER_FENCED
    "#]]);
}

#[test]
fn it_is_unknown_what_became_of_a_commit_that_was_lost_before_the_name_was() {
    let stage = Stage::new(EPOCH_EACH, &[("commit 0", None), ("commit 0", Some(ErrorCode::ProducerFenced))]);
    let fenced = broker(ErrorCode::ProducerFenced);
    assert_eq!(stage.two(), [Ok(Outcome::Unknown(fenced.clone())), Err(BeginError::Lost(fenced))]);
}

#[test]
fn a_transaction_that_is_dropped_is_aborted_before_the_next_one() {
    let stage = Stage::new(EPOCH_EACH, &[]);
    let mut producer = stage.producer();
    let outcomes = stage.cluster.platform.run(async move {
        let dropped = producer.begin().await.expect("ready");
        let written = dropped.send(record("a")).await;
        drop(dropped);
        let refused = producer.send(record("outside")).await;
        let next = producer.begin().await.expect("ready");
        drop(next.send(record("b")));
        (written.ok().is_some(), refused, next.commit().await)
    });
    assert_eq!(outcomes, (true, Outcome::Failed(broker(ErrorCode::TransactionAbortable)), Outcome::Ok(())));
    stage.said(&expect![[r#"
        who am I? (-1/-1)
        0/0 a
        abort 0
        1/0 b
        commit 1
    "#]]);
}

#[test]
fn an_old_epoch_ends_the_producer_if_its_offsets_are_refused_before_a_record_is() {
    let old = ErrorCode::InvalidProducerEpoch;
    let offsets_refused = ("offset 6 of shops in generation 4", Some(old));
    for (troubles, next) in [
        (vec![offsets_refused], Err(BeginError::Lost(broker(old)))),
        (vec![("0/0 a", Some(old)), offsets_refused], Ok(())),
    ] {
        let stage = Stage::new(EPOCH_EACH, &troubles);
        let mut producer = stage.producer();
        let outcomes = stage.cluster.platform.run(async move {
            let position = Position { offset: Offset(6), leader_epoch: LeaderEpoch(0) };
            let offsets: Offsets = [(TopicPartition::new("orders", 0), position)].into();
            let member = GroupMetadata {
                group_id: "shops".to_owned(),
                member_id: "m".to_owned(),
                generation: 4,
                group_instance_id: None,
            };
            let transaction = producer.begin().await.expect("ready");
            drop(transaction.send(record("a")).await);
            let added = transaction.commit_offsets(&offsets, &member).await;
            let committed = transaction.commit().await;
            (added, committed, producer.init_transactions().await)
        });
        assert_eq!(outcomes, (Err(broker(old)), Outcome::Failed(broker(old)), next));
    }
}

#[test]
fn offsets_go_with_the_transaction_and_a_refusal_ends_it() {
    for (version, expected) in [
        (
            EPOCH_EACH,
            expect![[r#"
        who am I? (-1/-1)
        offset 6 of shops in generation 4 -> ILLEGAL_GENERATION
        abort 0
        offset 6 of shops in generation 4
        commit 1
    "#]],
        ),
        (
            EPOCH_OF_PRODUCER,
            expect![[r#"
                who am I? (-1/-1)
                announce offsets of shops
                offset 6 of shops in generation 4 -> ILLEGAL_GENERATION
                abort 0
                announce offsets of shops
                offset 6 of shops in generation 4
                commit 0
            "#]],
        ),
    ] {
        let words = "offset 6 of shops in generation 4";
        let stage = Stage::new(version, &[(words, Some(ErrorCode::IllegalGeneration))]);
        let mut producer = stage.producer();
        let commits = stage.cluster.platform.run(async move {
            let position = Position { offset: Offset(6), leader_epoch: LeaderEpoch(0) };
            let offsets: Offsets = [(TopicPartition::new("orders", 0), position)].into();
            let member = GroupMetadata {
                group_id: "shops".to_owned(),
                member_id: "m".to_owned(),
                generation: 4,
                group_instance_id: None,
            };
            let mut commits = Vec::new();
            for _ in 0..2 {
                let transaction = producer.begin().await.expect("ready");
                let added = transaction.commit_offsets(&offsets, &member).await;
                commits.push((added, transaction.commit().await));
            }
            commits
        });
        let refused = broker(ErrorCode::IllegalGeneration);
        assert_eq!(commits, [(Err(refused.clone()), Outcome::Failed(refused)), (Ok(()), Outcome::Ok(()))]);
        stage.said(&expected);
    }
}
