//! `--web.config.file`, compared with the Pushgateway where possible, and `--auth.config.file`.

mod bounds;
mod clients;
mod passwords;
mod permissions;
mod reload;
mod start;
mod tls;

use crate::harness::eventually;
use crate::harness::process::{PATIENCE, Server};
use crate::harness::site::{Site, basic};

const RELOADED: &str = "reloaded the configuration";

/// The status of a probe over plain HTTP.
fn login(server: &Server, user: &str, password: &str) -> u16 {
    server.send_with("GET", "/-/healthy", &[("Authorization", &basic(user, password))]).status
}

/// Runs `action`, then waits until quorumgate logs `part`.
fn heard(gate: &Server, part: &str, action: impl FnOnce()) {
    let before = gate.stderr().len();
    action();
    eventually(PATIENCE, part, || gate.stderr()[before..].contains(part).then_some(()));
}

/// The status of a probe over TLS with the client certificate `name` (none if empty).
fn probe(site: &Site, server: &Server, name: &str, args: &str) -> u16 {
    let cert_args = if name.is_empty() { String::new() } else { certificate(name) };
    site.curl(server, &format!("{cert_args} {args}"), "/-/healthy").0
}

fn certificate(name: &str) -> String {
    format!("--cert {name}.crt --key {name}.key")
}
