//! The shape of traces across three replicas.

use std::collections::BTreeSet;

use opentelemetry_proto::tonic::trace::v1::span::SpanKind;

use super::collector::{Collector, GRPC, HTTP, Span};
use super::{CLIENT, INDEX, PUSH, TERM, push, send, trace};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;
use crate::support::{self, sync};

/// Prevents spurious elections on a slow machine.
const RELAXED_TIMEOUTS: &[&str] = &[
    "--limits.request-timeout=18s",
    "--cluster.election-timeout=2s",
    "--cluster.heartbeat-interval=100ms",
];

fn start_cluster(flags: &[&str], variables: &[(&str, &str)]) -> Cluster {
    Cluster::new(THREE, flags).with_env(variables).bootstrap()
}

/// The leader, then the others.
fn roles(cluster: &Cluster) -> [&'static str; 3] {
    let (leader, mut all) = (cluster.leader(), [THREE[0], THREE[1], THREE[2]]);
    all.sort_by_key(|name| *name != leader);
    all
}

/// Runs `action` with a follower's address and the attempt number, until no election interferes.
fn without_election<T>(
    cluster: &Cluster,
    action: impl Fn(std::net::SocketAddr, usize) -> Option<T>,
) -> ([&'static str; 3], T) {
    let terms = || THREE.iter().map(|name| cluster.status(name)["term"].as_u64().unwrap()).max();
    let mut tries = 0;
    eventually(WAIT_TIMEOUT, "an attempt without an election", || {
        tries += 1;
        let (before, roles) = (terms(), roles(cluster));
        let done = action(cluster.server(roles[1]).addr(), tries)?;
        cluster.assert_converged(THREE);
        (terms() == before).then_some((roles, done))
    })
}

/// The path of a span, and those of its children.
fn span_paths(parent: &str, children: &[&str]) -> BTreeSet<String> {
    children.iter().map(|child| format!("{parent} > {child}")).chain([parent.to_owned()]).collect()
}

/// The span paths of a push that arrives at `at`, is committed by `leader` and reaches `followers`.
fn push_span_paths(at: &str, leader: &str, followers: &[&str]) -> BTreeSet<String> {
    let mut path = format!("{at}: {PUSH}");
    let mut paths = span_paths(&path, &["admission", "read body", "parse", "answer"]);
    path += " > commit";
    if at != leader {
        paths.extend(span_paths(&path, &["wait for batch", "forward to leader"]));
        path += &format!(" > forward to leader > {leader}: propose");
    }
    paths.extend(span_paths(&path, &["wait for batch"]));
    paths.extend(span_paths(&format!("{path} > batch"), &["append and fsync", "apply"]));
    for name in followers {
        let steps = [&*format!("{name}: append and fsync"), &*format!("{name}: apply")];
        paths.extend(span_paths(&format!("{path} > batch > replicate"), &steps));
    }
    paths
}

#[test]
fn a_push_is_one_trace_across_three_replicas_and_its_trace_id_is_not_stored() {
    let collector = Collector::start(GRPC);
    let cluster = start_cluster(RELAXED_TIMEOUTS, &collector.variables(&[]));
    let ([leader, at, third], (id, index)) =
        without_election(&cluster, |to, n| Some((trace(n), push(to, &trace(n), true))));
    let expected = push_span_paths(at, leader, &[at, third]);
    assert_eq!(collector.wait_for_paths(&id, &expected), expected);

    let request = collector.wait_for_span(PUSH, |span| span.trace == id);
    assert_eq!((&*request.parent, request.raw.kind()), (CLIENT, SpanKind::Server));
    for (key, value) in [
        ("service.name", "quorumgate"),
        ("http.request.method", "PUT"),
        ("http.route", "/metrics/{group}"),
        ("url.path", "/metrics/job/nightly/zone/a"),
        ("http.response.status_code", "200"),
        ("quorumgate.group", r#"{job="nightly",zone="a"}"#),
        ("quorumgate.series", "2"),
        ("quorumgate.bytes", "8"),
        (INDEX, &index),
    ] {
        assert_eq!(request.get(key), value, "{key}");
    }
    assert!(request.get(TERM).parse::<u64>().unwrap() > 0);
    for span in collector.spans(|span| span.trace == id) {
        let name = &*span.raw.name;
        assert_eq!(span.raw.trace_state, "vendor=1", "{name}");
        // A slow follower may be sent the entry again.
        assert!(span.error.is_none() || name == "replicate", "{span:?}");
        if ["batch", "replicate", "append and fsync", "apply"].contains(&name) {
            assert_eq!((span.get(INDEX), span.get(TERM)), (&*index, request.get(TERM)), "{name}");
        }
        if name == "apply" && span.replica() != leader {
            let sent = collector.wait_for_span("replicate", |sent| sent.id == span.parent);
            assert_eq!(sent.get("quorumgate.peer"), span.replica());
        }
    }
    collector.wait_for_span("replicate", |span| span.trace == id && span.error.is_none());

    for name in THREE {
        let files = support::files_below(&cluster.data_dir(name));
        let disk = files.iter().filter_map(|file| std::fs::read(file).ok()).collect::<Vec<_>>();
        let has = |part: &[u8]| disk.iter().any(|file| memchr::memmem::find(file, part).is_some());
        assert!(has(b"nightly") && !has(id.as_bytes()) && !has(&request.raw.trace_id), "{name}");
    }
}

#[test]
#[ignore = "slow"]
fn a_batch_links_to_each_push_that_is_traced() {
    let (collector, dir) = (Collector::start(HTTP), tempfile::tempdir().unwrap());
    let (library, disk) =
        (sync::build_library(dir.path()).unwrap(), sync::FaultSwitch::new(dir.path(), "disk"));
    let (variable, file) = disk.env_var();
    let more = [("LD_PRELOAD", &*library), (variable, &file)];
    let cluster = start_cluster(RELAXED_TIMEOUTS, &collector.variables(&more));
    // Pushes are batched while the disk is busy.
    disk.on("slow 100");
    let (_, (index, traces)) = without_election(&cluster, |to, round| {
        let start = |n: usize| {
            let (id, sampled) = (trace(100 * round + n), n.is_multiple_of(2));
            std::thread::spawn(move || Some((push(to, &id, sampled), id)).filter(|_| sampled))
        };
        let clients: Vec<_> = (0..40).map(start).collect();
        let mut traced: Vec<_> = clients.into_iter().filter_map(|c| c.join().unwrap()).collect();
        traced.sort();
        let shared = traced.chunk_by(|a, b| a.0 == b.0).find(|shared| shared.len() >= 3)?;
        Some((shared[0].0.clone(), shared.iter().map(|(_, id)| id.clone()).collect::<Vec<_>>()))
    });
    let batch = collector.wait_for_span("batch", |span| span.get(INDEX) == index);
    let of = |id| {
        collector.wait_for_span("propose", |span| span.trace == id && span.get(INDEX) == index)
    };
    let pushes: Vec<_> = traces.iter().map(String::as_str).map(of).collect();
    let ids = |span: &Span| (span.trace.clone(), span.id.clone());
    assert_eq!(batch.links, pushes.iter().map(ids).collect());
    assert!(batch.links.contains(&(batch.trace.clone(), batch.parent.clone())));
    assert!(pushes.iter().all(|push| push.links == BTreeSet::from([ids(&batch)])));

    // So slow that the entry is evicted from the cache before it is applied.
    disk.on("slow 800");
    push(cluster.server("g1").addr(), &trace(0), true);
    disk.off();
    for name in THREE {
        collector.wait_for_span("apply", |span| span.trace == trace(0) && span.replica() == *name);
    }
    let took = |span: &Span| span.raw.end_time_unix_nano - span.raw.start_time_unix_nano;
    collector.wait_for_span("append and fsync", |span| {
        span.trace == trace(0) && took(span) >= 800_000_000
    });
}

/// The leader is paused, so that a push forwarded to it is committed by its successor.
#[test]
#[ignore = "slow"]
fn a_push_stays_one_trace_when_the_leader_changes() {
    let collector = Collector::start(GRPC);
    let cluster = start_cluster(RELAXED_TIMEOUTS, &collector.variables(&[]));
    let caught = (1..5).map(trace).find_map(|id| {
        let roles @ [old, at, _] = roles(&cluster);
        cluster.server(old).signal("STOP");
        let index = push(cluster.server(at).addr(), &id, true);
        cluster.server(old).signal("CONT");
        let commit = collector.wait_for_span("commit", |span| span.trace == id);
        // On a slow machine the election may be over before the push.
        let mut lost =
            collector.spans(|span| span.parent == commit.id && span.get("quorumgate.peer") == old);
        Some((roles, id, index, lost.pop()?))
    });
    let ([old, at, third], id, index, lost) = caught.unwrap();
    assert!(lost.raw.name == "forward to leader" && lost.error.is_some(), "{lost:?}");

    let batch =
        collector.wait_for_span("batch", |span| span.trace == id && span.get(INDEX) == index);
    let new = batch.replica();
    let follower = if new == at { third } else { at };
    assert_ne!(new, old);
    collector.wait_for_paths(&id, &push_span_paths(at, new, &[follower, old]));
    assert_eq!(collector.wait_for_span(PUSH, |span| span.trace == id).error, None);

    let election = collector.wait_for_span("election", |span| {
        span.get("quorumgate.outcome") == "won" && span.get(TERM) == batch.get(TERM)
    });
    assert_eq!((election.replica(), &*election.parent), (new, ""));
    let request = collector.wait_for_span("request vote", |span| {
        span.get("quorumgate.outcome") == "granted"
            && span.get(TERM) == batch.get(TERM)
            && span.replica() == new
    });
    let voted = format!("{new}: election > request vote > {follower}: vote");
    collector.wait_for_paths(&request.trace, &[voted].into());
}

#[test]
#[ignore = "slow"]
fn a_scrape_has_spans_for_read_index_apply_wait_and_rendering() {
    let collector = Collector::start(HTTP);
    let cluster = start_cluster(RELAXED_TIMEOUTS, &collector.variables(&[]));
    let ([leader, at, _], id) = without_election(&cluster, |to, n| {
        (send(to, "GET /metrics", "", &trace(n), true).status == 200).then(|| trace(n))
    });
    let confirm = format!("read index > {leader}: confirm lead");
    let steps = ["admission", "read index", &confirm, "wait for apply", "render", "answer"];
    let expected = span_paths(&format!("{at}: GET /metrics"), &steps);
    assert_eq!(collector.wait_for_paths(&id, &expected), expected);
}

#[test]
#[ignore = "slow"]
fn a_push_without_a_quorum_records_the_error_in_few_spans() {
    let collector = Collector::start(HTTP);
    let mut cluster = start_cluster(&["--limits.request-timeout=2s"], &collector.variables(&[]));
    let [left, second, third] = roles(&cluster);
    cluster.kill(second);
    cluster.kill(third);
    cluster.until_unready(left);
    let response =
        send(cluster.server(left).addr(), "PUT /metrics/job/j", "a 1\n", &trace(1), true);
    let request = collector.wait_for_span(PUSH, |span| span.trace == trace(1));
    assert_eq!(request.get("error.type"), "503");
    assert_eq!(request.error.unwrap().trim(), response.text().trim());
    collector.wait_for_span("commit", |span| span.parent == request.id && span.error.is_some());
    assert!(collector.spans(|span| span.trace == trace(1)).len() < 30);
}

#[test]
#[ignore = "slow"]
fn snapshots_and_membership_changes_are_traced_at_any_sampling_ratio() {
    let collector = Collector::start(GRPC);
    let low_sampling =
        [("OTEL_TRACES_SAMPLER", "traceidratio"), ("OTEL_TRACES_SAMPLER_ARG", "1e-12")];
    let flags = [RELAXED_TIMEOUTS, &["--storage.snapshot-entries=5"]].concat();
    let mut cluster = start_cluster(&flags, &collector.variables(&low_sampling));
    eventually(WAIT_TIMEOUT, "all logs to be compacted", || {
        cluster.push("g1", "job/j", "a 1\n");
        let purged = |name: &&str| {
            let self_metrics = cluster.send(name, "GET", "/-/metrics", "");
            self_metrics.metric("quorumgate_log_entries").unwrap()
                < self_metrics.metric("quorumgate_applied_index").unwrap()
        };
        THREE.iter().all(purged).then_some(())
    });
    cluster.start("g4");
    let joined =
        collector.wait_for_span("change members", |span| span.get("quorumgate.learners") == "g4");
    assert_eq!(joined.get("quorumgate.voters"), "g1,g2,g3");
    let installed = collector
        .wait_for_span("install snapshot", |span| span.replica() == "g4" && span.error.is_none());
    let sent = collector.wait_for_span("send snapshot", |span| span.id == installed.parent);
    let built = collector.wait_for_span("build snapshot", |span| {
        span.replica() == sent.replica() && span.get(INDEX) == installed.get(INDEX)
    });
    let bytes = |span: &Span| span.get("quorumgate.bytes").parse::<u64>().unwrap();
    assert_eq!([bytes(&sent), bytes(&installed)], [bytes(&built); 2]);

    let leader = cluster.leader();
    cluster.server(leader).signal("TERM");
    collector.wait_for_span("hand over lead", |span| span.replica() == leader);
    assert!(collector.spans(|span| [PUSH, "batch", "apply"].contains(&&*span.raw.name)).is_empty());
}
