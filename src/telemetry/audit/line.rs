//! What a line says; `docs/security/audit.md` explains each field.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::limits::{AUDIT_PAIRS_BYTES_MAX, AUDIT_TEXT_BYTES_MAX};
use crate::telemetry::trace::Context;
use crate::time::clock::Clock;

/// What became of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Ending {
    Done,
    /// For who asked.
    Denied,
    /// For any other reason.
    Refused,
    /// It may have taken effect, or still do so.
    #[default]
    Unknown,
}

/// What is known of a request so far. Texts that a client chooses are set by methods, which bound them.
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
    pub(crate) result: Ending,
    pub(crate) status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    pub(crate) index: Option<u64>,
    trace_id: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    cut: bool,
    /// What group and details take so far.
    #[serde(skip)]
    pairs_bytes: usize,
}

impl Line {
    pub(crate) fn new(verb: &'static str, address: String, trace: &Context) -> Line {
        let trace_id = trace.ids().map(|(trace, _)| trace);
        Line { verb, address: Some(address), trace_id, ..Line::default() }
    }

    pub(crate) fn principal(&mut self, name: &str) {
        self.principal = Some(self.bounded(name));
    }

    pub(crate) fn method(&mut self, method: &str) {
        self.method = Some(self.bounded(method));
    }

    /// A label of the grouping key.
    pub(crate) fn label(&mut self, name: &str, value: &str) {
        if let Some((name, value)) = self.pair(name, value) {
            self.group.get_or_insert_default().insert(name, value);
        }
    }

    /// What else it is about; a name may come several times.
    pub(crate) fn detail(&mut self, name: &str, value: &str) {
        if let Some((name, value)) = self.pair(name, value) {
            self.details.entry(name).or_default().push(value);
        }
    }

    pub(crate) fn fail(&mut self, result: Ending, reason: &str) {
        (self.result, self.reason) = (result, Some(self.bounded(reason)));
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.reason.is_some()
    }

    fn pair(&mut self, name: &str, value: &str) -> Option<(String, String)> {
        if self.pairs_bytes >= AUDIT_PAIRS_BYTES_MAX {
            self.cut = true;
            return None;
        }
        let (name, value) = (self.bounded(name), self.bounded(value));
        self.pairs_bytes += name.len() + value.len();
        Some((name, value))
    }

    fn bounded(&mut self, text: &str) -> String {
        self.cut |= text.len() > AUDIT_TEXT_BYTES_MAX;
        text.get(..text.floor_char_boundary(AUDIT_TEXT_BYTES_MAX)).unwrap_or_default().to_owned()
    }
}

/// Stands where lines are missing.
#[derive(Serialize)]
pub(super) struct Gap {
    pub(super) lost: u64,
}

/// A whole line, with the time of this moment.
pub(super) fn render(replica: &str, fields: impl Serialize) -> Vec<u8> {
    #[derive(Serialize)]
    struct Stamped<'a, T> {
        time: String,
        replica: &'a str,
        #[serde(flatten)]
        fields: T,
    }
    let now = jiff::Timestamp::from_nanosecond(Clock::System.now().0.into()).unwrap_or_default();
    // Always as many digits, so that `sort` merges the logs of all replicas.
    let stamped = Stamped { time: format!("{now:.6}"), replica, fields };
    // Texts and integers always have a form in JSON.
    let mut line = serde_json::to_vec(&stamped).unwrap_or_default();
    line.push(b'\n');
    line
}
