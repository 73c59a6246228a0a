//! `tribunal connect`: a standalone Kafka Connect worker.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use tokio::sync::Notify;
use tribunal_connect::config::{OffsetStorage, parse};
use tribunal_connect::{Error, Settings, Worker, WorkerConfig};
use tribunal_engine::client::{Kafka, block_on};
use tribunal_engine::config::Properties;
use tribunal_engine::config::text::Text;
use tribunal_engine::driver::real::{
    FileDisk, FileLimit, LocalSpawner, Providers, RealPlatform, TcpNetwork, seed,
};
use tribunal_engine::id::Endpoint;
use tribunal_engine::rng::Rng;
use tribunal_scenario::one_line;
use tribunal_serve::{Level, start_log, use_small_pages};
use tribunal_sim::campaign::verdict::Exit;

use super::{Streams, connector_resource};

/// The arguments of `tribunal connect`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal connect worker.properties file-source.properties file-sink.properties
                                                     Kafka's quickstart: a file into a topic, and back
  tribunal connect worker.properties postgres.json   every change of a PostgreSQL database, as Debezium writes it

The connectors are FileStreamSource, FileStreamSink and io.debezium.connector.postgresql.PostgresConnector. A setting
is supported, listed as having no effect, or refused by name. docs/connect.md lists them.

The worker waits for Kafka and for PostgreSQL while they are down. If a connector fails, the worker stops them all.
Ctrl-C or SIGTERM stores the offsets and stops. After a second Ctrl-C or a kill, the records since the last offset
flush are written again.

Exit codes: 0 stopped, or the sources have ended; 1 a connector failed; 2 could not start (invalid setting, unusable
            offsets); 130 stopped by a second Ctrl-C")]
pub(super) struct Arguments {
    /// The worker's settings, as in connect-standalone.properties
    #[arg(value_name = "WORKER")]
    worker: PathBuf,
    /// Each connector's settings: a properties file, JSON as Connect's REST API takes it, or a KafkaConnector resource
    #[arg(value_name = "CONNECTOR", required = true)]
    connectors: Vec<PathBuf>,
    /// Log level for stderr
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "info")]
    log_level: Level,
}

/// Runs the connectors until it is told to stop, or one of them fails.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    use_small_pages();
    start_log(arguments.log_level, streams.err_style.colour);
    block_on(async {
        let worker = match worker(arguments) {
            Ok(worker) => worker,
            Err(problems) => {
                problems.iter().try_for_each(|problem| writeln!(streams.err, "tribunal: {problem}"))?;
                return Ok(Exit::Usage);
            }
        };
        let stop = Arc::new(Notify::new());
        let asked = Arc::clone(&stop);
        super::signals::on_stop(move || {
            asked.notify_one();
            true
        })?;
        let Err(failed) = worker.run_until(stop.notified()).await else { return Ok(Exit::Met) };
        writeln!(streams.err, "tribunal: {}", one_line(&failed.to_string()))?;
        Ok(if failed.connector.is_some() { Exit::NotMet } else { Exit::Usage })
    })
}

fn unreadable(error: impl std::error::Error) -> Error {
    Error::Config(vec![error.to_string()])
}

fn text(path: &Path) -> Result<Text, Error> {
    Text::decode(&FileLimit::SETTINGS.read(path).map_err(unreadable)?).map_err(unreadable)
}

pub(super) fn read(path: &Path) -> Result<Properties, Error> {
    parse(&text(path)?)
}

fn read_connectors(path: &Path) -> Result<Vec<Properties>, Error> {
    let file = text(path)?;
    match connector_resource::read(&file.content) {
        Some(connectors) => file.unicode().map_err(unreadable).and(connectors),
        None => parse(&file).map(|one| vec![one]),
    }
}

/// One line for each problem, with its file.
pub(super) fn located(path: &Path, error: &Error) -> Vec<String> {
    let printable = |line: &str| line.replace(char::is_control, "?");
    error.to_string().lines().map(|line| format!("{}: {}", path.display(), printable(line))).collect()
}

fn worker(arguments: &Arguments) -> Result<Worker<RealPlatform>, Vec<String>> {
    let of_worker = |error: Error| located(&arguments.worker, &error);
    let mut given = read(&arguments.worker).map_err(of_worker)?;
    if given.contains_key("connector.class") {
        return Err(of_worker(Error::Fatal(
            "this is a connector's file; the worker's file comes first".to_owned(),
        )));
    }
    let providers = Providers::take(&mut given);
    let resolve = |given| providers.resolve(given).map(Settings::from_iter).map_err(Error::Config);
    let config = resolve(given).and_then(WorkerConfig::new).map_err(of_worker)?;
    let kafka = kafka(&config).map_err(|problem| of_worker(Error::Fatal(problem)))?;
    let mut worker = Worker::new(&kafka, config);
    let mut problems = Vec::new();
    for path in &arguments.connectors {
        let add = |given| worker.add(resolve(given)?);
        let added = read_connectors(path).and_then(|connectors| connectors.into_iter().try_for_each(add));
        problems.extend(added.err().iter().flat_map(|error| located(path, error)));
    }
    if problems.is_empty() { Ok(worker) } else { Err(problems) }
}

fn kafka(config: &WorkerConfig) -> Result<Kafka<RealPlatform>, String> {
    let bootstrap: Result<Vec<Endpoint>, _> =
        config.bootstrap_servers.split(',').map(|address| address.trim().parse()).collect();
    let bootstrap = bootstrap.map_err(|_| "`bootstrap.servers` must be a list of HOST:PORT".to_owned())?;
    if let OffsetStorage::File(path) = &config.offsets {
        let absolute = std::path::absolute(path)
            .map_err(|error| format!("offset.storage.file.filename={path}: {error}"))?;
        if absolute.is_dir() || !absolute.parent().is_some_and(Path::is_dir) {
            return Err(format!(
                "offset.storage.file.filename={path} must name a file in a directory that exists"
            ));
        }
    }
    Ok(clients_of(bootstrap).client_id("connect"))
}

/// Clients on a disk that logs its errors.
pub(super) fn clients_of(bootstrap: Vec<Endpoint>) -> Kafka<RealPlatform> {
    let disk = FileDisk::new(Path::new("."), |trouble| tracing::error!("{trouble}"));
    let platform = RealPlatform::new(TcpNetwork::default(), disk, LocalSpawner::default());
    Kafka::on(platform, bootstrap, Rng::from_seed(seed()))
}
