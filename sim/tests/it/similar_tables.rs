//! Tables that stand for several give the plan that the same tables give when each is written.

use tribunal_engine::rng::Rng;
use tribunal_scenario::draft::Draft;
use tribunal_scenario::plan::Origin;
use tribunal_scenario::{Plan, Scenario, parse};

const HEAD: &str = "format = 1\nname = 't'\nrun.duration = '40s'\n";
const SETS: &str = "topic.events = { count = 3, partitions = 2, replication = 3 }
producer.shop = { topic = 'events', rate = '5/s' }
consumer.app = { count = 2, topics = ['events'], members = 2 }
";

fn scenario(tables: &str) -> Scenario {
    parse("t.toml", &format!("{HEAD}{tables}")).unwrap_or_else(|problems| panic!("{tables}\n{problems}")).0
}

/// Without the lines that things stand in.
fn plan(tables: &str) -> Plan {
    let mut plan = scenario(tables).variants.remove(0);
    plan.settings.iter_mut().for_each(|setting| setting.origin = Origin::Default);
    plan.faults.iter_mut().for_each(|fault| fault.line = 0);
    plan
}

/// The offending text and the message of each problem.
fn problems(tables: &str) -> Vec<(String, String)> {
    let text = format!("{HEAD}{tables}");
    let found = parse("t.toml", &text).expect_err("a problem").problems.into_iter();
    found.map(|it| (text[it.span.start..it.span.end].to_owned(), it.message)).collect()
}

#[test]
fn any_counts_give_the_plan_of_the_tables_written_one_by_one_and_so_does_their_draft() {
    for seed in 0..40 {
        let mut rng = Rng::from_seed(seed);
        let (topics, groups, divides) = (1 + rng.below(9), 1 + rng.below(6), rng.below(2) == 1);
        let odd = 1 + rng.below(topics);
        let short = format!(
            "topic.t = {{ count = {topics}, partitions = 2 }}\ntopic.t-{odd}.partitions = 5\n\
             producer.p = {{ topic = 't', count = 2, rate = '5/s' }}\nproducer.p-{odd}.rate = '9/s'\n\
             consumer.g = {{ count = {groups}, topics = ['t'], members = 3, divide-topics = {divides} }}\n"
        );
        let mut long = String::new();
        for topic in 1..=topics {
            let (partitions, rate) = if topic == odd { (5, 9) } else { (2, 5) };
            long += &format!("topic.t-{topic}.partitions = {partitions}\n");
            long +=
                &format!("producer.p-{topic} = {{ topic = 't-{topic}', count = 2, rate = '{rate}/s' }}\n");
        }
        for group in 0..groups {
            let reads = |topic: &u64| !divides || topic % groups.min(topics) == group % topics;
            let read: Vec<String> =
                (0..topics).filter(reads).map(|topic| format!("t-{}", topic + 1)).collect();
            long += &format!("consumer.g-{} = {{ topics = {read:?}, members = 3 }}\n", group + 1);
        }
        assert!(plan(&short) == plan(&long), "{short}\n{long}");
        let draft = Draft::of(&scenario(&short), 0, "t").to_string();
        let again = parse("draft.toml", &draft).expect("a scenario").0.variants.remove(0);
        let long = plan(&long);
        assert!(
            (again.topics, again.producers, again.consumers) == (long.topics, long.producers, long.consumers)
        );
    }
}

#[test]
fn real_names_are_kept_and_no_two_clients_share_an_id() {
    let plan = plan(
        "topic.all.names = ['shop.orders', 'audit']
         producer.p = { topic = ['all', 'audit'], rate = '5/s', config = { 'transactional.id' = 'x' } }
         consumer.a = { names = ['com.billing', 'search'], topics = ['all'], members = 1, properties = 'group.id=one' }
         consumer.b = { count = 2, topics = ['audit'], members = 1, group = 'etl' }",
    );
    let producers = plan
        .producers
        .iter()
        .map(|it| format!("{} {} {}", it.name, it.topic, it.properties["transactional.id"]));
    assert_eq!(producers.collect::<Vec<_>>(), ["p-shop_orders shop.orders x-1", "p-audit audit x-2"]);
    let groups =
        plan.consumers.iter().map(|it| format!("{} {}", it.name, it.group.as_ref().expect("a group").id));
    assert_eq!(
        groups.collect::<Vec<_>>(),
        ["com_billing com.billing", "search search", "b-1 etl-1", "b-2 etl-2"]
    );
}

#[test]
fn a_fault_names_one_or_all() {
    let fault = |keys: &str| format!("fault.f = {{ at = '5s', {keys} }}\n");
    let grow = "action = 'add-partitions', partitions = 4";
    let follower = |n| format!("fault.f-{n} = {{ after = 'f + 0s', {grow}, target = 'topic events-{n}' }}\n");
    let crash = |target: &str| format!("action = 'crash', for = '1s', target = {target}");
    let picks = ["'any(consumer app-1)'", "'any(consumer app-2)'"].map(crash).join(" }, { ");
    let cases = [
        (crash("'consumer app'"), fault(&crash("['consumer app-1', 'consumer app-2']"))),
        (
            crash("['broker 1', 'coordinator(app)']"),
            fault(&crash("['broker 1', 'coordinator(app-1)', 'coordinator(app-2)']")),
        ),
        (
            crash("'leader(events/1)'"),
            fault(&crash("['leader(events-1/1)', 'leader(events-2/1)', 'leader(events-3/1)']")),
        ),
        (crash("'any(consumer app)'"), fault(&format!("pick = [{{ {picks} }}]"))),
        (
            format!("{grow}, target = 'topic events'"),
            fault(&format!("{grow}, target = 'topic events-1'")) + &follower(2) + &follower(3),
        ),
    ];
    for (short, long) in cases {
        assert_eq!(
            plan(&format!("{SETS}{}", fault(&short))).faults,
            plan(&format!("{SETS}{long}")).faults,
            "{short}"
        );
    }
}

#[test]
fn an_expectation_is_about_each_member_that_its_variant_has() {
    let tables = SETS.replace("count = 2", "count = '${groups}'");
    let scenario = scenario(&format!(
        "expect = [{{ that = 'max(lag(app)) < 9' }}, {{ that = 'p99(produce) < 1s of shop' }}]\n{tables}\
         matrix.groups = [1, 2]\nmatrix.set.groups.2.topic.events-3.partitions = 7"
    ));
    let of = |plan: &Plan| {
        let texts: Vec<&str> =
            plan.expectations.iter().map(|index| scenario.expectations[*index].text.as_str()).collect();
        (texts.join(", "), plan.topics.iter().map(|topic| topic.partitions).collect::<Vec<_>>())
    };
    let latency = "p99(produce) < 1s of shop-1, p99(produce) < 1s of shop-2, p99(produce) < 1s of shop-3";
    assert_eq!(of(&scenario.variants[0]), (format!("max(lag(app-1)) < 9, {latency}"), vec![2, 2, 2]));
    assert_eq!(
        of(&scenario.variants[1]),
        (format!("max(lag(app-1)) < 9, max(lag(app-2)) < 9, {latency}"), vec![2, 2, 7])
    );
}

#[test]
fn a_problem_is_said_once_where_it_is_written() {
    let with = |more: &str| format!("{SETS}{more}");
    let cases = [
        (SETS.replace("partitions = 2", "partitions = 0"), "0", "must be from 1"),
        (SETS.replace("members = 2", "members = 2, wrok = '1s'"), "wrok", "unknown key"),
        (with("topic.x.count = 1001"), "1001", "must be from 1 to 1000"),
        (with("topic.x.count = 998"), "x", "more than 1000 topics"),
        (with("topic.x.names = ['events-2']"), "x", "two topics would be called `events-2`"),
        (with("topic.x.names = ['x']"), "x", "two topics would be called `x`"),
        (with("topic.x = { count = 1, names = ['y'] }"), "count", "both `count` and `names`"),
        (
            with("consumer.c = { topics = ['events'], divide-topics = true }"),
            "divide-topics",
            "requires `count`",
        ),
        (
            with("producer.q = { topic = 'events', rate = '1/s', properties = 'transactional.id=a' }"),
            "q",
            "the same",
        ),
        (
            with("fault.f = { at = '1s', action = 'crash', target = 'all-brokers except leader(events/0)' }"),
            "events",
            "`except` cannot take",
        ),
    ];
    let strict = SETS.replace("replication = 3", "replication = 3, config.min.insync.replicas = 3");
    assert_eq!(parse("t.toml", &format!("{HEAD}{strict}")).expect("a scenario").1.len(), 1, "one warning");
    for (tables, at, message) in cases {
        let found = problems(&tables);
        assert!(matches!(&found[..], [one] if one.0 == at && one.1.contains(message)), "{tables}\n{found:?}");
    }
}

const MOVE: &str =
    "fault.mv = { at = '5s', action = 'reassign', partition = 'events/0', replicas = [3, 2, 1] }\n";

#[test]
fn an_expectation_is_about_each_copy_of_a_fault() {
    let texts = |that: &str| -> Vec<String> {
        let all = scenario(&format!("expect = [{{ that = '{that}' }}]\n{SETS}{MOVE}")).expectations;
        all.iter().map(|one| one.text.clone()).collect()
    };
    for that in ["duration(mv) < 7h and moved(mv) < 9", "lost(mv) == 0", "p99(produce) < 1s during mv"] {
        assert_eq!(texts(that), ["mv", "mv-2", "mv-3"].map(|copy| that.replace("mv", copy)));
    }
    assert_eq!(texts("rto(mv-2) < 9s"), ["rto(mv-2) < 9s"]);
    assert_eq!(texts("max(lag(app)) < 9 and rto(mv) < 9s").len(), 6);
}

#[test]
fn no_fault_waits_for_the_end_of_copies_that_end_at_different_times() {
    let next = "fault.next = { after = 'mv.end + 1s', action = 'crash', target = 'broker 1', for = '1s' }";
    let found = problems(&format!("{SETS}{MOVE}{next}"));
    assert!(matches!(&found[..], [one] if one.1.contains("end at different times")), "{found:?}");
}
