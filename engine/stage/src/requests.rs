//! Faults by request.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{NodeId, TopicName};
use tribunal_engine::message::{ApiKey, Request};
use tribunal_engine::rng::Rng;

use crate::stage::Shared;
use crate::{Hold, Stage};

/// What happens to a request.
pub enum Treatment {
    /// It has no effect, and gets the error of its API.
    Refuse(Vec<(ApiKey, ErrorCode)>),
    /// It is handled so much later.
    Delay(Box<dyn Fn() -> Duration>),
    /// It is handled, and gets no response.
    DropResponse,
}

/// Which requests a fault affects, and how.
pub struct RequestRule {
    /// What happens to them.
    pub treatment: Treatment,
    /// Their APIs.
    pub apis: Vec<ApiKey>,
    /// The brokers that get them.
    pub brokers: Vec<NodeId>,
    /// The indexes of the ports on which they come.
    pub clients: Vec<usize>,
    /// They name one of these; `None` for any request.
    pub topics: Option<Vec<TopicName>>,
    /// The share of them that is affected.
    pub share: f64,
    /// At most so many are.
    pub most: Option<u64>,
    /// Draws the share.
    pub rng: RefCell<Rng>,
}

pub(crate) struct ActiveRule {
    pub(crate) rule: RequestRule,
    pub(crate) is_over: Cell<bool>,
    affected: Rc<Cell<u64>>,
}

impl Stage {
    /// Treats the requests of clients by a rule. An earlier rule goes first.
    pub fn intercept(&self, rule: RequestRule) -> Hold {
        let (active, shared) = (
            Rc::new(ActiveRule { rule, is_over: Cell::new(false), affected: Rc::default() }),
            Rc::clone(&self.0),
        );
        shared.rules.borrow_mut().push(Rc::clone(&active));
        Hold::new(Rc::clone(&active.affected), move || {
            active.is_over.set(true);
            shared.rules.borrow_mut().retain(|other| !Rc::ptr_eq(other, &active));
        })
    }
}

impl Shared {
    /// The rule that takes a request about `topics`, with the first of them that it names.
    pub(crate) fn rule_for(
        &self,
        client: usize,
        broker: NodeId,
        request: &Request,
        topics: &[TopicName],
    ) -> Option<(Rc<ActiveRule>, Option<TopicName>)> {
        let has_no_response = matches!(request, Request::Produce(produce) if produce.acks == 0);
        self.rules.borrow().iter().find_map(|active| {
            let rule = &active.rule;
            let topic = match &rule.topics {
                Some(wanted) => Some(topics.iter().find(|topic| wanted.contains(topic))?.clone()),
                None => None,
            };
            let takes = rule.apis.contains(&request.key())
                && rule.clients.contains(&client)
                && rule.brokers.contains(&broker)
                && !(has_no_response && matches!(rule.treatment, Treatment::DropResponse))
                && rule.most.is_none_or(|most| active.affected.get() < most)
                && rule.rng.borrow_mut().chance(rule.share);
            takes.then(|| {
                active.affected.update(|count| count + 1);
                (Rc::clone(active), topic)
            })
        })
    }
}
