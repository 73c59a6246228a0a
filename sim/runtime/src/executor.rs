//! Tasks and the choice of the next one.
//!
//! Every task belongs to a host and to one boot of it. A waker puts the task's number on a list; the seed picks
//! which entry of that list runs next, so different seeds explore different interleavings. Does not poll: the
//! event loop takes a task out, polls it with nothing borrowed, and puts it back.

use std::future::Future;
use std::pin::Pin;
#[expect(clippy::disallowed_types, reason = "wakers must be `Send`; the lock is never contended")]
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError};
use std::task::{Wake, Waker};

use tribunal_engine::rng::Rng;

use super::host::{Host, HostId};

/// A future that runs on its own.
pub(crate) type TaskFuture = Pin<Box<dyn Future<Output = ()>>>;

/// An entry of the ready list. The number tells a task from a later one in the same slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Ready {
    slot: u32,
    number: u64,
}

/// So many tasks can be woken between two polls without a lock.
const FEW: usize = 16;

/// Where wakers put their tasks, in order. Wakers must be `Send`, though all tasks are on one thread. Loads and stores of atomics
/// cost nothing extra, a lock does even if it is never contended: it is left for when many tasks wake at once.
/// So a wake from another thread can get lost. No run that depends on one would be a function of its seed.
#[derive(Default)]
struct WakeList {
    length: AtomicUsize,
    first: [(AtomicU32, AtomicU64); FEW],
    #[expect(clippy::disallowed_types, reason = "wakers must be `Send`; the lock is never contended")]
    further: Mutex<Vec<Ready>>,
}

impl WakeList {
    fn length(&self) -> usize {
        self.length.load(Ordering::Relaxed)
    }

    fn push(&self, ready: Ready) {
        let length = self.length();
        self.length.store(length + 1, Ordering::Relaxed);
        match self.first.get(length) {
            Some((slot, number)) => {
                slot.store(ready.slot, Ordering::Relaxed);
                number.store(ready.number, Ordering::Relaxed);
            }
            None => self.further.lock().unwrap_or_else(PoisonError::into_inner).push(ready),
        }
    }

    fn move_to(&self, ready: &mut Vec<Ready>) {
        let length = self.length();
        self.length.store(0, Ordering::Relaxed);
        for (slot, number) in self.first.iter().take(length) {
            ready.push(Ready { slot: slot.load(Ordering::Relaxed), number: number.load(Ordering::Relaxed) });
        }
        if length > FEW {
            ready.append(&mut self.further.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }
}

struct TaskWaker {
    ready: Ready,
    listed: AtomicBool,
    list: Arc<WakeList>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        // All tasks are on one thread, and a swap costs many times a load and a store.
        if !self.listed.load(Ordering::Relaxed) {
            self.listed.store(true, Ordering::Relaxed);
            self.list.push(self.ready);
        }
    }
}

/// A task, while it is not being polled it sits in its slot.
pub(crate) struct Task {
    ready: Ready,
    listed: Arc<TaskWaker>,
    /// Wakes this task.
    pub(crate) waker: Waker,
    /// The host it runs on.
    pub(crate) host: HostId,
    /// Its name, for traces.
    pub(crate) name: &'static str,
    /// What it does.
    pub(crate) future: TaskFuture,
}

impl Task {
    /// The task's sequence number in the simulation.
    pub(crate) fn number(&self) -> u64 {
        self.ready.number
    }
}

struct Slot {
    /// Zero when free or when the task was killed while it was being polled.
    number: u64,
    host: HostId,
    task: Option<Box<Task>>,
}

/// All tasks of one simulation.
pub(crate) struct Tasks {
    slots: Vec<Slot>,
    free: Vec<u32>,
    ready: Vec<Ready>,
    list: Arc<WakeList>,
    spawned: u64,
    schedule: Rng,
}

impl Tasks {
    /// No tasks; `schedule` picks among ready ones.
    pub(crate) fn new(schedule: Rng) -> Self {
        Tasks {
            slots: Vec::new(),
            free: Vec::new(),
            ready: Vec::new(),
            list: Arc::default(),
            spawned: 0,
            schedule,
        }
    }

    /// Adds a task, ready to run.
    pub(crate) fn add(&mut self, host: HostId, name: &'static str, future: TaskFuture) {
        self.spawned += 1;
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot { number: 0, host, task: None });
            u32::try_from(self.slots.len() - 1).expect("fewer than 2^32 tasks at a time")
        });
        let ready = Ready { slot, number: self.spawned };
        let listed =
            Arc::new(TaskWaker { ready, listed: AtomicBool::new(true), list: Arc::clone(&self.list) });
        let waker = Waker::from(Arc::clone(&listed));
        let task = Box::new(Task { ready, listed, waker, host, name, future });
        self.slots[slot as usize] = Slot { number: self.spawned, host, task: Some(task) };
        self.ready.push(ready);
    }

    /// Takes the next task to poll out of its slot; `None` if none is ready. Tasks of paused hosts are set aside.
    pub(crate) fn pick(&mut self, hosts: &mut [Host]) -> Option<Box<Task>> {
        self.list.move_to(&mut self.ready);
        loop {
            let ready = match self.ready.len() {
                0 => return None,
                1 => self.ready.pop()?,
                many => {
                    let chosen = self.schedule.below(many as u64);
                    self.ready.swap_remove(usize::try_from(chosen).unwrap_or(0))
                }
            };
            let slot = &mut self.slots[ready.slot as usize];
            if slot.number != ready.number {
                continue;
            }
            let host = &mut hosts[slot.host.index()];
            if host.paused || host.stalled_until.is_some() {
                host.parked.push(ready);
                continue;
            }
            if let Some(task) = slot.task.take() {
                task.listed.listed.store(false, Ordering::Relaxed);
                return Some(task);
            }
        }
    }

    /// Whether a task could be picked (tasks of paused hosts count until they are set aside).
    pub(crate) fn any_ready(&self) -> bool {
        !self.ready.is_empty() || self.list.length() > 0
    }

    /// Puts a polled task back. Gives it back to be dropped if it was killed meanwhile.
    pub(crate) fn put_back(&mut self, task: Box<Task>) -> Option<Box<Task>> {
        let slot = &mut self.slots[task.ready.slot as usize];
        if slot.number != task.ready.number {
            return Some(task);
        }
        slot.task = Some(task);
        None
    }

    /// Frees the slot of a task that ended.
    pub(crate) fn end(&mut self, task: &Task) {
        let slot = &mut self.slots[task.ready.slot as usize];
        if slot.number == task.ready.number {
            slot.number = 0;
            self.free.push(task.ready.slot);
        }
    }

    /// Makes tasks that were set aside ready again.
    pub(crate) fn resume(&mut self, parked: Vec<Ready>) {
        self.ready.extend(parked);
    }

    /// Removes every task of `host` (all tasks if `None`) in the order of their slots. The caller drops them with
    /// nothing borrowed.
    #[expect(
        clippy::vec_box,
        reason = "tasks live in boxes: a slot is small, and taking one out moves a pointer"
    )]
    pub(crate) fn kill(&mut self, host: Option<HostId>) -> Vec<Box<Task>> {
        let mut killed = Vec::new();
        for (index, slot) in self.slots.iter_mut().enumerate() {
            if slot.number != 0 && host.is_none_or(|host| host == slot.host) {
                slot.number = 0;
                self.free.push(u32::try_from(index).expect("slots are numbered in 32 bits"));
                killed.extend(slot.task.take());
            }
        }
        killed
    }

    /// How many tasks live.
    pub(crate) fn count(&self) -> usize {
        self.slots.iter().filter(|slot| slot.number != 0).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn woken_tasks_keep_their_order_however_many_they_are() {
        let list = WakeList::default();
        for count in [FEW + 2, 1, FEW, 0, FEW + 1] {
            let woken: Vec<Ready> =
                (0..).zip(7..).map(|(slot, number)| Ready { slot, number }).take(count).collect();
            woken.iter().for_each(|ready| list.push(*ready));
            let mut ready = Vec::new();
            list.move_to(&mut ready);
            assert_eq!((ready, list.length()), (woken, 0));
        }
    }
}
