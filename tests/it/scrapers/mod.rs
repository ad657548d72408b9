//! Compares what Prometheus 2.53 and 3 keep of a body when they scrape its producer, with what they keep
//! when they scrape the gateway after the body was pushed. Every difference needs a warning that names
//! the metric, and no push may make them reject a scrape.

mod producers;
mod random;
mod samples;
mod subsets;
mod targets;

use serde_json::json;

use self::samples::{Samples, by_job};
use self::targets::Targets;
use crate::harness::process::Server;
use crate::harness::prometheus::Prometheus;
use crate::harness::{dependency, http};

const TEXT: &str = "text/plain; version=0.0.4";
const PROTOBUF: &str =
    "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";

/// Each version, its key for keeping classic buckets beside native ones, and its text protocols.
const VERSIONS: [(&str, &str, &[&str]); 2] = [
    ("prometheus-2.53", "scrape_classic_histograms", &["PrometheusText0.0.4"]),
    (
        "prometheus-3",
        "always_scrape_classic_histograms",
        &["PrometheusText1.0.0", "PrometheusText0.0.4"],
    ),
];

/// Turns the samples of a producer into those that one kind of scrape of the gateway should have.
type Expected = fn(&Samples) -> Samples;

/// The kinds of scrape: name, whether to keep classic buckets beside native ones, and what to expect.
const SCRAPES: [(&str, bool, Expected); 3] = [
    ("text", false, samples::in_text),
    ("native", false, samples::without_classic_duplicates),
    ("both", true, Samples::clone),
];

/// One push, to a job of its own.
struct Push {
    job: String,
    media: &'static str,
    body: Vec<u8>,
    /// The same samples in a form that Prometheus reads correctly. If `None`, nothing is compared.
    served: Option<Vec<u8>>,
}

impl Push {
    fn send(&self, gateway: &Server) -> http::Response {
        let (path, headers) =
            (format!("/metrics/job/{}", self.job), [("Content-Type", self.media)]);
        http::exchange(gateway.addr(), &http::request("PUT", &path, &headers, &self.body)).unwrap()
    }
}

/// Compares the samples of pushes that `gateway` has accepted, each given with its response's text.
fn compare(gateway: &Server, pushes: &[(Push, String)]) {
    let served: Vec<_> = pushes.iter().filter(|(push, _)| push.served.is_some()).collect();
    let bodies = served.iter().map(|(push, _)| (push.media, push.served.clone().unwrap()));
    let producers = Targets::serve(bodies.collect());
    let direct = served.iter().enumerate().map(|(at, (push, _))| {
        let labels =
            json!({"__metrics_path__": format!("/{at}"), "job": push.job, "via": "direct"});
        json!({"targets": [producers.addr().to_string()], "labels": labels})
    });
    let direct: Vec<_> = direct.collect();
    let start = |(version, classic_key, text): (&'static str, &str, &[&str])| {
        let program = dependency(&format!("{version}/usr/bin/prometheus"))?;
        let mut jobs =
            vec![json!({"job_name": "direct", classic_key: true, "static_configs": direct})];
        jobs.extend(SCRAPES.map(|(name, classic, _)| {
            let protocols = if name == "text" { text } else { &["PrometheusProto"] };
            let target = json!({"targets": [gateway.addr().to_string()], "labels": {"via": name}});
            json!({
                "job_name": name, "honor_labels": true, "scrape_protocols": protocols,
                classic_key: classic, "static_configs": [target],
            })
        }));
        let config = json!({"global": {"scrape_interval": "3s"}, "scrape_configs": jobs});
        let flags = ["--enable-feature=native-histograms,exemplar-storage"];
        Some((version, Prometheus::run(&program, &config.to_string(), &flags)))
    };
    let mut failures = Vec::new();
    for (version, prometheus) in VERSIONS.map(start).into_iter().flatten() {
        prometheus.until_scraped(served.len() + SCRAPES.len());
        let direct = by_job(&prometheus, "direct");
        for (scrape, _, expected) in SCRAPES {
            let found = by_job(&prometheus, scrape);
            for (Push { job, .. }, response) in &served {
                let found = found.get(job).cloned().unwrap_or_default();
                let differences = samples::unexplained(&expected(&direct[job]), &found, response);
                failures.extend(
                    differences.iter().map(|it| format!("{version}, {scrape}, {job}: {it}")),
                );
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
