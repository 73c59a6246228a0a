//! Whole runs on a simulated host, whose hooks act on a simulated cluster.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::{LocalBoxFuture, join};
use tribunal_engine::client::{Admin, ClientSecurity};
use tribunal_engine::driver::{Clock as _, Platform as _, Spawner as _};
use tribunal_engine::id::{NodeId, TopicId};
use tribunal_engine::message::TopicRef;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::Duration;
use tribunal_runtime::SimPlatform;
use tribunal_scenario::Guarantee;
use tribunal_sim::evidence::view::ClusterView;
use tribunal_sim::judge::promise::Verdict;
use tribunal_sim::run::cluster::{self, Cluster, Recorder, World as _};

use crate::board::Budget;
use crate::client::Pausable;
use crate::faults::{Call, Edge, Hooks, Node};
use crate::host::{Host, Job};
use crate::result::Judgement;
use crate::run::{Run, Setup, TICK, run};
use crate::workload::{Style, Workload};
use crate::{Access, Interrupts, topics};

struct Simulated(SimPlatform);

impl Host for Simulated {
    type Platform = SimPlatform;

    fn platform(&self) -> &SimPlatform {
        &self.0
    }

    fn threads(&self) -> usize {
        2
    }

    fn spawn(&self, job: Job<SimPlatform>) -> Result<(), String> {
        self.0.spawner().spawn("load", job(self.0.clone()));
        Ok(())
    }
}

/// The calls that the cluster has yet to get.
#[derive(Default)]
struct Calls(RefCell<Vec<(String, Edge, NodeId)>>);

impl Hooks for Calls {
    fn call<'a>(&'a self, action: &'a str, edge: Edge, node: &'a Node) -> LocalBoxFuture<'a, Option<Call>> {
        self.0.borrow_mut().push((action.to_owned(), edge, NodeId(node.id)));
        let call = Call { program: action.to_owned(), has_started: true, exit: Ok(0) };
        Box::pin(async { Some(call) })
    }
}

/// Ten seconds of load on one partition. `rest` continues the producer's table.
pub(super) fn scenario(cluster: &str, rest: &str) -> String {
    format!(
        "format = 1\nname = \"test\"\n[run]\nduration = \"10s\"\n\
         [cluster]\nbrokers = 3\nlatency = \"2ms..6ms\"\nconfig = {{ \"broker.session.timeout.ms\" = 3000 }}\n{cluster}\n\
         [topic.orders]\npartitions = 1\nreplication = 3\nconfig = {{ \"min.insync.replicas\" = 2 }}\n\
         [producer.shop]\ntopic = \"orders\"\nrate = \"500/s\"\n{rest}"
    )
}

pub(super) const GROUP: &str = "[consumer.billing]\ntopics = [\"orders\"]\nmembers = 1\n\
                     config = { \"auto.offset.reset\" = \"earliest\", \"session.timeout.ms\" = 6000 }\n";
pub(super) const LEADER_DIES: &str =
    "[fault.dies]\nat = \"2s\"\naction = \"crash\"\ntarget = \"leader(orders/0)\"\nfor = \"5s\"\n";

/// What somebody else does to the topic of a run, so long after its creation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Meddling {
    Deletes(Duration),
    Replaces(Duration),
}

impl Meddling {
    async fn act(self, platform: &SimPlatform, admin: &Admin<Pausable<SimPlatform>>, workload: &Workload) {
        let (Meddling::Deletes(after) | Meddling::Replaces(after)) = self;
        platform.clock().sleep(after).await;
        admin
            .delete_topics(vec![TopicRef { name: Some(workload.topics[0].clone()), id: TopicId::ZERO }])
            .await;
        if matches!(self, Meddling::Replaces(_)) {
            admin.create_topics(topics::to_create(workload)).await;
        }
    }
}

/// The node that a hook acts on, if any. Every hook succeeds.
type Really = fn(Edge, NodeId) -> Option<NodeId>;

pub(super) fn play(text: &str, seed: u64, budget: u64, really: Really) -> Run {
    play_with(text, seed, budget, really, None)
}

pub(super) fn play_with(
    text: &str,
    seed: u64,
    budget: u64,
    really: Really,
    meddling: Option<Meddling>,
) -> Run {
    let plan = tribunal_scenario::parse("test.toml", text).unwrap().0.variants.remove(0);
    let recorder = Rc::new(Recorder::new(ClusterView::of(&plan), Vec::new()));
    let mut cluster = Cluster::new(&plan, seed, &["bench".to_owned()], recorder, None);
    cluster.start_all();
    cluster.run_while(cluster.now().after(Duration::from_secs(10)), |_| true);
    let (security, client_id) = (ClientSecurity::default(), "bench".to_owned());
    let access = Access { servers: cluster.bootstrap(), security, client_id };
    let workload = Arc::new(Workload::new(plan, Style::default(), Duration::from_secs(1), "test"));
    let (calls, result) = (Rc::new(Calls::default()), Rc::new(RefCell::new(None)));
    let shared = (access, workload, calls.clone(), result.clone());
    let process = move |platform: SimPlatform| -> LocalBoxFuture<'static, ()> {
        let (access, workload, calls, result) = shared.clone();
        Box::pin(async move {
            let admin = access.kafka(Pausable::new(platform.clone()), Rng::from_seed(seed)).admin();
            admin.create_topics(topics::to_create(&workload)).await;
            let setup = Setup {
                workload: workload.clone(),
                access: &access,
                seed,
                budget: &Arc::new(Budget::new(budget)),
                interrupts: &Interrupts::default(),
                is_watching: false,
                grace: Duration::from_secs(10),
                hooks: Some(&*calls),
                progress: &|_| {},
            };
            let other = async {
                if let Some(meddling) = meddling {
                    meddling.act(&platform, &admin, &workload).await;
                }
            };
            result.replace(Some(join(run(&Simulated(platform.clone()), &setup), other).await.0));
        })
    };
    cluster.run_client("bench", Rc::new(process));
    let deadline = cluster.now().after(Duration::from_secs(900));
    while result.borrow().is_none() && cluster.now() < deadline {
        cluster.run_while(cluster.now().after(TICK), |_| true);
        for (action, edge, node) in calls.0.take() {
            let Some(host) = really(edge, node).map(cluster::Host::Node) else { continue };
            match (action.as_str(), edge) {
                ("pause", Edge::Begin) => cluster.pause(&host),
                ("pause", Edge::End) => cluster.resume(&host),
                (_, Edge::Begin) => cluster.crash(&host),
                (_, Edge::End) => cluster.start(&host),
            }
        }
    }
    result.take().expect("the run ends").unwrap()
}

pub(super) fn measured(text: &str, seed: u64) -> Run {
    play(text, seed, u64::MAX, |_, node| Some(node))
}

pub(super) fn verdict(run: &Run, guarantee: Guarantee) -> (Verdict, u64) {
    let judged = Judgement::of(run).verdicts.into_iter().find(|it| it.guarantee == guarantee).unwrap();
    (judged.verdict, judged.violated)
}

pub(super) fn is_allowed_by(verdict: &Verdict, setting: &str) -> bool {
    matches!(verdict, Verdict::Allowed(by) if by.sentence.contains(setting))
}

#[test]
fn safe_settings_hold_while_the_leader_dies_and_its_outage_is_listed() {
    for seed in 1..=5 {
        let run = measured(&scenario("", &[GROUP, LEADER_DIES].concat()), seed);
        let judgement = Judgement::of(&run);
        assert_eq!(judgement.verdicts.len(), 7);
        assert!(judgement.verdicts.iter().all(|it| it.verdict == Verdict::Held), "{:?}", judgement.verdicts);
        let change = &judgement.bench_run().leader_changes[0];
        assert!((2_000..4_500).contains(&(change.outage_ns / 1_000_000)), "{change:?}");
        assert_eq!(change.lost, Some(0));
    }
}

#[test]
fn a_loss_with_acks_1_is_allowed_and_listed_with_its_leader_change() {
    let text = scenario("", &format!("config = {{ acks = 1, \"linger.ms\" = 0 }}\n{LEADER_DIES}"));
    let mut lost = 0;
    for seed in 1..=8 {
        let run = measured(&text, seed);
        let (verdict, count) = verdict(&run, Guarantee::NoAckedRecordLost);
        assert!(if count > 0 { is_allowed_by(&verdict, "acks=1") } else { verdict == Verdict::Held });
        assert_eq!(Judgement::of(&run).bench_run().leader_changes[0].lost, Some(count));
        lost += count;
    }
    assert!(lost > 0);
}

#[test]
fn a_broker_that_acknowledges_too_early_breaks_the_guarantee() {
    let bug = "protocol = \"high-watermark-ignores-one-member\"";
    let lags = "[fault.lags]\nat = \"1s\"\naction = \"pause\"\ntarget = \"any-follower(orders/0)\"\nfor = \"1500ms\"\n";
    let text = scenario(bug, &[lags, LEADER_DIES].concat());
    let all: Vec<_> =
        (1..=8).map(|seed| verdict(&measured(&text, seed), Guarantee::NoAckedRecordLost)).collect();
    assert!(all.iter().any(|(_, lost)| *lost > 0), "{all:?}");
    assert!(all.iter().all(|(verdict, lost)| (*verdict == Verdict::Broken) == (*lost > 0)), "{all:?}");
}

#[test]
fn operations_that_reach_beyond_the_own_topics_are_refused_by_name() {
    for (action, why) in [
        ("'reassign', partition = 'orders/0', replicas = [2, 3], throttle = '1MB/s'", "has a `throttle`"),
        ("'expand', brokers = 1", "is `expand`"),
        ("'drain', target = 'leader(orders/0)'", "is `drain`"),
        ("'rolling-restart'", "is a `rolling-restart`"),
    ] {
        let text = scenario("", &format!("[fault]\nop = {{ at = '1s', action = {action} }}"));
        let (scenario, _) = tribunal_scenario::parse("test.toml", &text).expect("a scenario");
        let refusal = crate::faults::needs(&scenario.variants[0]).err().expect("it is refused");
        assert!(refusal.contains(&format!("[fault.op] {why}")), "{refusal}");
    }
}

#[test]
fn a_hook_that_does_nothing_tests_nothing() {
    let moves =
        "[fault.moves]\nat = \"3s\"\naction = \"reassign\"\npartition = \"orders/0\"\nreplicas = [2, 3]\n";
    let run = play(
        &scenario("", &[&LEADER_DIES.replace("leader(orders/0)", "broker 1"), moves].concat()),
        1,
        u64::MAX,
        |_, _| None,
    );
    assert!(Judgement::of(&run).verdicts.iter().all(|it| matches!(it.verdict, Verdict::NotTested { .. })));
}

#[test]
fn a_stall_counts_from_the_schedule_although_the_buffer_is_full() {
    let small = "config = { \"buffer.memory\" = 32768 }\n";
    let stall = "[fault.stall]\nat = \"10s\"\naction = \"pause\"\ntarget = \"all-brokers\"\nfor = \"5s\"\n";
    let text = scenario("", &[small, stall].concat()).replace("duration = \"10s\"", "duration = \"30s\"");
    let run = measured(&text.replace("= 3000", "= 9000"), 1);
    let figures = Judgement::of(&run).bench_run();
    assert!(figures.produce.p95_ns > Some(3_000_000_000), "{:?}", figures.produce);
    assert!(figures.service.p95_ns < Some(500_000_000), "{:?}", figures.service);
    assert_eq!(figures.generator_limit, None);
}

#[test]
fn a_member_that_crashes_leaves_records_unprocessed_only_if_it_commits_first() {
    let crash =
        "[fault.dies]\nat = \"3s\"\naction = \"crash\"\ntarget = \"consumer billing\"\nfor = \"1s\"\n";
    let judged = |commit: &str, seed| {
        let text = scenario("", &format!("{GROUP}commit = \"{commit}\"\nwork = \"1800us\"\n{crash}"));
        verdict(&measured(&text, seed), Guarantee::AtLeastOnceProcessing)
    };
    assert!((1..=4).all(|seed| judged("after-processing", seed) == (Verdict::Held, 0)));
    assert!((1..=4).any(|seed| is_allowed_by(&judged("before-processing", seed).0, "before-processing")));
}

#[test]
fn the_budget_stops_the_load_and_what_was_written_is_verified() {
    let run = play(&scenario("", "value-size = \"928B\"\n"), 1, 3_000_000, |_, node| Some(node));
    assert!(run.stopped.as_ref().is_some_and(|why| why.contains("--max-bytes")));
    assert_eq!(run.total(|it| it.counts.acked), 999);
    assert_eq!(verdict(&run, Guarantee::NoAckedRecordLost), (Verdict::Held, 0));
}

#[test]
fn a_fault_is_tested_only_if_each_of_its_brokers_stops() {
    let is_tested = |action: &str, target: &str, really| {
        let fault =
            format!("[fault.f]\nat = \"1s\"\naction = \"{action}\"\ntarget = {target}\nfor = \"1500ms\"\n");
        verdict(&play(&scenario("", &fault), 1, u64::MAX, really), Guarantee::NoAckedRecordLost).0
            == Verdict::Held
    };
    assert!(is_tested("pause", "\"broker 1\"", |_, node| Some(node)));
    assert!(!is_tested("pause", "\"broker 1\"", |_, _| Some(NodeId(2))));
    assert!(is_tested("crash", "\"all-brokers\"", |_, node| Some(node)));
    assert!(!is_tested("crash", "\"all-brokers\"", |_, node| (node == NodeId(1)).then_some(node)));
}

#[test]
fn a_cluster_has_not_recovered_while_a_broker_stays_away() {
    let run =
        play(&scenario("", LEADER_DIES), 1, u64::MAX, |edge, node| (edge == Edge::Begin).then_some(node));
    assert_eq!(verdict(&run, Guarantee::NoAckedRecordLost), (Verdict::Held, 0));
    assert!(
        matches!(verdict(&run, Guarantee::Recovers).0, Verdict::Undecided { reason } if reason.contains("ISR"))
    );
}

#[test]
fn records_that_expire_while_their_consumer_is_down_leave_its_guarantees_undecided() {
    let down = "[fault.down]\nat = \"1s\"\naction = \"crash\"\ntarget = \"consumer billing\"\nfor = \"8s\"\n";
    let text = scenario("", &[GROUP, down].concat())
        .replace(
            "= 3000",
            "= 3000, \"log.retention.check.interval.ms\" = 500, \"log.initial.task.delay.ms\" = 0",
        )
        .replace("replicas\" = 2", "replicas\" = 2, \"retention.ms\" = 2000, \"segment.ms\" = 1000");
    let run = measured(&text, 1);
    for guarantee in
        [Guarantee::NoAckedRecordLost, Guarantee::NoSkippedRecords, Guarantee::AtLeastOnceProcessing]
    {
        let (verdict, _) = verdict(&run, guarantee);
        assert!(
            matches!(&verdict, Verdict::Undecided { reason } if reason.contains("deleted")),
            "{verdict:?}"
        );
    }
}
