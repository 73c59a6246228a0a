//! The outputs of Kafka Streams for the same inputs.

use std::time::Duration;

use tribunal_streams::TestDriver;

use crate::topologies::{self, text};

/// Parts of the titles of runs whose operators do not exist here.
const LEFT_OUT: [&str; 7] = [
    "sliding",
    " FK ",
    "GlobalKTable",
    "cogroup",
    "untilTimeLimit",
    "maxRecords",
    "tombstone of never-emitted",
];

/// Runs that differ on purpose, with all outputs in order. With in-memory stores, Kafka's `onWindowClose` loses the result of a
/// window that expires in the step that closes it. And Kafka holds unmatched records back for up to a second of the wall clock.
const DIFFERENT: [(&str, &str); 6] = [
    ("emit on window close tumbling 5 grace 0", "|| j@0-5=1/4  k@0-5=1/0|k@5-10=1/5|"),
    ("emit-final tumbling 5 grace 0 (clock moves)", "||||j@0-5=1/4  k@0-5=1/0||k@5-10=1/5||||k@10-15=1/10"),
    ("emit-final hopping 10/5 grace 0 (clock moves)", "||||k@0-10=2/7||k@5-15=2/12  k@10-20=1/12"),
    ("session emit final", "|||k@0-9=3/9|k@15-15=1/15"),
    ("emit-final session gap 5 (clock moves)", "||||||k@0-9=3/9||k@15-15=1/15"),
    ("left default emit interval 1s", "|k=[A,null]/0|k=[B,null]/20||k=[C,null]/40"),
];

/// The title of each run, and its inputs with their outputs.
fn runs() -> impl Iterator<Item = (&'static str, Vec<(&'static str, &'static str)>)> {
    include_str!("../recorded.txt").split("## ").skip(1).map(|run| {
        let (title, lines) = run.split_once('\n').expect("a title");
        let steps = lines.lines().filter_map(|line| line.split_once("->"));
        (title, steps.map(|(input, outputs)| (input.trim(), outputs.trim())).collect())
    })
}

fn outputs(driver: &mut TestDriver, input: &str) -> String {
    let [topic, key, value, time] = input.split([':', '=', '/']).collect::<Vec<_>>()[..] else {
        panic!("{input}")
    };
    let nullable = |text: &str| (text != "null").then(|| text.to_owned());
    match topic {
        "WALL" => driver.advance_wall_clock(Duration::from_millis(time.parse().expect("a time"))),
        _ => driver.pipe(topic, nullable(key), nullable(value), time.parse().expect("a time")),
    }
    .expect("it is processed");
    let records = driver.read::<Option<String>, Option<String>>("out").expect("text");
    let printed = records.into_iter().map(|record| match text(record.value) {
        // The processor of the run on punctuation printed these.
        value if ["P", "ST", "WC"].iter().any(|start| value.starts_with(start)) => value,
        value => format!("{}={value}/{}", text(record.key), record.timestamp),
    });
    printed.collect::<Vec<_>>().join("  ")
}

fn check(restarts: bool) {
    let (mut wrong, mut compared) = (Vec::new(), 0);
    for (title, steps) in runs() {
        let Some(topology) = topologies::of(title) else {
            assert!(LEFT_OUT.iter().any(|part| title.contains(part)), "{title} has no topology");
            continue;
        };
        let expected: Vec<&str> = match DIFFERENT.iter().find(|(different, _)| *different == title) {
            Some((_, outputs)) => outputs.split('|').map(str::trim).collect(),
            None => steps.iter().map(|(_, outputs)| *outputs).collect(),
        };
        let mut driver = TestDriver::new(topology).expect("a valid topology");
        let step = |(input, _): &(&str, &str)| {
            // The schedule of a punctuation is not state.
            if restarts && !title.starts_with("punctuate") {
                driver.restart().expect("it restarts");
            }
            outputs(&mut driver, input)
        };
        let actual: Vec<String> = steps.iter().map(step).collect();
        if actual != expected {
            wrong.push(format!("{title}:\n  expected {expected:?}\n  actual   {actual:?}"));
        }
        compared += 1;
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!((compared, runs().count()), (80, 94));
}

#[test]
fn the_outputs_equal_those_of_kafka_streams() {
    check(false);
}

/// Kafka Streams forgets the stream time of its operators, and then accepts a late record into a closed window (KAFKA-20099).
#[test]
fn and_stay_the_same_with_a_restart_before_every_record() {
    check(true);
}

/// In this run, Kafka Streams replaced the count of the closed window with 1.
#[test]
fn a_late_record_after_a_restart_leaves_a_closed_window_alone() {
    let mut driver =
        TestDriver::new(topologies::of("tumbling 5, grace 0").expect("a topology")).expect("it is valid");
    for input in ["a:k=x/1", "a:k=x/100"] {
        outputs(&mut driver, input);
    }
    driver.restart().expect("it restarts");
    assert_eq!(["a:k=x/3", "a:k=x/101"].map(|input| outputs(&mut driver, input)), ["", "k@100-105=2/101"]);
}
