//! `tribunal demo`: one lesson in some seconds, and where to go from there.

use std::io;
use std::path::Path;

use super::{Streams, run};
use crate::campaign::verdict::Exit;

/// The scenario of the library that it runs.
const LESSON: &str = "acks";

const NEXT: &str = "
A leader died in each of these runs. The report shows every record that was lost, and how.
For one of them, step by step: tribunal replay acks --variant acks=1

Next:
  tribunal list                                    more scenarios: `tribunal run NAME` runs one
  tribunal trial --producer producer.properties    your own settings, against what usually breaks
  tribunal new my-scenario                         a scenario of your own to go on from";

/// Runs the lesson.
pub(super) fn execute(how: &run::How, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let Some(loaded) = super::load(Path::new(LESSON), streams)? else { return Ok(Exit::Usage) };
    let exit = run::loaded(how, &loaded, streams)?;
    writeln!(streams.out, "{NEXT}")?;
    Ok(exit)
}
