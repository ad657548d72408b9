//! Which groups a query asks for: `match[]`, `older_than` and `keep_scheduled`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::parameters::Parameters;
use super::schedule::TtlRules;
use crate::group::{BatchFormat, Deletion, Group, Selection, Selector, View};
use crate::http::answer::error::ApiError;
use crate::limits::{SELECTION_STEPS_MAX, SELECTION_TIME_MAX};
use crate::time::clock::UnixNanos;
use crate::time::period;

/// As Prometheus calls it, and as it is typed where brackets are in the way.
pub(crate) const MATCH: [&str; 2] = ["match[]", "match"];
pub(crate) const OLDER_THAN: &str = "older_than";
pub(crate) const KEEP_SCHEDULED: &str = "keep_scheduled";
pub(crate) const DRY_RUN: &str = "dry_run";

/// Every encoder of forms escapes these, so a value with one of them was typed.
const TYPED: [char; 8] = ['=', '{', '}', '"', '`', '|', '^', '\\'];

/// A selection before it is known what time it is.
pub(crate) struct Wanted {
    pub(crate) selectors: Vec<Selector>,
    pub(crate) older_than: Option<Duration>,
    keep_scheduled: bool,
}

/// What a selection is resolved against.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) view: &'a View,
    /// The agreed time, if the selection has an age.
    pub(crate) now: UnixNanos,
    pub(crate) rules: &'a TtlRules,
    /// The log format in use.
    pub(crate) format: BatchFormat,
}

/// The selected groups of a view.
pub(crate) struct Found<'a> {
    /// In order, without those that are kept.
    pub(crate) groups: Vec<&'a Group>,
    /// How many `keep_scheduled` leaves out; `None`: it was not asked for.
    pub(crate) kept: Option<usize>,
    /// How many of those are left out only because the log format cannot keep single groups of a job.
    pub(crate) postponed: usize,
    /// The change that deletes them.
    pub(crate) deletion: Deletion,
}

/// A plus is a blank in what a form has encoded, and a plus in a selector that stands there as typed.
pub(crate) fn parameters(query: Option<&str>) -> Result<Parameters, ApiError> {
    let spelt = |pair: &str| match pair.split_once('=') {
        Some((_, value)) if value.contains(TYPED) => Ok(pair.replace('+', "%2B")),
        // Some encoders leave `!~` as it is, and some clients escape the quotes of a typed URL.
        Some((_, value))
            if value.contains('+') && value.contains("!~") && !value.contains("%3D") =>
        {
            Err(ApiError::Query(
                "a + in this selector may stand for a blank or a plus: write %20 or %2B".to_owned(),
            ))
        }
        _ => Ok(pair.to_owned()),
    };
    let pairs: Vec<_> =
        query.unwrap_or_default().split('&').map(spelt).collect::<Result<_, _>>()?;
    Ok(Parameters::of(Some(&pairs.join("&"))))
}

/// For the deletions that cannot be tried: whoever means to try must never delete.
pub(crate) fn refuse_dry_run(query: Option<&str>) -> Result<(), ApiError> {
    let says_no = |value: &str| matches!(&*value.to_ascii_lowercase(), "false" | "0");
    if Parameters::of(query).all(DRY_RUN).all(says_no) {
        return Ok(());
    }
    Err(ApiError::Query(format!("only DELETE /api/v1/groups knows {DRY_RUN}; nothing was changed")))
}

impl Wanted {
    /// An empty value is an error: taken for none, it would select more. Compiles, which takes its time.
    pub(crate) fn of(parameters: &Parameters) -> Result<Wanted, ApiError> {
        let texts: Vec<_> = MATCH.iter().flat_map(|name| parameters.all(name)).collect();
        let older_than = parameters.only(OLDER_THAN)?.map(period::parse).transpose();
        Ok(Wanted {
            older_than: older_than.map_err(|why| ApiError::Query(format!("{OLDER_THAN} {why}")))?,
            selectors: Selector::parse_all(&texts).map_err(ApiError::Query)?,
            keep_scheduled: parameters.switch(KEEP_SCHEDULED)?,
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

    /// Finds the groups, unless that takes too long.
    pub(crate) fn find(self, scope: Scope<'_>) -> Result<Found<'_>, ApiError> {
        let Scope { view, now, rules, format } = scope;
        let before = self.older_than.map(|age| now.minus(age));
        let selection = Selection { selectors: self.selectors, before };
        let matched = find(view, &selection)?;
        let mut deletion = Deletion::new(selection, view);
        if !self.keep_scheduled {
            return Ok(Found { groups: matched, kept: None, postponed: 0, deletion });
        }
        let (kept, mut groups): (Vec<&Group>, Vec<&Group>) =
            matched.iter().partition(|group| is_scheduled(group, rules));
        let jobs: BTreeSet<_> = kept.iter().map(|group| group.key().job()).collect();
        let unscheduled = groups.len();
        // Format 3 can leave out whole jobs only. A group that gets a schedule meanwhile is not old then.
        let by_job = format == BatchFormat::V3 && self.older_than.is_some_and(|age| !age.is_zero());
        if let Some(selection) = by_job.then(|| deletion.selection.except_jobs(&jobs)).flatten() {
            deletion = Deletion::new(selection, view);
            groups = find(view, &deletion.selection)?;
        } else {
            deletion.keep_scheduled = true;
            deletion.keep_jobs =
                jobs.into_iter().filter(|job| rules.says_never(job)).map(str::to_owned).collect();
        }
        let (kept, postponed) = (Some(matched.len() - groups.len()), unscheduled - groups.len());
        Ok(Found { groups, kept, postponed, deletion })
    }
}

/// Whether `keep_scheduled` keeps this group.
pub(crate) fn is_scheduled(group: &Group, rules: &TtlRules) -> bool {
    group.is_scheduled() || rules.says_never(group.key().job())
}

fn find<'a>(view: &'a View, selection: &Selection) -> Result<Vec<&'a Group>, ApiError> {
    let begun = Instant::now();
    let has_time = || begun.elapsed() <= SELECTION_TIME_MAX;
    let is_affordable = view
        .groups()
        .all(|group| selection.steps(group.key()) <= SELECTION_STEPS_MAX && has_time());
    is_affordable.then(|| selection.find(view.groups(), has_time)).flatten().ok_or_else(|| {
        let text = "it takes too long to find these groups: name the job first, or make the \
                    regular expressions simpler";
        ApiError::Query(text.to_owned())
    })
}
