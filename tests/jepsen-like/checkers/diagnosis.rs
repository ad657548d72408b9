//! Within 10 s, exactly the replicas that are down are unready and named with their cause, at every
//! endpoint. Stopping the replicas that the tools can spare leaves a working cluster.

use super::Finding;
use super::audit::{Audit, Defect, View, check_each};
use super::case::Case;

pub(super) const NAME: &str = "diagnosis";

pub(super) fn check(case: &Case<'_>) -> Finding {
    check_each(case, |audit| {
        let mut views = audit.views.iter();
        unsafe_stop(audit).or_else(|| views.find_map(|(at, view)| wrong_view(audit, at, view)))
    })
}

fn unsafe_stop(audit: &Audit) -> Option<String> {
    let error = audit.errors_after_stop.first().filter(|_| audit.approved_stops() > 0)?;
    Some(format!("the tools approved stopping {}, and then {error}", audit.stopped.join(" ")))
}

fn wrong_view(audit: &Audit, at: &str, view: &View) -> Option<String> {
    let Some(tolerance) = view.tolerance else {
        return Some(format!("`ctl status` got no status from {at}"));
    };
    // If all links stall, no member is a better leader. The leader needs no link to itself, and stays
    // ready for scrapes.
    let is_exempt = |member: &str| audit.all_have(Defect::Links) && member == view.leader;
    match (&view.unready, audit.must_serve(at)) {
        (Some(why), true) => return Some(format!("{at} is not ready: {why}")),
        (None, false) if !is_exempt(at) => return Some(format!("{at} is still ready")),
        _ => {}
    }
    // A replica that cannot call the others cannot know their health.
    let is_blind = audit.defect == Defect::Calls && audit.cause_of(at).is_some();
    for member in audit.views.keys().filter(|member| !is_exempt(member) && !is_blind) {
        for (signal, causes) in [("`ctl status`", &view.status), ("the metric", &view.metric)] {
            let shown = causes.get(member).map_or("none", String::as_str);
            let real = audit.cause_of(member).unwrap_or("none");
            if shown != real {
                return Some(format!(
                    "{signal} at {at} gives {member} the cause {shown}, not {real}"
                ));
            }
        }
    }
    if !audit.defect.keeps_tolerance() && view.alerts.is_empty() {
        return Some(format!("{at} reports no health condition to alert on"));
    }
    // Tools that never approve anything must not pass.
    let approves = tolerance == audit.views.len() / 2 && view.rollout_passed;
    (audit.defect.keeps_tolerance() && !approves)
        .then(|| format!("all replicas work, but the tools at {at} report {view:?}"))
}
