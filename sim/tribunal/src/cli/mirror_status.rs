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
        status.has_source && status.groups.is_some() && status.partitions.iter().all(|one| lag(one).is_some())
    };
    Ok(if found.iter().all(|(_, status)| status.as_ref().is_some_and(is_known)) {
        Exit::Met
    } else {
        Exit::NotMet
    })
}

fn lag(partition: &PartitionStatus) -> Option<u64> {
    Some(partition.end?.0.abs_diff(partition.mirrored?.0))
}

fn to_json(flow: &FlowConfig, status: Option<&Status>) -> Value {
    let number = |offset: Option<Offset>| offset.map(|offset| offset.0);
    let partitions = status.iter().flat_map(|status| &status.partitions).map(|one| {
        json!({
            "topic": one.partition.topic.as_str(), "partition": one.partition.partition.0, "end": number(one.end), "mirrored": number(one.mirrored),
            "lag": lag(one), "lag_ms": one.age.map(|age| age.as_millis()), "unknown": one.doubt.map(|doubt| doubt.to_string()),
        })
    });
    let groups = status.iter().flat_map(|status| status.groups.iter().flatten()).map(|one| {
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
        "groups_known": status.is_some_and(|status| status.groups.is_some()),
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
    let groups = status.groups.iter().flatten().map(|one| {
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
    let groups = match &status.groups {
        None => " The offsets of the groups cannot be read.".to_owned(),
        Some(_) if !status.has_source => {
            format!(" Groups continue in {} at their synced offsets.", flow.target)
        }
        Some(groups) => repeats(flow, groups),
    };
    if !status.has_source {
        return format!("{flow}: {} does not respond, so the lag is unknown.{groups}", flow.source);
    }
    if status.partitions.is_empty() {
        return format!("{flow}: no topic of {} matches `topics`.", flow.source);
    }
    format!("{flow}: {}{groups}", loss(&status.partitions))
}

fn loss(partitions: &[PartitionStatus]) -> String {
    let total = format::total(partitions.iter().filter_map(lag));
    let mut doubts: BTreeMap<Doubt, Vec<&PartitionStatus>> = BTreeMap::new();
    for (doubt, one) in partitions.iter().filter_map(|one| Some((one.doubt?, one))) {
        doubts.entry(doubt).or_default().push(one);
    }
    if doubts.is_empty() {
        return format!("a failover now would lose {}.", format::plural(total, "record"));
    }
    let mut text = "what a failover now would lose is unknown.".to_owned();
    for (doubt, own) in doubts {
        let others = (own.len() > 1)
            .then(|| format!(" and {}", format::plural(own.len() as u64 - 1, "other partition")));
        text += &format!(" For {}{}, {doubt}.", own[0].partition, others.unwrap_or_default());
    }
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
