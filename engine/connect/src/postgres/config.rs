//! The settings of the PostgreSQL source, under Debezium's names.

use regex_lite::Regex;
use tribunal_engine::id::Endpoint;

use super::types::{Decimals, TypeOptions};
use crate::Settings;

/// `publication.autocreate.mode`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Publishing {
    AllTables,
    Filtered,
    Disabled,
}

/// `*.include.list` and `*.exclude.list`: regular expressions that match a whole name, in any case.
pub(super) struct Filter {
    pub(super) included: Vec<(String, Regex)>,
    excluded: Vec<(String, Regex)>,
}

impl Filter {
    fn new(settings: &mut Settings, kind: &str) -> Filter {
        let mut list = |name: String| -> Vec<(String, Regex)> {
            let patterns = settings.list(&name, "");
            let compile = |pattern: String| match Regex::new(&format!("(?i)^(?:{pattern})$")) {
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
        let is_in = |list: &[(String, Regex)]| list.iter().any(|(_, regex)| regex.is_match(name));
        (self.included.is_empty() || is_in(&self.included)) && !is_in(&self.excluded)
    }
}

/// The settings of [`Postgres`](super::Postgres). It has a password, and therefore no `Debug`.
pub struct PostgresConfig {
    pub(super) address: Endpoint,
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
    pub(super) publication: String,
    pub(super) publishing: Publishing,
    schemas: Filter,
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
        settings.only("plugin.name", &["pgoutput"], "");
        settings.only("database.sslmode", &["disable", "allow", "prefer"], ": connections have no TLS");
        settings.only("binary.handling.mode", &["bytes"], "");
        settings.only("interval.handling.mode", &["numeric"], "");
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
            user: settings.required("database.user"),
            password: settings.text("database.password", ""),
            database: settings.required("database.dbname"),
            publication: settings.text("publication.name", "dbz_publication"),
            publishing: settings.choice("publication.autocreate.mode", Publishing::AllTables, &publishing),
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

    pub(super) fn captures(&self, schema: &str, table: &str) -> bool {
        self.schemas.has(schema) && self.tables.has(&format!("{schema}.{table}"))
    }
}
