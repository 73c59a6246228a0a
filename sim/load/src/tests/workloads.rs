//! From the files of the OpenMessaging Benchmark to a scenario and its values.

use std::collections::BTreeMap;
use std::io::Write as _;

use bytes::BytesMut;
use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_sim::evidence::history::RecordId;

use crate::generated::{Driver, Generated, Overrides, open_messaging};
use crate::value::Values;

const WORKLOAD: &str = "topics: 1\npartitionsPerTopic: 1\nproducersPerTopic: 2\nsubscriptionsPerTopic: 1\n\
                        consumerPerSubscription: 3\nproducerRate: 5000\ntestDurationMinutes: 1\nmessageSize: 100\n";

fn file(text: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

fn generated(text: &str) -> Result<Generated, String> {
    open_messaging(file(text).path(), &Driver::default(), 3, Overrides::default())
}

fn plan(generated: &Generated) -> Plan {
    tribunal_scenario::parse("test", &generated.text).unwrap().0.variants.remove(0)
}

#[test]
fn each_of_many_topics_has_its_producers_and_groups_up_to_the_limit() {
    let with = |topics: u32, groups: u32| {
        let text = WORKLOAD.replace("topics: 1", &format!("topics: {topics}"));
        generated(&text.replace("subscriptionsPerTopic: 1", &format!("subscriptionsPerTopic: {groups}")))
    };
    let plan = plan(&with(250, 2).unwrap());
    assert_eq!((plan.topics.len(), plan.producers.len(), plan.consumers.len()), (250, 250, 500));
    for topic in &plan.topics {
        let producers = plan.producers.iter().filter(|table| table.topic == topic.name && table.count == 2);
        let groups = plan.consumers.iter().filter(|table| table.topics == [topic.name.clone()]);
        assert_eq!((producers.count(), groups.count()), (1, 2));
    }
    assert!(with(1_000, 1).is_ok());
    assert!(with(1_001, 1).err().unwrap().ends_with(":1: `topics` must be from 1 to 1000"));
    assert!(with(501, 2).err().unwrap().ends_with("is 1002, and must be at most 1000"));
}

#[test]
fn values_have_the_largest_size_of_each_range_by_its_weight() {
    let ranges = "messageSizeDistribution:\n  \"0-256\": 6\n  256B-1kb: 3\n  1KB-2KB: 0\n  2KB-4KB: 1\n";
    let generated = generated(&WORKLOAD.replace("messageSize: 100\n", ranges)).unwrap();
    let plan = plan(&generated);
    assert_eq!(plan.producers[0].value_size.max, 870);
    let (values, mut counts) =
        (Values::new(plan.producers.iter(), generated.style.sizes, Rng::from_seed(1)), BTreeMap::new());
    for sequence in 0..5_000 {
        let (record, mut value) = (RecordId { producer: 0, sequence }, BytesMut::new());
        values.write(record, Instant::START, &mut value);
        assert_eq!(values.read(&value), Some((record, Instant::START)));
        *counts.entry(value.len()).or_insert(0) += 1;
    }
    let tenths: Vec<(usize, u32)> =
        counts.into_iter().map(|(size, count)| (size, (count + 250) / 500)).collect();
    assert_eq!(tenths, [(256, 6), (1_024, 3), (4_096, 1)]);
}

#[test]
fn a_distribution_that_cannot_be_read_is_refused_with_its_line() {
    for (ranges, why) in [
        ("\n  9-1: 1", ":10: in `messageSizeDistribution`, `9-1` must be a range of sizes"),
        ("\n  0-65MB: 1", "up to 64MB"),
        ("\n  0-1: -1", "the weight of `0-1` must be a whole number"),
        ("\n  0-1: 0", "at least one weight must be above 0"),
        (" 100", "each line must be a range"),
    ] {
        let refusal = generated(&format!("{WORKLOAD}messageSizeDistribution:{ranges}\n")).err().unwrap();
        assert!(refusal.contains(why), "{refusal}");
    }
}

#[test]
fn unknown_keys_get_warnings_and_swapped_files_are_refused() {
    let driver = "driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver\nregion: north\n";
    let workload = file(&format!("{WORKLOAD}sampleRateMillis: 1000\nproducerRates: 5\n"));
    let generated =
        open_messaging(workload.path(), &Driver::read(file(driver).path()).unwrap(), 3, Overrides::default())
            .unwrap();
    let warnings: Vec<_> = generated.warnings.iter().map(|text| text.split_once(':').unwrap().1).collect();
    assert_eq!(
        warnings,
        [
            "9: the unknown key `sampleRateMillis` is ignored.",
            "10: the unknown key `producerRates` is ignored. Did you mean `producerRate`?",
            "2: the unknown key `region` is ignored."
        ]
    );
    let transactional = file(&format!("{driver}requestsPerTransaction: 10\n"));
    assert!(
        Driver::read(transactional.path()).err().unwrap().contains(":3: `bench` does not run transactions")
    );
    assert!(Driver::read(workload.path()).err().unwrap().contains("is no driver file"));
    assert!(self::generated(driver).err().unwrap().contains("is a driver file"));
}
