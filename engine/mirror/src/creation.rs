//! Creates topics and partitions, many in one request.

use std::collections::BTreeMap;

use tribunal_connect::Error;
use tribunal_engine::client::{ClientError, NewTopic, Outcome};
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::MorePartitions;

use crate::ask::{Cluster, PAUSE, Topics, explained};

/// Kafka's controller refuses a request that needs more than 10 000 metadata records.
const RECORDS_MAX: usize = 5_000;

/// The topics that a cluster has refused, with its error and its message.
pub(crate) type Refused = BTreeMap<TopicName, (ErrorCode, String)>;

/// Splits items into those of one request each. `records` says how many metadata records an item needs.
pub(crate) fn requests<T>(items: impl IntoIterator<Item = T>, records: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut requests, mut room) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let needed = records(&item).clamp(1, RECORDS_MAX);
        match requests.last_mut().filter(|_| needed <= room) {
            Some(request) => request.push(item),
            None => {
                requests.push(vec![item]);
                room = RECORDS_MAX;
            }
        }
        room -= needed;
    }
    requests
}

impl<P: Platform> Cluster<P> {
    /// Creates one of the mirror's own topics unless it exists. `setting` is the one that has given its replication factor.
    pub(crate) async fn create(&self, topic: &NewTopic, setting: &str) -> Result<(), Error> {
        match self.create_all(vec![topic.clone()], setting).await?.pop_first() {
            Some((name, (_, problem))) => Err(Error::Fatal(format!(
                "cannot create the topic {name} in {}: {problem}. Create it yourself",
                self.alias
            ))),
            None => Ok(()),
        }
    }

    /// Creates the topics that do not exist, and waits until each exists or is refused.
    pub(crate) async fn create_all(
        &self,
        mut topics: Vec<NewTopic>,
        setting: &str,
    ) -> Result<Refused, Error> {
        let mut refused = Refused::new();
        for topic in &topics {
            let problem = TopicName::check(&topic.name).err();
            refused.extend(
                problem.map(|problem| {
                    (TopicName::new(&topic.name), (ErrorCode::InvalidTopicException, problem))
                }),
            );
        }
        let mut is_first = true;
        loop {
            topics.retain(|topic| !refused.contains_key(&TopicName::new(&topic.name)));
            let found =
                self.describe(Some(topics.iter().map(|topic| TopicName::new(&topic.name)).collect())).await;
            topics.retain(|topic| !found.contains_key(&TopicName::new(&topic.name)));
            if topics.is_empty() {
                return Ok(refused);
            }
            if !std::mem::take(&mut is_first) {
                self.clock().sleep(PAUSE).await;
            }
            let records =
                |topic: &NewTopic| 1 + topic.partitions.unsigned_abs() as usize + topic.configs.len();
            for request in requests(topics.iter().cloned(), records) {
                refused.extend(self.create_once(request, setting).await?);
            }
        }
    }

    async fn create_once(&self, mut topics: Vec<NewTopic>, setting: &str) -> Result<Refused, Error> {
        let mut refused = Refused::new();
        for (name, outcome) in self.admin.create_topics(topics.clone()).await {
            match outcome {
                Outcome::Ok(_) => tracing::info!("created the topic {name} in {}", self.alias),
                Outcome::Failed(ClientError::Broker(ErrorCode::InvalidReplicationFactor)) => {
                    return Err(Error::Fatal(format!(
                        "cannot create the topic {name} in {}: {setting}={} is more than the number of its brokers; lower it",
                        self.alias, topics[0].replication_factor
                    )));
                }
                Outcome::Failed(ClientError::Broker(code)) | Outcome::Unknown(ClientError::Broker(code))
                    if !code.is_retriable() && code != ErrorCode::TopicAlreadyExists =>
                {
                    refused.insert(TopicName::new(&name), (code, code.to_string()));
                }
                // The metadata will tell.
                Outcome::Failed(_) | Outcome::Unknown(_) => {}
            }
        }
        topics.retain(|topic| refused.contains_key(&TopicName::new(&topic.name)));
        if !topics.is_empty() {
            let checked = self.admin.validate_topics(topics).await.ok().into_iter().flatten();
            for topic in checked.filter(|topic| topic.error.is_error()) {
                let problem = explained(topic.error, topic.error_message.as_deref());
                refused
                    .entry(TopicName::new(&topic.name))
                    .and_modify(|known| *known = (topic.error, problem));
            }
        }
        Ok(refused)
    }

    /// Describes topics that the broker which is asked may not know of yet.
    pub(crate) async fn describe_new(&self, names: Vec<TopicName>) -> Topics {
        let mut found = self.describe(Some(names.clone())).await;
        for _ in 0..20 {
            if found.len() == names.len() {
                break;
            }
            self.clock().sleep(PAUSE).await;
            found = self.describe(Some(names.clone())).await;
        }
        found
    }

    /// Gives topics more partitions, and waits until each has them or is refused.
    pub(crate) async fn add_partitions(&self, mut topics: Vec<MorePartitions>) -> Refused {
        let mut refused = Refused::new();
        for request in requests(topics.iter().cloned(), |topic| topic.count.unsigned_abs() as usize) {
            for answer in self.ask(async || self.admin.create_partitions(request.clone(), false).await).await
            {
                refused.insert(
                    answer.topic,
                    (answer.error, explained(answer.error, answer.error_message.as_deref())),
                );
            }
        }
        // The response to an earlier attempt may be lost, so only the metadata can tell.
        for _ in 0..50 {
            if topics.is_empty() {
                break;
            }
            self.clock().sleep(PAUSE).await;
            let found = self.describe(Some(topics.iter().map(|more| more.topic.clone()).collect())).await;
            topics.retain(|more| {
                found.get(&more.topic).is_none_or(|found| found.partitions.len() < more.count as usize)
            });
        }
        let late = || (ErrorCode::RequestTimedOut, "they are not in its metadata yet".to_owned());
        let why = |more: MorePartitions| {
            let problem = refused.remove(&more.topic).filter(|(code, _)| code.is_error());
            (more.topic, problem.unwrap_or_else(late))
        };
        topics.into_iter().map(why).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_as_large_as_the_controller_allows() {
        assert_eq!(
            requests([2_000, 3_000, 1, 9_000, 1], |records| *records),
            [vec![2_000, 3_000], vec![1], vec![9_000], vec![1]]
        );
    }
}
