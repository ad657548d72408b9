//! One group, as a row in a list and as its detail page.

use super::commands;
use super::content::Content;
use super::display::{Labels, RelativeTime, count, job_first, link, size, visible};
use super::family::FamilyTable;
use super::page_budget::{PageBudget, shortened};
use crate::group::{Deadlines, Group, GroupingKey};
use crate::http::handlers::problems;
use crate::http::page::PageContext;
use crate::http::response::error::ApiResult;
use crate::time::clock::UnixNanos;

/// The prefix of the query parameters that hold grouping labels.
const LABEL_PREFIX: &str = "l.";

/// A group's labels, times and size, formatted for display.
pub(super) struct GroupSummary {
    pub(super) labels: Labels,
    pub(super) link: String,
    pub(super) delete_path: String,
    pub(super) aggregated: bool,
    pub(super) created: RelativeTime,
    pub(super) pushed: Option<RelativeTime>,
    pub(super) failure: Option<RelativeTime>,
    pub(super) problems: Vec<&'static str>,
    pub(super) run_failed_at: Option<UnixNanos>,
    pub(super) exit_code: Option<f64>,
    pub(super) rejected_at: Option<UnixNanos>,
    pub(super) reason: Option<String>,
    pub(super) rejected: bool,
    pub(super) expires: Option<RelativeTime>,
    /// When the next push is due, according to `X-Pushgateway-Expect-Every`.
    pub(super) expected: Option<RelativeTime>,
    pub(super) overdue: bool,
    pub(super) series: String,
    pub(super) size: String,
}

impl GroupSummary {
    pub(super) fn new(
        group: &Group,
        budget: &mut PageBudget,
        utf8_names: bool,
        now: UnixNanos,
    ) -> Self {
        let key = group.key();
        let labels = job_first(key).map(|(name, value)| (format!("{LABEL_PREFIX}{name}"), value));
        let link = link(std::iter::once(("view".to_owned(), "group")).chain(labels));
        let delete_path = key.push_path(utf8_names);
        budget.charge_block();
        budget.charge_text(&link);
        budget.charge_text(&delete_path);
        let Deadlines { expires_at, expected, .. } = group.deadlines();
        GroupSummary {
            labels: Labels::new(job_first(key), budget),
            link,
            delete_path,
            aggregated: group.is_aggregated(),
            created: RelativeTime::new(group.created_at(), now),
            pushed: group.push_time().map(|at| RelativeTime::new(at, now)),
            failure: problems::last_failure(group).map(|at| RelativeTime::new(at, now)),
            problems: problems::of(group).collect(),
            run_failed_at: problems::run_failed_at(group),
            exit_code: problems::exit_code(group),
            rejected_at: group.push_failure_time(),
            reason: group.failure_reason().map(visible),
            rejected: !group.last_push_successful(),
            expires: expires_at.map(|at| RelativeTime::from_deadline(at, now)),
            expected: expected.map(|push| RelativeTime::from_deadline(push.by, now)),
            overdue: expected.is_some_and(|push| push.overdue),
            series: count(group.series()),
            size: size(group.bytes()),
        }
    }
}

#[derive(askama::Template)]
#[template(path = "page/group.html")]
struct Detail<'a> {
    group: GroupSummary,
    /// The numbers of cumulative writers and of their baselines, if there are any.
    writers: Option<(String, String)>,
    families: Vec<FamilyTable>,
    hidden_families: usize,
    base: &'a str,
    path: String,
    queries: Vec<(&'static str, String)>,
}

#[derive(askama::Template)]
#[template(path = "page/not_found.html")]
struct GroupNotFound {
    confirmed: bool,
}

pub(super) fn show(page: &PageContext<'_>) -> ApiResult<Content> {
    let label = |(name, value): &(String, String)| {
        Some((name.strip_prefix(LABEL_PREFIX)?.to_owned(), value.clone()))
    };
    let key = GroupingKey::new(page.parameters.0.iter().filter_map(label));
    let Some(stored) = page.view.group(&key) else {
        return Ok(Content {
            found: false,
            ..Content::render("Groups", &GroupNotFound { confirmed: page.confirmed })?
        });
    };
    let mut budget = PageBudget::new();
    let utf8_names = page.options.settings.utf8_names;
    let group = GroupSummary::new(stored, &mut budget, utf8_names, page.now);
    let path = commands::path(&key, utf8_names);
    let queries = commands::queries(&key);
    for (_, query) in &queries {
        budget.charge_text(query);
    }
    let families = FamilyTable::all(stored, &mut budget, page.now);
    let hidden_families = stored.families.len() - families.len();
    let writers = (stored.writer_count() > 0)
        .then(|| (count(stored.writer_count()), count(stored.baseline_count())));
    let detail =
        Detail { group, writers, families, hidden_families, base: &page.base, path, queries };
    Ok(Content { title: visible(&shortened(key.job())), ..Content::render("Groups", &detail)? })
}
