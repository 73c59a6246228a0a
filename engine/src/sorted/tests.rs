//! A map against the one of the standard library, and the sizes of its runs.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::{RUN_MAX, SortedMap};

#[derive(Clone, Debug)]
enum Change {
    /// Every so many of the keys from here to there.
    Insert(u16, u16, usize),
    Remove(u16, u16),
    Count(u16),
    PopFirst(u8),
    /// All but these.
    Retain(u16, u16),
    Clear,
}

fn change() -> impl Strategy<Value = Change> {
    let (key, many) = (0_u16..600, 0_u16..200);
    prop_oneof![
        6 => (key.clone(), many.clone(), 1_usize..4).prop_map(|(from, many, step)| Change::Insert(from, from + many, step)),
        3 => (key.clone(), many.clone()).prop_map(|(from, many)| Change::Remove(from, from + many)),
        6 => key.clone().prop_map(Change::Count),
        2 => (0_u8..80).prop_map(Change::PopFirst),
        2 => (key, many).prop_map(|(from, many)| Change::Retain(from, from + many)),
        1 => Just(Change::Clear),
    ]
}

proptest! {
    #[test]
    fn a_map_does_what_a_btree_map_does(changes in prop::collection::vec(change(), 0..40)) {
        let (mut map, mut model) = (SortedMap::new(), BTreeMap::new());
        for (value, change) in changes.into_iter().enumerate() {
            match change {
                Change::Insert(from, to, step) => for key in (from..to).step_by(step) {
                    prop_assert_eq!(map.insert(key, value), model.insert(key, value));
                },
                Change::Remove(from, to) => for key in from..to {
                    prop_assert_eq!(map.remove(&key), model.remove(&key));
                },
                Change::Count(key) => {
                    *map.get_or_default(&key) += 1;
                    *model.entry(key).or_default() += 1;
                }
                Change::PopFirst(times) => for _ in 0..times {
                    prop_assert_eq!(map.pop_first(), model.pop_first());
                },
                Change::Retain(from, to) => {
                    map.retain(|key, _| !(from..to).contains(key));
                    model.retain(|key, _| !(from..to).contains(key));
                }
                Change::Clear => {
                    map.clear();
                    model.clear();
                }
            }
            prop_assert!(map.iter().eq(&model));
            prop_assert_eq!((map.len(), map.first()), (model.len(), model.first_key_value()));
            prop_assert!((0..800).all(|key| map.get(&key) == model.get(&key)));
        }
        prop_assert!(map.values_mut().eq(model.values_mut()));
        prop_assert!(map.into_iter().eq(model));
    }
}

#[test]
fn an_entry_that_fills_a_run_is_found_wherever_the_run_is_cut() {
    for new in 0..=RUN_MAX {
        let mut map: SortedMap<usize, usize> = (0..RUN_MAX).map(|key| (2 * key + 1, 0)).collect();
        *map.get_or_default(&(2 * new)) = 7;
        assert_eq!((map.get(&(2 * new)), map.values().sum::<usize>()), (Some(&7), 7));
    }
}

#[test]
fn no_change_moves_more_than_one_run() {
    let map: SortedMap<u32, ()> = (0..10_000).map(|key| (key * 7_919 % 10_000, ())).collect();
    assert_eq!(map.len(), 10_000);
    assert!(map.others().iter().chain([&map.first]).all(|run| (RUN_MAX / 2..=RUN_MAX).contains(&run.len())));
}

#[test]
fn runs_that_lose_most_of_their_entries_give_back_their_memory() {
    let all: SortedMap<u32, ()> = (0..10_000).map(|key| (key, ())).collect();
    let (mut one_by_one, mut at_once) = (all.clone(), all);
    for key in (0..10_000).filter(|key| key % 32 != 0) {
        one_by_one.remove(&key);
    }
    at_once.retain(|key, ()| key % 32 == 0);
    for map in [one_by_one, at_once] {
        assert!(map.others().iter().map(Vec::capacity).sum::<usize>() <= 4 * map.len());
    }
}
