//! A data directory: whose it is, that nobody else uses it, and whether it was left in order.
//!
//! As Kafka's log directories: `meta.properties` holds the cluster's id and the node's, `.lock` is locked while a
//! process uses the directory, `.kafka_cleanshutdown` is there when the last one closed its logs. Nothing in a
//! directory that is not ours is ever touched.
//!
//! A controller votes with the id of its directory (KIP-853). If only its metadata log is gone, what it has said is gone,
//! too: then the new log gets an id of its own, in `voter.id` beside it. With the old log back in place it votes as before.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use uuid::Uuid;

use super::entropy::seed;
use super::links::BrokenLink;
use crate::broker::WholeLogs;
use crate::id::{DirectoryId, NodeId, TopicPartition};
use crate::log::{OWNER_FILE, directory_of};

/// Name of the file that says that the logs were closed in order. Kafka's name.
pub const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// Name of the file that says whose a directory is. Kafka's name.
pub const META: &str = "meta.properties";
const META_ASIDE: &str = "meta.properties.tmp";
const LOCK: &str = ".lock";
/// What the system has in the root of a disk.
pub const LOST_AND_FOUND: &str = "lost+found";
/// Beside a metadata log that began anew in a directory that had one.
const VOTER_ID: &str = "voter.id";
const VOTER_ID_ASIDE: &str = "voter.id.tmp";
/// Files in the root of a data directory that only Apache Kafka writes.
const ONLY_IN_KAFKA: [&str; 2] = ["replication-offset-checkpoint", "bootstrap.checkpoint"];
/// Longest `meta.properties` that is read, in bytes.
const META_BYTES_MAX: u64 = super::FileLimit::IDENTITY.bytes;

/// Whose data it is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// The cluster's id.
    pub cluster_id: String,
    /// The node's id.
    pub node: NodeId,
}

/// Why a data directory cannot be used. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process uses it.
    #[error(
        "{path} is in use by another process, which holds the lock on {path}/.lock; stop that process, or use \
         another directory"
    )]
    Locked {
        /// The directory.
        path: String,
    },
    /// It holds files and none of them says that they are ours.
    #[error(
        "{path} is not empty and is not a node's data directory: it has no meta.properties; use an empty directory"
    )]
    Foreign {
        /// The directory.
        path: String,
    },
    /// It is another node's.
    #[error(
        "{path} belongs to node {found}, not to node {wanted}; start node {found} on it, or give node {wanted} a \
         directory of its own"
    )]
    OtherNode {
        /// The directory.
        path: String,
        /// Whose it is.
        found: NodeId,
        /// Who wanted it.
        wanted: NodeId,
    },
    /// It is of another cluster.
    #[error(
        "{path} belongs to the cluster {found}, not to {wanted}; if it is the same cluster with different voters, start it with \
         --cluster-id {found}; a node that moves to another cluster needs an empty directory"
    )]
    OtherCluster {
        /// The directory.
        path: String,
        /// Its cluster.
        found: String,
        /// The cluster that wanted it.
        wanted: String,
    },
    /// Its `meta.properties` cannot be understood.
    #[error(
        "{path}/meta.properties is corrupt: {problem}; restore it from a backup, or use another directory"
    )]
    Damaged {
        /// The directory.
        path: String,
        /// What is wrong.
        problem: String,
    },
    /// It is ours, and the file that says whose is gone.
    #[error(
        "{path} has logs but no meta.properties, which identifies the node; restore the file. It has four lines: version=1, \
         cluster.id=... (as on the other nodes), node.id=... and directory.id=... (listed for each node after `voters` in \
         earlier log output of a controller)"
    )]
    Nameless {
        /// The directory.
        path: String,
    },
    /// It, or the log of a partition in it, is a link that leads nowhere.
    #[error(transparent)]
    Link(#[from] BrokenLink),
    /// The system said no, or the files have a format that is not supported.
    #[error("cannot use {path}: {source}{}", advice(source))]
    Io {
        /// What could not be read or written.
        path: String,
        /// Why.
        source: io::Error,
    },
}

/// A directory that this process, and no other, uses.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    id: DirectoryId,
    /// It was nobody's until now.
    is_new: bool,
    /// Locked until it is dropped, whatever else happens to the process.
    _lock: File,
}

impl DataDirectory {
    /// Locks the directory, creating it if need be, and checks that it is `identity`'s; a new one becomes so.
    ///
    /// # Errors
    /// [`OpenError`]. Nothing was changed.
    pub fn open(path: &Path, identity: &Identity) -> Result<DataDirectory, OpenError> {
        let found = read_meta(path)?;
        check(path, found.as_ref().map(|(found, _)| found), identity)?;
        fs::create_dir_all(path).map_err(|source| io_error(path, source))?;
        let lock = lock(path)?;
        let is_new = found.is_none();
        let id = match found.and_then(|(_, id)| id) {
            Some(id) => id,
            None => mark(path, identity).map_err(|source| io_error(&path.join(META), source))?,
        };
        Ok(DataDirectory { path: path.to_owned(), id, is_new, _lock: lock })
    }

    /// Its own id, given when it was formatted: another directory of the same node has another (KIP-853).
    #[must_use]
    pub fn id(&self) -> DirectoryId {
        self.id
    }

    /// The id with which its controller votes: a metadata log that is gone takes the old one with it.
    ///
    /// # Errors
    /// If the new log's id cannot be read or written.
    pub fn voter_id(&self) -> Result<DirectoryId, OpenError> {
        let folder = self.path.join(&*directory_of(&TopicPartition::cluster_metadata()));
        let file = folder.join(VOTER_ID);
        if !has_metadata_log(&folder)? {
            if self.is_new {
                return Ok(self.id);
            }
            let id = new_id();
            let written = fs::create_dir_all(&folder)
                .and_then(|()| write_durably(&folder, VOTER_ID, VOTER_ID_ASIDE, format!("{id}\n").as_bytes()))
                .and_then(|()| sync_directory(&self.path));
            return written.map(|()| id).map_err(|source| io_error(&file, source));
        }
        match super::FileLimit::IDENTITY.read_text(&file) {
            Ok(text) => text.trim().parse().map(DirectoryId).map_err(|_| {
                io_error(
                    &file,
                    io::Error::new(
                        io::ErrorKind::InvalidData,
                        "not a valid UUID; delete the directory that contains this file",
                    ),
                )
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(self.id),
            Err(source) => Err(io_error(&file, source)),
        }
    }

    /// Whose a directory is; nobody's if it is empty or does not exist.
    ///
    /// # Errors
    /// [`OpenError`]. Nothing was changed.
    pub fn identity(path: &Path) -> Result<Option<Identity>, OpenError> {
        Ok(read_meta(path)?.map(|(identity, _)| identity))
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Tells each of these directories what the brokers of the others know of whole logs: one of them may be lost before the next
    /// start. Their brokers have stopped.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub fn share_whole_logs(directories: &[&DataDirectory]) -> io::Result<()> {
        // One that was deleted under its broker is no place for it.
        let directories: Vec<_> = directories.iter().filter(|directory| directory.path.exists()).collect();
        let mut known = Vec::new();
        for directory in &directories {
            known.push(match fs::read_to_string(directory.path.join(WholeLogs::FILE)) {
                Ok(text) => WholeLogs::parse(&text),
                Err(error) if error.kind() == io::ErrorKind::NotFound => WholeLogs::default(),
                Err(error) => return Err(error),
            });
        }
        let mut all = WholeLogs::default();
        known.iter().for_each(|known| all.merge(known));
        for (directory, _) in directories.iter().zip(known).filter(|(_, known)| *known != all) {
            let aside = format!("{}.tmp", WholeLogs::FILE);
            write_durably(&directory.path, WholeLogs::FILE, &aside, all.to_text().as_bytes())?;
        }
        Ok(())
    }

    /// Says that every log is closed and durable, unless the node itself has said so, with more in it. Whoever
    /// boots on this directory takes the mark away before it reads a log.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn leave_clean_mark(&self) -> io::Result<()> {
        if self.path.join(CLEAN_SHUTDOWN).exists() {
            return Ok(());
        }
        let aside = format!("{CLEAN_SHUTDOWN}.tmp");
        write_durably(&self.path, CLEAN_SHUTDOWN, &aside, b"{\"version\":0}\n")
    }
}

/// What `meta.properties` says; nothing if the directory is empty or does not exist.
fn read_meta(path: &Path) -> Result<Option<(Identity, Option<DirectoryId>)>, OpenError> {
    let meta = path.join(META);
    match fs::metadata(&meta) {
        Ok(status) if status.len() > META_BYTES_MAX => {
            return Err(damaged(path, format!("it is longer than {META_BYTES_MAX} bytes")));
        }
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if let Some(broken) = BrokenLink::on(&meta) {
                return Err(broken.into());
            }
            return match content(path)? {
                Content::Nothing => Ok(None),
                Content::Logs => Err(OpenError::Nameless { path: shown(path) }),
                Content::Other => Err(OpenError::Foreign { path: shown(path) }),
            };
        }
        Err(source) => return Err(io_error(&meta, source)),
    }
    let text = super::FileLimit::IDENTITY.read_text(&meta).map_err(|source| match source.kind() {
        io::ErrorKind::InvalidData => damaged(path, "it is not text".to_owned()),
        _ => io_error(&meta, source),
    })?;
    if let Some(broken) = BrokenLink::in_place_of_log(path).map_err(|source| io_error(path, source))? {
        return Err(broken.into());
    }
    let found = parse(&text);
    if !matches!(found, Ok((_, Some(_)))) && is_of_kafka(path, &text) {
        let problem = "it is a data directory of Apache Kafka, whose metadata and producer snapshots have another \
                       format; use an empty directory, and copy the records with a consumer and a producer";
        return Err(io_error(path, io::Error::new(io::ErrorKind::Unsupported, problem)));
    }
    found.map(Some).map_err(|problem| damaged(path, problem))
}

/// Whether Apache Kafka has formatted or used a directory with this `meta.properties`. Kafka writes the directory's id as 22
/// characters of base64, and older releases write none.
fn is_of_kafka(path: &Path, meta: &str) -> bool {
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    let is_kafkas = |id: &str| id.len() == 22 && id.chars().all(is_base64);
    // One of ours may be truncated to that length, but then lacks its last line.
    value_in(meta, "directory.id").is_some_and(is_kafkas) && value_in(meta, "version").is_some()
        || ONLY_IN_KAFKA.iter().any(|name| path.join(name).exists())
}

/// Makes the directory the node's, with an id of its own.
fn mark(path: &Path, identity: &Identity) -> io::Result<DirectoryId> {
    let id = new_id();
    let text = format!(
        "# This directory belongs to one node of one cluster. Do not edit.\n\
         cluster.id={}\nnode.id={}\ndirectory.id={id}\nversion=1\n",
        identity.cluster_id, identity.node
    );
    write_durably(path, META, META_ASIDE, text.as_bytes())?;
    Ok(id)
}

fn new_id() -> DirectoryId {
    DirectoryId(Uuid::from_u64_pair(seed(), seed()))
}

/// Whether a folder has a segment or a snapshot of the metadata, or the vote of a controller that has got nothing yet.
fn has_metadata_log(folder: &Path) -> Result<bool, OpenError> {
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(source) => return Err(io_error(folder, source)),
    };
    for entry in entries {
        let name = entry.map_err(|source| io_error(folder, source))?.file_name();
        if [".log", ".checkpoint", "quorum-state"].iter().any(|end| name.to_string_lossy().ends_with(end)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Makes creations, renames and deletions in a directory durable.
pub(super) fn sync_directory(path: &Path) -> io::Result<()> {
    // Windows has no such thing: there a rename is as durable as the system makes it.
    if cfg!(unix) { File::open(path)?.sync_all() } else { Ok(()) }
}

/// Replaces a file of `directory`: whatever happens, it has its old content or all of the new one.
pub(super) fn write_durably(directory: &Path, name: &str, aside: &str, content: &[u8]) -> io::Result<()> {
    let aside = directory.join(aside);
    let mut file = File::create(&aside)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&aside, directory.join(name))?;
    sync_directory(directory)
}

/// Creates and locks a file; `None` if another process has locked it.
pub(super) fn lock_file(path: &Path) -> io::Result<Option<File>> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn lock(path: &Path) -> Result<File, OpenError> {
    let name = path.join(LOCK);
    let file = lock_file(&name).map_err(|source| io_error(&name, source))?;
    file.ok_or_else(|| OpenError::Locked { path: shown(path) })
}

fn check(path: &Path, found: Option<&Identity>, wanted: &Identity) -> Result<(), OpenError> {
    let Some(found) = found else { return Ok(()) };
    if found.node != wanted.node {
        return Err(OpenError::OtherNode { path: shown(path), found: found.node, wanted: wanted.node });
    }
    if found.cluster_id != wanted.cluster_id {
        let (found, wanted) = (found.cluster_id.clone(), wanted.cluster_id.clone());
        return Err(OpenError::OtherCluster { path: shown(path), found, wanted });
    }
    Ok(())
}

/// What a directory without `meta.properties` has in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Content {
    /// Our own beginnings do not count: a process may have died between them.
    Nothing,
    Other,
    /// What only a node leaves behind.
    Logs,
}

fn content(path: &Path) -> Result<Content, OpenError> {
    let entries = match fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Content::Nothing),
        Err(source) => return Err(io_error(path, source)),
    };
    let metadata = directory_of(&TopicPartition::cluster_metadata());
    let mut found = Content::Nothing;
    for entry in entries {
        let entry = entry.map_err(|source| io_error(path, source))?;
        let name = entry.file_name();
        let is_log = name == *metadata || name == CLEAN_SHUTDOWN || entry.path().join(OWNER_FILE).exists();
        found = found.max(match name.to_str() {
            Some(LOCK | META_ASIDE | LOST_AND_FOUND) => Content::Nothing,
            _ if is_log => Content::Logs,
            _ => Content::Other,
        });
    }
    Ok(found)
}

/// What a person can do about an error of the system, as the end of a sentence.
pub(super) fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            "; give this user read and write access to it and its contents, or use another directory"
        }
        io::ErrorKind::NotADirectory | io::ErrorKind::AlreadyExists => {
            "; a directory is needed, but the path or one of its parents is a file: choose another path"
        }
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "; free up space on that disk and restart"
        }
        io::ErrorKind::FileTooLarge => {
            "; raise the file size limit (`ulimit -f`) or lower `log.segment.bytes`, and restart"
        }
        io::ErrorKind::ReadOnlyFilesystem => "; mount that disk read-write, or use another directory",
        _ => "",
    }
}

fn value_in<'a>(meta: &'a str, name: &str) -> Option<&'a str> {
    let lines = meta.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let mut pairs = lines.filter_map(|line| line.split_once('='));
    pairs.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim())
}

fn parse(text: &str) -> Result<(Identity, Option<DirectoryId>), String> {
    let value = |name: &str| value_in(text, name);
    let cluster_id = value("cluster.id").filter(|id| !id.is_empty()).ok_or("cluster.id is missing")?;
    let node = value("node.id").ok_or("node.id is missing")?;
    let node = node.parse().map_err(|_| format!("node.id is {node:?}, not a number"))?;
    // A directory of before there were ids gets one.
    let id =
        value("directory.id").map(|id| id.parse().map_err(|_| format!("directory.id is {id:?}, not a UUID")));
    let id = id.transpose()?.map(DirectoryId);
    match value("version") {
        Some("1") => Ok((Identity { cluster_id: cluster_id.to_owned(), node: NodeId(node) }, id)),
        other => Err(format!("its version is {}, not 1", other.unwrap_or("missing"))),
    }
}

fn shown(path: &Path) -> String {
    path.display().to_string()
}

fn damaged(path: &Path, problem: String) -> OpenError {
    OpenError::Damaged { path: shown(path), problem }
}

fn io_error(path: &Path, source: io::Error) -> OpenError {
    OpenError::Io { path: shown(path), source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::real::disk::test_folder;

    fn identity(node: i32, cluster: &str) -> Identity {
        Identity { cluster_id: cluster.to_owned(), node: NodeId(node) }
    }

    #[test]
    fn a_new_directory_becomes_the_nodes_and_stays_so() {
        let root = test_folder("directory-new");
        let path = root.join("deep").join("broker-1");
        assert_eq!(DataDirectory::identity(&path).expect("nothing is nobody's"), None);
        fs::create_dir_all(path.join(LOST_AND_FOUND)).expect("the root of a disk");
        drop(DataDirectory::open(&path, &identity(1, "c")).expect("a new directory"));
        assert_eq!(DataDirectory::identity(&path).expect("readable"), Some(identity(1, "c")));
        DataDirectory::open(&path, &identity(1, "c")).expect("the same node again");
    }

    #[test]
    fn the_logs_of_a_node_without_a_name_are_told_from_other_files() {
        let path = test_folder("directory-nameless");
        drop(DataDirectory::open(&path, &identity(1, "c")).expect("a new directory"));
        fs::create_dir(path.join("orders-0")).expect("a folder");
        write_durably(&path.join("orders-0"), OWNER_FILE, "aside", b"version: 0").expect("written");
        fs::remove_file(path.join(META)).expect("removed");
        let error = DataDirectory::open(&path, &identity(1, "c")).expect_err("whose is it?");
        assert!(matches!(error, OpenError::Nameless { .. }), "{error}");
    }

    #[test]
    fn an_error_of_the_system_comes_with_what_to_do() {
        let folder = test_folder("directory-file");
        write_durably(&folder, "notes.txt", "aside", b"mine").expect("written");
        let file = folder.join("notes.txt");
        let error = DataDirectory::open(&file, &identity(1, "c")).expect_err("a file").to_string();
        assert!(error.contains("notes.txt") && error.ends_with("is a file: choose another path"), "{error}");
        for (kind, expected) in [
            (io::ErrorKind::PermissionDenied, "give this user read and write access"),
            (io::ErrorKind::StorageFull, "free up space"),
        ] {
            let error = io_error(&file, kind.into()).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn what_one_broker_knows_of_whole_logs_every_directory_has() {
        let path = test_folder("directory-whole");
        let open = |node: i32| {
            DataDirectory::open(&path.join(node.to_string()), &identity(node, "c")).expect("a directory")
        };
        let directories = [open(1), open(2), open(3)];
        let known = "00000000-0000-0000-0000-000000000001 0 4 3 90 .\n";
        write_durably(directories[1].path(), WholeLogs::FILE, "aside", known.as_bytes()).expect("written");
        fs::remove_dir_all(directories[2].path()).expect("removed");
        DataDirectory::share_whole_logs(&directories.iter().collect::<Vec<_>>()).expect("written");
        let read = fs::read_to_string(directories[0].path.join(WholeLogs::FILE)).expect("there");
        assert_eq!(read, known);
        assert!(!directories[2].path().exists(), "nothing is written where a directory was deleted");
    }

    #[test]
    fn a_directory_keeps_its_id_and_a_new_one_has_another() {
        let path = test_folder("directory-id");
        let open = || DataDirectory::open(&path, &identity(1, "c")).expect("ours").id();
        let id = open();
        assert_eq!(open(), id);
        fs::remove_file(path.join(META)).expect("removed");
        assert_ne!(open(), id);
    }

    #[test]
    fn a_directory_of_before_there_were_ids_gets_one_and_keeps_it() {
        let path = test_folder("directory-without-id");
        let text = b"cluster.id=c\nnode.id=1\nversion=1\n";
        File::create(path.join(META)).and_then(|mut file| file.write_all(text)).expect("written");
        let open = || DataDirectory::open(&path, &identity(1, "c")).expect("ours").id();
        let id = open();
        assert_ne!(id, DirectoryId::NONE);
        assert_eq!(open(), id);
    }

    #[test]
    fn a_metadata_log_that_is_gone_takes_its_vote_with_it_until_it_is_back() {
        let path = test_folder("directory-voter");
        let open = || DataDirectory::open(&path, &identity(1, "c")).expect("ours");
        let (id, voter) = {
            let directory = open();
            (directory.id(), directory.voter_id().expect("readable"))
        };
        assert_eq!(voter, id, "a new directory");
        let log = path.join("__cluster_metadata-0");
        let write = |name: &str| {
            fs::create_dir_all(&log).and_then(|()| File::create(log.join(name))).expect("created");
        };
        write("00000000000000000000.log");
        assert_eq!(open().voter_id().expect("readable"), id);

        let kept = path.join("kept");
        fs::rename(&log, &kept).expect("moved away");
        let other = open().voter_id().expect("written");
        assert_ne!(other, id);
        write("00000000000000000000.log");
        assert_eq!(open().voter_id().expect("readable"), other, "it stays with the new log");

        fs::remove_dir_all(&log).and_then(|()| fs::rename(&kept, &log)).expect("moved back");
        assert_eq!(open().voter_id().expect("readable"), id);
    }

    #[cfg(unix)]
    #[test]
    fn a_link_that_leads_nowhere_is_named_and_nothing_is_changed() {
        use std::os::unix::fs::symlink;
        let root = test_folder("directory-links");
        let path = root.join("broker-1");
        drop(DataDirectory::open(&path, &identity(1, "c")).expect("a new directory"));
        let there = root.join("there");
        let (log, whole, below) = (path.join("orders-0"), root.join("broker-2"), root.join("disk"));
        for link in [&log, &whole, &below] {
            symlink(&there, link).expect("a link");
        }
        symlink(&there, path.join("notes")).expect("a link that is no log");
        for (path, link) in [(&path, &log), (&whole, &whole), (&below.join("broker-3"), &below)] {
            let error =
                DataDirectory::open(path, &identity(1, "c")).expect_err("nothing is there").to_string();
            let expected =
                format!("{} is a link to {}, which does not exist", link.display(), there.display());
            assert!(error.starts_with(&expected), "{error}");
        }
        assert!(!there.exists());
        fs::create_dir(&there).expect("mounted");
        for path in [&path, &whole] {
            DataDirectory::open(path, &identity(1, "c")).expect("what it leads to is there");
        }
    }

    #[test]
    fn a_directory_in_use_is_refused() {
        let path = test_folder("directory-locked");
        let _held = DataDirectory::open(&path, &identity(1, "c")).expect("a new directory");
        let error = DataDirectory::open(&path, &identity(1, "c")).expect_err("in use");
        assert!(matches!(error, OpenError::Locked { .. }), "{error}");
    }

    #[test]
    fn another_nodes_directory_is_refused() {
        let path = test_folder("directory-node");
        drop(DataDirectory::open(&path, &identity(1, "c")).expect("a new directory"));
        let error = DataDirectory::open(&path, &identity(2, "c")).expect_err("node 1's");
        assert!(matches!(error, OpenError::OtherNode { found: NodeId(1), wanted: NodeId(2), .. }), "{error}");
    }

    #[test]
    fn another_clusters_directory_is_refused() {
        let path = test_folder("directory-cluster");
        drop(DataDirectory::open(&path, &identity(1, "c")).expect("a new directory"));
        let error = DataDirectory::open(&path, &identity(1, "d")).expect_err("of cluster c");
        assert!(matches!(error, OpenError::OtherCluster { .. }), "{error}");
    }

    #[test]
    fn somebody_elses_files_are_not_touched() {
        let path = test_folder("directory-foreign");
        fs::create_dir_all(&path).expect("created");
        File::create(path.join("letters.txt")).expect("created");
        let error = DataDirectory::open(&path, &identity(1, "c")).expect_err("not ours");
        assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
        let files: Vec<_> = fs::read_dir(&path).expect("listed").collect();
        assert_eq!(files.len(), 1, "{files:?}");
    }

    #[test]
    fn a_damaged_meta_file_is_an_error_and_stays_as_it_is() {
        for text in ["", "cluster.id=c\nnode.id=one\nversion=1\n", "cluster.id=c\nnode.id=1\nversion=9\n"] {
            let path = test_folder("directory-damaged");
            fs::create_dir_all(&path).expect("created");
            File::create(path.join(META))
                .and_then(|mut file| file.write_all(text.as_bytes()))
                .expect("written");
            let error = DataDirectory::open(&path, &identity(1, "c")).expect_err("damaged");
            assert!(matches!(error, OpenError::Damaged { .. }), "{error}");
            assert_eq!(fs::read_to_string(path.join(META)).expect("readable"), text);
        }
    }

    #[test]
    fn the_mark_of_a_clean_shutdown_does_not_replace_the_nodes_own() {
        let path = test_folder("directory-mark");
        let directory = DataDirectory::open(&path, &identity(1, "c")).expect("a new directory");
        directory.leave_clean_mark().expect("written");
        let mark = path.join(CLEAN_SHUTDOWN);
        assert!(mark.exists());
        File::create(&mark).and_then(|mut file| file.write_all(b"the node's")).expect("written");
        directory.leave_clean_mark().expect("nothing to do");
        assert_eq!(fs::read_to_string(&mark).expect("readable"), "the node's");
    }
}
