//! `push --add` and `--set`, and both commands in groups that have totals.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use super::{finish, script, tool, url, value};
use crate::harness::process::Server;
use crate::otlp::{counter, export, request, resource};

#[test]
fn push_adds_and_sets_and_a_lost_response_counts_once() {
    let server = Server::start(&[]);
    let push = |endpoint: &str, flags: &str, input| {
        finish(&mut tool(endpoint, &format!("push --job j {flags}")), input)
    };
    let (direct, values) = (url(&server), || ["a", "b"].map(|name| value(&server, name, "j")));
    push(&direct, "--add", "a 1\nb 1\n").assert(0, "");
    push(&direct, "--add", "a 2\n").assert(0, "");
    push(&direct, "--set", "b 7\n").assert(0, "");
    push(&direct, "", "a 1\n").assert(1, "DELETE");
    for flags in ["--add --set", "--add --method put", "--set --method post"] {
        push(&direct, flags, "a 1\n").assert(2, "cannot be used with");
    }
    assert_eq!(values(), [Some(3.0), Some(7.0)]);

    // The first endpoint delivers the push, and closes the connection instead of responding.
    let (lossy, addr) = (TcpListener::bind("127.0.0.1:0").unwrap(), server.addr());
    let endpoints = format!("{},{direct}", lossy.local_addr().unwrap());
    let relay = std::thread::spawn(move || {
        let ((mut client, _), mut request) = (lossy.accept().unwrap(), Vec::new());
        while !request.ends_with(b"a 4\n") {
            request.push(0);
            client.read_exact(request.last_chunk_mut::<1>().unwrap()).unwrap();
        }
        let (mut replica, mut status) = (TcpStream::connect(addr).unwrap(), [0; 12]);
        replica.write_all(&request).unwrap();
        replica.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
    });
    push(&endpoints, "--add", "a 4\n").assert(0, "");
    relay.join().unwrap();
    assert_eq!(values(), [Some(7.0), Some(7.0)]);
}

#[test]
fn a_gateway_that_cannot_add_gets_no_ordinary_push_instead() {
    let Some(server) = Server::start_pushgateway(&[]) else { return };
    assert_eq!(server.send("PUT", "/metrics/job/j", "sum 100\n").status, 200);
    for flag in ["--add", "--set"] {
        let mut push = tool(&url(&server), &format!("push --job j --ttl 1h {flag}"));
        let error = format!("returned 404 for {flag}, and stored nothing: it is a Pushgateway");
        finish(&mut push, "sum 1\n").assert(1, &error);
    }
    assert_eq!(value(&server, "sum", "j"), Some(100.0));
}

#[test]
fn the_result_of_a_run_is_not_summed_for_a_job_that_adds() {
    let server = Server::start(&["--add.jobs=j", "--add.gauges=sum"]);
    // This makes `run` push one of its metrics without a type.
    assert_eq!(server.send("PUT", "/metrics/job/other", "batch_job_exit_code 0\n").status, 200);
    let own = "printf 'rows 5\\nbatch_job_max_duration_seconds 9\\n' >$QUORUMGATE_METRICS_FILE";
    for code in [3, 0, 3, 0] {
        finish(&mut script(&url(&server), "--job j", &format!("{own}; exit {code}")), "")
            .assert(code, "");
        let names = ["success", "exit_code", "max_duration_seconds"];
        let values = names.map(|name| value(&server, &format!("batch_job_{name}"), "j").unwrap());
        assert_eq!(values.to_vec(), [f64::from(code == 0), f64::from(code), 9.0]);
    }
    let time = |name| value(&server, name, "j").unwrap();
    assert!(time("batch_job_last_success_timestamp_seconds") < 1.5 * time("push_time_seconds"));
    finish(&mut tool(&url(&server), "push --job j"), "rows 1\n").assert(0, "");
    assert_eq!(value(&server, "rows", "j"), Some(21.0));
}

#[test]
fn a_run_shares_its_group_with_additions_and_otlp() {
    let server = Server::start(&["--otlp.enable"]);
    let run = |text: &str| finish(&mut script(&url(&server), "--job j", text), "");
    let gauge = serde_json::json!({"name": "level", "gauge": {"dataPoints": [{"asInt": "7"}]}});
    for metric in [gauge, counter("rows", 2.0)] {
        assert_eq!(export(&server, &[], &request(&[resource("j", &[metric])])).status, 200);
        run("echo old 1 > $QUORUMGATE_METRICS_FILE").assert(0, "");
    }
    assert_eq!(server.send("PUT", "/add/metrics/job/j", "sent 5\n").status, 200);
    let names = ["batch_job_success", "old", "level", "rows_total", "sent"];
    let values = || names.map(|name| value(&server, name, "j"));
    run("exit 3").assert(3, "");
    assert_eq!(values(), [0.0, 1.0, 7.0, 2.0, 5.0].map(Some));
    assert!(value(&server, "batch_job_last_success_timestamp_seconds", "j").is_some());
    run("echo sent 1 > $QUORUMGATE_METRICS_FILE").assert(0, "would overwrite added totals");
    let strict = "--job j --fail-on-push-error";
    finish(&mut script(&url(&server), strict, "echo sent 1 > $QUORUMGATE_METRICS_FILE"), "")
        .assert(125, "would overwrite added totals");
    assert_eq!(values(), [Some(1.0), None, Some(7.0), Some(2.0), Some(5.0)]);
    assert_eq!(server.send("PUT", "/metrics/job/j", "sent 1\n").status, 400);
}

#[test]
fn each_run_is_one_cumulative_writer() {
    let server = Server::start(&["--web.route-prefix=/p"]);
    let pushes = "for n in 1 2 2 5; do printf '# TYPE c counter\\nc %s\\n' $n | \
                  \"$0\" push --job j --endpoint \"$QUORUMGATE_SUM_ADDRESS\"; done";
    for _ in 0..3 {
        let mut run = script(&format!("{}/p/", server.addr()), "--job j", pushes);
        let program = run.get_program().to_owned();
        finish(run.arg(program), "").assert(0, "");
    }
    assert!(server.get("/p/metrics").contains("\nc{instance=\"\",job=\"j\"} 15\n"));

    let address = |endpoint: &str, flags| {
        let mut run = script(endpoint, flags, "printf %s \"${QUORUMGATE_SUM_ADDRESS-unset}\"");
        finish(run.env("QUORUMGATE_SUM_ADDRESS", "outer"), "").out
    };
    let host = server.addr().to_string();
    let with_tls = address(&host, "--job j --tls.ca-file /dev/null --timeout 1s");
    assert!(with_tls.starts_with(&format!("https://{host}/sum/")), "{with_tls}");
    assert_eq!(address(&format!("user:secret@{host}"), "--job j"), "");
}

#[test]
fn only_a_skipped_sample_fails_a_strict_run() {
    let flags = ["--add.jobs=adds", "--add.gauges=sum", "--push.enable-utf8-names"];
    let server = Server::start(&flags);
    for (job, metrics, code, warning) in [
        ("adds", "# TYPE g gauge\ng NaN", 125, "not finite"),
        ("j", "# TYPE s summary\ns 1\ns_sum 1\ns_count 1", 125, "needs a number"),
        (
            "j",
            "# TYPE \"a sample is dropped\" summary\n{\"a sample is dropped_sum\"} 1",
            0,
            "incomplete",
        ),
    ] {
        let flags = format!("--job {job} --fail-on-push-error");
        let mut run = script(&url(&server), &flags, "cat > $QUORUMGATE_METRICS_FILE");
        finish(&mut run, &format!("{metrics}\n")).assert(code, warning);
    }
}
