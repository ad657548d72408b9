//! What people copy from the page into a shell or into Prometheus.

use super::shown::{job_first, label};
use crate::exposition::name::is_legacy_label_name;
use crate::group::{GroupingKey, PUSH_FAILURE_TIME, PUSH_TIME};
use crate::http::options::Options;

/// The gateway's address with a slash at the end, fit to stand between single quotes.
pub(super) fn base(options: &Options, host: Option<&str>) -> String {
    let asked = || {
        format!(
            "{}://{}{}",
            options.scheme(),
            host.unwrap_or("localhost:9091"),
            options.route_prefix
        )
    };
    let url = options.external_url.clone().unwrap_or_else(asked);
    format!("{}/", url.trim_end_matches('/').replace('\'', "%27"))
}

/// The path of a group as people write it, or encoded where a shell or a URL would change it.
pub(super) fn path(key: &GroupingKey, utf8_names: bool) -> String {
    let is_plain = |(name, value): (&str, &str)| {
        is_legacy_label_name(name)
            && !name.starts_with("U__")
            && value.starts_with(|c: char| c != '.')
            && value.chars().all(|c| c.is_ascii_alphanumeric() || "_-.:".contains(c))
    };
    if !key.labels().all(is_plain) {
        return key.push_path(utf8_names);
    }
    let parts: Vec<&str> = job_first(key).flat_map(<[&str; 2]>::from).collect();
    format!("metrics/{}", parts.join("/"))
}

/// Queries about a group, each with what it is for.
pub(super) fn queries(key: &GroupingKey) -> Vec<(&'static str, String)> {
    let labels: Vec<_> = job_first(key).map(|(name, value)| label(name, value)).collect();
    let group = format!("{{{}}}", labels.join(", "));
    vec![
        ("Series with these labels", group.clone()),
        ("Seconds since the last push", format!("time() - {PUSH_TIME}{group}")),
        ("Whether the last push failed", format!("{PUSH_FAILURE_TIME}{group} > {PUSH_TIME}")),
    ]
}
