//! Random operations have the same results as with the collections and the sort of `std`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use rand_core::{Rng, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::{CompactSort, OrderedMap, OrderedSet};

fn numbers(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut stream = Xoshiro256PlusPlus::seed_from_u64(seed);
    move |below| stream.next_u64() % below
}

/// Takes from both ends, as the bits of `ends` say.
fn from_both_ends<T>(mut all: impl DoubleEndedIterator<Item = T>, ends: u64) -> Vec<T> {
    (0..).map_while(|n| if ends >> (n % 64) & 1 == 0 { all.next() } else { all.next_back() }).collect()
}

#[test]
fn a_map_behaves_like_a_btree_map() {
    for seed in 0..200 {
        let (mut below, mut ours, mut model) = (numbers(seed), OrderedMap::new(), BTreeMap::new());
        let keys = 2 + seed;
        for step in 0..400 {
            // A third of the seeds have rising keys.
            let key = if seed % 3 == 0 { step + below(3) } else { below(keys) };
            macro_rules! same {
                ($map:ident => $operation:expr) => {
                    let expected = {
                        let $map = &mut model;
                        format!("{:?}", $operation)
                    };
                    let $map = &mut ours;
                    assert_eq!(format!("{:?}", $operation), expected, "seed {seed}, step {step}");
                };
            }
            let (other, ends) = (below(key + keys), below(u64::MAX));
            let bounds = [key.min(other), key.max(other) + 1].map(|key| match below(3) {
                0 => Bound::Included(key),
                1 => Bound::Excluded(key),
                _ => Bound::Unbounded,
            });
            match below(100) {
                0..35 => {
                    same!(map => map.insert(key, step));
                }
                35..40 => {
                    same!(map => *map.entry(key).and_modify(|value| *value *= 2).or_insert(1));
                }
                40..50 => {
                    same!(map => *map.entry(key).or_default() += 1);
                }
                50..72 => {
                    same!(map => map.remove(&other));
                }
                72..78 => {
                    same!(map => map.pop_first());
                }
                78..85 => {
                    same!(map => map.get_mut(&other).map(|value| *value += 1));
                }
                85..96 => {
                    same!(map => from_both_ends(map.range((bounds[0], bounds[1])), ends));
                }
                96 => {
                    same!(map => map.retain(|key, value| (key / 5 + *value / 99) % 3 != other % 3));
                }
                97 => {
                    same!(map => map.values_mut().for_each(|value| *value += 2));
                }
                98 => {
                    same!(map => map.split_off(&other));
                }
                _ => {
                    same!(map => *map = map.split_off(&(other / 4)));
                }
            }
            ours.assert_invariants();
            same!(map => (map.len(), map.get(&other), map.contains_key(&key), map.first_key_value(), map.last_key_value()));
            assert!(ours.iter().eq(&model), "seed {seed}, step {step}");
        }
        assert_eq!(ours, model.clone().into_iter().rev().collect());
        assert!(ours.into_iter().eq(model));
    }
}

#[test]
fn a_set_behaves_like_a_btree_set() {
    let mut below = numbers(1);
    let start: Vec<u64> = (0..30).map(|_| below(50)).collect();
    let (mut ours, mut model) = (OrderedSet::from_iter(start.clone()), BTreeSet::from_iter(start));
    for _ in 0..1_000 {
        let [added, removed] = [below(50), below(50)];
        assert_eq!(
            (ours.insert(added), ours.remove(&removed)),
            (model.insert(added), model.remove(&removed))
        );
        assert_eq!((ours.first(), ours.last(), ours.len()), (model.first(), model.last(), model.len()));
        assert_eq!(ours.get(&(added / 2)), model.get(&(added / 2)));
        assert!(ours.range(added..).eq(model.range(added..)));
        assert_eq!(format!("{ours:?}"), format!("{model:?}"));
    }
    let (one, both) = (OrderedSet::from([1]), OrderedSet::from([1, 2]));
    assert!(one.is_subset(&both) && !both.is_subset(&one) && both != OrderedSet::from([1, 3]));
    assert!(ours.into_iter().eq(model));
}

#[test]
fn the_sort_is_stable() {
    let mut below = numbers(1);
    for len in (0..40).chain([1_000]) {
        let mut ours: Vec<_> = (0..len).map(|place| (below(8), place)).collect();
        let mut model = ours.clone();
        ours.compact_sort_by_key(|(key, _)| *key);
        model.sort_by_key(|(key, _)| *key);
        assert_eq!(ours, model);
    }
}
