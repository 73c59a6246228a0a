//! What the story of a run tells of its transactions.

use tribunal_engine::event::Event;
use tribunal_results::format;

use super::group_story::Told;
use crate::evidence::history::TransactionEnd;
use crate::evidence::view::ClusterEventKind;
use crate::run::RunOutcome;

/// The first transaction that its producer left open, and when its coordinator ended it: until then readers of committed records
/// wait.
pub(super) fn story(run: &RunOutcome) -> Option<Told> {
    let open = || run.history.transactions.iter().filter(|one| one.end == TransactionEnd::Open);
    let mut aborted = open().filter_map(|one| {
        let mut later = run.view.cluster_events.iter().filter(|cluster_event| cluster_event.at >= one.began);
        let end = later.find(|cluster_event| match &cluster_event.what {
            ClusterEventKind::Event(Event::TransactionDecided { id, committed, .. }) => {
                *id == one.id && !committed
            }
            _ => false,
        });
        Some((end?.at, one))
    });
    let (at, first) = aborted.next()?;
    let more = match aborted.count() as u64 {
        0 => String::new(),
        more => format!(" ({} more later)", format::count(more)),
    };
    let age = format::time(at.since(first.began));
    let text = format!(
        "The coordinator aborts a transaction that {} left open, {age} after it began{more}.",
        first.id
    );
    Some((at, 90, text))
}
