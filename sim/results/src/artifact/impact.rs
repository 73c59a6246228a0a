//! What every client and the cluster went through: the same facts for each kind of client, for each fault and outside faults.
//!
//! Counts are sums over the runs. Everything else is that of the worst run, so the order of additions does not matter.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Explanation;

/// The accounts of one run, or of all runs of a variant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Impact {
    /// The number of runs.
    pub runs: u64,
    /// Those that ended early, and so tested nothing.
    pub abandoned_runs: u64,
    /// From the start of the load to the end of the run.
    pub whole: Account,
    /// By the name of a fault: from its start until the clients that it touched had caught up. Faults that overlap share that time.
    pub faults: BTreeMap<String, Account>,
    /// The rest of the time.
    pub outside_faults: Account,
    /// The rolling restarts and reassignments, by the name of their fault.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub operations: BTreeMap<String, super::Operation>,
    /// Why data that the scenario states, and that is not simulated, may be lost: a sentence without its capital letter and full stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub erased: Option<String>,
}

/// What happened in some time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Account {
    /// One for each table of clients, by kind and name.
    pub clients: Vec<ClientImpact>,
    /// The partitions that producers write.
    pub cluster: ClusterImpact,
    /// For a fault: from its start until it had ended, every ISR was complete and every client had caught up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_ns: Option<u64>,
}

/// The kinds of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientKind {
    /// Its work is the records that it sends.
    #[default]
    Producer,
    /// A consumer without a group. Its work is the records of its topics.
    Consumer,
    /// A consumer group, with the records that its members send.
    Group,
    /// Its work is the records of its source topics.
    Stream,
    /// Its work is the changes of its database.
    Connector,
    /// Its work is the records of the topics that it copies.
    Mirror,
}

/// What the clients of one table went through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientImpact {
    /// Its kind.
    pub kind: ClientKind,
    /// The name of its table.
    pub name: String,
    /// Records that it had to handle. Those that died with a process that a fault ended are not among them.
    pub due: u64,
    /// Those that it did handle.
    pub done: u64,
    /// Those that still waited when the run ended.
    pub waiting: u64,
    /// Records that were acknowledged and are gone, and changes or results that it never wrote.
    pub lost: u64,
    /// Records that it never processed, although it has gone past them.
    pub skipped: u64,
    /// Records that it processed or wrote again.
    pub repeated: u64,
    /// Records or results that it wrote with other content.
    pub wrong: u64,
    /// Records that it wrote out of order.
    pub reordered: u64,
    /// Records that it left out on purpose.
    pub dropped: u64,
    /// Sends and transactions that failed, or whose outcome is unknown although the client lived on.
    pub failed: u64,
    /// The 99th percentile of the time for which a record waited.
    pub p99_ns: u64,
    /// The longest time in which records waited and it did not get on, in at least one partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
    /// The longest such time that lasted until a fault ended, unless that fault had stopped its process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<Stop>,
    /// The longest time for which `send()` blocked, because `buffer.memory` was full.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked: Option<Stop>,
    /// Absent if it kept up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind: Option<Behind>,
    /// Absent unless it ended for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended: Option<Ended>,
}

/// What the partitions went through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterImpact {
    /// How many producers write to; 0 if that is not known.
    pub partitions: u64,
    /// How many of them accepted no writes for a second or more.
    pub stopped: u64,
    /// The longest such time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
    /// The longest that lasted until a fault ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<Stop>,
    /// Why replication did not keep up, as a sentence; absent if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind: Option<Explanation>,
}

/// What happened to records, as the sum over some clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Harm {
    /// See [`ClientImpact::lost`].
    pub lost: u64,
    /// See [`ClientImpact::skipped`].
    pub skipped: u64,
    /// See [`ClientImpact::dropped`].
    pub dropped: u64,
    /// See [`ClientImpact::wrong`].
    pub wrong: u64,
    /// See [`ClientImpact::reordered`].
    pub reordered: u64,
    /// See [`ClientImpact::repeated`].
    pub repeated: u64,
    /// See [`ClientImpact::failed`].
    pub failed: u64,
}

/// A time without progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// Its length.
    pub length_ns: u64,
    /// Its run.
    pub seed: u64,
    /// For an outage, the fault whose end it lasted until.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

/// A client fell further and further behind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Behind {
    /// By this number of records.
    pub records: u64,
    /// Whether they still waited when the run ended.
    pub at_the_end: bool,
    /// What limits it, as a sentence; absent if that is not known.
    pub why: Option<Explanation>,
}

/// A client stopped and never went on, although no fault was left.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// The number of runs in which it did.
    pub runs: u64,
    /// One of them.
    pub seed: u64,
    /// The error with which it failed; absent if it was stuck without one.
    pub error: Option<String>,
}

impl Stop {
    /// The longer one; of equal ones that of the lower seed.
    #[must_use]
    pub fn longer(one: Option<Stop>, other: Option<Stop>) -> Option<Stop> {
        one.into_iter().chain(other).max_by_key(|stop| (stop.length_ns, std::cmp::Reverse(stop.seed)))
    }
}

impl Impact {
    /// Adds other runs.
    pub fn add(&mut self, other: &Impact) {
        self.runs += other.runs;
        self.abandoned_runs += other.abandoned_runs;
        self.whole.add(&other.whole);
        self.outside_faults.add(&other.outside_faults);
        for (fault, account) in &other.faults {
            self.faults.entry(fault.clone()).or_default().add(account);
        }
        other.operations.iter().for_each(|(fault, operation)| self.add_operation(fault, operation));
        self.erased = self.erased.take().max(other.erased.clone());
    }

    /// Keeps the operation of a fault that went worst.
    pub fn add_operation(&mut self, fault: &str, operation: &super::Operation) {
        if self.operations.get(fault).is_none_or(|known| known.severity() < operation.severity()) {
            self.operations.insert(fault.to_owned(), operation.clone());
        }
    }
}

impl Account {
    /// The clients of a table, which are added if they are not there.
    pub fn client(&mut self, kind: ClientKind, name: &str) -> &mut ClientImpact {
        let place = self.place(kind, name).unwrap_or_else(|place| {
            self.clients
                .insert(place, ClientImpact { kind, name: name.to_owned(), ..ClientImpact::default() });
            place
        });
        &mut self.clients[place]
    }

    /// The same table as `like`, if it is there.
    #[must_use]
    pub fn find(&self, like: &ClientImpact) -> Option<&ClientImpact> {
        self.place(like.kind, &like.name).ok().map(|place| &self.clients[place])
    }

    fn place(&self, kind: ClientKind, name: &str) -> Result<usize, usize> {
        self.clients.binary_search_by_key(&(kind, name), |client| (client.kind, &client.name))
    }

    /// A count of all clients together.
    #[must_use]
    pub fn total(&self, count: impl Fn(&ClientImpact) -> u64) -> u64 {
        crate::format::total(self.clients.iter().map(count))
    }

    /// What happened to the records of all clients.
    #[must_use]
    pub fn harm(&self) -> Harm {
        Harm {
            lost: self.total(|it| it.lost),
            skipped: self.total(|it| it.skipped),
            dropped: self.total(|it| it.dropped),
            wrong: self.total(|it| it.wrong),
            reordered: self.total(|it| it.reordered),
            repeated: self.total(|it| it.repeated),
            failed: self.total(|it| it.failed),
        }
    }

    /// The longest stop of a partition or a client, in nanoseconds.
    #[must_use]
    pub fn longest_stop(&self) -> u64 {
        let stops = self.clients.iter().flat_map(|client| &client.stop).chain(&self.cluster.stop);
        stops.map(|stop| stop.length_ns).max().unwrap_or(0)
    }

    fn add(&mut self, other: &Account) {
        other.clients.iter().for_each(|more| self.client(more.kind, &more.name).add(more));
        let (own, more) = (&mut self.cluster, &other.cluster);
        (own.partitions, own.stopped) = (own.partitions.max(more.partitions), own.stopped.max(more.stopped));
        own.stop = Stop::longer(own.stop.take(), more.stop.clone());
        own.outage = Stop::longer(own.outage.take(), more.outage.clone());
        own.behind = own.behind.take().max(more.behind.clone());
        self.recovery_ns = self.recovery_ns.max(other.recovery_ns);
    }
}

impl ClientImpact {
    /// Whether it has failed for good, with an error.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.ended.as_ref().is_some_and(|ended| ended.error.is_some())
    }

    /// The records that it lost, skipped or dropped.
    #[must_use]
    pub fn missing(&self) -> u64 {
        crate::format::total([self.lost, self.skipped, self.dropped])
    }

    /// Adds other runs.
    pub fn add(&mut self, other: &ClientImpact) {
        self.due += other.due;
        self.done += other.done;
        self.waiting += other.waiting;
        self.lost += other.lost;
        self.skipped += other.skipped;
        self.repeated += other.repeated;
        self.wrong += other.wrong;
        self.reordered += other.reordered;
        self.dropped += other.dropped;
        self.failed += other.failed;
        self.p99_ns = self.p99_ns.max(other.p99_ns);
        self.stop = Stop::longer(self.stop.take(), other.stop.clone());
        self.outage = Stop::longer(self.outage.take(), other.outage.clone());
        self.blocked = Stop::longer(self.blocked.take(), other.blocked.clone());
        self.behind = self.behind.take().max(other.behind.clone());
        self.ended = self.ended.take().into_iter().chain(other.ended.clone()).reduce(|one, other| {
            let runs = one.runs + other.runs;
            Ended { runs, ..std::cmp::min_by_key(one, other, |it| (it.error.is_none(), it.seed)) }
        });
    }
}
