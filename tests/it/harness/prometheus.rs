//! A real Prometheus server.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::process::{LoggedProcess, free_port};
use super::{dependency, eventually, http};

/// How long Prometheus may take to start, scrape and return a query result.
const QUERY_TIMEOUT: Duration = Duration::from_mins(1);

/// A Prometheus server in a temporary directory.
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
        let text = format!(
            "global: {{scrape_interval: {seconds}s, scrape_timeout: {seconds}s}}\nscrape_configs:\n\
             - {{job_name: gateway, honor_labels: true, {keys} static_configs: [{{targets: ['{gateway}']}}]}}\n",
        );
        Some(Prometheus::run(&program, &text, flags))
    }

    /// Starts this binary with this configuration.
    pub(crate) fn run(program: &Path, text: &str, flags: &[&str]) -> Prometheus {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("prometheus.yml");
        std::fs::write(&config, text).unwrap();
        let addr = free_port();
        let mut command = Command::new(program);
        command
            .arg(format!("--config.file={}", config.display()))
            .arg(format!("--storage.tsdb.path={}", dir.path().join("tsdb").display()))
            .arg(format!("--web.listen-address={addr}"))
            .args(flags)
            .current_dir(dir.path());
        Prometheus { _process: LoggedProcess::start(command), addr, _dir: dir }
    }

    /// Waits until `count` targets have been scraped. Panics if Prometheus rejects a scrape.
    pub(crate) fn until_scraped(&self, count: usize) {
        eventually(QUERY_TIMEOUT, "a scrape of every target", || {
            for target in self.data("/api/v1/targets")?["activeTargets"].as_array()? {
                let error = target["lastError"].as_str()?;
                let is_slow = error.contains("deadline exceeded") || error.contains("timeout");
                assert!(error.is_empty() || is_slow, "{}: {error}", target["labels"]);
            }
            (self.result("max_over_time(up[1h])").iter().filter(|up| up["value"][1] == "1").count()
                == count)
                .then_some(())
        });
    }

    fn data(&self, target: &str) -> Option<Value> {
        let response = http::exchange(self.addr, &http::request("GET", target, &[], b"")).ok()?;
        Some(serde_json::from_slice::<Value>(&response.body).ok()?["data"].take())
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

    /// Waits until a query has a result, and returns it as in the API's response.
    pub(crate) fn result(&self, promql: &str) -> Vec<Value> {
        let query: String = promql.bytes().map(|b| format!("%{b:02x}")).collect();
        eventually(QUERY_TIMEOUT, promql, || {
            let data = self.data(&format!("/api/v1/query?query={query}"))?;
            let found = data["result"].as_array()?;
            (!found.is_empty()).then(|| found.clone())
        })
    }

    pub(crate) fn value(&self, promql: &str) -> String {
        let found = self.query(promql);
        assert_eq!(found.len(), 1, "{promql}: {found:?}");
        found[0].1.clone()
    }
}
