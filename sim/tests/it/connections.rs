//! When a node's shell takes the requests of one connection, and when it sends their answers. A message takes a millisecond.

use std::cell::RefCell;
use std::rc::Rc;

use bytes::BytesMut;
use proptest::prelude::*;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tribunal_engine::driver::{Clock as _, Network as _, Node, Observer, Platform as _, ShutdownSignal};
use tribunal_engine::event::Event;
use tribunal_engine::id::{CorrelationId, Endpoint, TopicPartition};
use tribunal_engine::machine::{Effect, Effects, Input, Machine, RequestContext, Wakeup};
use tribunal_engine::message::{
    ApiKey, Listener, ProducePartition, ProduceRequest, ProduceResponse, Request,
};
use tribunal_engine::time::{Duration, Instant, Now};
use tribunal_engine::wire::{self, RequestHeader};
use tribunal_runtime::{HostSettings, Latency, RuntimeSettings, Simulation};

const VERSION: i16 = 9;

/// What the machine does with a request. It travels in the field `acks`.
const ALONE: i16 = 0;
const OVERLAPS: i16 = 1;
const THROTTLED: i16 = 2;
const CLOSES: i16 = 3;
const LARGE: i16 = 4;
/// Is answered at once, and the machine is full until its `timeout` is over.
const FILLS: i16 = 5;

/// Milliseconds since the first request could arrive, or its answer, and a correlation id.
type Seen = Vec<(u64, i32)>;

/// Answers each request when its `timeout` is over.
struct Slow {
    taken: Rc<RefCell<Seen>>,
    waiting: Vec<(Instant, RequestContext, i16)>,
    full_until: Option<Instant>,
}

impl Machine for Slow {
    fn step(&mut self, now: Now, input: Input, effects: &mut Effects) {
        self.full_until.take_if(|until| *until <= now.mono);
        if let Input::Request { context, request: Request::Produce(mut request) } = input {
            self.taken.borrow_mut().push((millis(now.mono) - 3, context.correlation.0));
            if request.acks == THROTTLED {
                let wait = Duration::from_millis(100);
                effects.push(Effect::Throttle { connection: context.connection, wait });
            }
            if request.acks == FILLS {
                self.full_until = Some(now.mono.after(std::mem::take(&mut request.timeout)));
            }
            self.waiting.push((now.mono.after(request.timeout), context, request.acks));
        }
        for (_, context, kind) in self.waiting.extract_if(.., |(due, ..)| *due <= now.mono) {
            match kind {
                CLOSES => effects.push(Effect::Close { connection: context.connection, reason: "asked for" }),
                ALONE => {
                    let without_id = RequestContext { correlation: CorrelationId(-1), ..context };
                    effects.respond(&without_id, ProduceResponse::new(Vec::new()).into());
                }
                _ => effects.respond(&context, ProduceResponse::new(Vec::new()).into()),
            }
        }
    }

    fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.waiting.iter().map(|(due, ..)| *due).chain(self.full_until).min().map(|at| (at, Wakeup::Parked))
    }

    fn is_full(&self) -> bool {
        self.full_until.is_some()
    }

    fn may_stop(&self) -> bool {
        false
    }

    fn may_overlap(&self) -> fn(&Request) -> bool {
        |request| matches!(request, Request::Produce(request) if request.acks != ALONE)
    }

    fn invariants(&self) {}
}

struct Nobody;

impl Observer<Slow> for Nobody {
    fn note(&self, _now: Now, _event: &Event) {}
    fn stepped(&self, _now: Now, _machine: &Slow) {}
}

fn millis(at: Instant) -> u64 {
    at.as_nanos() / 1_000_000
}

/// A client sends requests (id, kind, milliseconds of work) and then `tail`, all at once, closes its direction and reads to the end.
/// Gives when the machine took each request, and when the client had each answer.
fn exchange(requests: &[(i32, i16, u64)], tail: &[u8]) -> (Seen, Seen) {
    let mut sent = BytesMut::new();
    for &(id, kind, work) in requests {
        let header = RequestHeader {
            key: ApiKey::Produce,
            version: VERSION,
            correlation: CorrelationId(id),
            client_id: None,
        };
        let records = (kind == LARGE).then(|| vec![0; 300_000].into());
        let partitions = vec![ProducePartition { partition: TopicPartition::new("orders", 0), records }];
        let request = ProduceRequest::new(kind, Duration::from_millis(work), partitions);
        wire::encode_request(&header, &request.into(), &mut sent);
    }
    sent.extend_from_slice(tail);

    let mut settings = RuntimeSettings::default();
    settings.network.latency = Latency::Fixed(Duration::from_millis(1));
    let mut simulation = Simulation::new(1, settings);
    let [server, client] =
        ["server", "client"].map(|name| simulation.add_host(name, HostSettings::default()));
    let (taken, answered) = (Rc::default(), Rc::new(RefCell::new(None)));
    let machine = Slow { taken: Rc::clone(&taken), waiting: Vec::new(), full_until: None };
    let node = Node::new(
        simulation.platform(server),
        machine,
        Listener::Broker,
        String::new(),
        1 << 20,
        Rc::new(Nobody),
    );
    simulation.spawn(server, "node", async move {
        node.run(Endpoint::new("server", 9092), &ShutdownSignal::new()).await.expect("a free port");
    });
    let (platform, at_the_end) = (simulation.platform(client), Rc::clone(&answered));
    simulation.spawn(client, "client", async move {
        let mut stream =
            platform.network().connect(&Endpoint::new("server", 9092)).await.expect("it listens");
        stream.write_all(&sent).await.expect("the connection stands");
        stream.shutdown().await.expect("the connection stands");
        let (mut received, mut seen) = (BytesMut::new(), Seen::new());
        while let Ok(1..) = stream.read_buf(&mut received).await {
            while let Some(frame) = wire::split_frame(&mut received, 1000).expect("a frame") {
                let (id, _) = wire::decode_response(ApiKey::Produce, VERSION, frame).expect("an answer");
                seen.push((millis(platform.clock().now().mono) - 4, id.0));
            }
        }
        at_the_end.replace(Some(seen));
    });
    simulation.run_until(Instant::START.after(Duration::from_secs(60)));
    (taken.take(), answered.take().expect("the server closes the connection"))
}

#[test]
fn five_requests_overlap_and_are_answered_in_their_order() {
    let requests: Vec<_> =
        (1..).zip([20, 10, 30, 10, 10, 5]).map(|(id, work)| (id, OVERLAPS, work)).collect();
    let (taken, answered) = exchange(&requests, &[]);
    assert_eq!(taken, [(0, 1), (0, 2), (0, 3), (0, 4), (0, 5), (20, 6)]);
    assert_eq!(answered, [(20, 1), (20, 2), (30, 3), (30, 4), (30, 5), (30, 6)]);
}

#[test]
fn another_kind_of_request_a_large_one_and_an_id_that_is_in_use_are_served_alone() {
    for (id, kind) in [(2, ALONE), (2, LARGE), (1, OVERLAPS)] {
        let (taken, answered) = exchange(&[(1, OVERLAPS, 20), (id, kind, 10), (3, OVERLAPS, 5)], &[]);
        assert_eq!(taken, [(0, 1), (20, id), (30, 3)]);
        assert_eq!(answered, [(20, 1), (30, id), (35, 3)]);
    }
}

#[test]
fn a_client_over_its_quota_waits_and_is_then_served_one_by_one() {
    let requests: Vec<_> = (1..=7).map(|id| (id, if id == 2 { THROTTLED } else { OVERLAPS }, 10)).collect();
    let (taken, answered) = exchange(&requests, &[]);
    assert_eq!(taken[4..], [(0, 5), (110, 6), (120, 7)]);
    assert_eq!(answered[4..], [(10, 5), (120, 6), (130, 7)]);
}

#[test]
fn a_client_is_also_served_one_by_one_if_the_request_over_its_quota_was_served_alone() {
    let (taken, _) =
        exchange(&[(1, OVERLAPS, 10), (1, THROTTLED, 10), (2, OVERLAPS, 10), (3, OVERLAPS, 10)], &[]);
    assert_eq!(taken, [(0, 1), (10, 1), (120, 2), (130, 3)]);
}

#[test]
fn a_full_machine_gets_no_requests_and_its_answers_go_out() {
    // The first two have the same id, so the second is served alone.
    let (taken, answered) = exchange(&[(1, OVERLAPS, 10), (1, FILLS, 50), (2, OVERLAPS, 5)], &[]);
    assert_eq!(taken, [(0, 1), (10, 1), (60, 2)]);
    assert_eq!(answered, [(10, 1), (10, 1), (65, 2)]);
}

#[test]
fn a_client_whose_requests_overlap_is_stopped_by_a_full_machine_too() {
    let requests: Vec<_> =
        (1..=8).map(|id| if id == 2 { (id, FILLS, 50) } else { (id, OVERLAPS, 10) }).collect();
    let (taken, answered) = exchange(&requests, &[]);
    assert_eq!(taken[4..], [(0, 5), (10, 6), (50, 7), (50, 8)]);
    assert_eq!(answered[4..], [(10, 5), (20, 6), (60, 7), (60, 8)]);
}

#[test]
fn what_came_before_bad_bytes_is_answered() {
    let (too_long, unknown_api) = ([0x7f; 4], [0, 0, 0, 10, 0x7f, 0, 0, 0, 0, 0, 0, 9, 0, 0]);
    for tail in [&too_long[..], &unknown_api, &unknown_api[..6]] {
        assert_eq!(exchange(&[(1, OVERLAPS, 20), (2, OVERLAPS, 10)], tail).1, [(20, 1), (20, 2)]);
    }
}

#[test]
fn an_answer_that_is_ready_goes_out_before_the_machine_closes_the_connection() {
    let (_, answered) = exchange(&[(1, OVERLAPS, 10), (2, CLOSES, 10), (3, OVERLAPS, 5)], &[]);
    assert_eq!(answered, [(10, 1)]);
}

#[test]
fn the_machine_gets_nothing_more_of_a_connection_that_it_has_closed() {
    assert_eq!(exchange(&[(1, CLOSES, 0), (2, OVERLAPS, 0)], &[]), (vec![(0, 1)], vec![]));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn each_request_is_taken_and_answered_once_and_in_order(
        requests in prop::collection::vec(
            (0..12, prop_oneof![2 => Just(ALONE), 12 => Just(OVERLAPS), 1 => Just(THROTTLED), 1 => Just(FILLS)], 0..4_u64),
            0..30,
        ),
    ) {
        let (taken, answered) = exchange(&requests, &[]);
        prop_assert_eq!((taken.len(), answered.len()), (requests.len(), requests.len()));
        for (((id, kind, work), taken), answered) in requests.into_iter().zip(taken).zip(answered) {
            prop_assert_eq!((taken.1, answered.1), (id, id));
            prop_assert!(kind == FILLS || answered.0 >= taken.0 + work, "the answer is that of another request");
        }
    }
}
