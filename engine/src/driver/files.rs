//! Disk operations: those of one directory are performed one after the other, in the order they were emitted. Only appends, reads
//! and what the machine names may pass what runs in the background
//! ([`Machine::is_in_background`](crate::machine::Machine::is_in_background)).
//!
//! So a directory has two queues, and an operation may have to wait until the other queue has come to a certain place. It is
//! tried at once if its queue is idle: page-cache writes and cached reads of most disks are done by then, and cost no task a
//! wake-up. What has to wait is finished by the queue's task, and so is everything that comes behind it. Either way the loop
//! hears of the end through its mailbox, after the step that asked for it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use super::mailbox::Mailbox;
use super::node::Mail;
use super::platform::Spawner;
use crate::indexed::IndexedMap;
use crate::machine::Input;
use crate::storage::{Disk, DiskOp, DiskOutcome, DiskToken};

type Execution = Pin<Box<dyn Future<Output = DiskOutcome>>>;

/// After so many removals of directories, those where nothing is under way are forgotten.
const REMOVALS_MIN: usize = 1_024;

/// The directories that are in use.
pub(super) struct Directories<D, S> {
    disk: D,
    spawner: S,
    inbox: Mailbox<Mail>,
    all: IndexedMap<Arc<str>, Directory<D, S>>,
    /// How many were removed since idle ones were forgotten.
    removals: usize,
}

impl<D: Disk, S: Spawner> Directories<D, S> {
    pub(super) fn new(disk: D, spawner: S, inbox: Mailbox<Mail>) -> Directories<D, S> {
        Directories { disk, spawner, inbox, all: IndexedMap::new(), removals: 0 }
    }

    /// The directory in which an operation is about to be performed.
    pub(super) fn of(&mut self, op: &DiskOp) -> &mut Directory<D, S> {
        if matches!(op, DiskOp::RemoveDirectory { .. }) {
            self.count_removal();
        }
        self.all.get_or_insert_with(op.directory(), || {
            Directory::new(self.disk.clone(), self.spawner.clone(), self.inbox.clone())
        })
    }

    /// The name of a deleted topic may never come again, and its queues must not stay for that.
    #[cold]
    fn count_removal(&mut self) {
        self.removals += 1;
        if self.removals >= REMOVALS_MIN.max(self.all.len() / 4) {
            self.removals = 0;
            self.all.retain(|_, directory| !directory.end_if_idle());
        }
    }
}

/// The operations of one directory.
pub(super) struct Directory<D, S> {
    disk: D,
    spawner: S,
    inbox: Mailbox<Mail>,
    foreground: Queue,
    background: Queue,
    /// By the name of a file, the number of the last operation in the background that changes it.
    changed: BTreeMap<Arc<str>, u64>,
}

impl<D: Disk, S: Spawner> Directory<D, S> {
    /// A directory where nothing is under way.
    fn new(disk: D, spawner: S, inbox: Mailbox<Mail>) -> Directory<D, S> {
        let (foreground, background) = (Queue::default(), Queue::default());
        Directory { disk, spawner, inbox, foreground, background, changed: BTreeMap::new() }
    }

    /// Ends its tasks if nothing is under way, and says whether it did.
    fn end_if_idle(&mut self) -> bool {
        let is_idle = self.foreground.is_idle() && self.background.is_idle();
        if is_idle {
            let tasks = [self.foreground.task.take(), self.background.task.take()];
            tasks.into_iter().flatten().for_each(|task| task.send(None));
        }
        is_idle
    }

    /// Performs an operation after all before it that it may not pass; its end arrives in the mailbox.
    pub(super) fn perform(&mut self, token: DiskToken, op: DiskOp) {
        match op {
            DiskOp::Append { .. } | DiskOp::Read { .. } | DiskOp::ReadToSend { .. } => {
                self.perform_passing(token, op);
            }
            _ => self.perform_behind(self.background.begun, token, op),
        }
    }

    /// Performs an operation that waits only for that in the background which changes its file.
    pub(super) fn perform_passing(&mut self, token: DiskToken, op: DiskOp) {
        let behind = match op.file() {
            Some(file) if !matches!(op, DiskOp::Rename { .. }) => {
                self.changed.get(&file.name).copied().unwrap_or(0)
            }
            _ => self.background.begun,
        };
        if matches!(op, DiskOp::Read { .. } | DiskOp::ReadToSend { .. })
            && self.background.ended.count.get() < behind
        {
            // It reads what a compaction is putting in place. Appends must not queue behind it meanwhile.
            return self.perform_in_background(token, op);
        }
        self.perform_behind(behind, token, op);
    }

    /// Performs an operation in the foreground, when `behind` of the background have ended.
    fn perform_behind(&mut self, behind: u64, token: DiskToken, op: DiskOp) {
        let execution = self.background.after(behind, self.disk.clone(), op);
        self.foreground.perform(token, execution, &self.spawner, &self.inbox);
    }

    /// Performs an operation on a file after all before it, and lets appends and reads pass.
    pub(super) fn perform_in_background(&mut self, token: DiskToken, op: DiskOp) {
        let Some(file) = op.file().filter(|file| !file.name.is_empty()) else {
            // Nothing may pass what concerns the whole directory.
            return self.perform(token, op);
        };
        if self.background.is_idle() {
            self.changed.clear();
        }
        let number = self.background.begun + 1;
        if !matches!(op, DiskOp::Sync { .. } | DiskOp::Read { .. } | DiskOp::ReadToSend { .. }) {
            self.changed.insert(file.name.clone(), number);
        }
        if let DiskOp::Rename { to, .. } = &op {
            self.changed.insert(to.clone(), number);
        }
        let (disk, foreground, behind) =
            (self.disk.clone(), self.foreground.ended.clone(), self.foreground.begun);
        // A compaction asks for its next chunk in the step that works on the last one. If that were read at once, the loop would
        // go from chunk to chunk for seconds without looking at a socket.
        let spawner = self.spawner.clone();
        let execution = Box::pin(async move {
            spawner.give_way().await;
            foreground.reached(behind).await;
            disk.execute_in_background(op).await
        });
        self.background.perform(token, execution, &self.spawner, &self.inbox);
    }
}

/// Operations that end in the order in which they came.
#[derive(Default)]
struct Queue {
    begun: u64,
    ended: Rc<Ended>,
    /// To the queue's task, which is started when it is needed for the first time. `None` ends it.
    task: Option<Mailbox<Option<(DiskToken, Execution)>>>,
}

/// How many operations of a queue have ended, and the task of the other queue, if it waits for more.
#[derive(Default)]
struct Ended {
    count: Cell<u64>,
    waiting: Cell<Option<Waker>>,
}

impl Queue {
    fn is_idle(&self) -> bool {
        self.ended.count.get() == self.begun
    }

    /// An operation for the other queue that begins when `count` of this one have ended.
    fn after(&self, count: u64, disk: impl Disk, op: DiskOp) -> Execution {
        if self.ended.count.get() >= count {
            return Box::pin(async move { disk.execute(op).await });
        }
        let ended = self.ended.clone();
        Box::pin(async move {
            ended.reached(count).await;
            disk.execute(op).await
        })
    }

    fn perform(
        &mut self,
        token: DiskToken,
        mut execution: Execution,
        spawner: &impl Spawner,
        inbox: &Mailbox<Mail>,
    ) {
        let was_idle = self.is_idle();
        self.begun += 1;
        // Nobody is to be woken: if it is not done, the task polls it anew.
        if was_idle
            && let Poll::Ready(outcome) = execution.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            return self.ended.one_more(inbox, token, outcome);
        }
        let task = self.task.get_or_insert_with(|| {
            let task = Mailbox::new();
            spawner.spawn("files", finish(task.clone(), self.ended.clone(), inbox.clone()));
            task
        });
        task.send(Some((token, execution)));
    }
}

impl Ended {
    fn reached(&self, count: u64) -> impl Future<Output = ()> {
        poll_fn(move |context| {
            if self.count.get() >= count {
                return Poll::Ready(());
            }
            self.waiting.set(Some(context.waker().clone()));
            Poll::Pending
        })
    }

    fn one_more(&self, inbox: &Mailbox<Mail>, token: DiskToken, outcome: DiskOutcome) {
        self.count.update(|count| count + 1);
        inbox.send(Mail::Input { input: Input::Disk { token, outcome }, received: None });
        if let Some(waiting) = self.waiting.take() {
            waiting.wake();
        }
    }
}

/// Finishes the operations of one queue.
async fn finish(queue: Mailbox<Option<(DiskToken, Execution)>>, ended: Rc<Ended>, inbox: Mailbox<Mail>) {
    while let Some((token, execution)) = queue.receive().await {
        ended.one_more(&inbox, token, execution.await);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use futures_util::stream::FuturesUnordered;
    use futures_util::{FutureExt as _, StreamExt as _};

    use super::*;
    use crate::log::Turn;
    use crate::rng::Rng;
    use crate::storage::{DiskDone, DiskError, FileName};

    type Task = Pin<Box<dyn Future<Output = ()>>>;
    /// An operation, and where it is told to end.
    type Running = (DiskOp, Mailbox<()>);

    /// A disk whose operations end when the test says so, and the tasks that wait for them.
    #[derive(Clone, Default)]
    struct Bench {
        running: Rc<RefCell<Vec<Running>>>,
        spawned: Rc<RefCell<Vec<Task>>>,
    }

    impl Disk for Bench {
        async fn execute(&self, op: DiskOp) -> DiskOutcome {
            let end = Mailbox::new();
            self.running.borrow_mut().push((op, end.clone()));
            end.receive().await;
            Ok(DiskDone::Done)
        }

        async fn list(&self, _directory: &str) -> Result<Vec<(String, u64)>, DiskError> {
            Ok(Vec::new())
        }

        async fn directories(&self) -> Result<Vec<String>, DiskError> {
            Ok(Vec::new())
        }
    }

    impl Spawner for Bench {
        fn spawn(&self, _name: &'static str, task: impl Future<Output = ()> + 'static) {
            self.spawned.borrow_mut().push(Box::pin(task));
        }
    }

    fn draw(rng: &mut Rng) -> DiskOp {
        let directory: Arc<str> = "orders-0".into();
        let mut file = || FileName::new(&directory, &rng.below(3).to_string());
        let (file, other) = (file(), file());
        match rng.below(8) {
            0 | 1 => DiskOp::Append { file, parts: Vec::new() },
            2 | 3 => DiskOp::Read { file, position: 0, length: 1 },
            4 => DiskOp::Sync { file },
            5 => DiskOp::Delete { file },
            6 => DiskOp::Rename { file, to: other.name },
            _ => DiskOp::RemoveDirectory { directory },
        }
    }

    /// The rules of `Machine::is_in_background` and `Machine::may_pass`, for one pair.
    fn passes((later, turn): &(DiskOp, Turn), (earlier, earlier_turn): &(DiskOp, Turn)) -> bool {
        let ((DiskOp::Append { file, .. } | DiskOp::Read { file, .. }, Turn::InOrder | Turn::Passing)
        | (DiskOp::Sync { file } | DiskOp::Delete { file }, Turn::Passing)) = (later, turn)
        else {
            return false;
        };
        let is_unchanged = match earlier {
            DiskOp::Sync { .. } | DiskOp::Read { .. } => true,
            DiskOp::Rename { file: from, to } => from != file && *to != file.name,
            other => other.file().is_some_and(|changed| changed != file),
        };
        *earlier_turn == Turn::Background && is_unchanged
    }

    #[test]
    fn nothing_stays_of_removed_directories_and_what_is_under_way_keeps_its_order() {
        let (bench, mut tasks) = (Bench::default(), FuturesUnordered::new());
        let mut directories = Directories::new(bench.clone(), bench.clone(), Mailbox::new());
        let mut perform = |op: DiskOp| directories.of(&op).perform(DiskToken(0), op);
        let sync = || DiskOp::Sync { file: FileName::new(&"kept-0".into(), "0.log") };
        perform(sync());
        for number in 0..3 * REMOVALS_MIN {
            perform(DiskOp::RemoveDirectory { directory: format!("test-{number}").into() });
            bench.running.borrow_mut().pop().expect("it runs").1.send(());
            tasks.extend(bench.spawned.take());
            while tasks.next().now_or_never().flatten().is_some() {}
        }
        perform(sync());
        assert_eq!(bench.running.borrow().len(), 1, "the second sync waits for the first");
        assert_eq!((directories.all.len(), tasks.len()), (2, 2), "that directory, and the last one");
    }

    #[test]
    fn exactly_those_operations_run_that_may_pass_all_before_them() {
        let mut passed = 0;
        for seed in 0..200 {
            let (mut rng, bench, inbox) = (Rng::from_seed(seed), Bench::default(), Mailbox::new());
            let mut directory = Directory::new(bench.clone(), bench.clone(), inbox.clone());
            let (mut tasks, mut open) = (FuturesUnordered::new(), BTreeMap::new());
            for number in 0..100 {
                let running = bench.running.borrow().len() as u64;
                if running == 0 || rng.below(2) == 0 {
                    let op = draw(&mut rng);
                    let turn = match rng.below(4) {
                        0 => Turn::InOrder,
                        1 => Turn::Passing,
                        _ => Turn::Background,
                    };
                    let plain = (op.clone(), Turn::InOrder);
                    let waits = |earlier: &(DiskOp, Turn)| {
                        earlier.1 == Turn::Background
                            && earlier.0.file().is_some()
                            && !passes(&plain, earlier)
                    };
                    let joins = matches!(op, DiskOp::Read { .. }) && open.values().any(waits);
                    open.insert(DiskToken(number), (op.clone(), if joins { Turn::Background } else { turn }));
                    match turn {
                        Turn::InOrder | Turn::Gathering => directory.perform(DiskToken(number), op),
                        Turn::Passing => directory.perform_passing(DiskToken(number), op),
                        Turn::Background => directory.perform_in_background(DiskToken(number), op),
                    }
                } else {
                    let chosen = usize::try_from(rng.below(running)).expect("small");
                    bench.running.borrow_mut().remove(chosen).1.send(());
                }
                // Only tasks that were woken are polled. One may wake the other.
                tasks.extend(bench.spawned.take());
                for _ in 0..2 {
                    let _ = tasks.next().now_or_never();
                }
                while let Some(Mail::Input { input: Input::Disk { token, .. }, .. }) =
                    inbox.receive().now_or_never()
                {
                    open.remove(&token).expect("it ends once");
                }
                let free = open.iter().filter(|(token, later)| {
                    open.range(..**token).all(|(_, earlier)| passes(later, earlier))
                });
                let mut expected: Vec<String> = free.map(|(_, (op, _))| op.to_string()).collect();
                let mut seen: Vec<String> =
                    bench.running.borrow().iter().map(|(op, _)| op.to_string()).collect();
                expected.sort();
                seen.sort();
                assert_eq!(seen, expected, "seed {seed}, step {number}");
                passed += usize::from(seen.len() > 1);
            }
        }
        assert!(passed > 200, "{passed}");
    }
}
