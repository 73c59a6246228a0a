//! The changelogs that release 72f783e5 wrote still restore.

use std::time::Duration;

use bytes::Bytes;
use tribunal_engine::id::TopicName;
use tribunal_streams::{Builder, JoinWindows, Output, Plan, RawRecord, SessionWindows, Task, TimeWindows};

use crate::topologies::text;

/// What that release processed, as topic, key, value and timestamp. It committed after each record.
const BEFORE: [(&str, &str, &str, i64); 7] = [
    ("table", "ada", "FR", 0),
    ("left", "ada", "a1", 1),
    ("right", "ada", "r1", 2),
    ("left", "bob", "b1", 12),
    ("left", "ada", "a2", 13),
    ("left", "ada", "a3", 15),
    ("right", "eve", "r2", 16),
];

/// It has every kind of store.
fn topology(builder: &Builder) {
    let ms = Duration::from_millis;
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    let grouped = left.group_by_key();
    grouped.count("count").map_values(|count| count.to_string()).to("count");
    let windows = grouped.windowed_by(TimeWindows::tumbling(ms(10))).count("window").final_results();
    windows.map(|window, count| (window.key, format!("{}:{count}", window.start))).to("window");
    let sessions = grouped.sessions(SessionWindows::with_gap(ms(5))).count("session").final_results();
    sessions.map(|it, count| (it.key, format!("{}-{}:{count}", it.start, it.end))).to("session");
    left.outer_join("join", &right, JoinWindows::within(ms(5)), |left, right| {
        text(left) + "+" + &text(right)
    })
    .to("join");
    left.join_table(&builder.table::<String, String>("table"), |_, country| country).to("lookup");
}

fn task() -> Task {
    Task::new(&Plan::of("released", &topology).expect("a plan"), &topology, 0, 0).expect("a task")
}

fn process(
    task: &mut Task,
    (topic, key, value, timestamp): (&str, &'static str, &'static str, i64),
) -> String {
    let record =
        RawRecord { key: Some(key.into()), value: Some(value.into()), timestamp, headers: Vec::new() };
    task.process(&TopicName::new(topic), 0, record).expect("it is processed");
    let shown = |field: Option<Bytes>| text(field.as_deref().map(String::from_utf8_lossy));
    let outputs = task
        .outputs()
        .map(|Output { topic, record, .. }| format!("{topic}/{}={}", shown(record.key), shown(record.value)));
    outputs.collect::<Vec<_>>().join(" ")
}

fn unhex(text: &str) -> Option<Bytes> {
    let byte = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).expect("two hexadecimal digits");
    (text != "null").then(|| (0..text.len()).step_by(2).map(byte).collect())
}

#[test]
fn every_kind_of_store_continues_from_its_changelog() {
    let (mut restored, mut uninterrupted) = (task(), task());
    for line in include_str!("../changelogs-72f783e5.txt").lines().filter(|line| !line.starts_with('#')) {
        let [store, key, value, timestamp] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let timestamp = timestamp.parse().expect("a timestamp");
        let record = RawRecord { key: unhex(key), value: unhex(value), timestamp, headers: Vec::new() };
        restored.restore(store, [&record]).expect("it is restored");
    }
    for input in BEFORE {
        process(&mut uninterrupted, input);
    }
    assert_eq!(restored.state().expect("its state"), uninterrupted.state().expect("its state"));
    for (input, outputs) in [
        // Its window and its session have closed.
        (("left", "ada", "late", 3), "count/ada=4 join/ada=late+null lookup/ada=FR"),
        (("right", "ada", "r3", 17), "join/ada=a2+r3 join/ada=a3+r3"),
        (
            ("left", "ada", "a4", 18),
            "count/ada=5 session/bob=12-12:1 join/bob=b1+null join/ada=a4+r3 lookup/ada=FR",
        ),
        (
            ("left", "bob", "b2", 40),
            "count/bob=2 window/ada=10:3 window/bob=10:1 session/ada=13-18:3 join/eve=null+r2",
        ),
    ] {
        assert_eq!(process(&mut restored, input), outputs);
    }
}
