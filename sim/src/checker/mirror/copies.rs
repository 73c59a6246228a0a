//! A mirror copies every record, whole and in order.

use tribunal_mirror_model::Absence;

use super::{Found, Mirror, allowance};

pub(super) fn completeness(mirror: &Mirror<'_, '_>) -> Found {
    let (mut found, flow) = (Found::default(), &mirror.plan.flow);
    for (partition, pair) in mirror.pairs {
        found.checked += pair.copied() + pair.absent.len() as u64;
        let mut known = None;
        for (offset, absence) in &pair.absent {
            known.take_if(|(of, _)| of != absence);
            let (_, allowed) =
                known.get_or_insert_with(|| (*absence, allowance::of_absence(mirror, partition, *absence)));
            let what = match absence {
                Absence::Deleted { .. } if !mirror.history.journal.reported.contains(partition) => {
                    "was deleted before it was mirrored, and the mirror did not say so"
                }
                Absence::Deleted { .. } => "was deleted before it was mirrored",
                Absence::Behind if allowed.is_none() => {
                    let why = mirror.history.journal.failure.as_ref().map_or_else(
                        || "increase `settle`".to_owned(),
                        |failure| format!("it has failed: {failure}"),
                    );
                    found.undecided = Some(format!(
                        "mirror {} had not caught up when the run ended; {why}",
                        mirror.plan.name
                    ));
                    continue;
                }
                Absence::Behind | Absence::Missing => &format!("is not in {}", flow.target),
            };
            let text = format!("the record at offset {offset} of {partition} in {} {what}", flow.source);
            found.violations.push(mirror.violation(partition, *offset, &text, allowed.clone()));
        }
    }
    found
}

pub(super) fn order(mirror: &Mirror<'_, '_>) -> Found {
    let mut found = Found::default();
    for (partition, pair) in mirror.pairs {
        found.checked += pair.copied();
        let allowed = pair.late.first().and_then(|_| allowance::of_disorder(mirror, partition));
        found.violations.extend(pair.late.iter().map(|offset| {
            let text = format!(
                "the record at offset {offset} of {partition} comes after a later one in {}",
                mirror.remote(partition)
            );
            mirror.violation(partition, *offset, &text, allowed.clone())
        }));
    }
    found
}

pub(super) fn content(mirror: &Mirror<'_, '_>) -> Found {
    let mut found = Found::default();
    for (partition, pair) in mirror.pairs {
        found.checked += pair.copies.len() as u64;
        let mut changed = pair.copies.iter().filter(|copy| !copy.is_whole).peekable();
        let allowed = changed.peek().and_then(|_| allowance::of_harm(mirror, partition));
        found.violations.extend(changed.map(|copy| {
            let original = copy
                .of
                .map_or_else(|| "every record".to_owned(), |offset| format!("the one at offset {offset}"));
            let text = format!(
                "the record at offset {} of {} differs from {original} of {partition}",
                copy.offset,
                mirror.remote(partition)
            );
            mirror.violation(partition, copy.of.unwrap_or(copy.offset), &text, allowed.clone())
        }));
    }
    found
}
