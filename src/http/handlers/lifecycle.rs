//! The health, readiness and quit endpoints.

use axum::response::IntoResponse as _;
use http::header::{ALLOW, HeaderValue};
use http::{Method, StatusCode};

use crate::health::{Check, Health};
use crate::http::request::consistency;
use crate::http::request::parameters::Parameters;
use crate::http::response::reply::{self, Reply};
use crate::http::state::{AppState, RequestContext, SharedState};
use crate::replica::Consistency;

/// `/-/healthy`.
pub(crate) async fn health_probe(state: &SharedState, ctx: &mut RequestContext) -> Reply {
    adapt_to_options(&ctx.head.method, healthy(&state.replica.health()))
}

/// `/-/ready`.
pub(crate) async fn ready_probe(state: &SharedState, ctx: &mut RequestContext) -> Reply {
    adapt_to_options(&ctx.head.method, readiness(state, ctx.query()))
}

/// The response to a health probe: 200 unless the replica or its storage has failed.
pub(crate) fn healthy(health: &Health) -> Reply {
    match &health.healthy {
        Ok(()) => ok(),
        Err(text) => reply::text_line(StatusCode::INTERNAL_SERVER_ERROR, text),
    }
}

/// Whether this replica can serve requests, or with `?consistency=stale` at least stale reads.
///
/// `--read.consistency` has no effect here: a probe must opt in.
pub(crate) fn readiness(state: &AppState, query: Option<&str>) -> Reply {
    let opts_in = Parameters::from_query(query).all("consistency").any(|value| value == "stale");
    let health = match opts_in.then(|| consistency::from_query(query, state.settings())) {
        Some(Ok(Consistency::Stale(max))) => state.replica.health_for_stale_reads(max),
        Some(Err(error)) => return error.into_response(),
        Some(Ok(Consistency::Linearizable)) | None => state.replica.health(),
    };
    ready(&health, query)
}

/// The response to a readiness probe. `?verbose` lists every check.
fn ready(health: &Health, query: Option<&str>) -> Reply {
    let mut parts = query.unwrap_or_default().split('&');
    let verbose = parts.any(|part| part.split('=').next() == Some("verbose"));
    let ready = health.ready.iter().all(|check| check.ok);
    if ready && !verbose {
        return ok();
    }
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let shown = health.ready.iter().filter(|check| verbose || !check.ok);
    let mut lines = shown.map(format_check).collect::<String>();
    lines.push_str(if ready { "ready" } else { "not ready" });
    reply::text_line(status, &lines)
}

/// Turns a successful response to an OPTIONS probe into the Pushgateway's empty one with `Allow`.
fn adapt_to_options(method: &Method, reply: Reply) -> Reply {
    if method != Method::OPTIONS || reply.status() != StatusCode::OK {
        return reply;
    }
    let mut reply = reply::empty(StatusCode::OK);
    reply.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, OPTIONS"));
    reply
}

fn format_check(Check { name, ok, detail }: &Check) -> String {
    let result = if *ok { "ok" } else { "failed" };
    let separator = if detail.is_empty() { "" } else { ": " };
    format!("{name}: {result}{separator}{detail}\n")
}

fn ok() -> Reply {
    reply::plain_text(StatusCode::OK, "OK")
}

/// Shuts down the process if `--web.enable-lifecycle` is set.
pub(crate) async fn quit(state: &SharedState, ctx: &mut RequestContext) -> Reply {
    let enabled = state.settings().enable_lifecycle;
    if enabled {
        tracing::warn!(logged_source = %ctx.peer, "received termination request via web service, exiting gracefully");
        state.quit.cancel();
    }
    quit_response(enabled)
}

fn quit_response(enabled: bool) -> Reply {
    if enabled {
        reply::plain_text(StatusCode::OK, "Requesting termination... Goodbye!")
    } else {
        reply::plain_text(StatusCode::FORBIDDEN, "Lifecycle API is not enabled.")
    }
}

/// Responds to a GET of `/-/quit` with 405.
pub(crate) async fn quit_help(_: &SharedState, _: &mut RequestContext) -> Reply {
    reply::plain_text(StatusCode::METHOD_NOT_ALLOWED, "Only POST or PUT requests allowed.")
}

/// Responds with 404 where the Pushgateway serves Go's profiler.
pub(crate) async fn pprof(_: &SharedState, _: &mut RequestContext) -> Reply {
    reply::text_line(StatusCode::NOT_FOUND, "404: profiles of Go's runtime are not provided")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::response::reply::testing::body;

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
    fn reports_health() {
        check(healthy(&health(&[])), 200, "OK");
        let failed = Health { healthy: Err("disk gone".to_owned()), ready: Vec::new() };
        check(healthy(&failed), 500, "disk gone\n");
    }

    #[test]
    fn reports_readiness() {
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

    #[test]
    fn quit_uses_the_pushgateways_texts() {
        check(quit_response(true), 200, "Requesting termination... Goodbye!");
        check(quit_response(false), 403, "Lifecycle API is not enabled.");
    }
}
