//! The versions of all subjects, and the file in which they are kept: a heading, and then one line of JSON for each,
//! and for each change of a compatibility level.

use std::collections::btree_map::{BTreeMap, Entry};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::compatibility::Level;
use crate::identity::{Candidate, Identity};
use crate::schema::{Format, Parsed};
use crate::{MAX_REFERENCES, MAX_REGISTRY_BYTES, MAX_SCHEMA_BYTES, MAX_VERSIONS};

const HEADING: &[u8] = b"tribunal schema registry, format 1\n";
/// A parsed schema is many times the size of its text.
const MAX_PARSED: usize = 64;
const MAX_PARSED_BYTES: usize = 4 * MAX_SCHEMA_BYTES;

/// One of Confluent's error codes, which starts with the HTTP status, and a message.
pub(crate) struct Refusal(pub(crate) u32, pub(crate) String);

impl Refusal {
    pub(crate) fn not_found() -> Refusal {
        Refusal(40403, "Schema not found".to_owned())
    }

    pub(crate) fn invalid(why: impl std::fmt::Display) -> Refusal {
        Refusal(42201, format!("Invalid schema: {why}"))
    }
}

/// A schema as clients send it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Source {
    pub(crate) schema: String,
    pub(crate) schema_type: Option<Format>,
    pub(crate) references: Option<Vec<Reference>>,
}

impl Source {
    pub(crate) fn format(&self) -> Format {
        self.schema_type.unwrap_or_default()
    }

    pub(crate) fn references(&self) -> &[Reference] {
        self.references.as_deref().unwrap_or_default()
    }
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    pub(crate) subject: String,
    /// -1 for the latest, until it is registered.
    pub(crate) version: i64,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Version {
    pub(crate) subject: String,
    pub(crate) version: i64,
    pub(crate) id: u32,
    /// A hash of the schema's canonical form and its references.
    pub(crate) guid: String,
    pub(crate) source: Source,
}

/// A line of the file.
#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum Line {
    Version(Version),
    /// The level of a subject or of the registry. `None` removes it.
    Level {
        config: Setting,
    },
}

#[derive(Deserialize, Serialize)]
struct Setting {
    subject: Option<String>,
    compatibility: Option<Level>,
}

#[derive(Debug)]
pub(crate) struct Compiled {
    pub(crate) schema: Parsed,
    /// The size of its text and of those that it refers to.
    pub(crate) bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) versions: Vec<Arc<Version>>,
    /// The level of each subject that has one, and that of the registry under `None`.
    pub(crate) levels: BTreeMap<Option<String>, Level>,
    /// By id, as far as they have been needed.
    pub(crate) identities: BTreeMap<u32, Option<Identity>>,
    parsed: BTreeMap<u32, Arc<Compiled>>,
    file: Option<File>,
    bytes: usize,
}

impl Store {
    pub(crate) fn open(path: &Path) -> io::Result<Store> {
        let invalid = |why| io::Error::new(io::ErrorKind::InvalidData, why);
        let mut file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        file.try_lock().map_err(|error| io::Error::other(format!("another registry uses it ({error})")))?;
        let mut content = Vec::new();
        (&file).take(MAX_REGISTRY_BYTES as u64 + 1).read_to_end(&mut content)?;
        if content.len() < HEADING.len() && HEADING.starts_with(&content) {
            file.write_all(&HEADING[content.len()..])?;
            file.sync_all()?;
            #[cfg(unix)]
            File::open(path.with_file_name("."))?.sync_all()?;
            content = HEADING.to_vec();
        }
        let lines = content.strip_prefix(HEADING).filter(|_| content.len() <= MAX_REGISTRY_BYTES);
        let lines =
            lines.ok_or_else(|| invalid("not a schema registry of this version of Tribunal".to_owned()))?;
        let mut store = Store { file: Some(file), bytes: HEADING.len(), ..Store::default() };
        // A line without its end was cut off by a crash, so its id was never given out.
        let lines = lines.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
        for (number, line) in (2..).zip(lines) {
            store.apply(
                serde_json::from_slice(line).map_err(|_| invalid(format!("line {number} is damaged")))?,
            );
            store.bytes += line.len();
        }
        Ok(store)
    }

    fn apply(&mut self, line: Line) {
        match line {
            Line::Version(version) => self.versions.push(Arc::new(version)),
            Line::Level { config: Setting { subject, compatibility: Some(level) } } => {
                _ = self.levels.insert(subject, level);
            }
            Line::Level { config: Setting { subject, compatibility: None } } => {
                _ = self.levels.remove(&subject);
            }
        }
    }

    /// The level that is in effect.
    pub(crate) fn level(&self, subject: Option<&str>) -> Level {
        self.levels.get(&subject.map(str::to_owned)).or(self.levels.get(&None)).copied().unwrap_or_default()
    }

    pub(crate) fn set_level(
        &mut self,
        subject: Option<&str>,
        compatibility: Option<Level>,
    ) -> Result<(), Refusal> {
        let subject = subject.map(str::to_owned);
        if self.levels.get(&subject) == compatibility.as_ref() {
            return Ok(());
        }
        self.append(Line::Level { config: Setting { subject, compatibility } })
            .map_err(|error| Refusal(50001, format!("The level was not stored: {error}")))
    }

    /// The versions of a subject, starting with the oldest.
    pub(crate) fn history(&self, subject: &str) -> Vec<Arc<Version>> {
        self.versions.iter().filter(|one| one.subject == subject).cloned().collect()
    }

    pub(crate) fn find(&self, wanted: impl Fn(&Version) -> bool) -> Result<Arc<Version>, Refusal> {
        let found = self.versions.iter().find(|version| wanted(version));
        found.cloned().ok_or_else(Refusal::not_found)
    }

    /// The latest version for -1.
    pub(crate) fn version(&self, subject: &str, number: i64) -> Result<Arc<Version>, Refusal> {
        let mut versions = self.versions.iter().rev().filter(|one| one.subject == subject).peekable();
        versions.peek().ok_or_else(|| Refusal(40401, format!("Subject '{subject}' not found.")))?;
        let found = versions.find(|one| number == -1 || one.version == number);
        found.cloned().ok_or_else(|| Refusal(40402, format!("Version {number} not found.")))
    }

    pub(crate) fn parse(&self, source: &Source) -> Result<Compiled, Refusal> {
        let mut imports = BTreeMap::new();
        let (mut pending, mut bytes) = (source.references().to_vec(), source.schema.len());
        let mut is_over = pending.len() > MAX_REFERENCES;
        while let Some(Reference { name, subject, version }) = pending.pop().filter(|_| !is_over) {
            let found = self.version(&subject, version).map_err(|refusal| Refusal::invalid(refusal.1))?;
            if let Entry::Vacant(entry) = imports.entry(name) {
                bytes += entry.insert(found.source.schema.clone()).len();
                pending.extend_from_slice(found.source.references());
            }
            is_over = imports.len() > MAX_REFERENCES || bytes > MAX_SCHEMA_BYTES;
        }
        if is_over || bytes > MAX_SCHEMA_BYTES {
            let limits = format!("more than {MAX_SCHEMA_BYTES} bytes, or {MAX_REFERENCES} references");
            return Err(Refusal::invalid(limits));
        }
        let schema = Parsed::new(source.format(), &source.schema, imports).map_err(Refusal::invalid)?;
        Ok(Compiled { schema, bytes })
    }

    pub(crate) fn parsed(&mut self, version: &Version) -> Result<Arc<Compiled>, Refusal> {
        if let Some(parsed) = self.parsed.get(&version.id) {
            return Ok(Arc::clone(parsed));
        }
        let parsed = Arc::new(self.parse(&version.source)?);
        while self.parsed.len() == MAX_PARSED
            || self.parsed.values().map(|it| it.bytes).sum::<usize>() > MAX_PARSED_BYTES
        {
            self.parsed.pop_first();
        }
        self.parsed.insert(version.id, Arc::clone(&parsed));
        Ok(parsed)
    }

    /// Adds a version to a subject, without a check of its compatibility. A schema that another subject has keeps its id.
    pub(crate) fn add(&mut self, subject: &str, candidate: Candidate) -> Result<Arc<Version>, Refusal> {
        let (id, guid, source) = match self.equal(None, &candidate) {
            Some(known) => (known.id, known.guid.clone(), known.source.clone()),
            None => {
                let last = self.versions.iter().map(|one| one.id).max().unwrap_or(0);
                (last.saturating_add(1), candidate.identity.guid.clone(), candidate.source)
            }
        };
        let version = self.version(subject, -1).map_or(1, |latest| latest.version.saturating_add(1));
        self.append(Line::Version(Version { subject: subject.to_owned(), version, id, guid, source }))
            .map_err(|error| Refusal(50001, format!("The schema was not stored: {error}")))?;
        self.identities.insert(id, Some(candidate.identity));
        self.version(subject, version)
    }

    fn append(&mut self, entry: Line) -> io::Result<()> {
        let line = serde_json::to_string(&entry)? + "\n";
        let is_full = matches!(entry, Line::Version(_)) && self.versions.len() >= MAX_VERSIONS;
        if is_full || self.bytes + line.len() > MAX_REGISTRY_BYTES {
            let limits = format!("a registry holds {MAX_VERSIONS} versions, and {MAX_REGISTRY_BYTES} bytes");
            return Err(io::Error::other(limits));
        }
        if let Some(file) = &mut self.file {
            // Drops what a crash or a failed write has left.
            file.set_len(self.bytes as u64)?;
            file.seek(SeekFrom::End(0))?;
            file.write_all(line.as_bytes())?;
            file.sync_data()?;
        }
        self.bytes += line.len();
        self.apply(entry);
        Ok(())
    }
}
