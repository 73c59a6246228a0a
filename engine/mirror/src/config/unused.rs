//! The settings of MirrorMaker that change nothing here. Those that would change what is copied are refused.

use std::sync::LazyLock;

use tribunal_connect::Settings;
use tribunal_connect::config::is_class;
use tribunal_engine::config::{Scope, kafka, key};
use tribunal_engine::message::ConfigType;

/// They are about MirrorMaker's own workers, metrics and threads, or about ACLs, which are not copied.
const OF_MIRRORMAKER: &[&str] = &[
    "add.source.alias.to.metrics",
    "admin.timeout.ms",
    "client.id",
    "config.action.reload",
    "config.storage.*",
    "connect.protocol",
    "connector.client.config.override.policy",
    "consumer.poll.timeout.ms",
    "dedicated.mode.enable.internal.rest",
    "errors.log.*",
    "errors.retry.*",
    "group.id",
    "listeners",
    "metric.*",
    "name",
    "plugin.*",
    "rebalance.timeout.ms",
    "rest.*",
    "scheduled.rebalance.*",
    "status.storage.*",
    "sync.topic.acls.*",
    "tasks.max",
    "tasks.max.enforce",
    "topic.tracking.*",
    "use.incremental.alter.configs",
    "worker.*",
];

/// Kafka's settings of clients where they reach no client of the mirror, or one that does not have them.
static OF_CLIENTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut names = Vec::new();
    for setting in kafka::SETTINGS.iter() {
        let own: &[&str] = match setting.scope {
            Scope::Producer => &["producer.", "target.producer.", "producer.override."],
            Scope::Consumer => &["consumer.", "source.consumer."],
            _ => continue,
        };
        let is_security =
            ["ssl.", "sasl.", "security."].iter().any(|prefix| setting.name.starts_with(prefix));
        if is_security || setting.value_type == ConfigType::Class || setting.name == "interceptor.classes" {
            continue;
        }
        let others = ["", "admin.", "source.admin.", "target.admin.", "source.cluster.", "target.cluster."];
        let own = own.iter().filter(|_| key(setting.scope, setting.name).is_none());
        names.extend(others.iter().chain(own).map(|prefix| format!("{prefix}{}", setting.name)));
    }
    names
});

/// Takes those that a scenario accepts too.
pub(super) fn take(settings: &mut Settings) {
    settings.without_effect(OF_MIRRORMAKER);
    settings.only("exactly.once.source.support", &["disabled"], ": records are mirrored at least once");
    settings.only("errors.tolerance", &["none"], ": the mirror skips no record");
    // A file has none here, because they were taken for its clusters. A scenario's sites have no TLS or SASL.
    settings.only("security.protocol", &["PLAINTEXT"], "");
    for (name, filter) in [("topic", "Topic"), ("group", "Group"), ("config.property", "ConfigProperty")] {
        let (name, class) = (
            format!("{name}.filter.class"),
            format!("org.apache.kafka.connect.mirror.Default{filter}Filter"),
        );
        if let Some(given) = settings.take(&name).filter(|given| !is_class(given, &class, "")) {
            settings.invalid(&name, &given, format_args!("only Default{filter}Filter is supported"));
        }
    }
}

/// Takes those that only a file has.
pub(super) fn take_of_file(settings: &mut Settings) {
    // An alias that is called `source` or `target` has taken the first word.
    settings.without_effect(&["source.cluster.alias", "target.cluster.alias", "cluster.alias"]);
    settings.without_effect(&OF_CLIENTS.iter().map(String::as_str).collect::<Vec<_>>());
}
