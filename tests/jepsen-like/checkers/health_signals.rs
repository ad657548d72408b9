//! Health signals match what clients experience: while pushes fail, the alert, the status and soon
//! `/-/ready` report it; while pushes succeed, no signal reports an outage.

use std::collections::BTreeMap;
use std::time::Duration;

use super::case::Case;
use super::{Finding, Guarantee, HealthLevel, HealthSample, HealthSignal};
use crate::history::{Action, Op, Outcome};

pub(super) const NAME: &str = "health_signals";

const SECOND: u64 = 1_000_000_000;
/// The alert and the status allow 2 s or two election timeouts for an election, and then have this time.
const REPORTED_WITHIN: u64 = 3 * SECOND;
/// `/-/ready` allows 5 s or four election timeouts, and then has this time.
const UNREADY_WITHIN: u64 = 2 * SECOND;
/// How long a signal may still report an outage after pushes succeed again.
const CLEARED_WITHIN: u64 = 3 * SECOND;
/// How long before the clients a signal may notice the start or end of an outage.
const AHEAD: u64 = 2 * SECOND;
/// A longer gap between two observations ends a span.
const SILENCE_MAX: u64 = SECOND;
/// How recent an operation must be to count for a sample.
const RECENT: u64 = 2 * SECOND;

/// `/-/ready` checks that may fail while pushes succeed, to divert traffic to healthier replicas.
const DIVERTING_CHECKS: [&str; 4] = ["stopping", "caught-up", "disk", "member"];
/// Health issues that affect only the reporting replica.
const LOCAL_ISSUES: [&str; 2] = ["disk_full", "behind"];

/// A time interval.
#[derive(Debug, Clone, Copy)]
struct Span {
    from: u64,
    to: u64,
}

impl Span {
    fn has(self, from: u64, to: u64) -> bool {
        self.from <= from && to <= self.to
    }
}

/// The interval of an observation, and whether the condition held.
type Observation = (Span, bool);

/// The spans in which the condition held throughout, from its first confirmation to its last check.
fn true_spans(observations: impl Iterator<Item = Observation>) -> Vec<Span> {
    let mut spans = Vec::new();
    let mut current: Option<Span> = None;
    let mut known = 0;
    for (seen, holds) in observations {
        if !holds || seen.from > known + SILENCE_MAX {
            spans.extend(current.take());
        }
        known = known.max(seen.to);
        if holds {
            let from = current.map_or(known, |span| span.from);
            current = Some(Span { from, to: seen.from });
        }
    }
    spans.extend(current);
    spans
}

/// When pushes at one replica were failing, and when they were succeeding.
struct PushOutcomes {
    failing: Vec<Span>,
    working: Vec<Span>,
}

impl PushOutcomes {
    fn new(replica: &str, case: &Case<'_>) -> PushOutcomes {
        let pushes = || {
            let ops = case.history.ops.iter().filter(|op| op.replica == replica && is_push(op));
            let ops = ops.filter(|op| !is_over_limit(op));
            ops.map(|op| (Span { from: op.called, to: op.returned }, op.position().is_some()))
        };
        let mut pushes: Vec<Observation> = pushes().collect();
        pushes.sort_by_key(|(span, _)| span.from);
        // Audited runs have the default timeout, with which a push may wait out an outage.
        let is_prompt =
            |span: &Span| case.evidence.audits.is_empty() || span.to - span.from <= SECOND;
        let working =
            true_spans(pushes.iter().map(|(span, works)| (*span, *works && is_prompt(span))));
        let failing = true_spans(pushes.iter().map(|(span, works)| (*span, !works)));
        PushOutcomes { failing, working }
    }
}

fn is_push(op: &Op) -> bool {
    matches!(op.action, Action::Put { .. } | Action::Post { .. } | Action::Inconsistent { .. })
}

/// A full store rejects a push for a limit, which is neither a success nor a failure.
fn is_over_limit(op: &Op) -> bool {
    matches!(&op.outcome, Outcome::Rejected(error)
        if error.status == Some(507) && ["--limits.memory", "the data volume"].iter().any(|it| error.detail.contains(it)))
}

pub(super) fn check(case: &Case<'_>) -> Finding {
    let mut by_replica: BTreeMap<&str, Vec<&HealthSample>> = BTreeMap::new();
    for sample in &case.evidence.health_samples {
        by_replica.entry(&sample.replica).or_default().push(sample);
    }
    let mut checked = 0;
    for (replica, samples) in by_replica {
        let clients = PushOutcomes::new(replica, case);
        for signal in [HealthSignal::Alert, HealthSignal::Status, HealthSignal::Ready] {
            let own = samples.iter().copied().filter(|sample| sample.signal == signal);
            match check_signal(case, &clients, own) {
                Ok(count) => checked += count,
                Err(why) => return Finding::Fail(why),
            }
        }
        if let Some(why) = ready_despite_local_issue(&samples) {
            return Finding::Fail(why);
        }
    }
    match checked {
        0 => Finding::Skipped(
            "no samples during a long period of successful or failing pushes".to_owned(),
        ),
        _ => Finding::Pass,
    }
}

/// Returns how many samples could be compared with the history, or describes the first wrong one.
fn check_signal<'a>(
    case: &Case<'_>,
    clients: &PushOutcomes,
    samples: impl Iterator<Item = &'a HealthSample>,
) -> Result<u64, String> {
    let mut checked = 0;
    let mut last: Option<&HealthSample> = None;
    let (mut since, mut last_red) = (0, 0);
    let mut unhealthy_since = None;
    for sample in samples {
        // After a restart or a gap in its responses, the replica needs time to notice an outage.
        let is_continuous = |last: &HealthSample| {
            last.start == sample.start && sample.called <= last.returned.saturating_add(SILENCE_MAX)
        };
        if !last.is_some_and(is_continuous) {
            since = sample.returned;
        }
        last = Some(sample);
        // A quorum may return too briefly for a push to succeed; the grace period then restarts.
        if sample.level == HealthLevel::Red {
            last_red = sample.returned;
        }
        // A leader change leaves a few milliseconds without a leader, during which pushes wait.
        unhealthy_since =
            unhealthy_since.or(Some(sample.called)).filter(|_| sample.level != HealthLevel::Green);
        let is_unhealthy = unhealthy_since.is_some_and(|start| sample.called >= start + SECOND);
        let within = |spans: &[Span], grace: u64| {
            let from = sample.called.saturating_sub(grace);
            from >= since && spans.iter().any(|span| span.has(from, sample.returned + AHEAD))
        };
        let election = case.evidence.guarantee.map_or(0, Guarantee::election_seconds) * SECOND;
        let grace = match sample.signal {
            HealthSignal::Ready => (4 * election).max(5 * SECOND) + UNREADY_WITHIN,
            _ => (2 * election).max(2 * SECOND) + REPORTED_WITHIN,
        };
        if within(&clients.failing, grace) && !may_stay_ready(case, sample, grace) {
            checked += 1;
            if sample.level != HealthLevel::Red
                && sample.called >= last_red + grace
                && !reports_own_full_disk(case, sample)
            {
                return Err(describe("pushes fail", sample));
            }
        } else if within(&clients.working, CLEARED_WITHIN) {
            checked += 1;
            if is_unhealthy && !is_diverting(sample) {
                return Err(describe("pushes succeed", sample));
            }
        }
    }
    Ok(checked)
}

fn describe(clients: &str, sample: &HealthSample) -> String {
    let (at, reasons) = (Duration::from_nanos(sample.called), sample.reasons.join(", "));
    let HealthSample { replica, signal, level, .. } = sample;
    format!("at {at:.1?} {clients} at {replica}, and its {signal:?} is {level:?} ({reasons})")
}

/// Whether scrapes still succeed at the replica and no other replica accepts pushes either, so that
/// taking it out of service would gain nothing. Its `grace` period then begins with the last such scrape.
fn may_stay_ready(case: &Case<'_>, sample: &HealthSample, grace: u64) -> bool {
    if sample.signal != HealthSignal::Ready {
        return false;
    }
    let is_scrape = |op: &&Op| op.replica == sample.replica && op.action == Action::Scrape;
    let mut scrapes = recent_ops(case, sample, grace).filter(is_scrape).peekable();
    let scrapes_fail = scrapes.peek().is_some() && scrapes.all(|op| op.position().is_none());
    !scrapes_fail && !others_accept(case, sample)
}

/// Whether the alert or the status reports `disk_full` while the others accept pushes. The manual makes that
/// a warning, and rightly so: the replica rejects pushes for a limit, and its 507 is no outage of the cluster.
/// [`ready_despite_local_issue`] checks that it also leaves the load balancer.
fn reports_own_full_disk(case: &Case<'_>, sample: &HealthSample) -> bool {
    let is_full = sample.reasons.iter().any(|reason| reason == "disk_full");
    sample.signal != HealthSignal::Ready && is_full && others_accept(case, sample)
}

fn others_accept(case: &Case<'_>, sample: &HealthSample) -> bool {
    recent_ops(case, sample, RECENT)
        .any(|op| op.replica != sample.replica && is_push(op) && op.position().is_some())
}

fn recent_ops<'a>(
    case: &'a Case<'_>,
    sample: &'a HealthSample,
    time: u64,
) -> impl Iterator<Item = &'a Op> {
    let ops = case.history.ops.iter();
    ops.filter(move |op| op.returned + time >= sample.called && op.called <= sample.returned)
}

fn has_local_issue(sample: &HealthSample) -> bool {
    sample.reasons.iter().any(|reason| LOCAL_ISSUES.contains(&reason.as_str()))
}

fn is_diverting(sample: &HealthSample) -> bool {
    let mut reasons = sample.reasons.iter().map(String::as_str);
    sample.signal == HealthSignal::Ready && reasons.all(|reason| DIVERTING_CHECKS.contains(&reason))
}

/// Finds a replica that stays ready while it reports lagging, or a full disk while others have space.
fn ready_despite_local_issue(samples: &[&HealthSample]) -> Option<String> {
    let status = samples.iter().filter(|sample| sample.signal == HealthSignal::Status);
    let spans = true_spans(status.map(|sample| {
        (Span { from: sample.called, to: sample.returned }, has_local_issue(sample))
    }));
    let is_late = |sample: &&&HealthSample| {
        let from = sample.called.saturating_sub(CLEARED_WITHIN);
        spans.iter().any(|span| span.has(from, sample.returned))
    };
    let ready = |sample: &&&HealthSample| {
        sample.signal == HealthSignal::Ready && sample.level == HealthLevel::Green
    };
    let sample = samples.iter().filter(ready).find(is_late)?;
    Some(describe("the status reports a local health issue", sample))
}
