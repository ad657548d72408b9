//! A valid request either succeeds or gets 503 or 507, unless a replica is too old or too small for it.

use super::Finding;
use super::case::Case;
use crate::history::{Op, Outcome};

pub(super) const NAME: &str = "valid_responses";

/// Unavailable or overloaded, and disk nearly full.
const EXCUSED: [u16; 2] = [503, 507];
/// An older version lacks the path for additions, and its log format cannot hold them.
const NOT_UPGRADED: [u16; 2] = [404, 409];

pub(super) fn check(case: &Case<'_>) -> Finding {
    let is_too_new = |op: &Op| {
        let Outcome::Rejected(error) = &op.outcome else { return false };
        case.evidence.has_other_version && error.status.is_some_and(|it| NOT_UPGRADED.contains(&it))
    };
    let additions = case.history.additions.iter().filter(|op| !is_too_new(op));
    let ops = case.history.ops.iter().chain(additions);
    match ops.filter(|op| !is_too_large(case, op)).find_map(unexpected_response) {
        Some(text) => Finding::Fail(text),
        None => Finding::Pass,
    }
}

fn is_too_large(case: &Case<'_>, op: &Op) -> bool {
    let Outcome::Rejected(error) = &op.outcome else { return false };
    error.status == Some(413)
        && error.detail.contains("--limits.memory")
        && case.evidence.may_lack_memory(op.returned)
}

/// Describes an unexpected response. That includes a 200 that is unparsable or has no log position.
fn unexpected_response(op: &Op) -> Option<String> {
    let (Outcome::Rejected(error) | Outcome::Unknown(error)) = &op.outcome else {
        return None;
    };
    let status = error.status.filter(|status| !EXCUSED.contains(status))?;
    Some(format!("{}: {status} {}", op.name(), error.detail))
}
