//! The file of a shard, `shard-3-of-8.jsonl.gz`: JSON in lines, compressed with gzip.
//!
//! The first line says what is run ([`Head`]), each other line is a run that ended. A line is a gzip member of its own and is
//! written when its run ends, so a process that is killed loses only the runs that are under way. The checksums tell which lines
//! are whole. Behind the first that is not, nothing is trusted. A file that was unpacked and packed again has all its lines in one
//! member, and is read, too.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, BufRead as _, BufReader, Cursor, Seek as _, SeekFrom, Write as _};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tribunal_scenario::Scenario;
use tribunal_scenario::limits::VARIANTS_MAX;
use tribunal_scenario::seeds::{SEEDS_MAX, SeedSet};
use tribunal_sim::campaign::{CampaignOptions, Ended, Shard};

use super::files::named;
use super::limits::{SHARD, SHARD_MEMBER};
use crate::version::VERSION;

/// The version of the format. What a line has may change with every build; a build reads only its own.
pub(super) const FORMAT: u64 = 1;

/// The first line of a kind of shard file. It has the fields `format` and `tribunal`.
pub(super) trait Header: Serialize + DeserializeOwned {
    /// How the name of the file begins.
    const KIND: &'static str;
    /// Each other line.
    type Line: Serialize + DeserializeOwned;

    fn shard(&self) -> Shard;
    fn is_within_limits(&self) -> bool;
    /// Why two shards are not of one campaign; `None` if they are.
    fn difference(&self, other: &Self) -> Option<String>;
    /// The number of a line's run.
    fn number(line: &Self::Line) -> usize;

    /// The name of a shard's file.
    fn name_of(shard: Shard) -> String {
        format!("{}-{}-of-{}.jsonl.gz", Self::KIND, shard.number(), shard.of())
    }

    /// The shard whose file has this name.
    fn shard_of(name: &str) -> Option<Shard> {
        let numbers = name.strip_prefix(Self::KIND)?.strip_prefix('-')?.strip_suffix(".jsonl.gz")?;
        let (number, of) = numbers.split_once("-of-")?;
        Shard::new(number.parse().ok()?, of.parse().ok()?).ok()
    }
}

/// What is run, and which share of it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Head {
    format: u64,
    /// The build.
    tribunal: String,
    pub(super) shard: Shard,
    /// The scenario's path, as it was given.
    pub(super) scenario: String,
    /// Its text, with everything that it includes.
    pub(super) source: String,
    pub(super) seeds: SeedSet,
    /// Indexes into the variants of the scenario.
    pub(super) variants: Vec<usize>,
    pub(super) network: String,
}

impl Head {
    pub(super) fn new(scenario: &Scenario, options: &CampaignOptions, shard: Shard) -> Head {
        Head {
            format: FORMAT,
            tribunal: VERSION.to_owned(),
            shard,
            scenario: scenario.file_name.clone(),
            source: scenario.source.clone(),
            seeds: options.seeds.clone(),
            variants: options.variants.clone(),
            network: scenario.run.network.to_string(),
        }
    }
}

impl Header for Head {
    const KIND: &'static str = "shard";
    type Line = Ended;

    fn shard(&self) -> Shard {
        self.shard
    }

    fn number(line: &Ended) -> usize {
        line.run
    }

    fn is_within_limits(&self) -> bool {
        (1..=SEEDS_MAX).contains(&(self.seeds.len() as u64))
            && (1..=VARIANTS_MAX).contains(&self.variants.len())
    }

    fn difference(&self, other: &Head) -> Option<String> {
        let (own, its) = (self.shard.of(), other.shard.of());
        if self.source != other.source {
            Some(format!(
                "the scenarios ({} and {}) or the files that they include differ, or --scale or --kafka does",
                self.scenario, other.scenario
            ))
        } else if self.seeds != other.seeds {
            Some(format!("the seeds are {} and {}", self.seeds, other.seeds))
        } else if self.variants != other.variants {
            Some("the variants differ (--variant)".to_owned())
        } else if self.network != other.network {
            Some(format!("the networks are {} and {} (--network)", self.network, other.network))
        } else {
            (own != its).then(|| format!("the shard counts are {own} and {its}"))
        }
    }
}

/// Reads the file of a shard.
pub(super) struct Reader<H = Head> {
    kind: PhantomData<H>,
    path: PathBuf,
    file: BufReader<File>,
    /// Where the lines end that are whole.
    whole: u64,
    /// The lines of the last member that were not asked for yet.
    ahead: Cursor<Vec<u8>>,
    /// Whether something follows that is not.
    pub(super) is_damaged: bool,
}

impl<H: Header> Reader<H> {
    /// Opens a file that another process has written.
    pub(super) fn open(path: &Path) -> io::Result<(H, Reader<H>)> {
        let file = SHARD.open(path).map_err(|error| named(path, &error))?;
        let mut reader = Reader::of(path, file);
        let head = reader.head()?;
        let head = head.ok_or_else(|| {
            io::Error::other(format!("{} is not a shard file, or its header is corrupt", path.display()))
        })?;
        Ok((head, reader))
    }

    fn of(path: &Path, file: File) -> Reader<H> {
        Reader {
            kind: PhantomData,
            path: path.to_owned(),
            file: BufReader::new(file),
            whole: 0,
            ahead: Cursor::default(),
            is_damaged: false,
        }
    }

    /// The first line; `None` if it is not whole.
    fn head(&mut self) -> io::Result<Option<H>> {
        let Some(head) = self.line::<serde_json::Value>()? else { return Ok(None) };
        let tribunal = head["tribunal"].as_str().unwrap_or("another version").to_owned();
        if head["format"] != FORMAT || tribunal != VERSION {
            return Err(io::Error::other(format!(
                "{} was written by tribunal {tribunal}, but this is {VERSION}: runs are identical only with the same \
                 build, so use one build for all shards and for merge",
                self.path.display()
            )));
        }
        Ok(serde_json::from_value(head).ok().filter(H::is_within_limits))
    }

    /// The next run; `None` behind the last that can be read.
    pub(super) fn run(&mut self) -> io::Result<Option<H::Line>> {
        self.line()
    }

    /// The numbers of the runs that stay if the file is cut behind its last member that is whole.
    fn runs_of_whole_members(&mut self) -> io::Result<Vec<usize>> {
        let (mut runs, mut of_member) = (Vec::new(), Vec::new());
        while let Some(ended) = self.run()? {
            of_member.push(H::number(&ended));
            if self.ahead.fill_buf()?.is_empty() {
                runs.append(&mut of_member);
            }
        }
        Ok(runs)
    }

    fn line<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        let failed = |error: io::Error| named(&self.path, &error);
        if self.ahead.fill_buf()?.is_empty() {
            if self.is_damaged || self.file.fill_buf().map_err(failed)?.is_empty() {
                return Ok(None);
            }
            let damage =
                [io::ErrorKind::UnexpectedEof, io::ErrorKind::InvalidInput, io::ErrorKind::InvalidData];
            match SHARD_MEMBER.read_from(GzDecoder::new(&mut self.file)) {
                Ok(text) => self.ahead = Cursor::new(text),
                Err(error) if damage.contains(&error.kind()) => {}
                Err(error) => return Err(failed(error)),
            }
        }
        let mut text = Vec::new();
        self.ahead.read_until(b'\n', &mut text)?;
        let line = serde_json::from_slice(&text).ok();
        if line.is_none() {
            (self.is_damaged, self.ahead) = (true, Cursor::default());
        } else if self.ahead.fill_buf()?.is_empty() {
            self.whole = self.file.stream_position().map_err(failed)?;
        }
        Ok(line)
    }
}

/// Writes the file of a shard.
pub(super) struct Writer<H = Head> {
    kind: PhantomData<H>,
    path: PathBuf,
    file: File,
}

impl<H: Header> Writer<H> {
    /// Begins the file of a shard in `folder`, or goes on with it. Gives the numbers of the runs that it has.
    pub(super) fn open(folder: &Path, head: &H, resume: bool) -> io::Result<(Writer<H>, Vec<usize>)> {
        let path = folder.join(H::name_of(head.shard()));
        let failed = |error: io::Error| named(&path, &error);
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path);
        let mut file = file.map_err(failed)?;
        // Not every file system of a cluster can lock.
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            return Err(io::Error::other(format!("{}: another process is writing it", path.display())));
        }
        let mut runs = Vec::new();
        let mut whole = 0;
        if file.metadata().map_err(failed)?.len() > 0 {
            if !resume {
                return Err(io::Error::other(format!(
                    "{} already exists; use --resume to continue it, or another --out to start over",
                    path.display()
                )));
            }
            let mut reader = Reader::<H>::of(&path, file.try_clone().map_err(failed)?);
            if let Some(known) = reader.head()? {
                if let Some(difference) = known.difference(head) {
                    return Err(io::Error::other(format!(
                        "{} belongs to another campaign, so --resume cannot continue it: {difference}; choose another --out",
                        path.display()
                    )));
                }
                if known.shard() != head.shard() {
                    return Err(io::Error::other(format!(
                        "{} contains the runs of shard {}; rename it to {}, or remove it",
                        path.display(),
                        known.shard(),
                        H::name_of(known.shard())
                    )));
                }
                (runs, whole) = (reader.runs_of_whole_members()?, reader.whole);
            }
        }
        file.set_len(whole).map_err(failed)?;
        file.seek(SeekFrom::Start(whole)).map_err(failed)?;
        let mut writer = Writer { kind: PhantomData, path, file };
        if whole == 0 {
            writer.line(head)?;
        }
        Ok((writer, runs))
    }

    /// Adds a run.
    pub(super) fn add(&mut self, ended: &H::Line) -> io::Result<()> {
        self.line(ended)
    }

    fn line<T: Serialize>(&mut self, line: &T) -> io::Result<()> {
        let mut member = GzEncoder::new(Vec::new(), Compression::fast());
        serde_json::to_writer(&mut member, line)?;
        member.write_all(b"\n")?;
        let member = member.finish()?;
        self.file.write_all(&member).map_err(|error| named(&self.path, &error))
    }

    /// Makes sure that everything is on the disk: some file systems say only now that there was no room.
    pub(super) fn finish(self) -> io::Result<PathBuf> {
        self.file.sync_all().map_err(|error| named(&self.path, &error))?;
        // Writes to a file that somebody has removed succeed, too.
        std::fs::metadata(&self.path).map_err(|error| named(&self.path, &error))?;
        Ok(self.path)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Read as _;

    use tribunal_sim::campaign::End;

    use super::*;

    /// An empty folder, and the head of the second of three shards.
    fn case(name: &str) -> (PathBuf, Head) {
        let folder = std::env::temp_dir().join(format!("tribunal-shard-{}-{name}", std::process::id()));
        fs::create_dir_all(&folder).expect("a folder");
        let text = r#"
format = 1
name = "A sample"
run = { duration = "30s", seeds = "1..4" }
matrix.acks = ["1", "all"]
topic.orders = { replication = 3 }
producer.shop = { topic = "orders", rate = "10/s", config = { acks = "${acks}" } }
"#;
        let (scenario, _) = tribunal_scenario::parse("folder/sample.toml", text).expect("valid");
        let shard = Shard::new(2, 3).expect("a shard");
        (folder, Head::new(&scenario, &CampaignOptions::of(&scenario, 1), shard))
    }

    fn ended(run: usize) -> Ended {
        Ended { run, end: End::Failed(format!("run {run}")) }
    }

    fn written(folder: &Path, head: &Head, runs: &[usize]) -> PathBuf {
        let (mut writer, known) = Writer::open(folder, head, false).expect("a new file");
        assert!(known.is_empty());
        for run in runs {
            writer.add(&ended(*run)).expect("written");
        }
        writer.finish().expect("synced")
    }

    fn read(path: &Path) -> (Vec<usize>, bool) {
        let (_, mut reader) = Reader::<Head>::open(path).expect("a shard");
        let mut runs = Vec::new();
        while let Some(ended) = reader.run().expect("readable") {
            runs.push(ended.run);
        }
        (runs, reader.is_damaged)
    }

    #[test]
    fn what_was_half_written_is_dropped_and_the_rest_goes_on() {
        let (folder, head) = case("half");
        let path = written(&folder, &head, &[2, 3, 8]);
        assert_eq!(read(&path), (vec![2, 3, 8], false));
        let bytes = fs::read(&path).expect("written");
        fs::write(&path, &bytes[..bytes.len() - 5]).expect("cut");
        assert_eq!(read(&path), (vec![2, 3], true));
        let (mut writer, known) = Writer::open(&folder, &head, true).expect("the same campaign");
        assert_eq!(known, [2, 3]);
        assert!(
            Writer::open(&folder, &head, true)
                .is_err_and(|error| error.to_string().contains("another process"))
        );
        writer.add(&ended(8)).expect("written");
        drop(writer);
        assert_eq!(fs::read(&path).expect("written"), bytes);
        fs::remove_dir_all(folder).expect("removed");
    }

    #[test]
    fn a_file_that_was_unpacked_and_packed_again_is_the_same() {
        let (folder, head) = case("packed");
        let path = written(&folder, &head, &[2, 3]);
        let mut text = Vec::new();
        flate2::read::MultiGzDecoder::new(File::open(&path).expect("written"))
            .read_to_end(&mut text)
            .expect("gzip");
        let pack = |text: &[u8]| {
            let mut packed = GzEncoder::new(Vec::new(), Compression::best());
            packed.write_all(text).expect("in memory");
            fs::write(&path, packed.finish().expect("in memory")).expect("written");
        };
        let resumed = || {
            let (mut writer, known) = Writer::open(&folder, &head, true).expect("the same campaign");
            writer.add(&ended(8)).expect("written");
            (known, read(&path))
        };
        pack(&text);
        assert_eq!(resumed(), (vec![2, 3], (vec![2, 3, 8], false)));
        pack(&text[..text.len() - 5]);
        assert_eq!(resumed(), (vec![], (vec![8], false)), "runs count only if they stay in the file");
        fs::remove_dir_all(folder).expect("removed");
    }

    #[test]
    fn a_file_that_is_another_shards_or_is_gone_is_an_error() {
        let (folder, head) = case("other");
        let third = Head { shard: Shard::new(3, 3).expect("a shard"), ..head.clone() };
        fs::rename(written(&folder, &head, &[2]), folder.join(Head::name_of(third.shard))).expect("renamed");
        let problem = Writer::open(&folder, &third, true).err().expect("refused").to_string();
        assert!(problem.contains("contains the runs of shard 2/3"), "{problem}");
        let (writer, _) = Writer::open(&folder, &head, false).expect("a new file");
        fs::remove_dir_all(folder).expect("removed");
        assert!(writer.finish().is_err());
    }

    #[test]
    fn nothing_is_trusted_behind_a_byte_that_changed() {
        let (folder, head) = case("damage");
        let path = written(&folder, &head, &[2, 3, 8]);
        let bytes = fs::read(&path).expect("written");
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x10;
            fs::write(&path, damaged).expect("written");
            // Some bytes of a gzip header say nothing.
            if let Ok((read, mut reader)) = Reader::<Head>::open(&path) {
                assert_eq!(read, head, "byte {at}");
                for run in [2, 3, 8] {
                    let read = reader.run().expect("readable");
                    assert!(read.is_none() || read == Some(ended(run)), "byte {at}: {read:?}");
                }
            }
        }
        fs::remove_dir_all(folder).expect("removed");
    }

    #[test]
    fn old_results_are_only_used_if_somebody_says_so_and_they_are_of_the_same_campaign() {
        let (folder, head) = case("old");
        written(&folder, &head, &[2]);
        let problem = |head: &Head, resume| {
            Writer::open(&folder, head, resume).err().map(|error| error.to_string()).unwrap_or_default()
        };
        assert!(problem(&head, false).contains("--resume"));
        assert_eq!(problem(&head, true), "");
        let other = Head { seeds: SeedSet::Range(1, 5), ..head.clone() };
        assert!(problem(&other, true).contains("the seeds are 1..4 and 1..5"), "{}", problem(&other, true));
        let other = Head { source: String::new(), ..head };
        assert!(problem(&other, true).contains("or the files that they include differ"));
        fs::remove_dir_all(folder).expect("removed");
    }

    #[test]
    fn a_file_of_another_build_or_format_names_both() {
        for (name, change) in [("build", ("tribunal", "0.0.1+old".into())), ("format", ("format", 2.into()))]
        {
            let (folder, head) = case(name);
            let path = folder.join(Head::name_of(head.shard));
            let mut line = serde_json::to_value(&head).expect("JSON");
            let (key, value): (&str, serde_json::Value) = change;
            line[key] = value;
            let mut writer = Writer::<Head> {
                kind: PhantomData,
                path: path.clone(),
                file: File::create(&path).expect("a file"),
            };
            writer.line(&line).expect("written");
            let problem = Reader::<Head>::open(&path).err().expect("refused").to_string();
            let written_by = line["tribunal"].as_str().expect("a version");
            assert!(problem.contains(written_by) && problem.contains(VERSION), "{problem}");
            assert!(Writer::open(&folder, &head, true).is_err(), "nor is it written over");
            fs::remove_dir_all(folder).expect("removed");
        }
    }
}
