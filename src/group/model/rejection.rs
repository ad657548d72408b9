//! Builds the error texts of rejected pushes.

use std::borrow::Cow;

use super::BatchFormat;
use crate::exposition::goquote::quote;
use crate::exposition::prototext::dump;
use crate::exposition::wire::MetricRef;
use crate::limits::REFUSAL_REASONS_MAX;
use crate::pb::client::Metric;

/// The most bytes of reasons in one rejection. Reasons quote labels, which may be very long.
const REJECTION_BYTES_MAX: usize = 64 << 10;
/// Appended to a truncated text.
const ELLIPSIS: &str = "...";

/// Collects the reasons for rejecting a push, in a fixed order: by family name, then by metric.
#[derive(Debug, Default)]
pub(crate) struct Reasons {
    found: usize,
    listed: Vec<String>,
    bytes: usize,
}

impl Reasons {
    /// Adds a reason. `text` is called only if the list is not full yet.
    pub(crate) fn add(&mut self, text: impl FnOnce() -> String) {
        self.found += 1;
        if self.listed.len() < REFUSAL_REASONS_MAX && self.bytes < REJECTION_BYTES_MAX {
            let text = text();
            let text = shorten(&text, REJECTION_BYTES_MAX - self.bytes).into_owned();
            self.bytes += text.len();
            self.listed.push(text);
        }
    }

    /// The error text: a single reason unchanged, several as a list, `None` if there are none.
    pub(crate) fn into_text(self) -> Option<String> {
        if self.found <= 1 {
            return self.listed.into_iter().next();
        }
        let mut text = format!("{} error(s) occurred:", self.found);
        for reason in &self.listed {
            text.push_str("\n* ");
            text.push_str(reason);
        }
        Some(text)
    }
}

/// Formats a reason that concerns one metric, as the Pushgateway does.
pub(crate) fn metric_reason(family: &str, metric: &Metric, what: &str) -> String {
    let shown = dump(metric, REJECTION_BYTES_MAX);
    format!("collected metric {} {shown} {what}", quote(family.as_bytes()))
}

/// Like [`metric_reason`], for an encoded metric in a log entry of this format.
pub(crate) fn encoded_metric_reason(
    family: &str,
    metric: MetricRef<'_>,
    what: &str,
    format: BatchFormat,
) -> String {
    let mut metric = metric.decode_truncated(REJECTION_BYTES_MAX).unwrap_or_default();
    if format >= BatchFormat::V2 {
        (metric.summary, metric.histogram) = (None, None);
    }
    metric_reason(family, &metric, what)
}

/// Ends the reason for an OTLP conflict of types.
pub(crate) const OTHER_TYPE: &str = "; with --push.mixed-types, groups may disagree on a type";

/// Removes the other group's job from the reason for an OTLP conflict. Replicas must agree on that
/// reason, so it cannot depend on the client.
pub(crate) fn without_other_job(reason: &str) -> Cow<'_, str> {
    match reason.split_once(" in the job \"") {
        Some((conflict, rest)) => {
            let note = if rest.ends_with(OTHER_TYPE) { OTHER_TYPE } else { "" };
            format!("{conflict} in this gateway; rename it{note}").into()
        }
        None => reason.into(),
    }
}

/// Truncates a text to about `bytes_max` bytes, ending it with `...`.
pub(crate) fn shorten(text: &str, bytes_max: usize) -> Cow<'_, str> {
    if text.len() <= bytes_max {
        return Cow::Borrowed(text);
    }
    let end = text.floor_char_boundary(bytes_max.saturating_sub(ELLIPSIS.len()));
    Cow::Owned([text.split_at(end).0, ELLIPSIS].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(reasons: &[String]) -> Option<String> {
        let mut collected = Reasons::default();
        for reason in reasons {
            collected.add(|| reason.clone());
        }
        collected.into_text()
    }

    #[test]
    fn one_reason_stands_alone_and_several_are_counted() {
        assert_eq!(text(&[]), None);
        assert_eq!(text(&["a".to_owned()]).as_deref(), Some("a"));
        assert_eq!(
            text(&["a".to_owned(), "b".to_owned()]).as_deref(),
            Some("2 error(s) occurred:\n* a\n* b")
        );
    }

    #[test]
    fn a_conflict_without_the_other_job_keeps_its_remedy() {
        let reason = format!("x collides in the job \"secret\"; delete it there{OTHER_TYPE}");
        let shown = without_other_job(&reason);
        assert!(shown.contains("--push.mixed-types") && !shown.contains("secret"), "{shown}");
    }

    #[test]
    fn lists_are_bounded() {
        let many = text(&vec!["x".to_owned(); 1000]).unwrap();
        assert!(many.starts_with("1000 error(s) occurred:\n* x"));
        assert_eq!(many.lines().count(), 1 + REFUSAL_REASONS_MAX);
        let long = text(&vec!["é".repeat(40_000); 3]).unwrap();
        assert!(long.len() < REJECTION_BYTES_MAX + 100, "{}", long.len());
        assert!(long.starts_with("3 error(s)") && long.ends_with(ELLIPSIS));
    }

    #[test]
    fn texts_are_truncated_at_character_boundaries() {
        assert_eq!(shorten("ééé", 6), "ééé");
        assert_eq!(shorten("éééé", 7), "éé...");
        assert_eq!(shorten("éééé", 6), "é...");
        assert_eq!(shorten("abcdef", 2), "...");
    }
}
