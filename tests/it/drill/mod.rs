//! `drill` against real clusters: its output, reports, exit codes and cleanup.
//!
//! The tests only assert on figures that do not depend on the machine's speed.

mod faults;
mod safety;

use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, quorumgate_command};
use crate::harness::{eventually, http, process::WAIT_TIMEOUT};
use crate::support::process::signal;

/// Generous drill limits for slow machines: what matters is that no push is lost.
const DRILL_FLAGS: &[&str] =
    &["--rate=60", "--timeout=60s", "--wait=120s", "--max-gap=60s", "--duration=3s"];
/// Replica flags that prevent spurious elections on a slow machine.
const RELAXED_TIMEOUTS: &[&str] = &[
    "--cluster.election-timeout=1s",
    "--cluster.heartbeat-interval=100ms",
    "--limits.request-timeout=40s",
];

const ADMIN: &str = "--web.enable-admin-api";

fn drill(flags: &[&str]) -> Output {
    let mut command = quorumgate_command();
    // A replica of `--local` that inherited this variable would not start.
    command.env("QUORUMGATE_WEB_CONFIG_FILE", "absent.yml");
    command.arg("drill").args(DRILL_FLAGS).arg("--quiet").args(flags).output().unwrap()
}

/// The flags for a drill of three local replicas with their data below `dir`.
fn local_flags(dir: &Path) -> Vec<String> {
    let mut all = vec!["--local=3".to_owned()];
    all.push(format!("--storage.path={}", dir.display()));
    all.extend(RELAXED_TIMEOUTS.iter().map(|flag| format!("--replica-flag={flag}")));
    all
}

/// Runs a drill with `local_flags`.
fn local(dir: &Path, flags: &[&str]) -> Output {
    let all = local_flags(dir);
    let all: Vec<&str> = all.iter().map(String::as_str).chain(flags.iter().copied()).collect();
    drill(&all)
}

fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

fn all_output(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), err(output))
}

fn endpoints(cluster: &Cluster) -> String {
    let endpoints: Vec<String> = THREE.iter().map(|name| cluster.web_address(name)).collect();
    format!("--endpoint={}", endpoints.join(","))
}

/// Asserts the exit code, and parses the output of `--json=-`.
fn report(output: &Output, code: i32) -> Value {
    assert_eq!(output.status.code(), Some(code), "{}", all_output(output));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn json(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

/// Asserts that the drill could not run, and returns its one-line error.
fn setup_error(output: &Output) -> String {
    let text = err(output);
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(text.starts_with("quorumgate: error: "), "{text}");
    text
}

/// Whether a health signal reported the fault, and the readiness probe of `endpoint` got no response.
fn fault_was_signalled(round: &Value, endpoint: &Value) -> bool {
    let mut signals = round["signs"].as_array().unwrap().iter();
    let silent = ["/-/ready", "no answer"].map(Value::from);
    !round["first_sign"].is_null()
        && signals.any(|signal| {
            signal["endpoint"] == *endpoint
                && [&signal["sign"], &signal["says"]] == silent.each_ref()
        })
}

fn is_empty(dir: &Path) -> bool {
    std::fs::read_dir(dir).unwrap().next().is_none()
}

#[test]
#[ignore = "slow"]
fn stale_reads_are_judged_by_their_limit() {
    let dir = TempDir::new().unwrap();
    let stale = "--replica-flag=--read.consistency=stale";
    let limit = "--replica-flag=--read.max-staleness=1m";
    let output = local(dir.path(), &["--fault=kill", "--rounds=1", stale, limit]);
    let text = all_output(&output);
    assert!(output.status.success() && text.contains("pushes of the last 60s"), "{text}");
}

#[test]
#[ignore = "slow"]
fn killing_the_leader_loses_no_acknowledged_push() {
    let (dir, reports) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let (file, page) = (reports.path().join("a.json"), reports.path().join("a.html"));
    let output = local(
        dir.path(),
        &[
            "--fault=kill",
            "--rounds=2",
            &format!("--json={}", file.display()),
            &format!("--html={}", page.display()),
        ],
    );
    assert_eq!(output.status.code(), Some(0), "{}", all_output(&output));
    assert!(all_output(&output).ends_with("verdict: PASS\n"), "{}", all_output(&output));
    let report = json(&file);
    assert_eq!(report["missing"], 0);
    assert_eq!(report["pushes_at_survivors"]["failed"], 0);
    assert_eq!(report["pushes_at_survivors"]["unknown"], 0);
    assert!(report["pushes"]["acknowledged"].as_u64().unwrap() > 0);
    assert_eq!(report["identical"]["digests"], "yes");
    let rounds = report["rounds"].as_array().unwrap();
    assert_eq!(rounds.len(), 2);
    for round in rounds {
        assert_ne!(round["leader_before"], round["leader_after"], "the leader was killed: {round}");
        assert_eq!(round["endpoints_away"].as_array().unwrap().len(), 1);
        assert!(fault_was_signalled(round, &round["endpoints_away"][0]), "{round}");
    }
    assert!(std::fs::read_to_string(&page).unwrap().contains("<svg"));
    assert!(is_empty(dir.path()), "a passed drill left its data directories behind");
}

#[test]
fn an_exceeded_threshold_exits_with_code_1() {
    let dir = TempDir::new().unwrap();
    let output = local(dir.path(), &["--fault=stop", "--max-gap=1ns", "--json=-"]);
    let report = report(&output, 1);
    assert_eq!(report["verdict"]["pass"], false);
    let reason = report["verdict"]["reasons"][0].as_str().unwrap();
    assert!(reason.contains("--max-gap"), "{reason}");
    assert!(!is_empty(dir.path()), "a failed drill deleted its logs");
}

#[test]
#[ignore = "slow"]
fn faults_that_need_root_are_run_or_reported_as_skipped() {
    let dir = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let flags = ["--fault=partition,power-cut,transfer", "--json=-"];
    let output = local(dir.path(), &flags);
    let report = report(&output, 0);
    assert_eq!(report["missing"], 0);
    for fault in ["partition", "power-cut", "transfer"] {
        let of_fault = |list: &str| {
            let mut found = report[list].as_array().unwrap().iter();
            found.find(|entry| entry["fault"] == fault).cloned()
        };
        match (of_fault("rounds"), of_fault("skipped")) {
            (Some(round), None) => assert_ne!(round["leader_before"], round["leader_after"]),
            (None, Some(skipped)) => crate::harness::skip(&format!("{fault}: {}", skipped["why"])),
            other => panic!("{fault}: {other:?}"),
        }
    }
    assert!(is_empty(dir.path()), "a passed drill left its data directories behind");
}

#[test]
#[ignore = "slow"]
fn a_live_cluster_is_drilled_and_left_as_it_was() {
    let cluster = Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &[ADMIN]].concat());
    cluster.push("g1", "job/mine", "mine 1\n");
    let before = cluster.scrape("g1");
    let endpoints = endpoints(&cluster);

    let output = drill(&[&endpoints, "--json=-"]);
    let report = report(&output, 0);
    assert_eq!((&report["missing"], &report["kind"]), (&Value::from(0), &Value::from("live")));
    let round = &report["rounds"][0];
    assert_eq!(round["fault"], "transfer");
    assert_ne!(round["leader_before"], round["leader_after"], "{round}");
    assert_eq!(cluster.scrape("g2"), before, "a drill leaves nothing behind");

    // Through a single endpoint, with a custom fault command.
    let transfer = format!(
        "test -n \"$QUORUMGATE_DRILL_LEADER\" && {} ctl leader transfer --endpoint {}",
        quorumgate_command().get_program().display(),
        cluster.web_address("g1")
    );
    let one = format!("--endpoint={}", cluster.web_address("g1"));
    let output = drill(&[&one, "--fault-command", &transfer, "--json=-"]);
    let report = self::report(&output, 0);
    assert_eq!(report["identical"]["bytes"], "not compared", "one endpoint cannot differ");
    assert_eq!(cluster.scrape("g3"), before, "a drill leaves nothing behind");

    let idle = setup_error(&drill(&[&one, "--fault-command", "true", "--wait=2s"]));
    assert!(idle.contains("had the same leader for 2s") && idle.contains("--may-go-unnoticed"));
    let slow = ["--fault-command", "true", "--may-go-unnoticed", "--duration=1s", "--quiet"];
    assert!(drill(&[&[&*one], &slow[..]].concat()).status.success());
    let why = setup_error(&drill(&[&one, "--fault-command", "echo no luck >&2; exit 3"]));
    assert!(why.contains("the fault command failed") && why.contains("no luck"), "{why}");
    let loud = RunningDrill::new(&["--fault-command=echo first; echo last; exit 3", &one]);
    loud.wait_for_log("first\nlast\n");
    assert_eq!(loud.wait().status.code(), Some(2));
    assert_eq!(cluster.scrape("g3"), before, "a drill that was not run leaves nothing behind");
}

/// A drill that runs in the background, with its standard error in a file.
struct RunningDrill {
    child: Child,
    dir: TempDir,
}

impl RunningDrill {
    fn new(flags: &[&str]) -> RunningDrill {
        RunningDrill::from_command(quorumgate_command(), flags)
    }

    fn from_command(mut command: Command, flags: &[&str]) -> RunningDrill {
        let dir = TempDir::new().unwrap();
        let log = std::fs::File::create(dir.path().join("log")).unwrap();
        command.arg("drill").args(DRILL_FLAGS).args(flags).stdout(Stdio::piped()).stderr(log);
        RunningDrill { child: command.process_group(0).spawn().unwrap(), dir }
    }

    fn stderr(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap()
    }

    fn wait_for_log(&self, part: &str) {
        eventually(WAIT_TIMEOUT * 4, part, || self.stderr().contains(part).then_some(()));
    }

    fn interrupt(&self) {
        assert!(signal("INT", &[self.child.id()]));
    }

    /// Interrupts the process group, as a terminal does, which includes the drill's commands.
    fn ctrl_c(&self) {
        assert!(signal("INT", &[format!("-{}", self.child.id())]));
    }

    fn wait(self) -> Output {
        self.child.wait_with_output().unwrap()
    }
}

/// A replica that a drill has started.
struct Replica {
    pid: String,
    name: String,
    web: SocketAddr,
}

impl Replica {
    /// All replicas whose data directories are below `dir`.
    fn all_in(dir: &Path) -> Vec<Replica> {
        let processes = std::fs::read_dir("/proc").unwrap().flatten();
        let replica = |process: std::fs::DirEntry| {
            let line = std::fs::read(process.path().join("cmdline")).ok()?;
            let line = String::from_utf8_lossy(&line).into_owned();
            let value = |flag: &str| line.split('\0').find_map(|arg: &str| arg.strip_prefix(flag));
            value("--storage.path=").filter(|path| Path::new(path).starts_with(dir))?;
            let pid = process.file_name().into_string().ok()?;
            let name = value("--cluster.name=")?.to_owned();
            Some(Replica { pid, name, web: value("--web.listen-address=")?.parse().ok()? })
        };
        processes.filter_map(replica).collect()
    }

    fn leader(&self) -> String {
        let response = http::send(self.web, "GET", "/api/v1/cluster", b"");
        let status: Value = serde_json::from_slice(&response.body).unwrap();
        status["data"]["leader"].as_str().unwrap().to_owned()
    }

    fn signal(&self, name: &str) {
        assert!(signal(name, &[&self.pid]));
    }
}

#[test]
#[ignore = "slow"]
fn a_drill_without_a_new_leader_still_heals_and_reports() {
    let (dir, reports) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let file = reports.path().join("a.json");
    let mut flags = local_flags(dir.path());
    flags.push(format!("--json={}", file.display()));
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let rest = ["--fault=kill", "--rounds=2", "--duration=10s", "--wait=20s"];
    let drill = RunningDrill::new(&[&flags[..], &rest].concat());
    drill.wait_for_log("s  acknowledged");
    let replicas = Replica::all_in(dir.path());
    let leader = replicas[0].leader();
    let frozen = replicas.iter().find(|replica| replica.name != leader).unwrap();
    // With this follower paused and the leader about to be killed, only one of three is left.
    frozen.signal("STOP");
    drill.wait_for_log("no new leader replaced");
    frozen.signal("CONT");
    let output = drill.wait();
    assert_eq!(output.status.code(), Some(1), "{}", all_output(&output));
    let report = json(&file);
    assert_eq!(report["verdict"]["pass"], false);
    let reasons = report["verdict"]["reasons"].to_string();
    assert!(reasons.contains(&format!("round 1: no new leader replaced {leader}")), "{reasons}");
    let rounds = report["rounds"].as_array().unwrap();
    assert_eq!((rounds.len(), &rounds[0]["whole"]), (1, &true.into()), "it is healed: {report}");
    assert_eq!(report["missing"], 0);
    let kept = report["remarks"].to_string();
    assert!(kept.contains("logs and data directories are kept in"), "{kept}");
    assert!(!is_empty(dir.path()), "a failed drill deleted its logs");
}

#[test]
#[ignore = "slow"]
fn a_failed_heal_command_is_retried_before_the_drill_exits() {
    let cluster = Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &[ADMIN]].concat());
    let dir = TempDir::new().unwrap();
    let heals = dir.path().join("heals");
    let output = drill(&[
        &format!("--endpoint={}", cluster.web_address("g1")),
        "--may-go-unnoticed",
        "--fault-command=true",
        &format!("--heal-command=echo x >> {0}; test $(wc -l < {0}) = 2", heals.display()),
    ]);
    assert_eq!(output.status.code(), Some(1), "{}", all_output(&output));
    assert!(all_output(&output).contains("the heal command failed"), "{}", all_output(&output));
    assert_eq!(std::fs::read_to_string(heals).unwrap(), "x\nx\n");
}

#[test]
#[ignore = "slow"]
fn a_command_that_fails_after_the_first_round_is_reported() {
    let cluster = Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &[ADMIN]].concat());
    cluster.push("g1", "job/mine", "mine 1\n");
    let before = cluster.scrape("g1");
    let dir = TempDir::new().unwrap();
    let (file, healed) = (dir.path().join("a.json"), dir.path().join("healed"));
    let fault = format!(
        "test $QUORUMGATE_DRILL_ROUND = 1 || {{ echo no luck >&2; exit 3; }}; \
         {} ctl leader transfer --endpoint {}",
        quorumgate_command().get_program().display(),
        cluster.web_address("g1")
    );
    let output = drill(&[
        &endpoints(&cluster),
        "--rounds=3",
        &format!("--fault-command={fault}"),
        &format!("--heal-command=echo $QUORUMGATE_DRILL_ROUND >> {}", healed.display()),
        &format!("--json={}", file.display()),
    ]);
    assert_eq!(output.status.code(), Some(1), "{}", all_output(&output));
    let report = json(&file);
    let reasons = report["verdict"]["reasons"].as_array().unwrap();
    let [reason] = reasons.as_slice() else { panic!("{reasons:?}") };
    let reason = reason.as_str().unwrap();
    assert!(reason.starts_with("round 2: the fault command failed: "), "{reason}");
    assert!(reason.ends_with("no luck"), "{reason}");
    assert_eq!(report["rounds"].as_array().unwrap().len(), 2, "no round follows the failed one");
    assert_eq!((&report["missing"], &report["identical"]["digests"]), (&0.into(), &"yes".into()));
    assert_eq!(std::fs::read_to_string(healed).unwrap(), "1\n2\n", "both rounds are healed");
    assert_eq!(cluster.scrape("g3"), before, "a drill leaves nothing behind");
}

#[test]
#[ignore = "slow"]
fn a_drill_that_is_interrupted_leaves_nothing() {
    let dir = TempDir::new().unwrap();
    let path = format!("--storage.path={}", dir.path().display());
    let drill = RunningDrill::new(&["--local=3", &path]);
    eventually(WAIT_TIMEOUT, "replicas", || (!is_empty(dir.path())).then_some(()));
    drill.interrupt();
    assert_eq!(drill.wait().status.code(), Some(2));
    assert!(is_empty(dir.path()), "the data directories were left behind");

    let cluster = Cluster::start_all(THREE, RELAXED_TIMEOUTS);
    let one = format!("--endpoint={}", cluster.web_address("g1"));
    let drill = RunningDrill::new(&["--fault=manual", &one]);
    drill.wait_for_log("kill, pause or isolate a replica now");
    assert!(cluster.scrape("g2").contains("quorumgate_drill"));
    drill.interrupt();
    drill.wait_for_log("quorumgate: error: interrupted");
    assert_eq!(drill.wait().status.code(), Some(2));
    assert!(!cluster.scrape("g2").contains("quorumgate_drill"), "groups are left");
}

#[test]
#[ignore = "slow"]
fn a_drill_that_is_interrupted_undoes_its_fault() {
    let (cluster, dir) = (Cluster::start_all(THREE, RELAXED_TIMEOUTS), TempDir::new().unwrap());
    let (started, done) = (dir.path().join("begun"), dir.path().join("done"));
    let one = format!("--endpoint={}", cluster.web_address("g1"));
    let (touch, echo) = (format!("touch {}", started.display()), format!(">> {}", done.display()));
    let fault = format!("--fault-command={touch}; sleep 2; echo fault {echo}");
    let heal = format!("--heal-command=echo healed $QUORUMGATE_DRILL_ROUND {echo}");
    let drill = RunningDrill::new(&[&fault, &heal, &one]);
    eventually(WAIT_TIMEOUT, "the fault", || started.exists().then_some(()));
    drill.interrupt();
    assert_eq!(drill.wait().status.code(), Some(2));
    assert_eq!(std::fs::read_to_string(done).unwrap(), "fault\nhealed 1\n");
}

#[test]
#[ignore = "slow"]
fn a_heal_command_survives_ctrl_c_and_is_awaited_with_a_timeout() {
    let (cluster, dir) = (Cluster::start_all(THREE, RELAXED_TIMEOUTS), TempDir::new().unwrap());
    let (started, healed) = (dir.path().join("begun"), dir.path().join("healed"));
    let one = format!("--endpoint={}", cluster.web_address("g1"));
    let interrupted = |rest: &str| {
        let heal = format!("--heal-command=touch {}; {rest}", started.display());
        let fault = ["--fault-command=true", "--may-go-unnoticed", "--duration=1s", "--wait=5s"];
        let drill = RunningDrill::new(&[&fault[..], &[&*heal, &*one]].concat());
        eventually(WAIT_TIMEOUT, "the heal command", || started.exists().then_some(()));
        std::fs::remove_file(&started).unwrap();
        drill.ctrl_c();
        drill
    };
    let drill = interrupted(&format!("sleep 2; touch {}", healed.display()));
    assert_eq!(drill.wait().status.code(), Some(2));
    assert!(healed.exists(), "Ctrl-C killed the heal command");

    let drill = interrupted(&format!("while test -e {}; do sleep 0.1; done", healed.display()));
    drill.wait_for_log("interrupted; a command is still running after 5s");
    assert_eq!(drill.wait().status.code(), Some(2));
}

#[test]
#[ignore = "slow"]
fn a_drill_that_is_interrupted_reports_its_finished_rounds() {
    let cluster = Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &[ADMIN]].concat());
    let one = format!("--endpoint={}", cluster.web_address("g1"));
    let mut nohup = Command::new("nohup");
    nohup.arg(quorumgate_command().get_program());
    let drill =
        RunningDrill::from_command(nohup, &["--rounds=100", "--duration=1s", "--json=-", &one]);
    drill.wait_for_log("round 2 of 100");
    // Under nohup, the drill ignores SIGHUP.
    assert!(signal("HUP", &[drill.child.id()]));
    drill.wait_for_log("round 3 of 100");
    drill.interrupt();
    let end = drill.wait();
    assert_eq!(end.status.code(), Some(1));
    let report: Value = serde_json::from_slice(&end.stdout).unwrap();
    assert!(report["rounds"].as_array().unwrap().len() >= 2);
    let reasons = report["verdict"]["reasons"].as_array().unwrap();
    assert_eq!(reasons.last().unwrap(), "after round 2: interrupted", "{reasons:?}");
    assert!(!cluster.scrape("g2").contains("quorumgate_drill"), "groups are left");
}

#[test]
#[ignore = "slow"]
fn a_manual_fault_is_requested_and_detected() {
    let mut cluster = Cluster::start_all(THREE, &[RELAXED_TIMEOUTS, &[ADMIN]].concat());
    let leader = cluster.leader();
    let flags = ["--fault=manual".to_owned(), endpoints(&cluster)];
    let flags = flags.each_ref().map(String::as_str);
    let drill = RunningDrill::new(&[&flags[..], &["--json=-"]].concat());
    drill.wait_for_log("kill, pause or isolate a replica now");
    cluster.kill(leader);
    drill.wait_for_log("fault noticed");
    cluster.start(leader);
    let output = drill.wait();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&report["missing"], &report["scrapes"]["stale"]), (&0.into(), &0.into()));
    let unreachable = report["rounds"][0]["endpoints_away"].as_array().unwrap();
    let killed = THREE.iter().position(|name| *name == leader).unwrap();
    assert!(unreachable.contains(&killed.into()), "{unreachable:?} {killed}");
    assert!(fault_was_signalled(&report["rounds"][0], &killed.into()), "{}", report["rounds"]);
}

#[test]
#[ignore = "slow"]
fn setup_errors_are_one_line_and_exit_code_2() {
    let why = setup_error(&drill(&["--local=4"]));
    assert!(
        why.contains("possible values: 3, 5, 7") && why.contains("try quorumgate drill --help")
    );
    let why = setup_error(&drill(&["--endpoint=127.0.0.1:1", "--wait=1s"]));
    assert!(why.contains("the cluster is not healthy") && why.contains("refused"), "{why}");
    let dir = TempDir::new().unwrap();
    let why = setup_error(&local(dir.path(), &["--replica-flag=--nope"]));
    assert!(why.contains("gate-0 exited") && why.contains("--nope"), "{why}");
    let elsewhere = Server::start(&["--web.telemetry-path=/elsewhere"]);
    let why = setup_error(&drill(&[&format!("--endpoint={}", elsewhere.addr())]));
    assert!(why.contains("only one voter"), "{why}");
    assert!(!why.contains("may be left"), "{why}");
}

#[test]
#[ignore = "slow"]
fn a_drill_transfers_leadership_without_the_admin_api() {
    let cluster = Cluster::start_all(THREE, &["--cluster.election-timeout=1s"]);
    let one = format!("--endpoint={}", cluster.web_address("g2"));
    let drilled = drill(&[&one]);
    assert!(drilled.status.success(), "{}", all_output(&drilled));
    assert!(!cluster.scrape("g1").contains("quorumgate_drill"), "it leaves nothing behind");
}
