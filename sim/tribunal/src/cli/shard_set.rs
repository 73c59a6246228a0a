//! The files of all shards of a campaign or a swarm: where they are, and whether they are complete.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tribunal_sim::campaign::Shard;

use super::files;
use super::limits::SHARD_DEPTH_MAX;
use super::shard_file::{Header, Reader};

/// Shards that a message names.
const NAMED_MAX: usize = 20;

/// The files of shards in these folders.
pub(super) fn paths<H: Header>(folders: &[PathBuf]) -> io::Result<Vec<PathBuf>> {
    let each = folders.iter().map(|folder| files_in::<H>(folder, SHARD_DEPTH_MAX));
    Ok(each.collect::<io::Result<Vec<_>>>()?.concat())
}

/// Their first lines. The files are not kept open: a process may have fewer files than a campaign has shards.
pub(super) fn open<H: Header>(folders: &[PathBuf]) -> io::Result<Vec<(H, PathBuf)>> {
    paths::<H>(folders)?.into_iter().map(|path| Ok((Reader::open(&path)?.0, path))).collect()
}

/// Sees whether all are of the same campaign as the first.
pub(super) fn check_alike<H: Header>(shards: &[(H, PathBuf)]) -> io::Result<()> {
    let Some((first, one)) = shards.first() else { return Ok(()) };
    for (head, other) in shards {
        if let Some(difference) = first.difference(head) {
            let (one, other) = (one.display(), other.display());
            return Err(io::Error::other(format!(
                "{one} and {other} belong to different campaigns: {difference}"
            )));
        }
    }
    Ok(())
}

/// Gives every run to `take`. Returns the files whose end cannot be read.
pub(super) fn read<H: Header>(
    shards: &[(H, PathBuf)],
    take: &mut dyn FnMut(H::Line),
) -> io::Result<Vec<String>> {
    let mut damaged = Vec::new();
    for (_, path) in shards {
        let (_, mut reader) = Reader::<H>::open(path)?;
        while let Some(line) = reader.run()? {
            take(line);
        }
        if reader.is_damaged {
            damaged.push(path.display().to_string());
        }
    }
    Ok(damaged)
}

/// The files of shards in a folder; a file may be named itself. If the folder has none, those in its subdirectories, down to
/// `depth` levels: CI systems unpack each artifact into its own.
fn files_in<H: Header>(folder: &Path, depth: usize) -> io::Result<Vec<PathBuf>> {
    if folder.is_file() {
        return Ok(vec![folder.to_owned()]);
    }
    let named = |error: io::Error| files::named(folder, &error);
    let (mut found, mut below) = (Vec::new(), Vec::new());
    for entry in fs::read_dir(folder).map_err(named)? {
        let entry = entry.map_err(named)?;
        // Links to directories are not followed: they can form a cycle.
        if entry.file_type().map_err(named)?.is_dir() {
            below.push(entry.path());
        } else if H::shard_of(&entry.file_name().to_string_lossy()).is_some() {
            found.push(entry.path());
        }
    }
    if found.is_empty() && depth > 0 {
        for folder in below {
            match files_in::<H>(&folder, depth - 1) {
                // Such as `lost+found`. If it has shards, they are reported as missing.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                files => found.extend(files?),
            }
        }
    }
    Ok(found)
}

/// Which shards are missing or not finished, if some are. `counts` has the runs that were read.
pub(super) fn missing(
    first: Shard,
    counts: &BTreeMap<Shard, usize>,
    runs_of: &dyn Fn(Shard) -> usize,
    damaged: &[String],
) -> Option<String> {
    let mut open = Vec::new();
    for shard in (1..=first.of()).filter_map(|number| Shard::new(number, first.of()).ok()) {
        let (asked, ended) = (runs_of(shard), counts.get(&shard).copied().unwrap_or(0));
        match ended {
            _ if ended == asked => {}
            0 => open.push(shard.to_string()),
            _ => open.push(format!("{shard} ({ended} of {asked} runs finished)")),
        }
    }
    if open.is_empty() {
        return None;
    }
    let more = open.len().saturating_sub(NAMED_MAX);
    open.truncate(NAMED_MAX);
    if more > 0 {
        open.push(format!("and {more} more"));
    }
    let damaged = if damaged.is_empty() {
        String::new()
    } else {
        format!("; the end of {} cannot be read", damaged.join(", "))
    };
    Some(format!(
        "missing or incomplete shards: {}{damaged}. Run them again with --resume, or pass the directories that contain them",
        open.join(", ")
    ))
}
