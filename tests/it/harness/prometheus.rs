//! A real Prometheus server.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::process::{LoggedProcess, free_port};
use super::{dependency, eventually, http};

/// How long Prometheus may take to start, scrape and return a query result.
const QUERY_TIMEOUT: Duration = Duration::from_mins(1);

/// A Prometheus server that scrapes one address at a fixed interval.
pub(crate) struct Prometheus {
    _process: LoggedProcess,
    addr: SocketAddr,
    _dir: tempfile::TempDir,
}

impl Prometheus {
    pub(crate) fn start(gateway: SocketAddr, seconds: u32, flags: &[&str]) -> Option<Prometheus> {
        Prometheus::start_with(gateway, "", seconds, flags)
    }

    /// Like `start`, with more `keys` in the scrape config, each followed by a comma.
    pub(crate) fn start_with(
        gateway: SocketAddr,
        keys: &str,
        seconds: u32,
        flags: &[&str],
    ) -> Option<Prometheus> {
        let program = dependency("prometheus/usr/bin/prometheus")?;
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("prometheus.yml");
        let text = format!(
            "global: {{scrape_interval: {seconds}s, scrape_timeout: {seconds}s}}\nscrape_configs:\n\
             - {{job_name: gateway, honor_labels: true, {keys} static_configs: [{{targets: ['{gateway}']}}]}}\n",
        );
        std::fs::write(&config, text).unwrap();
        let addr = free_port();
        let mut command = Command::new(program);
        command
            .arg(format!("--config.file={}", config.display()))
            .arg(format!("--storage.tsdb.path={}", dir.path().join("tsdb").display()))
            .arg(format!("--web.listen-address={addr}"))
            .args(flags)
            .current_dir(dir.path());
        Some(Prometheus { _process: LoggedProcess::start(command), addr, _dir: dir })
    }

    /// Waits until a query has a result, and returns its label sets and values.
    pub(crate) fn query(&self, promql: &str) -> Vec<(Value, String)> {
        let text = |value: &Value| value[1].as_str().unwrap().to_owned();
        let found = self.result(promql);
        found.iter().map(|s| (s["metric"].clone(), text(&s["value"]))).collect()
    }

    /// The samples, as (Unix seconds, value), of the single series that a range selector matches.
    pub(crate) fn samples(&self, promql: &str) -> Vec<(f64, String)> {
        let found = self.result(promql);
        assert_eq!(found.len(), 1, "{promql}: {found:?}");
        let samples = found[0]["values"].as_array().unwrap().iter();
        samples.map(|s| (s[0].as_f64().unwrap(), s[1].as_str().unwrap().to_owned())).collect()
    }

    fn result(&self, promql: &str) -> Vec<Value> {
        let query: String = promql.bytes().map(|b| format!("%{b:02x}")).collect();
        let request = http::request("GET", &format!("/api/v1/query?query={query}"), &[], b"");
        eventually(QUERY_TIMEOUT, promql, || {
            let response = http::exchange(self.addr, &request).ok()?;
            let response: Value = serde_json::from_slice(&response.body).ok()?;
            let found = response["data"]["result"].as_array()?;
            (!found.is_empty()).then(|| found.clone())
        })
    }

    pub(crate) fn value(&self, promql: &str) -> String {
        let found = self.query(promql);
        assert_eq!(found.len(), 1, "{promql}: {found:?}");
        found[0].1.clone()
    }
}
