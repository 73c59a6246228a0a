//! Without `promtool`: `tests/alerts.py` has the tests that need it.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use proptest::prelude::{ProptestConfig, proptest};
use tribunal_engine::id::NodeId;
use tribunal_results::artifact::{AlertTrial, FindingKind, RuleStatus};

use crate::process::Limited;
use crate::promtool::{State, states};
use crate::schedule::Schedule;
use crate::{Evaluation, Incident, Rules, Run, Scrapes, compare, promql};

const SECOND: u64 = 1_000_000_000;
const URP: &str = "kafka_server_replicamanager_underreplicatedpartitions";

fn rules(rules: &[&str]) -> Rules {
    let listed: String =
        rules.iter().map(|rule| format!("  - {{ {} }}\n", rule.replace("URP", URP))).collect();
    Rules::read(&[("rules.yml", &format!("groups:\n- name: g\n  rules:\n{listed}"))]).unwrap()
}

fn metrics(expr: &str) -> Vec<String> {
    promql::scan(expr).selectors.into_iter().map(|selector| selector.metric).collect()
}

#[test]
fn functions_keywords_labels_and_strings_are_no_metrics() {
    assert_eq!(
        metrics("sum by (a, b) (rate(x{c=\"}y\"}[5m] offset 1h)) > bool 1e3 and on (d) group_left z:w"),
        ["x", "z:w"]
    );
    assert_eq!(
        metrics("SUM(x) WITHOUT (a) # y\n unless label_replace(z, \"a\", '$1', `b`, \"\\\"c\") < Inf"),
        ["x", "z"]
    );
    assert_eq!(metrics("max_over_time(x[10m:30s]) / {job=\"a\"} @ end()"), ["x", ""]);
    let reads = promql::scan("x[1m30s] + y[10m:1h] offset 2d");
    assert_eq!((reads.range_ns, reads.offset_ns), (600 * SECOND, 172_800 * SECOND));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_expression_is_read(expr in "[a-c0-9é{}\\[\\]()\"'`\\\\#,=:\n ]{0,30}") {
        let text = format!("groups: [{{ rules: [{{ alert: A, expr: {} }}] }}]", serde_json::Value::from(expr));
        assert_eq!(Rules::read(&[("rules.yml", &text)]).unwrap().all.len(), 1);
    }
}

#[test]
fn matchers_of_a_deployment_are_removed_and_those_of_kafka_stay() {
    let rules = rules(&[
        r#"alert: A, expr: 'kafka_consumergroup_lag{namespace="a", topic=~"b,c"} > 1 or up{job="kafka"} == 0'"#,
    ]);
    assert_eq!(
        rules.all[0].adapted,
        r#"kafka_consumergroup_lag{topic=~"b,c"} > 1 or up{process_roles=~".*broker.*"} == 0"#
    );
    assert_eq!(Vec::from_iter(rules.ignored_matchers), [r#"job="kafka""#, r#"namespace="a""#]);
}

#[test]
fn a_rule_on_other_metrics_or_targets_is_not_evaluated() {
    let rules = rules(&[
        "alert: Indirect, expr: second > 1",
        "record: second, expr: first",
        "record: first, expr: jvm_threads",
        r#"alert: Exporter, expr: 'up{job="kafka-exporter"} == 0'"#,
        r#"alert: Nameless, expr: '{__name__=~"kafka.*"}'"#,
        "record: all, expr: sum(URP), labels: { team: data }",
        r#"alert: Recorded, expr: 'all{team="data"} > 0'"#,
    ]);
    assert_eq!(rules.usable().map(|(_, rule)| rule.name.as_str()).collect::<Vec<_>>(), ["all", "Recorded"]);
    let why = "it needs the recording rule first, and Tribunal does not have the metric jvm_threads";
    assert_eq!(rules.all[0].unusable.as_deref(), Some(why));
    assert_eq!(rules.all[6].adapted, r#"all{team="data"} > 0"#);
}

#[test]
fn up_means_our_brokers_only_if_its_matchers_say_so() {
    let is_evaluated =
        |matchers: &&str| rules(&[&format!("alert: A, expr: 'up{{{matchers}}} == 0'")]).usable().count() == 1;
    let ours = [
        r#"job="kafka", env!="dev""#,
        r#"job=~"kafka.*", job!="kafka-exporter""#,
        r#"role=~"brokers?-[0-9]+""#,
        "",
    ];
    let others = [
        r#"job!="kafka""#,
        r#"job!~"kafka.*""#,
        r#"job="mqtt-broker""#,
        r#"job="kafka", role!="broker""#,
        r#"a!="b""#,
    ];
    assert_eq!(ours.into_iter().chain(others).filter(is_evaluated).collect::<Vec<_>>(), ours);
}

#[test]
fn a_bad_file_is_refused_with_its_line() {
    let problem = |text: &str| Rules::read(&[("r.yml", text)]).unwrap_err().to_string();
    assert!(problem("a: b").starts_with("r.yml:1: no rule found"));
    assert!(
        problem("groups: [{ rules: [{ alert: A, expr: up, for: {{ .Values.for }} }] }]")
            .contains("render it first")
    );
    assert!(problem("groups: [").contains("invalid YAML"));
    assert!(
        problem("groups:\n- rules:\n  - alert: A\n    fro: 1m")
            .starts_with("r.yml:3: a rule has no key `fro`")
    );
    assert!(
        problem("spec:\n groups:\n - rules: [{ alert: A, expr: up, for: 5 }]")
            .contains("`for: 5` is not a duration")
    );
}

#[test]
fn a_series_is_stale_once_when_it_stops() {
    let mut scrapes = Scrapes::for_rules(&rules(&["alert: A, expr: up == 0"]));
    for nodes in [&[][..], &[(NodeId(1), "broker", true)], &[(NodeId(1), "broker", false)], &[], &[]] {
        scrapes.add((0, SECOND), nodes.iter().copied(), [].iter());
    }
    assert_eq!(scrapes.notation(0..5).map(|(_, values)| values).collect::<Vec<_>>(), ["_ 1 0 stale _"]);
}

#[test]
fn a_rule_is_firing_if_any_of_its_alerts_is() {
    let both = r#"{alertstate="firing", tribunal_rule="12"} 1E+00, {alertstate="pending", tribunal_rule="12"} 2E+00, {} 0E+00"#;
    let read = states(&["{} 0E+00", r#""{alertstate=\"pending\", tribunal_rule=\"12\"} 1E+00""#, both]);
    assert_eq!(Vec::from_iter(read), [(12, vec![State::Inactive, State::Pending, State::Firing])]);
}

fn fault(name: &str, from: u64, to: u64, lost: u64) -> Incident {
    let (active_ns, recovered_ns) = (from * SECOND..to * SECOND, to * SECOND);
    Incident {
        fault: name.to_owned(),
        active_ns,
        recovered_ns,
        impact_until_ns: recovered_ns,
        lost,
        lost_at_ns: from * SECOND,
        ..Incident::default()
    }
}

/// One rule, with a letter for each second: `p` while it is pending, `F` while it is firing. The load ends after 16 seconds.
fn trial(rule: &str, incidents: &[Incident], letters: &str) -> AlertTrial {
    scraped_every(1, &[&format!("alert: A, {rule}")], incidents, &[(0, letters)])
}

/// The same for the first of some rules, with a letter for each scrape, on schedules that begin so many seconds before the run.
fn scraped_every(
    seconds: u64,
    all: &[&str],
    incidents: &[Incident],
    schedules: &[(u64, &str)],
) -> AlertTrial {
    let state = |letter| match letter {
        'p' => State::Pending,
        'F' => State::Firing,
        _ => State::Inactive,
    };
    let evaluation = |(lead, letters): &(u64, &str)| {
        let (scrape_ns, lead_ns) = (seconds * SECOND, lead * SECOND);
        let end_ns = (letters.len() as u64 - 1) * scrape_ns - lead_ns;
        let schedule =
            Schedule { start_ns: 0, end_ns, sample_ns: SECOND, scrape_ns, step_ns: scrape_ns, lead_ns };
        Evaluation {
            schedule,
            states: [(0, letters.chars().map(state).collect())].into(),
            ..Evaluation::default()
        }
    };
    let run = Run {
        seed: 1,
        load_end_ns: 16 * seconds * SECOND,
        incidents: incidents.to_vec(),
        evaluations: schedules.iter().map(evaluation).collect(),
        ..Run::default()
    };
    compare(&rules(all), &[run])
}

fn kinds(trial: &AlertTrial) -> Vec<(&str, FindingKind)> {
    trial.findings.iter().map(|finding| (finding.fault.as_str(), finding.kind)).collect()
}

#[test]
fn an_alert_belongs_to_the_fault_during_which_its_condition_became_true() {
    use FindingKind::{AlertWithoutImpact, DetectedLoss, MissedLoss, Quiet};
    let faults = [fault("restart", 1, 3, 0), fault("crash", 8, 10, 5)];
    let early = trial("expr: URP, for: 1s", &faults, "..pF..............");
    assert_eq!(kinds(&early), [("restart", AlertWithoutImpact), ("crash", MissedLoss)]);
    let late = trial("expr: URP, for: 5s", &faults, ".........pppppF...");
    assert_eq!(kinds(&late), [("restart", Quiet), ("crash", DetectedLoss)]);
    assert_eq!(late.findings[1].alerts[0].delay_ns, 6 * SECOND);
    let always = trial("expr: vector(1)", &faults, "FFFFFFFFFFFFFFFFFF");
    assert_eq!(kinds(&always), [("restart", Quiet), ("crash", MissedLoss), ("", AlertWithoutImpact)]);
    let after_the_load = trial("expr: URP", &faults, ".................F");
    assert_eq!((after_the_load.findings.len(), after_the_load.rules[0].status), (2, RuleStatus::Silent));
}

#[test]
fn a_harmless_fault_does_not_get_the_alert_of_a_harmful_one() {
    let faults = [fault("crash", 2, 10, 5), fault("restart", 4, 8, 0)];
    let trial = trial("expr: URP", &faults, ".....FF...........");
    assert_eq!(kinds(&trial), [("crash", FindingKind::DetectedLoss), ("restart", FindingKind::Quiet)]);
}

#[test]
fn a_rule_that_had_no_time_is_not_tested() {
    let faults = [fault("crash", 2, 8, 0)];
    let short = &trial("expr: URP, for: 1m", &faults, ".....ppp..........").rules[0];
    assert_eq!((short.status, short.needs_fault_ns), (RuleStatus::NotTested, Some(65 * SECOND)));
    assert_eq!(
        trial("expr: URP, for: 5s", &faults, ".....ppp..........").rules[0].status,
        RuleStatus::Silent
    );
    assert!(trial("expr: URP, for: 5s", &faults, ".....ppp").rules[0].reason.contains("still pending"));
    let unfilled = trial("expr: 'rate(URP[5m]) < 1'", &faults, ".FFFFFFFFFFFFFFFFF");
    assert!(unfilled.rules[0].reason.contains("range"));
    assert_eq!(kinds(&unfilled), []);
    assert!(trial("expr: URP offset 1h", &faults, "....").rules[0].reason.contains("offset"));
}

#[test]
fn the_recovery_from_a_fault_does_not_claim_the_alert_of_the_next() {
    let faults =
        [Incident { recovered_ns: 14 * SECOND, ..fault("crash", 1, 3, 5) }, fault("restart", 8, 12, 0)];
    let kinds_with = |letters| {
        trial("expr: URP", &faults, letters).findings.iter().map(|one| one.kind).collect::<Vec<_>>()
    };
    assert_eq!(kinds_with(".......F.........."), [FindingKind::DetectedLoss, FindingKind::Quiet]);
    assert_eq!(kinds_with(".........F........"), [FindingKind::MissedLoss, FindingKind::AlertWithoutImpact]);
}

#[test]
fn a_range_matters_only_while_it_is_not_full_or_if_it_outlasts_the_faults() {
    let faults = [fault("crash", 6, 12, 5)];
    let settled = trial("expr: 'rate(URP[4s]) == 0'", &faults, ".FF.......FF......");
    assert_eq!(kinds(&settled), [("crash", FindingKind::DetectedLoss)]);
    let long = &trial("expr: 'changes(URP[10m]) == 0'", &faults, "..................").rules[0];
    assert_eq!((long.status, long.needs_fault_ns), (RuleStatus::NotTested, Some(600 * SECOND)));
}

#[test]
fn the_name_of_a_rule_has_no_control_character() {
    assert_eq!(rules(&[r#"alert: "A\n\e[31mB", expr: URP > 0"#]).all[0].name, r"A\n\u{1b}[31mB");
}

#[test]
fn names_and_labels_that_production_lacks_are_not_evaluated() {
    let why = |expr: &str| rules(&[&format!("alert: A, expr: '{expr}'")]).all[0].unusable.clone();
    for (expr, part) in [
        (r#"URP{broker=~"1|2|3"} > 0"#, "no label `broker`"),
        (
            "sum by (controller) (kafka_controller_kafkacontroller_activecontrollercount)",
            "no label `controller`",
        ),
        ("URP and on (broker) URP", "no label `broker`"),
        (
            "kafka_server_brokertopicmetrics_bytesin_rate < 1",
            "nearest is kafka_server_brokertopicmetrics_bytesin_total",
        ),
        ("kafka_server_ReplicaManager_LeaderCount", "nearest is kafka_server_replicamanager_leadercount"),
    ] {
        assert!(why(expr).is_some_and(|why| why.contains(part)), "{expr}: {:?}", why(expr));
    }
    assert_eq!(why("sum without (broker) (URP) or sum by (pod) (URP)"), None);
    assert_eq!(why(r#"sum by (broker) (label_replace(URP, "broker", "$1", "pod", "(.*)"))"#), None);
}

#[test]
fn a_rule_that_was_not_evaluated_misses_nothing() {
    let (faults, quiet) = ([fault("crash", 2, 8, 5)], [(0, "..................")]);
    let with = |rules: &[&str]| scraped_every(1, rules, &faults, &quiet);
    let (known, unknown) = ("alert: A, expr: URP > 9", "alert: B, expr: jvm_threads > 9");
    assert_eq!(with(&[known]).sentence(), "Alerts missed a loss in fault crash.");
    assert_eq!(kinds(&with(&[known, unknown])), [("crash", FindingKind::NotTested)]);
    assert_eq!(kinds(&with(&[unknown])), []);
    let harmless = scraped_every(1, &[known, unknown], &[fault("restart", 2, 8, 0)], &quiet);
    assert_eq!(kinds(&harmless), [("restart", FindingKind::QuietAsTested)]);
    assert_eq!(
        with(&[unknown]).sentence(),
        "No alert rule was tested (B: Tribunal does not have the metric jvm_threads)."
    );
}

#[test]
fn an_alert_that_needs_a_lucky_scrape_detects_nothing() {
    let (rule, faults) = (["alert: A, expr: URP > 0"], [fault("crash", 25, 40, 5)]);
    assert_eq!(
        kinds(&scraped_every(30, &rule, &faults, &[(0, ".F..")])),
        [("crash", FindingKind::DetectedLoss)]
    );
    let both = scraped_every(30, &rule, &faults, &[(0, ".F.."), (15, "....")]);
    assert_eq!(kinds(&both), [("crash", FindingKind::MissedLoss)]);
    assert!(
        both.findings[0].sentence.ends_with("Only at others did A fire."),
        "{}",
        both.findings[0].sentence
    );
}

#[test]
fn only_a_rule_that_looks_back_sees_a_fault_between_two_scrapes() {
    let faults = [fault("crash", 35, 40, 5), fault("restart", 55, 65, 0)];
    let first = |rule: &str| scraped_every(30, &[rule], &faults, &[(0, "..F.")]).findings[0].kind;
    assert_eq!(first("alert: A, expr: URP > 0"), FindingKind::MissedLoss);
    assert_eq!(first("alert: A, expr: 'changes(URP[1m]) > 0'"), FindingKind::DetectedLoss);
}

#[test]
fn an_alert_that_only_waits_for_its_next_evaluation_does_not_detect_the_next_fault() {
    let faults = [fault("restart", 25, 35, 0), fault("crash", 45, 50, 5)];
    let trial = scraped_every(30, &["alert: A, expr: URP > 0"], &faults, &[(0, ".F..")]);
    assert_eq!(
        kinds(&trial),
        [("restart", FindingKind::AlertWithoutImpact), ("crash", FindingKind::MissedLoss)]
    );
}

#[test]
fn a_range_must_hold_the_samples_that_its_function_needs() {
    let is_short = |expr: &str| {
        let rule = format!("alert: A, expr: '{expr}'");
        scraped_every(30, &[&rule], &[fault("crash", 5, 70, 5)], &[(0, "....")]).rules[0]
            .reason
            .contains("too short")
    };
    assert!(is_short("sum(increase(URP[59s])) > 0") && is_short("max_over_time(URP[29s])"));
    assert!(
        !is_short("increase(URP[1m])")
            && !is_short("max_over_time(URP[30s])")
            && !is_short("delta(URP[10s:1s])")
    );
}

#[test]
fn schedules_are_spread_over_the_scrapes_and_over_the_slowest_group() {
    let text = "groups: [{ interval: 3m, rules: [{ alert: A, expr: up }] }, { interval: 20s, rules: [{ alert: B, expr: up }] }]";
    let schedule =
        Schedule { end_ns: 40 * SECOND, sample_ns: SECOND, scrape_ns: 30 * SECOND, ..Schedule::default() };
    let all = schedule.shifted(&Rules::read(&[("r.yml", text)]).unwrap());
    assert_eq!(Vec::from_iter(all.iter().map(|one| one.lead_ns / SECOND)), [0, 35, 70, 105, 140, 175]);
    assert_eq!((all[1].step_ns, Vec::from_iter(all[1].samples(5))), (20 * SECOND, vec![0, 0, 25, 40]));
    let bad = Rules::read(&[("r.yml", &text.replace("3m", "3"))]).unwrap_err().to_string();
    assert!(bad.starts_with("r.yml:1: the `interval` of a group"), "{bad}");
}

#[test]
fn a_program_that_takes_too_long_is_ended() {
    let stop = AtomicBool::new(false);
    let error = Limited::new("sleep", Duration::from_millis(20), &stop).call(&["600"], &[]).unwrap_err();
    assert!(error.to_string().starts_with("it took more than"), "{error}");
}
