//! What `tribunal mirror --status` prints.

use std::collections::BTreeMap;
use std::io;

use serde_json::{Value, json};
use tribunal_engine::offset::Offset;
use tribunal_mirror::{Doubt, FlowConfig, GroupStatus, PartitionStatus, Status};
use tribunal_results::format;
use tribunal_sim::campaign::verdict::Exit;

use super::Streams;
use super::style::{Style, hanging};
use super::table::{Row, draw};

/// Each flow, with its status unless its target does not respond.
pub(super) fn print(
    found: &[(FlowConfig, Option<Status>)],
    as_json: bool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let text = match as_json {
        true => format!(
            "{:#}\n",
            json!({ "flows": found.iter().map(|(flow, status)| to_json(flow, status.as_ref())).collect::<Value>() })
        ),
        false => found
            .iter()
            .map(|(flow, status)| to_text(flow, status.as_ref(), streams.style))
            .collect::<Vec<_>>()
            .join("\n"),
    };
    streams.show(&text)?;
    let is_known = |status: &Status| {
        status.has_source
            && doubts(status).is_empty()
            && status.partitions.iter().all(|one| lag(one).is_some())
    };
    Ok(if found.iter().all(|(_, status)| status.as_ref().is_some_and(is_known)) {
        Exit::Met
    } else {
        Exit::NotMet
    })
}

/// Why the status may lack topics or groups.
fn doubts(status: &Status) -> Vec<&str> {
    status.doubt_of_topics.iter().chain(&status.doubt_of_groups).map(String::as_str).collect()
}

fn lag(partition: &PartitionStatus) -> Option<u64> {
    Some(partition.end?.0.abs_diff(partition.mirrored?.0))
}

fn to_json(flow: &FlowConfig, status: Option<&Status>) -> Value {
    let number = |offset: Option<Offset>| offset.map(|offset| offset.0);
    let partitions = status.iter().flat_map(|status| &status.partitions).map(|one| {
        json!({
            "topic": one.partition.topic.as_str(), "partition": one.partition.partition.0, "end": number(one.end), "mirrored": number(one.mirrored),
            "lag": lag(one), "missed": one.missed, "lag_ms": one.age.map(|age| age.as_millis()), "unknown": one.doubt.map(|doubt| doubt.to_string()),
        })
    });
    let groups = status.iter().flat_map(|status| &status.groups).map(|one| {
        json!({
            "group": one.group, "topic": one.partition.topic.as_str(), "partition": one.partition.partition.0,
            "committed": number(one.committed), "checkpoint": number(one.checkpoint), "synced": number(one.synced), "repeats": one.repeats,
            "skips": one.skips,
        })
    });
    json!({
        "source": flow.source, "target": flow.target,
        "source_responds": status.map(|status| status.has_source), "target_responds": status.is_some(),
        "partitions": partitions.collect::<Value>(), "groups": groups.collect::<Value>(),
        "topics_known": status.is_some_and(|status| status.has_source && status.doubt_of_topics.is_none()),
        "groups_known": status.is_some_and(|status| status.doubt_of_groups.is_none()),
        "unknown": status.map(|status| doubts(status).join(" ")).filter(|text| !text.is_empty()),
    })
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>, style: Style) -> String {
    let row = |cells: [String; N]| Row {
        name: cells[0].clone(),
        cells: cells[1..].iter().map(|cell| (None, cell.clone())).collect(),
    };
    let rows: Vec<Row> = std::iter::once(head.map(str::to_owned)).chain(rows).map(row).collect();
    if rows.len() > 1 { format!("\n{}", draw(&rows, style)) } else { String::new() }
}

fn to_text(flow: &FlowConfig, status: Option<&Status>, style: Style) -> String {
    let Some(status) = status else {
        return format!("{flow}: {} does not respond. Check {0}.bootstrap.servers.\n", flow.target);
    };
    let dash = |text: Option<String>| text.unwrap_or_else(|| "–".to_owned());
    let known = |text: Option<String>| text.unwrap_or_else(|| "unknown".to_owned());
    let offset = |offset: Option<Offset>| dash(offset.map(|offset| offset.to_string()));
    let partitions = status.partitions.iter().map(|one| {
        [
            one.partition.to_string(),
            known(one.end.map(|end| end.to_string())),
            known(one.mirrored.map(|mirrored| mirrored.to_string())),
            known(lag(one).map(|lag| lag.to_string())),
            dash(one.age.map(format::time)),
        ]
    });
    let groups = status.groups.iter().map(|one| {
        let (group, repeats) =
            (one.group.escape_debug().to_string(), known(one.repeats.map(|records| records.to_string())));
        [
            group,
            one.partition.to_string(),
            offset(one.committed),
            offset(one.checkpoint),
            offset(one.synced),
            repeats,
        ]
    });
    format!(
        "{}\n{}{}",
        hanging(&summary(flow, status), 0, style.width),
        table(["partition", "end", "mirrored", "lag", "oldest"], partitions, style),
        table(
            ["group", "remote partition", "committed", "checkpoint", "synced", "would repeat"],
            groups,
            style
        )
    )
}

fn summary(flow: &FlowConfig, status: &Status) -> String {
    let doubt = status.doubt_of_groups.as_ref().map(|doubt| format!(" {doubt}"));
    if !status.has_source {
        let groups =
            doubt.unwrap_or_else(|| format!(" Groups continue in {} at their synced offsets.", flow.target));
        return format!("{flow}: {} does not respond, so the lag is unknown.{groups}", flow.source);
    }
    let (partitions, doubt) = (&status.partitions, doubt.unwrap_or_default());
    if partitions.is_empty() && status.doubt_of_topics.is_none() {
        return format!("{flow}: no topic of {} matches `topics`.{doubt}", flow.source);
    }
    format!("{flow}: {}{}{}{doubt}", loss(status), missed(partitions), repeats(flow, &status.groups))
}

/// The first of these partitions, and how many others there are.
fn some_of(partitions: &[&PartitionStatus]) -> String {
    let others = (partitions.len() > 1)
        .then(|| format!(" and {}", format::plural(partitions.len() as u64 - 1, "other partition")));
    format!("{}{}", partitions[0].partition, others.unwrap_or_default())
}

fn missed(partitions: &[PartitionStatus]) -> String {
    let own: Vec<_> = partitions.iter().filter(|one| one.missed > Some(0)).collect();
    match format::total(own.iter().filter_map(|one| one.missed)) {
        0 => String::new(),
        total => format!(
            " The mirror has missed up to {} of {} for good.",
            format::plural(total, "offset"),
            some_of(&own)
        ),
    }
}

fn loss(Status { partitions, doubt_of_topics, .. }: &Status) -> String {
    let total = format::total(partitions.iter().filter_map(lag));
    let mut doubts: BTreeMap<Doubt, Vec<&PartitionStatus>> = BTreeMap::new();
    for (doubt, one) in partitions.iter().filter_map(|one| Some((one.doubt?, one))) {
        doubts.entry(doubt).or_default().push(one);
    }
    if doubts.is_empty() && doubt_of_topics.is_none() {
        return format!("a failover now would lose {}.", format::plural(total, "record"));
    }
    let mut text = "what a failover now would lose is unknown.".to_owned();
    for (doubt, own) in doubts {
        text += &format!(" For {}, {doubt}.", some_of(&own));
    }
    text.extend(doubt_of_topics.iter().map(|doubt| format!(" {doubt}")));
    if total > 0 {
        text += &format!(" The known lag is {}.", format::plural(total, "record"));
    }
    text
}

fn repeats(flow: &FlowConfig, all: &[GroupStatus]) -> String {
    let (mut text, mut groups) = (String::new(), BTreeMap::<&str, Vec<&GroupStatus>>::new());
    all.iter().for_each(|one| groups.entry(&one.group).or_default().push(one));
    for (group, own) in groups {
        let condition =
            if own.iter().any(|one| one.synced.is_none()) { " with auto.offset.reset=earliest" } else { "" };
        let group = group.escape_debug();
        let skips = format::total(own.iter().filter_map(|one| one.skips));
        text += &match own.iter().try_fold(0_u64, |sum, one| Some(sum.saturating_add(one.repeats?))) {
            _ if skips > 0 => format!(
                " The group {group} would skip {} that it has not committed in {}, unless it has processed them in {}.",
                format::plural(skips, "record"),
                flow.source,
                flow.target
            ),
            Some(repeats) => {
                format!(" The group {group} would repeat {}{condition}.", format::plural(repeats, "record"))
            }
            None => format!(" What the group {group} would repeat is unknown."),
        };
    }
    if all.iter().any(|one| one.synced.is_none()) {
        text += " Where no offset is synced, a group with auto.offset.reset=latest skips what it has not processed.";
        if flow.sync_groups.is_none() {
            text += " Set sync.group.offsets.enabled=true.";
        }
    }
    text
}
