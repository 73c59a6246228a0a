//! `tribunal mirror`: MirrorMaker 2 between real clusters, and its status.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use futures_util::future::{join_all, try_join_all};
use tokio::sync::Semaphore;
use tribunal_connect::Error;
use tribunal_connect::config::log_without_effect;
use tribunal_engine::client::{Kafka, block_on};
use tribunal_engine::driver::real::{Providers, RealPlatform};
use tribunal_mirror::{Flow, FlowConfig, MirrorConfig};
use tribunal_scenario::one_line;
use tribunal_serve::{Level, start_log, use_small_pages};
use tribunal_sim::campaign::verdict::Exit;

use super::connect::{clients_of, located, read};
use super::{Streams, mirror_status};

/// The arguments of `tribunal mirror`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal mirror mm2.properties            mirror topics and group offsets, as MirrorMaker 2 does
  tribunal mirror mm2.properties --status   the lag of each partition, and what each group would repeat

The smallest file:
  clusters = east, west
  east.bootstrap.servers = localhost:9092
  west.bootstrap.servers = localhost:9192
  east->west.enabled = true

A setting is supported, listed as without effect, or refused by name: see docs/mirror.md. The mirror waits for a
cluster while it is down. It fails if the source has deleted records before they were mirrored, if it has recreated
a topic, or if another mirror runs the same flow. Ctrl-C or SIGTERM stores the offsets and stops.

Exit codes: 0 stopped; 1 a flow failed, or with --status a lag is unknown; 2 invalid settings;
            130 stopped by a second Ctrl-C")]
pub(super) struct Arguments {
    /// MirrorMaker's settings
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Run only the flows into these clusters
    #[arg(long, value_name = "ALIAS", num_args = 1.., value_delimiter = ',')]
    clusters: Vec<String>,
    /// Print the state of each flow and exit
    #[arg(long)]
    status: bool,
    /// With --status, print JSON
    #[arg(long, requires = "status")]
    json: bool,
    /// Log level for stderr
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "info")]
    log_level: Level,
}

/// Runs the flows until it is told to stop, or one of them fails.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let config = match configured(arguments) {
        Ok(config) => config,
        Err(error) => {
            located(&arguments.file, &error)
                .iter()
                .try_for_each(|problem| writeln!(streams.err, "tribunal: {problem}"))?;
            return Ok(Exit::Usage);
        }
    };
    if arguments.status {
        let ask = async |flow: &FlowConfig| {
            let [source, target] = clusters(&config, flow);
            let asking = tribunal_mirror::status(flow, &source, &target);
            let status = target.refusal().unless(source.refusal().unless(asking)).await.flatten();
            status.map(|status| (flow.clone(), status)).map_err(|error| format!("{flow}: {error}"))
        };
        return match block_on(try_join_all(config.flows.iter().filter(|flow| flow.is_enabled).map(ask))) {
            Ok(found) => mirror_status::print(&found, arguments.json, streams),
            Err(refusal) => writeln!(streams.err, "tribunal: {}", one_line(&refusal)).map(|()| Exit::NotMet),
        };
    }
    use_small_pages();
    start_log(arguments.log_level, streams.err_style.colour);
    log_without_effect("the mirror", &Vec::from_iter(config.without_effect.iter().cloned()));
    // It has no permits, so every flow waits until it is closed, also from the thread of a signal.
    let stop = Arc::new(Semaphore::new(0));
    let asked = Arc::clone(&stop);
    super::signals::on_stop(move || {
        asked.close();
        true
    })?;
    let run = async |flow: &FlowConfig| {
        let [source, target] = clusters(&config, flow);
        let ended =
            Flow::new(flow.clone(), &source, &target).run_until(async { _ = stop.acquire().await }).await;
        stop.close();
        ended.err().map(|error| format!("{flow}: {error}"))
    };
    let failures: Vec<String> =
        block_on(join_all(config.flows.iter().map(run))).into_iter().flatten().collect();
    failures.iter().try_for_each(|failure| writeln!(streams.err, "tribunal: {}", one_line(failure)))?;
    Ok(if failures.is_empty() { Exit::Met } else { Exit::NotMet })
}

fn configured(arguments: &Arguments) -> Result<MirrorConfig, Error> {
    let mut given = read(&arguments.file)?;
    let mut config = MirrorConfig::new(Providers::take(&mut given).resolve(given).map_err(Error::Config)?)?;
    if let Some(unknown) = arguments.clusters.iter().find(|alias| !config.clusters.contains_key(*alias)) {
        return Err(Error::Fatal(format!(
            "--clusters names `{unknown}`, which is not among the file's `clusters`"
        )));
    }
    config.flows.retain(|flow| arguments.clusters.is_empty() || arguments.clusters.contains(&flow.target));
    match config.flows.is_empty() {
        true => Err(Error::Fatal("no flow leads into a cluster that --clusters names".to_owned())),
        false => Ok(config),
    }
}

fn clusters(config: &MirrorConfig, flow: &FlowConfig) -> [Kafka<RealPlatform>; 2] {
    [&flow.source, &flow.target].map(|alias| {
        clients_of(config.clusters[alias].clone()).with_security(&config.security[alias]).client_id("mirror")
    })
}
