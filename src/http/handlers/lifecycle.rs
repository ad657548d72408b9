//! Health, readiness, and the request to stop.

use std::fmt::Write as _;

use axum::extract::State;
use axum::response::IntoResponse as _;
use http::header::{ALLOW, HeaderValue};
use http::{Method, StatusCode, Uri};

use crate::http::answer::reply::{self, Reply};
use crate::http::edge::{Call, Edge, EdgeState};
use crate::http::request::consistency::consistency;
use crate::http::routing::url;
use crate::raft::{Check, Consistency, Health};

/// `/-/healthy`.
pub(crate) async fn health_probe(State(edge): EdgeState, method: Method) -> Reply {
    probed(&method, healthy(&edge.replica.health()))
}

/// `/-/ready`.
pub(crate) async fn ready_probe(State(edge): EdgeState, method: Method, uri: Uri) -> Reply {
    probed(&method, readiness(&edge, uri.query()))
}

/// Whether the process is alive and its storage works.
pub(crate) fn healthy(health: &Health) -> Reply {
    match &health.healthy {
        Ok(()) => ok(),
        Err(text) => reply::line(StatusCode::INTERNAL_SERVER_ERROR, text),
    }
}

/// Whether this replica can take requests, or with `?consistency=stale` at least stale reads.
///
/// `--read.consistency` has no effect here: a probe must opt in.
pub(crate) fn readiness(edge: &Edge, query: Option<&str>) -> Reply {
    let opts_in = url::query_pairs(query.unwrap_or_default())
        .into_iter()
        .any(|(name, value)| name == "consistency" && value == "stale");
    let health = match opts_in.then(|| consistency(query, &edge.options)) {
        Some(Ok(Consistency::Stale(max))) => edge.replica.health_for_stale_reads(max),
        Some(Err(error)) => return error.into_response(),
        Some(Ok(Consistency::Linearizable)) | None => edge.replica.health(),
    };
    ready(&health, query)
}

/// The response to a readiness probe. `?verbose` lists every check.
fn ready(health: &Health, query: Option<&str>) -> Reply {
    let verbose = query.is_some_and(|query| {
        query.split('&').any(|part| part.split('=').next() == Some("verbose"))
    });
    let ready = health.ready.iter().all(|check| check.ok);
    if ready && !verbose {
        return ok();
    }
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let shown = health.ready.iter().filter(|check| verbose || !check.ok);
    let mut lines = shown.map(line_of).collect::<String>();
    lines.push_str(if ready { "ready" } else { "not ready" });
    reply::line(status, &lines)
}

/// The same for a balancer that asks with OPTIONS: as upstream answers that, while all is well.
fn probed(method: &Method, reply: Reply) -> Reply {
    if method != Method::OPTIONS || reply.status() != StatusCode::OK {
        return reply;
    }
    let mut reply = reply::empty(StatusCode::OK);
    reply.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, OPTIONS"));
    reply
}

fn line_of(Check { name, ok, detail }: &Check) -> String {
    let mut line = format!("{name}: {}", if *ok { "ok" } else { "failed" });
    if !detail.is_empty() {
        // Writing to a String cannot fail.
        let _ = write!(line, ": {detail}");
    }
    line.push('\n');
    line
}

fn ok() -> Reply {
    reply::words(StatusCode::OK, "OK")
}

/// Stops the process, if that is allowed.
pub(crate) async fn quit(State(edge): EdgeState, call: Call) -> Reply {
    let enabled = edge.options.enable_lifecycle;
    if enabled {
        tracing::warn!(logged_source = %call.exchange.peer, "received termination request via web service, exiting gracefully");
        edge.quit.cancel();
    }
    stops(enabled)
}

/// The answer to a request to stop.
fn stops(enabled: bool) -> Reply {
    if enabled {
        reply::words(StatusCode::OK, "Requesting termination... Goodbye!")
    } else {
        reply::words(StatusCode::FORBIDDEN, "Lifecycle API is not enabled.")
    }
}

/// The answer to a request to stop that uses the wrong method.
pub(crate) async fn quit_help() -> Reply {
    reply::words(StatusCode::METHOD_NOT_ALLOWED, "Only POST or PUT requests allowed.")
}

/// The answer where upstream has Go's profiler.
pub(crate) async fn pprof() -> Reply {
    reply::line(StatusCode::NOT_FOUND, "404: profiles of Go's runtime are not provided")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::answer::reply::testing::body;

    fn health(ready: &[(&'static str, bool, &str)]) -> Health {
        let check = |&(name, ok, detail): &(&'static str, bool, &str)| Check {
            name,
            ok,
            detail: detail.to_owned(),
        };
        Health { healthy: Ok(()), ready: ready.iter().map(check).collect() }
    }

    fn check(reply: Reply, status: u16, text: &str) {
        assert_eq!(reply.status().as_u16(), status);
        assert_eq!(reply.headers()["content-type"], "text/plain; charset=utf-8");
        assert_eq!(body(reply), text);
    }

    #[test]
    fn tells_health() {
        check(healthy(&health(&[])), 200, "OK");
        let failed = Health { healthy: Err("disk gone".to_owned()), ready: Vec::new() };
        check(healthy(&failed), 500, "disk gone\n");
    }

    #[test]
    fn tells_readiness() {
        let all_well = health(&[("raft", true, "running"), ("disk", true, "")]);
        check(ready(&all_well, None), 200, "OK");
        check(ready(&all_well, Some("x=verbose")), 200, "OK");
        let listed = "raft: ok: running\ndisk: ok\nready\n";
        check(ready(&all_well, Some("verbose")), 200, listed);
        check(ready(&all_well, Some("a&verbose=1")), 200, listed);
        let failing = health(&[("raft", true, "running"), ("disk", false, "full")]);
        check(ready(&failing, None), 503, "disk: failed: full\nnot ready\n");
        let listed = "raft: ok: running\ndisk: failed: full\nnot ready\n";
        check(ready(&failing, Some("verbose")), 503, listed);
    }

    #[tokio::test]
    async fn speaks_upstreams_words_when_asked_to_stop() {
        check(stops(true), 200, "Requesting termination... Goodbye!");
        check(stops(false), 403, "Lifecycle API is not enabled.");
        check(quit_help().await, 405, "Only POST or PUT requests allowed.");
        assert!(!quit_help().await.headers().contains_key("allow"));
    }
}
