//! What a measurement has created in a cluster. Each name is on disk before it is in the cluster, and only these names are deleted.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_engine::client::{Admin, ClientError, Kafka, Outcome, block_on};
use tribunal_engine::driver::real::{FileLimit, RealPlatform};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{TopicId, TopicName};
use tribunal_engine::message::TopicRef;

use super::{Cluster, quota};
use crate::client::Pausable;
use crate::faults::Node;
use crate::topics;
use crate::workload::Workload;

const FILE: &str = "created.json";
const LIMIT: FileLimit = FileLimit { kind: "this list", bytes: 16 << 20, streams: false };
/// A group can be deleted only when the sessions of its dead members have expired. Waits for a quota do not count.
const CLEAN_MAX: Duration = Duration::from_secs(120);

/// Kafka refuses a request that makes more than 10 000 metadata records: one for each topic, partition and setting.
const RECORDS_AT_ONCE: usize = 5_000;

pub(super) type Real = Pausable<RealPlatform>;

/// The content of `created.json`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leftovers {
    format: u32,
    cluster_id: String,
    /// What all names begin with.
    prefix: String,
    /// Each topic with its id, once that is known.
    pub topics: BTreeMap<String, Option<String>>,
    /// The ids of groups.
    pub groups: BTreeSet<String>,
    /// The faults whose `begin` has started, and whose `end` has not succeeded.
    pub hooks_due: Vec<Due>,
    /// Why something could not be deleted.
    #[serde(skip)]
    pub problem: Option<String>,
}

/// A fault that has not been ended.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Due {
    /// What is needed to call its `end`. The command itself is only in the file of hooks.
    Fault {
        /// The action of the hook.
        action: String,
        /// Its target.
        node: Node,
    },
    /// Earlier releases listed the command, which can contain a secret.
    Command(String),
}

impl std::fmt::Display for Due {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Due::Fault { action, node } => write!(to, "the fault `{action}` of node {}", node.id),
            Due::Command(_) => write!(to, "a fault whose `end` command is in {FILE}"),
        }
    }
}

impl Leftovers {
    /// Whether no topic and no group is left in the cluster.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.topics.is_empty() && self.groups.is_empty()
    }
}

/// The list. The caller keeps other processes out of its directory meanwhile.
pub(super) struct Created {
    pub(super) folder: PathBuf,
    list: RefCell<Leftovers>,
}

impl Created {
    fn open(folder: &Path) -> Result<Created, String> {
        let named = |error: &dyn std::fmt::Display| format!("{}: {error}", folder.display());
        let list = match LIMIT.read_text(&folder.join(FILE)) {
            Ok(text) => serde_json::from_str(&text)
                .map_err(|error| named(&format_args!("{FILE} is not valid: {error}")))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Leftovers::default(),
            Err(error) => return Err(named(&format_args!("{FILE}: {error}"))),
        };
        Ok(Created { folder: folder.to_owned(), list: RefCell::new(list) })
    }

    pub(super) fn begin(folder: &Path, cluster_id: &str, prefix: &str) -> Result<Created, String> {
        let created = Created::open(folder)?;
        if !created.left().is_clean() || !created.left().hooks_due.is_empty() {
            let folder = folder.display();
            return Err(format!(
                "{folder}/{FILE} lists what an earlier run has left. Clean up with `tribunal bench --clean {folder}`, or choose another --out"
            ));
        }
        created.update(|list| {
            *list = Leftovers {
                format: 1,
                cluster_id: cluster_id.to_owned(),
                prefix: prefix.to_owned(),
                ..Leftovers::default()
            }
        })?;
        Ok(created)
    }

    /// The list that an earlier run has left in a directory, if it is of this cluster. `source` says where the id is from.
    pub(super) fn of_earlier_run(folder: &Path, cluster_id: &str, source: &str) -> Result<Created, String> {
        let folder = folder_of(folder);
        let (created, file) = (Created::open(folder)?, folder.join(FILE));
        let (list, file) = (created.left(), file.display());
        let is_own =
            |name: &String| !list.prefix.is_empty() && name.starts_with(&format!("{}-", list.prefix));
        if list.format != 1 {
            Err(format!(
                "{file} does not exist, or is of another version: pass the directory that `tribunal bench` printed"
            ))
        } else if list.cluster_id != cluster_id {
            Err(format!(
                "{file} is of cluster {}, but {source} cluster {cluster_id}. Nothing was deleted",
                list.cluster_id
            ))
        } else if let Some(name) = list.topics.keys().chain(&list.groups).find(|name| !is_own(name)) {
            Err(format!("{file} lists {name}, which that run cannot have created. Nothing was deleted"))
        } else {
            Ok(created)
        }
    }

    pub(super) fn left(&self) -> Leftovers {
        self.list.borrow().clone()
    }

    /// Changes the list, and replaces the file durably.
    pub(super) fn update(&self, change: impl FnOnce(&mut Leftovers)) -> Result<(), String> {
        change(&mut self.list.borrow_mut());
        let write = || {
            let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
            writeln!(file, "{}", serde_json::to_string_pretty(&*self.list.borrow())?)?;
            file.as_file().sync_all()?;
            file.persist(self.folder.join(FILE))?;
            File::open(&self.folder)?.sync_all()
        };
        write().map_err(|error: io::Error| format!("{}: {error}", self.folder.join(FILE).display()))
    }

    /// Creates the topics of a run, and lists them with its groups. A name that exists is an error, and is never listed for long.
    pub(super) async fn create(&self, admin: &Admin<Real>, workload: &Workload) -> Result<(), String> {
        let existing = admin.describe_topics(Some(workload.topics.clone())).await.into_result();
        let existing = existing.map_err(|error| format!("cannot describe topics: {error}"))?;
        if let Some(name) =
            existing.into_iter().find(|topic| !topic.error.is_error()).and_then(|topic| topic.name)
        {
            return Err(format!("topic {name} exists already"));
        }
        for group in workload.groups() {
            match admin.list_group_offsets(&group).await.into_result() {
                Ok(offsets) if offsets.is_empty() => {}
                Ok(_) => return Err(format!("group {group} exists already")),
                Err(error) if error.is_denial() => {
                    return Err(format!("cannot use group {group}: {error}. It needs an ACL on the prefix"));
                }
                Err(error) => return Err(format!("cannot find the coordinator of group {group}: {error}")),
            }
        }
        self.update(|list| {
            list.topics.extend(workload.topics.iter().map(|name| (name.to_string(), None)));
            list.groups.extend(workload.groups());
        })?;
        let (all, mut outcomes, mut problem) = (topics::to_create(workload), BTreeMap::new(), None);
        let records = all
            .iter()
            .zip(&workload.plan.topics)
            .map(|(new, own)| 1 + own.partitions as usize + new.configs.len());
        for some in all.chunks((RECORDS_AT_ONCE / records.max().unwrap_or(1)).max(1)) {
            outcomes.extend(admin.create_topics(some.to_vec()).await);
            if outcomes.values().any(|outcome| outcome.error().is_some()) {
                break;
            }
        }
        self.update(|list| {
            for (name, outcome) in outcomes {
                problem = problem.take().or(outcome
                    .error()
                    .map(|error| format!("cannot create topic {name}: {}", quota::explained(error))));
                match outcome {
                    Outcome::Ok(topic) => {
                        _ = list
                            .topics
                            .insert(name, (topic.id != TopicId::ZERO).then(|| topic.id.0.to_string()));
                    }
                    Outcome::Failed(_) => _ = list.topics.remove(&name),
                    Outcome::Unknown(_) => {}
                }
            }
        })?;
        problem.map_or(Ok(()), Err)
    }

    /// Tries once to delete everything. Returns whether another attempt can help.
    pub(super) async fn delete(&self, admin: &Admin<Real>) -> bool {
        let (mut list, mut may_help) = (self.left(), false);
        let mut note = |what: String, error: ClientError| {
            let is_final = matches!(
                error,
                ClientError::Broker(ErrorCode::TopicDeletionDisabled | ErrorCode::ThrottlingQuotaExceeded)
            );
            may_help |= !error.is_denial() && !is_final;
            Some(format!("cannot delete {what}: {}", quota::explained(&error)))
        };
        // By its id, so that a topic that somebody else has created under the same name stays.
        let topic = |(name, id): (&String, &Option<String>)| match id.as_ref().and_then(|id| id.parse().ok())
        {
            Some(id) => TopicRef { name: None, id: TopicId(id) },
            None => TopicRef { name: Some(TopicName::new(name)), id: TopicId::ZERO },
        };
        let topics: Vec<TopicRef> = list.topics.iter().map(topic).collect();
        match if topics.is_empty() { Ok(Vec::new()) } else { admin.delete_topics(topics).await.into_result() }
        {
            Err(error) => list.problem = note("topics".to_owned(), error),
            Ok(responses) => {
                for one in responses {
                    let is_it = |name: &String, id: &Option<String>| match id {
                        Some(id) => *id == one.id.0.to_string(),
                        None => one.name.as_ref().is_some_and(|own| own.as_str() == name),
                    };
                    match one.error {
                        ErrorCode::None | ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition => {
                            list.topics.retain(|name, id| !is_it(name, id));
                        }
                        code => list.problem = note("a topic".to_owned(), ClientError::Broker(code)),
                    }
                }
            }
        }
        for group in list.groups.clone() {
            match admin.delete_group(&group).await.into_result() {
                Ok(()) | Err(ClientError::Broker(ErrorCode::GroupIdNotFound)) => {
                    _ = list.groups.remove(&group);
                }
                Err(error @ ClientError::Broker(_)) => list.problem = note(format!("group {group}"), error),
                Err(error) => {
                    list.problem = note(format!("group {group}"), error);
                    break;
                }
            }
        }
        // If the file cannot be written, it lists too much, which does no harm.
        _ = self.update(|own| *own = list);
        may_help
    }

    /// Deletes everything, for as long as that can take. `waiting` is told that it begins, and why it goes on.
    pub(super) async fn delete_all(&self, kafka: &Kafka<Real>, waiting: impl Fn(&str)) {
        let (admin, clock) = (quota::admin(kafka), kafka.platform().clock());
        let attempts = async {
            waiting("");
            while self.delete(&admin).await && !self.left().is_clean() {
                waiting(&self.left().problem.unwrap_or_default());
                clock.sleep(Duration::from_secs(1)).await;
            }
        };
        let mut spent = Duration::ZERO;
        let goes_on = |wait: Option<&str>| {
            wait.map_or_else(|| spent += quota::TICK, &waiting);
            spent < CLEAN_MAX
        };
        if let Some(Err(refusal)) =
            quota::watch((kafka, &admin), kafka.refusal().unless(attempts), goes_on).await
        {
            self.list.borrow_mut().problem = Some(refusal.to_string());
        }
    }
}

/// The directory of a run, from its path or from that of its `created.json`.
#[must_use]
pub fn folder_of(path: &Path) -> &Path {
    if path.ends_with(FILE) {
        path.parent().filter(|it| *it != Path::new("")).unwrap_or(Path::new("."))
    } else {
        path
    }
}

/// Deletes what the `created.json` of a directory lists. Returns what it listed, and what is left.
///
/// # Errors
/// There is no such list, or it is of another cluster.
pub fn clean(folder: &Path, cluster: &Cluster, waiting: impl Fn(&str)) -> Result<[Leftovers; 2], String> {
    let created = Created::of_earlier_run(folder, &cluster.id, "--bootstrap leads to")?;
    let before = created.left();
    block_on(async { created.delete_all(&cluster.kafka(), waiting).await });
    Ok([before, created.left()])
}
