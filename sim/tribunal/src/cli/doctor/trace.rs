//! The hidden `tribunal trace`: every event of one run, for the parent process that compares two.

use std::io::{self, BufWriter, Write as _};
use std::path::PathBuf;

use clap::Args;
use tribunal_sim::campaign::swarm;
use tribunal_sim::campaign::verdict::Exit;
use tribunal_sim::run::RunOptions;
use tribunal_worlds::{Fixed, World};

use crate::cli::{Streams, select, streams};

/// Event at which the planted mistake strikes.
const PLANTED_AT: u64 = 1_000;

/// The arguments of the hidden `tribunal trace`.
#[derive(Args, Debug)]
pub(in crate::cli) struct TraceArguments {
    /// Scenario file. Default: the world of a swarm whose number is the seed
    file: Option<PathBuf>,
    /// The variant's place in the matrix, from 0
    #[arg(long, default_value_t = 0)]
    variant: usize,
    /// The seed
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    on: select::OnNetwork,
    /// Let one event depend on the process
    #[arg(long)]
    plant_nondeterminism: bool,
}

/// Prints every event of one run, a line each.
pub(in crate::cli) fn trace(arguments: &TraceArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let found = match &arguments.file {
        Some(file) => crate::library::find(file),
        None => swarm::scenario_of(&World::draw(arguments.seed, &Fixed::default())),
    };
    // Problems are the parent's to report; a warning does not belong into the middle of a trace.
    let Ok((mut scenario, _)) = found else { return Ok(Exit::Usage) };
    arguments.on.apply(&mut scenario);
    let Some(plan) = scenario.variants.get(arguments.variant) else { return Ok(Exit::Usage) };
    streams.out.flush()?;
    let planted = arguments.plant_nondeterminism.then(std::process::id);
    let mut out = BufWriter::with_capacity(1 << 16, streams::out());
    let mut number = 0_u64;
    let sink: tribunal_runtime::LineSink = Box::new(move |line: &str| {
        number += 1;
        let _ = match planted.filter(|_| number == PLANTED_AT) {
            Some(process) => writeln!(out, "{line} process={process}"),
            None => writeln!(out, "{line}"),
        };
    });
    let outcome = tribunal_sim::run::run(plan, arguments.seed, RunOptions { trace: Some(sink) });
    writeln!(streams.out, "end of {} events, hash {:016x}", outcome.event_count, outcome.trace_hash)?;
    Ok(Exit::Met)
}
