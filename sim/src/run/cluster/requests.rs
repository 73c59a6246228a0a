//! Faults by request: the interceptor that all brokers of a run share.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::select;
use tribunal_engine::driver::{Clock as _, Interception, Interceptor, Until, refuse, watch};
use tribunal_engine::id::{NodeId, TopicId};
use tribunal_engine::machine::RequestContext;
use tribunal_engine::message::{ApiKey, Request};
use tribunal_engine::rng::Rng;
use tribunal_runtime::SimClock;
use tribunal_scenario::request_fault::{Api, RequestFault, RequestFaultKind};

/// A fault by request while it lasts.
pub(crate) struct ActiveRequestFault {
    plan: RequestFault,
    brokers: Vec<NodeId>,
    /// The client ids that it affects, for each of its APIs.
    clients: BTreeMap<ApiKey, BTreeSet<String>>,
    rng: RefCell<Rng>,
    affected: Cell<u64>,
    /// Each request that is held has a receiver. The value becomes true when the fault ends.
    is_over: watch::Sender<bool>,
}

impl ActiveRequestFault {
    pub(super) fn new(
        plan: &RequestFault,
        brokers: Vec<NodeId>,
        clients: BTreeMap<ApiKey, BTreeSet<String>>,
        rng: Rng,
    ) -> Self {
        let (rng, is_over) = (RefCell::new(rng), watch::Sender::new(false));
        ActiveRequestFault { plan: plan.clone(), brokers, clients, rng, affected: Cell::new(0), is_over }
    }

    /// Whether it ends after a number of requests.
    #[must_use]
    pub(crate) fn is_limited(&self) -> bool {
        self.plan.requests.is_some()
    }

    fn is_used_up(&self) -> bool {
        self.plan.requests.is_some_and(|most| self.affected.get() >= most.into())
    }

    /// Whether it has had all its requests, and holds none of them any more.
    #[must_use]
    pub(crate) fn is_done(&self) -> bool {
        self.is_used_up() && self.is_over.receiver_count() == 0
    }

    fn takes(&self, broker: NodeId, context: &RequestContext, request: &Request) -> bool {
        let clients = self.clients.get(&request.key()).zip(context.client_id.as_deref());
        let has_no_response = matches!(request, Request::Produce(produce) if produce.acks == 0);
        clients.is_some_and(|(clients, id)| clients.contains(id))
            && self.brokers.contains(&broker)
            && !(has_no_response && self.plan.kind == RequestFaultKind::DropResponse)
            && !self.is_used_up()
            && self.rng.borrow_mut().chance(self.plan.share)
    }

    fn until_it_ends(&self) -> Until {
        let mut is_over = self.is_over.subscribe();
        Box::pin(async move { is_over.wait_for(|is_over| *is_over).await })
    }
}

/// The faults by request that are active.
#[derive(Default)]
pub(super) struct RequestFaults {
    active: RefCell<Vec<Rc<ActiveRequestFault>>>,
    /// Requests may name a topic by its id.
    pub(super) topic_ids: RefCell<BTreeMap<String, TopicId>>,
}

impl RequestFaults {
    pub(super) fn begin(&self, fault: ActiveRequestFault) -> Rc<ActiveRequestFault> {
        let fault = Rc::new(fault);
        self.active.borrow_mut().push(Rc::clone(&fault));
        fault
    }

    /// Lets go of what the fault holds. Answers how many requests it affected.
    pub(super) fn end(&self, fault: &Rc<ActiveRequestFault>) -> u64 {
        self.active.borrow_mut().retain(|other| !Rc::ptr_eq(other, fault));
        fault.is_over.send_replace(true);
        fault.affected.get()
    }
}

/// The interceptor of one broker.
pub(super) struct AtBroker {
    pub(super) faults: Rc<RequestFaults>,
    pub(super) broker: NodeId,
    pub(super) clock: SimClock,
}

impl Interceptor for AtBroker {
    fn intercept(&self, context: &RequestContext, request: &Request) -> Option<Interception> {
        let active = self.faults.active.borrow();
        let fault = active.iter().find(|fault| fault.takes(self.broker, context, request))?;
        fault.affected.update(|count| count + 1);
        Some(match fault.plan.kind {
            RequestFaultKind::Refuse(error) => {
                let error = error.or_else(|| Api::of(request.key())?.errors.first().copied())?;
                let topic =
                    fault.plan.topic.as_ref().map(|name| {
                        (name.clone(), self.faults.topic_ids.borrow().get(name.as_str()).copied())
                    });
                refuse(request, error, topic)
            }
            RequestFaultKind::Delay(by) => {
                let (sleep, ends) =
                    (self.clock.sleep(by.at(fault.rng.borrow_mut().unit())), fault.until_it_ends());
                Interception::Delay(Box::pin(async move { drop(select(pin!(sleep), ends).await) }))
            }
            RequestFaultKind::DropResponse => Interception::DropResponse(fault.until_it_ends()),
        })
    }
}
