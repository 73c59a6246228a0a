//! `tribunal bench --calibrate`: from the measured probes to a profile.

use std::io;
use std::path::Path;

use tribunal_load::beside::Simulator;
use tribunal_load::beside::calibrate::HEAD;
use tribunal_results::artifact::{Outcome, RunArtifact};
use tribunal_results::{beside, headline};
use tribunal_sim::campaign::verdict::Exit;

use super::text;
use crate::cli::style::hanging;
use crate::cli::{Streams, files, table};

/// A profile replaces only an earlier one, so that `--calibrate my-scenario.toml` destroys nothing.
pub(super) fn check_target(file: &Path) -> io::Result<()> {
    match tribunal_engine::driver::real::FileLimit::SETTINGS.read_text(file) {
        Ok(text) if text.starts_with(HEAD) => Ok(()),
        Err(_) if !file.exists() => files::check_writable(
            file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new(".")),
        ),
        _ => Err(io::Error::other(format!(
            "--calibrate {} exists, and is no profile that it has written. Name a new file",
            file.display()
        ))),
    }
}

pub(super) fn conclude(
    file: &Path,
    simulator: Simulator<'_>,
    artifact: &RunArtifact,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let Some(bench) = &artifact.bench else { return Ok(Exit::Inconclusive) };
    let (style, mut verdicts) =
        (streams.style, artifact.variants.iter().flat_map(|variant| &variant.verdicts));
    let is_broken = verdicts.any(|verdict| verdict.outcome == Outcome::Broken);
    let stopped = bench
        .runs
        .iter()
        .find_map(|run| Some(format!("{} stopped early: {}", run.variant, run.stopped.as_ref()?)));
    let changed = bench
        .runs
        .iter()
        .find(|run| !run.leader_changes.is_empty())
        .map(|run| format!("a leader changed during {}", run.variant));
    let throttled = bench
        .runs
        .iter()
        .find(|run| run.throttled_ns > 0)
        .map(|run| format!("a quota throttled {}", run.variant));
    let disturbed = is_broken.then(|| headline(artifact).sentence).or(stopped).or(changed).or(throttled);
    let fitted = disturbed.map_or(Ok(()), Err).and_then(|()| {
        _ = writeln!(streams.err, "Fitting the simulation to the probes.");
        simulator.calibrate()
    });
    let mut calibration = match fitted {
        Ok(calibration) => calibration,
        Err(why) => {
            let text = format!("No profile was written: {}.", why.trim_end_matches('.'));
            streams.show(&format!("{}\n{}\n", text::rates(bench, style), hanging(&text, 2, style.width)))?;
            return Ok(match () {
                () if simulator.interrupts.count() > 0 => Exit::Interrupted,
                () if is_broken => Exit::NotMet,
                () => Exit::Inconclusive,
            });
        }
    };
    let limited: Vec<&str> = bench
        .runs
        .iter()
        .filter(|run| run.generator_limit.is_some())
        .map(|run| run.variant.as_str())
        .collect();
    if let Some(first) = limited.first() {
        calibration.notes.push(format!(
            "The generator was the limit with {first}, so the cluster may be faster than this profile."
        ));
    }
    let profile = calibration.file(&bench.cluster_id);
    if !streams.note_written(files::put(file, &profile)) {
        // It is printed, so that the measurement was not in vain.
        return streams.show(&profile).map(|()| Exit::Met);
    }
    let name = tribunal_scenario::one_line(&file.display().to_string());
    let notes: String = calibration.notes.iter().map(|note| hanging(note, 0, style.width) + "\n").collect();
    streams.show(&format!(
        "Wrote {name}. Its errors on two loads that were not fitted:\n\n{}\n{notes}Use it with include = [\"{name}\"] in a scenario, or with tribunal bench --profile.\n",
        table::of_text(&beside::table(&calibration.predictions, false), style)
    ))?;
    Ok(Exit::Met)
}
