//! A platform whose tasks can be paused, as by SIGSTOP: its connections stay open, and it sends no heartbeats.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, Waker};

use tribunal_engine::driver::{Platform, Spawner};

/// The platform of one client. It is its own spawner.
#[derive(Clone)]
pub(crate) struct Pausable<P> {
    inner: P,
    /// While it is paused, the tasks that were woken.
    woken: Rc<RefCell<Option<Vec<Waker>>>>,
}

impl<P> Pausable<P> {
    pub(crate) fn new(inner: P) -> Pausable<P> {
        Pausable { inner, woken: Rc::default() }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.woken.borrow().is_some()
    }

    pub(super) fn set_paused(&self, is_paused: bool) {
        self.woken.replace(is_paused.then(Vec::new)).into_iter().flatten().for_each(Waker::wake);
    }
}

impl<P: Platform> Platform for Pausable<P> {
    type Network = P::Network;
    type Disk = P::Disk;
    type Clock = P::Clock;
    type Spawner = Self;

    fn network(&self) -> &P::Network {
        self.inner.network()
    }

    fn disk(&self) -> &P::Disk {
        self.inner.disk()
    }

    fn clock(&self) -> &P::Clock {
        self.inner.clock()
    }

    fn spawner(&self) -> &Self {
        self
    }
}

impl<P: Platform> Spawner for Pausable<P> {
    fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + 'static) {
        let woken = self.woken.clone();
        self.inner.spawner().spawn(name, async move {
            let mut task = pin!(task);
            poll_fn(|context| {
                if let Some(woken) = &mut *woken.borrow_mut() {
                    woken.push(context.waker().clone());
                    return Poll::Pending;
                }
                task.as_mut().poll(context)
            })
            .await;
        });
    }

    fn take_turns(&self) -> impl Future<Output = ()> {
        self.inner.spawner().take_turns()
    }

    fn give_way(&self) -> impl Future<Output = ()> {
        self.inner.spawner().give_way()
    }
}
