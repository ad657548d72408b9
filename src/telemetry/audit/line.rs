//! The contents of an audit line; `docs/security/audit.md` describes each field.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::limits::{AUDIT_PAIRS_BYTES_MAX, AUDIT_TEXT_BYTES_MAX};
use crate::telemetry::trace::Context;
use crate::time::clock::{Clock, timestamp};

/// The outcome of an audited request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AuditOutcome {
    Done,
    /// Rejected by authentication or authorization.
    Denied,
    /// Rejected for any other reason.
    Refused,
    /// The request may have taken effect, or may still do so.
    #[default]
    Unknown,
}

/// An audit line, filled in as the request proceeds. Setters truncate client-controlled strings.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Line {
    pub(crate) id: Option<String>,
    principal: Option<String>,
    address: Option<String>,
    pub(crate) verb: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    method: Option<String>,
    group: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    details: BTreeMap<String, Vec<String>>,
    pub(crate) series: Option<usize>,
    pub(crate) bytes: Option<u64>,
    pub(crate) result: AuditOutcome,
    pub(crate) status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    pub(crate) index: Option<u64>,
    trace_id: Option<String>,
    /// Whether any value was truncated or omitted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    cut: bool,
    /// Bytes used so far by `group` and `details`.
    #[serde(skip)]
    pairs_bytes: usize,
}

impl Line {
    pub(crate) fn new(verb: &'static str, address: String, trace: &Context) -> Line {
        let trace_id = trace.ids().map(|(trace, _)| trace);
        Line { verb, address: Some(address), trace_id, ..Line::default() }
    }

    pub(crate) fn set_principal(&mut self, name: &str) {
        self.principal = Some(self.truncate(name));
    }

    pub(crate) fn set_method(&mut self, method: &str) {
        self.method = Some(self.truncate(method));
    }

    /// Adds a label of the grouping key.
    pub(crate) fn add_label(&mut self, name: &str, value: &str) {
        if let Some((name, value)) = self.bounded_pair(name, value) {
            self.group.get_or_insert_default().insert(name, value);
        }
    }

    /// Adds an entry to `details`. A name may have several values.
    pub(crate) fn add_detail(&mut self, name: &str, value: &str) {
        if let Some((name, value)) = self.bounded_pair(name, value) {
            self.details.entry(name).or_default().push(value);
        }
    }

    /// Records an unsuccessful outcome and its reason.
    pub(crate) fn fail(&mut self, result: AuditOutcome, reason: &str) {
        (self.result, self.reason) = (result, Some(self.truncate(reason)));
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.reason.is_some()
    }

    /// Truncates a name and value, or returns `None` if the line's budget for pairs is used up.
    fn bounded_pair(&mut self, name: &str, value: &str) -> Option<(String, String)> {
        if self.pairs_bytes >= AUDIT_PAIRS_BYTES_MAX {
            self.cut = true;
            return None;
        }
        let (name, value) = (self.truncate(name), self.truncate(value));
        self.pairs_bytes += name.len() + value.len();
        Some((name, value))
    }

    fn truncate(&mut self, text: &str) -> String {
        self.cut |= text.len() > AUDIT_TEXT_BYTES_MAX;
        text.get(..text.floor_char_boundary(AUDIT_TEXT_BYTES_MAX)).unwrap_or_default().to_owned()
    }
}

/// The line that replaces dropped lines and reports their number.
#[derive(Serialize)]
pub(super) struct Gap {
    pub(super) lost: u64,
}

/// Serializes `fields` as one JSON line, preceded by the current time and the replica's name.
pub(super) fn render(replica: &str, fields: impl Serialize) -> Vec<u8> {
    #[derive(Serialize)]
    struct Stamped<'a, T> {
        time: String,
        replica: &'a str,
        #[serde(flatten)]
        fields: T,
    }
    let now = timestamp(Clock::System.now());
    // Fixed width, so that `sort` can merge the logs of all replicas.
    let stamped = Stamped { time: format!("{now:.6}"), replica, fields };
    // Serializing strings and integers cannot fail.
    let mut line = serde_json::to_vec(&stamped).unwrap_or_default();
    line.push(b'\n');
    line
}
