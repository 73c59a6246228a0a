//! docs/operate.md tells how a cluster goes on when most controllers have lost their disks: its steps, with its words.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};

use tribunal_engine::driver::real::EventListener;
use tribunal_engine::event::Event;
use tribunal_engine::id::{DirectoryId, NodeId};
use tribunal_engine::quorum::{ElectionState, QUORUM_STATE};
use tribunal_serve::{ClusterPlan, Data, Ending, Running, ServerProperties, Wake};

const METADATA: &str = "__cluster_metadata-0";

fn started(data: &Path, tell: &Sender<Event>) -> Running {
    let plan = ClusterPlan::new(3, None, 0, ServerProperties::default(), false).expect("a plan");
    let open = plan.open(&Data::Kept(data.to_owned())).expect("free ports");
    let tell = tell.clone();
    let hear: EventListener = Arc::new(move |_, fact| drop(fact.map(|event| tell.send(event.clone()))));
    Running::start(open, &hear, None).expect("threads")
}

fn start_and_stop(data: &Path) {
    let mut running = started(data, &channel().0);
    assert!(running.wait_until_ready());
    assert_eq!(running.stop(), Ending::Clean);
}

/// Starts a cluster that has lost its majority. Answers the line `voters ...` after the error.
fn named_voters(data: &Path) -> BTreeMap<NodeId, DirectoryId> {
    let (tell, heard) = channel();
    let mut running = started(data, &tell);
    let waker = running.waker();
    let listener = std::thread::spawn(move || {
        let mut events = heard.iter().skip_while(|event| !matches!(event, Event::QuorumLost { .. }));
        let named = events.find_map(|event| match event {
            Event::QuorumVoters { directories, .. } => Some(directories),
            _ => None,
        });
        waker.send(Wake::Interrupted).expect("somebody waits");
        named
    });
    assert!(!running.wait_until_ready(), "it has no majority");
    running.stop();
    listener.join().expect("no panic").expect("the ids of the voters")
}

fn replace_folder(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).expect("removed");
    }
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("an entry");
        if entry.file_name() != "voter.id" {
            fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
        }
    }
}

#[test]
fn a_cluster_goes_on_with_the_metadata_of_the_only_controller_that_has_its_disk() {
    let data = std::env::temp_dir().join(format!("tribunal-serve-{}-manual", std::process::id()));
    let folder = |id: i32| -> PathBuf { data.join(format!("broker-{id}")) };
    start_and_stop(&data);
    for lost in [1, 2] {
        fs::remove_dir_all(folder(lost)).expect("removed");
    }
    let named = named_voters(&data);
    for other in [1, 2] {
        replace_folder(&folder(3).join(METADATA), &folder(other).join(METADATA));
        let file = folder(other).join("meta.properties");
        let text = fs::read_to_string(&file).expect("readable");
        let lines = text.lines().map(|line| match line.split_once('=') {
            Some(("directory.id", _)) => format!("directory.id={}\n", named[&NodeId(other)]),
            _ => format!("{line}\n"),
        });
        fs::write(&file, lines.collect::<String>()).expect("written");
    }
    for id in [1, 2, 3] {
        for file in ["committed-metadata", ".kafka_cleanshutdown", "__cluster_metadata-0/committed-metadata"]
        {
            let file = folder(id).join(file);
            assert!(!file.exists() || fs::remove_file(&file).is_ok());
        }
    }
    start_and_stop(&data);
    fs::remove_dir_all(data).expect("removed");
}

#[test]
fn damaged_notes_of_votes_can_be_deleted_on_all_controllers_at_once() {
    let data = std::env::temp_dir().join(format!("tribunal-serve-{}-votes", std::process::id()));
    start_and_stop(&data);
    let metadata = |id: i32| data.join(format!("broker-{id}")).join(METADATA);
    let log = |id| fs::read(metadata(id).join("00000000000000000000.log")).expect("a log");
    let before = [1, 2, 3].map(log);
    for id in [1, 2, 3] {
        fs::write(metadata(id).join(QUORUM_STATE), "").expect("written");
    }
    let mut running = started(&data, &channel().0);
    assert!(!running.wait_until_ready(), "no controller knows how it has voted");
    assert_eq!(running.stop(), Ending::Failed);
    drop(running);

    let advice = ElectionState::decode(b"").expect_err("empty").to_string();
    assert!(advice.contains("Delete this file and nothing else"), "{advice}");
    for id in [1, 2, 3] {
        fs::remove_file(metadata(id).join(QUORUM_STATE)).expect("removed");
    }
    start_and_stop(&data);
    for (id, before) in [1, 2, 3].into_iter().zip(before) {
        assert!(log(id).starts_with(&before), "controller {id} goes on with the metadata it had");
    }
    fs::remove_dir_all(data).expect("removed");
}
