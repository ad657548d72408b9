//! `OpenMetrics` bodies, timestamps, and repeated HELP and TYPE lines.

use std::process::Command;

use super::{PROTOBUF, assert_response, push, stored};
use crate::harness::dependency;
use crate::harness::process::Server;
use crate::harness::proto::{delimited, families};
use crate::support::root;

const COUNTER: &str = "# TYPE c counter\nc_total 3\nc_created 17\n# EOF\n";

#[track_caller]
fn assert_stored(server: &Server, lines: &[&str]) {
    let scrape = stored(server).replace("instance=\"\",job=\"j\"", "");
    for line in lines {
        assert!(scrape.lines().any(|stored| stored == *line), "{line} is not in\n{scrape}");
    }
}

/// The family `name` of a protobuf scrape, as text.
fn protobuf_family(server: &Server, name: &str) -> String {
    let scrape = server.send_with("GET", "/metrics", &[("Accept", PROTOBUF.1)]);
    let mut all = families(&scrape.body).unwrap().into_iter().map(|lines| lines.join("\n"));
    all.find(|family| family.starts_with(&format!("name:\"{name}\""))).unwrap()
}

#[test]
fn repeated_help_and_type_lines_are_accepted_if_equal() {
    let server = Server::start(&[]);
    let sample = |cpu| format!("# HELP idle Share.\n# TYPE idle gauge\nidle{{cpu=\"{cpu}\"}} 8\n");
    let response = push(&server, &[], sample(0) + "other 1\n" + &sample(1));
    assert_eq!((response.status, &*response.text()), (200, ""));
    assert_stored(&server, &["# TYPE idle gauge", "idle{cpu=\"0\",} 8", "idle{cpu=\"1\",} 8"]);
    for (second, error) in [
        (sample(0), "was collected before"),
        (sample(1).replace("Share", "Part"), "second HELP line"),
        (sample(1).replace("gauge", "counter"), "second TYPE line"),
    ] {
        assert_response(&push(&server, &[], sample(0) + &second), 400, error);
    }
}

#[test]
fn info_stateset_unknown_and_exemplars_need_no_flag() {
    let server = Server::start(&[]);
    let body = "# TYPE b info\nb_info 1\n# TYPE s stateset\ns{s=\"up\"} 1\n# TYPE u unknown\nu 2\n\
                # TYPE h histogram\nh_bucket{le=\"+Inf\"} 1 # {id=\"x\"} 2\nh_sum 2\nh_count 1\n# EOF";
    let response = push(&server, &[], body);
    assert_eq!((response.status, &*response.text()), (200, ""));
    assert_stored(&server, &["# TYPE b_info gauge", "# TYPE s gauge", "# TYPE u untyped"]);
    assert!(protobuf_family(&server, "h").contains("exemplar:{label:{name:\"id\" value:\"x\"}"));
    assert_response(&push(&server, &[], "g 1 # {} 1\n"), 200, "an exemplar is dropped");
    assert_response(&push(&server, &[], "g 1 1.5\n# EOF\n"), 400, "must not have timestamps");
}

#[test]
fn enabling_the_flag_names_the_remedy_for_untyped_counters() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_in(dir.path(), &[]);
    for job in ["/metrics/job/j", "/metrics/job/k"] {
        assert_response(&server.send("PUT", job, COUNTER), 200, "--push.openmetrics");
    }
    assert_stored(&server, &["# TYPE c_total untyped", "c_created{} 17"]);
    drop(server);

    let server = Server::start_in(dir.path(), &["--push.openmetrics"]);
    let response = push(&server, &[], COUNTER);
    assert_response(&response, 400, "is not a UNTYPED\ncause: ");
    assert_response(&response, 400, "delete all groups that have the metric");
    for job in ["/metrics/job/j", "/metrics/job/k"] {
        assert_eq!(server.send("DELETE", job, "").status, 202);
    }
    let response = push(&server, &[], COUNTER);
    assert_eq!((response.status, &*response.text()), (200, ""));
    assert_stored(&server, &["# TYPE c_total counter", "c_total{} 3"]);
    assert!(!stored(&server).contains("c_created"));
    assert!(protobuf_family(&server, "c_total").contains("created_timestamp:{seconds:17}"));
}

#[test]
fn timestamps_are_stripped_but_a_history_is_rejected() {
    let server = Server::start(&["--push.timestamps=strip"]);
    let response = push(&server, &[], "a 1 1700000000000\nb 2 1700000000.5\nc 3\n");
    assert_response(&response, 200, "warning: stripped the timestamps of 2 series");
    assert_stored(&server, &["a{} 1", "b{} 2", "c{} 3"]);

    let counter = |time: u32| {
        delimited(&format!(
            "name:\"p\" type:COUNTER metric:{{counter:{{value:4 created_timestamp:{{seconds:17}} \
             exemplar:{{value:1 timestamp:{{seconds:18}}}}}} timestamp_ms:{time}}}"
        ))
    };
    assert_response(&push(&server, &[PROTOBUF], counter(5)), 200, "timestamps of 1 series");
    assert_stored(&server, &["p{} 4"]);
    let family = protobuf_family(&server, "p");
    assert!(family.contains("seconds:17") && family.contains("seconds:18"), "{family}");

    for response in [
        push(&server, &[], "a 1 1\na 2 2\n"),
        push(&server, &[], "# TYPE s summary\ns_sum 1 1\ns_count 1 1\ns_sum 2 2\ns_count 2 2\n"),
        push(&server, &[PROTOBUF], [counter(5), counter(6)].concat()),
    ] {
        assert_response(&response, 400, "was collected before");
    }
    assert_eq!(push(&server, &[], "a 1\n").text(), "");
    assert_eq!(server.metric("quorumgate_stripped_timestamps_total"), Some(3.0));
}

#[test]
#[ignore = "needs the Python client"]
fn the_python_client_keeps_types_exemplars_and_created_times() {
    let Some(python) = dependency("python/bin/python") else { return };
    let server = Server::start(&["--push.openmetrics"]);
    let output = Command::new(python)
        .arg(root().join("tests/it/clients.py"))
        .args([&server.addr().to_string(), "openmetrics"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_stored(
        &server,
        &[
            "# HELP requests_total Requests",
            "# TYPE requests_total counter",
            "requests_total{code=\"200\",} 3",
            "# TYPE build_info gauge",
            "phase{,phase=\"idle\"} 1",
            "work_seconds_sum{} 0.5",
            "size_bytes_bucket{,le=\"10\"} 1",
            "queue_sum{} 7",
            "queue_count{} 2",
        ],
    );
    let scrape = stored(&server);
    assert!(!scrape.contains("_created") && !scrape.contains("untyped"), "{scrape}");
    for name in ["requests_total", "size_bytes"] {
        let family = protobuf_family(&server, name);
        assert!(family.contains("created_timestamp") && family.contains("trace_id"), "{family}");
    }
    assert!(protobuf_family(&server, "work_seconds").contains("created_timestamp"));
    assert!(protobuf_family(&server, "queue").contains("type:GAUGE_HISTOGRAM"));
}
