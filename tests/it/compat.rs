//! Compatibility with the Pushgateway: the cases of `tests/data/compat/` are sent to both.
//!
//! They are also sent round-robin to a cluster of three, which must respond identically.
//!
//! The cases record every response of Pushgateway 1.11.2. The installed Pushgateway must still
//! return it (differences of other versions are only reported). quorumgate must return the same
//! response, unless the case records another and cites the entry of `docs/compatibility.md`.
//!
//! `COMPAT_RECORD=1` writes the Pushgateway's missing responses into the files.
//! `COMPAT_RECORD=gate` writes quorumgate's differing responses, in cases that give a reason.
//! `COMPAT_ONLY=text` runs only the cases whose name contains the text.

use std::cell::Cell;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::harness::cases::{self, Case, Section, Step};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::http;
use crate::harness::normalize::{CLOSED, Normalizer};
use crate::harness::process::{Pushgateway, Server};
use crate::harness::{eventually, print_uncaptured};
use crate::support::root;

/// How long the Pushgateway may take to apply a queued change.
const SETTLE: Duration = Duration::from_secs(10);

fn cases_dir() -> PathBuf {
    root().join("tests/data/compat")
}

macro_rules! areas {
    ($($area:ident),* $(,)?) => {
        $(#[test] fn $area() { area(stringify!($area)); })*
        const AREAS: &[&str] = &[$(stringify!($area)),*];
    };
}

areas!(
    api,
    admin_off,
    encoding,
    lifecycle,
    negotiation,
    parse,
    path,
    prefix,
    protobuf,
    push,
    routes,
    scrape,
    unchecked,
    utf8
);

#[test]
fn every_file_of_cases_is_run() {
    let mut files: Vec<String> = std::fs::read_dir(cases_dir())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter_map(|name| name.strip_suffix(".txt").map(str::to_owned))
        .collect();
    files.sort();
    let mut areas: Vec<&str> = AREAS.to_vec();
    areas.sort_unstable();
    assert_eq!(files, areas);
}

#[test]
fn every_difference_is_documented() {
    let documented = std::fs::read_to_string(root().join("docs/compatibility.md")).unwrap();
    for area in AREAS {
        let text = std::fs::read_to_string(cases_dir().join(format!("{area}.txt"))).unwrap();
        for case in cases::parse(area, &text).iter().flat_map(|s| &s.cases) {
            let changed = case.steps.iter().any(|step| step.quorumgate.is_some());
            assert_eq!(
                changed,
                case.differs.is_some(),
                "{area} [{}]: differs without reason, or a reason without difference",
                case.name
            );
            if let Some(entry) = &case.differs {
                assert!(
                    documented.contains(entry.as_str()),
                    "{area} [{}]: docs/compatibility.md lacks: {entry}",
                    case.name
                );
            }
        }
    }
}

/// A single server or a cluster that receives the requests of a case.
trait Gateway {
    /// The address for the next request.
    fn next(&self) -> SocketAddr;
}

impl Gateway for Server {
    fn next(&self) -> SocketAddr {
        self.addr()
    }
}

/// A cluster of three whose replicas receive requests in turn.
struct RoundRobin {
    cluster: Cluster,
    turn: Cell<usize>,
}

impl RoundRobin {
    fn start(flags: &[&str], prefix: &str) -> RoundRobin {
        let mut cluster = Cluster::new(THREE, flags);
        cluster.set_route_prefix(prefix);
        for name in THREE {
            cluster.start(name);
        }
        cluster.until_ready(THREE);
        RoundRobin { cluster, turn: Cell::new(0) }
    }
}

impl Gateway for RoundRobin {
    fn next(&self) -> SocketAddr {
        self.turn.set(self.turn.get() + 1);
        self.cluster.server(THREE[self.turn.get() % THREE.len()]).addr()
    }
}

/// Clusters that run cases in parallel.
const CLUSTERS: usize = 4;

#[test]
#[ignore = "slow"]
fn a_cluster_responds_like_a_single_process() {
    if std::env::var_os("COMPAT_RECORD").is_some() {
        return;
    }
    // Sections with equal flags share a cluster, which takes longer to start than most cases to run.
    let mut batches: Vec<Batch<'_>> = Vec::new();
    for area in AREAS {
        let text = std::fs::read_to_string(cases_dir().join(format!("{area}.txt"))).unwrap();
        for section in cases::parse(area, &text) {
            let batch = batches.iter_mut().find(|s| s.flags == section.flags && s.has_capacity());
            match batch {
                Some(batch) => batch.sections.push((area, section)),
                None => batches
                    .push(Batch { flags: section.flags.clone(), sections: vec![(area, section)] }),
            }
        }
    }
    // Workers pop from the end, so the largest batch runs first.
    batches.sort_by_key(Batch::cases);
    let left = std::sync::Mutex::new(batches);
    let report = std::sync::Mutex::new(Report::default());
    std::thread::scope(|scope| {
        for _ in 0..CLUSTERS {
            scope.spawn(|| {
                loop {
                    // `while let` would hold the lock for the entire loop body.
                    let next = left.lock().unwrap().pop();
                    let Some(batch) = next else { return };
                    let partial = run_in_cluster(&batch);
                    let mut report = report.lock().unwrap();
                    report.requests += partial.requests;
                    report.failures.extend(partial.failures);
                }
            });
        }
    });
    let report = report.into_inner().unwrap();
    let count = report.failures.len();
    print_uncaptured(&format!("{} requests to three replicas in turn", report.requests));
    assert!(report.requests > 0, "no case matches COMPAT_ONLY");
    assert!(count == 0, "{count} differences\n\n{}", report.failures.join("\n"));
}

/// The sections that run on one cluster.
struct Batch<'a> {
    flags: Vec<String>,
    sections: Vec<(&'a str, Section)>,
}

impl Batch<'_> {
    fn cases(&self) -> usize {
        self.sections.iter().map(|(_, section)| section.cases.len()).sum()
    }

    fn has_capacity(&self) -> bool {
        self.cases() < 150
    }
}

fn run_in_cluster(Batch { flags, sections }: &Batch<'_>) -> Report {
    let only = std::env::var("COMPAT_ONLY").unwrap_or_default();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let (mut report, mut gate) = (Report::default(), None);
    for (area, section) in sections {
        for case in section.cases.iter().filter(|case| case.name.contains(&only)) {
            let start = || Some(RoundRobin::start(&flags, &section.prefix));
            gate = fresh(gate.take(), can_wipe(&flags), &section.prefix, start);
            let context = format!("{area}.txt [{}], in a cluster", case.name);
            run_quorumgate(&context, case, gate.as_ref().unwrap(), Record::Nothing, &mut report);
            report.requests += case.steps.len();
        }
    }
    report
}

/// Whether a server with these flags can be wiped rather than restarted between cases.
fn can_wipe(flags: &[&str]) -> bool {
    flags.contains(&"--web.enable-admin-api")
}

/// Which responses are written into the case files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Record {
    Nothing,
    /// The Pushgateway's, where none is recorded yet.
    Pushgateway,
    /// quorumgate's, where they differ and the case gives a reason.
    Quorumgate,
}

/// The results of running cases.
#[derive(Default)]
struct Report {
    requests: usize,
    failures: Vec<String>,
    /// Differences of a Pushgateway other than the recorded version.
    other_version: Vec<String>,
    /// Line numbers in the case file, and the text to insert at each.
    recorded: Vec<(usize, String)>,
}

fn area(name: &str) {
    let path = cases_dir().join(format!("{name}.txt"));
    let text = std::fs::read_to_string(&path).unwrap();
    let record = match std::env::var("COMPAT_RECORD").as_deref() {
        Ok("gate") => Record::Quorumgate,
        Ok(_) => Record::Pushgateway,
        Err(_) => Record::Nothing,
    };
    let mut report = Report::default();
    for section in cases::parse(name, &text) {
        run_section(name, &section, record, &mut report);
    }
    if record != Record::Nothing {
        write_recorded(&path, &text, &report.recorded);
    }
    if !report.other_version.is_empty() {
        let version = Pushgateway::find().map(|o| o.version().to_owned()).unwrap_or_default();
        print_uncaptured(&format!(
            "{name}: {} of {} responses of Pushgateway {version} differ from those of {}",
            report.other_version.len(),
            report.requests,
            Pushgateway::REFERENCE_VERSION
        ));
    }
    let count = report.failures.len();
    assert!(
        count == 0,
        "{name}: {count} differences in {} requests\n\n{}",
        report.requests,
        report.failures.join("\n")
    );
}

fn write_recorded(path: &std::path::Path, text: &str, recorded: &[(usize, String)]) {
    let mut lines: Vec<&str> = text.lines().collect();
    for (at, response) in recorded.iter().rev() {
        lines.insert(*at, response.trim_end_matches('\n'));
    }
    std::fs::write(path, lines.join("\n") + "\n").unwrap();
}

fn run_section(area: &str, section: &Section, record: Record, report: &mut Report) {
    let only = std::env::var("COMPAT_ONLY").unwrap_or_default();
    let flags: Vec<&str> = section.flags.iter().map(String::as_str).collect();
    let reference = Pushgateway::reference().is_some();
    assert!(
        reference || record != Record::Pushgateway,
        "only responses of {} are recorded",
        Pushgateway::REFERENCE_VERSION
    );
    let mut pushgateway = None;
    let mut gate = None;
    for case in section.cases.iter().filter(|case| case.name.contains(&only)) {
        let context = format!("{area}.txt [{}]", case.name);
        let wipe = can_wipe(&flags);
        if std::env::var_os("COMPAT_GATE_ONLY").is_none() && record != Record::Quorumgate {
            pushgateway = fresh(pushgateway.take(), wipe, &section.prefix, || {
                Server::start_pushgateway(&flags)
            });
        }
        if std::env::var_os("COMPAT_ORIGINAL_ONLY").is_none() && record != Record::Pushgateway {
            gate = fresh(gate.take(), wipe, &section.prefix, || Some(Server::start(&flags)));
        }
        if let Some(server) = &pushgateway {
            run_pushgateway(&context, case, server, record, reference, report);
        }
        if let Some(server) = &gate {
            run_quorumgate(&context, case, server, record, report);
        }
        report.requests += case.steps.len();
    }
}

/// An empty server: the previous one after a wipe, or a new one.
fn fresh<G: Gateway>(
    server: Option<G>,
    wipe: bool,
    prefix: &str,
    start: impl FnOnce() -> Option<G>,
) -> Option<G> {
    let Some(server) = server.filter(|_| wipe) else { return start() };
    let wiped = http::send(server.next(), "PUT", &format!("{prefix}/api/v1/admin/wipe"), b"");
    assert_eq!(wiped.status, 202);
    eventually(SETTLE, "the wipe", || {
        let groups = http::send(server.next(), "GET", &format!("{prefix}/api/v1/metrics"), b"");
        groups.text().contains("\"data\":[]").then_some(())
    });
    Some(server)
}

fn run_pushgateway(
    context: &str,
    case: &Case,
    server: &Server,
    record: Record,
    reference: bool,
    report: &mut Report,
) {
    let mut normalizer = Normalizer::default();
    let mut queued = false;
    for step in case.steps.iter().filter(|step| !step.request.skip_pushgateway) {
        let bytes = step.request.bytes();
        let before = normalizer.clone();
        let mut send = || {
            normalizer.clone_from(&before);
            normalizer.normalize(&http::exchange(server.addr(), &bytes))
        };
        let mut response = send();
        if response == CLOSED && reference && !matches(&step.pushgateway, CLOSED) {
            // The Pushgateway is not under test, so retry after a broken connection.
            print_uncaptured(&format!(
                "{context} line {}: the Pushgateway broke the connection",
                step.line
            ));
            response = send();
        }
        if step.pushgateway.is_empty() && record == Record::Pushgateway {
            if queued && step.request.method == "GET" {
                std::thread::sleep(SETTLE / 100);
                response = send();
            }
            report.recorded.push((step.response_line, format!("<<< {response}")));
        } else if step.request.method == "GET" && queued && !matches(&step.pushgateway, &response) {
            // The Pushgateway returns 202 before it applies the change.
            let deadline = Instant::now() + SETTLE;
            while !matches(&step.pushgateway, &response) && Instant::now() < deadline {
                response = send();
            }
        }
        queued |= response.starts_with("202");
        if !matches(&step.pushgateway, &response) && record == Record::Nothing {
            let difference =
                describe(context, "the Pushgateway", step, &step.pushgateway, &response);
            if reference {
                report.failures.push(difference);
            } else {
                report.other_version.push(difference);
            }
        }
    }
}

fn run_quorumgate(
    context: &str,
    case: &Case,
    server: &impl Gateway,
    record: Record,
    report: &mut Report,
) {
    let mut normalizer = Normalizer::default();
    for step in &case.steps {
        let response = normalizer.normalize(&http::exchange(server.next(), &step.request.bytes()));
        let expected = match &step.quorumgate {
            Some(response) => std::slice::from_ref(response),
            None => &step.pushgateway[..],
        };
        if matches(expected, &response) {
            continue;
        }
        if record == Record::Quorumgate && case.differs.is_some() && step.quorumgate.is_none() {
            report.recorded.push((step.response_line, format!("<<< quorumgate {response}")));
        } else if record == Record::Nothing {
            report.failures.push(describe(context, "quorumgate", step, expected, &response));
        }
    }
}

/// Whether a response equals one of `expected`. A trailing `...` matches any suffix.
fn matches(expected: &[String], response: &str) -> bool {
    expected.iter().any(|expected| match expected.strip_suffix("...\n") {
        Some(start) => response.starts_with(start),
        None => expected == response,
    })
}

fn describe(
    context: &str,
    server_name: &str,
    step: &Step,
    expected: &[String],
    response: &str,
) -> String {
    let target = String::from_utf8_lossy(&step.request.target).into_owned();
    let target: String = target.chars().take(120).collect();
    let mut out = format!("{context} line {}: {} {target}\n", step.line, step.request.method);
    if expected.is_empty() {
        out.push_str("  nothing recorded: run with COMPAT_RECORD=1\n");
    }
    for expected in expected {
        write!(out, "  expected:\n{}", indent(expected)).unwrap();
    }
    write!(out, "  {server_name} returned:\n{}", indent(response)).unwrap();
    out
}

fn indent(text: &str) -> String {
    text.lines().fold(String::new(), |out, line| out + "    " + line + "\n")
}
