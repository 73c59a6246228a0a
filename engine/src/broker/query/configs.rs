//! ListConfigResources: what there is that has settings. And what this broker adds to the metadata for DescribeConfigs.

use crate::broker::Broker;
use crate::config::Properties;
use crate::error::ErrorCode;
use crate::message::{
    ConfigResource, ConfigResourceType, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use crate::metadata::described::Described;

/// What ListConfigResources may be asked for.
const LISTED: [ConfigResourceType; 5] = [
    ConfigResourceType::Topic,
    ConfigResourceType::Broker,
    ConfigResourceType::BrokerLogger,
    ConfigResourceType::ClientMetrics,
    ConfigResourceType::Group,
];

impl Broker {
    pub(super) fn described(&self) -> Described<'_> {
        Described { node: self.settings.node, image: &self.image, file: self.file() }
    }

    /// Everything of some kinds that has settings, or could have some.
    pub(super) fn list_config_resources(
        &self,
        request: &ListConfigResourcesRequest,
    ) -> ListConfigResourcesResponse {
        let kinds = if request.kinds.is_empty() { &LISTED[..] } else { &request.kinds };
        if kinds.iter().any(|kind| !LISTED.contains(kind)) {
            let error = ErrorCode::UnsupportedVersion;
            return ListConfigResourcesResponse { error, resources: Vec::new() };
        }
        let brokers = || self.image.active_brokers().map(|broker| broker.to_string());
        let names = |kind: ConfigResourceType| -> Vec<String> {
            match kind {
                ConfigResourceType::Topic => self.image.topics().keys().map(ToString::to_string).collect(),
                ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => brokers().collect(),
                ConfigResourceType::ClientMetrics => self.image.client_metrics().keys().cloned().collect(),
                ConfigResourceType::Group => self.image.group_settings().keys().cloned().collect(),
                ConfigResourceType::Unknown(_) => Vec::new(),
            }
        };
        let kinds = LISTED.into_iter().filter(|kind| kinds.contains(kind));
        let resources =
            kinds.flat_map(|kind| names(kind).into_iter().map(move |name| ConfigResource { kind, name }));
        ListConfigResourcesResponse { error: ErrorCode::None, resources: resources.collect() }
    }

    /// `server.properties`, with who this broker is.
    fn file(&self) -> Properties {
        let settings = &self.settings;
        let listener = format!("PLAINTEXT://{}", settings.endpoint);
        let mut file: Properties = [
            ("node.id", settings.node.to_string()),
            ("broker.id", settings.node.to_string()),
            ("process.roles", "broker".to_owned()),
            ("listeners", listener.clone()),
            ("advertised.listeners", listener),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into();
        file.extend(settings.rack.clone().map(|rack| ("broker.rack".to_owned(), rack)));
        let given = self.static_config.given.iter().chain(&self.static_config.of_process);
        file.extend(given.map(|(name, value)| (name.clone(), value.clone())));
        file
    }
}
