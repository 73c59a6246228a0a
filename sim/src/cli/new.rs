//! `tribunal new`: a scenario to go on from, with the settings that somebody has; `tribunal trial` runs the same one at once.

use std::fmt::Write as _;
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use clap::Args;
use tribunal_engine::config::{Scope, kafka, key, properties};

use super::{Loaded, Streams, files, run};
use crate::campaign::verdict::Exit;
use crate::scenario::{self, Diagnostic, Diagnostics, codes};

/// The most replicas that a trial gives its topic: each has a broker of its own.
const COPIES_MAX: u8 = 9;
/// How long a broker is away with the defaults, and at most.
const RESTART_SECONDS: u64 = 12;
const RESTART_SECONDS_MAX: u64 = 120;

/// What `trial` calls its scenario.
pub(super) const TRIAL: &str = "trial";

/// Files that Kafka and its clients are started with.
#[derive(Args, Clone, Default, Debug)]
struct Settings {
    /// Broker settings (server.properties)
    #[arg(long, value_name = "FILE")]
    broker: Option<PathBuf>,
    /// Producer settings (producer.properties)
    #[arg(long, value_name = "FILE")]
    producer: Option<PathBuf>,
    /// Consumer settings (consumer.properties)
    #[arg(long, value_name = "FILE")]
    consumer: Option<PathBuf>,
}

/// The arguments of `tribunal new`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal new my-trial
  tribunal new payments --broker server.properties --producer producer.properties

Creates a commented NAME.toml in the current directory. An existing file is never overwritten.")]
pub(super) struct NewArguments {
    /// Name of the scenario
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    settings: Settings,
}

/// The arguments of `tribunal trial`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal trial --broker server.properties --producer producer.properties --consumer consumer.properties
  tribunal trial --producer producer.properties --seeds 1..100

Other settings have Kafka's defaults. The cluster has three brokers, or more if a replication factor needs them. It goes
through a leader crash, a rolling restart, a power failure of a leader, a network partition and a consumer crash.
`tribunal new` writes the same scenario to a file that you can edit.")]
pub(super) struct TrialArguments {
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    how: run::How,
}

/// Writes a scenario.
pub(super) fn new(arguments: &NewArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let name = arguments.name.strip_suffix(".toml").unwrap_or(&arguments.name);
    let path = PathBuf::from(format!("{name}.toml"));
    let text = match text(&files::stem(&path.to_string_lossy()), &arguments.settings, path.parent()) {
        Ok(text) => text,
        Err(problem) => return super::refuse(streams, &problem),
    };
    files::put_new(&path, &text)?;
    let file = crate::report::quoted(&path.to_string_lossy());
    writeln!(
        streams.out,
        "Created {file}.\n\nNext:\n  tribunal check {file}   validate it and show its plan\n  tribunal run {file}     run it"
    )?;
    // What is wrong with the settings is better known now.
    Ok(if super::load(&path, streams)?.is_some() { Exit::Met } else { Exit::Usage })
}

/// Runs the scenario that `new` would write.
pub(super) fn trial(arguments: &TrialArguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let text = match text(TRIAL, &arguments.settings, None) {
        Ok(text) => text,
        Err(problem) => return super::refuse(streams, &problem),
    };
    let (scenario, warnings) = match loaded(&text) {
        Ok(loaded) => loaded,
        Err(problems) => return super::said(Err(problems), streams).map(|_| Exit::Usage),
    };
    // Files that people have are full of addresses, threads and serializers: that they do nothing here is one line.
    let is_idle = |warning: &Diagnostic| {
        warning.code == codes::NO_EFFECT.id && warning.message.ends_with("in the simulator")
    };
    let (idle, others): (Vec<Diagnostic>, Vec<Diagnostic>) = warnings.iter().cloned().partition(is_idle);
    super::said(Ok((scenario.clone(), others)), streams)?;
    let names: Vec<&str> = idle.iter().flat_map(settings_named).collect();
    if let [first, rest @ ..] = names.as_slice() {
        let others = match rest.len() {
            0 => String::new(),
            more => format!(" and {more} other settings of these files"),
        };
        let have = if rest.is_empty() { "has" } else { "have" };
        writeln!(
            streams.err,
            "warning: {first}{others} {have} no effect in the simulator; `tribunal new` with these files lists them"
        )?;
    }
    run::loaded(&arguments.how, &(scenario, warnings), streams)
}

/// The settings that a warning of this kind is about.
fn settings_named(warning: &Diagnostic) -> Vec<&str> {
    match &warning.help {
        Some(names) => names.split(", ").collect(),
        None => warning.message.split('`').nth(1).into_iter().collect(),
    }
}

fn loaded(text: &str) -> Result<Loaded, Diagnostics> {
    scenario::parse_in(Path::new(""), TRIAL, text)
}

/// The scenario `name`, whose file lies in `folder`.
fn text(name: &str, settings: &Settings, folder: Option<&Path>) -> Result<String, String> {
    check_not_swapped(settings)?;
    let mut text = include_str!("new.toml").replace("NAME", &name.replace(['"', '\\'], "_"));
    let given =
        [("cluster", &settings.broker), ("producer", &settings.producer), ("consumer", &settings.consumer)];
    for (table, file) in given {
        let mut lines = String::new();
        if let Some(file) = file {
            let written = relative(file, folder.unwrap_or(Path::new("")))?;
            // Writing to a string cannot fail.
            let _ = write!(lines, "properties-file = {written:?}");
        }
        text = text
            .replace(&format!("#{table}\n"), &if lines.is_empty() { lines } else { format!("{lines}\n") });
    }
    if let Some(group) = group(settings)? {
        text = text.replace("billing", &group);
    }
    let of_offsets = copies(settings, "offsets.topic.replication.factor")?;
    let copies = copies(settings, "default.replication.factor")?;
    text = text.replace("replication = 3", &format!("replication = {copies}"));
    let brokers = copies.max(of_offsets).max(3);
    text = text.replace("brokers = 3", &format!("brokers = {brokers}"));
    text = with_times(&text, brokers, restart_seconds(settings)?);
    Ok(text.replace(
        "#commit\n",
        if commits_itself(settings)? {
            "commit = \"auto\"    # Kafka's default: enable.auto.commit=true\n"
        } else {
            ""
        },
    ))
}

/// How long it takes until a broker that is restarted is in sync again: it stops with its second heartbeat, and is let back in when
/// its session is over. Never less than with the defaults.
fn restart_seconds(settings: &Settings) -> Result<u64, String> {
    let Some(file) = &settings.broker else { return Ok(RESTART_SECONDS) };
    let millis = |name| -> Result<u64, String> {
        let number = |text: &str| text.trim().parse::<u32>().ok();
        let default = key(Scope::Broker, name).and_then(|key| number(key.default));
        Ok(value_in(file, name)?.as_deref().and_then(number).or(default).unwrap_or_default().into())
    };
    let away = millis("broker.heartbeat.interval.ms")? + millis("broker.session.timeout.ms")?;
    Ok((away.div_ceil(1000) + 1).clamp(RESTART_SECONDS, RESTART_SECONDS_MAX))
}

/// Fills in the times. Every fault of a broker lasts `away` seconds: it outlasts the session, and is over before the next.
fn with_times(text: &str, brokers: u8, away: u64) -> String {
    // The first fault begins after 10 s.
    let restart = 10 + away + 4;
    let power_loss = restart + u64::from(brokers) * away + 1;
    let cut = power_loss + away + 5;
    let consumer_crash = cut + away + 8;
    let times = [
        ("{away}", away),
        ("{restart}", restart),
        ("{power-loss}", power_loss),
        ("{cut}", cut),
        ("{consumer-crash}", consumer_crash),
        ("{end}", consumer_crash + 10),
    ];
    times
        .into_iter()
        .fold(text.to_owned(), |text, (place, seconds)| text.replace(place, &format!("{seconds}s")))
}

/// Kafka's programs ignore each other's settings, so files that have changed places would get the verdict of the defaults.
fn check_not_swapped(settings: &Settings) -> Result<(), String> {
    let flags = [
        (Scope::Broker, &settings.broker),
        (Scope::Producer, &settings.producer),
        (Scope::Consumer, &settings.consumer),
    ];
    let scopes = flags.map(|(scope, _)| scope);
    let mut misplaced = Vec::new();
    for (given_as, file) in flags {
        let Some(file) = file else { continue };
        let given = given_in(file)?;
        let known = |scope| given.iter().filter(|(name, _)| kafka::setting(scope, name).is_some()).count();
        let likely = scopes.into_iter().max_by_key(|scope| known(*scope));
        misplaced.extend(
            likely.filter(|likely| known(*likely) > known(given_as)).map(|likely| (file, given_as, likely)),
        );
    }
    let swapped = misplaced.iter().find(|(_, given_as, likely)| {
        misplaced.iter().any(|other| (other.1, other.2) == (*likely, *given_as))
    });
    match swapped {
        Some((file, given_as, likely)) => Err(format!(
            "the files for --{given_as} and --{likely} appear to be swapped: {} contains {likely} settings",
            file.display()
        )),
        None => Ok(()),
    }
}

/// What the consumers' file calls their group, if a table can have that name.
fn group(settings: &Settings) -> Result<Option<String>, String> {
    let Some(file) = &settings.consumer else { return Ok(None) };
    let is_plain = |name: &String| {
        name.starts_with(|first: char| first.is_ascii_lowercase())
            && name.chars().all(|one| one.is_ascii_lowercase() || one.is_ascii_digit() || one == '-')
            && !["shop", "orders"].contains(&name.as_str())
    };
    Ok(value_in(file, "group.id")?.filter(is_plain))
}

/// Whether consumers commit by themselves because nobody says otherwise.
fn commits_itself(settings: &Settings) -> Result<bool, String> {
    let Some(file) = &settings.consumer else { return Ok(true) };
    let value = value_in(file, "enable.auto.commit")?;
    if !has_springs_names(file)? {
        return Ok(value.is_none());
    }
    // Spring commits after processing, unless it is told to leave that to the consumer.
    Ok(value.is_some_and(|value| value.trim() == "true"))
}

/// A number of replicas: what the brokers' file says under that name, else three.
fn copies(settings: &Settings, name: &str) -> Result<u8, String> {
    let Some(file) = &settings.broker else { return Ok(3) };
    let value = value_in(file, name)?;
    Ok(value.and_then(|value| value.trim().parse().ok()).map_or(3, |copies: u8| copies.clamp(1, COPIES_MAX)))
}

/// Every setting of a properties file.
fn given_in(file: &Path) -> Result<Vec<(String, String)>, String> {
    let bytes = fs::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
    let lines = properties::lines(&properties::decode(&bytes));
    Ok(lines.into_iter().filter_map(|line| line.setting.ok()).collect())
}

fn has_springs_names(file: &Path) -> Result<bool, String> {
    Ok(given_in(file)?.iter().any(|(name, _)| name.starts_with("spring.kafka.")))
}

/// The value that a properties file gives a setting; the last one wins.
fn value_in(file: &Path, wanted: &str) -> Result<Option<String>, String> {
    let mut given = given_in(file)?.into_iter();
    // Spring puts a prefix before it, and a hyphen for the dot.
    let ending = format!(".{wanted}");
    let is_it = |name: &str| {
        name == wanted || name.starts_with("spring.") && name.replace('-', ".").ends_with(&ending)
    };
    Ok(given.rfind(|(name, _)| is_it(name)).map(|(_, value)| value))
}

/// `file` as a scenario in `folder` names it: relative to the folder, with `/`.
fn relative(file: &Path, folder: &Path) -> Result<String, String> {
    let absolute =
        |path: &Path| std::path::absolute(if path.as_os_str().is_empty() { Path::new(".") } else { path });
    let problem = |error: &io::Error| format!("{}: {error}", file.display());
    fs::File::open(file).map_err(|error| problem(&error))?;
    let (file_path, folder) =
        (absolute(file).map_err(|e| problem(&e))?, absolute(folder).map_err(|e| problem(&e))?);
    let (to, from): (Vec<Component<'_>>, Vec<Component<'_>>) =
        (file_path.components().collect(), folder.components().collect());
    let common = to.iter().zip(&from).take_while(|(to, from)| to == from).count();
    let up = from[common..].iter().map(|_| "..");
    let down = to[common..].iter().map(|part| part.as_os_str().to_str().unwrap_or_default());
    Ok(up.chain(down).collect::<Vec<_>>().join("/"))
}
