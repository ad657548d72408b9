//! Which groups a query asks for: `match[]` and `older_than`.

use std::time::{Duration, Instant};

use super::parameters::Parameters;
use crate::clock::UnixNanos;
use crate::group::{Group, Selection, Selector, View};
use crate::http::answer::error::ApiError;
use crate::limits::{SELECTION_STEPS_MAX, SELECTION_TIME_MAX};
use crate::period;

/// As Prometheus calls it, and as it is typed where brackets are in the way.
pub(crate) const MATCH: [&str; 2] = ["match[]", "match"];
pub(crate) const OLDER_THAN: &str = "older_than";
pub(crate) const DRY_RUN: &str = "dry_run";

/// A selection before it is known what time it is.
pub(crate) struct Wanted {
    pub(crate) selectors: Vec<Selector>,
    pub(crate) older_than: Option<Duration>,
}

/// A plus is a blank in what a form has encoded, and a plus in a selector that stands there as typed.
pub(crate) fn parameters(query: Option<&str>) -> Parameters {
    let spelt = |pair: &str| match pair.split_once('=') {
        Some((_, value)) if value.contains(['=', '{']) => pair.replace('+', "%2B"),
        _ => pair.to_owned(),
    };
    let pairs: Vec<_> = query.unwrap_or_default().split('&').map(spelt).collect();
    Parameters::of(Some(&pairs.join("&")))
}

/// For the deletions that cannot be tried: whoever means to try must never delete.
pub(crate) fn refuse_dry_run(query: Option<&str>) -> Result<(), ApiError> {
    let says_no = |value: &str| matches!(&*value.to_ascii_lowercase(), "false" | "0");
    if parameters(query).all(DRY_RUN).all(says_no) {
        return Ok(());
    }
    Err(ApiError::Query(format!("only DELETE /api/v1/groups knows {DRY_RUN}; nothing was deleted")))
}

impl Wanted {
    /// An empty value is an error: taken for none, it would select more. Compiles, which takes its time.
    pub(crate) fn of(parameters: &Parameters) -> Result<Wanted, ApiError> {
        let texts: Vec<_> = MATCH.iter().flat_map(|name| parameters.all(name)).collect();
        let older_than = parameters.only(OLDER_THAN)?.map(period::parse).transpose();
        Ok(Wanted {
            older_than: older_than.map_err(|why| ApiError::Query(format!("{OLDER_THAN} {why}")))?,
            selectors: Selector::parse_all(&texts).map_err(ApiError::Query)?,
        })
    }

    /// Refuses what would take everything away by a slip.
    pub(crate) fn check_for_deletion(&self) -> Result<(), ApiError> {
        let why = if self.selectors.iter().any(Selector::is_open) {
            "each selector needs a condition that an empty label does not meet"
        } else if self.selectors.is_empty() && self.older_than.is_none_or(|age| age.is_zero()) {
            "say what is to be deleted, by a selector (match[]) or an age (older_than)"
        } else {
            return Ok(());
        };
        Err(ApiError::Query(format!(r#"{why}; all groups are {{job=~".+"}}"#)))
    }

    pub(crate) fn at(self, now: UnixNanos) -> Selection {
        Selection { selectors: self.selectors, before: self.older_than.map(|age| now.minus(age)) }
    }
}

/// The selected groups in order, unless it takes too long to find them.
pub(crate) fn find<'a>(view: &'a View, selection: &Selection) -> Result<Vec<&'a Group>, ApiError> {
    let (begun, mut found) = (Instant::now(), Vec::new());
    for group in view.groups() {
        if selection.steps(group.key()) > SELECTION_STEPS_MAX
            || begun.elapsed() > SELECTION_TIME_MAX
        {
            let text = "it takes too long to find these groups: name the job first, or make the \
                        regular expressions simpler";
            return Err(ApiError::Query(text.to_owned()));
        }
        found.extend(selection.has(group).then_some(group));
    }
    Ok(found)
}
