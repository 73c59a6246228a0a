//! The network between nodes and clients: partitions, slow links, and the relays that connections between nodes pass.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::select;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tribunal_engine::id::NodeId;

use crate::held::Hits;
use crate::stage::{Shared, TICK};
use crate::{Hold, Stage, sleep};

const CHUNK_BYTES: usize = 256 << 10;

/// One end of a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Party {
    /// A broker, and its controller if it has one.
    Node(NodeId),
    /// Whoever uses the ports with this index.
    Client(usize),
}

pub(crate) struct LinkRule {
    from: Vec<Party>,
    to: Vec<Party>,
    is_one_way: bool,
    /// `None` holds everything.
    latency: Option<Box<dyn Fn() -> Duration>>,
    affected: Rc<Cell<u64>>,
}

impl LinkRule {
    fn is_between(&self, from: Party, to: Party) -> bool {
        let has = |from, to| self.from.contains(&from) && self.to.contains(&to);
        from != to && (has(from, to) || !self.is_one_way && has(to, from))
    }
}

impl Stage {
    /// Holds what one side sends to the other, and unless it `is_one_way`, also what comes back.
    pub fn partition(&self, from: Vec<Party>, to: Vec<Party>, is_one_way: bool) -> Hold {
        self.disturb(LinkRule { from, to, is_one_way, latency: None, affected: Rc::default() })
    }

    /// Delays every message between the sides.
    pub fn slow_link(
        &self,
        from: Vec<Party>,
        to: Vec<Party>,
        latency: impl Fn() -> Duration + 'static,
    ) -> Hold {
        self.disturb(LinkRule {
            from,
            to,
            is_one_way: false,
            latency: Some(Box::new(latency)),
            affected: Rc::default(),
        })
    }

    /// Holds the connections of other nodes to a node's broker, so that it leads on and is not replicated. What is held when the node
    /// ends never arrives.
    pub fn cut_followers(&self, node: NodeId) -> Hold {
        self.0.cut_off.add(node)
    }

    fn disturb(&self, rule: LinkRule) -> Hold {
        let (rule, shared) = (Rc::new(rule), Rc::clone(&self.0));
        shared.links.borrow_mut().push(Rc::clone(&rule));
        Hold::new(Rc::clone(&rule.affected), move || {
            shared.links.borrow_mut().retain(|other| !Rc::ptr_eq(other, &rule));
        })
    }
}

impl Shared {
    /// Waits as long as a message takes.
    pub(crate) async fn travel(&self, from: Party, to: Party) {
        let mut latency = Duration::ZERO;
        for rule in self.links.borrow().iter().filter(|rule| rule.is_between(from, to)) {
            rule.affected.update(|count| count + 1);
            latency += rule.latency.as_ref().map_or(Duration::ZERO, |latency| latency());
        }
        if !latency.is_zero() {
            sleep(latency).await;
        }
        while self.links.borrow().iter().any(|rule| rule.latency.is_none() && rule.is_between(from, to)) {
            sleep(TICK).await;
        }
    }

    /// Carries a connection from one node to a port of another.
    pub(crate) async fn relay(&self, mut near: tokio::net::TcpStream, from: NodeId, to: NodeId, port: u16) {
        let (one, other) = (Party::Node(from), Party::Node(to));
        self.travel(one, other).await;
        let Some(mut far) = self.connect(to, port).await else { return };
        let (near, far, start, hits) = (near.split(), far.split(), self.starts(to), Hits::default());
        let is_to_broker = from != to && self.broker_ports.get(&to) == Some(&port);
        // Whether the bytes arrive.
        let pass = async |sender, receiver| {
            self.travel(sender, receiver).await;
            while is_to_broker && self.starts(to) == start && self.cut_off.hits(&to, &hits) {
                sleep(TICK).await;
            }
            !is_to_broker || self.starts(to) == start
        };
        select(
            pin!(carry(near.0, far.1, || pass(one, other))),
            pin!(carry(far.0, near.1, || pass(other, one))),
        )
        .await;
    }
}

async fn carry<F: Future<Output = bool>>(
    mut source: ReadHalf<'_>,
    mut sink: WriteHalf<'_>,
    pass: impl Fn() -> F,
) {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    loop {
        chunk.clear();
        let read = source.read_buf(&mut chunk).await;
        if !pass().await || !matches!(read, Ok(1..)) || sink.write_all(&chunk).await.is_err() {
            return;
        }
    }
}
