//! A translated offset skips no record, and does not go back.

use std::collections::BTreeMap;

use super::reached::reached;
use super::{Found, Mirror, allowance};

pub(super) fn skips(mirror: &Mirror<'_, '_>) -> Found {
    let mut found = Found::default();
    let first_skipped: BTreeMap<_, _> =
        mirror.pairs.iter().map(|(partition, pair)| (partition, pair.first_skipped())).collect();
    for checkpoint in &mirror.history.checkpoints {
        let (group, partition) = (&checkpoint.group, &checkpoint.partition);
        found.checked += 1;
        if let Some(offset) =
            first_skipped.get(partition).and_then(|first| first(checkpoint.upstream, checkpoint.downstream))
        {
            let text = format!(
                "offset {} of group {group} in {partition} was translated to {}, which is past the copy of offset {offset}",
                checkpoint.upstream, checkpoint.downstream
            );
            found.violations.push(mirror.violation(
                partition,
                offset,
                &text,
                allowance::of_translation(mirror, group, partition),
            ));
        }
    }
    let has_moved = |name: &str| {
        mirror.scenario.sites.fail_overs.iter().any(|moved| moved.table == name && moved.to == mirror.plan.to)
    };
    for table in mirror.scenario.groups_of(mirror.plan).filter(|table| has_moved(&table.name)) {
        let Some((group, starts)) =
            table.group.as_ref().zip(mirror.source.history.across.starts.get(&table.name))
        else {
            continue;
        };
        for (partition, offset) in
            mirror.source.history.across.passed_elsewhere.get(&table.name).into_iter().flatten()
        {
            let text = format!(
                "{} never got the record at offset {offset} of {partition} in {}",
                table.name, mirror.plan.flow.target
            );
            found.violations.push(mirror.violation(
                partition,
                *offset,
                &text,
                allowance::of_new_topic(table),
            ));
        }
        let reached = reached(mirror.source.history, &group.id, mirror.source.end);
        for (partition, start) in starts {
            let Some(pair) = mirror.pairs.get(partition) else { continue };
            found.checked += 1;
            let mut skipped = pair
                .skipped(reached.get(partition).copied().unwrap_or_default().passed, start.offset)
                .peekable();
            let allowed = skipped.peek().and_then(|_| allowance::of_start(mirror, table, partition, *start));
            found.violations.extend(skipped.map(|offset| {
                let text = format!(
                    "{} began at offset {} of {}, and never got the record at offset {offset} of {partition}",
                    table.name,
                    start.offset,
                    mirror.remote(partition)
                );
                mirror.violation(partition, offset, &text, allowed.clone())
            }));
        }
    }
    found
}

pub(super) fn regressions(mirror: &Mirror<'_, '_>) -> Found {
    let (mut found, mut last) = (Found::default(), BTreeMap::new());
    for checkpoint in &mirror.history.checkpoints {
        let (group, partition) = (&checkpoint.group, &checkpoint.partition);
        found.checked += 1;
        let before = last.insert((group, partition), checkpoint);
        if let Some(before) = before.filter(|before| {
            checkpoint.downstream < before.downstream && checkpoint.upstream >= before.upstream
        }) {
            let text = format!(
                "the checkpoint of group {group} in {} went back from {} to {}, although the group did not",
                mirror.remote(partition),
                before.downstream,
                checkpoint.downstream
            );
            found.violations.push(mirror.violation(
                partition,
                checkpoint.upstream,
                &text,
                allowance::of_translation(mirror, group, partition),
            ));
        }
    }
    found
}
