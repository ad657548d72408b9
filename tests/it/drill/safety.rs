//! A drill does no harm to a live cluster, and finds exactly the losses that there are.

use super::*;
use crate::harness::web_config::WebConfigDir;

const HARMLESS: &[&str] = &["--fault-command=true", "--may-go-unnoticed", "--json=-"];

#[test]
#[ignore = "slow"]
fn concurrent_drills_keep_to_their_own_few_series_which_expire() {
    let flags = "--add.jobs=* --add.gauges=sum --web.self-metrics=inline --web.telemetry-path=/m \
        --limits.groups=40";
    let server = Server::start(&flags.split_whitespace().collect::<Vec<_>>());
    let at = format!("--endpoint={0},{0}", server.addr());
    let waiting = RunningDrill::new(&[&at, "--fault=manual"]);
    waiting.wait_for_log("a replica now");
    // Without --scrapes, only the drill's own checks free a series.
    let flags = [HARMLESS, &[&at, "--scrapes=0", "--rate=100", "--duration=25s"]].concat();
    let result = report(&drill(&flags), 0);
    assert!(result["pushes"]["acknowledged"].as_u64() > Some(1400), "{result}");
    assert!(signal("KILL", &[waiting.child.id()]));
    waiting.wait();
    assert_eq!(server.get("/m").matches(r#"run="0""#).count(), 1421);
    let groups = server.get("/api/v1/groups");
    assert_eq!(["\"labels\"", "\"expires_at\""].map(|it| groups.matches(it).count()), [10; 2]);
}

#[test]
#[ignore = "slow"]
fn one_lost_push_fails_the_drill_and_ends_it() {
    let server = Server::start(&[]);
    let at = format!("--endpoint={}", server.addr());
    let drill = RunningDrill::new(&[HARMLESS, &[&at, "--rounds=9"]].concat());
    let series: u64 = eventually(WAIT_TIMEOUT, "a push", || {
        let text = server.get("/metrics");
        let line = text.lines().find(|it| it.contains("drill_push{") && it.ends_with("e+15"))?;
        line.split("push=\"").nth(1)?.split('"').next()?.parse().ok()
    });
    let path = format!("/set/metrics/job/quorumgate_drill/run/0/part/{}", series % 10);
    let body =
        format!("# TYPE {0} gauge\n{0}{{push=\"{series}\"}} {series}\n", "quorumgate_drill_push");
    assert_eq!(server.send("PUT", &path, &body).status, 200);
    let result = report(&drill.wait(), 1);
    assert_eq!(result["missing"], 1);
    assert!(result["remarks"].to_string().contains("stopped before round"), "{result}");
}

#[test]
#[ignore = "slow"]
fn no_fault_is_injected_while_pushes_are_rejected_or_a_replica_is_down() {
    let (server, dir) = (Server::start(&["--limits.series=1000"]), TempDir::new().unwrap());
    let fault = format!("--fault-command=touch {}/fault", dir.path().display());
    let why = setup_error(&drill(&[&fault, &format!("--endpoint={}", server.addr())]));
    assert!(why.contains("507") && why.contains("--limits.series"), "{why}");
    assert!(!server.get("/metrics").contains("quorumgate_drill"));

    let mut cluster = Cluster::start_all(THREE, RELAXED_TIMEOUTS);
    let (leader, down) = (cluster.leader(), cluster.follower());
    cluster.kill(down);
    cluster.until_member(leader, down, "reachable", false);
    let one = format!("--endpoint={}", cluster.web_address(leader));
    let why = setup_error(&drill(&[&fault, &one, "--wait=1s"]));
    assert!(why.contains(&format!("{down} is down")) && is_empty(dir.path()), "{why}");
    report(&drill(&[HARMLESS, &[&endpoints(&cluster), "--allow-degraded"]].concat()), 0);
}

#[test]
fn no_fault_is_injected_without_the_permission_to_clean_up() {
    let (site, dir) = (WebConfigDir::new(""), TempDir::new().unwrap());
    let rules = "rules:\n- {principals: [anonymous], verbs: [read]}\n\
                 - {principals: [anonymous], verbs: [push], jobs: ['*']}\n";
    site.write("auth.yml", rules);
    let server = Server::start(&[&site.flag("auth")]);
    let fault = format!("--fault-command=touch {}/fault", dir.path().display());
    let why = setup_error(&drill(&[&fault, &format!("--endpoint={}", server.addr())]));
    assert!(why.contains("delete: ") && is_empty(dir.path()), "{why}");
    assert!(!server.get("/metrics").contains("quorumgate_drill"));
}

#[test]
#[ignore = "slow"]
fn a_first_command_that_fails_after_it_took_effect_is_reported() {
    let cluster = Cluster::start_all(THREE, RELAXED_TIMEOUTS);
    let (program, at) = (crate::support::process::program(), endpoints(&cluster));
    let fault =
        format!("--fault-command={} ctl leader transfer {at}; sleep 5; false", program.display());
    let result = report(&drill(&[&fault, &at, "--json=-"]), 1);
    assert_eq!(result["rounds"][0]["happened"], "handover", "{result}");
}

#[test]
#[ignore = "slow"]
fn a_command_that_hangs_is_killed_with_its_children_and_healed() {
    let (server, dir) = (Server::start(&[]), TempDir::new().unwrap());
    let path = dir.path().display();
    let why = setup_error(&drill(&[
        &format!("--endpoint={}", server.addr()),
        &format!("--fault-command=flock {path} sleep 100; true"),
        &format!("--heal-command=sleep 20 & flock {path} touch {path}/healed"),
        "--command-timeout=3s",
    ]));
    assert!(why.ends_with("after 3s: killed --fault-command\n"), "{why}");
    assert!(!is_empty(dir.path()));
}

#[test]
#[cfg(feature = "trials")]
#[ignore = "slow"]
fn the_bugs_of_trials_that_lose_pushes_or_serve_stale_scrapes_fail_a_drill() {
    for (bug, names, finding) in
        [("ack-before-fsync", &THREE[..1], "are missing"), ("local-read", THREE, "were stale")]
    {
        // A slow disk makes both bugs likely.
        let env = [("QUORUMGATE_BUG", bug), ("FAILPOINTS", "log-fsync-before=sleep(400)")];
        let mut cluster = Cluster::new(names, RELAXED_TIMEOUTS).with_env(&env).bootstrap();
        let at: Vec<_> = names.iter().map(|it| cluster.web_address(it)).collect();
        let drill = RunningDrill::new(&[
            &format!("--endpoint={}", at.join(",")),
            "--fault=manual",
            "--scrapes=30",
            "--duration=10s",
        ]);
        drill.wait_for_log("a replica now");
        // The drill's pushes of this batch are acknowledged by then, but not yet written.
        cluster.push("g1", "job/a", "a 1\n");
        std::thread::sleep(std::time::Duration::from_millis(100));
        cluster.kill("g1");
        cluster.start("g1");
        let text = all_output(&drill.wait());
        assert!(text.contains(finding), "{bug}: {text}");
    }
}
