//! Buffers that change hands: what the engine's tasks send and receive without a copy.

#![expect(clippy::pointer_format, reason = "addresses show whether a buffer was copied")]

use std::future::poll_fn;

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;

use super::*;
use crate::SimNetwork;

async fn send(stream: &mut SimStream, buffer: &mut BytesMut) {
    while !buffer.is_empty() {
        poll_fn(|context| SimNetwork::poll_send(stream, context, buffer))
            .await
            .expect("the connection stands");
    }
}

async fn receive(stream: &mut SimStream, buffer: &mut BytesMut) -> io::Result<usize> {
    poll_fn(|context| SimNetwork::poll_receive(stream, context, buffer)).await
}

#[test]
fn a_message_arrives_in_the_memory_that_it_was_written_into() {
    // The larger one travels in several packets, and takes several reads.
    for size in [100, 300_000] {
        let seen = Seen::default();
        let told = Rc::clone(&seen);
        let (mut simulation, client) =
            one_connection(one_millisecond(), async move |platform, mut stream| {
                let mut buffer = BytesMut::new();
                while buffer.len() < size {
                    receive(&mut stream, &mut buffer).await.expect("the connection stands");
                }
                see(&told, &platform, format!("{:?}", buffer.as_ptr()));
            });
        let mut message = BytesMut::zeroed(size);
        let address = format!("{:?}", message.as_ptr());
        client.clone().spawner().spawn("send", async move {
            send(&mut connect(&client).await.expect("the server listens"), &mut message).await;
        });
        simulation.run_until(millis(100));
        assert_eq!(words(&seen), [address]);
    }
}

#[test]
fn small_frames_that_are_kept_share_their_memory() {
    let frames = Rc::new(RefCell::new(Vec::new()));
    let kept = Rc::clone(&frames);
    let (mut simulation, client) = one_connection(one_millisecond(), async move |_, mut stream| {
        let mut buffer = BytesMut::new();
        while receive(&mut stream, &mut buffer).await.expect("the connection stands") > 0 {
            kept.borrow_mut().push(buffer.split().freeze());
        }
    });
    client.clone().spawner().spawn("send", async move {
        let (mut stream, mut buffer) = (connect(&client).await.expect("the server listens"), BytesMut::new());
        for _ in 0..100 {
            buffer.extend_from_slice(&[7; 100]);
            send(&mut stream, &mut buffer).await;
            client.clock().sleep(Duration::from_millis(2)).await;
        }
    });
    simulation.run_until(millis(300));
    let frames = frames.borrow();
    let apart = frames.windows(2).filter(|pair| pair[0].as_ptr_range().end != pair[1].as_ptr()).count();
    assert!(frames.len() == 100 && apart <= 2, "{} frames, {apart} apart", frames.len());
}

#[test]
fn what_one_read_leaves_of_a_large_message_makes_a_close_a_reset() {
    for (size, end) in [(16 * 1024, "Ok(0)"), (16 * 1024 + 1, "Err(ConnectionReset)")] {
        let (mut simulation, client) = one_connection(one_millisecond(), async |_, mut stream| {
            receive(&mut stream, &mut BytesMut::new()).await.expect("the connection stands");
        });
        let seen = Seen::default();
        let told = Rc::clone(&seen);
        client.clone().spawner().spawn("send", async move {
            let mut stream = connect(&client).await.expect("the server listens");
            send(&mut stream, &mut BytesMut::zeroed(size)).await;
            let end = receive(&mut stream, &mut BytesMut::new()).await;
            see(&told, &client, format!("{:?}", end.map_err(|error| error.kind())));
        });
        simulation.run_until(millis(100));
        assert_eq!(words(&seen), [end]);
    }
}

/// A write: its size, whether its buffer may be given away, and whether a pause follows.
fn write() -> impl Strategy<Value = (usize, bool, bool)> {
    (
        prop_oneof![8 => 1..3_000_usize, 2 => 1..150_000_usize, 1 => Just(1_100_000)],
        any::<bool>(),
        any::<bool>(),
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// The reader keeps some of what it got while the buffers go round, as frames are kept.
    #[test]
    fn bytes_arrive_whole_and_stay_so_whichever_way_they_are_written(
        writes in prop::collection::vec(write(), 1..12),
        frame in 1..40_000_usize,
        window in 1_000..200_000_u64,
    ) {
        let total: usize = writes.iter().map(|(size, ..)| size).sum();
        let all: Bytes = (0..=250).cycle().take(total).collect();
        let mut settings = one_millisecond();
        settings.network.window_bytes = window;
        let frames = Rc::new(RefCell::new(Vec::new()));
        let kept = Rc::clone(&frames);
        let (mut simulation, client) = one_connection(settings, async move |_, mut stream| {
            let mut buffer = BytesMut::new();
            while receive(&mut stream, &mut buffer).await.expect("the connection stands") > 0 {
                let got = buffer.split_to(buffer.len().min(frame)).freeze();
                kept.borrow_mut().push(if got.len().is_multiple_of(2) { got } else { Bytes::copy_from_slice(&got) });
            }
            kept.borrow_mut().push(buffer.freeze());
        });
        let mut rest = all.clone();
        client.clone().spawner().spawn("send", async move {
            let (mut stream, mut buffer) = (connect(&client).await.expect("the server listens"), BytesMut::new());
            for (size, gives_away, pauses) in writes {
                if gives_away {
                    buffer.extend_from_slice(&rest.split_to(size));
                    send(&mut stream, &mut buffer).await;
                } else {
                    stream.write_all(&rest.split_to(size)).await.expect("the connection stands");
                }
                if pauses {
                    client.clock().sleep(Duration::from_millis(3)).await;
                }
            }
        });
        simulation.run_until(millis(60_000));
        prop_assert!(frames.borrow().concat() == all);
    }
}
