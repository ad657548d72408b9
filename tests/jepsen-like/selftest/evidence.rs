//! Mutations that make the runner's evidence invalid.

#![expect(clippy::unnecessary_wraps, reason = "all mutations share one signature")]

use super::mutate::Run;
use crate::checkers::{
    CutOff, Evidence, Fault, LogIndexes, RequiredCoverage, Resources, StatusSample, Usage,
};
use crate::history::{Action, Op, OpError, Outcome};

const SECOND: u64 = 1_000_000_000;

/// The replicas' digests differ.
pub(super) fn other_digest((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    "other".clone_into(&mut evidence.digests.last_mut()?.digest);
    Some((history.clone(), evidence))
}

/// Replicas that take too long to serve again.
pub(super) fn slow_healing((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    evidence.healed_after = Some(11 * SECOND);
    Some((history.clone(), evidence))
}

/// A replica accepts no push after the faults.
pub(super) fn no_push_after_healing((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    evidence.served.pop()?;
    Some((history.clone(), evidence))
}

/// A replica does not respond to its final read.
pub(super) fn no_final_read((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let read = history.ops.iter_mut().rfind(|op| op.last)?;
    read.outcome = Outcome::Unknown(OpError { status: None, detail: "no response".to_owned() });
    read.scraped = None;
    Some((history, evidence.clone()))
}

/// A replica serves a request while it is cut off.
pub(super) fn success_without_majority((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    let op = history.ops.iter().find(|op| op.position().is_some())?;
    evidence.cut_off.push(CutOff { replica: op.replica.clone(), from: op.called, to: op.returned });
    Some((history.clone(), evidence))
}

/// A response that no fault excuses.
pub(super) fn unexpected_response((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let op = history.ops.iter_mut().find(|op| op.position().is_none())?;
    let error = OpError { status: Some(200), detail: "no headers".to_owned() };
    op.outcome = Outcome::Unknown(error);
    Some((history, evidence.clone()))
}

/// A replica that keeps clients waiting while it is cut off.
pub(super) fn hanging_without_majority(run: &Run) -> Option<Run> {
    let error = OpError { status: None, detail: "no response".to_owned() };
    cut_off(run, Outcome::Unknown(error), 5 * SECOND)
}

/// A cut-off replica returns another status than 503.
pub(super) fn wrong_status_without_majority(run: &Run) -> Option<Run> {
    let error = OpError { status: Some(500), detail: "internal error".to_owned() };
    cut_off(run, Outcome::Unknown(error), SECOND / 2)
}

/// A cut-off replica returns 507, although its disk has space.
pub(super) fn limit_without_majority(run: &Run) -> Option<Run> {
    let error = OpError { status: Some(507), detail: "too many groups".to_owned() };
    cut_off(run, Outcome::Rejected(error), SECOND / 2)
}

/// A cut-off replica returns its 503 too late.
pub(super) fn late_error_without_majority(run: &Run) -> Option<Run> {
    let error = OpError { status: Some(503), detail: "no quorum: no leader".to_owned() };
    cut_off(run, Outcome::Rejected(error), 2 * SECOND)
}

/// A replica that is cut off and only ever breaks connections.
pub(super) fn no_response_without_majority(run: &Run) -> Option<Run> {
    let error = || OpError { status: None, detail: "connection reset".to_owned() };
    let mut broken = cut_off(run, Outcome::Unknown(error()), SECOND / 2)?;
    let one = broken.0.ops.last()?.clone();
    broken.0.ops.extend((1..9).map(|more| Op { id: one.id + more, ..one.clone() }));
    Some(broken)
}

/// Adds a scrape at a cut-off replica whose timeout is 1 s.
fn cut_off((history, evidence): &Run, outcome: Outcome, took: u64) -> Option<Run> {
    let (mut history, mut evidence) = (history.clone(), evidence.clone());
    let called = 1_000 * SECOND;
    let returned = called + took;
    history.ops.push(Op {
        id: 1 << 50,
        client: 1 << 50,
        replica: "a".to_owned(),
        called,
        returned,
        action: Action::Scrape,
        key: None,
        outcome,
        scraped: None,
        last: false,
    });
    evidence.cut_off.push(CutOff { replica: "a".to_owned(), from: called, to: returned });
    evidence.deadline = SECOND;
    Some((history, evidence))
}

/// A replica leaks a resource.
pub(super) fn leak((history, evidence): &Run, leaks: fn(&mut Usage)) -> Option<Run> {
    let mut evidence = evidence.clone();
    let before = Usage { rss_bytes: 50 << 20, fds: 40, threads: 12, log_bytes: 1 << 20 };
    let mut after = before;
    leaks(&mut after);
    evidence.resources.push(Resources { replica: "a".to_owned(), before, after });
    Some((history.clone(), evidence))
}

fn sample(at: u64, replica: &str, term: u64, applied: u64, leader: &str) -> StatusSample {
    let (replica, leader) = (replica.to_owned(), leader.to_owned());
    StatusSample { at, replica, term, applied, leader, ..StatusSample::default() }
}

fn with_samples((history, evidence): &Run, status_samples: Vec<StatusSample>) -> Option<Run> {
    Some((history.clone(), Evidence { status_samples, ..evidence.clone() }))
}

/// A replica returns to an earlier leader of the same term, which has a lower vote.
pub(super) fn vote_regresses(run: &Run) -> Option<Run> {
    let led_by = |at, leader: &str, leader_id: &str| StatusSample {
        leader_id: leader_id.to_owned(),
        ..sample(at, "a", 3, 10, leader)
    };
    let leaderless = sample(3, "a", 3, 10, "");
    with_samples(
        run,
        vec![led_by(1, "a", "1f"), led_by(2, "b", "2e"), leaderless, led_by(4, "a", "1f")],
    )
}

/// A replica that has forgotten what it had applied.
pub(super) fn applied_falls(run: &Run) -> Option<Run> {
    with_samples(run, vec![sample(1, "a", 3, 10, "a"), sample(2, "a", 3, 9, "a")])
}

/// Two replicas diverge temporarily.
pub(super) fn temporary_fork(run: &Run) -> Option<Run> {
    let at_64 = |digest: &str| Some((64, digest.to_owned()));
    let first = StatusSample { checkpoint: at_64("x"), ..sample(1, "a", 3, 70, "a") };
    let other = StatusSample { checkpoint: at_64("y"), ..sample(2, "b", 3, 80, "a") };
    with_samples(run, vec![first, other])
}

const LOG: LogIndexes =
    LogIndexes { purged: 5, snapshot: 8, committed: 11, last: 12, vote_term: 3 };

/// A sample of a replica at applied index 10 with these log indexes.
fn with_log(log: LogIndexes) -> StatusSample {
    StatusSample { log: Some(log), ..sample(1, "a", 3, 10, "a") }
}

/// The log was compacted beyond the newest snapshot.
pub(super) fn compacted_too_far(run: &Run) -> Option<Run> {
    with_samples(run, vec![with_log(LOG), with_log(LogIndexes { purged: 9, ..LOG })])
}

/// The log was compacted beyond the applied index.
pub(super) fn compacted_but_not_applied(run: &Run) -> Option<Run> {
    with_samples(run, vec![with_log(LogIndexes { purged: 11, ..LOG })])
}

/// A disk that has forgotten a vote.
pub(super) fn forgotten_vote(run: &Run) -> Option<Run> {
    let after = StatusSample { at: 2, start: 1, ..with_log(LogIndexes { vote_term: 2, ..LOG }) };
    with_samples(run, vec![with_log(LOG), after])
}

/// Valid samples that look suspicious: a vote not yet persisted at exit, a snapshot being installed,
/// a corrupt snapshot, and an older version that reports no log indexes.
pub(super) fn valid_samples() -> Vec<StatusSample> {
    let follower = StatusSample { leader: "b".to_owned(), ..with_log(LOG) };
    let unsaved = StatusSample { at: 2, term: 4, ..follower.clone() };
    let restarted = StatusSample { at: 3, start: 1, ..follower.clone() };
    let installing = LogIndexes { committed: 90, ..LOG };
    let installing = StatusSample { at: 4, log: Some(installing), ..restarted.clone() };
    let corrupt = LogIndexes { purged: 9, snapshot: 7, ..LOG };
    let corrupt = StatusSample { at: 5, start: 2, log: Some(corrupt), ..follower.clone() };
    let older = StatusSample { at: 6, start: 3, log: None, ..follower.clone() };
    let newer = StatusSample { at: 7, start: 4, ..follower.clone() };
    vec![follower, unsaved, restarted, installing, corrupt, older, newer]
}

/// A log that ends before what is committed.
pub(super) fn committed_and_missing(run: &Run) -> Option<Run> {
    with_samples(run, vec![with_log(LogIndexes { committed: 13, ..LOG })])
}

/// A process that has lost a snapshot.
pub(super) fn snapshot_falls(run: &Run) -> Option<Run> {
    let earlier = with_log(LOG);
    with_samples(
        run,
        vec![earlier, StatusSample { at: 2, ..with_log(LogIndexes { snapshot: 7, ..LOG }) }],
    )
}

/// A replica got no request during a long cut-off.
pub(super) fn cut_off_without_requests((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    let from = 1_000 * SECOND;
    evidence.cut_off.push(CutOff { replica: "a".to_owned(), from, to: from + 9 * SECOND });
    Some((history.clone(), evidence))
}

/// Clock shifts cause a leader change.
pub(super) fn flapping((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    evidence.leader_changes = 1;
    evidence.due = RequiredCoverage { leader_changes_max: Some(0), ..RequiredCoverage::default() };
    Some((history.clone(), evidence))
}

/// No replica reached one of the scheduled failpoints.
pub(super) fn missed_failpoint((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    let name = "power-cut-at any respond".to_owned();
    evidence.faults = vec![Fault { name, on: Vec::new(), from: 0, to: SECOND }];
    let failpoints = ["respond", "vote-save-after"].map(str::to_owned).to_vec();
    evidence.due = RequiredCoverage { faults: 1, failpoints, ..RequiredCoverage::default() };
    Some((history.clone(), evidence))
}

/// The cluster stalls during a fault that leaves a majority.
pub(super) fn stall_with_a_majority((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    let long_after = 1_000 * SECOND;
    let name = "kill leader".to_owned();
    evidence.faults =
        vec![Fault { name, on: Vec::new(), from: long_after, to: long_after + 3 * SECOND }];
    evidence.due =
        RequiredCoverage { faults: 1, written_after: 2 * SECOND, ..RequiredCoverage::default() };
    Some((history.clone(), evidence))
}

/// The cluster accepts no pushes for longer than any fault explains.
pub(super) fn stuck(run: &Run) -> Option<Run> {
    let error = OpError { status: Some(503), detail: "no quorum: no leader".to_owned() };
    let (history, mut evidence) = cut_off(run, Outcome::Rejected(error), SECOND / 2)?;
    evidence.due = RequiredCoverage { stall_max: 40 * SECOND, ..RequiredCoverage::default() };
    Some((history, evidence))
}

/// No scrape succeeds during a fault that leaves a majority.
pub(super) fn unreadable(run: &Run) -> Option<Run> {
    let (history, mut evidence) = stall_with_a_majority(run)?;
    evidence.due = RequiredCoverage { written_after: 0, scraped_after: 2 * SECOND, ..evidence.due };
    Some((history, evidence))
}

/// No inconsistent push was recorded as failed.
pub(super) fn unrecorded((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    evidence.due = RequiredCoverage { failed_pushes: 1, ..RequiredCoverage::default() };
    Some((history.clone(), evidence))
}

/// The expected leader change did not happen.
pub(super) fn idle((history, evidence): &Run) -> Option<Run> {
    let mut evidence = evidence.clone();
    evidence.faults = vec![Fault { name: "kill".to_owned(), on: Vec::new(), from: 0, to: SECOND }];
    evidence.due = RequiredCoverage { faults: 1, leader_changes: 1, ..RequiredCoverage::default() };
    Some((history.clone(), evidence))
}
