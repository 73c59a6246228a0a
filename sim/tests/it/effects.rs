//! What racks, changes during a run, and faults of requests, clocks and processors do to a run.

mod changes;
mod machines;
mod metrics;
mod operations;
mod playback;
mod racks;
mod requests;
mod resources;
mod targets;

use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_engine::event::Event;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{GuaranteeVerdict, Outcome, RunArtifact, Variant};
use tribunal_scenario::seeds::SeedSet;
use tribunal_scenario::{Plan, parse};
use tribunal_sim::campaign::{self, CampaignOptions};
use tribunal_sim::evidence::history::Send;
use tribunal_sim::evidence::view::ClusterEventKind;
use tribunal_sim::report;
use tribunal_sim::run::{RunOptions, RunOutcome, run};

/// Three replicas of one partition, and a producer.
const ORDERS: &str = r#"
run.duration = "6s"
topic.orders = { replicas = [[1, 2, 3]], config = { "min.insync.replicas" = 2 } }
producer.shop = { topic = "orders", rate = "20/s" }
"#;

/// One run and its verdicts.
struct Ran {
    run: RunOutcome,
    artifact: RunArtifact,
}

/// Runs the parts of a scenario, in which no guarantee may be broken.
#[track_caller]
fn ran(parts: &[&str]) -> Ran {
    let text = format!("format = 1\nname = \"effect\"\n{}", parts.join("\n"));
    let (scenario, _) = parse("effect.toml", &text).unwrap_or_else(|problems| panic!("{problems}"));
    let options = CampaignOptions { seeds: SeedSet::List(vec![1]), variants: vec![0], jobs: 1 };
    let kept = OnceLock::new();
    let runner = |plan: &Plan, seed: u64| {
        let outcome = run(plan, seed, RunOptions::default());
        kept.get_or_init(|| outcome.clone());
        outcome
    };
    let campaign = campaign::run(&scenario, &options, &runner, &|_| {}, &AtomicBool::new(false));
    let artifact = report::artifact(&scenario, &[], &campaign, "test");
    let broken = artifact.variants[0].verdicts.iter().find(|verdict| verdict.outcome == Outcome::Broken);
    assert_eq!(broken.map(|verdict| &verdict.explanation), None);
    Ran { run: kept.into_inner().expect("a run"), artifact }
}

impl Ran {
    fn variant(&self) -> &Variant {
        &self.artifact.variants[0]
    }

    fn verdict(&self, guarantee: &str) -> &GuaranteeVerdict {
        self.variant().verdicts.iter().find(|verdict| verdict.guarantee == guarantee).expect("a verdict")
    }

    /// Seconds since the load began.
    fn second(&self, at: Instant) -> f64 {
        at.since(self.run.load().0).as_secs_f64()
    }

    /// What the first producer sent within these seconds of the load; never nothing.
    #[track_caller]
    fn sends(&self, seconds: Range<f64>) -> Vec<&Send> {
        let all = self.run.history.sends[0].iter();
        let sends: Vec<_> = all.filter(|send| seconds.contains(&self.second(send.invoked))).collect();
        assert!(!sends.is_empty());
        sends
    }

    /// The shortest and the longest time until those sends were acknowledged.
    #[track_caller]
    fn latency(&self, seconds: Range<f64>) -> (Duration, Duration) {
        let latency = |send: &Send| {
            assert!(send.acknowledged().is_some(), "{send:?}");
            send.completed.expect("acknowledged").since(send.invoked)
        };
        let mut all: Vec<_> = self.sends(seconds).into_iter().map(latency).collect();
        all.sort_unstable();
        (all[0], all[all.len() - 1])
    }

    /// The machines that the first fault hit.
    fn hit(&self) -> Vec<String> {
        self.run.faults[0].targets.iter().map(ToString::to_string).collect()
    }

    /// The events of the cluster from the start of the load, each with its second.
    fn events(&self) -> impl Iterator<Item = (f64, &Event)> {
        let during =
            self.run.view.cluster_events.iter().filter(|cluster_event| cluster_event.at >= self.run.load().0);
        during.filter_map(|cluster_event| match &cluster_event.what {
            ClusterEventKind::Event(event) => Some((self.second(cluster_event.at), event)),
            _ => None,
        })
    }

    fn longest_outage(&self) -> f64 {
        let outage = self.variant().figures.longest_outage.as_ref();
        outage.map_or(0.0, |outage| Duration::from_nanos(outage.end_ns - outage.start_ns).as_secs_f64())
    }
}

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}
