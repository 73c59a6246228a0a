//! How far each connector had come, over the time of a run.

use tribunal_capture_model::Progress;
use tribunal_results::artifact::{CapturePoint, CaptureTrack};

use crate::run::RunOutcome;

/// One point for each window in which something changed: the last.
pub(super) fn tracks(run: &RunOutcome, window_ns: u64) -> Vec<CaptureTrack> {
    let tracks = run.history.connectors.iter().map(|(name, history)| {
        let windows = history
            .journal
            .timeline
            .chunk_by(|one, next| one.0.as_nanos() / window_ns == next.0.as_nanos() / window_ns);
        let mut points: Vec<_> = windows.filter_map(<[_]>::last).collect();
        points.dedup_by_key(|(_, progress)| *progress);
        let points = points.into_iter().map(|(at, progress)| {
            let Progress { committed, captured, stored, confirmed, .. } = *progress;
            CapturePoint { at_ns: at.as_nanos(), committed, captured, stored, confirmed }
        });
        CaptureTrack { connector: name.clone(), points: points.collect() }
    });
    tracks.collect()
}
