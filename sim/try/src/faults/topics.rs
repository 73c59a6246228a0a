//! The requests of the control port that create topics, and write and read records.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Map, Value, json};
use tribunal_engine::client::{ConsumedRecord, ProducerRecord};
use tribunal_engine::id::{PartitionIndex, TopicName, TopicPartition};
use tribunal_engine::message::NewTopic;
use tribunal_engine::offset::Offset;
use tribunal_stage::http::{Reply, problem};
use tribunal_stage::{Stage, within};

use super::fault::PARTITIONS_MAX;
use super::keys::Keys;

/// The most records in a request, and in a response.
pub const PAGE_RECORDS_MAX: usize = 10_000;
/// A response ends with the record with which keys, values and headers reach this size.
pub const PAGE_BYTES_MAX: usize = 16 << 20;
/// The time that the brokers have for one of these requests.
pub const TOPIC_TIME_MAX: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(20);

type Headers = Vec<(Bytes, Option<Bytes>)>;

fn named(name: &str) -> Result<TopicName, String> {
    TopicName::check(name).map(|()| TopicName::new(name))
}

fn partitions(stage: &Stage, topic: &TopicName) -> Vec<TopicPartition> {
    stage.state().partitions_of(topic.as_str()).map(|(partition, _)| partition.clone()).collect()
}

/// The reply to work that the brokers may refuse, or not do in time.
async fn attempt(what: &str, work: impl Future<Output = Result<Value, String>>) -> Reply {
    let late =
        || Err(format!("the brokers have not done it within {} s; see /v1/faults", TOPIC_TIME_MAX.as_secs()));
    let done = within(TOPIC_TIME_MAX, work).await.unwrap_or_else(late);
    done.map_or_else(|why| problem(409, &format!("cannot {what}: {why}")), |body| (200, body))
}

/// Returns the number of partitions, when all have a leader.
async fn created(stage: &Stage, topic: NewTopic) -> Result<usize, String> {
    let name = topic.name.clone();
    let created = stage.kafka().admin().create_topic(topic).await.into_result();
    let count = usize::try_from(created.map_err(|error| error.to_string())?.partitions).unwrap_or(1);
    stage
        .wait(Duration::MAX, |state| {
            state.partitions_of(&name).filter(|(_, own)| own.leader.is_some()).count() >= count
        })
        .await;
    Ok(count)
}

pub(super) async fn create(stage: &Stage, mut keys: Keys) -> Result<Reply, String> {
    let name = named(&keys.text("name").and_then(|name| keys.required("name", name))?)?;
    let count = keys.number("partitions", 1..=PARTITIONS_MAX)?.map_or(-1, u32::cast_signed);
    let text = |value: toml::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let configs =
        keys.table("config")?.into_table().into_iter().map(|(name, value)| (name, Some(text(value))));
    let topic = NewTopic { configs: configs.collect(), ..NewTopic::new(name.as_str(), count, -1) };
    keys.finish()?;
    let work = async { Ok(json!({ "name": name.as_str(), "partitions": created(stage, topic).await? })) };
    Ok(attempt(&format!("create {name}"), work).await)
}

fn bytes(what: &str, value: &Value) -> Result<Option<Bytes>, String> {
    let decoded = match value {
        Value::Null => return Ok(None),
        Value::String(text) => Some(text.clone().into_bytes()),
        Value::Object(one) if one.len() == 1 => {
            value["base64"].as_str().and_then(|text| STANDARD.decode(text).ok())
        }
        _ => None,
    };
    decoded
        .map(|bytes| Some(bytes.into()))
        .ok_or_else(|| format!(r#"{what} must be a string, null or {{"base64": "..."}}"#))
}

fn shown(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Null, |bytes| {
        str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from)
    })
}

fn headers(given: &Value) -> Result<Headers, String> {
    const FORM: &str = "`headers` must be an object, or a list of [NAME, VALUE]";
    let pair = |pair: &Value| match pair.as_array().map(Vec::as_slice) {
        Some([name, value]) => Ok((bytes("a header", name)?.ok_or(FORM)?, bytes("a header", value)?)),
        _ => Err(FORM.to_owned()),
    };
    match given {
        Value::Null => Ok(Vec::new()),
        Value::Object(all) => all.iter().map(|(name, value)| pair(&json!([name, value]))).collect(),
        Value::Array(all) => all.iter().map(pair).collect(),
        _ => Err(FORM.to_owned()),
    }
}

fn record(topic: &TopicName, given: &Value) -> Result<(ProducerRecord, Headers), String> {
    let is_known = |key: &String| ["key", "value", "headers", "partition"].contains(&key.as_str());
    if !given.as_object().is_some_and(|all| all.keys().all(is_known)) {
        return Err("it must be an object with only `key`, `value`, `headers` and `partition`".to_owned());
    }
    let index = |index: &Value| i32::try_from(index.as_u64()?).ok().map(PartitionIndex);
    let partition = Some(&given["partition"]).filter(|index| !index.is_null());
    let partition =
        partition.map(|given| index(given).ok_or("`partition` must be a number, 0 or more")).transpose()?;
    let (key, value) = (bytes("`key`", &given["key"])?, bytes("`value`", &given["value"])?);
    Ok((
        ProducerRecord { topic: topic.clone(), partition, key, value, timestamp: None },
        headers(&given["headers"])?,
    ))
}

/// Creates the topic if need be.
pub(super) async fn write(stage: &Stage, name: &str, body: &[u8]) -> Result<Reply, String> {
    let topic = named(name)?;
    let body: Map<String, Value> =
        serde_json::from_slice(body).map_err(|error| format!("the body must be a JSON object: {error}"))?;
    let given = body
        .get("records")
        .and_then(Value::as_array)
        .filter(|all| body.len() == 1 && all.len() <= PAGE_RECORDS_MAX);
    let given = given.ok_or_else(|| {
        format!(r#"the body must be {{"records": [...]}}, with at most {PAGE_RECORDS_MAX} records"#)
    })?;
    let parsed = |(index, given)| record(&topic, given).map_err(|why| format!("record {index}: {why}"));
    let records = given.iter().enumerate().map(parsed).collect::<Result<Vec<_>, _>>()?;
    let work = async {
        // If somebody else has just created it, the records are written all the same.
        if partitions(stage, &topic).is_empty() && created(stage, NewTopic::new(name, -1, -1)).await.is_err()
        {
            stage.wait(10 * POLL, |state| state.partitions_of(name).next().is_some()).await;
        }
        let last =
            partitions(stage, &topic).last().ok_or("it does not exist, and cannot be created")?.partition;
        if records.iter().any(|(record, _)| record.partition > Some(last)) {
            return Err(format!("its last partition is {}", last.0));
        }
        let producer = stage.kafka().producer(&[("linger.ms", "0")]).map_err(|error| error.to_string())?;
        let sending: Vec<_> = records
            .into_iter()
            .map(|(record, headers)| producer.send_with_headers(record, headers))
            .collect();
        let mut places = Vec::new();
        for (index, sent) in sending.into_iter().enumerate() {
            let sent = sent
                .await
                .into_result()
                .map_err(|error| format!("record {index}: {error}; others may be written"))?;
            places.push(json!({ "partition": sent.partition.partition.0, "offset": sent.offset.map(|offset| offset.0) }));
        }
        Ok(json!({ "records": places }))
    };
    Ok(attempt(&format!("write to {topic}"), work).await)
}

fn size(record: &ConsumedRecord) -> usize {
    let headers = record.headers.iter().flat_map(|(name, value)| value.iter().chain([name]));
    record.key.iter().chain(&record.value).chain(headers).map(Bytes::len).sum()
}

fn described(record: &ConsumedRecord) -> Value {
    let headers =
        record.headers.iter().map(|(name, value)| json!([shown(Some(name)), shown(value.as_ref())]));
    json!({
        "partition": record.partition.partition.0, "offset": record.offset.0, "timestamp": record.timestamp.0,
        "key": shown(record.key.as_ref()), "value": shown(record.value.as_ref()), "headers": headers.collect::<Value>(),
    })
}

/// One page of committed records, partition by partition.
pub(super) async fn read(stage: &Stage, name: &str, query: &str) -> Result<Reply, String> {
    let place = |query: &str| {
        let (partition, offset) = query.strip_prefix("from=")?.split_once('-')?;
        Some((PartitionIndex(partition.parse().ok()?), Offset(offset.parse().ok().filter(|at| *at >= 0)?)))
    };
    let from = place(if query.is_empty() { "from=0-0" } else { query });
    let from = from.ok_or("the only parameter is from=PARTITION-OFFSET, the `next` of the last response")?;
    let mut all = partitions(stage, &named(name)?);
    if all.is_empty() {
        return Ok(problem(404, &format!("there is no topic {name}")));
    }
    all.retain(|one| one.partition >= from.0);
    let work = async {
        let settings = [
            ("isolation.level", "read_committed"),
            ("auto.offset.reset", "earliest"),
            ("fetch.max.wait.ms", "20"),
        ];
        let consumer = stage.kafka().consumer(&settings).map_err(|error| error.to_string())?;
        let (mut records, mut bytes) = (Vec::new(), 0);
        for (partition, end) in consumer.end_offsets(all).await {
            let end = end.into_result().map_err(|error| format!("{partition}: {error}"))?;
            consumer.assign(vec![partition.clone()]);
            consumer.seek(&partition, if partition.partition == from.0 { from.1 } else { Offset::ZERO });
            while consumer.position(&partition).is_none_or(|at| at.offset < end) {
                for record in consumer.poll(POLL).await.iter().filter(|record| record.offset < end) {
                    if records.len() >= PAGE_RECORDS_MAX || bytes >= PAGE_BYTES_MAX {
                        let next = format!("{}-{}", partition.partition.0, record.offset.0);
                        return Ok(json!({ "records": records, "next": next }));
                    }
                    bytes += size(record);
                    records.push(described(record));
                }
            }
        }
        Ok(json!({ "records": records, "next": null }))
    };
    Ok(attempt(&format!("read {name}"), work).await)
}
