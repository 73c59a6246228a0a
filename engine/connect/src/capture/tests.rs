//! The rules of positions, against a database that follows a script.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use futures_util::FutureExt as _;
use tribunal_engine::time::{Now, Timestamp};

use super::*;

/// Time passes only while somebody sleeps.
#[derive(Clone, Default)]
struct Time(Rc<Cell<u64>>);

impl Clock for Time {
    fn now(&self) -> Now {
        Now { mono: Instant::from_nanos(self.0.get()), wall: Timestamp(0) }
    }

    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> + 'static {
        self.0.set(self.0.get().max(deadline.as_nanos()));
        async {}
    }

    async fn work(&self, _: tribunal_engine::driver::Work) {}
}

struct Scripted {
    time: Time,
    status: Status,
    messages: VecDeque<Result<Vec<Message>, Error>>,
    calls: Rc<RefCell<Vec<String>>>,
}

impl Database for Scripted {
    async fn connect(&mut self, _: Option<&Value>) -> Result<Option<String>, Error> {
        Ok(None)
    }

    async fn status(&mut self) -> Result<Status, Error> {
        Ok(self.status)
    }

    async fn create_slot(&mut self, _: bool) -> Result<Lsn, Error> {
        self.calls.borrow_mut().push("create".to_owned());
        Ok(*self.status.confirmed.insert(self.status.end))
    }

    async fn begin_snapshot(&mut self, _: Lsn) -> Result<(), Error> {
        self.calls.borrow_mut().push("snapshot".to_owned());
        Ok(())
    }

    async fn begin_stream(&mut self, position: Lsn) -> Result<(), Error> {
        self.calls.borrow_mut().push(format!("stream {position}"));
        Ok(())
    }

    async fn receive(&mut self, limit: Duration) -> Result<Vec<Message>, Error> {
        self.time.sleep(limit).await;
        self.messages.pop_front().unwrap_or(Ok(Vec::new()))
    }

    async fn confirm(&mut self, _: Option<Lsn>, confirmed: Option<Lsn>) {
        self.calls.borrow_mut().extend(confirmed.map(|position| format!("confirm {position}")));
    }

    fn disconnect(&mut self) {}

    async fn close(&mut self) {}
}

/// The positions that are emitted and the calls that are made in some seconds, in which the worker stores `late` as well.
fn run(
    mode: &str,
    (stored, confirmed, late): (Option<Lsn>, Option<Lsn>, Option<Lsn>),
    messages: Vec<Result<Vec<Message>, Error>>,
    seconds: u64,
) -> Result<(Vec<Lsn>, Vec<String>), Error> {
    let (time, calls) = (Time::default(), Rc::<RefCell<Vec<String>>>::default());
    let database = Scripted {
        time: time.clone(),
        status: Status { confirmed, end: 100 },
        messages: messages.into(),
        calls: Rc::clone(&calls),
    };
    let config =
        CaptureConfig::new(&mut [("topic.prefix", "shop"), ("snapshot.mode", mode)].into_iter().collect());
    let mut capture = Capture::new(time.clone(), database, config);
    let partition = capture.partition.clone();
    let positions =
        |lsn: Lsn| Positions::from([(partition.clone(), Value::structure([(END, format_lsn(lsn).into())]))]);
    let work = async {
        capture.start(&stored.map(positions).unwrap_or_default()).await?;
        let mut emitted = Vec::new();
        while time.0.get() < seconds * 1_000_000_000
            && let Some(events) = capture.poll(Duration::from_secs(1)).await?
        {
            emitted.extend(events.iter().filter_map(|event| lsn_of(event.position.as_ref()?)));
        }
        if let Some(late) = late {
            capture.stored(&positions(late)).await;
        }
        calls.borrow_mut().dedup();
        Ok((emitted, calls.take()))
    };
    work.now_or_never().expect("nothing waits")
}

fn keepalive(end: Lsn) -> Message {
    Message::Keepalive { end, wants_status: false }
}

fn lost() -> Result<Vec<Message>, Error> {
    Err(Error::Retriable("lost".to_owned()))
}

#[test]
fn a_position_is_the_end_of_a_transaction_or_of_an_idle_log_and_only_a_stored_one_is_confirmed() {
    let messages =
        vec![keepalive(5), Message::Begin, keepalive(25), Message::Commit { end: 30 }, keepalive(40)];
    let (emitted, calls) = run("initial", (Some(20), Some(10), Some(30)), vec![Ok(messages)], 30).unwrap();
    assert_eq!(emitted, [30, 40]);
    assert_eq!(calls, ["stream 20", "confirm 20", "confirm 30"]);
}

#[test]
fn a_lost_or_silent_connection_is_resumed_after_the_last_whole_transaction() {
    let first = || Ok(vec![Message::Begin, Message::Commit { end: 120 }, Message::Begin]);
    assert_eq!(run("no_data", (None, None, None), vec![first()], 70).unwrap().1, ["create", "stream 100"]);
    for (messages, seconds) in [(vec![first(), lost()], 20), (vec![first()], 90)] {
        // The scripted log ends at 100, as if the database had been restored meanwhile.
        let said = run("no_data", (None, None, None), messages, seconds).unwrap_err().to_string();
        assert!(said.contains("before the stored position 0/78"), "{said}");
    }
    let messages = vec![Ok(vec![Message::Begin, Message::Commit { end: 30 }, Message::Begin]), lost()];
    let calls = run("initial", (Some(20), Some(10), None), messages, 20).unwrap().1;
    assert_eq!(calls, ["stream 20", "confirm 20", "stream 30", "confirm 20"]);
}

#[test]
fn an_interrupted_snapshot_is_taken_again_and_keeps_its_slot() {
    let (emitted, calls) =
        run("initial", (None, Some(10), None), vec![lost(), Ok(vec![Message::SnapshotEnd])], 20).unwrap();
    assert_eq!(emitted, [10]);
    assert_eq!(calls, ["snapshot", "stream 10"]);
}

#[test]
fn a_gap_is_an_error_unless_a_new_snapshot_is_allowed() {
    for (confirmed, expected) in [(None, "is missing"), (Some(21), "ahead of the stored position")] {
        let said = run("initial", (Some(20), confirmed, None), Vec::new(), 1).unwrap_err().to_string();
        assert!(said.contains(expected), "{said}");
    }
    // The old position is never confirmed to the new slot.
    let (emitted, calls) =
        run("when_needed", (Some(20), None, Some(20)), vec![Ok(vec![Message::SnapshotEnd])], 20).unwrap();
    assert_eq!(emitted, [100]);
    assert_eq!(calls, ["create", "snapshot", "stream 100"]);
}

#[test]
fn a_snapshot_alone_needs_no_slot_and_is_taken_once() {
    let messages = || vec![Ok(vec![Message::SnapshotEnd])];
    assert_eq!(
        run("initial_only", (None, None, None), messages(), 9).unwrap(),
        (vec![100], vec!["snapshot".to_owned()])
    );
    assert_eq!(
        run("initial_only", (Some(100), None, None), messages(), 9).unwrap(),
        (Vec::new(), Vec::new())
    );
}
