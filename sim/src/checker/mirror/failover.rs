//! A translated offset skips no record, and does not go back.

use std::collections::BTreeMap;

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
