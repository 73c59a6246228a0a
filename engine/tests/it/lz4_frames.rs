//! LZ4 frames that Kafka cannot read: producers may not write them, and logs that have them keep working.

use std::io::Write;

use bytes::Bytes;
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::record::{BatchBuilder, Compression, HEADER_BYTES, batches};
use tribunal_engine::time::{Duration, Timestamp};

use crate::mini_cluster::MiniCluster;
use crate::quirks::{cluster, fetch, produce};

type Framing = fn(&[u8]) -> Vec<u8>;

/// Apache Kafka 4.4.0 responds to each with UNKNOWN_SERVER_ERROR. The name is part of our message.
const UNREADABLE: [(&str, Framing); 3] = [("linked", linked), ("end mark", unfinished), ("legacy", legacy)];

fn framed(mode: BlockMode, content: &[u8]) -> Vec<u8> {
    let frame = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(mode);
    let mut encoder = FrameEncoder::with_frame_info(frame, Vec::new());
    encoder.write_all(content).expect("memory");
    encoder.finish().expect("memory")
}

fn independent(content: &[u8]) -> Vec<u8> {
    framed(BlockMode::Independent, content)
}

fn linked(content: &[u8]) -> Vec<u8> {
    framed(BlockMode::Linked, content)
}

fn unfinished(content: &[u8]) -> Vec<u8> {
    independent(content).strip_suffix(&[0; 4]).expect("an end mark").to_vec()
}

fn legacy(content: &[u8]) -> Vec<u8> {
    let block = lz4_flex::block::compress(content);
    let length = u32::try_from(block.len()).expect("small");
    [&[0x02, 0x21, 0x4c, 0x18], &length.to_le_bytes(), &block[..]].concat()
}

/// A batch as a leader of epoch 0 stores it, with a record for `key` and one for the key `shared`.
fn batch(offset: i64, key: &str, value_bytes: usize, framing: Framing) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None);
    for key in [key, "shared"] {
        builder.push(Timestamp(5 + offset * 1_000), Some(key.as_bytes()), Some(&vec![7; value_bytes]), &[]);
    }
    let plain = builder.build();
    let mut bytes = [&plain[..HEADER_BYTES], &framing(&plain[HEADER_BYTES..])].concat();
    let length = i32::try_from(bytes.len() - 12).expect("small");
    bytes[..16].copy_from_slice(&[&offset.to_be_bytes()[..], &length.to_be_bytes(), &[0; 4]].concat());
    bytes[21..23].copy_from_slice(&Compression::Lz4.code().to_be_bytes());
    let crc = crc32c::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}

/// The keys that a consumer receives.
fn keys(cluster: &mut MiniCluster) -> Vec<String> {
    let leader = cluster.leader().expect("a leader");
    let (mut keys, mut next) = (Vec::new(), 0);
    loop {
        let fetched = fetch(cluster, leader, 0, next);
        assert_eq!(fetched.error, ErrorCode::None);
        if fetched.records.is_empty() {
            return keys;
        }
        for batch in batches(fetched.records) {
            let batch = batch.expect("an intact batch");
            for record in batch.records().expect("it decompresses") {
                keys.push(
                    String::from_utf8_lossy(&record.expect("a record").key.expect("a key")).into_owned(),
                );
            }
            next = batch.last_offset().0 + 1;
        }
    }
}

#[test]
fn a_producer_may_write_only_frames_that_kafka_reads() {
    // One block, and several.
    for value_bytes in [100, 100_000] {
        let mut cluster = cluster(&[], &[]);
        for (name, framing) in UNREADABLE {
            let refused = produce(&mut cluster, 1, batch(0, name, value_bytes, framing));
            assert_eq!(refused.error, ErrorCode::UnknownServerError, "{name}");
            assert!(
                refused.error_message.as_ref().is_some_and(|message| message.contains(name)),
                "{refused:?}"
            );
        }
        assert_eq!(
            produce(&mut cluster, 1, batch(0, "good", value_bytes, independent)).error,
            ErrorCode::None
        );
        assert_eq!(keys(&mut cluster), ["good", "shared"]);
    }
}

#[test]
fn frames_that_are_already_stored_are_recovered_read_replicated_and_compacted() {
    let topic =
        [("cleanup.policy", "compact"), ("segment.ms", "60000"), ("min.cleanable.dirty.ratio", "0.01")];
    let mut cluster = cluster(&[], &topic);
    // Gives the log its files and its epoch.
    assert_eq!(produce(&mut cluster, 1, batch(0, "replaced", 100, independent)).error, ErrorCode::None);
    let stored =
        (0..).step_by(2).zip(UNREADABLE).map(|(offset, (name, framing))| batch(offset, name, 100, framing));
    let stored = stored.collect::<Vec<_>>().concat();
    for id in [1, 2, 3] {
        cluster.crash(id);
        cluster.disk(id).write("orders-0", "00000000000000000000.log", &stored);
    }
    for id in [1, 2, 3] {
        cluster.start(id);
    }
    cluster.advance(Duration::from_secs(15));
    assert_eq!(keys(&mut cluster), ["linked", "shared", "end mark", "shared", "legacy", "shared"]);

    let leader = cluster.leader().expect("a leader");
    let follower = leader % 3 + 1;
    cluster.wipe(follower);
    cluster.start(follower);
    cluster.advance(Duration::from_secs(15));
    assert_eq!(cluster.log_bytes(follower), stored);

    let mut later = BatchBuilder::new(Compression::None);
    later.push(Timestamp(100_000), Some(b"later"), Some(b"rolls the segment"), &[]);
    assert_eq!(produce(&mut cluster, leader, later.build()).error, ErrorCode::None);
    cluster.advance(Duration::from_secs(60));
    assert_eq!(keys(&mut cluster), ["linked", "end mark", "legacy", "shared", "later"]);
}
