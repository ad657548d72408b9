//! Cumulative points, which SDKs send by default, with both values of `--otlp.cumulative`.

use serde_json::{Value, json};

use super::{
    assert_error, assert_partial, assert_stored, counter, export, has_failed, metric, request,
    resource_with,
};
use crate::adding::samples;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http::Response;
use crate::harness::process::Server;
use crate::upgrade::{finish_upgrade, of_last_release};

const SUM: [&str; 1] = ["--otlp.enable"];
const REPLACE: [&str; 2] = ["--otlp.enable", "--otlp.cumulative=replace"];

fn cumulative(name: &str, kind: &str, start: u64, mut point: Value) -> Value {
    point["startTimeUnixNano"] = start.into();
    let mut metric = metric(name, kind, point);
    metric[kind]["aggregationTemporality"] = 2.into();
    metric
}

fn rows(start: u64, value: i64) -> Value {
    cumulative("rows", "sum", start, json!({"asInt": value}))
}

fn process(id: &str, metrics: &[Value]) -> Value {
    resource_with(&[("service.name", "otlp"), ("service.instance.id", id)], metrics)
}

/// Exports a body that no earlier request had, so that only the baselines can recognize a retry.
fn send(gate: &Server, id: &str, metrics: &[Value]) -> Response {
    static SENT: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
    let padding = vec![b' '; SENT.fetch_add(1, std::sync::atomic::Ordering::Relaxed)];
    export(gate, &[], &[request(&[process(id, metrics)]), padding].concat())
}

#[test]
fn the_increases_of_all_writers_and_the_deltas_make_one_total() {
    let cluster = Cluster::start_all(THREE, &SUM);
    let gate = cluster.server(cluster.follower());
    assert_stored(&send(gate, "delta", &[counter("rows", 10.0)]));
    for (id, start, value, total) in
        [("a", 1, 3, 13), ("a", 1, 5, 15), ("a", 1, 5, 15), ("b", 1, 5, 20), ("b", 2, 1, 21)]
    {
        assert_stored(&send(gate, id, &[rows(start, value)]));
        assert_eq!(samples(gate, "otlp"), format!("rows_total {total}"));
    }
    assert_partial(&send(gate, "a", &[rows(1, 4)]), 0, "is below what its writer pushed");
    assert!(!has_failed(gate, "otlp"));
    assert_partial(&send(gate, "a", &[rows(1, 6), rows(0, 9), rows(3, -1)]), 2, "no start time");
    assert_eq!(samples(gate, "otlp"), "rows_total 22");

    assert_eq!(gate.send("DELETE", "/metrics/job/otlp", "").status, 202);
    assert_stored(&send(gate, "a", &[rows(1, 6)]));
    assert_eq!(samples(gate, "otlp"), "rows_total 6");
}

#[test]
fn histograms_and_summaries_are_summed_and_levels_are_replaced() {
    let gate = Server::start(&SUM);
    for (id, count) in [("a", 1), ("a", 3), ("a", 3), ("b", 2)] {
        let point = json!({
            "asInt": count, "count": count, "sum": 2 * count, "quantileValues": [{"value": 1}],
            "explicitBounds": [1], "bucketCounts": [1, count - 1],
            "scale": 4 - count, "positive": {"bucketCounts": [count]},
        });
        let kinds = [
            ("u", "sum"),
            ("e", "exponentialHistogram"),
            ("g", "gauge"),
            ("h", "histogram"),
            ("s", "summary"),
        ];
        let mut metrics = kinds.map(|(name, kind)| cumulative(name, kind, 1, point.clone()));
        metrics[0]["sum"]["isMonotonic"] = false.into();
        assert_stored(&send(&gate, id, &metrics));
    }
    let expected = "e_bucket{le=\"+Inf\"} 5; e_sum 10; e_count 5; g 2; h_bucket{le=\"1\"} 2; \
                    h_bucket{le=\"+Inf\"} 5; h_sum 10; h_count 5; s_sum 10; s_count 5; u 2";
    assert_eq!(samples(&gate, "otlp"), expected);
}

#[test]
fn a_forgotten_writer_only_sets_its_baseline_and_is_reported() {
    let gate = Server::start(&[SUM[0], "--limits.writer-series=1"]);
    assert_stored(&send(&gate, "a", &[rows(1, 5)]));
    assert_stored(&send(&gate, "b", &[rows(2, 5)]));
    for (value, warning) in [(7, "was not counted"), (6, "is below")] {
        let body = request(&[process("a", &[rows(1, value)])]);
        for _attempt in 0..2 {
            assert_partial(&export(&gate, &[], &body), 0, warning);
        }
        assert_eq!(has_failed(&gate, "otlp"), warning == "was not counted");
        gate.wait_for_log(warning);
    }
    assert_stored(&send(&gate, "a", &[rows(1, 8)]));
    assert_eq!(samples(&gate, "otlp"), "rows_total 11");
    for kind in ["late", "uncounted"] {
        assert_eq!(gate.metric(&format!("quorumgate_writer_{kind}_values_total")), Some(1.0));
    }
}

#[test]
fn on_request_writers_replace_each_other_but_not_a_total() {
    let gate = Server::start(&REPLACE);
    assert_stored(&send(&gate, "a", &[rows(1, 8)]));
    assert_stored(&send(&gate, "b", &[rows(2, 5)]));
    assert_eq!(samples(&gate, "otlp"), "rows_total 5");
    gate.wait_for_log("--otlp.cumulative=sum");
    let both = request(&[process("a", &[rows(1, 9)]), process("b", &[rows(2, 5)])]);
    assert_partial(&export(&gate, &[], &both), 0, "only one was kept");

    assert_partial(&send(&gate, "c", &[rows(3, 1), counter("rows", 995.0)]), 1, "an added total");
    assert!(has_failed(&gate, "otlp"));
    assert_error(&send(&gate, "d", &[rows(4, 5)]), 400, "an added total");
    assert_eq!(samples(&gate, "otlp"), "rows_total 1000");
}

#[test]
fn totals_that_replace_each_other_in_one_request_count_as_a_loss() {
    let gate = Server::start(&REPLACE);
    let batch = request(&[process("a", &[rows(1, 5)]), process("b", &[rows(1, 7)])]);
    assert_partial(&export(&gate, &[], &batch), 0, "only one was kept");
    assert_eq!(gate.metric(r#"quorumgate_push_losses_total{reason="overwritten"}"#), Some(1.0));
}

#[test]
fn the_default_changes_with_the_log_format_and_no_running_writer_counts_again() {
    let home = of_last_release();
    let gate = Server::start_in(home.path(), &SUM);
    assert_stored(&send(&gate, "a", &[rows(1, 1000)]));
    assert_stored(&send(&gate, "b", &[rows(2, 10)]));
    assert_eq!(samples(&gate, "otlp"), "rows_total 10");
    finish_upgrade(&gate);
    assert_partial(&send(&gate, "a", &[rows(1, 1001)]), 0, "only sets its baseline");
    assert_stored(&send(&gate, "b", &[rows(2, 12)]));
    assert_eq!(samples(&gate, "otlp"), "rows_total 12");
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos().try_into().unwrap();
    for (id, start, value) in [("a", 1, 1002), ("b", 2, 13), ("c", now, 100)] {
        assert_stored(&send(&gate, id, &[rows(start, value)]));
    }
    assert_eq!(samples(&gate, "otlp"), "rows_total 114");
}

#[test]
fn running_tasks_add_up_and_end() {
    let gate = Server::start(&SUM);
    for (id, tasks, total) in [("a", 1, 1), ("b", 2, 3), ("a", 0, 2), ("b", 0, 0)] {
        let mut timer =
            cumulative("t.active", "histogram", 1, json!({"count": tasks, "sum": tasks}));
        timer["unit"] = "ms".into();
        assert_stored(&send(&gate, id, &[timer]));
        assert!(samples(&gate, "otlp").ends_with(&format!("_count {total}")), "{id}: {tasks}");
    }
    // The process, the time, its tasks, and the total. The last export is overtaken.
    let deltas = [("a", 1, 1, 1), ("b", 2, 2, 3), ("a", 3, 1, 3), ("a", 5, 0, 2), ("a", 4, 1, 2)];
    for (id, time, tasks, total) in deltas {
        let point = json!({"count": tasks, "sum": tasks, "startTimeUnixNano": time - 1});
        let mut timer = metric("u.active", "histogram", point);
        timer["unit"] = "ms".into();
        timer["histogram"]["dataPoints"][0]["timeUnixNano"] = time.into();
        let sdk = ("telemetry.sdk.name", "io.micrometer");
        let resource = [("service.name", "delta"), ("service.instance.id", id), sdk];
        let response = export(&gate, &[], &request(&[resource_with(&resource, &[timer])]));
        assert_eq!((response.status, response.text().contains("later point")), (200, time == 4));
        assert!(samples(&gate, "delta").ends_with(&format!("_count {total}")), "{id} at {time}");
    }
}

#[test]
fn a_restart_of_an_instance_ends_its_tasks() {
    let home = of_last_release();
    let gate = Server::start_in(home.path(), &[SUM[0], "--otlp.cumulative=sum"]);
    let report = |id, (start, time): (u64, u64), tasks: u32, total: u32| {
        let mut timer =
            cumulative("t.active", "histogram", start, json!({"count": tasks, "sum": 0}));
        timer["unit"] = "s".into();
        timer["histogram"]["dataPoints"][0]["timeUnixNano"] = time.into();
        assert_eq!(send(&gate, id, &[timer]).status, 200);
        assert!(samples(&gate, "otlp").ends_with(&format!("_count {total}")), "{id} at {time}");
    };
    report("a", (1, 2), 3, 3);
    finish_upgrade(&gate);
    report("a", (1, 3), 3, 3);
    report("b", (1, 4), 2, 5);
    report("a", (6, 7), 1, 3);
    // The last export of the old process arrives late.
    report("a", (1, 5), 4, 3);
    report("a", (6, 8), 0, 2);
}

#[test]
fn the_tasks_of_a_forgotten_writer_count_once_and_end() {
    let home = tempfile::tempdir().unwrap();
    let start = || Server::start_in(home.path(), &[SUM[0], "--limits.writer-series=1"]);
    let mut gate = start();
    let reports =
        [("a", 3, 3), ("b", 1, 4), ("a", 5, 6), ("a", 0, 1), ("a", 2, 3), ("b", 0, 2), ("a", 0, 0)];
    for (time, (id, tasks, total)) in (1..).zip(reports) {
        let point = json!({"count": tasks, "sum": tasks, "startTimeUnixNano": time});
        let mut timer = metric("u.active", "histogram", point);
        timer["unit"] = "ms".into();
        let sdk = ("telemetry.sdk.name", "io.micrometer");
        let resource = [("service.name", "otlp"), ("service.instance.id", id), sdk];
        assert_stored(&export(&gate, &[], &request(&[resource_with(&resource, &[timer])])));
        assert!(
            samples(&gate, "otlp")
                .ends_with(&format!("_sum {total}; u_active_milliseconds_count {total}")),
            "{id} at {time}"
        );
        // This writer displaces it.
        assert_stored(&send(&gate, "other", &[rows(1_700_000_000_000_000_000 + time, 1)]));
        if time == 2 {
            gate.signal("TERM");
            assert!(gate.wait().success());
            gate = start();
        }
    }
}

#[test]
fn a_gauge_keeps_the_latest_point_of_its_process() {
    let gate = Server::start(&SUM);
    let level = |time: u64, value: u32| {
        let mut gauge = metric("level", "gauge", json!({"asInt": value}));
        gauge["gauge"]["dataPoints"][0]["timeUnixNano"] = time.to_string().into();
        gauge
    };
    let check = |value: u32| assert_eq!(samples(&gate, "otlp"), format!("level {value}"));
    assert_stored(&send(&gate, "a", &[level(20, 2)]));
    assert_partial(&send(&gate, "a", &[level(10, 1)]), 0, "has already exported a later point");
    check(2);
    let batch = [process("a", &[level(40, 4)]), process("a", &[level(30, 3)])];
    assert_stored(&export(&gate, &[], &request(&batch)));
    check(4);
    // The clocks of two processes cannot be compared, and a wrong clock blocks nothing.
    assert_stored(&send(&gate, "b", &[level(5, 5)]));
    check(5);
    assert_stored(&send(&gate, "b", &[level(u64::MAX, 6)]));
    let soon = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() + 60;
    assert_stored(&send(&gate, "b", &[level(soon * 1_000_000_000, 7)]));
    assert_partial(&send(&gate, "b", &[level((soon - 1) * 1_000_000_000, 8)]), 0, "later point");
    check(7);
    // The same holds within one export.
    for (points, value) in [
        ([("c", u64::MAX, 1), ("c", 9, 2), ("c", 8, 3)], 2),
        ([("d", 9, 4), ("e", 1, 5), ("d", 8, 6)], 5),
    ] {
        let batch = points.map(|(id, time, value)| process(id, &[level(time, value)]));
        assert_eq!(export(&gate, &[], &request(&batch)).status, 200);
        check(value);
    }
}

#[test]
fn an_up_down_counter_with_another_start_time_is_another_process() {
    let gate = Server::start(&SUM);
    for (start, time, value, shown) in [(1, 90, 1, 1), (2, 50, 2, 2), (2, 40, 3, 2)] {
        let mut level = cumulative("level", "sum", start, json!({"asInt": value}));
        level["sum"]["isMonotonic"] = false.into();
        level["sum"]["dataPoints"][0]["timeUnixNano"] = time.into();
        assert_eq!(send(&gate, "shared", &[level]).status, 200);
        assert_eq!(samples(&gate, "otlp"), format!("level {shown}"));
    }
}

#[test]
fn the_odd_points_of_stock_libraries_are_accepted() {
    let gate = Server::start(&SUM);
    for (counts, count) in [([1, 1], 1), ([1, 2], 1), ([1, 2], 0)] {
        let point =
            json!({"count": count, "sum": count, "explicitBounds": [1, 9], "bucketCounts": counts});
        let mut timer = cumulative("t.active", "histogram", 1, point);
        timer["unit"] = "s".into();
        let unavailable = cumulative("c", "sum", 1, json!({"asDouble": "NaN"}));
        assert_stored(&send(&gate, "a", &[timer, unavailable]));
        assert_eq!((samples(&gate, "otlp") + ";").matches(&format!(" {count};")).count(), 5);
    }
    assert_stored(&send(&gate, "a", &[cumulative("h", "histogram", 1, json!({"count": 2}))]));
    assert!(!has_failed(&gate, "otlp"));
}

#[test]
fn a_timer_of_an_opentelemetry_sdk_never_falls_whatever_its_name() {
    let gate = Server::start(&SUM);
    for count in [300, 100] {
        let mut timer =
            cumulative("user.active", "histogram", 1, json!({"count": count, "sum": 1}));
        timer["unit"] = "s".into();
        let resource = [("service.name", "otlp"), ("telemetry.sdk.name", "opentelemetry")];
        assert_eq!(export(&gate, &[], &request(&[resource_with(&resource, &[timer])])).status, 200);
        assert!(samples(&gate, "otlp").ends_with("_count 300"));
    }
}
