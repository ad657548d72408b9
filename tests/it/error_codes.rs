//! The `X-Quorumgate-Error` header of real responses.

use crate::harness::process::Server;

#[test]
fn every_error_has_a_code_and_no_success_has_one() {
    let server = Server::start(&["--limits.groups=2", "--limits.body-bytes=100"]);
    let too_large = "a 1\n".repeat(50);
    for (method, path, body, status, code) in [
        ("PUT", "/metrics/job/a", "# TYPE m counter\nm 1\n", 200, None),
        ("PUT", "/metrics/job/b", "# TYPE m gauge\nm 1\n", 400, Some("inconsistent_metrics")),
        ("PUT", "/metrics/job/c", "n 1\n", 507, Some("state_limit")),
        ("PUT", "/metrics/job/a", "m one\n", 400, Some("parse_error")),
        ("PUT", "/metrics/job/a", &too_large, 413, Some("body_too_large")),
        ("PUT", "/metrics/job/a/odd", "", 400, Some("invalid_grouping_key")),
        ("PUT", "/metrics/job/%zz", "", 400, Some("bad_request")),
        ("GET", "/api/v1/usage?limit=x", "", 400, Some("invalid_parameter")),
        ("PUT", "/-/quit", "", 403, Some("forbidden")),
        ("GET", "/nowhere", "", 404, Some("not_found")),
        ("POST", "/metrics", "", 405, Some("method_not_allowed")),
        ("GET", "/metrics/", "", 301, None),
    ] {
        let response = server.send(method, path, body);
        let expected = code.map(|code| format!("{code}; applied=no"));
        let found = (response.status, response.header("X-Quorumgate-Error"));
        assert_eq!(found, (status, expected.as_deref()), "{method} {path}");
    }
}
