//! Warnings: files that run, and probably do not do what their author believes.
//!
//! Judged over all variants together: a setting that has no effect with `acks=1` is right as long as another variant
//! has `acks=all`.

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::Acks;
use tribunal_engine::record::Compression;
use tribunal_engine::time::Duration;

use super::Marks;
use crate::codes;
use crate::diagnostic::{Sink, Span, TextProblem};
use crate::plan::{Client, Owner, Plan, Stops, TopicPlan};

pub(super) fn plans(sink: &mut Sink<'_>, variants: &[(Plan, Marks)]) {
    let makes_records = |client: Client<'_>| match client {
        Client::Producer(_) | Client::Connector(_) => true,
        Client::Stream(stream) => !stream.input.is_empty(),
        Client::Consumer(_) | Client::Mirror(_) => false,
    };
    if !variants.is_empty() && !variants.iter().any(|(plan, _)| plan.clients().any(makes_records)) {
        let problem = TextProblem::new(codes::NO_LOAD, 0..0, "the scenario has no producer")
            .label("nothing is written");
        sink.push(Span::default(), problem.help("add a table like: [producer.p] with topic and rate"));
    }
    for (plan, marks) in variants {
        for topic in plan.topics.iter().filter(|topic| !plan.sites.mirrored.contains(&topic.name)) {
            name_taken(sink, topic, marks);
            unused(sink, variants, topic, marks);
            min_insync(sink, variants, plan, topic, marks);
        }
        brokers_refuse(sink, plan, marks);
        too_large(sink, plan, marks);
        fenced_again_and_again(sink, plan, marks);
        deposed_again_and_again(sink, plan, marks);
        never_flushed(sink, variants, plan, marks);
        tight_limits(sink, plan, marks);
        unlike_real_data(sink, variants, plan, marks);
    }
}

/// Producers that compress, beside a variant in which they do it otherwise, and do not say how well.
fn unlike_real_data(sink: &mut Sink<'_>, variants: &[(Plan, Marks)], plan: &Plan, marks: &Marks) {
    for producer in plan.producers.iter().filter(|one| one.compresses_to.is_none()) {
        let (name, codec) = (&producer.name, producer.config.compression);
        let mut all = variants.iter().flat_map(|(plan, _)| &plan.producers);
        if codec != Compression::None && all.any(|one| one.name == *name && one.config.compression != codec) {
            let message = format!("the values of `{name}` compress far better than real data");
            let problem =
                TextProblem::new(codes::UNLIKE_REAL_DATA, 0..0, message).label("compression is compared");
            let span = marks.get(&mark_of(plan, name)).copied().unwrap_or_default();
            sink.push(span, problem.help("set the compression ratio of your data: compresses-to = \"30%\""));
        }
    }
}

fn tight_limits(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    for limit in plan.tight_limits() {
        let (mark, whose) = match (limit.owner, limit.stops) {
            (Owner::Producer, Stops::Table(name))
                if plan.consumers.iter().any(|table| table.name == name) =>
            {
                (mark_of(plan, name), format!(" of the producer in `to` of `{name}`"))
            }
            (Owner::Producer | Owner::Consumer, Stops::Table(name)) => {
                (mark_of(plan, name), format!(" of `{name}`"))
            }
            _ => (format!("cluster.config.{}", limit.name), String::new()),
        };
        let message = format!("{}{whose} may be too small", limit.setting());
        let label = if limit.owner == Owner::Brokers { "too small" } else { "has this setting" };
        let problem = TextProblem::new(codes::TIGHT_LIMIT, 0..0, message).label(label);
        // Of variants with the same value only the first is told.
        let which =
            if plan.label.is_empty() { String::new() } else { format!(" (first with {})", plan.label) };
        sink.push(
            marks.get(&mark).or_else(|| marks.get("cluster")).copied().unwrap_or_default(),
            problem.help(format!("raise it: {}{which}", limit.why)),
        );
    }
}

/// The mark of a producer's or a consumer's table.
pub(super) fn mark_of(plan: &Plan, name: &str) -> String {
    let kind = if plan.producers.iter().any(|one| one.name == name) { "producer" } else { "consumer" };
    format!("{kind}.{name}")
}

/// Logs that a time is given for, and no broker looks at.
fn never_flushed(sink: &mut Sink<'_>, variants: &[(Plan, Marks)], plan: &Plan, marks: &Marks) {
    if variants.iter().any(|(plan, _)| plan.brokers_look_at_flush_ms()) {
        return;
    }
    let of_topics = plan.topics.iter().map(|topic| {
        (format!("topic.{}.config.flush.ms", topic.name), "flush.ms", topic.config.log.flush_millis)
    });
    let of_brokers = plan.cluster.config.topic_defaults.log.flush_millis;
    let of_brokers = ("cluster.config.log.flush.interval.ms".to_owned(), "log.flush.interval.ms", of_brokers);
    for (mark, name, millis) in of_topics.chain([of_brokers]) {
        // A file may say what is Kafka's default: never.
        if millis == i64::MAX {
            continue;
        }
        let Some(span) = marks.get(&mark) else { continue };
        let problem = TextProblem::new(codes::NEVER_FLUSHED, 0..0, format!("{name} never triggers a flush"))
            .label("never checked")
            .help("schedule the log flusher in [cluster]: config = { \"log.flush.scheduler.interval.ms\" = 1000 }");
        sink.push(*span, problem);
    }
}

/// Brokers whose session ends before their next heartbeat.
fn fenced_again_and_again(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    let config = &plan.cluster.config;
    let (session, interval) = (config.broker_session_timeout, config.broker_heartbeat_interval);
    if !plan.sessions_are_too_short() {
        return;
    }
    let message =
        format!("brokers are fenced repeatedly with broker.session.timeout.ms={}", session.as_millis());
    let help = format!(
        "they send a heartbeat every {} ms (broker.heartbeat.interval.ms): make the session timeout several \
         times as long",
        interval.as_millis()
    );
    let span = marks.get("cluster.config.broker.session.timeout.ms").copied().unwrap_or_default();
    let problem =
        TextProblem::new(codes::KAFKA_REFUSES, 0..0, message).label("expires before the next heartbeat");
    sink.push(span, problem.help(help));
}

/// Controllers that give their leader up before it answers.
fn deposed_again_and_again(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    if !plan.controllers_are_impatient() {
        return;
    }
    let timeout = plan.cluster.config.quorum.fetch_timeout.as_millis();
    let message = format!("no controller stays active with controller.quorum.fetch.timeout.ms={timeout}");
    let span = marks.get("cluster.config.controller.quorum.fetch.timeout.ms").copied().unwrap_or_default();
    let problem = TextProblem::new(codes::KAFKA_REFUSES, 0..0, message).label("expires before the response");
    sink.push(span, problem.help("an idle leader responds to a fetch after 500 ms: set at least twice that"));
}

/// Producers of which not a single record fits.
fn too_large(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    for producer in &plan.producers {
        let headers: u64 =
            producer.headers.iter().map(|(name, value)| (name.len() + value.len()) as u64).sum();
        let value = if producer.tombstones < 1_000_000 { producer.value_size.min } else { 0 };
        let size = value + headers;
        let request =
            ("max.request.size", u64::try_from(producer.config.max_request_size).unwrap_or(u64::MAX));
        let topic = plan.topics.iter().find(|topic| topic.name == producer.topic);
        // Nobody knows what is left of a value that is compressed, unless the scenario says it.
        let is_known = producer.config.compression == Compression::None || producer.compresses_to.is_some();
        let batch = topic.filter(|_| is_known).map(|topic| {
            let limit = u64::try_from(topic.config.max_message_bytes).unwrap_or(u64::MAX);
            (producer.shrunk(size), ("max.message.bytes", limit))
        });
        let Some((size, (name, limit))) =
            [Some((size, request)), batch].into_iter().flatten().find(|(size, (_, limit))| size > limit)
        else {
            continue;
        };
        let which = if producer.tombstones > 0 && headers <= limit { "value" } else { "record" };
        let message =
            format!("no {which} of `{}` can be written: {size} bytes exceed {name}={limit}", producer.name);
        let span = marks.get(&format!("producer.{}", producer.name)).copied().unwrap_or_default();
        let help =
            "write smaller records, or raise max.request.size (producer) and max.message.bytes (topic)";
        sink.push(
            span,
            TextProblem::new(codes::BROKERS_REFUSE, 0..0, message).label("records are too large").help(help),
        );
    }
}

/// A run waits for such a topic in vain.
fn name_taken(sink: &mut Sink<'_>, TopicPlan { name, .. }: &TopicPlan, marks: &Marks) {
    if name.is_internal() || name.as_str() == TopicName::CLUSTER_METADATA {
        let span = marks.get(&format!("topic.{name}")).copied().unwrap_or_default();
        let message = format!("`{name}` is one of Kafka's internal topics");
        let help = "choose another name; internal topics are configured through broker settings in [cluster]";
        sink.push(
            span,
            TextProblem::new(codes::BROKERS_REFUSE, 0..0, message).label("reserved name").help(help),
        );
    }
}

/// Clients that never get anywhere.
fn brokers_refuse(sink: &mut Sink<'_>, plan: &Plan, marks: &Marks) {
    let mut push = |table: String, message: String, help: &str| {
        let span = marks.get(&table).copied().unwrap_or_default();
        let problem = TextProblem::new(codes::BROKERS_REFUSE, 0..0, message).label("rejected by the brokers");
        sink.push(span, problem.help(help.to_owned()));
    };
    for producer in plan.producers.iter().filter(|producer| producer.keys.distinct == 0) {
        let topic = plan.topics.iter().find(|topic| topic.name == producer.topic);
        if topic.is_some_and(|topic| topic.config.log.cleanup.compact) {
            let message = format!("`{}` is compacted and rejects records without a key", producer.topic);
            push(
                format!("producer.{}", producer.name),
                message,
                "set the number of distinct keys: keys = 100",
            );
        }
    }
    for (table, output) in plan.consumers.iter().filter_map(|table| Some((table, table.output.as_ref()?))) {
        let topic = plan.topics.iter().find(|topic| topic.name == output.topic);
        let compact = topic.is_some_and(|topic| topic.config.log.cleanup.compact);
        let mut read = plan.producers.iter().filter(|producer| table.topics.contains(&producer.topic));
        if compact && read.any(|producer| producer.keys.distinct == 0) {
            let message = format!(
                "`{}` is compacted and rejects records without a key, and output records keep the key of \
                 their input record",
                output.topic
            );
            push(format!("consumer.{}", table.name), message, "give the producer keys: keys = 100");
        }
    }
    let transaction = &plan.cluster.config.transaction;
    let mark = |client: Client<'_>| format!("{}.{}", client.kind(), client.name());
    let writers = plan.clients().filter(|client| !matches!(client, Client::Connector(_) | Client::Mirror(_)));
    let writers = writers.filter_map(|client| Some((mark(client), client.producer()?.0)));
    for (mark, config) in writers.filter(|(_, config)| config.transactional_id.is_some()) {
        let (timeout, max) = (config.transaction_timeout.as_millis(), transaction.max_timeout_ms);
        if timeout == 0 || timeout > u128::try_from(max).unwrap_or(0) {
            let message = format!("transaction.timeout.ms={timeout} is outside the range 1 to {max}");
            push(mark.clone(), message, "change it, or transaction.max.timeout.ms of the brokers");
        }
        let copies = transaction.state_log_replication_factor;
        if i32::from(copies) > i32::from(plan.cluster.brokers) {
            let message = format!(
                "{} brokers cannot hold {copies} replicas of __transaction_state",
                plan.cluster.brokers
            );
            push(mark, message, "lower transaction.state.log.replication.factor, or add brokers");
        }
    }
    let group = &plan.cluster.config.group;
    let groups = plan.clients().filter(|client| client.has_members());
    for (mark, config) in groups.filter_map(|client| Some((mark(client), client.consumer()?.0))) {
        let membership = config.membership.as_ref();
        let classic = membership.filter(|membership| membership.group_protocol == GroupProtocol::Classic);
        let sessions = group.min_session_timeout..=group.max_session_timeout;
        if let Some(membership) = classic.filter(|one| !sessions.contains(&one.session_timeout)) {
            let millis = |timeout: &Duration| timeout.as_millis();
            let message = format!(
                "session.timeout.ms={} is outside the range {} to {}",
                millis(&membership.session_timeout),
                millis(sessions.start()),
                millis(sessions.end())
            );
            let help =
                "change it, or group.min.session.timeout.ms and group.max.session.timeout.ms of the brokers";
            push(mark.clone(), message, help);
        }
        let copies = group.offsets_topic_replication_factor;
        if i32::from(copies) > i32::from(plan.cluster.brokers) {
            let message = format!(
                "{} brokers cannot hold {copies} replicas of __consumer_offsets",
                plan.cluster.brokers
            );
            let help = "lower offsets.topic.replication.factor, or add brokers";
            push(mark, message, help);
        }
    }
}

fn unused(sink: &mut Sink<'_>, variants: &[(Plan, Marks)], topic: &TopicPlan, marks: &Marks) {
    let name = topic.name.as_str();
    let uses = |client: Client<'_>| client.writes(&topic.name) || client.inputs().contains(&&topic.name);
    let used = variants.iter().any(|(plan, _)| plan.clients().any(uses));
    if let (false, Some(span)) = (used, marks.get(&format!("topic.{name}"))) {
        let message = format!("nothing writes to or reads from `{name}`");
        sink.push(*span, TextProblem::new(codes::UNUSED_TOPIC, 0..0, message).label("unused topic"));
    }
}

/// Whether every replica of the topic has to be in sync. A matrix that compares that with less needs no warning.
fn needs_all(plan: &Plan, topic: &TopicPlan) -> bool {
    let same = plan.topics.iter().find(|one| one.name == topic.name);
    same.is_some_and(|one| {
        usize::try_from(one.replication).is_ok_and(|all| one.config.min_insync_replicas >= all)
    })
}

/// How many replicas have to be in sync, so that writes go on without one of them and no record is on one broker only.
fn usual(replicas: usize) -> String {
    match replicas {
        0..2 => "use 3 replicas with min.insync.replicas = 2".to_owned(),
        2 => {
            "use 3 replicas with min.insync.replicas = 2, so that writes continue while one broker is down. \
            They also continue with min.insync.replicas = 1, but one broker failure can then lose \
            acknowledged records"
                .to_owned()
        }
        _ => format!("the usual value is {}", replicas - 1),
    }
}

fn min_insync(
    sink: &mut Sink<'_>,
    variants: &[(Plan, Marks)],
    plan: &Plan,
    topic: &TopicPlan,
    marks: &Marks,
) {
    let name = topic.name.as_str();
    let own = marks.get(&format!("topic.{name}.config.min.insync.replicas"));
    let Some(span) = own.or_else(|| marks.get("cluster.config.min.insync.replicas")).copied() else { return };
    let writes_with = |plan: &Plan, all: bool| {
        plan.writers().any(|writer| *writer.topic == topic.name && (writer.config.acks == Acks::All) == all)
    };
    let all_anywhere = variants.iter().any(|(plan, _)| writes_with(plan, true));
    let others_anywhere = variants.iter().any(|(plan, _)| writes_with(plan, false));
    let min = topic.config.min_insync_replicas;
    let replicas = usize::try_from(topic.replication).unwrap_or(0);
    let problem = if !all_anywhere && others_anywhere && min > 1 {
        TextProblem::new(
            codes::MIN_INSYNC_UNUSED,
            0..0,
            "min.insync.replicas protects no write unless acks=all",
        )
        .label("rejects no write")
        .help(format!(
            "no producer of `{name}` has acks=all: with too few in-sync replicas, writes \
                continue but consumers see nothing new"
        ))
    } else if !writes_with(plan, true) {
        return;
    } else if min > replicas {
        let has = if replicas == 1 { "1 replica".to_owned() } else { format!("{replicas} replicas") };
        TextProblem::new(
            codes::MIN_INSYNC_TOO_HIGH,
            0..0,
            "min.insync.replicas exceeds the replication factor",
        )
        .label(format!("`{name}` has {has}: the effective value is {replicas}"))
        .help(format!("all replicas must then be in sync; {}", usual(replicas)))
    } else if min == replicas && replicas > 1 && variants.iter().all(|(plan, _)| needs_all(plan, topic)) {
        TextProblem::new(
            codes::MIN_INSYNC_ALL,
            0..0,
            "writes with acks=all stop when one replica leaves the ISR",
        )
        .label(format!("all {replicas} replicas of `{name}`"))
        .help(usual(replicas))
    } else {
        return;
    };
    sink.push(span, problem);
}
