//! Writes the [journal](crate::evidence::journal): looks at the inputs and effects of brokers and controllers, and at their disks.
//! It draws no conclusion, and changes nothing.

mod broker;
mod controller;
mod disks;
mod refusals;
mod states;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_engine::broker::Broker;
use tribunal_engine::controller::Controller;
use tribunal_engine::id::{ConnectionId, CorrelationId, NodeId, PartitionIndex, TopicId, TopicPartition};
use tribunal_engine::machine::{Effect, Input, RequestContext};
use tribunal_engine::metadata::MetadataImage;
use tribunal_runtime::{HostId, SimHandle};
use tribunal_scenario::Plan;
use tribunal_scenario::plan::Recording;

use super::Recorder;
use crate::evidence::journal::{Action, Step};

/// What the taps of one site share.
pub(super) struct Taps {
    plan: Plan,
    recorder: Rc<Recorder>,
    handle: SimHandle,
    disks: RefCell<disks::Disks>,
    live: RefCell<states::Live>,
    /// The client ids of the consumers without a group.
    consumers: BTreeSet<String>,
}

impl Taps {
    /// `None` if the plan needs no journal.
    pub(super) fn new(
        plan: &Plan,
        recorder: &Rc<Recorder>,
        handle: SimHandle,
        hosts: &BTreeMap<NodeId, HostId>,
    ) -> Option<Taps> {
        let alone = plan.clients().filter(|client| client.consumer().is_some() && !client.has_members());
        let alone = alone.filter(|client| matches!(client, tribunal_scenario::plan::Client::Consumer(_)));
        (plan.recording != Recording::default()).then(|| Taps {
            plan: plan.clone(),
            recorder: Rc::clone(recorder),
            disks: RefCell::new(disks::Disks::new(handle.clone(), hosts.clone())),
            handle,
            live: RefCell::default(),
            consumers: alone.flat_map(|client| client.hosts()).collect(),
        })
    }
}

/// What is noted of the requests that have no response yet.
struct Open<T>(BTreeMap<(ConnectionId, CorrelationId), T>);

impl<T> Default for Open<T> {
    fn default() -> Self {
        Open(BTreeMap::new())
    }
}

impl<T> Open<T> {
    fn add(&mut self, context: &RequestContext, note: T) {
        self.0.insert((context.connection, context.correlation), note);
    }

    fn take(&mut self, context: &RequestContext) -> Option<T> {
        self.0.remove(&(context.connection, context.correlation))
    }
}

/// Adds the steps of one node.
struct Pen {
    site: Rc<Taps>,
    node: NodeId,
}

impl Pen {
    fn write(&self, log: Option<TopicPartition>, action: Action) {
        let step = Step { at: self.site.handle.now(), node: self.node, log, action };
        self.site.recorder.write(|journal| journal.steps.push(step));
    }
}

fn named(image: &MetadataImage, topic: TopicId, partition: PartitionIndex) -> Option<TopicPartition> {
    Some(TopicPartition { topic: image.topic_name(topic)?.clone(), partition })
}

/// The tap of one process.
pub(super) struct Tap {
    pen: Pen,
    recording: Recording,
    refusals: refusals::Refusals,
    broker: broker::Messages,
    controller: controller::Messages,
    states: states::States,
}

impl Tap {
    pub(super) fn new(site: Rc<Taps>, node: NodeId) -> Tap {
        Tap {
            recording: site.plan.recording,
            pen: Pen { site, node },
            refusals: refusals::Refusals::default(),
            broker: broker::Messages::default(),
            controller: controller::Messages::default(),
            states: states::States::default(),
        }
    }

    pub(super) fn broker_takes(&mut self, input: &Input, broker: &Broker) {
        let Input::Request { context, request } = input else { return };
        if self.recording.refusals {
            self.refusals.take(&self.pen, context, request);
        }
        if self.recording.actions {
            self.broker.take(&self.pen, context, request, broker);
        }
    }

    pub(super) fn broker_performs(&mut self, effect: &Effect, broker: &Broker) {
        if let Effect::Respond { context, response } = effect
            && self.recording.refusals
        {
            self.refusals.respond(&self.pen, context, response.as_ref(), broker.image());
        }
        if self.recording.actions {
            self.broker.perform(&self.pen, effect, broker);
            self.states.perform(effect);
        }
    }

    pub(super) fn broker_stepped(&mut self, broker: &Broker) {
        if self.recording.actions {
            self.broker.end_step();
            self.states.read_broker(&self.pen, broker);
        }
    }

    pub(super) fn controller_takes(&mut self, input: &Input) {
        if let Input::Request { context, request } = input
            && self.recording.actions
        {
            self.controller.take(context, request);
        }
    }

    pub(super) fn controller_performs(&mut self, effect: &Effect, controller: &Controller) {
        if self.recording.actions {
            self.controller.perform(&self.pen, effect, controller);
        }
    }

    pub(super) fn controller_stepped(&mut self, controller: &Controller) {
        if self.recording.actions {
            self.states.read_controller(&self.pen, controller);
        }
    }
}
