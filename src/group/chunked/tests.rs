use std::collections::BTreeMap;
use std::sync::OnceLock;

use proptest::prelude::*;

use super::*;

#[derive(Debug, Clone, PartialEq)]
struct Item {
    key: u32,
    opens: bool,
    fills: bool,
}

impl Keyed for Item {
    type Key = u32;

    fn key(&self) -> &u32 {
        &self.key
    }
}

impl Entry for Item {
    type Cache = OnceLock<Vec<u32>>;

    fn opens_chunk(&self) -> bool {
        self.opens
    }
    fn fills_chunk(&self) -> bool {
        self.fills
    }
}

fn shape(list: &Chunked<Item>) -> Vec<Vec<Item>> {
    list.chunks().map(|chunk| chunk.entries().to_vec()).collect()
}

/// Compares with the list built from scratch, and each filled cache with its chunk.
fn check(list: &Chunked<Item>, expected: &BTreeMap<u32, Item>) {
    let fresh = Chunked::from_sorted(expected.values().cloned());
    assert_eq!(shape(list), shape(&fresh));
    assert_eq!(list.len(), expected.len());
    assert_eq!(list.is_empty(), expected.is_empty());
    assert!(list.pages.iter().all(|page| !page.is_empty()));
    let keys_of = |chunk: &Chunk<Item>| chunk.entries().iter().map(|e| e.key).collect::<Vec<_>>();
    for chunk in list.chunks() {
        let keys = keys_of(chunk);
        assert_eq!(chunk.cache().get_or_init(|| keys.clone()), &keys);
    }
}

#[derive(Debug, Clone)]
enum Step {
    Insert(Item),
    Remove(u32),
    Modify(u32, bool, bool),
    Keep,
}

fn step() -> impl Strategy<Value = Step> {
    let item = (0..300_u32, 0..4_u8, 0..12_u8).prop_map(|(key, opens, fills)| Item {
        key,
        opens: opens == 0,
        fills: fills == 0,
    });
    prop_oneof![
        6 => item.prop_map(Step::Insert),
        3 => (0..300_u32).prop_map(Step::Remove),
        1 => (0..300_u32, any::<bool>(), any::<bool>()).prop_map(|(k, o, f)| Step::Modify(k, o, f)),
        1 => Just(Step::Keep),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn behaves_like_a_map_with_history_independent_chunks(
        steps in prop::collection::vec(step(), 1..400),
    ) {
        let mut list = Chunked::default();
        let mut model = BTreeMap::new();
        let mut kept: Vec<(Chunked<Item>, BTreeMap<u32, Item>)> = Vec::new();
        for step in steps {
            match step {
                Step::Insert(item) => {
                    let old = model.insert(item.key, item.clone());
                    prop_assert_eq!(list.insert(item), old);
                }
                Step::Remove(key) => prop_assert_eq!(list.remove(&key), model.remove(&key)),
                Step::Modify(key, opens, fills) => {
                    let change = |e: &mut Item| (e.opens, e.fills) = (opens, fills);
                    let found = model.get_mut(&key).map(change);
                    prop_assert_eq!(list.modify(&key, change), found);
                }
                Step::Keep => {
                    check(&list, &model);
                    kept.push((list.clone(), model.clone()));
                }
            }
        }
        check(&list, &model);
        for key in 0..300 {
            prop_assert_eq!(list.get(&key), model.get(&key));
        }
        for (copy, then) in &kept {
            check(copy, then);
        }
    }
}

#[test]
fn an_insertion_has_the_same_result_with_any_hint() {
    let item = |key| Item { key, opens: key % 6 == 0, fills: false };
    let items: BTreeMap<_, _> = (1..30).map(|half| (2 * half, item(2 * half))).collect();
    let list = Chunked::from_sorted(items.values().cloned());
    assert_eq!(list.pages.len(), 2);
    let positions = (0..3).flat_map(|page| (0..9).map(move |chunk| Position { page, chunk }));
    let hints: Vec<_> =
        positions.flat_map(|at| (0..5).map(move |index| Hint { at, index })).collect();
    for key in 0..61 {
        let mut expected = items.clone();
        let old = expected.insert(key, item(key));
        for mut hint in hints.iter().copied() {
            assert_eq!(list.get_after(&key, &mut { hint }), old.as_ref());
            let mut changed = list.clone();
            assert_eq!(
                changed.modify_after(&key, &mut { hint }, |it| *it.key()),
                old.as_ref().map(|_| key)
            );
            assert_eq!(changed.insert_near(item(key), &mut hint, |it| it.key.cmp(&key)), old);
            check(&changed, &expected);
            assert_eq!(list.is_gap(hint, |it| it.key.cmp(&key)), old.is_none() && key > 2, "{key}");
        }
    }
}

#[test]
fn a_change_keeps_the_caches_of_other_chunks() {
    let items: Vec<_> =
        (0..100).map(|key| Item { key, opens: key % 10 == 0, fills: false }).collect();
    let mut list = Chunked::from_sorted(items);
    let fill = |list: &Chunked<Item>| {
        list.chunks().for_each(|c| {
            c.cache().get_or_init(Vec::new);
        });
    };
    let filled = |list: &Chunked<Item>| list.chunks().filter(|c| c.cache().get().is_some()).count();
    fill(&list);
    let before = list.clone();
    list.modify(&55, |_| ());
    assert_eq!(filled(&list), 9);
    list.remove(&11);
    assert_eq!(filled(&list), 8);
    assert_eq!(filled(&before), 10);
}

#[test]
fn many_entries_at_one_end_make_many_pages() {
    let mut list = Chunked::default();
    for key in 0..10_000 {
        list.insert(Item { key, opens: true, fills: false });
    }
    let pages = list.pages.len();
    assert!((50..400).contains(&pages), "{pages} pages");
    assert!(list.pages.iter().all(|page| page.len() < 400));
    assert!(list.iter().map(|e| e.key).eq(0..10_000));
    for key in (0..10_000).rev() {
        assert!(list.remove(&key).is_some());
    }
    assert!(list.is_empty() && list.pages.is_empty());
}

#[test]
fn appended_runs_form_the_chunks_of_one_sorted_list() {
    let item = |key| Item { key, opens: key % 5 == 0, fills: key % 41 == 0 };
    let (mut list, mut expected) = (Chunked::default(), BTreeMap::new());
    for len in 0..40 {
        let start = list.last().map_or(1, |last: &Item| last.key + 1);
        let (before, then) = (list.clone(), expected.clone());
        list.append((start..start + len).map(item).collect());
        expected.extend((start..start + len).map(|key| (key, item(key))));
        check(&list, &expected);
        check(&before, &then);
    }
    assert!((10..30).contains(&list.pages.len()));
}
