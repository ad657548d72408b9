//! Split-brain protection: a new cluster stops serving soon if it lists, and is listed by, replicas
//! of a live cluster. Two clusters that started out of each other's reach both keep serving.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::case::Case;
use super::{Finding, StatusSample};

pub(super) const NAME: &str = "one_cluster";

/// How long two clusters may serve side by side, including a margin for a busy machine.
const NOTICED_WITHIN: u64 = 12_000_000_000;
/// A replica without a sample for this long may have exited.
const FRESH: u64 = 2_000_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(operator_log) = &case.evidence.operator_log else {
        return Finding::Skipped("not a run of the `operator` nemesis".to_owned());
    };
    // The replica's bit in the `knows` mask.
    let number = |replica: &str| replica.strip_prefix('g')?.parse::<u32>().ok()?.checked_sub(1);
    let mut last: BTreeMap<u32, &StatusSample> = BTreeMap::new();
    let mut since: BTreeMap<(u32, u32), u64> = BTreeMap::new();
    let mut clusters: BTreeSet<&str> = BTreeSet::new();
    for now in
        case.evidence.status_samples.iter().filter(|sample| sample.at < operator_log.restored_at)
    {
        let Some(me) = number(&now.replica) else { continue };
        last.insert(me, now);
        let is_new = now.ready && clusters.insert(&now.cluster);
        for (other, sample) in last.iter().filter(|(other, _)| **other != me) {
            let pair = (me.min(*other), me.max(*other));
            let are_peers = now.knows >> other & sample.knows >> me & 1 == 1;
            let fresh = now.at - sample.at < FRESH;
            if !(are_peers && fresh && now.ready && sample.ready && now.cluster != sample.cluster) {
                since.remove(&pair);
                continue;
            }
            if is_new {
                since.insert(pair, now.at);
            }
            let Some(first) = since.get(&pair).copied() else { continue };
            if now.at - first > NOTICED_WITHIN {
                let [from, to] = [first, now.at].map(Duration::from_nanos);
                return Finding::Fail(format!(
                    "from {from:.1?} to {to:.1?} {} was ready in cluster {}, and {} in {}",
                    now.replica, now.cluster, sample.replica, sample.cluster
                ));
            }
        }
    }
    Finding::Pass
}
