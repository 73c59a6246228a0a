//! Sends an answer part by part: what lies in memory gathered, what lies in files from the page cache (`sendfile`).
//!
//! What is not in the page cache is read into it on another thread first: a reader of old records must not stop the loop.
//!
//! On loopback `sendfile` costs no less CPU time than a copy (0.34 against 0.29 s/GB); what it saves is user time and memory.
//!
//! Files are Linux only; elsewhere the disk hands out none.

use std::io;

use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::wire::{Part, Parts};

/// Sends all of `parts`.
///
/// # Errors
/// The connection is over; `UnexpectedEof` if a file ends before its range does.
pub(super) async fn send(stream: &mut TcpStream, mut parts: Parts) -> io::Result<()> {
    while let Some(part) = parts.next_part() {
        match part {
            #[cfg(target_os = "linux")]
            Part::Memory(slices) if !parts.is_empty() => files::send_head(stream, slices).await?,
            Part::Memory(mut slices) => stream.write_all_buf(&mut slices).await?,
            #[cfg(target_os = "linux")]
            Part::File(range) => files::send_range(stream, &range).await?,
            #[cfg(not(target_os = "linux"))]
            Part::File(_) => return Err(io::ErrorKind::Unsupported.into()),
        }
    }
    Ok(())
}

/// The same through TLS, which must have the bytes of a file in memory. The caller flushes.
pub(super) async fn send_copied(stream: &mut (impl AsyncWrite + Unpin), mut parts: Parts) -> io::Result<()> {
    while let Some(part) = parts.next_part() {
        match part {
            Part::Memory(mut slices) => stream.write_all_buf(&mut slices).await?,
            #[cfg(target_os = "linux")]
            Part::File(range) => files::copy_range(stream, &range).await?,
            #[cfg(not(target_os = "linux"))]
            Part::File(_) => return Err(io::ErrorKind::Unsupported.into()),
        }
    }
    Ok(())
}

#[cfg(target_os = "linux")]
mod files {
    use std::fs::File;
    use std::io::{self, IoSliceMut};
    use std::ops::Range;
    use std::os::unix::fs::FileExt as _;

    use bytes::Buf;
    use rustix::fs::{Advice, fadvise, sendfile};
    use rustix::io::{Errno, ReadWriteFlags, preadv2};
    use rustix::net::{SendFlags, send};
    use tokio::io::{AsyncWrite, AsyncWriteExt as _, Interest};
    use tokio::net::TcpStream;
    use tokio::sync::Semaphore;
    use tokio::task::yield_now;

    use crate::driver::real::disk::{LOADS_MAX, elsewhere};
    use crate::file_range::FileRange;

    /// So many bytes are looked for in the page cache at a time.
    const PIECE_BYTES: u64 = 2 << 20;

    /// Many readers of old records must leave threads for syncs.
    static LOADS: Semaphore = Semaphore::const_new(LOADS_MAX);

    /// Sends what comes before a file. It waits in the socket for the file's first bytes, so that it makes no packet
    /// of its own although the socket delays nothing.
    pub(super) async fn send_head(stream: &TcpStream, mut head: impl Buf) -> io::Result<()> {
        while head.has_remaining() {
            let once = || Ok(send(stream, head.chunk(), SendFlags::MORE | SendFlags::NOSIGNAL)?);
            let sent = stream.async_io(Interest::WRITABLE, once).await?;
            head.advance(sent);
        }
        Ok(())
    }

    /// Sends a range of a file.
    pub(super) async fn send_range(stream: &TcpStream, range: &FileRange) -> io::Result<()> {
        let end = range.position() + range.length() as u64;
        let (mut position, mut cached) = (range.position(), range.position());
        while position < end {
            if position == cached {
                if position > range.position() {
                    // The socket of a fast reader is never full, and others must get their turn.
                    yield_now().await;
                }
                cached = end.min(position + PIECE_BYTES);
                if !is_cached(range.file(), &(position..cached)) {
                    load(range.clone(), position..cached).await?;
                }
            }
            let left = usize::try_from(cached - position).map_err(io::Error::other)?;
            let sent = stream
                .async_io(Interest::WRITABLE, || {
                    Ok(sendfile(stream, range.file(), Some(&mut position), left)?)
                })
                .await?;
            if sent == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "a log file was cut from outside"));
            }
        }
        Ok(())
    }

    /// Reads a range of a file and writes it, in pieces that stay in the processor's cache.
    pub(super) async fn copy_range(
        stream: &mut (impl AsyncWrite + Unpin),
        range: &FileRange,
    ) -> io::Result<()> {
        const COPIED_BYTES: usize = 64 << 10;
        let (end, mut buffer) =
            (range.position() + range.length() as u64, vec![0; range.length().min(COPIED_BYTES)]);
        for start in (range.position()..end).step_by(PIECE_BYTES as usize) {
            let piece = start..end.min(start + PIECE_BYTES);
            if start > range.position() {
                yield_now().await;
            }
            if !is_cached(range.file(), &piece) {
                load(range.clone(), piece.clone()).await?;
            }
            for position in piece.clone().step_by(COPIED_BYTES) {
                let bytes = &mut buffer[..COPIED_BYTES.min((piece.end - position) as usize)];
                range.file().read_exact_at(bytes, position)?;
                stream.write_all(bytes).await?;
            }
        }
        Ok(())
    }

    /// Whether both ends of a piece are in the page cache, and so most likely all of it. True if the file system cannot tell.
    pub(super) fn is_cached(file: &File, piece: &Range<u64>) -> bool {
        [piece.start, piece.end - 1].into_iter().all(|position| {
            preadv2(file, &mut [IoSliceMut::new(&mut [0])], position, ReadWriteFlags::NOWAIT)
                != Err(Errno::AGAIN)
        })
    }

    /// Reads a piece of the range into the page cache. If that fails, so will the sending.
    pub(super) async fn load(range: FileRange, piece: Range<u64>) -> io::Result<()> {
        /// The system may read less ahead than it is asked to, but not less than this.
        const STEP: usize = 128 << 10;
        let _thread = LOADS.acquire().await;
        elsewhere(move || {
            let _ = fadvise(
                range.file(),
                piece.start,
                (piece.end - piece.start).try_into().ok(),
                Advice::WillNeed,
            );
            for position in piece.clone().step_by(STEP).chain([piece.end - 1]) {
                let _ = range.file().read_at(&mut [0], position);
            }
            Ok(())
        })
        .await
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::io::Write;
    use std::rc::Rc;
    use std::sync::Arc;

    use bytes::{Bytes, BytesMut};
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;

    use super::*;
    use crate::driver::real::disk::test_folder;
    use crate::driver::real::{FileDisk, LocalSpawner, RealClock, RealPlatform, TcpNetwork, listen};
    use crate::driver::{Clock as _, Node, Observer, ShutdownSignal};
    use crate::event::Event;
    use crate::file_range::{FileRange, Lease};
    use crate::id::{CorrelationId, Endpoint, NodeId, PartitionIndex, TopicId};
    use crate::machine::{Effects, Input, Machine, RequestContext, Wakeup};
    use crate::message::{
        ApiKey, FetchRequest, FetchResponse, FetchedPartition, FetchedTopic, Listener, Request, Response,
    };
    use crate::time::{Duration, Instant, Now};
    use crate::wire::{RequestHeader, decode_response, encode_request, encode_response_in_parts};

    const VERSION: i16 = 16;

    /// A file of 3 000 000 bytes that differ.
    fn content() -> Bytes {
        (0..3_000_000_u32).map(|at| (at % 251) as u8).collect()
    }

    fn file(test: &str) -> Arc<std::fs::File> {
        let folder = test_folder(test);
        let path = folder.join("a.log");
        std::fs::File::create(&path).and_then(|mut file| file.write_all(&content())).expect("written");
        let file = std::fs::OpenOptions::new().read(true).write(true).open(path);
        Arc::new(file.expect("a file"))
    }

    fn fetched(ranges: &[(u64, usize)], file: &Arc<std::fs::File>) -> Response {
        let partition = |(index, (position, length)): (usize, &(u64, usize))| FetchedPartition {
            records_in_file: Some(FileRange::new(file.clone(), *position, *length, Lease::default())),
            ..FetchedPartition::new(PartitionIndex(index as i32))
        };
        let partitions = ranges.iter().enumerate().map(partition).collect();
        FetchResponse::new(vec![FetchedTopic { name: None, id: TopicId::ZERO, partitions }]).into()
    }

    /// Sends a response to a reader; returns how that ended and what the reader got.
    fn exchange(response: &Response) -> (io::Result<()>, Bytes) {
        let parts = encode_response_in_parts(
            ApiKey::Fetch,
            VERSION,
            CorrelationId(7),
            response,
            &mut BytesMut::new(),
        );
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().expect("a runtime");
        runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let address = listener.local_addr().expect("an address");
            let sender = async {
                let (mut stream, _) = listener.accept().await.expect("accepted");
                stream.set_nodelay(true).expect("a socket");
                send(&mut stream, parts).await
            };
            let reader = async {
                let mut stream = TcpStream::connect(address).await.expect("connected");
                let mut read = Vec::new();
                stream.read_to_end(&mut read).await.expect("read");
                Bytes::from(read)
            };
            futures_util::join!(sender, reader)
        })
    }

    #[test]
    fn records_in_files_arrive_as_they_lie_there() {
        let file = file("sending-whole");
        let ranges = [(0, 1), (5, 2_500_000), (2_999_999, 1), (100, 70_000)];
        let (outcome, read) = exchange(&fetched(&ranges, &file));
        outcome.expect("all is sent");
        let (_, response) = decode_response(ApiKey::Fetch, VERSION, read.slice(4..)).expect("a response");
        let Response::Fetch(response) = response else { panic!("a fetch response") };
        for (partition, (position, length)) in response.topics[0].partitions.iter().zip(ranges) {
            let position = position as usize;
            assert_eq!(partition.records, content().slice(position..position + length));
        }
    }

    #[test]
    fn records_that_only_the_device_has_are_loaded_and_sent() {
        let file = file("sending-cold");
        let evict = || {
            file.sync_all().expect("synced");
            rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).expect("advised");
        };
        evict();
        let range = FileRange::new(file.clone(), 0, 3_000_000, Lease::default());
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(files::load(range, 1_000_000..2_500_000)).expect("loaded");
        assert!(files::is_cached(&file, &(1_000_000..2_500_000)));
        evict();
        let (outcome, read) = exchange(&fetched(&[(7, 2_999_000)], &file));
        outcome.expect("all is sent");
        let (_, response) = decode_response(ApiKey::Fetch, VERSION, read.slice(4..)).expect("a response");
        let Response::Fetch(response) = response else { panic!("a fetch response") };
        assert_eq!(response.topics[0].partitions[0].records, content().slice(7..2_999_007));
    }

    #[test]
    fn a_file_cut_from_outside_cuts_the_answer_short() {
        let file = file("sending-short");
        let response = fetched(&[(0, 3_000_000)], &file);
        file.set_len(1_000_000).expect("cut");
        let (outcome, read) = exchange(&response);
        assert_eq!(outcome.expect_err("the file ends too early").kind(), io::ErrorKind::UnexpectedEof);
        assert!(read.len() < 1_001_000, "{} bytes arrived", read.len());
    }

    /// Waits for as many requests as it has answers, and answers the last one first.
    struct Backwards {
        answers: Vec<Response>,
        asked: Vec<RequestContext>,
    }

    impl Machine for Backwards {
        fn step(&mut self, _now: Now, input: Input, effects: &mut Effects) {
            let Input::Request { context, .. } = input else { return };
            self.asked.push(context);
            if self.asked.len() == self.answers.len() {
                for (context, answer) in self.asked.drain(..).zip(self.answers.drain(..)).rev() {
                    effects.respond(&context, answer);
                }
            }
        }

        fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
            None
        }

        fn may_stop(&self) -> bool {
            false
        }

        fn may_overlap(&self) -> fn(&Request) -> bool {
            |_| true
        }

        fn invariants(&self) {}
    }

    impl Observer<Backwards> for () {
        fn note(&self, _now: Now, _event: &Event) {}
        fn stepped(&self, _now: Now, _machine: &Backwards) {}
    }

    #[test]
    fn fetches_that_overlap_are_answered_from_their_files_in_the_order_of_the_requests() {
        let (file, ranges) = (file("sending-overlap"), [(5, 2_500_000), (0, 1), (100, 70_000)]);
        let answers = ranges.iter().map(|range| fetched(&[*range], &file)).collect();
        let listener = listen(&Endpoint::new("127.0.0.1", 0)).expect("a port");
        let address = listener.local_addr().expect("an address");
        let endpoint = Endpoint::new("127.0.0.1", address.port());
        let client = async {
            let (mut stream, mut requests) =
                (TcpStream::connect(address).await.expect("connected"), BytesMut::new());
            for correlation in (0..3).map(CorrelationId) {
                let header =
                    RequestHeader { key: ApiKey::Fetch, version: VERSION, correlation, client_id: None };
                encode_request(&header, &FetchRequest::new(NodeId::NONE, Vec::new()).into(), &mut requests);
            }
            stream.write_all(&requests).await.expect("sent");
            for (number, (position, length)) in (0..).zip(ranges) {
                let mut frame = vec![0; stream.read_u32().await.expect("a length") as usize];
                stream.read_exact(&mut frame).await.expect("a frame");
                let (correlation, response) =
                    decode_response(ApiKey::Fetch, VERSION, frame.into()).expect("a response");
                let Response::Fetch(response) = response else { panic!("a fetch response") };
                assert_eq!(correlation, CorrelationId(number));
                assert!(
                    response.topics[0].partitions[0].records
                        == content().slice(position as usize..).slice(..length)
                );
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(tokio::task::LocalSet::new().run_until(async {
            let network = TcpNetwork::with_listener(endpoint.clone(), listener);
            let disk = FileDisk::new(&test_folder("sending-overlap-disk"), |_| ());
            let platform = RealPlatform::new(network, disk, LocalSpawner::default());
            let machine = Backwards { answers, asked: Vec::new() };
            let node =
                Node::new(platform, machine, Listener::Broker, "broker-1".to_owned(), 1 << 20, Rc::new(()));
            tokio::task::spawn_local(async move { node.run(endpoint, &ShutdownSignal::new()).await });
            RealClock::start().timeout(Duration::from_secs(60), client).await.expect("all are answered");
        }));
    }
}
