//! Aggregated groups in listings, imports, backups and recovery.

use serde_json::{Value, json};

use super::{NATIVE, PROTOBUF, counts, exposition, import, url};
use crate::ctl::{ctl_json, ctl_ok};
use crate::harness::process::{Server, quorumgate_command};
use crate::harness::{http, proto};

const INCREMENT: &str = "# TYPE c counter\nc 2\n# TYPE s summary\ns_sum 2\ns_count 1\n\
                         # TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_sum 1\nh_count 1\n";

fn add(server: &Server) {
    assert_eq!(server.send("PUT", "/add/metrics/job/sum", INCREMENT).status, 200);
}

/// Stores the aggregated job `sum`, in which `c` is 4, and the ordinary job `plain`.
fn fill(server: &Server) {
    add(server);
    add(server);
    let (headers, body) = ([("Content-Type", PROTOBUF)], proto::delimited(NATIVE));
    let native = http::request("POST", "/add/metrics/job/sum", &headers, &body);
    assert_eq!(http::exchange(server.addr(), &native).unwrap().status, 200);
    assert_eq!(server.send("PUT", "/metrics/job/plain", "m 1\n").status, 200);
}

/// A field of each entry of the list at `pointer` in a JSON response.
fn column(server: &Server, (method, path): (&str, &str), pointer: &str, field: &str) -> Value {
    let body: Value = serde_json::from_slice(&server.send(method, path, "").body).unwrap();
    let list = body.pointer(pointer).and_then(Value::as_array).unwrap();
    list.iter().map(|entry| entry[field].clone()).collect()
}

fn marks(server: &Server) -> Value {
    column(server, ("GET", "/api/v1/groups"), "/data/groups", "aggregated")
}

fn assert_total(server: &Server, total: u32) {
    let metrics = server.get("/metrics");
    assert!(metrics.contains(&format!("\nc{{instance=\"\",job=\"sum\"}} {total}\n")), "{metrics}");
}

#[test]
fn listings_show_which_groups_are_aggregated() {
    let server = Server::start(&[]);
    fill(&server);
    for (request, list) in [
        (("GET", "/api/v1/metrics"), "/data"),
        (("GET", "/api/v1/groups"), "/data/groups"),
        (("DELETE", "/api/v1/groups?match=job!=''&dry_run=true"), "/data/groups"),
    ] {
        assert_eq!(
            column(&server, request, list, "aggregated"),
            json!([null, true]),
            "{request:?}"
        );
    }
    let usage = ("GET", "/api/v1/usage?sort=job");
    assert_eq!(column(&server, usage, "/data/jobs", "aggregated_groups"), json!([0, 1]));
    let endpoint = format!("--endpoint={}", url(&server));
    assert_eq!(ctl_ok(&["usage", &endpoint]).matches("1 (1 aggregated)").count(), 1);
    for words in [&["list"][..], &["delete", "job!=''", "--dry-run"]] {
        let out = ctl_ok(&[&["group"], words, &[&endpoint]].concat());
        let marked: Vec<_> = out.lines().filter(|line| line.contains("aggregated")).collect();
        assert!(matches!(marked[..], [line] if line.starts_with("{job=\"sum\"}")), "{out}");
    }
}

/// The protobuf exposition has the created times.
#[test]
#[ignore = "slow"]
fn totals_created_times_and_the_mark_survive_import_restore_and_recovery() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).display().to_string();
    let mut source = Server::start_in(home.path(), &[]);
    fill(&source);
    let expected = exposition(&source);
    let continues = |server: &Server| {
        assert_eq!((exposition(server), marks(server)), (expected.clone(), json!([null, true])));
        add(server);
        assert_total(server, 6);
    };
    ctl_ok(&["snapshot", "save", &path("live"), "--endpoint", &url(&source)]);
    source.kill();
    ctl_json(&["snapshot", "save", &path("offline"), "--storage.path", &path("data")]);

    for (from, flags) in [(path("live"), &["--add.jobs=*"][..]), (path("data"), &[])] {
        let target = Server::start(flags);
        let url = url(&target);
        let import = |more: &[&str]| counts(&ctl_json(&[&import(&from, &url)[..], more].concat()));
        assert_eq!(import(&[]), [2, 0, 0, 0]);
        assert_eq!(import(&["--replace"]), [2, 0, 0, 0]);
        continues(&target);
        assert_eq!(import(&[]), [0, 2, 0, 0]);
        assert_total(&target, 6);
    }

    for snapshot in ["live", "offline"] {
        let data = path(&format!("{snapshot}-restored/data"));
        ctl_json(&["snapshot", "restore", &path(snapshot), "--storage.path", &data]);
        continues(&Server::start_in(&home.path().join(format!("{snapshot}-restored")), &[]));
    }
    let recover = ["recover", "--force-new-cluster", "--storage.path", &path("data")];
    let recovered = quorumgate_command().args(recover).output().unwrap();
    assert!(recovered.status.success(), "{recovered:?}");
    continues(&Server::start_in(home.path(), &[]));
}
