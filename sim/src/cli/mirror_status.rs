//! What `tribunal mirror --status` prints.

use std::collections::BTreeMap;
use std::io;

use serde_json::{Value, json};
use tribunal_engine::offset::Offset;
use tribunal_mirror::{FlowConfig, PartitionStatus, Status};
use tribunal_reports::format;

use super::Streams;
use super::style::{Style, hanging};
use super::table::{Row, draw};
use crate::campaign::verdict::Exit;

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
    let all_answer = found.iter().all(|(_, status)| status.as_ref().is_some_and(|status| status.has_source));
    Ok(if all_answer { Exit::Met } else { Exit::NotMet })
}

fn lag(partition: &PartitionStatus) -> u64 {
    partition.end.0.abs_diff(partition.mirrored.0)
}

fn to_json(flow: &FlowConfig, status: Option<&Status>) -> Value {
    let number = |offset: Option<Offset>| offset.map(|offset| offset.0);
    let partitions = status.iter().flat_map(|status| &status.partitions).map(|one| {
        json!({
            "topic": one.partition.topic.as_str(), "partition": one.partition.partition.0, "end": one.end.0, "mirrored": one.mirrored.0,
            "lag": lag(one), "lag_ms": one.age.map(|age| age.as_millis()),
        })
    });
    let groups = status.iter().flat_map(|status| &status.groups).map(|one| {
        json!({
            "group": one.group, "topic": one.partition.topic.as_str(), "partition": one.partition.partition.0,
            "committed": number(one.committed), "checkpoint": number(one.checkpoint), "synced": number(one.synced), "repeats": one.repeats,
        })
    });
    json!({
        "source": flow.source, "target": flow.target,
        "source_responds": status.map(|status| status.has_source), "target_responds": status.is_some(),
        "partitions": partitions.collect::<Value>(), "groups": groups.collect::<Value>(),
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
    let offset = |offset: Option<Offset>| dash(offset.map(|offset| offset.to_string()));
    let partitions = status.partitions.iter().map(|one| {
        [
            one.partition.to_string(),
            one.end.to_string(),
            one.mirrored.to_string(),
            lag(one).to_string(),
            dash(one.age.map(format::time)),
        ]
    });
    let groups = status.groups.iter().map(|one| {
        let (group, repeats) =
            (one.group.escape_debug().to_string(), dash(one.repeats.map(|records| records.to_string())));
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
    if !status.has_source {
        return format!(
            "{flow}: {} does not respond, so the lag is not known. Groups continue in {} at their synced offsets.",
            flow.source, flow.target
        );
    }
    if status.partitions.is_empty() {
        return format!("{flow}: no topic of {} matches `topics`.", flow.source);
    }
    let mut text = format!(
        "{flow}: a failover now would lose {}.",
        format::plural(format::total(status.partitions.iter().map(lag)), "record")
    );
    let mut groups: BTreeMap<&str, (u64, usize)> = BTreeMap::new();
    for one in &status.groups {
        let (repeats, unsynced) = groups.entry(&one.group).or_default();
        *repeats = repeats.saturating_add(one.repeats.unwrap_or(0));
        *unsynced += usize::from(one.synced.is_none());
    }
    for (group, (repeats, unsynced)) in &groups {
        let condition = if *unsynced > 0 { " with auto.offset.reset=earliest" } else { "" };
        text += &format!(
            " The group {} would repeat {}{condition}.",
            group.escape_debug(),
            format::plural(*repeats, "record")
        );
    }
    if groups.values().any(|(_, unsynced)| *unsynced > 0) {
        text += " Where no offset is synced, a group with auto.offset.reset=latest skips what it has not processed.";
        if flow.sync_groups.is_none() {
            text += " Set sync.group.offsets.enabled=true.";
        }
    }
    text
}
