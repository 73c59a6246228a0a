//! The changes of a database over time: committed, captured, stored and confirmed.

use maud::Html;
use tribunal_results::artifact::{CapturePoint, CaptureTrack};

use super::{Run, counts};

/// The name of a line, and its value at a point.
type Line = (&'static str, fn(&CapturePoint) -> u64);

/// From the highest to the lowest.
pub(crate) const CAPTURE_LINES: [Line; 4] = [
    ("committed in the database", |point| point.committed),
    ("captured: acknowledged by Kafka", |point| point.captured),
    ("stored as a source offset", |point| point.stored),
    ("confirmed to the slot", |point| point.confirmed),
];

/// The panel of one connector.
pub(crate) fn capture(run: Run<'_>, number: usize, track: &CaptureTrack, desc: &str) -> Html {
    let lines = CAPTURE_LINES
        .map(|(_, value)| track.points.iter().map(|point| (point.at_ns, value(point))).collect());
    let title = format!("Changes of connector {} over time", track.connector);
    counts(run, (&format!("capture-{number}"), &title, desc), lines.into(), run.exhibit.duration_ns)
}
