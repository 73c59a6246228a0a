//! What all kinds of clients have in common: a table, hosts, settings, a group and topics.
//!
//! Code that asks one of these questions goes through [`Plan::clients`], so it cannot forget a kind. Where it leaves one out, it
//! says so with a filter.

use tribunal_engine::config::{ConsumerConfig, ProducerConfig, Properties};
use tribunal_engine::id::TopicName;

use super::{ConnectorPlan, ConsumerPlan, MirrorPlan, Plan, ProducerPlan, StreamPlan, TopicPlan};

/// The clients of one table.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Client<'a> {
    /// `[producer.NAME]`.
    Producer(&'a ProducerPlan),
    /// `[consumer.NAME]`, with or without a group.
    Consumer(&'a ConsumerPlan),
    /// `[stream.NAME]`.
    Stream(&'a StreamPlan),
    /// `[connector.NAME]`, with its database.
    Connector(&'a ConnectorPlan),
    /// `[mirror.NAME]`.
    Mirror(&'a MirrorPlan),
}

impl Plan {
    /// The clients that run in this site. Their hosts are created in this order, so another order changes every run.
    pub fn clients(&self) -> impl Iterator<Item = Client<'_>> {
        // Without `..`, so that a new field has to be considered here.
        let Plan {
            producers,
            consumers,
            streams,
            connectors,
            sites,
            label: _,
            axis_values: _,
            run: _,
            cluster: _,
            topics: _,
            faults: _,
            expectations: _,
            recording: _,
            protocol: _,
            protocol_name: _,
            settings: _,
            assumptions: _,
            tolerance: _,
        } = self;
        Client::all(producers, consumers, streams, connectors).chain(sites.own_mirrors().map(Client::Mirror))
    }

    /// The hosts of all clients, then those of the groups that can fail over to this site.
    #[must_use]
    pub fn client_hosts(&self) -> Vec<String> {
        self.clients().flat_map(Client::hosts).chain(self.sites.guest_hosts()).collect()
    }

    /// The consumer or the stream of a table.
    #[must_use]
    pub fn reader(&self, table: &str) -> Option<Client<'_>> {
        self.clients().find(|client| {
            matches!(client, Client::Consumer(_) | Client::Stream(_)) && client.name() == table
        })
    }

    /// The topics whose records come from producers and groups, and are known one by one.
    pub fn topics_of_load(&self) -> impl Iterator<Item = &TopicPlan> {
        let is_owned = |topic: &TopicName| {
            self.clients().any(|client| client.owns(topic)) || self.sites.mirrored.contains(topic)
        };
        self.topics.iter().filter(move |topic| !is_owned(&topic.name))
    }
}

impl<'a> Client<'a> {
    /// The tables that belong to one site.
    pub(crate) fn all(
        producers: &'a [ProducerPlan],
        consumers: &'a [ConsumerPlan],
        streams: &'a [StreamPlan],
        connectors: &'a [ConnectorPlan],
    ) -> impl Iterator<Item = Client<'a>> {
        (producers.iter().map(Client::Producer))
            .chain(consumers.iter().map(Client::Consumer))
            .chain(streams.iter().map(Client::Stream))
            .chain(connectors.iter().map(Client::Connector))
    }

    /// The first word of its table: `producer` for `[producer.shop]`.
    #[must_use]
    pub fn kind(self) -> &'static str {
        match self {
            Client::Producer(_) => "producer",
            Client::Consumer(_) => "consumer",
            Client::Stream(_) => "stream",
            Client::Connector(_) => "connector",
            Client::Mirror(_) => "mirror",
        }
    }

    /// The name of its table.
    #[must_use]
    pub fn name(self) -> &'a str {
        match self {
            Client::Producer(ProducerPlan { name, .. })
            | Client::Consumer(ConsumerPlan { name, .. })
            | Client::Stream(StreamPlan { name, .. })
            | Client::Connector(ConnectorPlan { name, .. })
            | Client::Mirror(MirrorPlan { name, .. }) => name,
        }
    }

    /// How many processes with Kafka clients it has at first.
    #[must_use]
    pub fn count(self) -> u32 {
        match self {
            Client::Producer(table) => table.count,
            Client::Consumer(table) => table.group.as_ref().map_or(1, |group| group.members),
            Client::Stream(table) => table.instances,
            Client::Connector(_) | Client::Mirror(_) => 1,
        }
    }

    /// Its hosts, including a connector's database and those of members that faults may add.
    #[must_use]
    pub fn hosts(self) -> Vec<String> {
        match self {
            Client::Producer(table) => table.hosts(),
            Client::Consumer(table) => table.hosts(),
            Client::Stream(table) => table.hosts(),
            Client::Connector(table) => table.hosts(),
            Client::Mirror(table) => vec![table.host()],
        }
    }

    /// Those of its hosts that connect to brokers.
    #[must_use]
    pub fn kafka_hosts(self) -> Vec<String> {
        match self {
            Client::Connector(table) => vec![table.worker_host()],
            _ => self.hosts(),
        }
    }

    /// Those that have no process until a fault adds a member.
    #[must_use]
    pub fn late_hosts(self) -> Vec<String> {
        self.kafka_hosts().split_off(self.count() as usize)
    }

    /// Whether it is a consumer group or a stream, to which faults can add members.
    #[must_use]
    pub fn has_members(self) -> bool {
        match self {
            Client::Consumer(table) => table.group.is_some(),
            Client::Stream(_) => true,
            Client::Producer(_) | Client::Connector(_) | Client::Mirror(_) => false,
        }
    }

    /// Whether a host has a process of it that runs until it is asked to stop, and then ends.
    #[must_use]
    pub fn stops_when_asked(self, host: &str) -> bool {
        (self.has_members() || matches!(self, Client::Connector(_) | Client::Mirror(_)))
            && self.kafka_hosts().iter().any(|own| own == host)
    }

    /// The settings of its producer: with defaults, and as given.
    #[must_use]
    pub fn producer(self) -> Option<(&'a ProducerConfig, &'a Properties)> {
        match self {
            Client::Producer(table) => Some((&table.config, &table.properties)),
            Client::Consumer(table) => table.output.as_ref().map(|to| (&to.config, &to.properties)),
            Client::Stream(table) => Some((&table.producer, &table.config.producer)),
            Client::Connector(table) => Some((&table.producer, &table.worker.producer)),
            Client::Mirror(table) => Some((&table.producer, &table.flow.worker.producer)),
        }
    }

    /// The settings of its consumer: with defaults, and as given.
    #[must_use]
    pub fn consumer(self) -> Option<(&'a ConsumerConfig, &'a Properties)> {
        match self {
            Client::Consumer(table) => Some((&table.config, &table.properties)),
            Client::Stream(table) => Some((&table.consumer, &table.config.consumer)),
            Client::Mirror(table) => Some((&table.consumer, &table.flow.consumer)),
            Client::Producer(_) | Client::Connector(_) => None,
        }
    }

    /// The id of its consumer group.
    #[must_use]
    pub fn group(self) -> Option<&'a str> {
        match self {
            Client::Consumer(table) => table.group.as_ref().map(|group| group.id.as_str()),
            Client::Stream(table) => table.group(),
            Client::Producer(_) | Client::Connector(_) | Client::Mirror(_) => None,
        }
    }

    /// The topics that it consumes. A mirror has none here, because its topics may be in another site.
    #[must_use]
    pub fn inputs(self) -> Vec<&'a TopicName> {
        match self {
            Client::Consumer(table) => table.topics.iter().collect(),
            Client::Stream(table) => table.inputs().collect(),
            Client::Producer(_) | Client::Connector(_) | Client::Mirror(_) => Vec::new(),
        }
    }

    /// Whether it writes a topic. Those that mirrors write are in [`Sites::mirrored`](super::Sites::mirrored) instead.
    #[must_use]
    pub fn writes(self, topic: &TopicName) -> bool {
        match self {
            Client::Producer(table) => table.topic == *topic,
            Client::Consumer(table) => table.output.as_ref().is_some_and(|to| to.topic == *topic),
            Client::Stream(table) => table.outputs().any(|own| own == topic),
            Client::Connector(table) => table.writes(topic),
            Client::Mirror(_) => false,
        }
    }

    /// Whether a topic has records that are not those of producers and groups, because of this client.
    fn owns(self, topic: &TopicName) -> bool {
        match self {
            Client::Stream(table) => table.owns(topic),
            Client::Connector(table) => table.writes(topic),
            Client::Producer(_) | Client::Consumer(_) | Client::Mirror(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    const EVERY_KIND: &str = r#"
format = 1
name = "kinds"
run = { duration = "10s" }
site.east = { brokers = 3 }
site.west = { brokers = 3 }
mirror.copy = { from = "east", to = "west", site = "east", config = { topics = "orders" } }
connector.capture = { class = "postgres-source", database = "shop" }
database.shop = { tables = { stock = 10 }, rate = "1/s" }
stream.count = { from = "orders", steps = [{ aggregate = "count" }, { to = "totals" }] }
consumer.billing = { topics = ["orders"], members = 2 }
producer.till = { topic = "orders", rate = "1/s", keys = 5 }
topic.orders = {}
topic.totals = {}
fault.move = { at = "5s", action = "fail-over", target = "consumer billing", to = "west" }
"#;

    #[test]
    fn hosts_are_in_the_order_of_kinds_and_a_group_that_fails_over_is_no_client_of_the_other_site() {
        let (scenario, _) = crate::parse("kinds.toml", EVERY_KIND)
            .unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
        let east = &scenario.variants[0];
        let west = &east.sites.others[0];
        assert_eq!(
            east.client_hosts(),
            ["till-0", "billing-0", "billing-1", "count-0", "capture-worker", "shop-database", "copy-mirror"]
        );
        assert_eq!(west.client_hosts(), ["billing-0", "billing-1"]);
        assert_eq!(west.clients().count(), 0);
    }

    #[test]
    fn a_consumer_that_is_named_like_a_member_is_none() {
        let text = format!("{EVERY_KIND}consumer.billing-7 = {{ topics = [\"orders\"] }}");
        let (scenario, _) = crate::parse("kinds.toml", &text).expect("a valid scenario");
        let is_member = |host| scenario.variants[0].clients().any(|client| client.stops_when_asked(host));
        assert!(is_member("billing-1") && !is_member("billing-7"));
    }
}
