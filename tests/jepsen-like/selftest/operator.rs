//! Invalid final states after operator actions, and losses that such actions excuse.

#![expect(clippy::unnecessary_wraps, reason = "all mutations share one signature")]

use super::mutate::{self, Run};
use super::simulate::{REPLICAS, Script, simulate};
use super::{Failed, verdict_of};
use crate::checkers::{
    EventKind, Evidence, FinalState, Finding, OperatorEvent, OperatorLog, StatusSample,
};

const SECOND: u64 = 1_000_000_000;
/// A time after the end of any simulated history.
const LATE: u64 = 1 << 62;

fn final_state(replica: &str) -> FinalState {
    let (replica, cluster) = (replica.to_owned(), "c".to_owned());
    FinalState { replica, ready: true, cluster, accepts_pushes: true, ..FinalState::default() }
}

fn sample(at: u64, replica: &str, cluster: &str) -> StatusSample {
    StatusSample {
        at,
        replica: replica.to_owned(),
        cluster: cluster.to_owned(),
        ready: true,
        knows: 0b111,
        votes: Some((replica.to_owned(), REPLICAS.len())),
        ..StatusSample::default()
    }
}

/// Adds these operator events and a healthy final state to a run.
pub(super) fn operated((history, evidence): &Run, events: &[(EventKind, &str)]) -> Run {
    let event = |(what, replica): &(EventKind, &str)| OperatorEvent {
        at: LATE - 1,
        what: *what,
        replica: (*replica).to_owned(),
    };
    let operator_log = OperatorLog {
        founders: REPLICAS.len(),
        events: events.iter().map(event).collect(),
        restored_at: LATE,
        final_states: REPLICAS.map(final_state).to_vec(),
    };
    let seen = [0, LATE].map(|at| REPLICAS.map(|replica| sample(at, replica, "c")));
    let evidence = Evidence {
        operator_log: Some(operator_log),
        status_samples: seen.concat(),
        ..evidence.clone()
    };
    (history.clone(), evidence)
}

fn with_final_states(run: &Run, change: fn(&mut [FinalState])) -> Option<Run> {
    let (history, mut evidence) = operated(run, &[]);
    change(&mut evidence.operator_log.as_mut()?.final_states);
    Some((history, evidence))
}

/// Two ready replicas serve different data.
pub(super) fn different_final_states(run: &Run) -> Option<Run> {
    with_final_states(run, |final_states| final_states[0].bytes = 1)
}

/// A replica lacks a push that another accepted.
pub(super) fn one_sided_push(run: &Run) -> Option<Run> {
    with_final_states(run, |final_states| final_states[1].lacks = vec!["a".to_owned()])
}

/// No replica accepts a push, though all disks are intact.
pub(super) fn intact_but_unavailable(run: &Run) -> Option<Run> {
    with_final_states(run, |final_states| {
        for state in final_states {
            state.accepts_pushes = false;
        }
    })
}

/// A replica is not ready and suggests no remedy.
pub(super) fn no_remedy(run: &Run) -> Option<Run> {
    with_final_states(run, |final_states| {
        final_states[2].ready = false;
        "leader: failed: none for 17 s".clone_into(&mut final_states[2].reason);
    })
}

/// Split brain: two replicas that list each other stay ready in different clusters.
pub(super) fn split_brain(run: &Run) -> Option<Run> {
    let (history, mut evidence) = operated(run, &[]);
    let seen = |second| [("g1", "c"), ("g2", "d")].map(|(g, id)| sample(second * SECOND, g, id));
    evidence.status_samples = (0..20).flat_map(seen).collect();
    Some((history, evidence))
}

/// A push is lost although only one disk was rolled back, after full replication.
pub(super) fn lost_with_one_disk(run: &Run) -> Option<Run> {
    Some(operated(&mutate::lost_push(run)?, &[(EventKind::Level, "c"), (EventKind::RollBack, "a")]))
}

/// Pushes may be lost if two of three disks were emptied, or one while the others may have lagged.
pub(super) fn excused(script: &Script) -> Result<(), Failed> {
    let Some(lost) = mutate::lost_push(&simulate(script)) else { return Ok(()) };
    let (level, one, other) =
        ((EventKind::Level, "c"), (EventKind::Emptied, "a"), (EventKind::Emptied, "b"));
    for events in [&[level, one, other][..], &[one], &[(EventKind::Copied, "a"), level, other]] {
        let (history, evidence) = operated(&lost, events);
        let found = verdict_of(&history, &evidence, "no_lost_push");
        if found != Finding::Pass {
            return Err(format!("{events:?} should excuse the loss: {found:?}"));
        }
    }
    Ok(())
}
