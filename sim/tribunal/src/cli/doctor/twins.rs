//! Two processes of this binary that run at the same time, so that whatever differs between processes shows: addresses, hash seeds,
//! threads, the clock. Their traces are compared line by line as they come, so the longest run needs no memory.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, BufRead as _, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use super::Case;

/// Lines shown before the first difference.
const CONTEXT: usize = 4;

/// A run whose events are compared.
#[derive(Clone, Copy)]
pub(super) enum Traced<'a> {
    /// With this seed.
    File(Case<'a>, u64),
    World(u64),
}

/// A hidden command of this binary.
pub(super) fn own_command(name: &str, plant_nondeterminism: bool) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(name).args(plant_nondeterminism.then_some("--plant-nondeterminism"));
    Ok(command)
}

impl Traced<'_> {
    fn command(self, plant_nondeterminism: bool) -> io::Result<Command> {
        let mut command = own_command("trace", plant_nondeterminism)?;
        let (Traced::File(_, seed) | Traced::World(seed)) = self;
        command.args(["--seed", &seed.to_string()]);
        if let Traced::File((file, variant, network), _) = self {
            command.args(["--variant", &variant.to_string(), "--network", network.name(), "--"]).arg(file);
        }
        Ok(command)
    }
}

/// A child whose lines are read one by one. It ends when this is dropped.
pub(super) struct Twin {
    process: Child,
    lines: BufReader<ChildStdout>,
    pub(super) line: String,
}

impl Twin {
    pub(super) fn start(mut command: Command) -> io::Result<Twin> {
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let stdout = process.stdout.take().ok_or_else(|| io::Error::other("a child without stdout"))?;
        Ok(Twin { process, lines: BufReader::with_capacity(1 << 16, stdout), line: String::new() })
    }

    /// Reads the next line; false at the end.
    pub(super) fn advance(&mut self) -> io::Result<bool> {
        self.line.clear();
        Ok(self.lines.read_line(&mut self.line)? > 0)
    }

    fn shown(&self) -> &str {
        if self.line.is_empty() { "(the trace ends here)" } else { self.line.trim_end() }
    }

    /// Waits for its end, and says whether it has succeeded.
    pub(super) fn finish(&mut self) -> io::Result<bool> {
        Ok(self.process.wait()?.success())
    }
}

impl Drop for Twin {
    fn drop(&mut self) {
        // It may be over already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Where two runs part.
pub(super) struct Difference {
    /// The number of the event, from 1.
    event: u64,
    /// The last events that are the same.
    before: VecDeque<String>,
    left: String,
    right: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "event {}:", self.event)?;
        for line in &self.before {
            writeln!(formatter, "    {}", line.trim_end())?;
        }
        writeln!(formatter, "  A {}\n  B {}", self.left, self.right)
    }
}

/// How two runs compare.
pub(super) enum Compared {
    /// So many events, all the same.
    Identical(u64),
    Different(Difference),
    /// One did not come to its end: our own bug.
    Unfinished,
}

/// Runs both at the same time, until their first difference.
pub(super) fn compare(runs: [Traced<'_>; 2], plant_nondeterminism: bool) -> io::Result<Compared> {
    let [left, right] = runs.map(|run| Twin::start(run.command(plant_nondeterminism)?));
    let mut twins = [left?, right?];
    let mut before: VecDeque<String> = VecDeque::with_capacity(CONTEXT);
    let mut events = 0_u64;
    let [left, right] = &mut twins;
    let difference = loop {
        let (more_left, more_right) = (left.advance()?, right.advance()?);
        if left.line != right.line {
            let (left, right) = (left.shown().to_owned(), right.shown().to_owned());
            break Some((left, right));
        }
        if !more_left && !more_right {
            break None;
        }
        events += 1;
        if before.len() == CONTEXT {
            before.pop_front();
        }
        before.push_back(left.line.clone());
    };
    let [one, other] = &mut twins;
    let Some((left, right)) = difference else {
        let whole = before.back().is_some_and(|line| line.starts_with("end of "));
        let ended = one.finish()? & other.finish()?;
        return Ok(if whole && ended { Compared::Identical(events - 1) } else { Compared::Unfinished });
    };
    Ok(Compared::Different(Difference { event: events + 1, before, left, right }))
}
