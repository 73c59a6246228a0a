//! The limits of the commands, and the table of all limits that `explain` and the manual show.

use tribunal_connect::limits as connect;
use tribunal_engine::driver::real::{FileLimit, PIPE_WAIT_MAX};
use tribunal_exporter::Server;
use tribunal_registry as registry;
use tribunal_reports::REPORT_BYTES_MAX;
use tribunal_scenario::limits::Limit;
use tribunal_scenario::units::show;
use tribunal_serve::ClusterPlan;
use tribunal_sim::campaign::{ALERT_RUNS_MAX, Shard};
use tribunal_stage::http;
use tribunal_try::faults;

/// A `report.html` or a `run.json`. Most are below one megabyte.
pub(super) const REPORT: FileLimit = FileLimit { kind: "a report", bytes: REPORT_BYTES_MAX, streams: true };
/// A file of Prometheus rules.
pub(super) const ALERT_RULES: FileLimit = FileLimit { kind: "a rule file", bytes: 1 << 20, streams: false };
/// The file of a shard. A run takes a few kilobytes.
pub(super) const SHARD: FileLimit = FileLimit { kind: "a shard file", bytes: 64 << 30, streams: false };
/// One gzip member of it, which is read as a whole: one run, or all runs if the file was compressed again.
pub(super) const SHARD_MEMBER: FileLimit =
    FileLimit { kind: "one unpacked gzip member of a shard file", bytes: REPORT_BYTES_MAX, streams: false };
/// Levels of subdirectories in which `merge` looks for shard files.
pub(super) const SHARD_DEPTH_MAX: usize = 8;

fn limit(what: &'static str, max: &dyn ToString) -> Limit {
    Limit::new(what, max, &[], &[])
}

fn size(bytes: impl TryInto<u64>) -> String {
    FileLimit { bytes: bytes.try_into().unwrap_or(u64::MAX), ..FileLimit::SETTINGS }.size()
}

/// The limits of `try`, of the control port, of the metrics port, of `connect` and of `mirror`.
fn of_real_programs() -> impl IntoIterator<Item = Limit> {
    [
        limit("Size of an input file of `try`", &tribunal_try::INPUT_FILE.size()),
        limit("Size of a line in it", &size(tribunal_try::LINE_BYTES_MAX)),
        limit("Records that `try` sends", &tribunal_try::RECORDS_MAX),
        limit("Instances of an application under `try`", &faults::INSTANCES_MAX),
        limit("Time for that application to catch up with its input", &show(tribunal_try::CATCH_UP_MAX)),
        limit(
            "Time that a command of `--processed`, `--check` or `--kill` takes",
            &show(tribunal_try::COMMAND_MAX),
        ),
        limit("Size of its output", &tribunal_try::COMMAND_OUTPUT.size()),
        limit(
            "The part of it that `commands.log` keeps if it fails",
            &size(tribunal_try::FAILURE_OUTPUT_BYTES),
        ),
        limit("Commands or requests of `--load` at once", &tribunal_try::CALLS_MAX),
        limit("Time that each takes", &show(tribunal_try::CALL_MAX)),
        limit(
            "Numbers in the last values of output keys, for `try` to compare totals",
            &tribunal_try::KEYS_MAX,
        ),
        limit("Size of the beginning, and of the end, of a log of `try`", &size(tribunal_try::LOG_BYTES_MAX)),
        limit("Records that one fault of `try` or of the control port sends", &faults::BURST_MAX),
        limit("Partitions that such a fault gives a topic", &faults::PARTITIONS_MAX),
        limit(
            "Topics of an OpenMessaging workload of `bench`, and subscriptions of all its topics",
            &tribunal_load::generated::TOPICS_MAX,
        ),
        limit("Size of its workload, driver and hooks files", &FileLimit::SETTINGS.size()),
        limit(
            "Output of each call of a hook that `hooks.log` keeps",
            &size(tribunal_load::real::HOOK_OUTPUT_BYTES),
        ),
        limit("Runs of each variant in `bench`", &super::bench::REPEAT_MAX),
        limit(
            "Time for which a request of `bench` waits for `controller_mutation_rate`",
            &show(tribunal_load::real::QUOTA_WAIT_MAX),
        ),
        limit("Connections to the control port; further ones wait", &http::CONNECTIONS_MAX),
        limit("Size of the headers of a request to the control port", &size(http::HEAD_BYTES_MAX)),
        limit("Size of its body", &size(http::BODY_BYTES_MAX)),
        limit("Time to send that request, or to read the response", &show(http::TRANSFER_TIME_MAX)),
        limit("Time that it waits for a condition", &show(http::WAIT_MAX)),
        limit("Events or commits in one response", &faults::ENTRIES_MAX),
        limit("Records in one request or response", &faults::PAGE_RECORDS_MAX),
        limit("Size of the records after which that response ends", &size(faults::PAGE_BYTES_MAX)),
        limit("Time to create a topic, or to write or read those records", &show(faults::TOPIC_TIME_MAX)),
        limit("Dependencies of `try` or `serve`", &tribunal_stage::DEPENDENCIES_MAX),
        limit(
            "Faults that the control port lists; then it forgets those that have ended",
            &faults::FAULTS_MAX,
        ),
        limit("Versions in a schema registry", &registry::MAX_VERSIONS),
        limit("Size of a schema registry", &size(registry::MAX_REGISTRY_BYTES)),
        limit("Size of a schema, with those that it refers to", &size(registry::MAX_SCHEMA_BYTES)),
        limit("Schemas that one refers to", &registry::MAX_REFERENCES),
        limit("Types, fields, symbols and options in Avro or Protobuf", &registry::MAX_DECLARATIONS),
        limit("Bytes in the full name of such a declaration", &registry::MAX_NAME_BYTES),
        limit("Parts of that name", &registry::MAX_NAME_PARTS),
        limit("Nesting depth of the definitions of Avro records", &registry::MAX_NESTING),
        limit("Size of the `.avsc` files that are searched for a type", &size(registry::MAX_FOLDER_BYTES)),
        limit(
            "Size of the schemas that a check of compatibility compares",
            &size(registry::MAX_COMPARED_BYTES),
        ),
        limit("Size of a record with a schema", &size(registry::MAX_RECORD_BYTES)),
        limit("Values in that record, and steps in that check", &registry::MAX_VALUES),
        limit("Nesting depth of values and types", &registry::MAX_DEPTH),
        limit("Connections to the metrics port; further ones wait", &Server::CONNECTIONS_MAX),
        limit("Size of a request to the metrics port", &size(Server::REQUEST_BYTES_MAX)),
        limit("Time to send that request", &show(Server::REQUEST_TIME_MAX)),
        limit("Time of a whole scrape", &show(Server::CONNECTION_TIME_MAX)),
        limit(
            "Size of a file that a config provider reads",
            &tribunal_engine::driver::real::Providers::FILE.size(),
        ),
        limit(
            "Size of a file with certificates, a key or a token",
            &size(tribunal_security::store::FILE_BYTES_MAX),
        ),
        limit(
            "Iterations of a key's encryption that is older than PBES2",
            &tribunal_security::store::ITERATIONS_MAX,
        ),
        limit(
            "Size of the response of a token endpoint",
            &size(tribunal_security::token::RESPONSE_BYTES_MAX),
        ),
        limit("Size of the offsets file of `connect`", &size(connect::OFFSETS_FILE_BYTES_MAX)),
        limit("Size of a line that the file source reads", &size(connect::LINE_BYTES_MAX)),
        limit(
            "Size of a row that PostgreSQL sends; its record must also fit `max.request.size`",
            &size(connect::MESSAGE_BYTES_MAX),
        ),
        limit("Clusters of `mirror`", &tribunal_mirror::CLUSTERS_MAX),
    ]
}

/// Every limit.
pub(super) fn all() -> Vec<Limit> {
    let mut all = tribunal_scenario::limits::all();
    all.extend([
        limit(
            "Size of a settings file for `trial`, `new`, `serve`, `connect` or `mirror`",
            &FileLimit::SETTINGS.size(),
        ),
        limit(
            "Topics, and groups, that `new` and `trial` take from a cluster",
            &tribunal_scenario::limits::COPIES_MAX,
        ),
        limit("Time for which they watch its offsets", &show(super::survey::WATCH_MAX)),
        limit("Nesting depth of a YAML file", &tribunal_settings::yaml::YAML_DEPTH_MAX),
        limit(
            "Size to which the aliases of a YAML file expand",
            &format!("{} MiB", tribunal_settings::yaml::YAML_BYTES_MAX >> 20),
        ),
        limit("Size of a rule file for `--alerts`", &ALERT_RULES.size()),
        limit("Rules in all such files", &tribunal_alerts::RULES_MAX),
        limit("Runs of each variant on which they are evaluated", &ALERT_RUNS_MAX),
        limit("Timings of the scrapes on which each run is evaluated", &tribunal_alerts::TIMINGS),
        limit("Time that `promtool` may take for one run", &show(tribunal_alerts::PROMTOOL_TIME_MAX)),
        limit("`--scrape-interval`", &show(super::alerts::SCRAPE_INTERVAL_MAX)),
        limit("`interval` of a group of rules", &show(tribunal_alerts::GROUP_INTERVAL_MAX)),
        limit("Size of a report or `run.json`, also unpacked", &REPORT.size()),
        limit("Size of a shard file", &SHARD.size()),
        limit("Unpacked size of one run in a shard file, or of a recompressed file", &SHARD_MEMBER.size()),
        limit(
            "Records in a step of `run --find-rate`; then it is undecided",
            &tribunal_scenario::limits::unlimited_max(),
        ),
        limit("Values that `--find-least` runs", &tribunal_sim::campaign::search::VALUES_MAX),
        limit("The end of its range", &tribunal_scenario::sweep::VALUE_MAX),
        limit("Shards of a campaign", &Shard::MAX),
        limit("Worlds of a swarm", &tribunal_scenario::seeds::SEEDS_MAX),
        limit("Levels of subdirectories that `merge` searches", &SHARD_DEPTH_MAX),
        limit("Time for a pipe to get a writer", &show(PIPE_WAIT_MAX)),
        limit("Brokers that one `serve` process runs", &ClusterPlan::BROKERS_MAX),
        limit(
            "Size of `meta.properties` and other identity files of a data directory",
            &FileLimit::IDENTITY.size(),
        ),
    ]);
    all.extend(of_real_programs());
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_reference_page_has_every_limit() {
        let rows = super::all().into_iter().map(|limit| {
            let keys: Vec<String> = limit.keys.iter().map(|key| format!("`{key}`")).collect();
            format!("| {} | {} | {} |\n", limit.what, keys.join(", "), limit.max)
        });
        let page = format!(
            "# Limits\n\n\
             The largest scenarios, files and requests that Tribunal accepts. `tribunal explain limits` prints them.\n\
             This page is generated from the program.\n\n\
             | Limit | Scenario keys | At most |\n|---|---|---|\n{}\n\
             A file over its limit is rejected with exit code 2. A report, an input file of `try`, and a settings file that\n\
             no scenario refers to can be a pipe. A scenario can come from standard input as `-`. All other files must be regular files.\n\n\
             Memory can run out before these limits. `tribunal check` estimates what one run takes, and a campaign also keeps a summary of\n\
             each finished run. What a broker accepts from clients depends on its [settings](settings.md).\n",
            rows.collect::<String>()
        );
        expect_test::expect_file!["../../../../docs/reference/limits.md"].assert_eq(&page);
    }
}
