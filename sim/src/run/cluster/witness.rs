//! Hears what one machine says and hands it to the recorder.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tribunal_engine::broker::Broker;
use tribunal_engine::controller::Controller;
use tribunal_engine::driver::{Interceptor, Observer};
use tribunal_engine::event::Event;
use tribunal_engine::id::{NodeId, TopicPartition};
use tribunal_engine::machine::{Effect, Input};
use tribunal_engine::metrics::Snapshot;
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Now;
use tribunal_runtime::{HostId, SimHandle};

use super::requests::AtBroker;
use super::tap::Tap;
use super::{Recorder, Sampler};
use crate::evidence::view::{ClusterEvent, ClusterEventKind};

/// The observer of one machine.
pub(super) struct Witness {
    recorder: Rc<Recorder>,
    handle: SimHandle,
    host: HostId,
    node: NodeId,
    /// End of the metadata that some controller has known to be committed, of all witnesses.
    told: Rc<Cell<Offset>>,
    /// This controller tells of records that another has told of before.
    repeats: Cell<bool>,
    /// This broker has been seen to serve.
    serves: Cell<bool>,
    /// The logs that this broker has taken into use in the present step.
    recovered: RefCell<Vec<TopicPartition>>,
    /// Ends the process.
    halt: Rc<dyn Fn()>,
    /// There if the scenario has faults by request.
    interceptor: Option<Rc<AtBroker>>,
    sampler: Option<Rc<Sampler>>,
    /// There if the run keeps a journal.
    tap: Option<RefCell<Tap>>,
    /// When the metrics of the broker and of the controller are read next.
    next_samples: [Cell<u64>; 2],
}

impl Witness {
    pub(super) fn new(
        recorder: Rc<Recorder>,
        handle: SimHandle,
        host: HostId,
        node: NodeId,
        told: Rc<Cell<Offset>>,
        halt: Rc<dyn Fn()>,
    ) -> Witness {
        Witness {
            recorder,
            handle,
            host,
            node,
            told,
            repeats: Cell::new(false),
            serves: Cell::new(false),
            recovered: RefCell::default(),
            halt,
            interceptor: None,
            sampler: None,
            tap: None,
            next_samples: Default::default(),
        }
    }

    pub(super) fn with(
        self,
        interceptor: Option<Rc<AtBroker>>,
        sampler: Rc<Sampler>,
        tap: Option<Tap>,
    ) -> Witness {
        Witness { interceptor, sampler: Some(sampler), tap: tap.map(RefCell::new), ..self }
    }

    fn tap(&self, see: impl FnOnce(&mut Tap)) {
        if let Some(tap) = &self.tap {
            see(&mut tap.borrow_mut());
        }
    }

    /// The sampler and the number of the sample, if one is due.
    fn sample_due(&self, next: &Cell<u64>) -> Option<(&Sampler, usize)> {
        let sampler = self.sampler.as_deref()?;
        Some((sampler, sampler.due(self.handle.now(), next)?))
    }

    fn hear(&self, event: &Event) {
        self.handle.note_fact(self.host, event);
        if self.is_repeated(event) {
            return;
        }
        let cluster_event = ClusterEvent {
            at: self.handle.now(),
            node: Some(self.node),
            what: ClusterEventKind::Event(event.clone()),
        };
        if self.recorder.take(&cluster_event) {
            self.handle.request_attention();
        }
        // No other task runs before the process ends: what it wanted to send stays with it.
        if matches!(event, Event::StorageFailed { .. }) {
            (self.halt)();
        }
    }

    /// A new leader of the quorum tells of every record when it learns that it is committed, the last ones of the
    /// leader before among them: what happened once must not be counted twice. A batch is told of before its
    /// records are; a controller that only follows tells of batches alone, and never before a leader did.
    fn is_repeated(&self, event: &Event) -> bool {
        match event {
            Event::MetadataCommitted { batch } => {
                self.repeats.set(batch.base < self.told.get());
                self.told.set(self.told.get().max(batch.last.next()));
                false
            }
            event => event.tells_of_metadata() && self.repeats.get(),
        }
    }
}

impl Observer<Broker> for Witness {
    fn note(&self, _now: Now, event: &Event) {
        if let Event::Recovered { partition, .. } = event {
            self.recovered.borrow_mut().push(partition.clone());
        }
        self.hear(event);
    }

    fn sees_steps(&self) -> bool {
        self.tap.is_some()
    }

    fn takes(&self, input: &Input, broker: &Broker) {
        self.tap(|tap| tap.broker_takes(input, broker));
    }

    fn performs(&self, effect: &Effect, broker: &Broker) {
        self.tap(|tap| tap.broker_performs(effect, broker));
    }

    fn interceptor(&self) -> Option<Rc<dyn Interceptor>> {
        self.interceptor.clone().map(|interceptor| interceptor as Rc<dyn Interceptor>)
    }

    fn stepped(&self, now: Now, broker: &Broker) {
        if let Some((sampler, index)) = self.sample_due(&self.next_samples[0]) {
            sampler.take_broker(self.node, index, &broker.metrics(now.mono));
            sampler.publish(|| broker.snapshot(now.mono));
        }
        if let Some(interceptor) = &self.interceptor {
            let (mut ids, topics) = (interceptor.faults.topic_ids.borrow_mut(), broker.image().topics());
            if ids.len() < topics.len() {
                ids.extend(topics.iter().map(|(name, topic)| (name.to_string(), topic.id)));
            }
        }
        while let Some(log) = self.recovered.borrow_mut().pop() {
            if let Some(replica) = broker.replicas().get(&log) {
                self.recorder.take_start(self.handle.now(), &log, self.node, replica.log().start_offset());
            }
        }
        self.tap(|tap| tap.broker_stepped(broker));
        if self.serves.get() || !broker.serves() {
            return;
        }
        self.serves.set(true);
        // A broker cannot tell of a replica that was moved away while it was down, if the files are gone, too.
        let view = self.recorder.view();
        let had = view.partitions.iter().filter(|(_, state)| state.replicas.contains_key(&self.node));
        let is_elsewhere =
            |name| broker.image().partition(name).is_some_and(|now| !now.replicas.contains(&self.node));
        let gone: Vec<_> =
            had.filter(|(name, _)| is_elsewhere(*name)).map(|(name, _)| name.clone()).collect();
        drop(view);
        for partition in gone {
            self.hear(&Event::ReplicaRemoved { partition, end: Offset::ZERO });
        }
    }
}

impl Observer<Controller> for Witness {
    fn note(&self, _now: Now, event: &Event) {
        self.hear(event);
    }

    fn sees_steps(&self) -> bool {
        self.tap.is_some()
    }

    fn takes(&self, input: &Input, _controller: &Controller) {
        self.tap(|tap| tap.controller_takes(input));
    }

    fn performs(&self, effect: &Effect, controller: &Controller) {
        self.tap(|tap| tap.controller_performs(effect, controller));
    }

    fn stepped(&self, _now: Now, controller: &Controller) {
        self.tap(|tap| tap.controller_stepped(controller));
        if let Some((sampler, index)) = self.sample_due(&self.next_samples[1]) {
            sampler.take_controller(self.node, index, controller.metrics());
            sampler.publish(|| Snapshot::Controller { node: self.node, metrics: controller.metrics() });
        }
    }
}
