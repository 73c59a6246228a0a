//! Whether the mirror sees every topic and group of the source that its settings choose.

use std::collections::BTreeSet;

use tribunal_connect::Error;
use tribunal_engine::client::admin::BlindSpot;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::TopicName;

use crate::ask::{Cluster, REMINDER};
use crate::flow::Shared;
use crate::probe::PATIENCE;
use crate::{Filter, FlowConfig};

pub(crate) struct Sight {
    /// The topics to be mirrored that the mirror may not describe.
    pub(crate) hidden: BTreeSet<TopicName>,
    blind_spot: Option<BlindSpot>,
}

impl Sight {
    /// `mirrored` are the topics that are known to have existed.
    pub(crate) async fn of<P: Platform>(
        config: &FlowConfig,
        source: &Cluster<P>,
        mirrored: impl Iterator<Item = TopicName>,
    ) -> Sight {
        let (mut hidden, blind_spot) = source.admin.hidden_topics(PATIENCE).await;
        if blind_spot.is_some() {
            let names: BTreeSet<_> = config.topics.names().map(TopicName::new).chain(mirrored).collect();
            // Without a response, each of them may be hidden.
            let denied = source.clock().timeout(PATIENCE, source.denied(names.iter().cloned())).await;
            hidden.extend(denied.unwrap_or(names));
        }
        hidden.retain(|name| config.mirrors(name));
        Sight { hidden, blind_spot }
    }

    /// Sentences that say why further topics may be hidden, and what to do.
    pub(crate) fn doubt_of_topics(&self, config: &FlowConfig) -> Option<String> {
        doubt(config, "topics", &config.topics, self.blind_spot?)
    }

    /// The same about groups.
    pub(crate) fn doubt_of_groups(&self, config: &FlowConfig) -> Option<String> {
        doubt(config, "groups", &config.groups, self.blind_spot.filter(|_| !self.lists_all_groups())?)
    }

    pub(crate) fn lists_all_groups(&self) -> bool {
        !self.blind_spot.is_some_and(BlindSpot::hides_groups)
    }
}

/// The source can be asked about each name in a list, but not about a pattern.
fn doubt(config: &FlowConfig, setting: &str, filter: &Filter, blind_spot: BlindSpot) -> Option<String> {
    filter.has_patterns().then(|| {
        format!(
            "ACLs in {} may hide {setting} that match `{setting}`. To rule that out, {blind_spot}, or `{setting}` must list only names.",
            config.source
        )
    })
}

impl<P: Platform> Shared<P> {
    /// Logs what the source hides, for as long as it does.
    pub(crate) async fn report_hidden(&self) -> Result<(), Error> {
        let config = &self.config;
        loop {
            // A source that is down would be taken for one that hides something.
            self.source.describe(Some(Vec::new())).await;
            let mirrored: Vec<TopicName> = self.topics.borrow().keys().cloned().collect();
            let sight = Sight::of(config, &self.source, mirrored.into_iter()).await;
            for name in &sight.hidden {
                tracing::error!(
                    "{config}: cannot mirror {name}: TOPIC_AUTHORIZATION_FAILED. Allow Read on that topic, or add it to topics.exclude"
                );
            }
            let of_groups = config.checkpoints.and_then(|_| sight.doubt_of_groups(config));
            for doubt in sight.doubt_of_topics(config).into_iter().chain(of_groups) {
                tracing::warn!("{config}: {doubt}");
            }
            let Some(interval) = config.refresh_topics else { return Ok(()) };
            self.source.clock().sleep(interval.max(REMINDER)).await;
        }
    }
}
