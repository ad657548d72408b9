//! `--web.config.file`, wherever possible beside the original, and `--auth.config.file`.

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

/// Does something, and waits for quorumgate to say this after it.
fn heard(gate: &Server, part: &str, deed: impl FnOnce()) {
    let before = gate.stderr().len();
    deed();
    eventually(PATIENCE, part, || gate.stderr()[before..].contains(part).then_some(()));
}

/// The status of a probe over TLS with a client's certificate, or without for no name.
fn probe(site: &Site, server: &Server, name: &str, args: &str) -> u16 {
    let shown = if name.is_empty() { String::new() } else { certificate(name) };
    site.curl(server, &format!("{shown} {args}"), "/-/healthy").0
}

fn certificate(name: &str) -> String {
    format!("--cert {name}.crt --key {name}.key")
}
