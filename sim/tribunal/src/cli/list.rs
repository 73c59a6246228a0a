//! `tribunal list`: the scenarios of the library, or of a folder.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use tribunal_sim::campaign::verdict::Exit;

use super::style::{Style, pad};
use super::{Streams, files, words};
use crate::library;

/// Folders below the one that is listed are followed so deep.
const DEPTH_MAX: usize = 4;

/// A name that would get fewer columns than this goes below its file.
const NAME_WIDTH_MIN: usize = 16;

/// Listed when nobody names a folder, if it is there.
const FOLDER: &str = "scenarios";

/// The arguments of `tribunal list`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal list
  tribunal list --match rebalance
  tribunal list my-scenarios

Without DIR, lists the directory `scenarios` if there is one here, otherwise the built-in scenarios, which `run` and the
other commands accept by name. With DIR, lists every scenario in it.

Columns: file, variants × seeds, name, tags. A directory named lib holds included files and is skipped.")]
pub(super) struct Arguments {
    /// Directory to list
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
    /// Show only scenarios with this text in their file name, name, hypothesis or tags (ignoring case)
    #[arg(long = "match", value_name = "WORD")]
    word: Option<String>,
}

/// The part of the library that a scenario is in. A directory that the user names is one part.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Part {
    Lessons,
    KnownBugs,
}

impl Part {
    fn of(path: &Path) -> Part {
        let relative = path.strip_prefix(FOLDER).unwrap_or(path);
        if relative.starts_with("museum") { Part::KnownBugs } else { Part::Lessons }
    }

    fn title(self) -> &'static str {
        match self {
            Part::Lessons => "Lessons",
            Part::KnownBugs => "Known bugs, injected on purpose",
        }
    }
}

/// One scenario, as it is listed.
#[derive(Debug)]
struct Row {
    part: Part,
    file: String,
    runs: String,
    name: String,
    hypothesis: String,
    valid: bool,
}

impl Row {
    fn read(path: &Path, part: Part) -> Row {
        let file = path.display().to_string();
        match library::find(path) {
            Ok((scenario, _)) => {
                let runs = format!("{} × {}", scenario.variants.len(), scenario.run.seeds.len());
                let tags = if scenario.tags.is_empty() {
                    String::new()
                } else {
                    format!("  [{}]", scenario.tags.join(", "))
                };
                let name = format!("{}{tags}", scenario.name);
                Row {
                    part,
                    file,
                    runs,
                    name,
                    hypothesis: scenario.hypothesis.unwrap_or_default(),
                    valid: true,
                }
            }
            Err(problems) => {
                let name = format!("✖ {}, see `tribunal check`", words::counted(problems.errors(), "error"));
                Row { part, file, runs: "–".to_owned(), name, hypothesis: String::new(), valid: false }
            }
        }
    }

    fn mentions(&self, word: &str) -> bool {
        let word = word.to_lowercase();
        [&self.file, &self.name, &self.hypothesis].iter().any(|text| text.to_lowercase().contains(&word))
    }
}

/// Lists the scenarios, by part and path.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    let here = Path::new(FOLDER);
    let folder = arguments.folder.as_deref().or_else(|| here.is_dir().then_some(here));
    let mut found = Vec::new();
    match folder {
        Some(folder) if !folder.exists() => {
            let shown = folder.display();
            let message =
                format!("{shown}: no such directory; to filter the built-in scenarios, use --match {shown}");
            return Err(io::Error::new(io::ErrorKind::NotFound, message));
        }
        Some(folder) => collect(folder, 0, &mut found)?,
        None => found.extend(library::names().map(PathBuf::from)),
    }
    if let Some(folder) = folder.filter(|_| found.is_empty()) {
        writeln!(streams.err, "tribunal: no scenario (*.toml) in {}", folder.display())?;
        return Ok(Exit::NothingTested);
    }
    let part = |path: &Path| if arguments.folder.is_some() { Part::Lessons } else { Part::of(path) };
    found.sort_by_cached_key(|path| (part(path), path.clone()));
    let rows: Vec<Row> = found
        .iter()
        .map(|path| Row::read(path, part(path)))
        .filter(|row| arguments.word.as_deref().is_none_or(|word| row.mentions(word)))
        .collect();
    if let Some(word) = arguments.word.as_deref().filter(|_| rows.is_empty()) {
        writeln!(streams.err, "tribunal: no scenario matches `{word}`; try a shorter word, such as a tag")?;
        return Ok(Exit::NothingTested);
    }
    write!(streams.out, "{}", draw(&rows, arguments.folder.is_none(), streams.style))?;
    Ok(if rows.iter().all(|row| row.valid) { Exit::Met } else { Exit::Usage })
}

/// One line for each scenario. A terminal also gets names shortened to its width, and, for the library, a title for each part.
fn draw(rows: &[Row], is_library: bool, style: Style) -> String {
    let mut text = String::new();
    for part in rows.chunk_by(|one, other| one.part == other.part) {
        let has_title = style.terminal && is_library;
        if has_title {
            let gap = if text.is_empty() { "" } else { "\n" };
            let columns = style.faint("(variants × seeds)");
            text.push_str(&format!("{gap}{} {columns}\n", style.bold(part[0].part.title())));
        }
        let width = |cell: fn(&Row) -> &str| part.iter().map(|row| cell(row).chars().count() + 2).max();
        let (first, second) = (width(|row| &row.file).unwrap_or(0), width(|row| &row.runs).unwrap_or(0));
        let is_stacked = style.terminal && style.width < first + second + NAME_WIDTH_MIN;
        for row in part {
            let file = if is_stacked { format!("{}\n  ", row.file) } else { pad(&row.file, first) };
            // The title says what this prefix says.
            let short = row.name.strip_prefix("Planted bug: ");
            let name = short.filter(|_| has_title).unwrap_or(&row.name);
            let room = style.width.saturating_sub(second + if is_stacked { 2 } else { first });
            let name =
                if style.terminal { console::truncate_str(name, room.max(1), "…") } else { name.into() };
            text.push_str(&format!("{file}{}{name}\n", pad(&row.runs, second)));
        }
    }
    text
}

fn collect(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder).map_err(|error| files::named(folder, &error))? {
        let path = entry?.path();
        if path.is_dir() {
            if depth < DEPTH_MAX && path.file_name().is_none_or(|name| name != "lib") {
                collect(&path, depth + 1, found)?;
            }
        } else if path.extension().is_some_and(|extension| extension == "toml") {
            found.push(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_titles_and_lines_that_fit_and_a_pipe_gets_whole_rows() {
        let rows =
            ["acks", "museum/no-sync-timer"].map(Path::new).map(|path| Row::read(path, Part::of(path)));
        for (width, count) in [(60, 5), (30, 6)] {
            let terminal = draw(&rows, true, Style { colour: false, width, terminal: true });
            let lines: Vec<&str> = terminal.lines().collect();
            assert_eq!((lines.len(), lines[0]), (count, "Lessons (variants × seeds)"), "{terminal}");
            let fits = |line: &&str| line.starts_with("Known bugs") || line.chars().count() <= width;
            assert!(lines[count - 1].ends_with('…') && lines.iter().all(fits), "{terminal}");
            assert!(terminal.contains("× 100  a leader"), "{terminal}");
        }
        let piped = draw(&rows, true, Style { colour: false, width: 60, terminal: false });
        assert!(piped.lines().count() == 2 && piped.lines().all(|line| line.ends_with(']')), "{piped}");
    }
}
