//! From the command line of `tribunal bench` to a measurement that can start.

use std::io;
use std::num::NonZeroUsize;
use std::time::Duration;

use tribunal_load::beside::calibrate;
use tribunal_load::generated::{self, Driver, Generated, Overrides};
use tribunal_load::real::{Cluster, Faults, HookFile, Options, Prepared};
use tribunal_load::{Access, Progress, set_duration};
use tribunal_scenario::Diagnostic;
use tribunal_scenario::units::{self, SizeRange};

use super::{Arguments, progress};
use crate::cli::{Streams, access, files, outcome, select, warnings};

/// The length of a step of a search.
const STEP: Duration = Duration::from_secs(20);
/// The bound of a workload whose `producerRate` is 0.
const BOUND: &str = "p99(produce) < 1s";
/// Variants are ranked by latency from so many runs on.
const REPEAT: u64 = 3;
const RATE_MAX: f64 = 1e9;
const RECORD_BYTES_MAX: u64 = 64 << 20;
const DURATION_MAX: Duration = Duration::from_secs(744 * 3_600);

/// Records per second; `None` is unlimited.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rate(Option<f64>);

pub(super) fn rate(text: &str) -> Result<Rate, String> {
    let rate = match text.parse::<f64>() {
        _ if text == "unlimited" => return Ok(Rate(None)),
        Ok(rate) => rate,
        Err(_) => units::rate(text).map_err(|problem| problem.to_string())?.per_second(),
    };
    if rate > 0.0 && rate <= RATE_MAX {
        Ok(Rate(Some(rate)))
    } else {
        Err(format!("it must be above 0, and at most {RATE_MAX}/s"))
    }
}

pub(super) fn time(text: &str) -> Result<Duration, String> {
    let time = if text == "0" {
        Duration::ZERO
    } else {
        units::duration(text).map_err(|problem| problem.to_string())?
    };
    if time <= DURATION_MAX {
        Ok(time)
    } else {
        Err(format!("it must be at most {}", units::show(DURATION_MAX)))
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    Some(time(text)?).filter(|time| !time.is_zero()).ok_or_else(|| "it must be greater than zero".to_owned())
}

pub(super) fn size(text: &str) -> Result<u64, String> {
    text.parse().or_else(|_| units::size(text)).map_err(|problem| problem.to_string())
}

pub(super) fn record_size(text: &str) -> Result<u64, String> {
    Some(size(text)?)
        .filter(|size| *size <= RECORD_BYTES_MAX)
        .ok_or_else(|| "it must be at most 64MiB".to_owned())
}

/// Where the cluster is and how to log in. `--client` takes the place of the settings of a driver file.
pub(super) fn access(
    arguments: &Arguments,
    of_driver: &[(String, String)],
    notes: &mut Vec<String>,
) -> io::Result<Access> {
    let settings = match &arguments.client {
        Some(file) => access::of_file(file)?,
        None => (of_driver.to_vec(), arguments.driver.as_deref()),
    };
    access::access(&arguments.bootstrap, settings, "tribunal-bench", notes)
}

/// Reads the files, and asks the cluster. `None` if the scenario has problems, which are shown.
pub(super) fn prepare(
    arguments: &Arguments,
    streams: &mut Streams<'_>,
) -> io::Result<Option<(Prepared, Vec<Diagnostic>)>> {
    let is_workload = |file: &&std::path::PathBuf| {
        file.extension()
            .is_some_and(|ending| ["yaml", "yml"].iter().any(|it| ending.eq_ignore_ascii_case(it)))
    };
    let workload = arguments.file.as_ref().filter(is_workload);
    if arguments.driver.is_some() && workload.is_none() {
        return Err(io::Error::other(
            "--driver applies only to an OpenMessaging workload, whose name ends in .yaml",
        ));
    }
    let written = match arguments.file.as_ref().filter(|_| workload.is_none()) {
        Some(file) => match crate::cli::load_quietly(file, streams)? {
            None => return Ok(None),
            loaded => loaded,
        },
        None => None,
    };
    let driver = arguments
        .driver
        .as_deref()
        .map(Driver::read)
        .transpose()
        .map_err(io::Error::other)?
        .unwrap_or_default();
    let hooks = arguments.hooks.as_deref().map(HookFile::read).transpose().map_err(io::Error::other)?;
    let mut notes = Vec::new();
    let cluster =
        Cluster::connect(access(arguments, &driver.security, &mut notes)?).map_err(io::Error::other)?;
    if arguments.calibrate.is_some() || arguments.profile.is_some() {
        cluster.require_kafka("--calibrate and --profile do not apply").map_err(io::Error::other)?;
    }
    let overrides = Overrides {
        rate: arguments.rate.and_then(|rate| rate.0),
        duration: arguments.duration,
        size: arguments.record_size,
    };
    let (is_written, calibrates, brokers) =
        (written.is_some(), arguments.calibrate.is_some(), cluster.brokers.len());
    let (name, generated) = match workload {
        Some(file) => (
            files::stem(&file.to_string_lossy()),
            generated::open_messaging(file, &driver, brokers, overrides).map_err(io::Error::other)?,
        ),
        None if is_written => (String::new(), Generated::default()),
        None if calibrates => ("calibration".to_owned(), calibrate::probes(brokers)),
        None => ("standard-load".to_owned(), generated::standard(brokers, arguments.watch, overrides)),
    };
    let loaded = written.map_or_else(|| tribunal_scenario::parse(&name, &generated.text), Ok);
    let Some((mut scenario, problems)) = crate::cli::valid(loaded, streams)? else { return Ok(None) };
    let searches = generated.searches && arguments.rate.is_none() && !arguments.watch;
    let bound = arguments.find_rate.clone().or_else(|| BOUND.parse().ok().filter(|_| searches));
    if bound.is_some() && arguments.rate.is_some_and(|rate| rate.0.is_none()) {
        return Err(io::Error::other("--find-rate needs a first rate, not --rate unlimited"));
    }
    if let Some(duration) = arguments.duration.or(bound.as_ref().map(|_| STEP)) {
        set_duration(&mut scenario, duration);
    }
    if calibrates {
        calibrate::lengthen(&mut scenario);
    }
    for plan in &mut scenario.variants {
        if let Some(Rate(rate)) = arguments.rate.or((!is_written && !calibrates)
            .then_some(Rate((!generated.is_unlimited || bound.is_some()).then_some(generated.rate))))
        {
            plan.set_rate(rate);
        }
        if let Some(size) = arguments.record_size {
            plan.producers.iter_mut().for_each(|table| table.value_size = SizeRange { min: size, max: size });
        }
    }
    let variants = select::variants(&scenario, &arguments.variant)
        .map_err(|problem| io::Error::other(problem.to_string()))?;
    notes.extend(generated.notes);
    // Those of a generated scenario are about its simulation, and have no lines that the user knows.
    let problems: Vec<_> =
        problems.into_iter().filter(|one| is_written && cluster.is_concerned_by(one)).collect();
    write!(streams.err, "{}", warnings::in_short(&scenario, &problems, streams.err_style))?;
    let options = Options {
        repeat: if bound.is_some() {
            1
        } else {
            arguments.repeat.unwrap_or(if variants.len() > 1 && !calibrates { REPEAT } else { 1 })
        },
        variants,
        warm_up: arguments.warm_up.or(generated.warm_up.filter(|_| bound.is_none())),
        style: tribunal_load::Style {
            backlog: generated.style.backlog.filter(|_| bound.is_none()),
            ..generated.style
        },
        faults: match () {
            () if arguments.watch => Faults::Watched,
            () if arguments.no_faults || bound.is_some() => Faults::None,
            () => Faults::Injected(hooks),
        },
        optional: calibrates.then_some(calibrate::OPTIONAL),
        chosen: generated.chosen,
        bound,
        prefix: arguments.prefix.clone(),
        max_bytes: arguments.max_bytes,
        threads: arguments.threads.map_or_else(outcome::cores, NonZeroUsize::get),
        keep: arguments.keep,
        notes,
        warnings: generated.warnings,
    };
    let shown = progress::Shown::new(streams.err_style.terminal);
    let prepared = Prepared::new(cluster, scenario, options, is_written, |why| {
        shown.show(&Progress { run: why.to_owned(), phase: "checking topics", ..Progress::default() });
    });
    shown.finish();
    Ok(Some((prepared.map_err(io::Error::other)?, problems)))
}
