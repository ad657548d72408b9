//! `--web.config.file`, compared with the Pushgateway where possible, and `--auth.config.file`.

mod certificates;
mod challenges;
mod clients;
mod cors;
mod jwt;
mod limits;
mod losses;
mod passwords;
mod permissions;
mod procedures;
mod reload;
mod revocation;
mod scope;
mod secret_file;
mod startup;
mod teams;
mod tls;

use crate::harness::process::Server;
use crate::harness::web_config::{WebConfigDir, basic};
use crate::support::wait_for_text;

const RELOADED: &str = "reloaded the configuration";

/// The status of a probe over plain HTTP.
fn login(server: &Server, user: &str, password: &str) -> u16 {
    server.send_with("GET", "/-/healthy", &[("Authorization", &basic(user, password))]).status
}

/// Runs `action`, then waits until quorumgate logs `part`.
fn expect_log_after(gate: &Server, part: &str, action: impl FnOnce()) {
    let before = gate.stderr().len();
    action();
    wait_for_text(part, || gate.stderr().split_off(before));
}

/// The status of a probe over TLS with the client certificate `name` (none if empty).
fn probe(site: &WebConfigDir, server: &Server, name: &str, args: &str) -> u16 {
    let cert_args = if name.is_empty() { String::new() } else { client_cert_args(name) };
    site.curl(server, &format!("{cert_args} {args}"), "/-/healthy").0
}

fn client_cert_args(name: &str) -> String {
    format!("--cert {name}.crt --key {name}.key")
}
