//! A user's own topology or function on trial.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use tribunal::client::{Kafka, ProducerRecord};
use tribunal::simulation::SimPlatform;
use tribunal::streams::{Builder, JoinWindows, ProcessingGuarantee};
use tribunal::{Guarantee, Judged, Outcome, ProgramTrial, trial_of_function, trial_of_topology};

fn with_clicks(trial: ProgramTrial) -> ProgramTrial {
    trial
        .input("clicks", (0..200).map(|at| (format!("user-{}", at % 9), format!("page-{at}"), at * 100)))
        .seeds(1..=1)
}

fn outcome(judged: &Judged, guarantee: Guarantee) -> Option<Outcome> {
    judged.variant("")?.outcome(guarantee)
}

fn message_of(trial: ProgramTrial) -> String {
    let panic =
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| trial.expect_met())).expect_err("it fails");
    panic.downcast_ref::<String>().expect("a message").clone()
}

#[test]
fn state_outside_a_store_is_found_with_either_guarantee() {
    fn numbered(builder: &Builder) {
        let mut counts = BTreeMap::<String, i64>::new();
        let number = move |user: String, _| {
            let count = counts.entry(user.clone()).or_default();
            *count += 1;
            (user, *count)
        };
        builder.stream::<String, String>("clicks").map(number).to("numbered");
    }
    for guarantee in [ProcessingGuarantee::AtLeastOnce, ProcessingGuarantee::ExactlyOnce] {
        let message = message_of(with_clicks(trial_of_topology(numbered)).guarantee(guarantee));
        assert!(
            message.contains("is broken in 1 of 1 runs")
                && message.contains("which a run without faults has"),
            "{message}"
        );
        assert!(message.contains(".seeds(1..=1)") && message.contains("report.html"), "{message}");
    }
}

#[test]
fn a_join_whose_results_depend_on_timing_is_no_false_alarm() {
    fn joined(builder: &Builder) {
        let views = builder.stream::<String, String>("views").rekey(|_, user| user.clone());
        let windows = JoinWindows::within(Duration::from_secs(1));
        let clicks = builder.stream::<String, String>("clicks");
        clicks.outer_join("near", &views, windows, |click, view| format!("{click:?} {view:?}")).to("joined");
    }
    let trial = with_clicks(trial_of_topology(joined))
        .input("views", (0..200).map(|at| ("any", format!("user-{}", at % 11), at * 100)));
    let judged = trial.guarantee(ProcessingGuarantee::ExactlyOnce).run().expect("it runs");
    assert!(judged.is_met());
    assert_eq!(outcome(&judged, Guarantee::ResultsEqualModel), Some(Outcome::Held));
    assert_eq!(outcome(&judged, Guarantee::StateEqualsChangelog), Some(Outcome::Held));
}

#[test]
fn a_record_that_stops_the_topology_fails_the_test_unless_it_has_a_dead_letter_topic() {
    let numbers = || {
        let trial = trial_of_topology(|builder| builder.stream::<String, i64>("numbers").to("copies"));
        trial.input("numbers", [("a", 1_i64, 0)]).input("numbers", [("a", "one", 1)]).faults("").seeds(1..=1)
    };
    let message = message_of(numbers());
    assert!(
        message.contains("could not be compared") && message.contains("cannot read the record at offset 1"),
        "{message}"
    );
    let judged =
        numbers().settings(&[("errors.dead.letter.queue.topic.name", "dead")]).run().expect("it runs");
    assert!(judged.is_met());
    assert_eq!(judged.variant("").expect("one").figures().streams["app"].results, 2);
}

/// Copies clicks, and commits before or after it has written the copies.
async fn copy(kafka: Kafka<SimPlatform>, commits_first: bool) -> Result<(), Box<dyn Error>> {
    let settings = [
        ("group.id", "copy"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("session.timeout.ms", "6000"),
    ];
    let (consumer, producer) = (kafka.consumer(&settings)?, kafka.producer(&[("linger.ms", "500")])?);
    consumer.subscribe(["clicks"], ())?;
    loop {
        let records = consumer.poll(Duration::from_secs(1)).await;
        if commits_first && !records.is_empty() {
            let _ = consumer.commit_sync(None).await;
        }
        let sends: Vec<_> = records
            .into_iter()
            .map(|record| producer.send(ProducerRecord::new("copies", record.value.unwrap_or_default())))
            .collect();
        let has_work = !sends.is_empty();
        for sent in sends {
            sent.await.into_result()?;
        }
        if has_work {
            let _ = consumer.commit_sync(None).await;
        }
    }
}

#[test]
fn a_function_that_commits_first_loses_records_and_one_that_commits_last_only_repeats_them() {
    let run = |commits_first| {
        with_clicks(trial_of_function(move |kafka| copy(kafka, commits_first)))
            .output("copies")
            .run()
            .expect("it runs")
    };
    let (early, late) = (run(true), run(false));
    assert_eq!(
        (early.is_met(), outcome(&early, Guarantee::AtLeastOnceProcessing)),
        (false, Some(Outcome::Broken))
    );
    assert_eq!(
        (late.is_met(), outcome(&late, Guarantee::AtLeastOnceProcessing)),
        (true, Some(Outcome::Held))
    );
    assert_eq!(outcome(&late, Guarantee::ExactlyOnceProcessing), Some(Outcome::Allowed));
}

#[test]
fn what_cannot_be_judged_is_refused_with_its_reason() {
    let refusal = |trial: ProgramTrial| trial.run().expect_err("it is refused").to_string();
    let copy = |builder: &Builder| builder.stream::<String, String>("clicks").to("copies");
    assert!(refusal(trial_of_topology(copy)).contains("no input"));
    assert!(
        refusal(trial_of_topology(copy).input("klicks", [("a", "b", 0)])).contains("does not read `klicks`")
    );
    assert!(
        refusal(with_clicks(trial_of_topology(copy)).settings(&[("procesing.guarantee", "x")]))
            .contains("did you mean `processing.guarantee`")
    );
    let failing = trial_of_function(|_| async { Err("no database") });
    let said = refusal(with_clicks(failing).output("copies"));
    assert!(said.contains("writes nothing") && said.contains("no database"), "{said}");
}
