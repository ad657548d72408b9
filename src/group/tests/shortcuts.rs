//! Each fast path leads to the same state as the plain implementation.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::generate::batches;
use super::persistence::assert_same;
use super::usage::sizes;
use super::*;
use crate::group::Group;

fn store_after(batches: &[Batch]) -> GroupStore {
    let mut store = GroupStore::new(HASH_KEY);
    for (batch, index) in batches.iter().zip(1..) {
        let terms = BatchHeader { hash_key: None, ..batch.terms };
        store.apply_entry(index, &Batch { terms, ..batch.clone() });
    }
    store
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn bulk_removal_equals_removal_one_by_one(batches in batches(5..30), chosen: u32) {
        let (mut plain, mut fast) = (store_after(&batches), store_after(&batches));
        let some = |store: &GroupStore| -> Vec<Arc<Group>> {
            let numbered = store.groups.iter().zip(0..);
            numbered.filter(|(_, n)| chosen >> n & 1 == 1).map(|(it, _)| Arc::clone(it)).collect()
        };
        drop((plain.take_dirty(), fast.take_dirty()));
        plain.remove_one_by_one(&some(&plain));
        fast.remove_in_one_pass(some(&fast).into_iter().rev().collect());
        assert_same(&plain, &fast);
        prop_assert_eq!(sizes(&plain.view()), sizes(&fast.view()));
        let dirty = |store: &mut GroupStore| BTreeMap::from_iter(store.take_dirty().into_items());
        prop_assert_eq!(dirty(&mut plain), dirty(&mut fast));
    }

    #[test]
    fn catching_up_equals_rehashing_the_later_state(batches in batches(6..30)) {
        let mut store = store_after(&batches[..3]);
        let mut early = store.view().rehash([9; 16]);
        for (batch, index) in batches[3..].iter().zip(4..) {
            let terms = BatchHeader { hash_key: None, ..batch.terms };
            store.apply_entry(index, &Batch { terms, ..batch.clone() });
            if index % 4 == 0 {
                early.catch_up(store.view());
            }
        }
        early.catch_up(store.view());
        let (mut plain, late) = (store.clone(), store.view().rehash([9; 16]));
        plain.adopt(late);
        store.adopt(early);
        assert_same(&plain, &store);
    }

}
