//! The page at `/` and `/status`: the cluster, what is stored, what it costs, and buttons to delete it.
//!
//! Each view is one document without other files, whole without its script. All that it shows follows from
//! the query, and its links are relative, so it works below any prefix, behind any proxy, and when a
//! balancer asks another replica each time. What it shows is bounded; the API shows much more.

use askama::Template as _;
use axum::extract::State;
use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_SECURITY_POLICY, HOST, REFERRER_POLICY};
use tokio::time::Instant;

use super::groups::in_turn;
use crate::group::View;
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, HTML, Reply};
use crate::http::budget::Exhausted;
use crate::http::edge::{Call, Edge, EdgeState, offload};
use crate::http::request::parameters::Parameters;
use crate::limits::PAGE_QUORUM_WAIT;
use crate::raft::Consistency;
use crate::time::clock::Clock;

mod about;
mod cleanup;
mod cluster;
mod commands;
mod family;
mod group;
mod groups;
mod jobs;
mod listing;
mod room;
mod scene;
mod search;
mod shown;

use cluster::ClusterPanel;
use scene::{Content, Scene};

const STYLE: &str = concat!(
    include_str!("../../../../templates/page/base.css"),
    include_str!("../../../../templates/page/views.css"),
    include_str!("../../../../templates/page/narrow.css"),
);
const SCRIPT: &str = include_str!("../../../../templates/page/page.js");

type Show = fn(&Scene<'_>) -> Result<Content, ApiError>;

/// What `?view=` can name.
const VIEWS: &[(&str, Show)] = &[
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
    /// What lets style and script pass the policy; `None`: the script asks, and needs neither.
    nonce: Option<&'a str>,
    confirmed: bool,
    cluster: ClusterPanel,
    content: Content,
}

/// Shows what is stored. Without a quorum that is what this replica knows, and the page says so.
pub(crate) async fn status_page(
    State(edge): EdgeState,
    parameters: Parameters,
    call: Call,
) -> Result<Reply, ApiError> {
    let nonce = format!("{:032x}", rand::random::<u128>());
    let policy = policy(&nonce);
    let deadline = edge.read_deadline(&call).min(Instant::now() + PAGE_QUORUM_WAIT);
    let (view, confirmed) = newest(&edge, deadline).await;
    let (now, clock_error) = match edge.replica.agreed_time(deadline).await {
        Ok(now) => (now, None),
        Err(error) => (Clock::System.now(), Some(error.into())),
    };
    let log_format = edge.replica.log_format();
    let cluster = ClusterPanel::of(edge.replica.status());
    let options = edge.options.clone();
    let host = call.head.headers.get(HOST).and_then(|host| host.to_str().ok());
    let base = commands::base(&options, host);
    let has_selector = parameters.text("match").is_some();
    let render = move || {
        let (view, options) = (&view, &options);
        let scene = Scene { view, options, parameters, base, now, clock_error, log_format };
        let content = content(&scene)?;
        let nonce = scene.parameters.text("bare").is_none().then_some(nonce.as_str());
        let status = if content.found { StatusCode::OK } else { StatusCode::NOT_FOUND };
        let html = Frame { nonce, confirmed, cluster, content }.render();
        html.map(|html| (status, html)).map_err(|error| ApiError::Internal(error.to_string()))
    };
    let (status, html) = if has_selector {
        in_turn(&edge, &call, render).await?
    } else {
        offload(true, render).await??
    };
    let mut lease = edge.answer_lease();
    lease.grow_to(html.len()).map_err(|Exhausted| ApiError::OutOfAnswerMemory)?;
    let mut reply = reply::with_frames(status, Some(HTML), vec![Bytes::from(html)]);
    let headers = reply.headers_mut();
    reply::set_text(headers, CONTENT_SECURITY_POLICY, &policy);
    reply::set_text(headers, REFERRER_POLICY, "same-origin");
    Ok(reply::hold(reply, lease))
}

/// The Pushgateway's `/static/` files. There are none here, because each page embeds all it needs.
pub(crate) async fn static_file() -> Reply {
    reply::not_found()
}

fn content(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let (_, show) = scene.parameters.choice("view", VIEWS)?;
    show(scene)
}

/// Should pushed text ever become markup, it could neither run, nor load, nor send anything.
fn policy(nonce: &str) -> String {
    format!(
        "default-src 'none'; script-src 'nonce-{nonce}'; style-src 'nonce-{nonce}'; img-src data:; \
         connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'"
    )
}

/// The state, and whether a quorum has confirmed it.
async fn newest(edge: &Edge, deadline: Instant) -> (View, bool) {
    match edge.replica.read(Consistency::Linearizable, deadline).await {
        Ok(reading) => (reading.view, true),
        Err(_) => (edge.replica.view(), false),
    }
}

/// The paths behind the buttons of the groups' pages.
#[cfg(any(test, fuzzing))]
pub(crate) fn delete_paths(view: &View, utf8_names: bool) -> Vec<String> {
    let (mut room, now) = (room::Room::of_a_page(), view.last_at());
    let path = |shown| {
        drop(family::FamilyTable::all(shown, &mut room, now));
        group::Facts::of(shown, &mut room, utf8_names, now).delete_path
    };
    view.groups().map(path).collect()
}

#[cfg(test)]
mod tests;
