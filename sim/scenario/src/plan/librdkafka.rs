//! Where a plan differs for clients that use librdkafka: the transaction protocol, and the setting that limits a wait.

use std::time::Duration;

use tribunal_engine::config::Properties;
use tribunal_engine::config::librdkafka::{SOCKET_TIMEOUT, is_client, socket_timeout};
use tribunal_engine::variant::ProtocolVariant;

use super::{ConsumerPlan, Plan, Writer};

impl Plan {
    /// librdkafka sends the requests of `transaction.version=1`, whatever the brokers offer.
    pub(crate) const PROTOCOL_OF_LIBRDKAFKA: &'static str = "transactions-without-epochs";

    /// The name of the first table whose clients write in transactions with librdkafka.
    pub(crate) fn librdkafka_in_transactions(&self) -> Option<&str> {
        let mut producers = self.producers.iter();
        let producer = producers.find(|it| it.config.transactional_id.is_some() && is_client(&it.properties));
        let group = self.consumers.iter().find(|table| {
            let output = table.output.as_ref().filter(|output| output.config.transactional_id.is_some());
            output.is_some_and(|output| is_client(&output.properties) || is_client(&table.properties))
        });
        producer.map(|table| table.name.as_str()).or(group.map(|table| table.name.as_str()))
    }

    pub(crate) fn use_protocol_of_librdkafka(&mut self) {
        self.protocol_name = Self::PROTOCOL_OF_LIBRDKAFKA;
        self.protocol = ProtocolVariant::named(self.protocol_name).expect("it is a named protocol");
    }

    /// Whether the protocol is the one that these clients speak with a current Kafka.
    pub fn has_default_protocol(&self) -> bool {
        self.protocol_name == "safe"
            || self.protocol_name == Self::PROTOCOL_OF_LIBRDKAFKA
                && self.librdkafka_in_transactions().is_some()
    }

    /// Each of [`Plan::writers`] with its settings as text.
    pub(super) fn writers_with_properties(&self) -> impl Iterator<Item = (Writer<'_>, &Properties)> {
        let outputs = self.consumers.iter().filter_map(|table| Some(&table.output.as_ref()?.properties));
        self.writers().zip(self.producers.iter().map(|table| &table.properties).chain(outputs))
    }

    /// The setting that limits how long the first writer that is `wanted` waits for the response to a write, and its value.
    pub fn write_timeout(&self, wanted: impl Fn(&Writer<'_>) -> bool) -> Option<(&'static str, Duration)> {
        let (Writer { config, .. }, properties) =
            self.writers_with_properties().find(|(writer, _)| wanted(writer))?;
        Some(match socket_timeout(properties) {
            Some(timeout) if timeout > config.delivery_timeout => {
                ("delivery.timeout.ms", config.delivery_timeout)
            }
            Some(timeout) => (SOCKET_TIMEOUT, timeout),
            None => ("request.timeout.ms", config.request_timeout),
        })
    }
}

impl ConsumerPlan {
    /// The setting that limits how long its clients wait for a response: `request.timeout.ms=30000`.
    pub fn request_timeout_setting(&self) -> (&'static str, Duration) {
        match socket_timeout(&self.properties) {
            Some(timeout) => (SOCKET_TIMEOUT, timeout),
            None => ("request.timeout.ms", self.config.request_timeout),
        }
    }
}
