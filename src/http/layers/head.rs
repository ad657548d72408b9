//! Checks of the request line and headers that Go's HTTP server makes and hyper does not.

use http::header::{HOST, HeaderName, TRANSFER_ENCODING};
use http::request::Parts;
use http::{StatusCode, Version};

use crate::http::response::reply::{self, Reply};
use crate::http::state::AppState;
use crate::telemetry::RejectReason;

/// The error response for a request head that is malformed or too large; `None` if it is valid.
pub(super) fn rejection(state: &AppState, head: &Parts) -> Option<Reply> {
    if head_bytes(head) > state.settings().limits.header_bytes as u64 {
        state.metrics.observe_rejection(RejectReason::Header);
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Some(reply::text_and_close(status, "431 Request Header Fields Too Large"));
    }
    // hyper checks only the last coding, and would pass on a body still encoded by the others.
    let mut codings = head.headers.get_all(TRANSFER_ENCODING).iter();
    if let Some(first) = codings.next()
        && (!first.as_bytes().eq_ignore_ascii_case(b"chunked") || codings.next().is_some())
    {
        let text = "Unsupported transfer encoding";
        return Some(reply::text_and_close(StatusCode::NOT_IMPLEMENTED, text));
    }
    // hyper parses a target without a leading slash as a host name.
    if head.uri.path().is_empty() {
        return Some(reply::text_and_close(StatusCode::BAD_REQUEST, "400 Bad Request"));
    }
    // HTTP/1.1 requires exactly one `Host` header.
    let mut hosts = head.headers.get_all(HOST).iter();
    let text = match (hosts.next(), hosts.next()) {
        (None, _) if head.version == Version::HTTP_11 => {
            "400 Bad Request: missing required Host header"
        }
        (_, Some(_)) => "400 Bad Request: too many Host headers",
        (Some(host), _) if !is_host(host.as_bytes()) => "400 Bad Request: malformed Host header",
        _ => return None,
    };
    Some(reply::text_and_close(StatusCode::BAD_REQUEST, text))
}

/// Whether `host` has only characters valid in `host:port`, and brackets only around the address.
fn is_host(host: &[u8]) -> bool {
    let is_plain = |part: &[u8]| {
        part.iter().all(|byte| byte.is_ascii_alphanumeric() || b".:-_~%!$&'()*+,;=".contains(byte))
    };
    let Some(rest) = host.strip_prefix(b"[") else { return is_plain(host) };
    let mut parts = rest.splitn(2, |byte| *byte == b']');
    parts.next().is_some_and(is_plain)
        && parts.next().is_some_and(|port| matches!(port, [] | [b':', ..]) && is_plain(port))
}

/// The approximate size of the request line and headers on the wire.
pub(super) fn head_bytes(head: &Parts) -> u64 {
    let target = head.uri.path_and_query().map_or(0, |target| target.as_str().len());
    let protocol = "HTTP/1.1".len();
    // Like the Pushgateway, count the host without its header name, also if it is in the URI.
    let name_len = |name: &HeaderName| if name == HOST { 0 } else { name.as_str().len() };
    let headers: usize =
        head.headers.iter().map(|(name, value)| name_len(name) + value.len()).sum();
    let host = head.uri.authority().filter(|_| !head.headers.contains_key(HOST));
    let host = host.map_or(0, |host| host.as_str().len());
    (target + head.method.as_str().len() + protocol + headers + host) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_requests() {
        let request = http::Request::put("/metrics/job/a?x=y").header("Host", "h");
        assert_eq!(head_bytes(&request.body(()).unwrap().into_parts().0), 18 + 3 + 8 + 1);
        // In absolute form, without the header.
        let request = http::Request::put("http://h/metrics/job/a?x=y");
        assert_eq!(head_bytes(&request.body(()).unwrap().into_parts().0), 18 + 3 + 8 + 1);
    }
}
