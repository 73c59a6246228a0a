//! Threads for work that keeps a processor busy: one for each core, for all nodes of the program together.
//!
//! They are not those that wait for the disk. There are dozens of those, and a sync must not queue behind this work.

use std::num::NonZero;
use std::sync::LazyLock;

use tokio::runtime::{Builder, Runtime};

/// As many as Kafka has `num.io.threads`. Each may hold a batch that it has unpacked.
const THREADS_MAX: usize = 8;

/// Nothing runs in it: it only starts threads when there is work, and ends them when there has been none for a while.
static POOL: LazyLock<Runtime> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let pool = Builder::new_current_thread()
        .max_blocking_threads(cores.min(THREADS_MAX))
        .thread_name("compute")
        .build();
    pool.expect("a runtime without sockets and timers needs nothing from the system")
});

/// What `work` gives. If it panics, so does this.
pub(super) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    POOL.spawn_blocking(work).await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::panic::AssertUnwindSafe;
    use std::rc::Rc;
    use std::sync::{Arc, Barrier};

    use bytes::BytesMut;
    use futures_util::FutureExt as _;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpStream;

    use super::*;
    use crate::driver::real::disk::test_folder;
    use crate::driver::real::{FileDisk, LocalSpawner, RealClock, RealPlatform, TcpNetwork, listen};
    use crate::driver::{Clock as _, Node, Observer, ShutdownSignal};
    use crate::event::Event;
    use crate::id::{CorrelationId, Endpoint, NodeId};
    use crate::machine::{Effects, Input, Machine, Preparation, Prepared, RequestContext, Wakeup};
    use crate::message::{ApiKey, FetchRequest, Listener, Request};
    use crate::time::{Duration, Instant, Now};
    use crate::wire::{RequestHeader, encode_request};

    /// The request of another connection.
    const OTHER: i32 = 9;

    /// Prepares requests with an even number. That of the first ends only with the step of [`OTHER`].
    struct Preparer {
        arrived: Rc<Cell<usize>>,
        meeting: Arc<Barrier>,
        prepared: Option<i32>,
        has_stopped: bool,
        /// Each request, with what was prepared for its step.
        steps: Vec<(i32, Option<i32>)>,
    }

    impl Machine for Preparer {
        fn step(&mut self, _now: Now, input: Input, _effects: &mut Effects) {
            self.has_stopped |= matches!(input, Input::Shutdown { .. });
            let Input::Request { context, .. } = input else { return };
            self.steps.push((context.correlation.0, self.prepared.take()));
            if context.correlation.0 == OTHER {
                self.meeting.wait();
            }
        }

        fn preparation(&self, _: Now, context: &RequestContext, _: &Request) -> Option<Preparation<Self>> {
            self.arrived.update(|arrived| arrived + 1);
            let (number, meeting) = (context.correlation.0, self.meeting.clone());
            let work = move || -> Prepared<Self> {
                if number == 0 {
                    meeting.wait();
                }
                Box::new(move |machine: &mut Self| machine.prepared = Some(number))
            };
            // The short one gets a thread because the long one is under way.
            let takes = if number == 0 { Duration::from_secs(1) } else { Duration::ZERO };
            (number % 2 == 0).then(|| Preparation { takes, work: Box::new(work) })
        }

        fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
            None
        }

        fn may_stop(&self) -> bool {
            self.has_stopped
        }

        fn may_overlap(&self) -> fn(&Request) -> bool {
            |_| true
        }

        fn invariants(&self) {}
    }

    impl Observer<Preparer> for () {
        fn note(&self, _now: Now, _event: &Event) {}
        fn stepped(&self, _now: Now, _machine: &Preparer) {}
    }

    #[test]
    fn a_preparation_holds_up_only_the_later_requests_of_its_own_connection_and_a_stop() {
        let listener = listen(&Endpoint::new("127.0.0.1", 0)).expect("a port");
        let address = listener.local_addr().expect("an address");
        let (endpoint, arrived) = (Endpoint::new("127.0.0.1", address.port()), Rc::new(Cell::new(0)));
        let send = async |numbers: &[i32]| {
            let (mut stream, mut requests) =
                (TcpStream::connect(address).await.expect("connected"), BytesMut::new());
            for correlation in numbers.iter().copied().map(CorrelationId) {
                let header = RequestHeader { key: ApiKey::Fetch, version: 16, correlation, client_id: None };
                encode_request(&header, &FetchRequest::new(NodeId::NONE, Vec::new()).into(), &mut requests);
            }
            stream.write_all(&requests).await.expect("sent");
            stream
        };
        let shutdown = ShutdownSignal::new();
        let clients = async {
            let first = send(&[0, 1, 2, 3]).await;
            while arrived.get() < 4 {
                tokio::task::yield_now().await;
            }
            shutdown.request(Duration::ZERO);
            (first, send(&[OTHER]).await)
        };
        let network = TcpNetwork::with_listener(endpoint.clone(), listener);
        let disk = FileDisk::new(&test_folder("preparations"), |_| ());
        let meeting = Arc::new(Barrier::new(2));
        let machine = Preparer {
            arrived: arrived.clone(),
            meeting,
            prepared: None,
            has_stopped: false,
            steps: Vec::new(),
        };
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
        let steps = runtime.block_on(tokio::task::LocalSet::new().run_until(async {
            let platform = RealPlatform::new(network, disk, LocalSpawner::default());
            let mut node =
                Node::new(platform, machine, Listener::Broker, "broker-1".to_owned(), 1 << 20, Rc::new(()));
            let both = futures_util::future::join(clients, node.run_to_end(vec![endpoint], &shutdown));
            let ended = RealClock::start().timeout(Duration::from_secs(60), both).await;
            ended.expect("in time").1.expect("a free port").steps.clone()
        }));
        assert_eq!(steps, [(OTHER, None), (0, Some(0)), (1, None), (2, Some(2)), (3, None)]);
    }

    #[test]
    fn a_panic_on_another_thread_reaches_who_waits_for_it() {
        let runtime = Builder::new_current_thread().build().expect("a runtime");
        let panic = runtime.block_on(AssertUnwindSafe(compute::<()>(|| panic!("a bug"))).catch_unwind());
        assert_eq!(panic.expect_err("it panics").downcast_ref(), Some(&"a bug"));
    }
}
