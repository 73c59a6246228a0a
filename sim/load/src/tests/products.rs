//! One run that has lost records is judged as if clusters with other settings, and Redpanda, had responded.

use std::sync::Arc;

use tribunal_engine::epoch::LeaderEpoch;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::NodeId;
use tribunal_engine::message::{MetadataBroker, MetadataPartition, MetadataResponse, MetadataTopic};
use tribunal_engine::time::{Duration, Instant};
use tribunal_results::artifact::Product;
use tribunal_scenario::action::Action;
use tribunal_scenario::{Guarantee, Plan};
use tribunal_sim::judge::promise::Verdict;

use super::runs::{LEADER_DIES, is_allowed_by, measured, scenario, verdict};
use super::{denied, listed};
use crate::run::Run;
use crate::topics::TopicSettings;
use crate::view::View;
use crate::workload::{Style, Workload};

fn workload(plan: Plan) -> Workload {
    Workload::new(plan, Style::default(), Duration::from_secs(1), "test")
}

/// Its broker acknowledges too early, and loses records with `acks=all` when the leader dies.
fn losing_run() -> Run {
    let lags = "[fault.lags]\nat = \"1s\"\naction = \"pause\"\ntarget = \"any-follower(orders/0)\"\nfor = \"1500ms\"\n";
    let text = scenario("protocol = \"high-watermark-ignores-one-member\"", &[lags, LEADER_DIES].concat());
    let mut runs = (1..=8).map(|seed| measured(&text, seed));
    runs.find(|run| verdict(run, Guarantee::NoAckedRecordLost).1 > 0).expect("a run that loses records")
}

fn loss(run: &mut Run, product: Product, settings: TopicSettings) -> Verdict {
    (run.view.product, run.settings) = (product, vec![settings]);
    verdict(run, Guarantee::NoAckedRecordLost).0
}

fn change(run: &mut Run, edit: impl FnOnce(&mut Plan)) {
    let mut plan = run.workload.plan.clone();
    edit(&mut plan);
    run.workload = Arc::new(workload(plan));
}

fn is_undecided(verdict: &Verdict, why: &str) -> bool {
    matches!(verdict, Verdict::Undecided { reason } if reason.contains(why))
}

#[test]
fn a_loss_on_redpanda_is_broken_unless_it_caches_writes() {
    let (run, caching) = (&mut losing_run(), |mode| listed(&[("write.caching", mode)]));
    for settings in [caching("false"), caching("disabled"), listed(&[("retention.ms", "1000")])] {
        assert_eq!(loss(run, Product::Redpanda, settings), Verdict::Broken);
    }
    assert!(is_allowed_by(&loss(run, Product::Redpanda, caching("true")), "write.caching=true"));
    assert!(is_undecided(
        &loss(run, Product::Redpanda, denied()),
        "write.caching, which needs DESCRIBE_CONFIGS"
    ));
    assert!(
        matches!(verdict(run, Guarantee::Recovers).0, Verdict::NotTested { reason } if reason.contains("Redpanda"))
    );

    // What excuses a loss on Kafka does not here.
    let mut altered = caching("false");
    altered.weaken(|name| (name == "min.insync.replicas").then_some("1"));
    assert_eq!(loss(run, Product::Redpanda, altered), Verdict::Broken);
    change(run, |plan| {
        let dies = plan.faults.iter_mut().find(|fault| fault.name == "dies").unwrap();
        dies.injections[0].action = Action::PowerLoss;
    });
    assert!(is_undecided(
        &loss(run, Product::Kafka, caching("false")),
        "what fault dies (power-loss) destroyed"
    ));
    assert_eq!(loss(run, Product::Redpanda, caching("false")), Verdict::Broken);
    change(run, |plan| plan.topics[0].replication = 1);
    assert!(is_allowed_by(&loss(run, Product::Kafka, caching("false")), "replication.factor=1"));
    assert_eq!(loss(run, Product::Redpanda, caching("false")), Verdict::Broken);
}

#[test]
fn a_setting_that_is_denied_is_told_from_one_that_the_cluster_lacks() {
    let run = &mut losing_run();
    for (settings, why) in [
        (denied(), "this user may not read min.insync.replicas, which needs DESCRIBE_CONFIGS"),
        (listed(&[("retention.ms", "1000")]), "the cluster has no setting min.insync.replicas"),
        (
            listed(&[("min.insync.replicas", "2")]),
            "the cluster has no setting unclean.leader.election.enable",
        ),
        (TopicSettings::default(), "the cluster did not respond"),
    ] {
        let verdict = loss(run, Product::Kafka, settings);
        assert!(is_undecided(&verdict, why), "{verdict:?}");
    }
}

#[test]
fn on_redpanda_each_term_is_an_election_and_a_guessed_leader_is_none() {
    let workload =
        workload(tribunal_scenario::parse("test.toml", &scenario("", "")).unwrap().0.variants.remove(0));
    let mut view = View::default();
    let mut show = |alive: &[i32], leader, term, error| {
        let replicas = [0, 1, 2].map(NodeId).to_vec();
        let partition = MetadataPartition {
            error,
            leader: NodeId(leader),
            leader_epoch: LeaderEpoch(term),
            isr: replicas.clone(),
            replicas,
            ..MetadataPartition::default()
        };
        let broker = |id: &i32| MetadataBroker {
            id: NodeId(*id),
            endpoint: "localhost:9092".parse().unwrap(),
            rack: None,
        };
        let response = MetadataResponse {
            cluster_id: Some("redpanda.5f0e".to_owned()),
            brokers: alive.iter().map(broker).collect(),
            topics: vec![MetadataTopic {
                name: Some(workload.topics[0].clone()),
                partitions: vec![partition],
                ..MetadataTopic::default()
            }],
            ..MetadataResponse::default()
        };
        view.take(&workload, &response, Instant::START);
        view.is_complete()
    };
    assert!(!show(&[0, 1, 2], 0, 0, ErrorCode::LeaderNotAvailable));
    assert!(show(&[0, 1, 2], 1, 1, ErrorCode::None));
    assert!(show(&[0, 1, 2], 1, 2, ErrorCode::None));
    assert!(!show(&[0, 2], 0, 3, ErrorCode::None));
    assert!(!show(&[0, 2], 2, 3, ErrorCode::None));
    let elections: Vec<_> = view.elections.iter().map(|one| (one.from.0, one.to.0, one.epoch)).collect();
    assert_eq!(elections, [(1, 1, 2), (1, 2, 3)]);
}
