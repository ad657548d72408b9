//! The last step of each request: what is counted about it.

use http::StatusCode;
use http::header::{HOST, HeaderName};
use http::request::Parts;
use tokio::time::Instant;

use super::edge::Edge;
use super::router::{GroupRoute, GroupVerb, Route};
use crate::telemetry::Handler;

/// Counts a request of a route once it has its answer.
pub(super) fn answered(
    edge: &Edge,
    head: &Parts,
    route: &Route,
    status: StatusCode,
    announced_body_bytes: Option<u64>,
    begun: Instant,
) {
    let method = head.method.as_str();
    if let Some(handler) = handler(route) {
        edge.metrics.observe_request(handler, method, status.as_u16());
    }
    if matches!(route, Route::Scrape) && (status.is_client_error() || status.is_server_error()) {
        edge.metrics.observe_failed_scrape();
    }
    if matches!(route, Route::Group(group) if group.verb != GroupVerb::Delete) {
        let bytes = approximate_bytes(head, announced_body_bytes);
        edge.metrics.observe_push(method, bytes, begun.elapsed());
    }
}

/// Under which name requests of a route are counted, if they are.
fn handler(route: &Route) -> Option<Handler> {
    match route {
        Route::Group(GroupRoute { verb: GroupVerb::Put | GroupVerb::Post, .. }) => {
            Some(Handler::Push)
        }
        Route::Group(GroupRoute { verb: GroupVerb::Delete, .. }) | Route::ApiDeleteGroups => {
            Some(Handler::Delete)
        }
        Route::Healthy => Some(Handler::Healthy),
        Route::Ready => Some(Handler::Ready),
        Route::StatusPage => Some(Handler::Status),
        Route::StaticFile => Some(Handler::Static),
        Route::ApiStatus => Some(Handler::ApiStatus),
        Route::ApiMetrics => Some(Handler::ApiMetrics),
        Route::ApiOptions => Some(Handler::ApiOptions),
        Route::ApiWipe => Some(Handler::Wipe),
        Route::Scrape
        | Route::OwnMetrics
        | Route::Quit
        | Route::QuitHelp
        | Route::Pprof
        | Route::ApiCluster
        | Route::ApiUsage
        | Route::ApiGroups
        | Route::ApiGroupsOptions
        | Route::ApiSnapshot
        | Route::ApiMember(_) => None,
    }
}

/// About how many bytes the head of a request takes on the wire: its first line and its headers.
pub(super) fn head_bytes(request: &Parts) -> u64 {
    let target = request.uri.path_and_query().map_or(0, |target| target.as_str().len());
    let protocol = "HTTP/1.1".len();
    // As upstream counts: the host without the name of its header, wherever it stands.
    let name_len = |name: &HeaderName| if name == HOST { 0 } else { name.as_str().len() };
    let headers: usize =
        request.headers.iter().map(|(name, value)| name_len(name) + value.len()).sum();
    let host = request.uri.authority().filter(|_| !request.headers.contains_key(HOST));
    let host = host.map_or(0, |host| host.as_str().len());
    (target + request.method.as_str().len() + protocol + headers + host) as u64
}

/// About how many bytes a request takes on the wire: its head and the announced length of its body.
fn approximate_bytes(request: &Parts, announced_body_bytes: Option<u64>) -> u64 {
    head_bytes(request).saturating_add(announced_body_bytes.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_requests() {
        let request = http::Request::put("/metrics/job/a?x=y").header("Host", "h").body(());
        let (parts, ()) = request.unwrap().into_parts();
        assert_eq!(approximate_bytes(&parts, None), 18 + 3 + 8 + 1);
        assert_eq!(approximate_bytes(&parts, Some(100)), 130);
        // In absolute form, without the header.
        let request = http::Request::put("http://h/metrics/job/a?x=y").body(());
        let (parts, ()) = request.unwrap().into_parts();
        assert_eq!(approximate_bytes(&parts, None), 18 + 3 + 8 + 1);
    }
}
