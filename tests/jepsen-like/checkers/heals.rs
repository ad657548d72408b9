//! Every replica serves pushes and scrapes again within 10 s after the faults end.

use std::collections::BTreeSet;
use std::time::Duration;

use super::case::Case;
use super::{Finding, Guarantee};

pub(super) const NAME: &str = "heals";

const HEAL_MAX: Duration = Duration::from_secs(10);

pub(super) fn check(case: &Case<'_>) -> Finding {
    let evidence = case.evidence;
    if !evidence.heal_tried {
        return Finding::Skipped("the runner did not wait for healing".to_owned());
    }
    let Some(after) = evidence.healed_after.map(Duration::from_nanos) else {
        return Finding::Fail("the replicas did not heal".to_owned());
    };
    // A follower starts an election after at most two election timeouts.
    let election = evidence.guarantee.map_or(0, Guarantee::election_seconds);
    if after > HEAL_MAX + Duration::from_secs(2 * election) {
        return Finding::Fail(format!("healing took {after:?}"));
    }
    let served = evidence.served.iter().map(String::as_str).collect();
    let read = case.final_reads().map(|read| read.op.replica.as_str()).collect();
    let lacks = |what: &str, by: BTreeSet<&str>| {
        let (some, all) = (by.len(), evidence.replicas);
        (some < all).then(|| Finding::Fail(format!("only {some} of {all} replicas {what}")))
    };
    lacks("served a push and a scrape after the faults", served)
        .or_else(|| lacks("served the final read", read))
        .unwrap_or(Finding::Pass)
}
