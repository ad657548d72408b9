//! The web UI at `/` and `/status`: cluster health, stored groups, usage, and delete buttons.
//!
//! Each page is one self-contained document that is readable without JavaScript. It depends only on
//! the query and has relative links, so it works below any prefix, behind a proxy, and when a load
//! balancer picks a different replica for each request. Its size is bounded; the API shows more.

use askama::Template as _;
use axum::extract::State;
use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_SECURITY_POLICY, HOST, REFERRER_POLICY};
use tokio::time::Instant;

use super::groups::run_in_parser_slot;
use crate::http::capacity::budget::Exhausted;
use crate::http::request::parameters::Parameters;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, HTML, Reply};
use crate::http::state::{RequestContext, SharedState, offload, restrict};
use crate::limits::PAGE_QUORUM_WAIT;
use crate::raft::Consistency;
use crate::time::clock::Clock;

mod about;
mod cleanup;
mod cluster;
mod commands;
mod context;
mod display;
mod family;
mod group;
mod groups;
mod jobs;
mod listing;
mod page_budget;
mod search;

use cluster::ClusterPanel;
use context::{Content, PageContext};

const STYLE: &str = concat!(
    include_str!("../../../../templates/page/base.css"),
    include_str!("../../../../templates/page/views.css"),
    include_str!("../../../../templates/page/narrow.css"),
);
const SCRIPT: &str = include_str!("../../../../templates/page/page.js");

type RenderFn = fn(&PageContext<'_>) -> ApiResult<Content>;

/// The pages, by the value of `?view=`.
const VIEWS: &[(&str, RenderFn)] = &[
    ("groups", groups::show),
    ("group", group::show),
    ("cleanup", cleanup::show),
    ("jobs", jobs::show),
    ("status", about::status),
    ("help", about::help),
];

#[derive(askama::Template)]
#[template(path = "page/frame.html")]
struct Frame<'a> {
    /// The CSP nonce of the inline style and script. `None` omits both, for the script's refreshes.
    nonce: Option<&'a str>,
    /// Whether a quorum confirmed that the shown state is current.
    confirmed: bool,
    cluster: ClusterPanel,
    content: Content,
}

/// Renders a page. Without a quorum, it shows this replica's local state with a warning.
pub(crate) async fn status_page(
    State(state): SharedState,
    parameters: Parameters,
    ctx: RequestContext,
) -> ApiResult<Reply> {
    let nonce = format!("{:032x}", rand::random::<u128>());
    let policy = policy(&nonce);
    let deadline = state.read_deadline(&ctx).min(Instant::now() + PAGE_QUORUM_WAIT);
    let (view, confirmed) = match state.replica.read(Consistency::Linearizable, deadline).await {
        Ok(reading) => (reading.view, true),
        Err(_) => (state.replica.view(), false),
    };
    let (now, clock_error) = match state.replica.agreed_time(deadline).await {
        Ok(now) => (now, None),
        Err(error) => (Clock::System.now(), Some(error.into())),
    };
    let view = restrict(&ctx, view).await?;
    let shows_all = ctx.caller.may_read_all();
    let cluster = ClusterPanel::new(state.replica.status(), shows_all);
    let options = state.options.clone();
    let host = ctx.head.headers.get(HOST).and_then(|host| host.to_str().ok());
    let base = commands::base(&options, host);
    let has_selector = parameters.text("match").is_some();
    let render = move || {
        let view = &view;
        let options = &options;
        let page = PageContext { view, shows_all, options, parameters, base, now, clock_error };
        let content = content(&page)?;
        let nonce = page.parameters.text("bare").is_none().then_some(nonce.as_str());
        let status = if content.found { StatusCode::OK } else { StatusCode::NOT_FOUND };
        let html = Frame { nonce, confirmed, cluster, content }.render();
        html.map(|html| (status, html)).map_err(|error| ApiError::Internal(error.to_string()))
    };
    let (status, html) = if has_selector {
        run_in_parser_slot(&state, &ctx, render).await?
    } else {
        offload(true, render).await??
    };
    let mut lease = state.response_lease();
    lease.grow_to(html.len()).map_err(|Exhausted| ApiError::OutOfResponseMemory)?;
    let mut reply = reply::with_frames(status, Some(HTML), vec![Bytes::from(html)]);
    let headers = reply.headers_mut();
    reply::set_text(headers, CONTENT_SECURITY_POLICY, &policy);
    reply::set_text(headers, REFERRER_POLICY, "same-origin");
    Ok(reply::hold(reply, lease))
}

/// Responds with 404 for the Pushgateway's `/static/` files, because each page embeds its assets.
pub(crate) async fn static_file() -> Reply {
    reply::not_found()
}

fn content(page: &PageContext<'_>) -> ApiResult<Content> {
    let (_, show) = page.parameters.choice("view", VIEWS)?;
    show(page)
}

/// The Content-Security-Policy: even injected markup could not run, load or send anything.
fn policy(nonce: &str) -> String {
    format!(
        "default-src 'none'; script-src 'nonce-{nonce}'; style-src 'nonce-{nonce}'; img-src data:; \
         connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'"
    )
}

/// The paths that the delete buttons of all groups use.
#[cfg(any(test, fuzzing))]
pub(crate) fn delete_paths(view: &crate::group::View, utf8_names: bool) -> Vec<String> {
    let mut budget = page_budget::PageBudget::new();
    let now = view.last_at();
    let path = |stored| {
        drop(family::FamilyTable::all(stored, &mut budget, now));
        group::GroupSummary::new(stored, &mut budget, utf8_names, now).delete_path
    };
    view.groups().map(path).collect()
}

#[cfg(test)]
mod tests;
