//! Warnings about requests that are handled as the Pushgateway would, but probably not as intended.

use crate::exposition::flat::Family;
use crate::exposition::text::render::kind_word;
use crate::group::{BatchFormat, GroupingKey, MixedTypes, PushRules, View, shorten};
use crate::http::routing::url;
use crate::telemetry;

/// The error for a push or delete whose grouping key has an empty or dot path segment.
pub(crate) fn unclean_grouping_key(raw_path: &str) -> String {
    let needs_base64 = |value: &[u8]| matches!(value, b"" | b"." | b"..") || value.contains(&b'/');
    format!(
        "the grouping key has //, /./ or /../\ncause: a value that is empty, is . or .., or has \
         slashes must be sent in base64: {}",
        base64_hint(raw_path, needs_base64)
    )
}

/// The warning for a push or delete whose path contains `%2F`, if it does.
pub(crate) fn escaped_slashes(raw_path: &str) -> Option<String> {
    // Fast path: most paths have no escapes.
    if !raw_path.contains('%') || !raw_path.to_ascii_lowercase().contains("%2f") {
        return None;
    }
    let label = base64_hint(raw_path, |value| value.contains(&b'/'));
    Some(format!(
        "an escaped slash (%2F) in the path separates labels like a plain slash; send a value that \
                 has slashes in base64: {label}"
    ))
}

/// Longer names are left out of warnings, because every warning is logged.
const NAME_BYTES_MAX: usize = 64;

/// Suggests `LABEL@base64/...` for the first label whose value needs base64.
fn base64_hint(raw_path: &str, needs_base64: impl Fn(&[u8]) -> bool) -> String {
    let mut parts = raw_path.split('/').skip_while(|part| *part != "metrics").skip(1);
    let mut name = "LABEL";
    while let (Some(label), Some(value)) = (parts.next(), parts.next()) {
        if needs_base64(&url::decode_path(value).unwrap_or_default()) {
            name = if (1..=NAME_BYTES_MAX).contains(&label.len()) { label } else { name };
            break;
        }
    }
    format!("{}@base64/...", name.trim_end_matches("@base64"))
}

/// Adds the cause to the rejection of a type that contradicts another group than `own`.
pub(crate) fn explain_types(
    reason: String,
    view: &View,
    mixed_types: &MixedTypes,
    own: Option<&GroupingKey>,
    may_read: impl Fn(&GroupingKey) -> bool,
) -> String {
    /// How many groups are searched for one that the client may read.
    const GROUPS_MAX: usize = 10_000;
    let format = BatchFormat::continuing(view.newest_format());
    let cause = reason.lines().find_map(|line| {
        let (pushed, name, stored) = type_conflict(line)?;
        // Then the group contradicts itself.
        if mixed_types.allow(format, pushed) || mixed_types.allow(format, name) {
            return None;
        }
        let others = view.groups_with(name).take(GROUPS_MAX).filter(|(key, _)| Some(*key) != own);
        let mut others =
            others.filter(|(_, kind)| stored.is_none_or(|it| it == kind.as_str_name())).peekable();
        let kind = kind_word(others.peek()?.1);
        let group = match others.find(|(key, _)| may_read(key)) {
            Some((key, _)) => format!("the group {key:?}"),
            None => "another group".to_owned(),
        };
        let group = shorten(&group, 4 * NAME_BYTES_MAX);
        let is_counter =
            stored == Some("UNTYPED") && name.ends_with("_total") && line.contains("counter:{");
        let why =
            if is_counter { " (it has no TYPE line, or needs --push.openmetrics)" } else { "" };
        Some(format!(
            "\ncause: {group} stores {name} as {kind}{why}; allow that with \
             --push.mixed-types, or delete all groups that have the metric, then push again"
        ))
    });
    reason + cause.as_deref().unwrap_or_default()
}

/// Reads the Pushgateway's text for a type conflict: the pushed name, the stored one, and for equal names
/// the stored type.
fn type_conflict(line: &str) -> Option<(&str, &str, Option<&str>)> {
    let pushed = line.split('"').nth(1)?;
    match line.rsplit_once("} is not a ") {
        Some((_, kind)) => Some((pushed, pushed, Some(kind))),
        None => Some((pushed, line.split_once("\" collides with")?.1.split('"').nth(1)?, None)),
    }
}

/// The warning for a push that hides a self-metric from scrapes, if it does.
pub(crate) fn self_metric_collision(families: &[Family<'_>]) -> Option<String> {
    let rules = PushRules { labels_max: usize::MAX, own: telemetry::own_families() };
    let name = families.iter().find(|it| rules.collision(it.name, it.kind()).is_some())?.name;
    Some(format!(
        "{name} collides with a self-metric, which is left out of scrapes while the pushed metric \
                 is stored (--web.self-metrics=inline); /-/metrics still has it"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_label_that_needs_base64() {
        for (path, label) in [
            ("/metrics/job/a/path//var/tmp", "path@base64/..."),
            ("/x/metrics/job/a/b/c/path//var/tmp", "path@base64/..."),
            ("/metrics/job//path/tmp", "job@base64/..."),
            ("/metrics/job/a/path/%2Fvar%2Ftmp", "path@base64/..."),
            ("/metrics/job/a/path/..", "path@base64/..."),
            ("/metrics/job/a/path@base64//x", "path@base64/..."),
            ("/metrics/job/a//c", "LABEL@base64/..."),
            ("//metrics/job/a", "LABEL@base64/..."),
            ("//", "LABEL@base64/..."),
            (format!("/metrics/job/a/{}//x", "x".repeat(65)).as_str(), "LABEL@base64/..."),
        ] {
            let warning = unclean_grouping_key(path);
            assert!(warning.ends_with(&format!(": {label}")), "{path}: {warning}");
        }
        for (path, label) in [
            ("/metrics/job/a/path/a%2Fb%2fc", Some("path@base64/...")),
            ("/metrics/job/a%2fb/c", Some("job@base64/...")),
            ("/metrics/job/a/%2Fx/y", Some("LABEL@base64/...")),
            ("/metrics/job/a/path/a%252Fb", None),
            ("/metrics/job/a/path/b", None),
        ] {
            let warning = escaped_slashes(path);
            assert_eq!(warning.is_some(), label.is_some(), "{path}");
            assert!(warning.is_none_or(|warning| warning.ends_with(label.unwrap())), "{path}");
        }
    }
}
