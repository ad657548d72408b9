//! After the operator has restored the correct flags, the ready replicas of a cluster serve the same
//! data, including every push that one of them accepts. Pushes are accepted if a majority of the last
//! cluster's disks is intact.

use std::collections::{BTreeMap, BTreeSet};

use super::case::Case;
use super::{FinalState, Finding, OperatorLog, StatusSample};

pub(super) const NAME: &str = "convergence";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(operator_log) = &case.evidence.operator_log else {
        return Finding::Skipped("not a run of the `operator` nemesis".to_owned());
    };
    let ready: Vec<&FinalState> =
        operator_log.final_states.iter().filter(|state| state.ready).collect();
    for one in &ready {
        let is_elsewhere = |name: &&String| {
            ready.iter().any(|other| other.replica == **name && other.cluster != one.cluster)
        };
        if let Some(acceptor) = one.lacks.iter().find(|name| !is_elsewhere(name)) {
            let replica = &one.replica;
            return Finding::Fail(format!(
                "{replica} is ready but lacks the push accepted by {acceptor}"
            ));
        }
        let mut members = ready.iter().filter(|other| other.cluster == one.cluster);
        if let Some(other) = members.find(|other| other.bytes != one.bytes) {
            let (a, b) = (&one.replica, &other.replica);
            return Finding::Fail(format!("{a} and {b} are ready but serve different data"));
        }
    }
    if operator_log.final_states.iter().any(|state| state.accepts_pushes) {
        return Finding::Pass;
    }
    match count_intact(operator_log, &case.evidence.status_samples) {
        Some((intact, voters)) if intact * 2 > voters => Finding::Fail(format!(
            "no replica accepts a push, though {intact} of {voters} disks of the last cluster are intact"
        )),
        _ => Finding::Pass,
    }
}

/// The number of intact disks of the cluster that served last, and its number of voters.
fn count_intact(operator_log: &OperatorLog, samples: &[StatusSample]) -> Option<(usize, usize)> {
    let last = samples.iter().rfind(|sample| sample.ready && sample.votes.is_some())?;
    let members = samples.iter().filter(|sample| sample.cluster == last.cluster);
    let newest: BTreeMap<&str, &StatusSample> =
        members.map(|sample| (&*sample.replica, sample)).collect();
    let is_intact = |sample: &&&StatusSample| {
        let mut final_states = operator_log.final_states.iter();
        final_states.any(|state| state.replica == sample.replica && state.disk == sample.disk)
    };
    // A disk and its copy are one voter.
    let nodes: BTreeSet<&str> = newest
        .values()
        .filter(is_intact)
        .filter_map(|sample| sample.votes.as_ref().map(|(node, _)| node.as_str()))
        .collect();
    Some((nodes.len(), last.votes.as_ref()?.1))
}
