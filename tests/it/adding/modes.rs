//! Which requests add, set or replace.

use super::{assert_response, groups, push, samples, send};
use crate::harness::process::Server;

const IMPORT: (&str, &str) = ("X-Quorumgate-Import", "replace");

#[test]
fn the_path_chooses_the_mode() {
    let gate = Server::start(&[]);
    for line in [
        "PUT /add/metrics/job/a",
        "POST /add/metrics/job/a",
        "PUT /add/metrics/job@base64/YQ",
        "PUT /%61dd/metrics/job/a/",
        "PUT /add//metrics/job/a",
        "POST //add/metrics/job/a",
    ] {
        push(&gate, line, "m{job=\"overwritten\"} 1\n");
    }
    push(&gate, "PUT /add/metrics/job/a", "other 1\n");
    push(&gate, "PUT /add/metrics/job/a", "");
    assert_eq!(samples(&gate, "a"), "m 6; other 1");

    push(&gate, "PUT /set/metrics/job/s", "n{i=\"1\"} 1\nn{i=\"2\"} 2\no 1\n");
    push(&gate, "PUT /set/metrics/job/s", "n{i=\"2\"} 5\n");
    push(&gate, "POST /set/metrics/job@base64/cw", "n{i=\"3\"} 3\n");
    assert_eq!(samples(&gate, "s"), r#"n{i="1"} 1; n{i="2"} 5; n{i="3"} 3; o 1"#);
    // Only adding protects a group from ordinary pushes.
    push(&gate, "PUT /metrics/job/s", "n{clearmode=\"sum\"} 100\nm 100\n");
    push(&gate, "PUT /add/metrics/job/s", "m 1\n");
    assert_eq!(samples(&gate, "s"), r#"m 101; n{clearmode="sum"} 100"#);

    for method in ["PUT", "POST"] {
        assert_response(&gate.send(method, "/metrics/job/a", "m 1\n"), 400, "DELETE");
    }
    assert_eq!(samples(&gate, "a"), "m 6; other 1");
    for prefix in ["", "/add", "/set"] {
        push(&gate, "PUT /add/metrics/job/a", "m 1\n");
        assert_eq!(gate.send("DELETE", &format!("{prefix}/metrics/job/a"), "").status, 202);
        assert_eq!(groups(&gate, "a").len(), 0, "{prefix}");
    }
    push(&gate, "PUT /metrics/job/a", "m 1\n");

    for (line, status, part) in [
        ("PUT /metrics", 405, "is /metrics/job/JOB"),
        ("PUT /metrics/site/a", 404, "is /metrics/job/JOB"),
        ("PUT /add/metrics", 404, "is /add/metrics/job/JOB"),
        ("PUT /add/set/metrics/job/e", 404, ""),
        ("GET /add/metrics/job/e", 405, ""),
        ("PUT /set/metrics/job/", 400, "job name is required"),
        ("PUT /add/metrics/job/e/path//tmp", 400, "path@base64"),
        ("PUT /add/metrics/job/e/odd", 400, "odd number"),
        ("PUT /add/metrics/JOB/e", 307, "nothing was changed"),
    ] {
        assert_response(&send(&gate, line, &[], "m 1\n"), status, part);
    }
    for line in ["PUT /add/metrics/job/e", "PUT /set/metrics/job/e"] {
        assert_response(&send(&gate, line, &[IMPORT], "m 1\n"), 400, "X-Quorumgate-Import");
    }
    assert_eq!(groups(&gate, "e").len(), 0);
}

#[test]
fn add_jobs_makes_ordinary_paths_add() {
    let gate = Server::start(&["--add.jobs=fn-*", "--add.jobs=a/b, c", "--add.gauges=sum"]);
    for (path, job, expected) in [
        ("job/fn-1", "fn-1", "g 3"),
        ("job@base64/YS9i", "a/b", "g 3"),
        ("job/c", "c", "g 3"),
        ("job/xfn-1/job/fn-1", "xfn-1", "g -2"),
    ] {
        push(&gate, &format!("PUT /metrics/{path}"), "# TYPE g gauge\ng 5\n");
        push(&gate, &format!("POST /metrics/{path}"), "# TYPE g gauge\ng -2\n");
        assert_eq!(samples(&gate, job), expected);
    }
    push(&gate, "PUT /set/metrics/job/fn-1", "# TYPE g gauge\ng 7\n");
    assert_eq!(samples(&gate, "fn-1"), "g 7");
    for _ in 0..2 {
        assert_eq!(send(&gate, "PUT /metrics/job/fn-2", &[IMPORT], "m 5\n").status, 200);
    }
    assert_eq!(samples(&gate, "fn-2"), "m 5");
    push(&gate, "PUT /metrics/job/fn-2", "m 1\n");
    assert_eq!(samples(&gate, "fn-2"), "m 6");
    assert_eq!(gate.send("DELETE", "/metrics/job/fn-2", "").status, 202);
    assert_eq!(groups(&gate, "fn-2").len(), 0);
}

#[test]
fn pushes_without_a_job_use_the_default_job() {
    let gate = Server::start(&["--add.default-job=app"]);
    for line in ["PUT /metrics", "POST /metrics/", "PUT //metrics", "PUT /add/metrics/job/app"] {
        push(&gate, line, "m 1\n");
    }
    push(&gate, "POST /metrics", "m{job=\"app\"} 1\n");
    push(&gate, "POST /metrics", "m{job=\"\"} 1\n");
    for line in ["POST /metrics/site/a", "PUT /metrics/site/a/", "PUT /metrics/site@base64/YQ"] {
        push(&gate, line, "m 1\n");
    }
    assert_eq!(samples(&gate, "app"), r#"m 6; m{site="a"} 3"#);
    for line in ["PUT /metrics/site/a/job/j", "PUT /metrics/site/a/job@base64/ag"] {
        push(&gate, line, "m{job=\"j\"} 1\n");
    }
    assert_eq!(samples(&gate, "j"), r#"m{site="a"} 2"#);
    for _ in 0..2 {
        push(&gate, "PUT /metrics/job/ordinary", "m 1\n");
    }
    assert_eq!(samples(&gate, "ordinary"), "m 1");

    // The second body is normalized first.
    for body in ["m 1\nn{job=\"other\"} 1\n", "m 1\r\nn{job=\"other\"} 1"] {
        for line in ["PUT /metrics", "PUT /metrics/site/a/job/j"] {
            assert_response(&send(&gate, line, &[], body), 400, "the job \"other\"");
        }
    }
    assert_eq!(groups(&gate, "j")[0]["last_push_successful"], false);
    for (line, part) in [
        ("PUT /metrics/site", "odd number"),
        ("PUT /metrics/job", "odd number"),
        ("PUT /metrics/job/", "job name is required"),
        ("PUT /metrics/site/a/job/", "job name is required"),
        ("PUT /metrics/path//tmp", "path@base64"),
    ] {
        assert_response(&send(&gate, line, &[], "m 1\n"), 400, part);
    }
    assert_response(&send(&gate, "PUT /metrics", &[IMPORT], "m 1\n"), 400, "X-Quorumgate-Import");
    assert_eq!(samples(&gate, "app"), r#"m 6; m{site="a"} 3"#);

    assert_eq!(gate.send("DELETE", "/metrics", "").status, 202);
    assert_eq!(samples(&gate, "app"), r#"m{site="a"} 3"#);
    assert_eq!(gate.send("DELETE", "/metrics/site/a", "").status, 202);
    assert_eq!(samples(&gate, "app"), "");
}

#[test]
fn a_rejected_addition_never_gets_a_success_status() {
    let gate = Server::start(&["--push.disable-consistency-check", "--add.jobs=j"]);
    assert_eq!(gate.send("PUT", "/add/metrics/job/c", "# TYPE c counter\nc 1\n").status, 202);
    for path in ["/add/metrics/job/j", "/set/metrics/job/j", "/metrics/job/j"] {
        // The state machine rejects the first body; the second is rejected earlier.
        for body in ["# TYPE c gauge\nc 1\n", "m 1\nm 1\n"] {
            assert_response(&gate.send("PUT", path, body), 400, "inconsistent");
        }
    }
}
