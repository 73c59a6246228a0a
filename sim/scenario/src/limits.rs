//! The limits of a scenario. `check` enforces them; `explain`, the JSON schema and the manual state them.

use std::time::Duration;

use tribunal_engine::driver::real::FileLimit;

use super::FILE_MAX;
use super::codes::{self, Code};
use super::plan::Scale;
use super::seeds::SEEDS_MAX;
use super::units::{DATA_MAX, DURATION_MAX, SIZE_MAX};

/// One file of a scenario, and also all its files together.
pub(crate) const FILE: FileLimit = FileLimit { kind: "a scenario", bytes: FILE_MAX as u64, streams: false };
/// Most files of one scenario.
pub(crate) const FILES_MAX: usize = 64;
/// Most variants of one scenario.
pub const VARIANTS_MAX: usize = 256;
/// Longest run, in virtual time.
pub(crate) const RUN_MAX: Duration = Duration::from_secs(31 * 24 * 3_600);
/// Most brokers of a cluster.
pub const BROKERS_MAX: i64 = 99;
/// Most controllers of a cluster.
pub(crate) const CONTROLLERS_MAX: i64 = 5;
/// Most partitions of a topic.
pub const PARTITIONS_MAX: i64 = 10_000;
/// Most topics that all tables with `count` or `names` stand for; the same for producers, consumers and faults.
pub const COPIES_MAX: usize = 1_000;
/// Most clients of a producer, and most members of a group.
pub const CLIENTS_MAX: i64 = 1_000;
/// Most records per second of one client.
pub(crate) const RATE_MAX: f64 = 1_000_000.0;
/// Most cores of a machine.
pub const CORES_MAX: i64 = 256;
/// Most processor time for a request, or for a KiB.
pub const CPU_COST_MAX: Duration = Duration::from_millis(10);
/// Longest recurring pause of a broker. Longer ones would end sessions, which only faults may do.
pub const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Shortest time between two of them.
pub const PAUSE_GAP_MIN: Duration = Duration::from_millis(10);
/// Least bytes per second of a broker's network and disk.
pub(crate) const BANDWIDTH_MIN: u64 = 100_000;
/// Most steps of a rate.
pub(crate) const STEPS_MAX: usize = 1_000;
/// Most records that all unlimited producers send in one run.
pub const UNLIMITED_RECORDS_MAX: u64 = 1_000_000;
/// Most bytes of values and headers that they send.
pub const UNLIMITED_BYTES_MAX: u64 = 1 << 30;
/// Most headers of a record.
pub(crate) const HEADERS_MAX: usize = 100;
/// Most bytes of their names and values.
pub(crate) const HEADER_BYTES_MAX: usize = 64 << 10;
/// Largest value of a record: what `max.request.size` can be at most.
pub(crate) const VALUE_SIZE_MAX: u64 = 64 << 20;
/// Most different keys.
pub(crate) const KEYS_MAX: i64 = 10_000_000;
/// Largest exponent of a Zipf distribution: beyond it nearly every record has the first key.
pub(crate) const EXPONENT_MAX: f64 = 10.0;
/// Most records of one transaction.
pub(crate) const RECORDS_MAX: u32 = 1_000_000;
/// Most steps of a stream.
pub(crate) const STREAM_STEPS_MAX: usize = 32;
/// Most records that the steps of a stream make of one.
pub(crate) const FLAT_MAP_MAX: u32 = 100;
/// Most hopping windows that a record is in.
pub(crate) const WINDOWS_OVERLAP_MAX: u32 = 100;
/// Most tables of a database.
pub(crate) const TABLES_MAX: usize = 20;
/// Most rows of a table at the start.
pub(crate) const TABLE_ROWS_MAX: i64 = 100_000;
/// Most transactions of a database in a second.
pub(crate) const TRANSACTIONS_PER_SECOND_MAX: u32 = 10_000;
/// Most rows that a transaction of a database changes.
pub(crate) const TRANSACTION_ROWS_MAX: u32 = 1_000;
/// Most times a fault can be asked to fire.
pub(crate) const TIMES_MAX: i64 = 1_000_000;
/// Largest weight of an entry of `pick`.
pub(crate) const WEIGHT_MAX: i64 = 1_000_000;
/// Most sites.
pub(crate) const SITES_MAX: usize = 8;
/// Most actions that make one table fail over.
pub(crate) const FAIL_OVERS_MAX: usize = 100;
/// Most entries of `pick`.
pub(crate) const PICKS_MAX: usize = 100;
/// Most bits that one corruption flips.
pub(crate) const BITS_MAX: i64 = 1_000_000;
/// Most times longer that a member works on a record.
pub(crate) const FACTOR_MAX: i64 = 1_000_000;
/// Hosts of one group that are kept for members which faults add.
pub(crate) const ADDED_MAX: u32 = 100;
/// Longest name of a producer, a consumer, a fault or an axis.
pub(crate) const NAME_MAX: usize = 64;
/// Longest id of a group, in bytes. Kafka has no limit; names of files and topics have this one.
pub const ID_MAX: usize = 249;
/// Most tokens of a target or an expression; it bounds how deep they can nest.
pub(crate) const TOKENS_MAX: usize = 500;
/// Parentheses and `not`s may nest so deep.
pub(crate) const DEPTH_MAX: usize = 40;

/// What all unlimited producers send in one run at most, in words.
pub fn unlimited_max() -> String {
    format!("{UNLIMITED_RECORDS_MAX} records or {} GiB", UNLIMITED_BYTES_MAX >> 30)
}

/// A limit, as it is stated.
#[derive(Clone, Debug)]
pub struct Limit {
    /// What is limited.
    pub what: &'static str,
    /// The largest value that is accepted, with its unit.
    pub max: String,
    /// The scenario keys to which it applies.
    pub keys: &'static [&'static str],
    /// The errors with which `check` enforces it.
    pub codes: &'static [&'static Code],
}

impl Limit {
    /// A limit, with the keys and the diagnostics that it concerns.
    pub fn new(
        what: &'static str,
        max: &dyn ToString,
        keys: &'static [&'static str],
        codes: &'static [&'static Code],
    ) -> Limit {
        Limit { what, max: max.to_string(), keys, codes }
    }
}

/// Every limit of a scenario.
#[must_use]
pub fn all() -> Vec<Limit> {
    const RANGE: &[&Code] = &[codes::BAD_RANGE];
    const NAME: &[&Code] = &[codes::BAD_NAME];
    let hours = |duration: Duration| format!("{}h", duration.as_secs() / 3_600);
    vec![
        Limit::new(
            "Size of a scenario, with the files that it names",
            &FILE.size(),
            &[],
            &[codes::FILE, codes::BAD_FILE],
        ),
        Limit::new("Files of a scenario", &FILES_MAX, &[], &[codes::BAD_FILE]),
        Limit::new("Seeds", &SEEDS_MAX, &["seeds"], RANGE),
        Limit::new("Cores of a machine", &CORES_MAX, &["cores"], RANGE),
        Limit::new(
            "Processor time of a request or a KiB",
            &crate::units::show(CPU_COST_MAX),
            &["per-request", "per-kib"],
            RANGE,
        ),
        Limit::new("Recurring pause of a broker", &crate::units::show(PAUSE_MAX), &["pause"], RANGE),
        Limit::new(
            "Variants, counted before `skip` and `only`",
            &VARIANTS_MAX,
            &["matrix"],
            &[codes::BAD_MATRIX],
        ),
        Limit::new("Duration of the load, and of settling", &hours(RUN_MAX), &["duration", "settle"], RANGE),
        Limit::new("Any other duration", &hours(DURATION_MAX), &[], RANGE),
        Limit::new("Reduction of the rates by a scale", &format!("to {}", Scale::LEAST), &["scale"], RANGE),
        Limit::new("Brokers", &BROKERS_MAX, &["brokers"], RANGE),
        Limit::new("Controllers", &CONTROLLERS_MAX, &["controllers"], RANGE),
        Limit::new("Partitions of a topic", &PARTITIONS_MAX, &["partitions"], RANGE),
        Limit::new("Clients of a producer or a group", &CLIENTS_MAX, &["count", "members"], RANGE),
        Limit::new(
            "Topics, producers, consumers or faults that similar tables stand for, of each kind",
            &COPIES_MAX,
            &["count", "names"],
            RANGE,
        ),
        Limit::new("Members that faults add to a group; further ones are not added", &ADDED_MAX, &[], &[]),
        Limit::new("Rate of one client", &format!("{RATE_MAX}/s"), &["rate"], RANGE),
        Limit::new("Steps of a rate", &STEPS_MAX, &["rate"], RANGE),
        Limit::new(
            "What producers with an unlimited rate send in one run; then they stop",
            &unlimited_max(),
            &["rate"],
            &[],
        ),
        Limit::new(
            "Headers of a record",
            &format!("{HEADERS_MAX}, of {} KiB in total", HEADER_BYTES_MAX >> 10),
            &["headers"],
            RANGE,
        ),
        Limit::new("Size of a value", &format!("{} MiB", VALUE_SIZE_MAX >> 20), &["value-size"], RANGE),
        Limit::new(
            "Data that a broker or a topic already holds",
            &format!("{} TB", DATA_MAX / 1_000_000_000_000),
            &["data-per-broker", "data"],
            RANGE,
        ),
        Limit::new("Any other size", &format!("{} GiB", SIZE_MAX >> 30), &[], RANGE),
        Limit::new("Distinct keys of a producer", &KEYS_MAX, &["keys", "distinct"], RANGE),
        Limit::new("Exponent of a Zipf distribution", &EXPONENT_MAX, &["skew"], &[codes::UNKNOWN_WORD]),
        Limit::new("Records of a transaction", &RECORDS_MAX, &["records"], RANGE),
        Limit::new("Instances of a stream", &CLIENTS_MAX, &["instances"], RANGE),
        Limit::new("Steps of a stream", &STREAM_STEPS_MAX, &["steps"], RANGE),
        Limit::new("Records that the steps of a stream make of one", &FLAT_MAP_MAX, &["flat-map"], RANGE),
        Limit::new(
            "Hopping windows that contain one record",
            &WINDOWS_OVERLAP_MAX,
            &["advance"],
            &[codes::BAD_STREAM],
        ),
        Limit::new("Tables of a database", &TABLES_MAX, &["tables"], RANGE),
        Limit::new("Rows of a table at the start", &TABLE_ROWS_MAX, &["tables"], RANGE),
        Limit::new("Transactions of a database per second", &TRANSACTIONS_PER_SECOND_MAX, &["rate"], RANGE),
        Limit::new("Rows that a transaction of a database changes", &TRANSACTION_ROWS_MAX, &["rows"], RANGE),
        Limit::new("Sites", &SITES_MAX, &[], &[codes::BAD_SITES]),
        Limit::new("`fail-over` actions that name one table", &FAIL_OVERS_MAX, &[], &[codes::BAD_SITES]),
        Limit::new("Firings of a repeating fault", &TIMES_MAX, &["times"], RANGE),
        Limit::new("Actions that a fault picks from", &PICKS_MAX, &["pick"], RANGE),
        Limit::new("Weight of an action", &WEIGHT_MAX, &["weight"], RANGE),
        Limit::new("Bits that a corruption flips", &BITS_MAX, &["bits"], RANGE),
        Limit::new("Slowdown of processing", &FACTOR_MAX, &["factor"], RANGE),
        Limit::new("Characters in the name of a client, a fault or an axis", &NAME_MAX, &[], NAME),
        Limit::new("Bytes in a group id", &ID_MAX, &["group"], NAME),
        Limit::new(
            "Words and symbols in a target or an expression",
            &TOKENS_MAX,
            &[],
            &[codes::BAD_TARGET, codes::BAD_EXPRESSION],
        ),
        Limit::new("Nesting depth of an expression", &DEPTH_MAX, &[], &[codes::BAD_EXPRESSION]),
    ]
}
