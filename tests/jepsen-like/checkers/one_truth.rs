//! After an operator's work, when everybody runs with the flags that all have: the ready replicas of a
//! cluster show the same, with every push that one of them takes, and pushes are taken if a majority of
//! the disks of the last cluster is whole.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::{Estate, Finding, Sighting, Stand};

pub(super) const NAME: &str = "one_truth";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(estate) = &case.evidence.estate else {
        return Finding::Skipped("no operator was at work".to_owned());
    };
    let ready: Vec<&Stand> = estate.stands.iter().filter(|stand| stand.ready).collect();
    for one in &ready {
        let is_elsewhere = |name: &&String| {
            ready.iter().any(|other| other.replica == **name && other.cluster != one.cluster)
        };
        if let Some(taker) = one.lacks.iter().find(|name| !is_elsewhere(name)) {
            let replica = &one.replica;
            return Finding::Fail(format!(
                "{replica} is ready and lacks what was taken by {taker}"
            ));
        }
        let mut members = ready.iter().filter(|other| other.cluster == one.cluster);
        if let Some(other) = members.find(|other| other.bytes != one.bytes) {
            let (a, b) = (&one.replica, &other.replica);
            return Finding::Fail(format!("{a} and {b} are ready, and show different things"));
        }
    }
    if estate.stands.iter().any(|stand| stand.takes) {
        return Finding::Pass;
    }
    match whole(estate, &case.evidence.sightings) {
        Some((whole, voters)) if whole * 2 > voters => Finding::Fail(format!(
            "nobody takes a push, though {whole} of {voters} disks of the last cluster are whole"
        )),
        _ => Finding::Pass,
    }
}

/// How many disks of the cluster that took requests last are as they were, and of how many.
fn whole(estate: &Estate, sightings: &[Sighting]) -> Option<(usize, usize)> {
    let last = sightings.iter().rfind(|seen| seen.ready && seen.votes.is_some())?;
    let of_it = sightings.iter().filter(|seen| seen.cluster == last.cluster);
    let newest: BTreeMap<&str, &Sighting> = of_it.map(|seen| (&*seen.replica, seen)).collect();
    let is_whole = |seen: &&&Sighting| {
        let mut stands = estate.stands.iter();
        stands.any(|stand| stand.replica == seen.replica && stand.disk == seen.disk)
    };
    // A disk and its copy are one voter.
    let nodes: BTreeSet<&str> = newest
        .values()
        .filter(is_whole)
        .filter_map(|seen| seen.votes.as_ref().map(|(node, _)| node.as_str()))
        .collect();
    Some((nodes.len(), last.votes.as_ref()?.1))
}
