//! `tribunal new`: a scenario to go on from, with the settings that somebody has; `tribunal trial` runs the same one at once.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_load::survey::Survey;
use tribunal_sim::campaign::verdict::Exit;

use super::starter::{FORMS, Files, Starter, starter};
use super::style::hanging;
use super::survey::Source;
use super::warnings::is_idle;
use super::{Loaded, Streams, files, run};

/// What `trial` calls its scenario.
pub(super) const TRIAL: &str = "trial";

/// The arguments of `tribunal new`.
#[derive(Args, Debug)]
#[command(after_help = format!("\
Examples:
  tribunal new my-trial
  tribunal new payments --broker server.properties --producer producer.properties
  tribunal new production --bootstrap kafka:9093 --client client.properties

{FORMS}

Creates a commented NAME.toml in the current directory. An existing file is never overwritten."))]
pub(super) struct NewArguments {
    /// Name of the scenario
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    settings: Files,
    #[command(flatten)]
    cluster: Source,
}

/// The arguments of `tribunal trial`.
#[derive(Args, Debug)]
#[command(after_help = format!("\
Examples:
  tribunal trial --broker server.properties --producer producer.properties --consumer consumer.properties
  tribunal trial --broker docker-compose.yml --producer application.yml --consumer application.yml
  tribunal trial --topic topics.yaml#orders --seeds 1..100
  tribunal trial --bootstrap localhost:9092

{FORMS}

Other settings have Kafka's defaults. The cluster has three brokers, or more if a replication factor needs them. It goes
through a leader crash, a rolling restart, a power failure of a leader, a network partition and a consumer crash.
With --bootstrap, it is a copy of that cluster. `tribunal new` writes the same scenario to a file that you can edit."))]
pub(super) struct TrialArguments {
    #[command(flatten)]
    settings: Files,
    #[command(flatten)]
    cluster: Source,
    #[command(flatten)]
    how: run::How,
}

/// Writes a scenario.
pub(super) fn new(arguments: &NewArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let name = arguments.name.strip_suffix(".toml").unwrap_or(&arguments.name);
    let path = PathBuf::from(format!("{name}.toml"));
    let folder = path.parent().unwrap_or(Path::new(""));
    if path.exists() {
        return Err(files::already_exists(&path));
    }
    let survey = arguments.cluster.read(&|topic| arguments.settings.chooses(topic), streams)?;
    let is_watched = survey.is_some();
    let starter = match starter(&files::stem(&path.to_string_lossy()), &arguments.settings, survey, folder) {
        Ok(starter) => starter,
        Err(problem) => return super::refuse(streams, &problem),
    };
    // The copy of a running cluster is kept even with errors, because watching it again takes time.
    if !is_watched && checked(folder, &path.to_string_lossy(), &starter.text, streams)?.is_none() {
        let problem = format!("{} was not created; correct the errors above, and try again", path.display());
        return super::refuse(streams, &problem);
    }
    files::put_new(&path, &starter.text)?;
    write!(streams.out, "{}", summary(&starter, streams.style.width))?;
    let file = tribunal_sim::judge::exhibit::quoted(&path.to_string_lossy());
    writeln!(
        streams.out,
        "Created {file}.\n\nNext:\n  tribunal check {file}   validate it and show its plan\n  tribunal run {file}     run it"
    )?;
    // What is wrong with the settings is better known now.
    Ok(if super::load(&path, streams)?.is_some() { Exit::Met } else { Exit::Usage })
}

/// What the copy of a cluster has, and all that it assumes: a headline names only the first few.
fn summary(starter: &Starter, width: usize) -> String {
    let Some(copied) = &starter.copied else { return String::new() };
    let assumed =
        starter.assumed.iter().map(|what| format!("  {}\n", hanging(what, 4, width.saturating_sub(2))));
    format!("The scenario has {copied}. It assumes:\n{}\n", assumed.collect::<String>())
}

/// Runs the scenario that `new` would write.
pub(super) fn trial(arguments: &TrialArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let survey = arguments.cluster.read(&|topic| arguments.settings.chooses(topic), streams)?;
    let Some((loaded, starter)) = read(&arguments.settings, survey, streams)? else { return Ok(Exit::Usage) };
    let mut notes = Vec::new();
    if starter.copied.is_some() {
        write!(streams.err, "{}", summary(&starter, streams.err_style.width))?;
        arguments.how.announce(&loaded, streams)?;
    } else {
        notes.push(format!("the trial assumes {}", starter.assumed.join(", ")));
    }
    run::loaded(&arguments.how, &loaded, notes, streams)
}

/// That scenario. Errors in the files go to stderr.
pub(super) fn read(
    files: &Files,
    survey: Option<Survey>,
    streams: &mut Streams<'_>,
) -> io::Result<Option<(Loaded, Starter)>> {
    let starter = match starter(TRIAL, files, survey, Path::new("")) {
        Ok(starter) => starter,
        Err(problem) => return super::refuse(streams, &problem).map(|_| None),
    };
    Ok(checked(Path::new(""), TRIAL, &starter.text, streams)?.map(|loaded| (loaded, starter)))
}

/// The scenario in a text whose files are in `folder`. Errors go to stderr.
fn checked(folder: &Path, name: &str, text: &str, streams: &mut Streams<'_>) -> io::Result<Option<Loaded>> {
    let loaded = tribunal_scenario::parse_in(folder, name, text).map_err(|mut problems| {
        problems.problems.retain(|problem| !is_idle(problem));
        problems
    });
    super::valid(loaded, streams)
}
