use super::OrdMap;
use crate::changed_keys::ChangedKeys;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, RangeBounds};

fn assert_same(map: &OrdMap<u32, u32>, model: &BTreeMap<u32, u32>, rng: &mut StdRng, keys: u32) {
    assert_eq!(map.iter().len(), model.len());
    assert!(map.iter().eq(model) && map.iter().rev().eq(model.iter().rev()));
    assert_eq!(map.get_min().map(|it| &it.0), model.keys().next());
    assert_eq!(map.get_max().map(|it| &it.0), model.keys().next_back());
    let bounds = <(_, _)>::from([(); 2].map(|()| {
        let key = rng.random_range(0..keys);
        [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][rng.random_range(0..3)]
    }));
    let (mut actual, mut expected) = (map.range(bounds), model.iter().filter(|(key, _)| bounds.contains(*key)));
    for _ in 0..model.len() + 2 {
        if rng.random() {
            assert_eq!(actual.next(), expected.next(), "{bounds:?}");
        } else {
            assert_eq!(actual.next_back(), expected.next_back(), "{bounds:?}");
        }
    }
}

#[test]
fn behaves_like_a_btree_map_while_it_grows_and_shrinks() {
    for (seed, keys) in [3, 20, 40, 300, 400, 6000].into_iter().enumerate() {
        let mut rng = StdRng::seed_from_u64(seed as u64);
        let (mut map, mut model) = (OrdMap::default(), BTreeMap::new());
        let (mut earlier, mut earlier_model) = (map.clone(), model.clone());
        for (phase, inserts) in [0.9, 0.5, 0.0, 1.0, 0.1, 1.0, 0.0, 0.7, 0.2].into_iter().enumerate() {
            for step in 0..keys {
                let key = [keys - 1 - step, rng.random_range(0..keys), step][phase % 3];
                assert_eq!(map.get(&key), model.get(&key));
                if !rng.random_bool(inserts) {
                    assert_eq!(map.remove(&key), model.remove(&key));
                } else if rng.random() {
                    assert_eq!(map.insert(key, step % 3), model.insert(key, step % 3));
                } else {
                    *map.get_or_default(key) += 1;
                    *model.entry(key).or_default() += 1;
                }
                if rng.random_range(0..keys) < 8 {
                    assert_same(&map, &model, &mut rng, keys);
                    assert_same(&earlier, &earlier_model, &mut rng, keys);
                    let changed = (0..keys).filter(|key| model.get(key) != earlier_model.get(key));
                    assert_eq!(BTreeSet::from_iter(map.changed_keys(&earlier)), changed.collect());
                    (earlier, earlier_model) = (map.clone(), model.clone());
                }
            }
        }
    }
}

#[test]
fn sorted_runs_mix_with_other_writes() {
    let mut rng = StdRng::seed_from_u64(1);
    let (mut map, mut model) = (OrdMap::default(), BTreeMap::new());
    for step in 0..300 {
        let (earlier, earlier_model) = (map.clone(), model.clone());
        let end = model.keys().next_back().map_or(0, |last| last + 1);
        let start = if step % 5 == 4 { rng.random_range(0..=end) } else { end };
        let run = (start..start + rng.random_range(0..70)).map(|key| (key, step));
        map.extend_sorted(run.clone());
        model.extend(run);
        let first = rng.random_range(0..=end + 70);
        for key in first..first + rng.random_range(0..40) {
            assert_eq!(map.remove(&key), model.remove(&key));
        }
        assert_eq!(map.get(&start), model.get(&start));
        if step % 10 == 0 {
            assert_same(&map, &model, &mut rng, end + 1);
            let changed = (0..end + 70).filter(|key| model.get(key) != earlier_model.get(key));
            assert_eq!(BTreeSet::from_iter(map.changed_keys(&earlier)), changed.collect());
        }
    }
    for (key, value) in model {
        assert_eq!(map.remove(&key), Some(value));
    }
    assert!(map.is_empty());
}

#[test]
fn comparing_versions_skips_what_they_share() {
    let mut map = OrdMap::default();
    (0..10_000).for_each(|key| _ = map.insert(key, 0));
    let earlier = map.clone();
    assert!(map.remove(&10_000).is_none() && map.get_mut(&10_000).is_none() && map.ptr_eq(&earlier));
    map.insert(5000, 1);
    let mut visited = Vec::new();
    map.visit_unshared(&earlier, &mut |key, _| visited.push(*key));
    assert!(visited.contains(&5000) && visited.len() <= 16, "{visited:?}");
}
