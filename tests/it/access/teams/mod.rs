//! Rules with `labels`, claims and `restrict_read`, which keep teams apart.

mod changes;
mod claims;
mod files;
mod reads;

use serde_json::{Value, json};

use crate::harness::eventually;
use crate::harness::http::{self, Response};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::web_config::WebConfigDir;
use crate::support::jwt::{Signer, jwks};

const ISSUERS: &str =
    "issuers: [{name: cluster, issuer: test-issuer, audience: quorumgate, jwks_file: keys.json}]\n";
const PRINCIPALS: &str = "principals:
- {name: operator, jwt: {issuer: cluster, claims: {/sub: operator}}}
- {name: pods, jwt: {issuer: cluster, claims: {/sub: 'pod:*'}}}
";
const RULES: &str = "rules:
- {principals: [operator], verbs: [push, delete, read, admin], jobs: ['*']}
- principals: [pods]
  verbs: [push, delete, read]
  jobs: ['*']
  labels: {team: '${/kubernetes.io/namespace}'}
  restrict_read: true
";

fn auth_file(more_principals: &str, more_rules: &str) -> String {
    [ISSUERS, PRINCIPALS, more_principals, RULES, more_rules].concat()
}

struct Gateway {
    server: Server,
    site: WebConfigDir,
    key: Signer,
}

impl Gateway {
    fn start(auth: &str, flags: &[&str]) -> Gateway {
        let (site, key) = (WebConfigDir::new(""), Signer::new("k"));
        site.write("keys.json", &jwks(&[&key]));
        site.write("auth.yml", auth);
        let common = [
            &*site.flag("auth"),
            "--web.enable-admin-api",
            "--otlp.enable",
            "--otlp.group-by=team",
        ];
        let server = Server::start(&[&common, flags].concat());
        let gate = Gateway { server, site, key };
        eventually(WAIT_TIMEOUT, "the first scrape", || {
            (gate.operator().send("GET", "/metrics", "").status == 200).then_some(())
        });
        gate
    }

    fn client(&self, claims: &Value) -> Client<'_> {
        Client { server: &self.server, bearer: format!("Bearer {}", self.key.token(claims)) }
    }

    fn operator(&self) -> Client<'_> {
        self.client(&json!({"sub": "operator"}))
    }

    fn pod(&self, namespace: &str) -> Client<'_> {
        self.client(&json!({"sub": "pod:1", "kubernetes.io": {"namespace": namespace}}))
    }
}

struct Client<'a> {
    server: &'a Server,
    bearer: String,
}

impl Client<'_> {
    fn send_with(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Response {
        let headers = [&[("Authorization", &*self.bearer)], headers].concat();
        let request = http::request(method, path, &headers, body.as_bytes());
        http::exchange(self.server.addr(), &request).unwrap()
    }

    fn send(&self, method: &str, path: &str, body: &str) -> Response {
        self.send_with(method, path, &[], body)
    }

    fn get(&self, path: &str) -> String {
        self.send("GET", path, "").ok_text()
    }

    /// The status of a push to `/metrics/job/GROUP`.
    fn push(&self, group: &str) -> u16 {
        self.send("PUT", &format!("/metrics/job/{group}"), "m 1\n").status
    }

    /// Exports these gauges for the job `app` of each team. The points claim to be of the team `b`.
    fn export(&self, teams: &[&str], gauges: &[&str]) -> Response {
        let text = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
        let point = json!({"asDouble": 1, "timeUnixNano": "1", "attributes": [text("team", "b")]});
        let gauge = |name| json!({"name": name, "gauge": {"dataPoints": [point]}});
        let resources = teams.iter().map(|team| {
            json!({
                "resource": {"attributes": [text("service.name", "app"), text("team", team)]},
                "scopeMetrics": [{"metrics": gauges.iter().map(gauge).collect::<Vec<_>>()}],
            })
        });
        let body = json!({"resourceMetrics": resources.collect::<Vec<_>>()}).to_string();
        self.send_with("POST", "/v1/metrics", &[("Content-Type", "application/json")], &body)
    }
}
