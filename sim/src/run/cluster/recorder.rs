//! Takes every happening, hands it to the view, the ledger and the checkers, and keeps them.

use std::cell::{Cell, Ref, RefCell};

use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Alteration;

use crate::checker::Checker;
use crate::evidence::damage::Damage;
use crate::evidence::fault::Hits;
use crate::evidence::journal::{Action, Journal, Step};
use crate::evidence::view::{
    BitFlip, ClusterEvent, ClusterEventKind, ClusterView, is_internal, partition_of,
};
use crate::ledger::Listener;

/// The record of a run. Shared by everybody who has something to say.
pub struct Recorder {
    view: RefCell<ClusterView>,
    checkers: RefCell<Vec<Box<dyn Checker>>>,
    /// There from when the cluster is made.
    listener: RefCell<Option<Listener>>,
    watched: Cell<bool>,
    keeps_steps: Cell<bool>,
}

impl Recorder {
    /// An empty record; `checkers` see everything from now on.
    #[must_use]
    pub fn new(view: ClusterView, checkers: Vec<Box<dyn Checker>>) -> Recorder {
        Recorder {
            view: RefCell::new(view),
            checkers: RefCell::new(checkers),
            listener: RefCell::new(None),
            watched: Cell::new(false),
            keeps_steps: Cell::new(false),
        }
    }

    /// Begins the ledger of a run of this plan.
    pub(super) fn listen(&self, plan: &Plan) {
        self.listener.replace(Some(Listener::new(plan)));
        self.keeps_steps.set(plan.recording.actions);
    }

    /// Adds to the journal.
    pub(super) fn write(&self, write: impl FnOnce(&mut Journal)) {
        write(&mut self.view.borrow_mut().journal);
    }

    /// Adds a step to the journal, if it has steps.
    fn note(&self, step: impl FnOnce() -> Option<Step>) {
        if self.keeps_steps.get() {
            self.write(|journal| journal.steps.extend(step()));
        }
    }

    fn tell(&self, tell: impl FnOnce(&mut Listener)) {
        self.listener.borrow_mut().as_mut().map(tell);
    }

    /// Notes what a fault did to the files of a disk.
    pub(super) fn take_damage(&self, all: &[Damage]) {
        self.tell(|listener| listener.take_damage(all));
        self.note(|| {
            let Damage { at, node, .. } = *all.first()?;
            Some(Step { at, node, log: None, action: Action::Damaged(all.to_vec()) })
        });
    }

    /// Takes out what has written the ledger so far.
    pub(in crate::run) fn take_listener(&self) -> Option<Listener> {
        self.listener.take()
    }

    /// Somebody waits for a state: [`Recorder::take`] says when one may have been reached.
    pub fn watch(&self, watched: bool) {
        self.watched.set(watched);
    }

    /// Takes a happening; true if a state somebody waits for may have been reached.
    pub fn take(&self, cluster_event: &ClusterEvent) -> bool {
        let decisive = self.watched.get() && changes_state(&cluster_event.what);
        self.note(|| {
            let ClusterEvent { at, node, what } = cluster_event;
            let log = if let ClusterEventKind::Event(event) = what { partition_of(event) } else { None };
            Some(Step { at: *at, node: (*node)?, log: log.cloned(), action: Action::Happened(what.clone()) })
        });
        let mut view = self.view.borrow_mut();
        view.take(cluster_event);
        self.tell(|listener| listener.hear(cluster_event));
        if matches!(&cluster_event.what, ClusterEventKind::Event(event) if is_internal(event)) {
            // Checkers judge the topics of the scenario.
            return decisive;
        }
        for checker in self.checkers.borrow_mut().iter_mut() {
            checker.on_happening(&view, cluster_event);
        }
        decisive
    }

    /// Notes where a bit has rotted.
    pub(super) fn take_rot(&self, rot: BitFlip) {
        self.view.borrow_mut().rot.push(rot);
    }

    /// Notes where a log begins that was just read back.
    pub(super) fn take_start(&self, at: Instant, log: &TopicPartition, broker: NodeId, start: Offset) {
        self.view.borrow_mut().take_start(at, log, broker, start);
        self.tell(|listener| listener.take_start(at, log, broker, start));
        self.note(|| Some(Step { at, node: broker, log: Some(log.clone()), action: Action::Starts(start) }));
    }

    /// Notes that settings change, and the weakest ones so far.
    pub(super) fn take_alteration(&self, at: Instant, weakened: &Plan, alteration: &Alteration) {
        self.view.borrow_mut().take_alteration(weakened, alteration);
        self.tell(|listener| listener.take_settings(weakened));
        let action = || Action::Altered(weakened.clone().into());
        self.note(|| Some(Step { at, node: NodeId::NONE, log: None, action: action() }));
    }

    /// Notes whom a fault hit.
    pub(super) fn take_hits(&self, note: impl FnOnce(&mut Hits)) {
        note(&mut self.view.borrow_mut().hits);
    }

    /// What the happenings add up to.
    #[must_use]
    pub fn view(&self) -> Ref<'_, ClusterView> {
        self.view.borrow()
    }

    /// Takes the view and the checkers out; the record is empty then.
    #[must_use]
    pub fn finish(&self) -> (ClusterView, Vec<Box<dyn Checker>>) {
        (self.view.take(), self.checkers.take())
    }
}

fn changes_state(what: &ClusterEventKind) -> bool {
    match what {
        ClusterEventKind::Event(event) => matches!(
            event,
            Event::Appended { .. }
                | Event::Acknowledged { .. }
                | Event::IsrChanged { .. }
                | Event::LeaderElected { .. }
                | Event::BecameLeader { .. }
                | Event::Truncated { .. }
                | Event::QuorumRoleChanged { .. }
        ),
        _ => false,
    }
}
