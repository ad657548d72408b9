//! Injects and heals the faults of a schedule at their scheduled times.

use std::collections::BTreeSet;
use std::time::Duration;

use super::audit;
use crate::checkers::{Audit, CutOff, Fault as Record, REACTION_LIMIT, RunawayReport};
use crate::nemesis::{Affected, Fault, InjectError, Nemesis};
use crate::print_line;
use crate::schedule::Schedule;
use crate::watch::nanos;
use crate::world::World;

/// An injection that takes longer than this delays all later steps.
const INJECTION_SLACK: Duration = Duration::from_millis(500);
/// How long the cluster may take to recover between two audits.
const RECOVERY_LIMIT: Duration = Duration::from_secs(30);
/// The fault-free time before an audit, in which the replicas learn of each other's recovery.
const AUDIT_PAUSE: Duration = Duration::from_secs(2);

/// The result of running a schedule's faults.
#[derive(Debug, Clone, Default)]
pub(crate) struct NemesisReport {
    pub(crate) faults: Vec<Record>,
    pub(crate) audits: Vec<Audit>,
    pub(crate) cut_off: Vec<CutOff>,
    pub(crate) runaway: Option<RunawayReport>,
    /// The largest clock shift, in nanoseconds.
    pub(crate) clock_skew: u64,
    /// When the last clock shift was healed.
    pub(crate) clocks_right_from: Duration,
    /// The prerequisites that this machine lacks.
    pub(crate) missing: BTreeSet<String>,
    pub(crate) problems: Vec<String>,
    /// How long healing the last fault took; this counts towards the cluster's recovery time.
    pub(crate) last_heal_time: Duration,
    steps: usize,
    steps_lacking: usize,
    /// Steps that found no target.
    steps_idle: usize,
}

impl NemesisReport {
    /// Whether every step was skipped for a missing prerequisite.
    pub(crate) fn is_unsupported(&self) -> bool {
        self.steps > 0 && self.steps == self.steps_lacking
    }

    /// Steps that could have had an effect.
    pub(crate) fn possible(&self) -> usize {
        self.steps - self.steps_lacking - self.steps_idle
    }
}

/// A fault that is injected and not yet healed.
struct Active {
    step: usize,
    until: Duration,
    /// When the injection completed.
    since: Duration,
    nemesis: Box<dyn Nemesis>,
    affected: Affected,
}

pub(super) struct NemesisRunner<'a> {
    schedule: &'a Schedule,
    /// The time that the schedule's offsets count from.
    start: Duration,
    active: Vec<Active>,
    report: NemesisReport,
    /// Whether faults overlap, in which case a failed injection is not a problem.
    overlapping: bool,
}

impl<'a> NemesisRunner<'a> {
    pub(super) fn new(schedule: &'a Schedule, start: Duration) -> NemesisRunner<'a> {
        let ends = schedule.steps.iter().map(|step| step.at_ms + step.for_ms);
        let begins = schedule.steps.iter().skip(1).map(|step| step.at_ms);
        let overlapping = ends.zip(begins).any(|(end, begin)| begin < end);
        let report = NemesisReport { steps: schedule.steps.len(), ..NemesisReport::default() };
        NemesisRunner { schedule, start, active: Vec::new(), report, overlapping }
    }

    pub(super) fn run(mut self, world: &mut World) -> NemesisReport {
        for (number, step) in self.schedule.steps.iter().enumerate() {
            if self.schedule.audited {
                self.audit(world, number, &step.fault);
                continue;
            }
            let at = self.start + Duration::from_millis(step.at_ms);
            self.wait_until(world, at);
            self.inject(world, number, &step.fault, Duration::from_millis(step.for_ms));
            // A slow injection delays all later steps.
            self.start += world.now().saturating_sub(at + INJECTION_SLACK);
        }
        while let Some(first) = self.active.iter().map(|active| active.until).min() {
            self.wait_until(world, first);
        }
        self.report
    }

    /// Injects a fault into a healthy cluster, and holds it for as long as its audit takes.
    fn audit(&mut self, world: &mut World, step: usize, fault: &Fault) {
        if step > 0 {
            if let Err(why) = world.await_service(RECOVERY_LIMIT) {
                return world.report_violation(format!("before {}: {why}", name(fault)));
            }
            std::thread::sleep(AUDIT_PAUSE);
        }
        self.inject(world, step, fault, REACTION_LIMIT);
        let Some(active) = self.active.pop() else { return };
        if let Some(defect) = fault.defect() {
            let audit = audit::run(world, step, defect, &active.affected.on);
            if !audit.stopped.is_empty() {
                let took = world.now().saturating_sub(Duration::from_nanos(audit.to));
                log(world, &format!("killed {} {took:.1?} ago", audit.stopped.join(" ")));
            }
            self.report.audits.push(audit);
        }
        self.end(world, active);
        world.revive(step, &(0..world.founders).collect::<Vec<_>>());
    }

    /// Sleeps until `at`, healing faults as they become due.
    fn wait_until(&mut self, world: &mut World, at: Duration) {
        loop {
            world.poll();
            let now = world.now();
            if let Some(over) = self.active.iter().position(|active| active.until <= now) {
                let active = self.active.swap_remove(over);
                self.end(world, active);
                continue;
            }
            if now >= at {
                return;
            }
            let next = self.active.iter().map(|active| active.until).min().unwrap_or(at).min(at);
            std::thread::sleep(next.saturating_sub(now).min(Duration::from_millis(50)));
        }
    }

    fn inject(&mut self, world: &mut World, step: usize, fault: &Fault, duration: Duration) {
        let mut nemesis = fault.nemesis(step);
        match nemesis.inject(world) {
            Ok(affected) => {
                let targets = world.names(&affected.on);
                log(
                    world,
                    &format!("{}, on {targets}, for {} ms", name(fault), duration.as_millis()),
                );
                if let Fault::Clock { milliseconds, .. } = fault {
                    let skew = milliseconds.unsigned_abs() * 1_000_000;
                    self.report.clock_skew = self.report.clock_skew.max(skew);
                }
                let since = world.now();
                let until = since + duration;
                self.active.push(Active { step, until, since, nemesis, affected });
            }
            Err(error) => {
                self.report.last_heal_time = Duration::ZERO;
                self.record_error(world, fault, &error);
                if !matches!(error, InjectError::NoTarget) {
                    // Undo the partial injection.
                    let _undone = nemesis.heal(world);
                }
                world.end_excuse(step);
            }
        }
    }

    fn record_error(&mut self, world: &World, fault: &Fault, error: &InjectError) {
        match error {
            InjectError::Unsupported(what) => {
                self.report.steps_lacking += 1;
                self.report.missing.insert(what.clone());
                log(world, &format!("{}: SKIPPED, it needs {what}", name(fault)));
            }
            InjectError::NoTarget => {
                self.report.steps_idle += 1;
                log(world, &format!("{}: no suitable target", name(fault)));
            }
            InjectError::Failed(why) => {
                log(world, &format!("{}: failed, {why}", name(fault)));
                if !self.overlapping {
                    self.report.problems.push(format!("{}: {why}", name(fault)));
                }
            }
        }
    }

    fn end(&mut self, world: &mut World, mut active: Active) {
        let fault = &self.schedule.steps[active.step].fault;
        let just_before = world.now();
        match active.nemesis.fired(world) {
            Ok(proof) => {
                log(world, &format!("{}: {proof}; healing", name(fault)));
                self.report.faults.push(Record {
                    name: name(fault),
                    on: active.affected.on.iter().map(|n| world.name(*n).to_owned()).collect(),
                    from: nanos(active.since),
                    to: nanos(just_before),
                });
                if !self.overlapping {
                    let cut_off = active.affected.minority.iter().map(|number| CutOff {
                        replica: world.name(*number).to_owned(),
                        from: nanos(active.since),
                        to: nanos(just_before),
                    });
                    self.report.cut_off.extend(cut_off);
                }
            }
            Err(why) => log(world, &format!("{}: had no effect, {why}; healing", name(fault))),
        }
        let start = world.now();
        let healed = active.nemesis.heal(world);
        // A rolling downgrade is still part of the fault, so it does not count as recovery time.
        let at_once = !matches!(fault, Fault::MixedVersions { .. });
        let took = world.now().saturating_sub(start);
        if matches!(fault, Fault::Clock { .. }) {
            self.report.clocks_right_from = world.now();
        }
        self.report.last_heal_time = if at_once { took } else { Duration::ZERO };
        if let Err(why) = healed {
            log(world, &format!("{}: healing failed, {why}", name(fault)));
            if !self.overlapping {
                self.report.problems.push(format!("after {}: {why}", name(fault)));
            }
        }
        world.end_excuse(active.step);
    }
}

/// The fault's name in reports and evidence.
fn name(fault: &Fault) -> String {
    let json = serde_json::to_value(fault).unwrap();
    let targets = json["target"]["role"].as_str().or_else(|| json["split"].as_str());
    let detail =
        ["failpoint", "part", "action", "dropped"].iter().find_map(|key| json[key].as_str());
    let words = [json["kind"].as_str(), targets, detail];
    words.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn log(world: &World, what: &str) {
    print_line(&format!("  {:7.2} s  {what}", world.now().as_secs_f64()));
}
