//! Deterministic tests: artifact files, parsing, and the classification of responses.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use super::simulate::{Script, Style, simulate};
use super::{Failed, health_signals};
use crate::checkers::Evidence;
use crate::client::perform;
use crate::history::{Action, Cell, History, MIXED, Outcome};
use crate::ledger;
use crate::workload::Kind;

#[expect(clippy::needless_pass_by_value, reason = "made for `map_err`")]
fn text(err: std::io::Error) -> Failed {
    err.to_string()
}

/// An operation's outcome and, for a scrape, the value and series count of each cell.
type Performed = (Outcome, Option<Vec<(u64, u32)>>);

fn ensure_eq<T: PartialEq + std::fmt::Debug>(found: &T, wanted: &T) -> Result<(), Failed> {
    if found == wanted { Ok(()) } else { Err(format!("{found:?} is not {wanted:?}")) }
}

/// A history and its evidence round-trip through their files.
pub(super) fn files() -> Result<(), Failed> {
    let style = Style::Mix;
    let script = Script {
        style,
        seed: 1,
        clients: 4,
        ops_per_client: 20,
        groups: 2,
        unknown: 10,
        repeated: 10,
        relayed: 10,
    };
    let (history, evidence) =
        health_signals::never_ready_again(&simulate(&script)).ok_or("no health samples")?;
    let dir = tempfile::tempdir().map_err(text)?;
    let (ops, rest) = (dir.path().join("history"), dir.path().join("evidence"));
    history.write(&ops).map_err(text)?;
    evidence.write(&rest).map_err(text)?;
    ensure_eq(&History::read(&ops).map_err(text)?, &history)?;
    ensure_eq(&Evidence::read(&rest).map_err(text)?, &evidence)
}

/// Every workload is found by its number and by its name.
pub(super) fn kinds() -> Result<(), Failed> {
    for (number, kind) in (1..).zip(Kind::all()) {
        ensure_eq(&Kind::from_name(&format!("w{number}")), &Some(kind))?;
        ensure_eq(&Kind::from_name(kind.name()), &Some(kind))?;
    }
    ensure_eq(&Kind::from_name("W0"), &None)
}

/// Performs an action against a mock server that sends a fixed response.
fn perform_on_mock(action: &Action, response: &str) -> Result<Performed, Failed> {
    let listener = TcpListener::bind("127.0.0.1:0").map_err(text)?;
    let address = listener.local_addr().map_err(text)?;
    let response = response.to_owned();
    let server = std::thread::spawn(move || -> std::io::Result<()> {
        let (mut stream, _) = listener.accept()?;
        let mut request = [0; 4096];
        let _read = stream.read(&mut request)?;
        stream.write_all(response.as_bytes())
    });
    let result = perform(address, action, Some("key"), "job-1", Duration::from_millis(500));
    server.join().map_err(|_| "the server panicked".to_owned())?.map_err(text)?;
    let cells = result.1.map(|scraped| {
        let cells = scraped.groups.values().flat_map(|shown| shown.cells.values());
        cells.map(|cell| (cell.value, cell.series)).collect()
    });
    Ok((result.0, cells))
}

const STAMPED: &str =
    "X-Quorumgate-Index: 7\r\nX-Quorumgate-Term: 2\r\nX-Quorumgate-Replica: a\r\n";

fn response(status: u16, headers: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} Text\r\n{headers}Content-Length: {length}\r\n\r\n{body}")
}

/// Responses are classified by `X-Quorumgate-Error`, or without it by their status.
pub(super) fn outcomes() -> Result<(), Failed> {
    let cell = Cell { value: 1, series: 1 };
    let put = Action::Put { group: Arc::from("g"), cells: [(Arc::from("a"), cell)].into() };
    let failing = Action::Inconsistent { group: Arc::from("g") };
    let late = "not committed within the deadline; it is unknown whether it will take effect";
    let error = |value: &str| format!("X-Quorumgate-Error: {value}\r\n");
    let applied = error("audit_failed; applied=yes");
    let inconsistent = error("inconsistent_metrics; applied=no");
    let cases = [
        (&put, response(503, &error("shutting_down; applied=no"), "any text"), "rejected"),
        (&put, response(503, &error("new_code; new=1; applied=no"), ""), "rejected"),
        (&put, response(503, &error("timeout; applied=unknown"), "no quorum: "), "unknown"),
        (&put, response(503, &error("no_quorum"), "no quorum: "), "unknown"),
        (&put, response(503, &applied, ""), "unknown"),
        (&put, response(503, &(applied + STAMPED), ""), "ok"),
        (&failing, response(400, &inconsistent, ""), "rejected"),
        (&failing, response(400, &(inconsistent + STAMPED), ""), "ok"),
        (&put, response(200, STAMPED, ""), "ok"),
        (&put, response(200, "", ""), "unknown"),
        (&put, response(400, "", "bad"), "rejected"),
        (&put, response(503, "", "no quorum: no leader\n"), "unknown"),
        (&put, response(503, "", late), "unknown"),
        (&put, response(503, "", "this replica is shutting down"), "unknown"),
        (&put, response(500, "", ""), "unknown"),
        (&put, response(507, "", "disk nearly full"), "unknown"),
        (&put, "HTTP/1.1 200 OK\r\nContent-Le".to_owned(), "unknown"),
        (&put, String::new(), "unknown"),
        (&failing, response(400, STAMPED, "inconsistent"), "ok"),
        (&failing, response(400, "", "bad"), "rejected"),
        (&failing, response(200, STAMPED, ""), "unknown"),
    ];
    for (action, response, wanted) in cases {
        let found = match perform_on_mock(action, &response)?.0 {
            Outcome::Ok(_) => "ok",
            Outcome::Rejected(_) => "rejected",
            Outcome::Unknown(_) => "unknown",
        };
        ensure_eq(&(found, &response), &(wanted, &response))?;
    }
    let closed_port = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
    let refused = perform(closed_port, &put, None, "job-1", Duration::from_millis(500)).0;
    ensure_eq(&matches!(refused, Outcome::Rejected(_)), &true)
}

/// An unknown bug name is an error, since running no scenario would look like a success.
pub(super) fn bugs() -> Result<(), Failed> {
    let unknown = |names: &[&str]| {
        ledger::find_unknown(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
    };
    ensure_eq(&unknown(&[]), &None)?;
    ensure_eq(&unknown(&["local-read", "no-dedupe"]), &None)?;
    let why = unknown(&["local-read", "local-reads"]).unwrap_or_default();
    ensure_eq(&why.starts_with("unknown bug local-reads; choose from local-read, "), &true)
}

/// Scrapes are filtered by job, and a family whose series disagree is marked `MIXED`.
pub(super) fn scrapes() -> Result<(), Failed> {
    let body = "# TYPE a untyped\n\
                a{group=\"g1\",instance=\"\",job=\"job-1\"} 9.007199254740991e+15\n\
                a{group=\"g1\",instance=\"\",job=\"job-2\"} 5\n\
                a{group=\"g2\",instance=\"\",job=\"job-1\",n=\"0\"} 4\n\
                a{group=\"g2\",instance=\"\",job=\"job-1\",n=\"1\"} 4\n\
                a{group=\"g3\",instance=\"\",job=\"job-1\",n=\"0\"} 4\n\
                a{group=\"g3\",instance=\"\",job=\"job-1\",n=\"1\"} 5\n\
                push_time_seconds{group=\"g1\",instance=\"\",job=\"job-1\"} 1.7e+09\n";
    let (outcome, cells) = perform_on_mock(&Action::Scrape, &response(200, STAMPED, body))?;
    ensure_eq(&matches!(outcome, Outcome::Ok(_)), &true)?;
    ensure_eq(&cells, &Some(vec![((1 << 53) - 1, 1), (4, 2), (MIXED, 2)]))
}
