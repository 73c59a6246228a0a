//! The versions of all subjects, and the file in which they are kept: a heading, and then one line of JSON for each.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::schema::{Format, Parsed};
use crate::{MAX_REFERENCES, MAX_REGISTRY_BYTES, MAX_SCHEMA_BYTES, MAX_VERSIONS};

const HEADING: &[u8] = b"tribunal schema registry, format 1\n";
/// A parsed schema is many times the size of its text.
const MAX_PARSED: usize = 64;

/// One of Confluent's error codes, which starts with the HTTP status, and a message.
pub(crate) struct Refusal(pub(crate) u32, pub(crate) String);

impl Refusal {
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

#[derive(Clone, Debug, Deserialize, Serialize)]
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

#[derive(Debug, Default)]
pub(crate) struct Store {
    pub(crate) versions: Vec<Arc<Version>>,
    parsed: BTreeMap<u32, Arc<Parsed>>,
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
        for line in lines.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let damaged = |_| invalid(format!("line {} is damaged", store.versions.len() + 2));
            let version = serde_json::from_slice(line).map_err(damaged)?;
            store.versions.push(Arc::new(version));
            store.bytes += line.len();
        }
        Ok(store)
    }

    pub(crate) fn find(&self, wanted: impl Fn(&Version) -> bool) -> Result<Arc<Version>, Refusal> {
        let found = self.versions.iter().find(|version| wanted(version));
        found.cloned().ok_or_else(|| Refusal(40403, "Schema not found".to_owned()))
    }

    /// The latest version for -1.
    pub(crate) fn version(&self, subject: &str, number: i64) -> Result<Arc<Version>, Refusal> {
        let mut versions = self.versions.iter().rev().filter(|one| one.subject == subject).peekable();
        versions.peek().ok_or_else(|| Refusal(40401, format!("Subject '{subject}' not found.")))?;
        let found = versions.find(|one| number == -1 || one.version == number);
        found.cloned().ok_or_else(|| Refusal(40402, format!("Version {number} not found.")))
    }

    fn parse(&self, source: &Source) -> Result<Parsed, Refusal> {
        let mut imports = BTreeMap::new();
        let mut pending: Vec<_> = source.references.iter().flatten().cloned().collect();
        let mut bytes = source.schema.len();
        while let Some(Reference { name, subject, version }) = pending.pop() {
            let found = self.version(&subject, version).map_err(|refusal| Refusal::invalid(refusal.1))?;
            if !imports.contains_key(&name) && imports.len() <= MAX_REFERENCES && bytes <= MAX_SCHEMA_BYTES {
                bytes += found.source.schema.len();
                pending.extend(found.source.references.iter().flatten().cloned());
                imports.insert(name, found.source.schema.clone());
            }
        }
        if imports.len() > MAX_REFERENCES || bytes > MAX_SCHEMA_BYTES {
            let limits = format!("more than {MAX_SCHEMA_BYTES} bytes, or {MAX_REFERENCES} references");
            return Err(Refusal::invalid(limits));
        }
        Parsed::new(source.schema_type.unwrap_or_default(), &source.schema, imports).map_err(Refusal::invalid)
    }

    pub(crate) fn parsed(&mut self, version: &Version) -> Result<Arc<Parsed>, Refusal> {
        if let Some(parsed) = self.parsed.get(&version.id) {
            return Ok(Arc::clone(parsed));
        }
        let parsed = Arc::new(self.parse(&version.source)?);
        if self.parsed.len() == MAX_PARSED {
            self.parsed.pop_first();
        }
        self.parsed.insert(version.id, Arc::clone(&parsed));
        Ok(parsed)
    }

    /// The guid that a schema has, or would have. Its references are given their versions.
    pub(crate) fn identify(&self, source: &mut Source) -> Result<String, Refusal> {
        let canonical = self.parse(source)?.canonical();
        let mut references = BTreeMap::new();
        for reference in source.references.iter_mut().flatten() {
            let found = self.version(&reference.subject, reference.version)?;
            reference.version = found.version;
            references.insert(&reference.name, found.id);
        }
        let identity = serde_json::json!([source.schema_type.unwrap_or_default(), canonical, references]);
        let hash = Sha256::digest(identity.to_string());
        Ok(Uuid::from_bytes(std::array::from_fn(|index| hash[index])).to_string())
    }

    pub(crate) fn register(&mut self, subject: &str, mut source: Source) -> Result<Arc<Version>, Refusal> {
        let guid = self.identify(&mut source)?;
        if let Ok(known) = self.find(|one| one.guid == guid && one.subject == subject) {
            return Ok(known);
        }
        let (id, source) = match self.find(|one| one.guid == guid) {
            Ok(known) => (known.id, known.source.clone()),
            Err(_) => (self.versions.iter().map(|one| one.id).max().unwrap_or(0).saturating_add(1), source),
        };
        let version = self.version(subject, -1).map_or(1, |latest| latest.version.saturating_add(1));
        let version = Arc::new(Version { subject: subject.to_owned(), version, id, guid, source });
        self.append(&version)
            .map_err(|error| Refusal(50001, format!("The schema was not stored: {error}")))?;
        self.versions.push(Arc::clone(&version));
        Ok(version)
    }

    fn append(&mut self, version: &Version) -> io::Result<()> {
        let line = serde_json::to_string(version)? + "\n";
        if self.versions.len() >= MAX_VERSIONS || self.bytes + line.len() > MAX_REGISTRY_BYTES {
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
        Ok(())
    }
}
