//! `--bootstrap` of `new` and `trial`: reads a real cluster.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tribunal_load::real::Cluster;
use tribunal_load::survey::Survey;
use tribunal_scenario::units::{self, show};

use super::{Streams, access};

const WATCH: Duration = Duration::from_secs(10);
/// The longest time for which offsets are watched.
pub(super) const WATCH_MAX: Duration = Duration::from_secs(3_600);

/// A cluster to read.
#[derive(Args, Debug)]
pub(super) struct Source {
    /// Read the brokers, topics, rates and groups of this cluster: host:port,host:port. Nothing is written to it
    #[arg(long, value_name = "SERVERS", conflicts_with_all = ["broker", "topic", "streams", "worker", "racks"])]
    bootstrap: Option<String>,
    /// A client.properties with the settings of TLS and SASL, and a client.id
    #[arg(long, value_name = "FILE", requires = "bootstrap")]
    client: Option<PathBuf>,
    /// How long its offsets are watched to learn the rates. Default: 10s
    #[arg(long, value_name = "DURATION", requires = "bootstrap", value_parser = watch)]
    watch: Option<Duration>,
}

fn watch(text: &str) -> Result<Duration, String> {
    let time = units::duration(text).map_err(|problem| problem.to_string())?;
    let is_valid = (Duration::from_secs(1)..=WATCH_MAX).contains(&time);
    is_valid.then_some(time).ok_or_else(|| format!("it must be from 1s to {}", show(WATCH_MAX)))
}

impl Source {
    /// `None` without `--bootstrap`.
    pub(super) fn read(
        &self,
        is_chosen: &dyn Fn(&str) -> bool,
        streams: &mut Streams<'_>,
    ) -> io::Result<Option<Survey>> {
        let Some(bootstrap) = &self.bootstrap else { return Ok(None) };
        let settings = self.client.as_deref().map(access::of_file).transpose()?.unwrap_or_default();
        let mut notes = Vec::new();
        let access = access::access(bootstrap, settings, "tribunal-new", &mut notes)?;
        let cluster = Cluster::connect(access).map_err(io::Error::other)?;
        let time = self.watch.unwrap_or(WATCH);
        notes.push(format!("Reading the cluster, and watching its offsets for {}.", show(time)));
        writeln!(streams.err, "{}", notes.join("\n"))?;
        cluster.survey(time, is_chosen).map(Some).map_err(io::Error::other)
    }
}
