//! `tribunal check`: what is wrong with a file, or what it would do.

use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use tribunal_engine::id::TopicName;
use tribunal_scenario::action::Hardware;
use tribunal_scenario::plan::{
    Client, Commit, GroupPlan, Injection, Mode, Origin, Plan, Setting, TransactionPlan,
};
use tribunal_scenario::units::{percent, show};
use tribunal_scenario::{Scenario, place};
use tribunal_sim::campaign::CampaignOptions;
use tribunal_sim::campaign::verdict::Exit;

use super::cost::Cost;
use super::style::Style;
use super::{Streams, outcome, select, words};

/// The arguments of `tribunal check`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal check my-scenario.toml
  tribunal check scenarios/*.toml --quiet

Lists all problems in a file, each with its line, column and a suggested fix. Nothing is run.")]
pub(super) struct Arguments {
    /// Scenario files
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Print problems only, not the plan
    #[arg(long, short)]
    quiet: bool,
    #[command(flatten)]
    at: select::AtScale,
}

/// Checks every file.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let mut exit = Exit::Met;
    for (index, file) in arguments.files.iter().enumerate() {
        let loaded =
            super::load(file, streams)?.map(|loaded| super::valid(arguments.at.apply(loaded), streams));
        match loaded.transpose()?.flatten() {
            None => exit = Exit::Usage,
            Some(_) if arguments.quiet => {}
            Some((scenario, _)) => {
                let gap = if index > 0 { "\n" } else { "" };
                write!(streams.out, "{gap}{}", plan_text(&scenario, streams.style))?;
            }
        }
    }
    Ok(exit)
}

fn plan_text(scenario: &Scenario, style: Style) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = draw(&mut text, scenario, style);
    text
}

fn draw(text: &mut String, scenario: &Scenario, style: Style) -> std::fmt::Result {
    let run = &scenario.run;
    writeln!(text, "{}  {}", style.bold(&scenario.name), style.faint(&scenario.file_name))?;
    if let Some(hypothesis) = &scenario.hypothesis {
        writeln!(text, "  {hypothesis}")?;
    }
    let (variants, seeds) = (scenario.variants.len(), run.seeds.len());
    let settle = scenario.variants.iter().map(Plan::settle_max).max().unwrap_or(run.settle);
    let settle = settle.as_secs() + u64::from(settle.subsec_nanos() > 0);
    writeln!(
        text,
        "runs         {} = {variants} × {seeds} (seeds {}), each {} of load and up to {} to settle, in virtual time",
        words::counted(variants * seeds, "run"),
        run.seeds,
        show(run.duration),
        show(Duration::from_secs(settle))
    )?;
    let options = CampaignOptions::of(scenario, outcome::cores());
    writeln!(text, "estimate     {}", Cost::of(scenario, &options))?;
    if scenario.is_scaled() {
        writeln!(
            text,
            "scale        {} of the rates, shown below; the result says nothing about capacity",
            run.scale
        )?;
    } else if let Some((scale, cost)) = Cost::proposal(scenario, &options) {
        writeln!(text, "faster       --scale {scale}: {cost}")?;
        writeln!(text, "             It tests the guarantees, but says nothing about capacity.")?;
    }
    for axis in &scenario.axes {
        writeln!(text, "matrix       {} = {}", axis.name, axis.values.join(", "))?;
    }
    let Some(plan) = scenario.variants.first() else { return Ok(()) };
    if !plan.label.is_empty() {
        writeln!(text, "             shown below: the variant {}", plan.label)?;
    }
    for site in plan.each_site() {
        if !plan.sites.names.is_empty() {
            writeln!(text, "site         {}", site.sites.name())?;
        }
        draw_cluster(text, site)?;
    }
    draw_between_sites(text, plan)?;
    draw_faults(text, plan)?;
    // The copies of a topic stand in its line.
    let is_news =
        |setting: &&Setting| setting.origin != Origin::Default && setting.name != "replication.factor";
    for setting in plan.settings.iter().filter(is_news) {
        let from = match &setting.origin {
            Origin::Default => continue,
            Origin::File { line } => line_of(scenario, *line),
            Origin::Matrix { axis, line } => format!("matrix {axis}, {}", line_of(scenario, *line)),
            Origin::Library { by, line } => format!("default of {by}, {}", line_of(scenario, *line)),
            Origin::Placeholder { variable, line } => {
                format!("default of ${{{variable}}}, {}", line_of(scenario, *line))
            }
            Origin::Cluster { name } => format!("cluster's {name}"),
        };
        writeln!(
            text,
            "setting      {}: {} = {} (default {}, {from})",
            setting.table, setting.name, setting.value, setting.default
        )?;
    }
    for expectation in &scenario.expectations {
        let on: Vec<String> =
            expectation.on.iter().map(|(axis, values)| format!("{axis} = {}", values.join(" or "))).collect();
        let on = if on.is_empty() { String::new() } else { format!(" on {}", on.join(", ")) };
        writeln!(text, "expect       {}{on} ({})", expectation.claim, line_of(scenario, expectation.line))?;
    }
    Ok(())
}

/// `line 7`, or `lib/cluster-3.toml line 7` of another file.
fn line_of(scenario: &Scenario, line: usize) -> String {
    match place(&scenario.source, line) {
        ("", line) => format!("line {line}"),
        (file, line) => format!("{file} line {line}"),
    }
}

fn draw_between_sites(text: &mut String, plan: &Plan) -> std::fmt::Result {
    let names = &plan.sites.names;
    for wan in &plan.sites.wans {
        let (one, other, bandwidth) =
            (&names[wan.between.0], &names[wan.between.1], tribunal_results::format::bytes(wan.bandwidth));
        writeln!(text, "wan          {one} and {other}: {} one way, {bandwidth}/s", wan.latency)?;
    }
    for mirror in plan.sites.mirrors.iter().filter(|mirror| mirror.flow.is_enabled) {
        let topics: Vec<&str> = mirror.topics.iter().map(TopicName::as_str).collect();
        let topics = if topics.is_empty() { "no topic".to_owned() } else { topics.join(", ") };
        writeln!(
            text,
            "mirror       {}: {}, runs in {}, copies {topics}",
            mirror.name, mirror.flow, names[mirror.site]
        )?;
    }
    Ok(())
}

fn draw_cluster(text: &mut String, plan: &Plan) -> std::fmt::Result {
    let cluster = &plan.cluster;
    writeln!(
        text,
        "cluster      Kafka {}, {}, {}{}, profile {}, protocol {}",
        cluster.kafka.version,
        words::counted(usize::from(cluster.brokers), "broker"),
        words::counted(usize::from(cluster.controllers), "controller"),
        if cluster.mode == Mode::Combined { " (combined mode)" } else { "" },
        cluster.profile.name,
        plan.protocol_name
    )?;
    for topic in &plan.topics {
        let partitions = usize::try_from(topic.partitions).unwrap_or(0);
        let partitions = words::counted(partitions, "partition");
        writeln!(
            text,
            "topic        {}: {partitions}, replication factor {}",
            topic.name, topic.replication
        )?;
    }
    plan.clients().try_for_each(|client| draw_client(text, client))
}

fn draw_client(text: &mut String, client: Client<'_>) -> std::fmt::Result {
    let names = |topics: &[TopicName]| topics.iter().map(TopicName::as_str).collect::<Vec<_>>().join(", ");
    match client {
        Client::Producer(producer) => {
            let clients = words::counted(usize::try_from(producer.count).unwrap_or(usize::MAX), "client");
            let tombstones =
                (producer.tombstones > 0).then(|| format!(", {} tombstones", percent(producer.tombstones)));
            let headers = (!producer.headers.is_empty())
                .then(|| format!(", {}", words::counted(producer.headers.len(), "header")));
            writeln!(
                text,
                "producer     {}: {clients} to {}, {}{}{}{}",
                producer.name,
                producer.topic,
                producer.rate_in_words(),
                tombstones.unwrap_or_default(),
                headers.unwrap_or_default(),
                producer.transaction.map(in_transactions).unwrap_or_default()
            )?;
        }
        Client::Consumer(consumer) => {
            let topics = names(&consumer.topics);
            match &consumer.group {
                None => writeln!(text, "consumer     {}: reads {topics}", consumer.name)?,
                Some(group) => {
                    let writes =
                        consumer.output.as_ref().map(|output| format!(", writes to {}", output.topic));
                    let writes = writes.unwrap_or_default();
                    writeln!(text, "consumer     {}: {} {topics}{writes}", consumer.name, members(group))?;
                }
            }
        }
        Client::Stream(stream) => {
            let instances = words::counted(stream.instances as usize, "instance");
            let guarantee = if stream.config.is_exactly_once() { "exactly once" } else { "at least once" };
            writeln!(
                text,
                "stream       {}: {instances}, {guarantee}, reads {}, writes to {}",
                stream.name,
                names(&stream.sources),
                names(&stream.sinks)
            )?;
        }
        Client::Connector(connector) => {
            let (name, flush) = (&connector.name, show(connector.worker.flush_interval));
            writeln!(
                text,
                "connector    {name}: database {} into {}, offsets stored every {flush}",
                connector.database,
                names(&connector.topics)
            )?;
        }
        // It is listed with the links between sites.
        Client::Mirror(_) => {}
    }
    Ok(())
}

/// `, in transactions of 1 to 10 records, 20% aborted`.
fn in_transactions(plan: TransactionPlan) -> String {
    let (min, max) = plan.records;
    let records =
        if min == max { words::counted(min as usize, "record") } else { format!("{min} to {max} records") };
    let aborted =
        if plan.abort > 0.0 { format!(", {} % aborted", plan.abort * 100.0) } else { String::new() };
    format!(", in transactions of {records}{aborted}")
}

/// `group billing of 6 members, 1ms..4ms a record, commit after-processing, reads`.
fn members(group: &GroupPlan) -> String {
    let members = words::counted(usize::try_from(group.members).unwrap_or(usize::MAX), "member");
    let commit =
        Commit::NAMED.iter().find(|(_, commit)| *commit == group.commit).map_or("", |(name, _)| name);
    format!("group {} of {members}, {} per record, commit {commit}, reads", group.id, group.work)
}

fn draw_faults(text: &mut String, plan: &Plan) -> std::fmt::Result {
    for fault in &plan.faults {
        let chance = if fault.chance < 1.0 {
            format!(", with probability {} %", fault.chance * 100.0)
        } else {
            String::new()
        };
        let optional = if fault.optional { ", optional" } else { "" };
        let when = format!("{}{chance}", fault.trigger);
        match fault.injections.as_slice() {
            [only] => writeln!(text, "fault        {}: {}, {when}{optional}", fault.name, injection(only))?,
            several => {
                writeln!(text, "fault        {}: one of these, {when}{optional}", fault.name)?;
                let total: u32 =
                    several.iter().map(|injection| injection.weight).fold(0, u32::saturating_add);
                for one in several {
                    writeln!(text, "               {} in {total}: {}", one.weight, injection(one))?;
                }
            }
        }
    }
    Ok(())
}

/// What a fault does, to whom, how long.
fn injection(injection: &Injection) -> String {
    let action = injection.action.told(&injection.targets);
    let duration = injection.duration.map_or_else(String::new, |duration| format!(" for {duration}"));
    let stagger = injection.stagger.map_or_else(String::new, |gap| format!(", one at a time, {gap} apart"));
    let hardware = match injection.action.hardware() {
        Hardware::Legal => String::new(),
        hardware => format!(", {}", hardware.label()),
    };
    let config = if injection.config.is_empty() {
        String::new()
    } else {
        format!(" with {}", tribunal_scenario::action::settings(&injection.config))
    };
    format!("{action}{config}{duration}{stagger}{hardware}")
}
