use axum::body::Body;
use axum::extract::Request;
use axum::response::IntoResponse as _;
use axum::{Extension, Router};
use futures_util::FutureExt as _;
use http::{StatusCode, Uri};
use tower::{ServiceExt as _, service_fn};

use super::*;
use crate::http::routing::{self, GroupPath, Miss, PathKind, Paths};

const MOVED: u16 = 301;
const TEMPORARY: u16 = 307;
const NOT_FOUND: Routed = Routed::Missed(Miss::NotFound);
const BAD_REQUEST: Routed = Routed::Missed(Miss::BadRequest);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Routed {
    /// Matched the route with this path, without the prefix.
    At(String),
    ToGroup(GroupPath),
    Missed(Miss),
}

/// The real table in a real axum router. Only the handlers are replaced, since they need a replica.
struct Table {
    router: Router,
    paths: Paths,
    prefix: &'static str,
    default_job: Option<&'static str>,
}

impl Table {
    fn new(prefix: &'static str, telemetry_path: &str, admin_api: bool) -> Table {
        Table::with_default_job(prefix, telemetry_path, admin_api, None)
    }

    fn with_default_job(
        prefix: &'static str,
        telemetry_path: &str,
        admin_api: bool,
        default_job: Option<&'static str>,
    ) -> Table {
        let routes = table(&Settings {
            route_prefix: prefix.to_owned(),
            telemetry_path: telemetry_path.to_owned(),
            enable_admin_api: admin_api,
            add_default_job: default_job.map(str::to_owned),
            ..Settings::default()
        });
        let paths = routing::paths(prefix, &routes);
        let echo = |route: Option<&Route<_>>| {
            let found = route.map(|it| {
                (Extension(it.method.clone()), Extension(it.pattern.clone()), Extension(it.spec))
            });
            service_fn(move |_| std::future::ready(Ok((found.clone(), ()).into_response())))
        };
        let app = routing::router(&routes, |route| echo(Some(route)), &echo(None));
        Table { router: app, paths, prefix, default_job }
    }

    fn route(&self, method: &str, target: &str) -> Routed {
        let (method, uri): (Method, Uri) = (method.parse().unwrap(), target.parse().unwrap());
        let routed = routing::normalized(uri.path()).unwrap_or_else(|| uri.clone());
        let request = Request::builder().method(&method).uri(routed).body(Body::empty()).unwrap();
        let response = self.router.clone().oneshot(request).now_or_never().unwrap().unwrap();
        assert!(response.extensions().get::<Method>().is_none_or(|found| *found == method));
        let has_group = response.extensions().get().is_some_and(RouteSpec::has_group);
        match (response.extensions().get(), self.paths.miss(&method, &uri)) {
            (Some(_), None) if has_group => Routed::ToGroup(
                GroupPath::split(self.prefix, self.default_job, uri.path()).unwrap(),
            ),
            (Some(Exact(root) | Below(root)), None) => {
                at(root.strip_prefix(self.prefix).unwrap_or(root))
            }
            (None, Some(miss)) => Routed::Missed(miss),
            both => panic!("axum and the path rules disagree on {method} {target}: {both:?}"),
        }
    }
}

fn at(path: &str) -> Routed {
    Routed::At(path.to_owned())
}

fn group(job_base64: bool, job: &str, labels: &str) -> Routed {
    group_of(PathKind::Ordinary, job_base64, job, labels)
}

fn group_of(kind: PathKind, job_base64: bool, job: &str, labels: &str) -> Routed {
    Routed::ToGroup(GroupPath {
        kind,
        writer: Vec::new(),
        job_base64,
        job: job.into(),
        labels: labels.into(),
    })
}

fn put(job: &str, labels: &str) -> Routed {
    group(false, job, labels)
}

fn to(status: u16, location: &str) -> Routed {
    Routed::Missed(Miss::Redirect(StatusCode::from_u16(status).unwrap(), location.to_owned()))
}

fn not_allowed(allow: &str) -> Routed {
    Routed::Missed(Miss::MethodNotAllowed(allow.to_owned()))
}

fn options(allow: &str) -> Routed {
    Routed::Missed(Miss::Options(allow.to_owned()))
}

fn check(table: &Table, cases: &[(&str, &str, Routed)]) {
    for (method, target, expected) in cases {
        assert_eq!(table.route(method, target), *expected, "{method} {target}");
    }
}

#[test]
fn only_reads_are_public_and_admin_routes_need_admin() {
    let settings = Settings { enable_admin_api: true, otlp_enable: true, ..Settings::default() };
    for Route { method, pattern, spec, .. } in table(&settings) {
        let is_read = matches!(spec.permission, Public | Read | ReadGroups);
        assert!(
            method.is_safe() || (!is_read && spec.audit_verb.is_some()),
            "{method} {pattern:?}"
        );
        assert!(!pattern.root().contains("/admin/") || spec.permission == Admin, "{pattern:?}");
        assert_eq!(spec.has_group(), matches!(pattern, Group(_)), "{pattern:?}");
    }
}

#[test]
fn a_telemetry_path_can_also_name_a_group() {
    let cases =
        [("GET", "/metrics/job/j", at("/metrics/job/j")), ("PUT", "/metrics/job/j", put("j", ""))];
    check(&Table::new("", "/metrics/job/j", false), &cases);
}

#[test]
fn matches_paths_that_need_percent_encoding() {
    let long = "!".repeat(60_000);
    check(
        &Table::new("/é x", "/a(b)", false),
        &[
            ("GET", "/%C3%A9%20x/a(b)", at("/a(b)")),
            ("GET", "/é%20x/a%28b%29", at("/a(b)")),
            ("PUT", "/%c3%a9%20x/metrics/job/.a/b/%C3%A9", put(".a", "/b/é")),
            ("PUT", &format!("/é%20x/metrics/job/{long}"), put(&long, "")),
            ("OPTIONS", "/é%20x/api/v1/status", at("/api/v1/")),
            ("OPTIONS", "/é%20x/api/v1/groups", at("/api/v1/groups")),
            ("HEAD", "/é%20x/-/ready/", NOT_FOUND),
        ],
    );
}

#[test]
fn finds_routes() {
    check(
        &Table::new("", "/metrics", true),
        &[
            ("GET", "/metrics", at("/metrics")),
            ("GET", "/metrics?name[]=x", at("/metrics")),
            ("GET", "/%6Detrics", at("/metrics")),
            ("GET", "/-/metrics", at("/-/metrics")),
            ("GET", "/-/healthy", at("/-/healthy")),
            ("GET", "/-/ready", at("/-/ready")),
            ("HEAD", "/-/ready", at("/-/ready")),
            ("OPTIONS", "/-/healthy", at("/-/healthy")),
            ("PUT", "/-/quit", at("/-/quit")),
            ("POST", "/-/quit", at("/-/quit")),
            ("GET", "/-/quit", at("/-/quit")),
            ("GET", "/", at("/")),
            ("GET", "/status", at("/status")),
            ("GET", "/static/", at("/static/")),
            ("GET", "/static/a/b.css", at("/static/")),
            ("GET", "/debug/pprof/", at("/debug/pprof/")),
            ("GET", "/debug/pprof/heap", at("/debug/pprof/")),
            ("GET", "/api/v1/status", at("/api/v1/status")),
            ("GET", "/api/v1/metrics", at("/api/v1/metrics")),
            ("OPTIONS", "/api/v1/nope", at("/api/v1/")),
            ("OPTIONS", "/api/v1/", at("/api/v1/")),
            ("PUT", "/api/v1/admin/wipe", at("/api/v1/admin/wipe")),
            ("GET", "/api/v1/admin/snapshot", at("/api/v1/admin/snapshot")),
            ("PUT", "/metrics/job/a", put("a", "")),
            ("PUT", "/metrics/job/a/", put("a", "/")),
            ("PUT", "/metrics/job/a/b/c", put("a", "/b/c")),
            ("PUT", "/metrics/job/a/b/c/", put("a", "/b/c/")),
            ("PUT", "/metrics/job/a/x/...", put("a", "/x/...")),
            ("PUT", "/metrics/job/a%2Fb", put("a", "/b")),
            ("PUT", "/metrics/job/a+b?q=1", put("a+b", "")),
            ("PUT", "/metrics/job%40base64/YQ", group(true, "YQ", "")),
            ("POST", "/metrics/job/a", group(false, "a", "")),
            ("DELETE", "/metrics/job@base64/YQ/b/c", group(true, "YQ", "/b/c")),
            ("GET", "/foo", NOT_FOUND),
            ("PUT", "/metrics/job", NOT_FOUND),
            ("PUT", "/metrics/job@base64", NOT_FOUND),
            ("PUT", "/metrics/job@base64/", NOT_FOUND),
            ("OPTIONS", "/metrics/job", NOT_FOUND),
            ("POST", "/metrics/", NOT_FOUND),
            ("POST", "/-/healthy/", NOT_FOUND),
            ("GET", "/api/v1/nope", NOT_FOUND),
            ("GET", "/api/v1/", NOT_FOUND),
            ("GET", "/api", NOT_FOUND),
            ("GET", "/metrics/job/a%zz", BAD_REQUEST),
            ("FOO", "/metrics/job/a%zz", BAD_REQUEST),
            ("OPTIONS", "*", options("")),
            ("GET", "*", BAD_REQUEST),
        ],
    );
}

#[test]
fn the_add_and_set_paths_follow_the_rules_of_ordinary_ones() {
    let table = Table::new("/p", "/metrics", false);
    for kind in [PathKind::Add, PathKind::Set] {
        let path = |rest| format!("/p{}/metrics{rest}", kind.prefix());
        check(
            &table,
            &[
                ("PUT", &path("/job/a"), group_of(kind, false, "a", "")),
                ("POST", &path("/job/%61/b/c"), group_of(kind, false, "a", "/b/c")),
                ("DELETE", &path("/job@base64/YQ/b/c"), group_of(kind, true, "YQ", "/b/c")),
                ("GET", &path("/job/a"), not_allowed("DELETE, OPTIONS, POST, PUT")),
                ("PUT", &path("/JOB/a"), to(TEMPORARY, &path("/job/a"))),
                ("PUT", &path("/job/"), to(TEMPORARY, &path("/job"))),
                ("PUT", &path("/job/a//c"), to(MOVED, &path("/job/a/c"))),
                ("GET", &path(""), NOT_FOUND),
                ("PUT", &path("/site/a"), NOT_FOUND),
                ("PUT", &format!("{}/p/metrics/job/a", kind.prefix()), NOT_FOUND),
            ],
        );
    }
}

#[test]
fn a_default_job_serves_the_other_paths_below_metrics() {
    let default = |base64, job, labels| group_of(PathKind::DefaultJob, base64, job, labels);
    check(
        &Table::with_default_job("", "/metrics", false, Some("d")),
        &[
            ("GET", "/metrics", at("/metrics")),
            ("GET", "/metrics/", to(MOVED, "/metrics")),
            ("HEAD", "/metrics", not_allowed("DELETE, GET, OPTIONS, POST, PUT")),
            ("PUT", "/metrics", default(false, "d", "")),
            ("POST", "/metrics/", default(false, "d", "")),
            ("DELETE", "/metrics/site/a", default(false, "d", "/site/a")),
            ("PUT", "/metrics/site/a/", default(false, "d", "/site/a")),
            ("PUT", "/metrics/site/", default(false, "d", "/site/")),
            ("PUT", "/metrics/jobs/a", default(false, "d", "/jobs/a")),
            ("PUT", "/metrics/job", default(false, "d", "/job")),
            ("PUT", "/metrics/a/job/b/c", default(false, "d", "/a/job/b/c")),
            ("PUT", "/metrics/a/b/job/j/job/k", default(false, "j", "/a/b/job/j/job/k")),
            ("PUT", "/metrics/a/b/job@base64/YQ", default(true, "YQ", "/a/b/job@base64/YQ")),
            ("PUT", "/metrics/job/j/a/b", put("j", "/a/b")),
            ("PUT", "/metrics/job/", put("", "")),
            ("PUT", "/metricsx", NOT_FOUND),
            ("PUT", "/add/metrics", NOT_FOUND),
        ],
    );
}

#[test]
fn names_the_methods_of_a_known_path() {
    let group_methods = "DELETE, OPTIONS, POST, PUT";
    check(
        &Table::new("", "/metrics", true),
        &[
            ("POST", "/metrics", not_allowed("GET, OPTIONS")),
            ("HEAD", "/metrics", not_allowed("GET, OPTIONS")),
            ("HEAD", "/", not_allowed("GET, OPTIONS")),
            ("HEAD", "/static/x", not_allowed("GET, OPTIONS")),
            ("FOO", "/status", not_allowed("GET, OPTIONS")),
            ("GET", "/metrics/job/a", not_allowed(group_methods)),
            ("PATCH", "/-/quit", not_allowed("GET, OPTIONS, POST, PUT")),
            ("PUT", "/api/v1/metrics", not_allowed("GET, OPTIONS")),
            ("GET", "/api/v1/admin/wipe", not_allowed("OPTIONS, PUT")),
            ("OPTIONS", "/metrics", options("GET, OPTIONS")),
            ("OPTIONS", "/metrics/job/x/a/b", options(group_methods)),
        ],
    );
    check(
        &Table::new("", "/metrics", false),
        &[
            ("GET", "/api/v1/admin/wipe", NOT_FOUND),
            ("PUT", "/api/v1/admin/wipe", NOT_FOUND),
            ("GET", "/api/v1/admin/snapshot", NOT_FOUND),
            ("OPTIONS", "/api/v1/admin/wipe", at("/api/v1/")),
        ],
    );
}

#[test]
fn redirects_to_the_cleaned_path() {
    check(
        &Table::new("", "/metrics", true),
        &[
            ("PUT", "/metrics/job/a//c", to(MOVED, "/metrics/job/a/c")),
            ("PUT", "/metrics/job//b/c", to(MOVED, "/metrics/job/b/c")),
            ("PUT", "/metrics/job/a/b//c/d?x=1", to(MOVED, "/metrics/job/a/b/c/d?x=1")),
            ("PUT", "/metrics/job/a/x/..", to(MOVED, "/metrics/job/a")),
            ("PUT", "/metrics/job/a/x/%2E%2E", to(MOVED, "/metrics/job/a")),
            ("DELETE", "/metrics/job/%C3%A9/.", to(MOVED, "/metrics/job/%C3%A9")),
            ("GET", "//metrics", to(MOVED, "/metrics")),
            ("GET", "/api/v1", to(MOVED, "/api/v1/")),
            ("PUT", "/api/v1?a=b", to(MOVED, "/api/v1/?a=b")),
        ],
    );
}

#[test]
fn redirects_near_misses() {
    check(
        &Table::new("", "/metrics", true),
        &[
            ("GET", "/metrics/", to(MOVED, "/metrics")),
            ("GET", "/metrics/?x=1", to(MOVED, "/metrics?x=1")),
            ("GET", "/METRICS", to(MOVED, "/metrics")),
            ("GET", "/METRICS/", to(MOVED, "/metrics")),
            ("PUT", "/METRICS/job/X", to(TEMPORARY, "/metrics/job/X")),
            ("PUT", "/METRICS/JOB/X/Y/Z", to(TEMPORARY, "/metrics/job/X/Y/Z")),
            ("PUT", "/metrics/JOB@BASE64/Zm9v", to(TEMPORARY, "/metrics/job@base64/Zm9v")),
            ("PUT", "/metrics/job/", to(TEMPORARY, "/metrics/job")),
            ("DELETE", "/metrics/job/", to(TEMPORARY, "/metrics/job")),
            ("GET", "/metrics/job/", NOT_FOUND),
            ("PUT", "/METRICS/JOB/", NOT_FOUND),
            ("GET", "/-/healthy/", to(MOVED, "/-/healthy")),
            ("GET", "/static", to(MOVED, "/static/")),
            ("GET", "/Static/App.js", to(MOVED, "/static/App.js")),
            ("GET", "/debug/pprof", to(MOVED, "/debug/pprof/")),
            ("POST", "/-/QUIT", to(TEMPORARY, "/-/quit")),
            // The Pushgateway drops the prefix `/api/v1` here and redirects to another page.
            ("GET", "/api/v1/status/", to(MOVED, "/api/v1/status")),
            ("GET", "/api/v1/STATUS?a", to(MOVED, "/api/v1/status?a")),
            ("PUT", "/api/v1/admin/wipe/", to(TEMPORARY, "/api/v1/admin/wipe")),
        ],
    );
}

#[test]
fn serves_everything_below_the_prefix() {
    check(
        &Table::new("/ext", "/metrics", false),
        &[
            ("GET", "/ext/metrics", at("/metrics")),
            ("GET", "/ext/-/healthy", at("/-/healthy")),
            ("GET", "/ext/", at("/")),
            ("GET", "/ext", to(MOVED, "/ext/")),
            ("GET", "/ext/api/v1", to(MOVED, "/ext/api/v1/")),
            ("GET", "/ext/api/v1/status", at("/api/v1/status")),
            ("PUT", "/ext/metrics/job/a", put("a", "")),
            ("PUT", "/ext/metrics/job/", to(TEMPORARY, "/ext/metrics/job")),
            ("GET", "/", NOT_FOUND),
            ("GET", "/metrics", NOT_FOUND),
            ("GET", "/api/v1/status", NOT_FOUND),
            ("GET", "/api/v1", NOT_FOUND),
            ("PUT", "/metrics/job/a", NOT_FOUND),
            ("GET", "/-/quit", at("/-/quit")),
            ("PUT", "/-/quit", not_allowed("GET, OPTIONS")),
            ("GET", "/ext/-/quit", not_allowed("OPTIONS, POST, PUT")),
        ],
    );
}

#[test]
fn moves_only_the_scrape_with_the_telemetry_path() {
    for telemetry_path in ["/tele", "tele", "/tele/"] {
        check(
            &Table::new("/inner", telemetry_path, false),
            &[
                ("GET", "/inner/tele", at("/tele")),
                ("GET", "/inner/metrics", NOT_FOUND),
                ("PUT", "/inner/metrics/job/a", put("a", "")),
                ("PUT", "/inner/tele/job/a", NOT_FOUND),
            ],
        );
    }
}

#[test]
fn checks_the_encoding_only_for_clean_paths_outside_the_api() {
    let router = Table::new("", "/metrics", false);
    for (method, path, expected) in [
        ("PUT", "/metrics/job/a", true),
        ("GET", "/metrics", true),
        ("PUT", "/unknown", true),
        ("GET", "/metrics/", true),
        ("GET", "/api/v1/metrics", false),
        ("GET", "/api/v1/nope", false),
        ("PUT", "/metrics//job/a", false),
        ("PUT", "/%zz", false),
    ] {
        assert_eq!(router.paths.checks_encoding(path), expected, "{method} {path}");
    }
}
