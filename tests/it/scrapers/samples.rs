//! The samples that Prometheus has stored, in a form that can be compared.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::harness::prometheus::Prometheus;

/// A metric name and its labels.
type Series = (String, BTreeMap<String, String>);
/// The value of each series: a string, or the object of a native histogram.
pub(super) type Samples = BTreeMap<Series, Value>;

/// The samples from the targets with this `via` label, without those that describe a scrape or a push.
pub(super) fn by_job(prometheus: &Prometheus, via: &str) -> BTreeMap<String, Samples> {
    let selector = format!(r#"{{via="{via}",__name__!~"up|scrape_.*|push_.*time_seconds"}}"#);
    let mut jobs: BTreeMap<String, Samples> = BTreeMap::new();
    for mut found in prometheus.result(&format!("{selector}[1h]")) {
        let mut labels: BTreeMap<String, String> =
            serde_json::from_value(found["metric"].take()).unwrap();
        let [name, job, ..] = ["__name__", "job", "instance", "via"].map(|it| labels.remove(it));
        // Prometheus 2 keeps a bound as the text spells it.
        for (_, bound) in
            labels.iter_mut().filter(|(name, _)| ["le", "quantile"].contains(&name.as_str()))
        {
            *bound = bound.parse::<f64>().unwrap().to_string();
        }
        let value = found.get("histograms").unwrap_or_else(|| &found["values"])[0][1].clone();
        jobs.entry(job.unwrap()).or_default().insert((name.unwrap(), labels), value);
    }
    jobs
}

/// Text shows a native histogram as its count, its sum and its classic buckets.
pub(super) fn in_text(samples: &Samples) -> Samples {
    let mut text = samples.clone();
    text.retain(|_, value| !value.is_object());
    for ((name, labels), native) in samples.iter().filter(|(_, value)| value.is_object()) {
        let mut infinity = labels.clone();
        infinity.insert("le".to_owned(), f64::INFINITY.to_string());
        text.insert((format!("{name}_count"), labels.clone()), native["count"].clone());
        text.insert((format!("{name}_sum"), labels.clone()), native["sum"].clone());
        text.entry((format!("{name}_bucket"), infinity)).or_insert_with(|| native["count"].clone());
    }
    text
}

/// By default, Prometheus ignores the classic series of a native histogram.
pub(super) fn without_classic_duplicates(samples: &Samples) -> Samples {
    let mut kept = samples.clone();
    kept.retain(|(name, labels), _| {
        let mut labels = labels.clone();
        labels.remove("le");
        !samples.get(&(stem(name).to_owned(), labels)).is_some_and(Value::is_object)
            || stem(name) == name
    });
    kept
}

fn stem(name: &str) -> &str {
    ["_count", "_sum", "_bucket"].iter().find_map(|it| name.strip_suffix(it)).unwrap_or(name)
}

/// The differences in metrics that the push's `response` does not name.
pub(super) fn unexplained(expected: &Samples, found: &Samples, response: &str) -> Vec<String> {
    let all: BTreeSet<&Series> = expected.keys().chain(found.keys()).collect();
    let describe = |series: &Series| {
        let (expected, found) = (expected.get(series), found.get(series));
        let is_named = response.contains(&format!("\"{}\"", stem(&series.0)));
        (expected != found && !is_named)
            .then(|| format!("{series:?} is {found:?}, not {expected:?}"))
    };
    all.into_iter().filter_map(describe).collect()
}
