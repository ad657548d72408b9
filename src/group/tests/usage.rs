//! Per-job usage and failure reasons, which are not part of the digest.

use proptest::prelude::*;

use super::generate::batches;
use super::*;
use crate::group::{JobUsage, Restore};

pub(super) fn sizes(view: &View) -> Vec<(String, u64, u64, u64)> {
    let row = |job: &JobUsage| (job.job().to_owned(), job.groups, job.series, job.bytes);
    view.jobs().map(row).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn incremental_usage_equals_that_of_a_restored_state(batches in batches(1..30)) {
        let mut store = GroupStore::new(HASH_KEY);
        for (batch, index) in batches.iter().zip(1..) {
            store.apply(index, batch);
            let (view, mut restore) = (store.view(), Restore::new(HASH_KEY));
            view.items().for_each(|item| restore.push(&item.key, &item.value).unwrap());
            prop_assert_eq!(sizes(&view), sizes(&restore.finish().unwrap().view()));
            prop_assert_eq!(view.jobs().map(|job| job.bytes).sum::<u64>(), view.state_bytes());
            prop_assert_eq!(view.jobs().map(|job| job.series).sum::<u64>(), view.series_count());
        }
    }
}

#[test]
fn counts_and_failure_reasons_survive_a_push_a_delete_and_a_rekey() {
    let mut fixture = Fixture::with([put("a/i=1", "m 1\n"), put("a/i=2", "m 1\n")]);
    let reason = format!("first{}last", "é".repeat(9000));
    fixture.apply(Change::FailedPush { key: key("a/i=2"), reason, schedule: None });
    fixture.apply(delete("a/i=1"));
    fixture.hash_key = Some([7; 16]);
    fixture.apply(put("a/i=2", "m 2\n"));
    let view = fixture.store.view();
    let job = view.jobs().next().unwrap();
    assert_eq!((job.groups, job.pushes, job.refused), (1, 4, 1));
    let kept = view.group(&key("a/i=2")).unwrap().failure_reason().unwrap();
    assert!(kept.starts_with("first") && kept.ends_with("last") && kept.len() < 600, "{kept}");
}
