//! Subscriptions by regular expression: every topic whose whole name matches.
//!
//! What a pattern matches is looked up with every heartbeat of its member, so a new topic is there after one more. Kafka
//! looks the topics up aside, and tells a member of them in its second answer.

use std::collections::BTreeSet;

use regex_lite::Regex;
use tribunal_pattern::without_quotes;

use super::{ConsumerMember, Topics};
use crate::id::TopicName;
use crate::message::ConsumerGroupHeartbeatRequest as Heartbeat;

/// The pattern, for whole names.
pub(crate) fn compile(pattern: &str) -> Result<Regex, regex_lite::Error> {
    Regex::new(&format!("^(?:{})$", without_quotes(pattern)))
}

impl ConsumerMember {
    /// The topics it subscribes to by their names.
    pub(super) fn named(&self) -> BTreeSet<TopicName> {
        match self.pattern.as_deref().and_then(|pattern| compile(pattern).ok()) {
            Some(pattern) => {
                let others = self.subscribed.iter().filter(|name| !pattern.is_match(name.as_str()));
                others.cloned().collect()
            }
            None => self.subscribed.clone(),
        }
    }

    /// The pattern and all topics it subscribes to after this heartbeat.
    pub(super) fn wants(
        &self,
        request: &Heartbeat,
        topics: &dyn Topics,
    ) -> (Option<String>, BTreeSet<TopicName>) {
        let said = request.subscribed_topic_regex.as_ref();
        let pattern = said.or(self.pattern.as_ref()).filter(|pattern| !pattern.is_empty()).cloned();
        let names = request.subscribed_topic_names.as_ref();
        let compiled = pattern.as_deref().and_then(|pattern| compile(pattern).ok());
        let mut wanted = match (names, &compiled) {
            (Some(names), _) => names.iter().cloned().collect(),
            // Nearly every heartbeat. To match a name takes long, and one that stays need not be matched again.
            (None, Some(compiled)) if pattern == self.pattern => {
                let stays =
                    |name: &&TopicName| topics.topic(name).is_some() || !compiled.is_match(name.as_str());
                self.subscribed.iter().filter(stays).cloned().collect()
            }
            (None, _) => self.named(),
        };
        if let Some(compiled) = compiled {
            let mut more = topics.names();
            more.retain(|name| !wanted.contains(name) && compiled.is_match(name.as_str()));
            wanted.extend(more);
        }
        (pattern, wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_java_has_quoted_stands_for_itself() {
        let matches = |pattern, name| compile(pattern).expect("a pattern").is_match(name);
        assert!(matches(r"\Qa.b\E-\d+", "a.b-12") && !matches(r"\Qa.b\E-\d+", "axb-12"));
        assert!(matches(r"\Qa.b", "a.b") && matches(r"a\\Q.", r"a\Qx"));
    }
}
