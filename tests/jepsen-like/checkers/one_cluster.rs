//! No new cluster serves beside a live one whose replicas it knows, but for the time that it takes to
//! notice. Two clusters that began apart both keep serving.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::case::Case;
use super::{Finding, Sighting};

pub(super) const NAME: &str = "one_cluster";

/// How long two clusters may go on side by side, and how long a machine with much to do may take more.
const NOTICED_WITHIN: u64 = 12_000_000_000;
/// Who has not been seen for longer may have ended.
const FRESH: u64 = 2_000_000_000;

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(estate) = &case.evidence.estate else {
        return Finding::Skipped("no operator was at work".to_owned());
    };
    // In the order in which the others know them.
    let number = |replica: &str| replica.strip_prefix('g')?.parse::<u32>().ok()?.checked_sub(1);
    let mut last: BTreeMap<u32, &Sighting> = BTreeMap::new();
    let mut since: BTreeMap<(u32, u32), u64> = BTreeMap::new();
    let mut begun: BTreeSet<&str> = BTreeSet::new();
    for now in case.evidence.sightings.iter().filter(|seen| seen.at < estate.put_right) {
        let Some(me) = number(&now.replica) else { continue };
        last.insert(me, now);
        let is_new = now.ready && begun.insert(&now.cluster);
        for (other, seen) in last.iter().filter(|(other, _)| **other != me) {
            let pair = (me.min(*other), me.max(*other));
            let know = now.knows >> other & seen.knows >> me & 1 == 1;
            let fresh = now.at - seen.at < FRESH;
            if !(know && fresh && now.ready && seen.ready && now.cluster != seen.cluster) {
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
                    now.replica, now.cluster, seen.replica, seen.cluster
                ));
            }
        }
    }
    Finding::Pass
}
