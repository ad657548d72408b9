//! JSON Web Tokens: their verification, and the sources of their keys.

mod fetching;
mod files;
mod issuer;
mod recipes;
mod tokens;

use std::path::Path;

use crate::harness::eventually;
use crate::harness::http::Response;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::web_config::WebConfigDir;
use crate::support::jwt::{Signer, jwks};

const FROM_FILE: &str = "issuer: test-issuer, jwks_file: keys.json";

/// Allows everything to the tokens of an issuer with these settings.
fn auth_file(issuer: &str) -> String {
    format!(
        "issuers:\n- {{name: ci, audience: quorumgate, {issuer}}}\n\
         principals:\n- {{name: all, jwt: {{issuer: ci, claims: {{/sub: tester}}}}}}\n\
         rules:\n- {{principals: [all], verbs: [push, delete, read, admin], jobs: ['*']}}\n"
    )
}

fn site_with(keys: &[&Signer]) -> WebConfigDir {
    let site = WebConfigDir::new("");
    site.write("keys.json", &jwks(keys));
    site
}

/// The data directory and the audit log are in `site`.
fn start(site: &WebConfigDir, auth: &str) -> Server {
    site.write("auth.yml", auth);
    let auth = site.flag("auth");
    let flags = [
        &*auth,
        "--web.enable-admin-api",
        "--web.enable-lifecycle",
        "--otlp.enable",
        "--audit.log=audit",
    ];
    Server::start_in(Path::new(&site.path("")), &flags)
}

fn send(gate: &Server, token: &str, method: &str, path: &str) -> Response {
    gate.send_with(method, path, &[("Authorization", &format!("Bearer {token}"))])
}

fn push(gate: &Server, token: &str) -> u16 {
    send(gate, token, "PUT", "/metrics/job/a").status
}

fn until_push_gets(status: u16, gate: &Server, token: &str) {
    let what = format!("status {status}");
    eventually(WAIT_TIMEOUT, &what, || (push(gate, token) == status).then_some(()));
}
