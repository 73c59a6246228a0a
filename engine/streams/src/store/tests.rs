//! A store against a map, on every backend.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::{Just, ProptestConfig, Strategy, prop_oneof, proptest};

use super::{Backend, Entry, Layout, MemoryBackend, Place, Store};

#[derive(Clone, Debug)]
enum Step {
    Put(Vec<u8>, Place, Option<u8>),
    Fetch(Vec<u8>, i64, i64),
    Expire(i64),
    Commit,
    Abort,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let key = || vec(1..3_u8, 0..3);
    let put = (key(), 0..8_i64, 0..2_i64, proptest::option::weighted(0.8, 0..9_u8));
    let step = prop_oneof![
        6 => put.prop_map(|(key, time, tail, value)| Step::Put(key, Place { time, tail }, value)),
        2 => (key(), -1..8_i64, -1..8_i64).prop_map(|(key, from, to)| Step::Fetch(key, from, to)),
        1 => (-1..8_i64).prop_map(Step::Expire),
        2 => Just(Step::Commit),
        1 => Just(Step::Abort),
    ];
    vec(step, 0..60)
}

/// By time, key and tail.
type Id = (i64, Vec<u8>, i64);
type Model = BTreeMap<Id, u8>;

fn plain(entries: Vec<Entry>) -> Vec<(Id, u8)> {
    entries
        .into_iter()
        .map(|one| ((one.place.time, one.key.to_vec(), one.place.tail), one.stored.value[0]))
        .collect()
}

fn follows_the_model(layout: Layout, backend: Box<dyn Backend>, steps: Vec<Step>) {
    let (mut store, mut restored) = (Store::in_memory("s", layout), Store::in_memory("s", layout));
    store.replace_backend(backend).unwrap();
    let (mut model, mut committed) = (Model::new(), Model::new());
    for step in steps {
        match step {
            Step::Put(key, place, value) => {
                store.observe(place.time);
                store.put(&key, place, value.as_ref().map(std::slice::from_ref), 7);
                model.remove(&(place.time, key.clone(), place.tail));
                model.extend(value.map(|value| ((place.time, key, place.tail), value)));
            }
            Step::Fetch(key, from, to) => {
                let expected = model
                    .clone()
                    .into_iter()
                    .filter(|((time, own, _), _)| *own == key && (from..=to).contains(time));
                assert_eq!(plain(store.fetch(&key, from..=to).unwrap()), Vec::from_iter(expected));
            }
            Step::Expire(until) => {
                let kept = model.split_off(&(until + 1, Vec::new(), 0));
                assert_eq!(
                    plain(store.expire(until).unwrap()),
                    Vec::from_iter(std::mem::replace(&mut model, kept))
                );
            }
            Step::Commit => {
                store.changelog().unwrap().iter().for_each(|record| restored.restore(record).unwrap());
                store.commit(None).unwrap();
                assert_eq!(restored.contents().unwrap(), store.contents().unwrap());
                committed.clone_from(&model);
            }
            Step::Abort => {
                let backend = store.replace_backend(Box::new(MemoryBackend::default())).unwrap();
                store.replace_backend(backend).unwrap();
                model.clone_from(&committed);
            }
        }
    }
    assert_eq!(Model::from_iter(plain(store.entries().unwrap())), model);
    store.clear().unwrap();
    assert_eq!(store.contents().unwrap(), []);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn in_memory(steps in steps(), layout in prop_oneof![Just(Layout::Window), Just(Layout::Session)]) {
        follows_the_model(layout, Box::new(MemoryBackend::default()), steps);
    }

    #[cfg(feature = "persistent")]
    #[test]
    fn in_a_file(steps in steps()) {
        let directory = tempfile::tempdir().unwrap();
        follows_the_model(Layout::Window, Box::new(super::FileBackend::open(&directory.path().join("s")).unwrap()), steps);
    }
}

#[cfg(feature = "persistent")]
#[test]
fn a_file_keeps_state_time_and_checkpoint_and_has_one_user() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app/s");
    let open = || {
        let mut store = Store::in_memory("s", Layout::Window);
        store.replace_backend(Box::new(super::FileBackend::open(&path).unwrap())).unwrap();
        store
    };
    let (mut store, checkpoint) = (open(), Some(super::Checkpoint { topic: 9, offset: 2 }));
    store.observe(5);
    store.put(b"k", Place::at(5), Some(b"v"), 5);
    store.commit(checkpoint).unwrap();
    let committed = store.contents().unwrap();
    store.put(b"j", Place::at(6), Some(b"uncommitted"), 6);
    assert!(super::FileBackend::open(&path).is_err());
    drop(store);
    let store = open();
    assert_eq!(
        (store.contents().unwrap(), store.checkpoint().unwrap(), store.time()),
        (committed, checkpoint, 5)
    );
}
