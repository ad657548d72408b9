//! Filtered and sharded scrapes.

use std::fmt::Write as _;
use std::io::Read;

use serde_json::{Value, json};

use super::{PROTOBUF, TEXT};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::dependency;
use crate::harness::process::Server;
use crate::harness::prometheus::Prometheus;
use crate::harness::secrets_dir::SecretsDir;

const NO_CACHE: &str = "--limits.filter-cache-bytes=1";

fn matching(selector: &str) -> String {
    selector.bytes().fold("match[]=".to_owned(), |text, byte| format!("{text}%{byte:02X}"))
}

fn shard(index: usize) -> String {
    format!("shard={index}&shards=4")
}

fn path(group: usize) -> String {
    format!("job/team{}/instance/{group}", group % 3)
}

/// Each variant has other values, and often other names, help texts, labels and sizes.
fn body(variant: usize) -> String {
    let mut text = format!("# HELP a Help {}.\na {variant}\nb{} 1\n", variant % 2, variant % 7);
    for series in 0..variant % 5 {
        writeln!(text, "z{{n=\"{series}\"}} {variant}").unwrap();
    }
    text + &format!(
        "# TYPE h histogram\nh_bucket{{le=\"+Inf\"}} {variant}\nh_count {variant}\nh_sum 1\n"
    )
}

fn put(server: &Server, path: &str, body: &str) {
    server.send("PUT", &format!("/metrics/{path}"), body).ok_text();
}

fn filled(flags: &[&str], groups: usize) -> Server {
    let server = Server::start(flags);
    (0..groups).for_each(|group| put(&server, &path(group), &body(group)));
    server
}

/// The sample lines of all these scrapes, sorted.
fn samples(server: &Server, queries: &[String]) -> Vec<String> {
    let text: String = queries.iter().map(|it| server.get(&["/metrics?", it].concat())).collect();
    let mut lines: Vec<_> = text.lines().filter(|it| !it.starts_with('#')).collect();
    lines.sort_unstable();
    lines.into_iter().map(str::to_owned).collect()
}

/// For every format, the plain and the compressed body.
fn in_all_formats(server: &Server, query: &str) -> Vec<[Vec<u8>; 2]> {
    let protobuf =
        ["delimited", "text", "compact-text"].map(|it| PROTOBUF.replace("delimited", it));
    let formats = protobuf.into_iter().chain([TEXT.to_owned()]);
    let formats = formats.flat_map(|it| [format!("{it}; escaping=allow-utf-8"), it]);
    let scrape = |format: String| {
        let [plain, gzip] = ["identity", "gzip"].map(|encoding| {
            let headers = [("Accept", &*format), ("Accept-Encoding", encoding)];
            let response = server.send_with("GET", &format!("/metrics?{query}"), &headers);
            assert_eq!(response.status, 200, "{}", response.text());
            response.body
        });
        let mut inflated = Vec::new();
        flate2::read::GzDecoder::new(&*gzip).read_to_end(&mut inflated).unwrap();
        assert!(inflated == plain, "{query} as {format}");
        [plain, gzip]
    };
    formats.map(scrape).collect()
}

#[test]
fn a_shard_equals_a_store_of_its_groups_in_every_format() {
    let server = filled(&["--push.enable-utf8-names"], 150);
    (0..20).for_each(|at| put(&server, &path(150 + at), "{\"a.b\",\"c.d\"=\"e\"} 1\n"));
    let query = "shard=0&shards=2";
    let (first, text) = (in_all_formats(&server, query), server.get(&format!("/metrics?{query}")));
    assert!(in_all_formats(&server, query) == first, "the cache changes the bytes");
    assert!(in_all_formats(&server, "") != first);
    for group in (0..170).filter(|group| !text.contains(&format!("instance=\"{group}\""))) {
        assert_eq!(server.send("DELETE", &format!("/metrics/{}", path(group)), "").status, 202);
    }
    assert!(in_all_formats(&server, "") == first);
}

#[test]
#[ignore = "slow"]
fn replicas_serve_the_same_current_bytes_whatever_they_have_cached() {
    let mut cluster = Cluster::start_all(THREE, &["--web.enable-admin-api"]);
    cluster.stop("g3");
    cluster.start_with("g3", &[NO_CACHE]);
    cluster.until_ready(THREE);
    let teams = format!("{}&{}", matching("{job=\"team0\"}"), matching("{job=~\".+[01]\"}"));
    let shards = [0, 1, 2, 3].map(shard);
    for round in 0..8 {
        let (method, target) = match round {
            5 => ("PUT", "/api/v1/admin/wipe".to_owned()),
            _ => (
                "DELETE",
                format!("/api/v1/groups?{}", matching(&format!("{{instance=~\".*{round}\"}}"))),
            ),
        };
        assert!(cluster.send("g2", method, &target, "").status < 300);
        for at in 0..45 {
            let group = (round * 45 + at) * 37 % 101;
            cluster.push("g2", &path(group), &body(group + round * at));
        }
        // g1 updates its subsets in each round, g2 seldom, and g3 builds them for each scrape.
        for query in [&teams, &shards[0], &format!("{teams}&{}", shards[1])] {
            let at = |name| in_all_formats(cluster.server(name), query);
            let expected = at("g3");
            assert!(at("g1") == expected, "round {round}: {query}");
            assert!(round % 3 != 0 || at("g2") == expected, "round {round}: {query}");
        }
        let server = cluster.server("g1");
        let mut all = samples(server, &[String::new()]);
        assert_eq!(samples(server, &shards), all);
        all.retain(|line| line.contains("team0") || line.contains("team1"));
        assert_eq!(samples(server, std::slice::from_ref(&teams)), all);
        assert_eq!(samples(server, &shards.each_ref().map(|it| format!("{it}&{teams}"))), all);
    }
}

#[test]
fn the_hash_is_the_documented_one_and_spreads_similar_keys() {
    let server = filled(&[], 400);
    for index in 0..4 {
        let groups = server.get(&format!("/metrics?{}", shard(index))).matches("\na{").count();
        assert!((75..125).contains(&groups), "shard {index} has {groups} groups");
    }
    // From sha256sum, as in docs/openapi.yaml.
    for (path, hash) in [("job/backup/instance/db1", 0xe732_424c_u32), ("job/%C3%A9", 0x31b3_d2c5)]
    {
        put(&server, path, &format!("pinned{hash} 1\n"));
        for count in [7, 1000, 1024] {
            let text = server.get(&format!("/metrics?shard={}&shards={count}", hash % count));
            assert!(text.contains(&format!("pinned{hash}")), "{path} of {count}");
        }
    }
}

#[test]
fn bad_parameters_are_rejected_and_others_are_ignored() {
    let server = filled(&[], 3);
    for (query, reason) in [
        ("shard=0", "both"),
        ("shards=2", "both"),
        ("shard=2&shards=2", "from 0 to 1"),
        ("shard=-1&shards=2", "from 0 to 1"),
        ("shard=&shards=2", "from 0 to 1"),
        ("shard=0&shards=0", "from 1 to 1024"),
        ("shard=0&shards=1025", "from 1 to 1024"),
        ("shard=0&shards=two", "from 1 to 1024"),
        ("shard=0&shard=1&shards=2", "more than once"),
    ] {
        let response = server.send("GET", &format!("/metrics?{query}"), "");
        assert_eq!(response.status, 400, "{query}");
        assert!(response.text().contains(reason), "{query}: {}", response.text());
    }
    let too_long = format!("{{job=\"{}\"}}", "a".repeat(8192));
    for selector in ["", "{job=", "{job=~\"(\"}", &too_long] {
        let response = server.send("GET", &format!("/metrics?{}", matching(selector)), "");
        assert_eq!(response.status, 400, "{selector}");
    }
    for query in ["older_than=1h", "keep_scheduled=x&limit=0", "x=a!~b+c&%ff", "shard=0&shards=1"] {
        assert_eq!(server.get(&format!("/metrics?{query}")), server.get("/metrics"), "{query}");
    }
    assert_eq!(server.get(&format!("/metrics?x=a!~b+c&{}", matching("{job=\"none\"}"))), "");
}

#[test]
#[ignore = "slow"]
fn a_stale_scrape_omits_and_counts_only_its_own_totals() {
    let mut cluster = Cluster::start_all(THREE, &["--read.max-staleness=1h"]);
    let body = "# TYPE c counter\nc 1\n# TYPE level gauge\nlevel 7\n";
    for path in ["/add/metrics/job/a", "/add/metrics/job/b", "/metrics/job/plain"] {
        cluster.send("g1", "PUT", path, body).ok_text();
    }
    let of = |job: &str| format!("/metrics?{}", matching(&format!("{{job=\"{job}\"}}")));
    let complete = cluster.server("g1").get(&of("a"));
    assert!(complete.contains("\nc{"));
    cluster.kill("g2");
    cluster.kill("g3");
    for (job, omitted) in [("a", Some("1")), ("plain", None)] {
        let response = cluster.send("g1", "GET", &format!("{}&consistency=stale", of(job)), "");
        let text = response.ok_text();
        assert_eq!(response.header("X-Quorumgate-Omitted-Totals"), omitted);
        assert_eq!(text.contains("\nquorumgate_omitted_totals 1\n"), omitted.is_some());
        assert_eq!(text.contains("\nc{"), omitted.is_none());
        assert_eq!(text.matches("\nlevel{").count(), 1);
    }
    assert_eq!(cluster.send("g1", "GET", &of("a"), "").status, 503);
    assert_eq!(cluster.send("g1", "GET", "/metrics?match[]=", "").status, 400);
    cluster.start("g2");
    cluster.until_ready(&["g1", "g2"]);
    assert_eq!(cluster.server("g1").get(&of("a")), complete);
}

#[test]
fn a_restricted_reader_gets_no_text_of_other_groups() {
    let dir = SecretsDir::new();
    let hash = "a84c06110e1c26e9ec544b06ff8b1c390514d475b5899049e23d777030376f18";
    let auth = json!({
        "principals": [{"name": "all", "tokens_sha256": [hash]}],
        "rules": [
            {"principals": ["all"], "verbs": ["read"]},
            {"principals": ["anonymous"], "verbs": ["push"], "jobs": ["*"]},
            {"principals": ["anonymous"], "verbs": ["read"], "jobs": ["own"], "restrict_read": true},
        ],
    });
    dir.put("auth.yml", &auth.to_string());
    let server = Server::start(&[&format!("--auth.config.file={}", dir.path("auth.yml"))]);
    put(&server, "job/own", "shared 1\n");
    put(&server, "job/a_secret", "# HELP shared secret\nshared 2\nsecret 3\n");
    let mut shown_to_all = String::new();
    for query in ["", &matching("{job=~\".+\"}"), "shard=0&shards=2", "shard=1&shards=2"] {
        let headers = [("Authorization", "Bearer reads-everything")];
        shown_to_all += &server.send_with("GET", &format!("/metrics?{query}"), &headers).ok_text();
        for [plain, _] in in_all_formats(&server, query) {
            let text = String::from_utf8_lossy(&plain);
            assert!(!text.contains("secret") && !text.contains("build_info"), "{query}: {text}");
            assert!(text.contains("shared") || query.contains("shard"), "{query}: {text}");
        }
    }
    assert_eq!(shown_to_all.matches("# HELP shared secret").count(), 3);
}

#[test]
fn the_cache_is_reported_and_limited() {
    let server = filled(&["--limits.filter-cache-bytes=1MiB"], 30);
    let cached = || server.metric("quorumgate_cache_bytes").unwrap();
    assert!(cached() < 1.0);
    for at in 0..40 {
        let query = matching(&format!("{{job!=\"{at}\"}}"));
        assert_eq!(server.get(&format!("/metrics?{query}")).matches("\na{").count(), 30);
    }
    assert!((900_000.0..=1_048_576.0).contains(&cached()), "{}", cached());
}

#[test]
#[ignore = "slow"]
fn prometheus_has_the_same_series_from_four_shards_as_from_one_scrape() {
    let Some(program) = dependency("prometheus-3/usr/bin/prometheus") else { return };
    let server = filled(&[], 100);
    let target = |labels: Value| json!({"targets": [server.addr().to_string()], "labels": labels});
    let shards = ["0", "1", "2", "3"]
        .map(|it| target(json!({"__param_shard": it, "instance": format!("shard-{it}")})));
    let full = target(json!({"job": "gateway", "instance": "shard-0", "via": "full"}));
    let config = json!({
        "global": {"scrape_interval": "3s"},
        "scrape_configs": [
            {"job_name": "gateway", "honor_labels": true, "params": {"shards": ["4"]}, "static_configs": shards},
            {"job_name": "full", "honor_labels": true, "static_configs": [full]},
        ],
    });
    let prometheus = Prometheus::run(&program, &config.to_string(), &[]);
    prometheus.until_scraped(5);
    let [sharded, full] = ["=", "!="].map(|operator| {
        let selector = format!(r#"{{job!="",via{operator}"",__name__!~"up|scrape_.*"}}"#);
        let mut series = Vec::new();
        for (mut labels, value) in prometheus.query(&format!("last_over_time({selector}[1h])")) {
            labels["via"].take();
            labels.sort_all_objects();
            series.push(format!("{labels} {value}"));
        }
        series.sort();
        series
    });
    assert_eq!(full.len(), samples(&server, &[String::new()]).len());
    assert_eq!(sharded, full);
}
