//! A replica that is still not ready long after the operator's actions reports why, and what to do.

use super::Finding;
use super::case::Case;

pub(super) const NAME: &str = "recovery_hint";

/// Verbs that mark an instruction to the operator.
const STEPS: [&str; 10] = [
    "move ", "stop ", "start ", "run `", "empty ", "correct ", "restore ", "remove ", "give ",
    "set ",
];

pub(super) fn check(case: &Case<'_>) -> Finding {
    let Some(operator_log) = &case.evidence.operator_log else {
        return Finding::Skipped("not a run of the `operator` nemesis".to_owned());
    };
    let has_remedy = |reason: &str| STEPS.iter().any(|step| reason.contains(step));
    let waiting = operator_log.final_states.iter().filter(|state| !state.ready);
    match waiting.into_iter().find(|state| !has_remedy(&state.reason)) {
        Some(state) => {
            let reason = state.reason.trim().replace('\n', "; ");
            Finding::Fail(format!(
                "{} is not ready and suggests no remedy: {reason}",
                state.replica
            ))
        }
        None => Finding::Pass,
    }
}
