//! The steps of the player, the metrics and the alerts of the sample.

use tribunal_results::artifact::{
    AlertFinding, AlertRule, AlertTrial, BrokerState, FindingKind, Harm, MemberAtStep, MetricSeries, Metrics,
    Playback, PlaybackStep, RecordAtStep, ReplicaAtStep, RuleStatus, StepTable,
};

use super::S;

pub(crate) fn playback(lost: u64) -> Playback {
    let step = |second: u64, caption: &str, state: BrokerState| {
        let replica = |broker: i32, state, log_end: u64| ReplicaAtStep {
            broker,
            state,
            log_end,
            high_watermark: (state == BrokerState::Up).then_some(8),
            records: [3, 7, 8]
                .map(|offset| (offset < log_end).then_some(RecordAtStep { epoch: 0, lost: offset == 8 }))
                .into(),
        };
        let partitions = vec!["orders/0".to_owned()];
        PlaybackStep {
            at_ns: second * S,
            caption: caption.to_owned(),
            leader: Some(1),
            epoch: 0,
            isr: vec![1, 2],
            offsets: vec![3, 7, 8],
            replicas: vec![replica(1, state, 9), replica(2, BrokerState::Up, 8)],
            committed: Some(3),
            members: vec![MemberAtStep {
                name: "checkout-0".to_owned(),
                state: "running".to_owned(),
                partitions,
            }],
            more_members: 2,
            unowned: vec!["orders/1".to_owned()],
            so_far: Harm { lost: if state == BrokerState::Down { lost } else { 0 }, ..Harm::default() },
            tables: vec![StepTable {
                title: "Sites".to_owned(),
                columns: vec!["Site".to_owned(), "Not in another site".to_owned()],
                rows: vec![vec!["east".to_owned(), "12".to_owned()]],
            }],
        }
    };
    let steps = vec![
        step(2, "Load begins.", BrokerState::Up),
        step(10, "Just before the loss.", BrokerState::Up),
        step(11, "Fault kill-leader hits broker 1.", BrokerState::Down),
    ];
    Playback { partition: "orders/0".to_owned(), group: "billing".to_owned(), opens_at: 1, steps }
}

pub(crate) fn metrics() -> Metrics {
    let series = |name: &str, source: &str, thousandths: &[Option<u64>]| MetricSeries {
        name: name.to_owned(),
        source: source.to_owned(),
        thousandths: thousandths.to_vec(),
    };
    let rate = [Some(1_500), None, Some(90_000), Some(90_000), Some(90_000)];
    let all = [("record-send-rate", ""), ("record-send-rate", "checkout")]
        .map(|(name, source)| series(name, source, &rate));
    Metrics {
        resources: Vec::new(),
        sites: Vec::new(),
        connectors: Default::default(),
        interval_ns: 10 * S,
        series: all.into_iter().chain([series("offline-partitions", "", &[Some(0)])]).collect(),
    }
}

pub(crate) fn alerts() -> AlertTrial {
    let reason = "no series of this scenario matches checkout".to_owned();
    AlertTrial {
        interval_ns: S,
        timings: 1,
        runs: 15,
        ignored_matchers: vec!["job=\"checkout\"".to_owned()],
        rules: vec![AlertRule {
            name: "Lag".to_owned(),
            file: "rules.yml".to_owned(),
            line: 4,
            status: RuleStatus::NotTested,
            reason,
            needs_fault_ns: None,
        }],
        findings: vec![AlertFinding {
            variant: "acks=1".to_owned(),
            fault: "kill-leader".to_owned(),
            kind: FindingKind::MissedLoss,
            times: 5,
            lost: 12,
            longest_outage_ns: 7 * S,
            alerts: Vec::new(),
            sentence: "Fault kill-leader lost 12 records, and no alert fired.".to_owned(),
        }],
    }
}
