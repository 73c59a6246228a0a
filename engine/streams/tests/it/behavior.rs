//! What the recorded runs do not cover: serdes, errors, custom processors, and the plan.

use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::{ProptestConfig, any, proptest};
use tribunal_streams::{
    Application, Builder, Config, Error, JoinWindows, Json, OnUnreadable, Plan, Processor, Punctuation,
    RawRecord, Record, Serde, Session, SessionWindows, TestDriver, TimeWindows, Windowed,
};

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn problem(topology: impl Fn(&Builder)) -> String {
    Plan::of("app", &topology).expect_err("an invalid topology").to_string()
}

#[test]
fn numbers_and_window_keys_have_the_bytes_of_kafkas_serdes() {
    assert_eq!(258_i64.serialize().unwrap(), [0, 0, 0, 0, 0, 0, 1, 2][..]);
    assert_eq!(1.0_f64.serialize().unwrap(), [0x3f, 0xf0, 0, 0, 0, 0, 0, 0][..]);
    let key = "k".to_owned();
    assert_eq!(Windowed { key: key.clone(), start: 5 }.serialize().unwrap(), b"k\0\0\0\0\0\0\0\x05"[..]);
    assert_eq!(
        Session { key, start: 1, end: 2 }.serialize().unwrap(),
        b"k\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01"[..]
    );
}

fn everything(builder: &Builder) {
    let stream = builder.stream::<String, Bytes>("a");
    stream
        .group_by_key()
        .windowed_by(TimeWindows::hopping(ms(10), ms(5)).grace(Duration::MAX))
        .count("w")
        .to("out");
    stream
        .group_by_key()
        .sessions(SessionWindows::with_gap(Duration::MAX))
        .count("s")
        .final_results()
        .to("out");
    stream
        .outer_join("j", &stream, JoinWindows::within(Duration::MAX).grace(Duration::MAX), |_, _| 1_i64)
        .to("out");
    builder.stream::<Session<Json<Vec<i64>>>, Windowed<i32>>("b").to("out");
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_bytes_and_no_timestamp_cause_a_panic(records in proptest::collection::vec((any::<Vec<u8>>(), any::<i64>(), 0..3_i64), 0..8)) {
        let mut driver = TestDriver::new(everything).unwrap().on_unreadable(OnUnreadable::Skip);
        for (bytes, timestamp, choice) in records {
            driver.pipe("a", "k", bytes.clone(), [timestamp, i64::MAX, 0][choice as usize]).unwrap();
            driver.pipe("b", bytes.clone(), bytes, 0).unwrap();
        }
        driver.restart().unwrap();
    }
}

fn sums(builder: &Builder) {
    builder.stream::<String, Json<Vec<i64>>>("a").map_values(|numbers| numbers.iter().sum::<i64>()).to("out");
}

#[test]
fn a_null_that_its_type_cannot_hold_is_unreadable() {
    let copy = |builder: &Builder| builder.stream::<String, String>("a").to("out");
    let table = |builder: &Builder| builder.table::<String, String>("a").to("out");
    let (some, none) = (Some("x".to_owned()), None::<String>);
    for (topology, key, value, field) in [
        (copy as fn(&Builder), &none, &some, "key"),
        (copy, &some, &none, "value"),
        (table, &none, &some, "key"),
    ] {
        let stopped = TestDriver::new(topology).unwrap().pipe("a", key.clone(), value.clone(), 1);
        let message = stopped.unwrap_err().to_string();
        let expected = format!(
            "offset 0 of a/0: its {field} is null; to read such records, make the {field}'s type an Option"
        );
        assert!(message.contains(&expected), "{message}");
        let mut skipping = TestDriver::new(topology).unwrap().on_unreadable(OnUnreadable::Skip);
        skipping.pipe("a", key.clone(), value.clone(), 1).unwrap();
        assert_eq!((skipping.dropped().unreadable, skipping.read_raw("out").len()), (1, 0));
    }
}

#[test]
fn a_record_without_a_key_is_read_as_an_option() {
    let rekey = |builder: &Builder| {
        builder.stream::<Option<String>, String>("a").rekey(|_, line| line.to_uppercase()).to("out");
    };
    let mut driver = TestDriver::new(rekey).unwrap();
    driver.pipe("a", None::<String>, "x", 1).unwrap();
    assert_eq!(
        driver.read("out").unwrap(),
        [Record { key: "X".to_owned(), value: "x".to_owned(), timestamp: 1 }]
    );
}

#[test]
fn a_record_that_cannot_be_read_stops_the_application_or_is_set_aside() {
    let with = |action| {
        let mut driver = TestDriver::new(sums).unwrap().on_unreadable(action);
        driver.pipe("a", "k", "[1, 2]", 1).unwrap();
        let result = driver.pipe("a", "k", r#"["secret"]"#, 2);
        (driver, result)
    };
    let message = with(OnUnreadable::Stop).1.unwrap_err().to_string();
    assert!(
        message.starts_with("cannot read the record at offset 1 of a/0: not the JSON of")
            && !message.contains("secret"),
        "{message}"
    );
    let (mut skipping, result) = with(OnUnreadable::Skip);
    assert!(result.is_ok() && skipping.dropped().unreadable == 1 && skipping.read_raw("out").len() == 1);
    let letters = with(OnUnreadable::DeadLetter("dead".to_owned())).0.read_raw("dead");
    assert_eq!((letters[0].value.as_deref(), letters[0].timestamp), (Some(&br#"["secret"]"#[..]), 2));
    assert!(letters[0].headers.contains(&("__streams.errors.offset".into(), Some("1".into()))));
}

#[test]
fn outputs_have_the_headers_of_their_input_but_final_results_have_none() {
    let mut driver = TestDriver::new(|builder| {
        let counts = builder
            .stream::<String, String>("a")
            .group_by(|key, _| key.clone())
            .windowed_by(TimeWindows::tumbling(ms(5)))
            .count("c");
        counts.to("updates");
        counts.final_results().to("finals");
    })
    .unwrap();
    let headers = vec![(Bytes::from("trace"), Some(Bytes::from("7")))];
    for timestamp in [0, 5, 1] {
        driver
            .pipe_raw(
                "a",
                RawRecord {
                    key: Some("k".into()),
                    value: Some("v".into()),
                    timestamp,
                    headers: headers.clone(),
                },
            )
            .unwrap();
    }
    assert_eq!(
        (&driver.read_raw("updates")[1].headers, &driver.read_raw("finals")[0].headers),
        (&headers, &Vec::new())
    );
    assert_eq!(driver.dropped().late, 1);
}

/// Reports the devices that have been silent for 10 ms of stream time, once.
fn silent_devices(builder: &Builder) {
    let seen = builder.store::<String, i64>("seen");
    let processor = Processor::new(move |context, record| context.put(seen, &record.key, &record.timestamp))
        .store(seen)
        .every(Punctuation::StreamTime(ms(10)), move |context, now| {
            for (device, last) in context.entries(seen)?.into_iter().filter(|(_, last)| now - last >= 10) {
                context.delete(seen, &device)?;
                context.forward(device, last)?;
            }
            Ok(())
        });
    builder.stream::<String, String>("a").process(processor).to("silent");
}

#[test]
fn the_store_of_a_processor_survives_a_restart() {
    let mut driver = TestDriver::new(silent_devices).unwrap();
    for (device, timestamp) in [("x", 1), ("y", 8), ("y", 15), ("y", 22)] {
        driver.restart().unwrap();
        driver.pipe("a", device, "", timestamp).unwrap();
    }
    let silent = driver.read::<String, i64>("silent").unwrap();
    assert_eq!(
        silent.iter().map(|one| (one.key.as_str(), one.value, one.timestamp)).collect::<Vec<_>>(),
        [("x", 1, 15)]
    );
}

#[test]
fn a_processor_cannot_use_a_store_that_it_has_not_named() {
    let mut driver = TestDriver::new(|builder| {
        let store = builder.store::<String, i64>("s");
        builder.stream::<String, String>("a").process::<String, String>(Processor::new(
            move |context, record| context.put(store, &record.key, &1),
        ));
    })
    .unwrap();
    assert!(matches!(driver.pipe("a", "k", "v", 0), Err(Error::Store { store, .. }) if store == "s"));
}

#[test]
fn only_a_changed_key_is_repartitioned_and_a_join_shares_its_tasks() {
    let plan = Plan::of("shop", &|builder| {
        let orders = builder.stream::<String, String>("orders");
        let sales = orders
            .map_values(|order| order + "!")
            .join_table(&builder.table::<String, String>("customers"), |_, country| country);
        sales.group_by(|_, country| country.clone()).count("revenue").to("out");
    })
    .unwrap();
    let parts = plan
        .sub_topologies
        .iter()
        .map(|part| format!("{:?} {:?} {:?}", part.sources, part.stores, part.sinks).replace('"', ""));
    let expected = [
        "[orders, customers] [customers] {shop-revenue-repartition}",
        "[shop-revenue-repartition] [revenue] {out}",
    ];
    assert_eq!(parts.collect::<Vec<_>>(), expected);
    assert_eq!(plan.changelog("revenue").as_str(), "shop-revenue-changelog");
}

#[test]
fn a_mistake_in_a_topology_is_named() {
    let grouped = |builder: &Builder| builder.stream::<String, String>("a").group_by_key();
    assert!(problem(|_| {}).contains("reads no topic"));
    assert!(
        problem(|builder| drop([grouped(builder).count("c"), grouped(builder).count("c")]))
            .contains("two stores have the name c")
    );
    assert!(problem(|builder| drop(grouped(builder).count("a b"))).contains("app-a b-changelog"));
    assert!(
        problem(|builder| drop(grouped(builder).windowed_by(TimeWindows::hopping(ms(5), ms(6)))))
            .contains("cannot advance")
    );
    let calls = std::cell::Cell::new(0);
    let changing = TestDriver::new(move |builder| {
        drop(builder.stream::<String, String>(&format!("a{}", calls.replace(1))));
    });
    assert!(changing.is_err_and(|error| error.to_string().contains("each time")));
}

#[test]
fn settings_go_to_their_clients_or_are_refused_by_name() {
    let mut config = Config::new("app");
    for (name, value) in
        [("session.timeout.ms", "6000"), ("producer.linger.ms", "1"), ("topic.min.insync.replicas", "2")]
    {
        config.set(name, value).unwrap();
    }
    assert_eq!([&config.consumer, &config.producer, &config.topic].map(|all| all.len()), [1; 3]);
    assert!(
        config.set("num.standby.replicas", "1").unwrap_err().to_string().contains("num.standby.replicas")
    );
    let unsafe_settings =
        [("processing.guarantee", "exactly_once_v2"), ("isolation.level", "read_uncommitted")];
    let refused = Application::new("app", sums).settings(&unsafe_settings).unwrap().plan().unwrap_err();
    assert!(refused.to_string().contains("isolation.level must be read_committed"));
}

#[test]
fn a_processor_with_a_store_drops_duplicates() {
    fn first_of_each_id(builder: &Builder) {
        let seen = builder.store::<String, i64>("seen");
        let deduplicate = Processor::new(move |context, payment: Record<String, String>| {
            if context.get(seen, &payment.key)?.is_some() {
                return Ok(());
            }
            context.put(seen, &payment.key, &payment.timestamp)?;
            context.forward(payment.key, payment.value)
        });
        builder.stream("payments").process(deduplicate.store(seen)).to("unique-payments");
    }
    let mut test = TestDriver::new(first_of_each_id).unwrap();
    for id in ["a", "b", "a"] {
        test.pipe("payments", id, "paid", 0).unwrap();
    }
    let unique = test.read::<String, String>("unique-payments").unwrap();
    assert_eq!(unique.iter().map(|record| record.key.as_str()).collect::<Vec<_>>(), ["a", "b"]);
}
