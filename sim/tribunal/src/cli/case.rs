//! The scenario that a file has, and the variant that the command line means: for commands that take one case.

use std::io;
use std::path::PathBuf;

use clap::Args;
use tribunal_results::artifact::RunArtifact;
use tribunal_scenario::seeds::SeedSet;
use tribunal_sim::campaign::search;

use super::select::{AtScale, OnNetwork};
use super::shard_file::{Head, Reader};
use super::{Loaded, Streams, files, select};

/// Which case.
#[derive(Args, Debug)]
pub(super) struct Which {
    /// A report (report.html or run.json), a scenario file, a shard file, or the name of a built-in scenario
    #[arg(value_name = "FILE")]
    pub(super) file: PathBuf,
    /// Variant to run, such as acks=1
    #[arg(long, value_name = "LABEL")]
    pub(super) variant: Option<String>,
    /// Seed to run
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,
    #[command(flatten)]
    pub(super) on: OnNetwork,
    #[command(flatten)]
    at: AtScale,
}

/// What the file has.
pub(super) struct Opened {
    /// Its name, as commands are to give it.
    pub(super) file: String,
    pub(super) loaded: Loaded,
    /// The seeds of its campaign.
    pub(super) seeds: SeedSet,
    /// The result of a campaign, if it is a report.
    pub(super) artifact: Option<RunArtifact>,
}

impl Which {
    /// Reads the file; `None` if it has no scenario that can run, which is said.
    pub(super) fn open(&self, streams: &mut Streams<'_>) -> io::Result<Option<Opened>> {
        let file = self.file.display().to_string();
        let (name, source, seeds, recorded, artifact) = match files::artifact(&self.file)? {
            Some(Ok(artifact)) if artifact.bench.is_some() => {
                return Err(io::Error::other(format!(
                    "{file} is a measurement of a real cluster, which cannot be replayed"
                )));
            }
            Some(Ok(artifact)) => {
                let seeds = SeedSet::List(artifact.campaign.seeds.clone());
                (
                    artifact.scenario.file.clone(),
                    artifact.scenario.source.clone(),
                    seeds,
                    OnNetwork::recorded(&artifact.run.network),
                    Some(artifact),
                )
            }
            Some(Err(error)) => return Err(io::Error::other(format!("{file}: {error}"))),
            None if self.file.extension().is_some_and(|ending| ending == "gz") => {
                let (head, _) = Reader::<Head>::open(&self.file)?;
                (head.scenario, head.source, head.seeds, OnNetwork::recorded(&head.network), None)
            }
            None => {
                let opened = |mut loaded: Loaded| {
                    self.on.apply(&mut loaded.0);
                    Opened {
                        file: loaded.0.file_name.clone(),
                        seeds: loaded.0.run.seeds.clone(),
                        loaded,
                        artifact: None,
                    }
                };
                let Some(loaded) = super::load(&self.file, streams)? else { return Ok(None) };
                return Ok(super::valid(self.at.apply(loaded), streams)?.map(opened));
            }
        };
        let mut loaded = tribunal_scenario::parse(&name, &source).map_err(|problems| {
            io::Error::other(format!("cannot load the scenario in {file}:\n{problems}"))
        })?;
        let ran_at = loaded.0.run.scale;
        if self.at.scale.is_some_and(|scale| scale != ran_at) {
            return Err(io::Error::other(format!(
                "the runs in {file} have {ran_at} of the rates; for another --scale, give the scenario file"
            )));
        }
        recorded.apply(&mut loaded.0);
        self.on.apply(&mut loaded.0);
        if let Some(searches) = artifact.as_ref().map(|it| &it.searches).filter(|all| !all.is_empty()) {
            loaded.0 = search::shown(&loaded.0, searches).ok_or_else(|| {
                io::Error::other(format!("the searches in {file} do not match its scenario"))
            })?;
        }
        Ok(Some(Opened { file, loaded, seeds, artifact }))
    }

    /// The variant that is named, or else the one with this label, or else the only one.
    pub(super) fn variant(&self, opened: &Opened, label: Option<&str>) -> io::Result<usize> {
        let wanted = self.variant.as_deref().or(label).filter(|label| !label.is_empty());
        select::variant(&opened.loaded.0, wanted).map_err(|problem| io::Error::other(problem.to_string()))
    }
}
