//! A disk of real files does what the model in memory does, and what a crash needs.

use std::pin::pin;

use futures_util::FutureExt as _;
use proptest::prelude::*;

use super::*;
use crate::storage::conformance;
use crate::storage::mem::MemoryDisk;

fn file(directory: &str, name: &str) -> FileName {
    FileName::new(&Arc::from(directory), name)
}

fn disk(name: &str) -> (TestFolder, FileDisk) {
    let root = test_folder(name);
    let disk = FileDisk::new(&root, |_| ());
    (root, disk)
}

/// Performs an operation in a runtime of its own.
fn perform(disk: &FileDisk, op: DiskOp) -> DiskOutcome {
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(disk.execute(op))
}

fn append(name: &FileName, bytes: &'static [u8]) -> DiskOp {
    DiskOp::Append { file: name.clone(), parts: vec![Bytes::from_static(bytes)] }
}

fn read_all(disk: &FileDisk, name: &FileName) -> DiskOutcome {
    perform(disk, DiskOp::Read { file: name.clone(), position: 0, length: u64::MAX })
}

#[test]
fn what_was_written_is_there_for_the_next_process() {
    let (root, disk) = disk("disk-next-process");
    let name = file("orders-0", "a.log");
    perform(&disk, append(&name, b"one")).expect("written");
    perform(&disk, append(&name, b"two")).expect("written");
    drop(disk);
    let next = FileDisk::new(&root, |_| ());
    assert_eq!(read_all(&next, &name), Ok(DiskDone::Read(Bytes::from_static(b"onetwo"))));
}

#[test]
fn a_new_name_is_synced_by_every_sync_that_begins_before_one_of_them_has_ended() {
    let (_root, disk) = disk("disk-names");
    let [old, new] = ["a.log", "b.log"].map(|name| file("orders-0", name));
    perform(&disk, append(&old, b"one")).expect("written");
    let first = disk.sync_begins(&old);
    assert!(first.is_some() && disk.sync_begins(&old) == first);
    perform(&disk, append(&new, b"two")).expect("written");
    disk.sync_ends(&old, first, true);
    let second = disk.sync_begins(&new);
    disk.sync_ends(&new, second, false);
    assert!(
        second.is_some() && disk.sync_begins(&new) == second,
        "the first began too early, the second failed"
    );
    disk.sync_ends(&new, second, true);
    assert_eq!(disk.sync_begins(&old), None);
}

#[test]
fn thousands_of_parts_are_one_append() {
    let (_root, disk) = disk("disk-parts");
    let name = file("orders-0", "a.log");
    let parts: Vec<Bytes> =
        (0..3000_u32).map(|part| Bytes::copy_from_slice(&part.to_be_bytes()[..part as usize % 5])).collect();
    let whole: Vec<u8> = parts.iter().flatten().copied().collect();
    perform(&disk, DiskOp::Append { file: name.clone(), parts }).expect("written");
    assert_eq!(read_all(&disk, &name), Ok(DiskDone::Read(whole.into())));
}

#[test]
fn few_files_stay_open_and_every_one_can_be_used() {
    let (_root, disk) = disk("disk-handles");
    disk.0.handles.borrow_mut().count_max = handles::FEW;
    let names: Vec<FileName> = (0..3 * handles::FEW).map(|part| file(&format!("t-{part}"), "a")).collect();
    for _ in 0..2 {
        for name in &names {
            perform(&disk, append(name, b"x")).expect("written");
        }
    }
    let (count, count_max) = {
        let handles = disk.0.handles.borrow();
        (handles.count(), handles.count_max)
    };
    assert_eq!(count, count_max);
    for name in &names {
        assert_eq!(read_all(&disk, name), Ok(DiskDone::Read(Bytes::from_static(b"xx"))));
    }
}

#[test]
fn a_replaced_file_is_the_new_one_even_if_the_old_one_was_open() {
    let (_root, disk) = disk("disk-replace");
    let name = file("orders-0", "checkpoint");
    perform(&disk, append(&name, b"old")).expect("written");
    let content = Bytes::from_static(b"new content");
    perform(&disk, DiskOp::Replace { file: name.clone(), content: content.clone() }).expect("replaced");
    assert_eq!(read_all(&disk, &name), Ok(DiskDone::Read(content)));
    perform(&disk, append(&name, b"!")).expect("written");
    assert_eq!(read_all(&disk, &name), Ok(DiskDone::Read(Bytes::from_static(b"new content!"))));
}

#[test]
fn what_a_crash_left_aside_is_no_file() {
    let (root, disk) = disk("disk-aside");
    let name = file("orders-0", "checkpoint");
    perform(&disk, append(&name, b"old")).expect("written");
    File::create(root.join("orders-0").join(format!("checkpoint{ASIDE}"))).expect("created");
    // One that has a name and cannot be looked at, as it is while it is taken away.
    let gone = root.join("orders-0").join(format!("gone{ASIDE}"));
    std::os::unix::fs::symlink("nowhere", gone).expect("a link");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    let listed = runtime.block_on(disk.list("orders-0"));
    assert_eq!(listed, Ok(vec![("checkpoint".to_owned(), 3)]));
}

#[test]
fn an_error_is_told_in_the_systems_words() {
    let root = test_folder("disk-trouble");
    let (disk, told) = telling(&root);
    File::create(root.join("orders-0")).expect("a file where a directory should be");
    assert_eq!(perform(&disk, append(&file("orders-0", "a.log"), b"x")), Err(DiskError::Io));
    let told = told.borrow();
    assert!(told.len() == 1 && told[0].starts_with("cannot write "), "{told:?}");
}

#[test]
fn it_keeps_the_contract_of_every_disk() {
    let (_root, disk) = disk("disk-conformance");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(conformance::operations(&disk));
}

#[test]
fn it_keeps_that_contract_when_it_is_slow() {
    let (_root, disk) = disk("disk-conformance-slow");
    disk.0.pace.spend(tokio::time::Instant::now(), Duration::from_secs(3_600));
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(conformance::operations(&disk));
}

#[test]
fn the_next_process_finds_what_must_stay() {
    let (root, disk) = disk("disk-conformance-next");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(conformance::before_power_loss(&disk));
    drop(disk);
    runtime.block_on(conformance::after_power_loss(&FileDisk::new(&root, |_| ())));
}

/// Bytes that fill more than a lent range has at least.
fn many(byte: u8) -> Bytes {
    vec![byte; 100_000].into()
}

#[cfg(target_os = "linux")]
mod lent {
    use std::os::unix::fs::FileExt;

    use super::super::lending::{FILES_MIN, HELD_BYTES_MAX, LENT_BYTES_MIN};
    use super::*;
    use crate::file_range::FileRange;

    fn lend(disk: &FileDisk, name: &FileName, position: u64, length: u64) -> FileRange {
        let read = DiskOp::ReadToSend { file: name.clone(), position, length, search: None };
        match perform(disk, read) {
            Ok(DiskDone::InFile(range)) => range,
            outcome => panic!("nothing was lent: {outcome:?}"),
        }
    }

    fn content(range: &FileRange) -> Bytes {
        let mut bytes = vec![0; range.length()];
        range.file().read_exact_at(&mut bytes, range.position()).expect("the bytes are there");
        bytes.into()
    }

    fn with_file(test: &str) -> (TestFolder, FileDisk, FileName) {
        let (root, disk) = disk(test);
        let name = file("orders-0", "a.log");
        perform(&disk, DiskOp::Append { file: name.clone(), parts: vec![many(1)] }).expect("written");
        (root, disk, name)
    }

    #[test]
    fn many_bytes_are_lent_up_to_the_end_of_the_file_and_few_are_read() {
        let (_root, disk, name) = with_file("disk-lent");
        let range = lend(&disk, &name, 10, 500_000);
        assert_eq!((range.position(), range.length()), (10, 99_990));
        for (position, length) in [(0, LENT_BYTES_MIN - 1), (99_000, 50_000)] {
            let read = DiskOp::Read { file: name.clone(), position, length };
            let to_send = DiskOp::ReadToSend { file: name.clone(), position, length, search: None };
            assert_eq!(perform(&disk, to_send), perform(&disk, read));
        }
    }

    #[test]
    fn few_bytes_are_lent_too_while_many_that_were_read_are_held() {
        let (_root, disk, name) = with_file("disk-lent-held");
        let read = |length| {
            perform(&disk, DiskOp::ReadToSend { file: name.clone(), position: 0, length, search: None })
        };
        let is_read = |outcome: &DiskOutcome| matches!(outcome, Ok(DiskDone::Read(_)));
        let mut held: Vec<DiskOutcome> = (0..HELD_BYTES_MAX / 8192).map(|_| read(8192)).collect();
        assert!(held.iter().all(is_read));
        assert_eq!(content(&lend(&disk, &name, 0, 8192)), many(1)[..8192]);
        assert!(is_read(&read(100)));
        held.pop();
        assert!(is_read(&read(8192)));
    }

    #[test]
    fn no_more_ranges_are_lent_than_may_keep_files_open() {
        let (_root, disk, name) = with_file("disk-lent-count");
        disk.0.handles.borrow_mut().count_max = FILES_MIN;
        let of_another = |log: usize| {
            let other = file(&format!("other-{log}"), "a.log");
            perform(&disk, DiskOp::Append { file: other.clone(), parts: vec![many(1)] }).expect("written");
            // Ranges of one file keep only that one open.
            [0; 3].map(|position| lend(&disk, &other, position, 100_000))
        };
        let mut lent: Vec<[FileRange; 3]> = (0..FILES_MIN).map(of_another).collect();
        let one_more = DiskOp::ReadToSend { file: name.clone(), position: 0, length: 100_000, search: None };
        assert_eq!(perform(&disk, one_more), Ok(DiskDone::Read(many(1))));
        lent.pop();
        lend(&disk, &name, 0, 100_000);
    }

    #[test]
    fn what_was_lent_stays_as_it_is_whatever_happens_to_the_file() {
        let (directory, new): (Arc<str>, Arc<str>) = (Arc::from("orders-0"), Arc::from("b.log"));
        let changes: [fn(FileName) -> DiskOp; 5] = [
            |file| DiskOp::Truncate { file, length: 50_001 },
            |file| DiskOp::Truncate { file, length: 0 },
            |file| DiskOp::Delete { file },
            |file| DiskOp::Replace { file, content: many(3) },
            |file| DiskOp::Append { file, parts: vec![many(4)] },
        ];
        let renamed = |name: &FileName| DiskOp::Rename { file: name.clone(), to: new.clone() };
        let removed = || DiskOp::RemoveDirectory { directory: directory.clone() };
        for which in 0..changes.len() + 2 {
            let (_root, disk, name) = with_file("disk-lent-changes");
            let range = lend(&disk, &name, 1, 100_000);
            let op = changes.get(which).map(|change| change(name.clone()));
            let op = op.unwrap_or_else(|| if which == changes.len() { renamed(&name) } else { removed() });
            perform(&disk, op.clone()).expect("changed");
            perform(&disk, DiskOp::Append { file: name, parts: vec![many(2)] }).expect("written");
            assert_eq!(content(&range), many(1)[1..], "{op}");
        }
    }

    #[test]
    fn the_last_range_of_a_deleted_file_has_it_closed_on_another_thread() {
        for is_deleted in [true, false] {
            let (_root, disk, name) = with_file("disk-lent-last");
            let range = lend(&disk, &name, 0, 100_000);
            let open = Arc::downgrade(range.file.as_ref().expect("a file"));
            disk.close(&name);
            if is_deleted {
                perform(&disk, DiskOp::Delete { file: name }).expect("deleted");
            }
            let runtime = tokio::runtime::Builder::new_current_thread()
                .max_blocking_threads(1)
                .build()
                .expect("a runtime");
            let (go_on, waits) = std::sync::mpsc::channel::<()>();
            runtime.block_on(async {
                tokio::task::spawn_blocking(move || waits.recv());
                drop(range);
                assert_eq!(open.strong_count() > 0, is_deleted);
                drop(go_on);
                elsewhere(|| Ok(())).await.expect("the thread is free again");
            });
            assert_eq!(open.strong_count(), 0);
        }
    }

    #[test]
    fn a_file_is_cut_in_place_unless_bytes_behind_the_cut_were_lent() {
        for (lent, in_place) in [(60_000, true), (60_001, false)] {
            let (_root, disk, name) = with_file("disk-lent-cut");
            let before = lend(&disk, &name, 0, lent);
            perform(&disk, DiskOp::Truncate { file: name.clone(), length: 60_000 }).expect("cut");
            assert_eq!(read_all(&disk, &name), Ok(DiskDone::Read(many(1).slice(..60_000))));
            assert_eq!(before.file().metadata().expect("a file").len() == 60_000, in_place);
            // What is lent from now on may be cut in place again.
            let after = lend(&disk, &name, 0, 50_000);
            perform(&disk, DiskOp::Truncate { file: name, length: 55_000 }).expect("cut");
            assert_eq!(after.file().metadata().expect("a file").len() == 55_000, !in_place);
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Append(u8, u8, Vec<Vec<u8>>),
    Read(u8, u8, u64, u64),
    Truncate(u8, u8, u64),
    Replace(u8, u8, Vec<u8>),
    Sync(u8, u8),
    Delete(u8, u8),
}

impl Step {
    fn op(&self) -> DiskOp {
        let name = |directory: &u8, name: &u8| file(&format!("topic-{directory}"), &format!("{name}.log"));
        match self {
            Step::Append(directory, file, parts) => {
                let parts = parts.iter().map(|part| Bytes::from(part.clone())).collect();
                DiskOp::Append { file: name(directory, file), parts }
            }
            Step::Read(directory, file, position, length) => {
                DiskOp::Read { file: name(directory, file), position: *position, length: *length }
            }
            Step::Truncate(directory, file, length) => {
                DiskOp::Truncate { file: name(directory, file), length: *length }
            }
            Step::Replace(directory, file, content) => {
                DiskOp::Replace { file: name(directory, file), content: content.clone().into() }
            }
            Step::Sync(directory, file) => DiskOp::Sync { file: name(directory, file) },
            Step::Delete(directory, file) => DiskOp::Delete { file: name(directory, file) },
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    let (directory, file) = (0..2_u8, 0..2_u8);
    let bytes = || prop::collection::vec(any::<u8>(), 0..20);
    let at = || 0..40_u64;
    prop_oneof![
        4 => (directory.clone(), file.clone(), prop::collection::vec(bytes(), 0..4))
            .prop_map(|(directory, file, parts)| Step::Append(directory, file, parts)),
        2 => (directory.clone(), file.clone(), at(), at())
            .prop_map(|(directory, file, position, length)| Step::Read(directory, file, position, length)),
        1 => (directory.clone(), file.clone(), at())
            .prop_map(|(directory, file, length)| Step::Truncate(directory, file, length)),
        1 => (directory.clone(), file.clone(), bytes())
            .prop_map(|(directory, file, content)| Step::Replace(directory, file, content)),
        1 => (directory.clone(), file.clone()).prop_map(|(directory, file)| Step::Sync(directory, file)),
        1 => (directory, file).prop_map(|(directory, file)| Step::Delete(directory, file)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn real_files_answer_as_the_model_does(steps in prop::collection::vec(step(), 1..40)) {
        let (_root, disk) = disk("disk-model");
        let model = MemoryDisk::new();
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        for step in &steps {
            let (real, expected) = (runtime.block_on(disk.execute(step.op())), model.perform(step.op()));
            prop_assert_eq!(real, expected, "{:?}", step);
        }
        prop_assert_eq!(disk.sync_all(), Ok(()));
        runtime.block_on(async {
            prop_assert_eq!(disk.directories().await, model.directories().await);
            for directory in ["topic-0", "topic-1", "topic-2"] {
                prop_assert_eq!(disk.list(directory).await, model.list(directory).await);
            }
            Ok(())
        })?;
    }
}

#[test]
fn a_data_directory_that_is_deleted_is_missed_once_and_not_made_anew() {
    let root = test_folder("disk-gone");
    let (disk, told) = telling(&root);
    let open = file("orders-0", "a.log");
    perform(&disk, append(&open, b"one")).expect("written");
    fs::remove_dir_all(&root).expect("removed");
    for name in [file("orders-0", "b.log"), file("orders-1", "a.log"), file("", "checkpoint")] {
        assert_eq!(perform(&disk, append(&name, b"two")), Err(DiskError::NotFound));
        let replace = DiskOp::Replace { file: name, content: Bytes::from_static(b"two") };
        assert_eq!(perform(&disk, replace), Err(DiskError::NotFound));
    }
    assert!(!root.exists());
    let told = told.borrow();
    assert!(told.len() == 1 && told[0].contains("was deleted or moved while in use"), "{told:?}");
}

/// A disk, and what it tells.
fn telling(root: &Path) -> (FileDisk, Rc<RefCell<Vec<String>>>) {
    let told = Rc::new(RefCell::new(Vec::new()));
    let hear = told.clone();
    (FileDisk::new(root, move |words| hear.borrow_mut().push(words.to_owned())), told)
}

#[cfg(unix)]
mod links {
    use std::os::unix::fs::symlink;

    use super::*;

    /// A log that was moved to another disk, with a link in its place.
    fn moved(test: &str) -> (TestFolder, FileDisk) {
        let (root, disk) = disk(test);
        perform(&disk, append(&file("orders-0", "a.log"), b"one")).expect("written");
        drop(disk);
        fs::rename(root.join("orders-0"), root.join("elsewhere")).expect("moved");
        symlink(root.join("elsewhere"), root.join("orders-0")).expect("a link");
        let disk = FileDisk::new(&root, |_| ());
        (root, disk)
    }

    #[test]
    fn a_log_is_found_where_a_link_leads_and_grows_there() {
        let (root, disk) = moved("links-folder");
        let name = file("orders-0", "a.log");
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let found = runtime.block_on(disk.directories()).expect("listed");
        assert_eq!(found, ["elsewhere", "orders-0"]);
        perform(&disk, append(&name, b"two")).expect("written");
        // A log that is emptied begins anew in the same place.
        perform(&disk, DiskOp::Delete { file: name.clone() }).expect("deleted");
        perform(&disk, append(&name, b"three")).expect("written");
        assert_eq!(fs::read_to_string(root.join("elsewhere/a.log")).expect("there"), "three");
    }

    #[test]
    fn a_log_that_is_removed_takes_its_link_with_it() {
        let (root, disk) = moved("links-removed");
        perform(&disk, DiskOp::RemoveDirectory { directory: "orders-0".into() }).expect("removed");
        assert_eq!(fs::read_dir(&*root).expect("listed").count(), 0, "neither the link nor what it led to");
    }

    #[test]
    fn a_segment_may_be_a_link_and_one_that_leads_nowhere_is_no_missing_segment() {
        let (root, disk) = disk("links-segment");
        perform(&disk, append(&file("orders-0", "a.log"), b"one")).expect("written");
        drop(disk);
        fs::rename(root.join("orders-0/a.log"), root.join("there")).expect("moved");
        symlink(root.join("there"), root.join("orders-0/a.log")).expect("a link");
        let (disk, told) = telling(&root);
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        assert_eq!(runtime.block_on(disk.list("orders-0")), Ok(vec![("a.log".to_owned(), 3)]));
        fs::remove_file(root.join("there")).expect("removed");
        assert_eq!(runtime.block_on(disk.list("orders-0")), Err(DiskError::Io));
        let told = told.borrow();
        assert!(told.len() == 1 && told[0].contains("there, which does not exist"), "{told:?}");
    }
}

#[test]
fn a_log_that_is_deleted_under_its_process_is_missed_and_not_made_anew() {
    let root = test_folder("disk-missing");
    let (disk, told) = telling(&root);
    disk.watch_names();
    let name = file("orders-0", "a.log");
    perform(&disk, append(&name, b"one")).expect("written");
    perform(&disk, append(&file("orders-1", "a.log"), b"one")).expect("written");
    fs::remove_dir_all(root.join("orders-0")).expect("removed");
    // An open file outlives its name. It is looked at now and then.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    runtime.block_on(async {
        tokio::time::sleep_until(tokio::time::Instant::now() + presence::LOOK_INTERVAL).await;
    });
    for _ in 0..2 {
        assert_eq!(perform(&disk, append(&name, b"two")), Err(DiskError::NotFound));
    }
    let other = DiskOp::Replace { file: file("orders-0", "b"), content: Bytes::new() };
    assert_eq!(perform(&disk, other), Err(DiskError::NotFound));
    assert!(!root.join("orders-0").exists());
    perform(&disk, append(&file("orders-1", "a.log"), b"two")).expect("nothing is wrong there");
    // Its topic is deleted, and another one has the name.
    perform(&disk, DiskOp::RemoveDirectory { directory: "orders-0".into() }).expect("nothing to do");
    perform(&disk, append(&name, b"new")).expect("written");
    let told = told.borrow();
    assert!(told.len() == 1 && told[0].contains("orders-0 was deleted or moved while in use"), "{told:?}");
}

#[test]
fn a_file_that_is_deleted_under_its_process_is_not_made_anew() {
    let root = test_folder("disk-missing-file");
    let (disk, told) = telling(&root);
    let name = file("orders-0", "a.log");
    perform(&disk, append(&name, b"one")).expect("written");
    perform(&disk, append(&file("orders-0", "b.log"), b"one")).expect("written");
    fs::remove_file(root.join("orders-0/a.log")).expect("removed");
    disk.0.handles.borrow_mut().close_all();
    assert_eq!(perform(&disk, append(&name, b"two")), Err(DiskError::NotFound));
    assert!(told.borrow()[0].contains("a.log was deleted or moved while in use"), "{told:?}");
}

#[cfg(unix)]
#[test]
fn a_segment_that_the_disk_has_changed_is_told_of_when_it_is_first_sent() {
    use crate::storage::{BatchBuilder, Compression};
    use crate::time::Timestamp;
    let (root, disk) = disk("disk-changed");
    let batch = |base: i64| {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(Timestamp(1), None, Some(&[b'x'; 1000]), &[]);
        let mut bytes = batch.build().to_vec();
        bytes[..8].copy_from_slice(&base.to_be_bytes());
        Bytes::from(bytes)
    };
    let parts: Vec<Bytes> = (20..3020).map(batch).collect();
    let size = parts[0].len();
    for name in ["00000000000000000020.log", "00000000000000003020.log"] {
        perform(&disk, DiskOp::Append { file: file("orders-0", name), parts: parts.clone() })
            .expect("written");
    }
    drop(disk);
    let changed = root.join("orders-0/00000000000000000020.log");
    let mut segment = File::options().write(true).open(changed).expect("there");
    let at = segment.seek(SeekFrom::Start(2000 * size as u64 + 500));
    at.and_then(|_| segment.write_all(b"y")).expect("written");

    let (disk, told) = telling(&root);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    for name in ["00000000000000003020.log", "00000000000000000020.log"] {
        let (file, length) = (file("orders-0", name), 100 * size as u64);
        for _ in 0..2 {
            let op = DiskOp::ReadToSend { file: file.clone(), position: 0, length, search: None };
            runtime.block_on(disk.execute(op)).expect("readers get what is there");
        }
    }
    runtime.block_on(async {
        let is_told = async {
            while told.borrow().is_empty() {
                tokio::time::sleep_until(tokio::time::Instant::now() + STARVED_BACKOFF).await;
            }
        };
        futures_util::future::select(pin!(disk.check_files()), pin!(is_told)).await;
    });
    let told = told.borrow();
    assert!(told.len() == 1 && told[0].contains("0020.log is corrupt at offset 2020"), "{told:?}");
}

/// For a process of its own, which the next test starts: the limit holds for a whole process.
#[test]
#[ignore = "needs a limit"]
fn writes_more_than_a_file_may_have() {
    let root = test_folder("disk-limit");
    let (disk, told) = telling(&root);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        super::super::limits::survive_size_limit();
        let op = DiskOp::Append { file: file("orders-0", "a.log"), parts: vec![many(1)] };
        assert_eq!(disk.execute(op).await, Err(DiskError::Full));
    });
    let told = told.borrow();
    assert!(told.len() == 1 && told[0].contains("ulimit -f"), "{told:?}");
}

#[cfg(unix)]
#[test]
fn a_file_that_may_not_grow_is_an_error_and_not_the_end_of_the_process() {
    let test = "driver::real::disk::tests::writes_more_than_a_file_may_have";
    let output = std::process::Command::new("sh")
        .args(["-c", "ulimit -f 100 && exec \"$0\" --ignored --exact \"$1\""])
        .arg(std::env::current_exe().expect("this program"))
        .arg(test)
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("1 passed"), "{output:?}");
}

/// As when a broker with very many logs stops.
#[test]
fn a_crowd_of_operations_leaves_what_each_alone_would() {
    let (root, disk) = disk("disk-crowd");
    let logs = 0..2 * u64::try_from(CROWD).expect("small");
    let directory = |log: u64| format!("orders-{log}");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    let all = logs.clone().map(|log| {
        let disk = &disk;
        async move {
            let (written, replaced) = (file(&directory(log), "a.log"), file(&directory(log), "b.snapshot"));
            disk.execute(append(&written, b"one")).await?;
            disk.execute(DiskOp::Sync { file: written }).await?;
            let content = Bytes::copy_from_slice(&log.to_be_bytes());
            disk.execute(DiskOp::Replace { file: replaced, content }).await
        }
    });
    let done = runtime.block_on(futures_util::future::join_all(all));
    assert!(done.iter().all(Result::is_ok), "{done:?}");
    assert_eq!((disk.0.queued.get(), disk.0.unsynced.borrow().len()), (0, 0));
    for log in logs {
        let folder = root.join(directory(log));
        let read = |name| read_all(&disk, &file(&directory(log), name));
        assert_eq!(read("a.log"), Ok(DiskDone::Read(Bytes::from_static(b"one"))));
        let replaced = Bytes::copy_from_slice(&log.to_be_bytes());
        assert_eq!(read("b.snapshot"), Ok(DiskDone::Read(replaced)));
        assert_eq!(fs::read_dir(&folder).expect("a folder").count(), 2, "nothing is left aside");
    }
}

/// As when a broker becomes the leader of very many partitions.
#[test]
fn files_that_were_cut_to_nothing_are_closed_elsewhere() {
    let (_root, disk) = disk("disk-cut");
    let kept = disk.0.handles.borrow().count_max.min(handles::FEW);
    let names: Vec<FileName> = (0..kept + 50).map(|log| file(&format!("orders-{log}"), "epochs")).collect();
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().expect("a runtime");
    disk.0.pace.never_slow();
    runtime.block_on(async {
        // The only thread is busy until we look.
        let (go, wait) = std::sync::mpsc::channel::<()>();
        let busy = tokio::task::spawn_blocking(move || wait.recv());
        for name in &names {
            disk.execute(append(name, b"0 1")).await.expect("written");
            disk.execute(DiskOp::Truncate { file: name.clone(), length: 0 }).await.expect("cut");
            disk.execute(append(name, b"0 2")).await.expect("written");
        }
        assert_eq!(disk.0.handles.borrow().closing(), 50);
        go.send(()).expect("it waits");
        busy.await.expect("no panic").expect("it was told");
    });
    drop(runtime);
    assert_eq!(disk.0.handles.borrow().closing(), 0);
    for name in &names {
        assert_eq!(read_all(&disk, name), Ok(DiskDone::Read(Bytes::from_static(b"0 2"))));
    }
}

/// Appends to another log while `work` waits for the only other thread, and calls `look` before that thread is free.
fn append_beside(disk: &FileDisk, work: impl Future<Output = DiskOutcome>, look: impl FnOnce()) {
    disk.0.pace.never_slow();
    let other = file("other-0", "a.log");
    perform(disk, append(&other, b"one")).expect("written");
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().expect("a runtime");
    runtime.block_on(async {
        let (go_on, waits) = std::sync::mpsc::channel::<()>();
        tokio::task::spawn_blocking(move || waits.recv());
        let mut work = pin!(work);
        assert_eq!(futures_util::FutureExt::now_or_never(work.as_mut()), None);
        disk.execute(append(&other, b"two")).await.expect("written");
        look();
        drop(go_on);
        work.await.expect("done");
    });
}

#[test]
fn even_small_files_are_deleted_on_another_thread() {
    let name = file("orders-0", "a.log");
    let whole = DiskOp::RemoveDirectory { directory: name.directory.clone() };
    for op in [DiskOp::Delete { file: name.clone() }, whole] {
        let (root, disk) = disk("disk-deleting");
        perform(&disk, append(&name, b"one")).expect("written");
        append_beside(&disk, disk.execute(op), || assert!(disk.path(&name).exists()));
        assert!(!root.join("orders-0").exists());
    }
}

#[test]
fn work_in_the_background_leaves_threads_for_a_flush() {
    let (root, disk) = disk("disk-background");
    let replace = |log| DiskOp::Replace { file: file(&format!("orders-{log}"), "a"), content: Bytes::new() };
    let all = (0..2 * BACKGROUND_MAX).map(|log| disk.execute_in_background(replace(log)));
    let all = async { futures_util::future::try_join_all(all).await.map(|_| DiskDone::Done) };
    append_beside(&disk, all, || assert_eq!(disk.0.device.available_permits(), SYNCS_MAX - BACKGROUND_MAX));
    assert!((0..2 * BACKGROUND_MAX).all(|log| root.join(format!("orders-{log}/a")).exists()));
}

#[test]
fn a_file_that_is_made_just_after_its_directory_went_has_its_name_synced() {
    let (root, disk) = disk("disk-made-again");
    let [old, new] = ["a.log", "b.log"].map(|name| file("orders-0", name));
    perform(&disk, append(&old, b"one")).expect("written");
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().expect("a runtime");
    runtime.block_on(async {
        let deleting = disk.execute(DiskOp::Delete { file: old }).shared();
        while root.join("orders-0").exists() && deleting.clone().now_or_never().is_none() {
            // Behind what the deletion has given to the only thread.
            elsewhere(|| Ok(())).await.expect("nothing");
        }
        assert!(!root.join("orders-0").exists());
        disk.execute(append(&new, b"two")).await.expect("written");
        deleting.await.expect("deleted");
    });
    assert!(disk.sync_begins(&new).is_some());
}

#[test]
fn a_file_is_made_while_another_thread_removes_its_empty_directory() {
    let root = test_folder("disk-race");
    let (directory, path) = (root.join("orders-0"), root.join("orders-0/a.log"));
    let both = std::sync::Barrier::new(2);
    let rounds = || (0..3_000).inspect(|_| _ = both.wait());
    let failed = std::thread::scope(|threads| {
        threads.spawn(|| rounds().for_each(|_| _ = fs::remove_dir(&directory)));
        let make = || create_file(&root, "orders-0", &path).and_then(|_| fs::remove_file(&path));
        rounds().filter(|_| make().is_err()).count()
    });
    assert_eq!(failed, 0);
}
