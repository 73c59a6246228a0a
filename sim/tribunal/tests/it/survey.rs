//! A scenario from a cluster. sim/load/tests/copied.py has the same against Apache Kafka.

#![expect(clippy::disallowed_types, reason = "a served cluster runs in real time")]

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use tribunal::client::{Kafka, NewTopic, ProducerRecord, block_on};
use tribunal::testing::{Cluster, json};
use tribunal_engine::config::Properties;
use tribunal_engine::id::{NodeId, PartitionIndex, TopicPartition};
use tribunal_engine::message::Reassignment;
use tribunal_engine::rng::Rng;
use tribunal_load::survey::{Broker, Group, MoreKeys, Survey, Topic};
use tribunal_scenario::plan::TopicPlan;
use tribunal_scenario::{FILE_MAX, Plan};

use crate::command::{done, folder, refused, tribunal};

fn pick<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}

fn settings(rng: &mut Rng, all: &[(&str, &str)]) -> Properties {
    all.iter()
        .filter(|_| rng.chance(0.3))
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

/// With names that are awkward in TOML, or that the scenario's own tables could have.
fn drawn(rng: &mut Rng) -> Survey {
    let (first, step, has_racks) = (pick(rng, &[0, 1, 101]), pick(rng, &[1, 7]), rng.chance(0.5));
    let brokers: Vec<Broker> = (0..pick(rng, &[3, 4, 12]))
        .map(|index| {
            let rack = has_racks.then(|| pick(rng, &["eu-1a", "/dc/1", "_dc_1", "z.1"]).to_owned());
            Broker { id: first + index * step, rack, is_offline: rng.chance(0.1) }
        })
        .collect();
    let ids: Vec<i32> = brokers.iter().map(|broker| broker.id).collect();
    let mut topics: Vec<Topic> = Vec::new();
    for number in 0..rng.between(1, 30) {
        let stem =
            pick(rng, &["t", "a.b", "a_b", "topics-", "", "password.reset", &"long".repeat(30)]).to_owned();
        let (partitions, replication) = (pick(rng, &[1, 3]), pick(rng, &[2, 3]));
        let mut place =
            |_| ids.iter().copied().cycle().skip(rng.below(12) as usize).take(replication).collect();
        topics.push(Topic {
            name: format!("{stem}{number}"),
            partitions,
            replication,
            replicas: (0..partitions).map(&mut place).collect(),
            settings: settings(rng, &[("cleanup.policy", "compact"), ("retention.ms", "-1")]),
            rate: pick(rng, &[0.0, 0.013, 10.0, 45_000.0]) * (1.0 + rng.unit() / 3.0),
            record_bytes: rng.chance(0.8).then(|| pick(rng, &[30.0, 1_000.0])),
            bytes: rng.chance(0.5).then(|| pick(rng, &[5e6, 7e12])),
            transactions: None,
        });
    }
    let odd = [
        "broker",
        "a.b",
        "a_b",
        "load-1",
        "groups-1",
        "g",
        "g-0",
        "h",
        "i",
        "j",
        "sp ace \"",
        "${x}",
        "two\nlines",
    ];
    let chosen: Vec<&str> = odd.into_iter().filter(|_| rng.chance(0.6)).collect();
    let group = |id: &str| {
        let all = rng.chance(0.2);
        let one = rng.below(topics.len() as u64) as usize;
        let read = topics.iter().enumerate().filter(|(index, _)| all || *index == one);
        Group {
            id: id.to_owned(),
            members: pick(rng, &[1, 3]),
            topics: read.map(|(_, topic)| topic.name.clone()).collect(),
            settings: settings(rng, &[("group.protocol", "consumer")]),
            racks: Vec::new(),
        }
    };
    let groups = chosen.into_iter().map(group).collect();
    let voters = [Vec::new(), ids[ids.len() - 3..].to_vec(), vec![9001, 9002, 9003]];
    Survey {
        voters: voters[rng.below(3) as usize].clone(),
        settings: settings(rng, &[("min.insync.replicas", "2"), ("replica.lag.time.max.ms", "9000")]),
        watched: Some(Duration::from_secs(10)),
        brokers,
        topics,
        groups,
        ..Survey::default()
    }
}

fn plan_of(text: &str) -> Plan {
    tribunal_scenario::parse("t.toml", text)
        .unwrap_or_else(|problems| panic!("{text}\n{problems}"))
        .0
        .variants
        .remove(0)
}

fn topic<'p>(plan: &'p Plan, name: &str) -> &'p TopicPlan {
    plan.topics.iter().find(|topic| topic.name.as_str() == name).expect("the topic")
}

fn replicas(topic: &TopicPlan, ids: &[i32]) -> Vec<Vec<i32>> {
    topic.replicas.iter().map(|all| all.iter().map(|id| ids[id.0 as usize - 1]).collect()).collect()
}

fn rate(plan: &Plan, topic: &str) -> f64 {
    let own = plan.producers.iter().filter(|producer| producer.topic.as_str() == topic);
    own.map(|producer| producer.rate.per_second() * f64::from(producer.count)).sum()
}

#[test]
fn the_plan_of_any_cluster_is_that_cluster() {
    for seed in 0..120 {
        let mut survey = drawn(&mut Rng::from_seed(seed));
        let kept = survey.settings.clone();
        let private =
            ["ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "plugin.url", "log.dirs"];
        survey.settings.extend(private.map(|name| (name.to_owned(), "hunter2".to_owned())));
        let tables = survey.tables(&MoreKeys::default(), FILE_MAX).expect("it fits");
        let text = format!("format = 1\nname = 't'\nrun.duration = '9s'\n{}{}", tables.head, tables.text);
        let plan = plan_of(&text);
        assert!(!text.contains("hunter2") && plan.cluster.properties == kept, "{text}");
        assert_eq!(plan.assumptions.len(), tables.assumed.len());
        assert_eq!(
            (usize::from(plan.cluster.brokers), plan.topics.len()),
            (survey.brokers.len(), survey.topics.len())
        );
        if survey.voters.first().is_some_and(|id| *id < 9000) {
            assert_eq!(tables.brokers[..3], survey.voters, "{text}");
        }
        let real = |id: &i32| survey.brokers.iter().find(|it| it.id == *id).and_then(|it| it.rack.clone());
        let (real, written): (Vec<_>, _) = (
            tables.brokers.iter().filter_map(real).collect(),
            plan.cluster.racks.iter().flat_map(|it| &it.brokers),
        );
        let pairs: BTreeSet<_> = real.iter().zip(written.clone()).collect();
        assert_eq!(
            [pairs.len(); 2],
            [BTreeSet::from_iter(&real).len(), written.collect::<BTreeSet<_>>().len()],
            "{text}"
        );
        let has_load = survey.topics.iter().any(|topic| topic.rate > 0.0);
        for real in &survey.topics {
            let own = topic(&plan, &real.name);
            assert_eq!(
                (&replicas(own, &tables.brokers), &own.properties),
                (&real.replicas, &real.settings),
                "{text}"
            );
            assert_eq!(own.data, real.bytes.map(|bytes| bytes as u64));
            let rate = rate(&plan, &real.name);
            assert!(
                if has_load { (rate - real.rate).abs() <= real.rate * 0.11 } else { rate > 0.0 },
                "{rate} {real:?}"
            );
        }
        assert_eq!(plan.consumers.len(), survey.groups.len());
        for real in survey.groups.iter().filter(|group| !group.id.contains(['$', '\n'])) {
            let mut tables = plan.consumers.iter().filter_map(|table| Some((table, table.group.as_ref()?)));
            let (table, group) = tables.find(|(_, group)| group.id == real.id).expect("the group");
            let topics: BTreeSet<String> = table.topics.iter().map(ToString::to_string).collect();
            assert_eq!((group.members as usize, &topics), (real.members, &real.topics), "{text}");
            assert_eq!(table.properties.get("group.protocol"), real.settings.get("group.protocol"));
        }
    }
}

#[test]
fn the_output_of_kafka_topics_gives_all_its_topics() {
    let folder = folder("survey-described");
    let one = |name: &str, more: &str| {
        format!(
            "Topic: {name}\tTopicId: x\tPartitionCount: 2\tReplicationFactor: 2\tConfigs: min.insync.replicas=2,remote.storage.enable=true\r\n\
             \tTopic: {name}\tPartition: 0\tLeader: 11\tReplicas: 11,12\tIsr: 11,12\r\n\
             \tTopic: {name}\tPartition: 1\tLeader: 14\tReplicas: 14,13{more}\r\n"
        )
    };
    let moving = one("audit", ",11\tIsr: 14,11\tAdding Replicas: 13\tRemoving Replicas: 11");
    let text = [one("shop.orders", ""), moving, one("__consumer_offsets", "")].concat();
    fs::write(folder.join("topics.txt"), format!("\u{feff}{text}")).expect("written");
    let said = done(&folder, "new all --topic topics.txt --racks a,b");
    for part in ["4 brokers, 2 topics", "reassignment of audit", "remote.storage.enable", "11, 12, 13, 14"] {
        assert!(said.contains(part), "no `{part}` in: {said}");
    }
    let written = fs::read_to_string(folder.join("all.toml")).expect("a scenario");
    assert!(
        written.contains(r#"names = ["audit", "shop.orders"]"#) && written.contains("rack b"),
        "{written}"
    );
    for own in &plan_of(&written).topics {
        assert_eq!(
            (replicas(own, &[11, 12, 13, 14]), own.config.min_insync_replicas),
            (vec![vec![11, 12], vec![14, 13]], 2)
        );
    }
    assert!(done(&folder, "new some --topic topics.txt --topics shop.*").contains("only 1 of the 2 topics"));
    assert!(
        refused(&folder, "new none --topic topics.txt --topics shop")
            .contains("matches none of the 2 topics")
    );
    let many: String = (0..1001).map(|number| one(&format!("t{number}"), "")).collect();
    fs::write(folder.join("many.txt"), many).expect("written");
    let problem = refused(&folder, "new many --topic many.txt");
    assert!(problem.contains("1001 topics") && problem.contains("--topics"), "{problem}");
}

/// The output of `kafka-topics --describe` for a topic whose partitions have these replicas.
fn described(name: &str, partitions: &[&str]) -> String {
    let (count, factor) = (partitions.len(), partitions[0].split(',').count());
    let header = format!("Topic: {name}\tPartitionCount: {count}\tReplicationFactor: {factor}\tConfigs: \n");
    let lines = partitions.iter().enumerate();
    let lines = lines.map(|(index, ids)| format!("\tTopic: {name}\tPartition: {index}\tReplicas: {ids}\n"));
    std::iter::once(header).chain(lines).collect()
}

#[test]
fn a_broker_without_replicas_keeps_its_place_among_the_racks() {
    let folder = folder("survey-gap");
    let one = described("parcels", &["1001,1004", "1002,1004"]);
    for (name, text) in [("one", one.clone()), ("two", one + &described("audit", &["1001,1002"]))] {
        fs::write(folder.join(format!("{name}.txt")), text).expect("written");
        done(&folder, &format!("new {name} --topic {name}.txt --racks a,b,c,a"));
        let written = fs::read_to_string(folder.join(format!("{name}.toml"))).expect("a scenario");
        for part in ["replicas = [[1, 4], [2, 4]]", r#"racks = ["a", "b", "c", "a"]"#] {
            assert!(written.contains(part), "no `{part}` in: {written}");
        }
    }
}

#[test]
fn a_changed_replication_factor_is_named() {
    let folder = folder("survey-uneven");
    let one = described("parcels", &["1,2,3", "2", "3,1,2"]);
    fs::write(folder.join("one.txt"), &one).expect("written");
    fs::write(folder.join("two.txt"), one + &described("audit", &["1,2"])).expect("written");
    for command in
        ["trial --topic one.txt --seed 1 --jobs 1 --no-advice --no-report", "new two --topic two.txt"]
    {
        let output = tribunal(&folder, command);
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            said.contains("a changed replication factor") && said.contains("(3 in place of 1)"),
            "{said}"
        );
    }
}

#[test]
fn new_creates_no_file_from_input_that_it_cannot_read() {
    let folder = folder("survey-unreadable");
    fs::write(folder.join("t.txt"), format!("10:00:00 {}", described("parcels", &["1"]))).expect("written");
    fs::write(folder.join("p.properties"), "acks=often\n").expect("written");
    assert!(refused(&folder, "new none --topic t.txt").contains("t.txt: line 1: "));
    let output = tribunal(&folder, "new none --producer p.properties");
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0));
    assert!(String::from_utf8_lossy(&output.stderr).contains("none.toml was not created"));
    assert!(!folder.join("none.toml").exists());
}

#[test]
fn a_served_cluster_under_load_is_copied_and_left_as_it_is() {
    let cluster = Cluster::start(&[("replica.lag.time.max.ms", "12000")]).expect("a cluster");
    let (folder, servers) = (folder("survey-served"), cluster.bootstrap_servers());
    let new = |name: &str| format!("new {name} --bootstrap {servers} --watch 2s");
    let (real, sent) = block_on(async {
        let kafka = Kafka::connect(servers).expect("an address");
        let admin = kafka.admin();
        for topic in
            [NewTopic::new("shop.orders", 3, 2).config("retention.ms", "60000"), NewTopic::new("idle", 1, 3)]
        {
            admin.create_topic(topic).await.into_result().expect("a topic");
        }
        let producer = kafka.producer(&[]).expect("a producer");
        let send = || producer.send(ProducerRecord::new("shop.orders", "x".repeat(500)));
        send().await.into_result().expect("written");
        assert!(done(&folder, &new("quiet")).contains("as none was written in 2s"));
        let real = admin.describe_topics(None).await.into_result().expect("topics");
        assert_eq!(real.len(), 2, "no internal topic was created");

        let consumer = kafka.consumer(&[("group.id", "com.billing")]).expect("a consumer");
        consumer.subscribe(["shop.orders"], ()).expect("subscribed");
        while consumer.assignment().is_empty() {
            consumer.poll(Duration::from_millis(50)).await;
        }
        let (folder, command) = (folder.clone(), new("busy"));
        let (reading, start, mut sent) =
            (std::thread::spawn(move || done(&folder, &command)), Instant::now(), 0);
        while !reading.is_finished() {
            while f64::from(sent) < start.elapsed().as_secs_f64() * 100.0 {
                drop(send());
                sent += 1;
            }
            consumer.poll(Duration::from_millis(5)).await;
        }
        reading.join().expect("it succeeds");
        (real, f64::from(sent) / start.elapsed().as_secs_f64())
    });
    let written = fs::read_to_string(folder.join("busy.toml")).expect("a scenario");
    let plan = plan_of(&written);
    for real in real {
        let ids = real.partitions.iter().map(|one| one.replicas.clone()).collect::<Vec<_>>();
        assert_eq!(topic(&plan, real.name.expect("a name").as_str()).replicas, ids);
    }
    assert_eq!(topic(&plan, "shop.orders").properties["retention.ms"], "60000");
    assert_eq!(plan.cluster.properties["replica.lag.time.max.ms"], "12000");
    assert!((rate(&plan, "shop.orders") / sent - 1.0).abs() < 0.3 && plan.producers.len() == 1, "{written}");
    assert!((400..600).contains(&plan.producers[0].value_size.min), "{written}");
    assert_eq!(
        plan.consumers[0].group.as_ref().map(|group| (group.id.as_str(), group.members)),
        Some(("com.billing", 1))
    );

    let trial = tribunal(
        &folder,
        &format!("trial --bootstrap {servers} --watch 1s --topics idle --seed 1 --jobs 1 --no-report"),
    );
    let said = String::from_utf8_lossy(&[trial.stderr, trial.stdout].concat())
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        said.contains("of CPU time")
            && said.contains("Assumed: only 1 of the 2 topics; producers with default"),
        "{said}"
    );
}

#[test]
fn a_reassignment_to_an_offline_broker_is_copied_as_if_it_had_ended() {
    let cluster = Cluster::start(&[("broker.heartbeat.interval.ms", "200")]).expect("a cluster");
    let (folder, servers) = (folder("survey-moving"), cluster.bootstrap_servers());
    let on = |ids: [i32; 2]| ids.map(NodeId).to_vec();
    let assignments = vec![(PartitionIndex(0), on([1, 2]))];
    let moved = NewTopic { assignments, ..NewTopic::new("moved", -1, -1) };
    block_on(async {
        Kafka::connect(servers)
            .expect("an address")
            .admin()
            .create_topic(moved)
            .await
            .into_result()
            .expect("a topic")
    });
    let _down =
        cluster.fault(&json!({ "action": "restart", "target": "broker 3", "for": "10m" })).expect("a fault");
    block_on(async {
        let admin = Kafka::connect(servers).expect("an address").admin();
        let start = Instant::now();
        while admin.describe_cluster().await.into_result().expect("brokers").brokers.len() > 2 {
            assert!(start.elapsed() < Duration::from_secs(60), "broker 3 is still listed");
            std::thread::sleep(Duration::from_millis(50));
        }
        let to = Reassignment { partition: TopicPartition::new("moved", 0), replicas: Some(on([1, 3])) };
        admin.alter_partition_reassignments(vec![to]).await.into_result().expect("accepted");
    });
    let said = done(&folder, &format!("new moving --bootstrap {servers} --watch 1s"));
    assert!(
        said.contains("reassignment of moved has ended") && said.contains("offline broker 3 is back"),
        "{said}"
    );
    let plan = plan_of(&fs::read_to_string(folder.join("moving.toml")).expect("a scenario"));
    assert_eq!((plan.cluster.brokers, &plan.topics[0].replicas), (3, &vec![on([1, 3])]));
}
