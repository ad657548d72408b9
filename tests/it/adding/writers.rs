//! Cumulative writers below `/sum`.

use super::{assert_response, groups, push, samples, send};
use crate::ctl::ctl_ok;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, proto};
use crate::upgrade::{finish_upgrade, of_last_release};

const LATE: &str = "is below what its writer pushed before";
const UNCOUNTED: &str = "only sets its baseline";

fn counter(value: u32) -> String {
    format!("# TYPE c counter\nc {value}\n")
}

fn now() -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_secs()
}

/// Pushes a writer's counter under a constant key, and checks the total and the warning, if any.
#[track_caller]
fn sum(gate: &Server, writer: &str, value: u32, total: u32, warning: &str) {
    let line = format!("PUT /sum/{writer}/metrics/job/j");
    let response = send(gate, &line, &[("Idempotency-Key", "constant")], counter(value));
    assert_response(&response, 200, warning);
    assert_eq!(response.body.is_empty(), warning.is_empty(), "{}", response.text());
    assert_eq!(samples(gate, "j"), format!("c {total}"));
}

#[test]
fn the_increase_of_each_writer_counts_once() {
    let home = tempfile::tempdir().unwrap();
    let mut gate = Server::start_in(home.path(), &[]);
    push(&gate, "PUT /add/metrics/job/j", &counter(10));
    sum(&gate, "100-a", 3, 13, "");
    sum(&gate, "100-a", 5, 15, "");
    gate.kill();
    let gate = Server::start_in(home.path(), &[]);
    for spelling in ["100-a", "0100-%61", "100-a/"] {
        sum(&gate, spelling, 5, 15, "");
    }
    sum(&gate, "100-a", 4, 15, LATE);
    sum(&gate, "100-a", 5, 15, "");
    sum(&gate, "100-b", 5, 20, "");
    sum(&gate, "101-a", 1, 21, "");
    push(&gate, "POST /sum/100-a/metrics/job@base64/ag", &counter(6));
    push(&gate, "PUT /sum/100-a/metrics/job/j", "");
    push(&gate, "PUT /add/metrics/job/j", &counter(100));
    assert_response(&gate.send("PUT", "/metrics/job/j", &counter(1)), 400, "DELETE");
    sum(&gate, "100-a", 6, 122, "");
    assert_eq!(gate.metric("quorumgate_writer_late_values_total"), Some(1.0));

    assert_response(
        &gate.send("DELETE", "/sum/100-a/metrics/job/j", ""),
        202,
        "nothing was deleted",
    );
    sum(&gate, "100-a", 7, 123, "");
    assert_eq!(gate.send("DELETE", "/metrics/job/j", "").status, 202);
    assert_eq!(gate.metric("quorumgate_writers"), Some(0.0));
    sum(&gate, "100-a", 6, 6, "");
}

/// The type; what two writers push first; what one of them pushes next, twice; the result, or `None`
/// for 400; and a part of the response. `M` is the name.
const ROWS: &[(&str, &str, &str, Option<&str>, &str)] = &[
    (
        "counter",
        r#"M{a="1",b="2"} 3"#,
        r#"M{b="2",a="1"} 4; M 1"#,
        Some(r#"M 1; M{a="1",b="2"} 7"#),
        "",
    ),
    ("counter", "M 3", r#"M{clearmode="sum",instance="",job="x"} 4"#, Some("M 7"), ""),
    (
        "counter",
        r#"M 3; M{a="1"} 3"#,
        r#"M 1; M{a="1"} 1"#,
        Some(r#"M 6; M{a="1"} 6"#),
        "and 1 more",
    ),
    ("counter", "M 3", "M -1", None, "finite"),
    ("counter", "M 3", "M NaN", Some("M 6"), ""),
    ("counter", "M 3", "M +Inf", None, "finite"),
    ("gauge", "M 9", "M 7", Some("M 7"), ""),
    ("gauge", "M 9", r#"M{clearmode="max"} 7"#, Some("M 9"), ""),
    ("gauge", "M 9", r#"M{clearmode="sum"} 7"#, None, "make it a counter"),
    ("untyped", "M 9", "M 7", Some("M 7"), ""),
    ("untyped", "M 9", r#"M{clearmode="aggregate"} 7"#, None, "make it a counter"),
    ("untyped", "", "M_total 7", Some("M_total 7"), ""),
    (
        "summary",
        "M_sum 3; M_count 2",
        r#"M{quantile="0.5"} 1; M_sum 1; M_count 3"#,
        Some("M_sum 4; M_count 5"),
        "",
    ),
    ("summary", "M_sum 3; M_count 2", "M_sum 9; M_count 1", Some("M_sum 6; M_count 4"), LATE),
    (
        "histogram",
        r#"M_bucket{le="1"} 1; M_bucket{le="+Inf"} 2; M_sum 3; M_count 2"#,
        r#"M_bucket{le="1"} 2; M_bucket{le="+Inf"} 5; M_sum 9; M_count 5"#,
        Some(r#"M_bucket{le="1"} 3; M_bucket{le="+Inf"} 7; M_sum 12; M_count 7"#),
        "",
    ),
    (
        "histogram",
        r#"M_bucket{le="+Inf"} 2; M_sum 3; M_count 2"#,
        r#"M_bucket{le="+Inf"} 1; M_sum 9; M_count 1"#,
        Some(r#"M_bucket{le="+Inf"} 4; M_sum 6; M_count 4"#),
        LATE,
    ),
];

#[test]
fn each_type_has_its_rule() {
    let gate = Server::start(&["--add.gauges=sum"]);
    for (number, (kind, first, next, result, part)) in ROWS.iter().enumerate() {
        let job = format!("m{number}");
        let body = |samples| {
            format!("# TYPE M {kind}\n{samples}\n").replace('M', &job).replace("; ", "\n")
        };
        let line = |writer| format!("PUT /sum/1-{writer}/metrics/job/{job}");
        push(&gate, &line("a"), &body(first));
        push(&gate, &line("b"), &body(first));
        let expected = result.map_or_else(|| samples(&gate, &job), |it| it.replace('M', &job));
        for _ in 0..2 {
            let response = send(&gate, &line("a"), &[], body(next));
            assert_response(&response, if result.is_some() { 200 } else { 400 }, part);
            assert_eq!(response.body.is_empty(), part.is_empty(), "{}", response.text());
            assert_eq!(samples(&gate, &job), expected, "{kind} {next}");
        }
    }
    push(&gate, "PUT /add/metrics/job/j", "u 100\n");
    assert_response(&gate.send("PUT", "/sum/1-a/metrics/job/j", "u 1\n"), 400, "added total");
}

#[test]
fn a_native_histogram_continues_at_a_lower_schema() {
    const PROTOBUF: &str = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";
    let gate = Server::start(&[]);
    for (writer, schema, index, count) in [("a", 1, 3, 1), ("b", 1, 4, 2), ("a", 0, 2, 4)] {
        let body = proto::delimited(&format!(
            "name:\"h\" type:HISTOGRAM metric:{{histogram:{{sample_count:{count} sample_sum:3 \
             schema:{schema} positive_span:{{offset:{index} length:1}} positive_delta:{count}}}}}"
        ));
        let line = format!("PUT /sum/1-{writer}/metrics/job/j");
        assert_eq!(send(&gate, &line, &[("Content-Type", PROTOBUF)], body).text(), "");
    }
    assert_response(
        &gate.send("GET", "/api/v1/metrics", ""),
        200,
        r#""buckets":[[0,"2","4","6"]]"#,
    );
}

#[test]
fn a_malformed_writer_gets_an_example() {
    let gate = Server::start(&["--add.default-job=j"]);
    let ahead = [now() + 7200, now() * 1000, u64::MAX].map(|start| format!("/{start}-a"));
    let malformed = ["", "/", "/a", "/1", "/1-", "/-a", "/-1-a", "/+1-a", "/1.5-a", "/1-a/add"];
    let writers = malformed.into_iter().chain(ahead.iter().map(String::as_str));
    let paths = writers.map(|writer| format!("/sum{writer}/metrics/job/j"));
    for path in paths.chain(["/sum/1-a".to_owned(), "/sum/1-a/metrics/site/a".to_owned()]) {
        for method in ["PUT", "POST", "DELETE"] {
            assert_response(&gate.send(method, &path, ""), 400, "such as /sum/1700000000-");
        }
    }
    assert_eq!(groups(&gate, "j").len(), 0);
    sum(&gate, &format!("{}-a:b-%C3%A9", now() + 3000), 1, 1, "");
}

#[test]
fn the_limit_forgets_the_longest_idle_writer() {
    let gate = Server::start(&["--limits.writer-series=2"]);
    sum(&gate, "100-a", 1, 1, "");
    sum(&gate, "200-b", 10, 11, "");
    sum(&gate, "100-a", 1, 11, "");
    sum(&gate, "300-c", 100, 111, "");
    sum(&gate, "100-a", 2, 112, "");
    sum(&gate, "200-b", 20, 112, UNCOUNTED);
    sum(&gate, "200-b", 20, 112, "was not counted in full");
    sum(&gate, "200-b", 30, 122, "");
    sum(&gate, "300-unknown", 5, 127, "");
    sum(&gate, "300-c", 101, 127, UNCOUNTED);
    assert_eq!(gate.metric("quorumgate_writer_uncounted_values_total"), Some(2.0));
}

#[test]
#[ignore = "slow"]
fn an_idle_writer_is_forgotten_and_never_counted_again() {
    let home = tempfile::tempdir().unwrap();
    let mut gate = Server::start_in(home.path(), &["--add.writer-retention=1s"]);
    sum(&gate, "100-a", 5, 5, "");
    eventually(WAIT_TIMEOUT, "the writer to be forgotten", || {
        (gate.metric("quorumgate_writers") == Some(0.0)).then_some(())
    });
    gate.kill();
    let gate = Server::start_in(home.path(), &[]);
    sum(&gate, "100-a", 6, 5, UNCOUNTED);
    sum(&gate, "100-a", 8, 7, "");
    sum(&gate, "101-b", 3, 10, "");
}

#[test]
fn an_expired_series_leaves_its_baselines() {
    let gate = Server::start(&[]);
    // A slow machine may let the whole group expire, and then the test starts again.
    eventually(WAIT_TIMEOUT, "only the series to expire", || {
        if gate.metric("quorumgate_writers") == Some(0.0) {
            push(&gate, "PUT /sum/100-a/metrics/job/j", &counter(5));
        }
        for ttl in ["1s", "1h"] {
            let headers = [("X-Pushgateway-TTL", ttl)];
            assert_response(&send(&gate, "PUT /sum/100-a/metrics/job/j", &headers, ""), 200, "");
        }
        let is_known = gate.metric("quorumgate_writers") == Some(1.0);
        (is_known && samples(&gate, "j").is_empty()).then_some(())
    });
    sum(&gate, "100-a", 7, 2, "");
}

#[test]
fn a_restore_keeps_the_writers_and_an_import_counts_none_again() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).display().to_string();
    let endpoint = |gate: &Server| format!("--endpoint=http://{}", gate.addr());
    let (source, target) = (Server::start(&[]), Server::start(&[]));
    sum(&source, "100-a", 5, 5, "");
    ctl_ok(&["snapshot", "save", &path("saved"), &endpoint(&source)]);
    ctl_ok(&["snapshot", "restore", &path("saved"), "--storage.path", &path("data")]);
    sum(&Server::start_in(home.path(), &[]), "100-a", 6, 6, "");

    ctl_ok(&["group", "import", &path("saved"), &endpoint(&target)]);
    sum(&target, "100-a", 6, 5, UNCOUNTED);
    sum(&target, "100-a", 8, 7, "");
    sum(&target, &format!("{}-b", now() + 2), 3, 10, "");
}

#[test]
#[ignore = "slow"]
fn every_replica_knows_and_reports_the_writers() {
    let mut cluster = Cluster::start_all(THREE, &["--storage.snapshot-entries=5"]);
    let other = "# TYPE d counter\nd{n=\"1\"} 1\nd{n=\"2\"} 1\n";
    push(cluster.server("g1"), "PUT /sum/100-a/metrics/job/other", other);
    for (value, gate) in (5..).zip(THREE.iter().map(|name| cluster.server(name))) {
        sum(gate, "100-a", value, value, "");
        sum(gate, "100-a", 4, value, LATE);
        let names = ["writers", "writer_series", "writer_late_values_total"];
        let values = names.map(|name| gate.metric(&format!("quorumgate_{name}")));
        assert_eq!(values, [2.0, 3.0, 1.0].map(Some));
        assert!(gate.get("/api/v1/usage").contains(r#""writers":2,"writer_series":3"#));
        let usage = ctl_ok(&["usage", &format!("--endpoint=http://{}", gate.addr())]);
        assert!(usage.contains("4 (2 baselines)"), "{usage}");
        let page = gate.get("/?view=group&l.job=other");
        assert!(page.contains(r#"writers</dt><dd>1<p class="note">Baselines: 2<"#));
    }
    let leader = cluster.leader();
    cluster.kill(leader);
    cluster.start(leader);
    cluster.until_ready(THREE);
    for name in THREE {
        sum(cluster.server(name), "100-a", 9, 9, "");
    }
    cluster.assert_converged(THREE);
}

#[test]
fn a_negative_counter_gets_advice_that_works_on_its_route() {
    let (gate, body) = (Server::start(&[]), "# TYPE c counter\nc -1\n");
    for (route, advice) in [("sum/100-a", "or a gauge\n"), ("add", "a gauge with clearmode")] {
        assert_response(&gate.send("PUT", &format!("/{route}/metrics/job/j"), body), 400, advice);
    }
}

#[test]
fn a_bound_that_all_clients_have_dropped_goes_without_a_ttl() {
    let gate = Server::start(&["--add.writer-retention=1s"]);
    let histogram = |bound| {
        format!(
            "# TYPE h histogram\nh_bucket{{le=\"{bound}\"}} 1\nh_bucket{{le=\"+Inf\"}} 1\nh_sum 1\nh_count 1\n"
        )
    };
    for (route, job) in [("sum/WRITER", "summed"), ("add", "added")] {
        let mut writers = 1..;
        let mut add = |bound| {
            let route = route.replace("WRITER", &format!("{}-a", writers.next().unwrap()));
            push(&gate, &format!("PUT /{route}/metrics/job/{job}"), &histogram(bound));
            samples(&gate, job).contains("le=\"5\"")
        };
        assert!(add(5));
        eventually(WAIT_TIMEOUT, "the bound to go", || (!add(10)).then_some(()));
    }
}

#[test]
fn a_long_run_counts_however_many_short_ones_were_forgotten() {
    let home = tempfile::tempdir().unwrap();
    let start = || Server::start_in(home.path(), &["--limits.writer-series=2"]);
    let gate = start();
    for run in 1..=20 {
        sum(&gate, &format!("{}-short", 100 + run), 1, run, "");
    }
    drop(gate);
    let gate = start();
    sum(&gate, "100-long", 9000, 9020, "");
    sum(&gate, "105-other", 10, 9030, "");
    sum(&gate, "105-short", 2, 9030, UNCOUNTED);
}

#[test]
fn untyped_totals_are_summed_and_other_untyped_values_are_replaced() {
    let gate = Server::start(&[]);
    for (writer, n) in [("1-a", 400), ("1-a", 500), ("1-a", 500), ("1-b", 3)] {
        let body = format!(
            "# TYPE jobs counter\njobs_total {n}\nh_bucket{{le=\"1\"}} {n}\nh_count {n}\nh_sum {n}\n\
             queue_count {n}\nrows_total {n}\ns3_bucket {n}\n# EOF\n"
        );
        assert_eq!(gate.send("PUT", &format!("/sum/{writer}/metrics/job/j"), &body).status, 200);
    }
    let expected = "h_bucket{le=\"1\"} 503; h_count 503; h_sum 503; jobs_total 503; queue_count 3; \
                    rows_total 503; s3_bucket 3";
    assert_eq!(samples(&gate, "j"), expected);
}

#[test]
fn untyped_parts_follow_the_rules_of_their_histogram_or_summary() {
    let gate = Server::start(&[]);
    push(&gate, "PUT /metrics/job/ordinary", "m_count 1\nm_sum 1\n");
    // The writer, its count and sum, and the totals. The fourth to the sixth push are late.
    for (writer, count, sum, expected) in [
        ("a", 1, 5, "m_count 1; m_sum 5"),
        ("a", 2, -3, "m_count 2; m_sum -3"),
        ("a", 3, 4, "m_count 3; m_sum 4"),
        ("a", 1, 5, "m_count 3; m_sum 4"),
        ("a", 2, -3, "m_count 3; m_sum 4"),
        ("a", 3, 1, "m_count 3; m_sum 4"),
        ("b", 1, -1, "m_count 4; m_sum 3"),
    ] {
        let body = format!("m_bucket{{vmrange=\"1...2\"}} {count}\nm_sum {sum}\nm_count {count}\n");
        assert_eq!(gate.send("PUT", &format!("/sum/1-{writer}/metrics/job/j"), &body).status, 200);
        assert!(samples(&gate, "j").ends_with(expected), "{writer}: {}", samples(&gate, "j"));
    }
    push(&gate, "PUT /sum/1-b/metrics/job/j", "m_count 2\nm_sum +Inf\n");
    assert_eq!(samples(&gate, "j"), "m_bucket{vmrange=\"1...2\"} 4; m_count 5; m_sum 3");
}

#[test]
fn a_forgotten_writer_repeats_no_negative_sum_and_ends_only_its_own_tasks() {
    let gate = Server::start(&["--limits.writer-series=4"]);
    let report = |writer: &str, sum: i32, tasks: u32| {
        let body = format!("m_count 1\nm_sum {sum}\nw_seconds_active_count {tasks}\n");
        assert_eq!(gate.send("PUT", &format!("/sum/1-{writer}/metrics/job/j"), &body).status, 200);
        samples(&gate, "j")
    };
    report("a", -10, 0);
    report("b", 1, 2);
    assert_eq!(report("a", -10, 3), "m_count 2; m_sum -9; w_seconds_active_count 5");
    assert_eq!(report("a", -10, 0), "m_count 2; m_sum -9; w_seconds_active_count 2");
}

#[test]
fn an_untyped_bound_goes_only_where_its_histogram_is_pushed_without_it() {
    let gate = Server::start(&["--add.writer-retention=1s"]);
    push(
        &gate,
        "PUT /sum/1-a/metrics/job/j",
        "h_bucket{k=\"idle\",le=\"5\"} 7\nh_bucket{le=\"5\"} 1\n",
    );
    eventually(WAIT_TIMEOUT, "the bound to go", || {
        push(&gate, "PUT /sum/1-b/metrics/job/j", "h_bucket{le=\"10\"} 2\n");
        (!samples(&gate, "j").contains("{le=\"5\"}")).then_some(())
    });
    assert!(samples(&gate, "j").contains("h_bucket{k=\"idle\",le=\"5\"} 7"));
}

#[test]
fn untyped_buckets_with_different_bounds_merge_like_typed_ones() {
    use rand::{RngExt as _, SeedableRng as _};
    let gate = Server::start(&[]);
    let mut rng = rand::rngs::StdRng::seed_from_u64(1);
    for round in 0..12 {
        let bounds = [0, 1, 2].map(|_| [1, 2, 5, 10].map(|it| rng.random_bool(0.5).then_some(it)));
        let mut observed: [Vec<u32>; 3] = Default::default();
        let mut shown = [String::new(), String::new()];
        for _ in 0..6 {
            let writer = rng.random_range(0..3);
            let values = &mut observed[writer];
            values.extend((0..rng.random_range(0..9)).map(|_| rng.random_range(0..13)));
            let finite = bounds[writer].into_iter().flatten().map(|it| (it.to_string(), it));
            let lines = finite.chain([("+Inf".to_owned(), 99)]).map(|(text, bound)| {
                let count = values.iter().filter(|it| **it <= bound).count();
                format!("M_bucket{{le=\"{text}\"}} {count}\n")
            });
            let body = lines.collect::<String>() + &format!("M_count {}\nM_sum 0\n", values.len());
            let route = if round % 2 == 0 { format!("sum/1-{writer}") } else { "add".to_owned() };
            for (shown, (name, head)) in
                shown.iter_mut().zip([("u", ""), ("t", "# TYPE M histogram\n")])
            {
                let job = format!("{name}{round}");
                let body = (head.to_owned() + &body).replace('M', &job);
                push(&gate, &format!("PUT /{route}/metrics/job/{job}"), &body);
                let all = samples(&gate, &job).replace(&job, "M");
                let mut all: Vec<_> = all.split("; ").collect();
                all.sort_unstable();
                *shown = all.join("; ");
            }
            assert_eq!(shown[0], shown[1], "round {round}");
        }
    }
}

#[test]
fn untyped_buckets_count_no_observation_twice() {
    let gate = Server::start(&[]);
    // The route, and the pushed and the resulting counts by bound.
    let stories: [&[(&str, &str, &str)]; 7] = [
        // A writer changes its bounds, their spelling, and omits one for a while.
        &[("sum/1-a", "1=5 +Inf=9", "+Inf=9 1=5"), ("sum/1-a", "2=5 +Inf=19", "+Inf=19 1=5 2=5")],
        &[("sum/1-a", "1=5 +Inf=9", "+Inf=9 1=5"), ("sum/1-a", "1.0=5 +Inf=9", "+Inf=9 1=5 1.0=0")],
        &[
            ("sum/1-a", "1=1 5=1 +Inf=1", "+Inf=1 1=1 5=1"),
            ("sum/1-a", "1=9 +Inf=9", "+Inf=9 1=9 5=9"),
            ("sum/1-a", "1=9 5=9 +Inf=9", "+Inf=9 1=9 5=9"),
        ],
        &[
            ("add", "1=0.25 +Inf=0.25", "+Inf=0.25 1=0.25"),
            ("add", "2=0.5 +Inf=0.5", "+Inf=0.75 1=0.25 2=0.75"),
        ],
        // These buckets are not cumulative.
        &[("add", "1=5 2=3 +Inf=1", "+Inf=1 1=5 2=3"), ("add", "1=1 +Inf=1", "+Inf=2 1=6 2=3")],
        // Prometheus adds up the spellings of a bound.
        &[
            ("sum/1-a", "1=5 +Inf=9", "+Inf=9 1=5"),
            ("sum/1-b", "1.0=2 +Inf=2", "+Inf=11 1=5 1.0=2"),
        ],
        // A script adds to one bucket at a time.
        &[("add", "1=1", "1=1"), ("add", "+Inf=1", "+Inf=1 1=1"), ("add", "1=1", "+Inf=1 1=2")],
    ];
    for (job, story) in ["a", "b", "c", "d", "e", "f", "g"].into_iter().zip(stories) {
        let lines = |counts: &str| {
            let line = |it: &str| format!("h_bucket{{le=\"{}", it.replace('=', "\"} "));
            counts.split(' ').map(line).collect::<Vec<_>>()
        };
        for (route, pushed, result) in story {
            push(
                &gate,
                &format!("PUT /{route}/metrics/job/{job}"),
                &(lines(pushed).join("\n") + "\n"),
            );
            assert_eq!(samples(&gate, job), lines(result).join("; "));
        }
    }
}

#[test]
fn untyped_parts_start_again_with_a_newer_created_time() {
    let gate = Server::start(&[]);
    for (created, n, total) in
        [("1.7e9", 5, 5), ("1.7e9", 6, 6), ("1.71e9", 2, 8), ("1.71e9", 2, 8)]
    {
        let parts = |n| {
            format!(
                "h_bucket{{k=\"v\",le=\"+Inf\"}} {n}; h_count{{k=\"v\"}} {n}; h_sum{{k=\"v\"}} {n}"
            )
        };
        let body = format!("{}; h_created{{k=\"v\"}} {created}\n", parts(n)).replace("; ", "\n");
        push(&gate, "PUT /sum/1-a/metrics/job/j", &body);
        assert_eq!(samples(&gate, "j"), parts(total));
    }
    push(&gate, "PUT /sum/1-a/metrics/job/lone", "backup_count 3\nbackup_created 1700000000\n");
    assert!(samples(&gate, "lone").contains("backup_created"));
}

#[test]
fn a_timer_with_a_created_time_never_falls_whatever_its_name() {
    let gate = Server::start(&[]);
    for (count, warning) in [(300, ""), (100, LATE)] {
        let body = format!("# TYPE T summary\nT_count {count}\nT_sum 0\nT_created 1.7e9\n");
        let body = body.replace("\nT_", "\nu_active_seconds_").replace(" T ", " u_active_seconds ");
        assert_response(&gate.send("PUT", "/sum/1-a/metrics/job/j", &body), 200, warning);
        assert!(samples(&gate, "j").ends_with("_count 300"));
    }
}

#[test]
fn no_running_writer_of_an_untyped_total_counts_again_when_the_upgrade_finishes() {
    let home = of_last_release();
    let gate = Server::start_in(home.path(), &[]);
    let check = |writer: &str, value: u32, total: u32, warning| {
        let body = format!("# TYPE c counter\nc 1\nrows_total {value}\n");
        assert_response(
            &gate.send("PUT", &format!("/sum/{writer}/metrics/job/u"), &body),
            200,
            warning,
        );
        assert!(samples(&gate, "u").ends_with(&format!("rows_total {total}")), "{writer}: {value}");
    };
    check("1-a", 3, 3, "replaced instead of summed");
    check("1-b", 500, 500, "replaced instead of summed");
    finish_upgrade(&gate);
    check("1-a", 4, 500, UNCOUNTED);
    check("1-b", 501, 500, UNCOUNTED);
    check("1-b", 503, 502, "");
    check(&format!("{}-c", now() + 1), 10, 512, "");
}

#[test]
fn running_tasks_add_up_and_end() {
    let gate = Server::start(&[]);
    let forms = [
        "# TYPE t_active_seconds summary\nt_active_seconds_count N\nt_active_seconds_sum AGE\n",
        "# TYPE u_active_seconds histogram\nu_active_seconds_bucket{le=\"1\"} YOUNG\n\
         u_active_seconds_bucket{le=\"+Inf\"} N\nu_active_seconds_count N\nu_active_seconds_sum AGE\n",
        "# TYPE v_active_seconds_gcount gauge\nv_active_seconds_gcount N\n",
        "w_seconds_active_count N\n",
    ];
    for (writer, tasks, age, total) in [
        ("a", 1, "0.1", 1),
        ("b", 2, "0.7", 3),
        ("a", 1, "4.5", 3),
        ("b", 0, "0", 1),
        ("a", 0, "0", 0),
    ] {
        let young = if age.starts_with("0.") { tasks } else { 0 };
        let body =
            forms.concat().replace("YOUNG", &young.to_string()).replace(" N", &format!(" {tasks}"));
        push(&gate, &format!("PUT /sum/1-{writer}/metrics/job/j"), &body.replace("AGE", age));
        let shown = samples(&gate, "j") + ";";
        assert_eq!(shown.matches(&format!("count {total};")).count(), 4, "{shown}");
        assert!(total > 0 || shown.matches(" 0;").count() == 8, "{shown}");
    }
    assert_eq!(gate.metric("quorumgate_writer_late_values_total"), Some(0.0));
}

#[test]
fn the_odd_values_of_stock_libraries_cost_nothing_else() {
    let gate = Server::start(&[]);
    // The type, the pushes of one writer, and the result.
    let rows: &[(&str, &[&str], &str)] = &[
        ("counter", &["M 2", "M NaN", "M 3"], "M 3"),
        ("counter", &["M 0.6000000000000001", "M 0.6"], "M 0.6000000000000001"),
        (
            "summary",
            &["M_count 1; M_sum 2", "M_count 3; M_sum NaN", "M_count -1; M_sum 0"],
            "M_sum 2; M_count 3",
        ),
        ("summary", &["M_count 1; M_sum 0", "M_count 1; M_sum 5"], "M_sum 5; M_count 1"),
        ("histogram", &["LOW 1; ALL 2"], "LOW 1; ALL 2; M_sum 0; M_count 2"),
        ("histogram", &["LOW 3; ALL 1; M_count 2; M_sum 1"], "LOW 3; ALL 3; M_sum 1; M_count 3"),
        (
            "histogram",
            &["LOW 0; ALL 1; M_count 1; M_sum 1", "LOW 2; ALL 2; M_count 2; M_sum 2"],
            "LOW 1; ALL 2; M_sum 2; M_count 2",
        ),
        (
            "histogram",
            &["M{quantile=\"0.5\"} 1; LOW 1; ALL 1; M_count 1; M_sum 1"],
            "LOW 1; ALL 1; M_sum 1; M_count 1",
        ),
    ];
    for (number, (kind, pushes, expected)) in rows.iter().enumerate() {
        let name = format!("m{number}");
        let spell = |text: &str| {
            text.replace("LOW", "M_bucket{le=\"1\"}")
                .replace("ALL", "M_bucket{le=\"+Inf\"}")
                .replace('M', &name)
        };
        for lines in *pushes {
            let body = spell(&format!("# TYPE M {kind}; {lines}; ")).replace("; ", "\n");
            assert_response(
                &gate.send("PUT", &format!("/sum/1-a/metrics/job/{name}"), &body),
                200,
                "",
            );
        }
        assert_eq!(samples(&gate, &name), spell(expected));
    }
    let losses =
        |reason| gate.metric(&format!("quorumgate_push_losses_total{{reason=\"{reason}\"}}"));
    assert_eq!(["rejected", "late", "uncounted"].map(losses), [Some(0.0); 3]);
}

#[test]
fn running_tasks_are_counted_again_after_their_metric_is_deleted() {
    let gate = Server::start(&[]);
    let report = |writer: &str, tasks: u32, total: u32| {
        let body = format!(
            "# TYPE t_active_seconds summary\nt_active_seconds_count {tasks}\nt_active_seconds_sum 0\n"
        );
        push(&gate, &format!("PUT /sum/1-{writer}/metrics/job/j"), &body);
        assert_eq!(
            samples(&gate, "j"),
            format!("t_active_seconds_sum 0; t_active_seconds_count {total}")
        );
    };
    report("a", 1, 1);
    report("b", 2, 3);
    report("crashed", 4, 7);
    push(&gate, "PUT /set/metrics/job/j", "t_active_seconds{clearmode=\"delete\"} 0\n");
    for (writer, tasks, total) in [("a", 1, 1), ("b", 2, 3), ("b", 2, 3), ("a", 0, 2)] {
        report(writer, tasks, total);
    }
    // A push without the timer does not put the writer's old tasks into the new total.
    push(&gate, "PUT /sum/1-crashed/metrics/job/j", "other_total 1\n");
    push(&gate, "PUT /set/metrics/job/j", "other_total{clearmode=\"delete\"} 0\n");
    report("crashed", 0, 2);
}

#[test]
fn a_counter_and_its_openmetrics_form_make_one_total() {
    let gate = Server::start(&[]);
    for (job, types) in [("a", ["a_total", "a"]), ("b", ["b", "b_total"])] {
        for (writer, value, total) in [(0, 500, 500), (1, 3, 503), (1, 4, 504), (0, 501, 505)] {
            // In the end, the first writer changes its form.
            let name = types[if value == 501 { 1 } else { writer }];
            let body = format!("# TYPE {name} counter\n{job}_total {value}\n");
            assert_response(
                &gate.send("PUT", &format!("/sum/1-{writer}/metrics/job/{job}"), &body),
                200,
                "",
            );
            assert_eq!(samples(&gate, job), format!("{job}_total {total}"));
        }
    }
}
