//! The curl commands and `PromQL` queries that users copy from the web UI.

use super::display::{job_first, label};
use crate::exposition::name::is_legacy_label_name;
use crate::group::{GroupingKey, PUSH_FAILURE_TIME, PUSH_TIME};

/// The push path of a group: readable if possible, base64 if a shell or URL would alter it.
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

/// `PromQL` queries about a group, each with its title.
pub(super) fn queries(key: &GroupingKey) -> Vec<(&'static str, String)> {
    let labels: Vec<_> = job_first(key).map(|(name, value)| label(name, value)).collect();
    let group = format!("{{{}}}", labels.join(", "));
    vec![
        ("Series with these labels", group.clone()),
        ("Seconds since the last push", format!("time() - {PUSH_TIME}{group}")),
        ("Whether the last push failed", format!("{PUSH_FAILURE_TIME}{group} > {PUSH_TIME}")),
    ]
}
