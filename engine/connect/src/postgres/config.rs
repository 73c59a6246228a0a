//! The settings of the PostgreSQL source, under Debezium's names.

use tribunal_engine::id::Endpoint;
use tribunal_pattern::Pattern;

use super::tls::Tls;
use super::types::{Decimals, TypeOptions};
use crate::{Converter, Settings};

/// Debezium's settings for its queues, threads, timeouts and metrics, and those that its PostgreSQL connector ignores too.
const WITHOUT_EFFECT: &[&str] = &[
    "connection.validation.timeout.ms",
    "custom.metric.tags",
    "database.connectTimeout",
    "database.history*",
    "database.loginTimeout",
    "database.query.timeout.ms",
    "database.server.id",
    "database.socketTimeout",
    "database.tcpKeepAlive",
    "errors.retry.delay.initial.ms",
    "executor.shutdown.timeout.ms",
    "extended.headers.enabled",
    "include.schema.changes",
    "incremental.snapshot.chunk.size",
    "legacy.snapshot.max.threads",
    "lsn.flush.timeout.*",
    "max.batch.size",
    "max.queue.size*",
    "poll.interval.ms",
    "query.fetch.size",
    "schema.history.internal*",
    "schema.refresh.mode",
    "signal.poll.interval.ms",
    "slot.max.retries",
    "slot.retry.delay.ms",
    "snapshot.delay.ms",
    "snapshot.fetch.size",
    "snapshot.isolation.mode",
    "snapshot.lock.timeout.ms",
    "snapshot.locking.mode",
    "snapshot.max.threads*",
    "snapshot.tables.order.by.row.count",
    "statistics.metrics.enabled",
    "streaming.delay.ms",
    "topic.cache.size",
];

/// Settings that change the events or the slot, each with the one value that is supported.
const FIXED: &[(&str, &str)] = &[
    ("plugin.name", "pgoutput"),
    ("binary.handling.mode", "bytes"),
    ("interval.handling.mode", "numeric"),
    ("hstore.handling.mode", "json"),
    ("schema.name.adjustment.mode", "none"),
    ("field.name.adjustment.mode", "none"),
    ("event.processing.failure.handling.mode", "fail"),
    ("include.schema.comments", "false"),
    ("skip.messages.without.change", "false"),
    ("table.ignore.builtin", "true"),
    ("flush.lsn.source", "true"),
    ("slot.failover", "false"),
    ("topic.delimiter", "."),
    ("xmin.fetch.interval.ms", "0"),
];

/// `publication.autocreate.mode`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Publishing {
    AllTables,
    Filtered,
    Disabled,
}

/// `*.include.list` and `*.exclude.list`: regular expressions that match a whole name, in any case.
pub(super) struct Filter {
    pub(super) included: Vec<(String, Pattern)>,
    excluded: Vec<(String, Pattern)>,
}

impl Filter {
    fn new(settings: &mut Settings, kind: &str) -> Filter {
        settings.renamed(&format!("{kind}.whitelist"), &format!("{kind}.include.list"));
        settings.renamed(&format!("{kind}.blacklist"), &format!("{kind}.exclude.list"));
        let mut list = |name: String| -> Vec<(String, Pattern)> {
            let patterns = settings.list(&name, "");
            let compile = |pattern: String| match format!("(?i){pattern}").parse() {
                Ok(regex) => Some((pattern, regex)),
                Err(error) => {
                    settings.invalid(&name, &pattern, format_args!("invalid regular expression: {error}"));
                    None
                }
            };
            patterns.into_iter().filter_map(compile).collect()
        };
        let filter = Filter {
            included: list(format!("{kind}.include.list")),
            excluded: list(format!("{kind}.exclude.list")),
        };
        if !filter.included.is_empty() && !filter.excluded.is_empty() {
            settings.problem(format!("set either `{kind}.include.list` or `{kind}.exclude.list`"));
        }
        filter
    }

    pub(super) fn has(&self, name: &str) -> bool {
        (self.included.is_empty() || self.included.iter().any(|(_, regex)| regex.matches(name)))
            && !self.excludes(name)
    }

    fn excludes(&self, name: &str) -> bool {
        self.excluded.iter().any(|(_, regex)| regex.matches(name))
    }
}

/// The settings of [`Postgres`](super::Postgres). It has a password, and therefore no `Debug`.
pub struct PostgresConfig {
    pub(super) address: Endpoint,
    pub(super) tls: Tls,
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
    pub(super) publication: String,
    pub(super) publishing: Publishing,
    /// `publish.via.partition.root`.
    pub(super) is_via_root: bool,
    /// `on.key.change=snapshot`.
    pub(super) may_change_keys: bool,
    /// The connector's.
    pub(super) key_converter: Converter,
    pub(super) schemas: Filter,
    pub(super) tables: Filter,
    pub(super) columns: Filter,
    pub(super) types: TypeOptions,
    pub(super) placeholder: String,
}

impl PostgresConfig {
    /// Its `connector.class`.
    pub const CLASS: &str = "io.debezium.connector.postgresql.PostgresConnector";

    /// Takes them from a connector's settings.
    pub fn new(settings: &mut Settings) -> PostgresConfig {
        settings.without_effect(WITHOUT_EFFECT);
        settings.renamed("toasted.value.placeholder", "unavailable.value.placeholder");
        FIXED.iter().for_each(|(name, value)| settings.only(name, &[value], ""));
        let (host, port) =
            (settings.required("database.hostname"), settings.number("database.port", 5432, 1..=u16::MAX));
        let publishing = [
            ("all_tables", Publishing::AllTables),
            ("filtered", Publishing::Filtered),
            ("disabled", Publishing::Disabled),
        ];
        let decimals =
            [("precise", Decimals::Precise), ("double", Decimals::Double), ("string", Decimals::String)];
        PostgresConfig {
            address: Endpoint::new(&host, port),
            tls: Tls::new(settings),
            user: settings.required("database.user"),
            password: settings.text("database.password", ""),
            database: settings.required("database.dbname"),
            publication: settings.text("publication.name", "dbz_publication"),
            publishing: settings.choice("publication.autocreate.mode", Publishing::AllTables, &publishing),
            is_via_root: settings.boolean("publish.via.partition.root", false),
            may_change_keys: settings.choice("on.key.change", false, &[("fail", false), ("snapshot", true)]),
            key_converter: Converter::Json { schemas: true },
            schemas: Filter::new(settings, "schema"),
            tables: Filter::new(settings, "table"),
            columns: Filter::new(settings, "column"),
            types: TypeOptions {
                decimals: settings.choice("decimal.handling.mode", Decimals::Precise, &decimals),
                has_connect_times: settings.choice(
                    "time.precision.mode",
                    false,
                    &[("adaptive", false), ("connect", true)],
                ),
                includes_unknown: settings.boolean("include.unknown.datatypes", false),
            },
            placeholder: settings.text("unavailable.value.placeholder", "__debezium_unavailable_value"),
        }
    }

    /// Whether an exclude list names a table, as opposed to an include list that lacks it.
    pub(super) fn excludes(&self, schema: &str, table: &str) -> bool {
        self.schemas.excludes(schema) || self.tables.excludes(&format!("{schema}.{table}"))
    }

    pub(super) fn captures(&self, schema: &str, table: &str) -> bool {
        self.schemas.has(schema) && self.tables.has(&format!("{schema}.{table}"))
    }
}
