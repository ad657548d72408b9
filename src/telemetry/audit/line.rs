//! The contents of an audit line; `docs/security/audit.md` is its manual.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::limits::{AUDIT_EXPORT_BYTES_MAX, AUDIT_PAIRS_BYTES_MAX, AUDIT_TEXT_BYTES_MAX};
use crate::os::escape;
use crate::telemetry::trace::Context;
use crate::time::clock::{Clock, timestamp};

pub(super) const JOB: &str = "job";
/// The quotes and the separator of a JSON string.
const PUNCTUATION_BYTES: usize = 3;

/// The labels of a grouping key, as names and values.
pub(crate) trait Labels<'a>: Iterator<Item = (&'a str, &'a str)> + Clone {}

impl<'a, T: Iterator<Item = (&'a str, &'a str)> + Clone> Labels<'a> for T {}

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
    /// Shared by retries. A group change without one never reached Raft.
    pub(super) id: Option<String>,
    principal: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    address: Option<String>,
    pub(crate) verb: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    method: Option<String>,
    group: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    details: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    jobs: Vec<String>,
    /// For OTLP, data points.
    pub(crate) series: Option<usize>,
    /// The size of the decoded body, or the announced length of an unparsed one.
    pub(crate) bytes: Option<u64>,
    pub(crate) result: AuditOutcome,
    /// Whether the request changed nothing, because one with its id had been applied.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) repeat: bool,
    pub(crate) status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    pub(crate) index: Option<u64>,
    trace_id: Option<String>,
    /// Whether any value was truncated or omitted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) cut: bool,
    /// Bytes used so far by `group` and `details`.
    #[serde(skip)]
    pairs_bytes: usize,
}

impl Line {
    pub(crate) fn new(verb: &'static str, address: String, trace: &Context) -> Line {
        let trace_id = trace.ids().map(|(trace, _)| trace);
        Line { verb, address: Some(address), trace_id, ..Line::default() }
    }

    /// A line about something that has happened without a client of this replica.
    pub(super) fn done(verb: &'static str) -> Line {
        Line { verb, result: AuditOutcome::Done, ..Line::default() }
    }

    pub(crate) fn set_id(&mut self, id: [u8; 16]) {
        self.id = Some(format!("{:032x}", u128::from_be_bytes(id)));
    }

    pub(crate) fn set_principal(&mut self, name: &str) {
        self.principal = Some(self.truncate(name));
    }

    pub(crate) fn set_subject(&mut self, subject: Option<&str>) {
        self.subject = subject.map(|subject| self.truncate(subject));
    }

    pub(crate) fn set_method(&mut self, method: &str) {
        self.method = Some(self.truncate(method));
    }

    /// Sets the grouping key.
    pub(crate) fn set_group<'a>(&mut self, labels: impl Labels<'a>) {
        // The job comes first, so that truncation of a long label list cannot drop it.
        let others = labels.clone().filter(|(name, _)| *name != JOB);
        let labels = labels.filter(|(name, _)| *name == JOB).chain(others);
        self.group =
            Some(labels.map_while(|(name, value)| self.bounded_pair(name, value)).collect());
    }

    /// Lists the groups of a request that names several, or past a limit only their jobs. A single group
    /// is also set as for a push.
    pub(crate) fn set_groups<'a>(
        &mut self,
        groups: impl ExactSizeIterator<Item = impl Labels<'a>>,
    ) {
        let is_single = groups.len() == 1;
        let mut bytes = 0;
        let mut jobs = BTreeSet::new();
        for mut labels in groups {
            if is_single {
                self.set_group(labels.clone());
            }
            if bytes < AUDIT_EXPORT_BYTES_MAX {
                bytes += self.list_group(labels);
                continue;
            }
            self.cut = true;
            let job = labels.find(|(name, _)| *name == JOB).map_or("", |(_, job)| job);
            if bytes < 2 * AUDIT_EXPORT_BYTES_MAX && jobs.insert(job) {
                bytes += self.list_job(job);
            }
        }
    }

    /// Lists a group, truncated like that of a request. Returns about how many bytes it adds.
    pub(super) fn list_group<'a>(&mut self, labels: impl Labels<'a>) -> usize {
        let mut single = Line::default();
        single.set_group(labels);
        let group = single.group.expect("the group was just set");
        let bytes = single.pairs_bytes + PUNCTUATION_BYTES * (2 * group.len() + 1);
        self.cut |= single.cut;
        self.groups.push(group);
        bytes
    }

    /// Lists the job of groups that are not listed. Returns about how many bytes it adds.
    pub(super) fn list_job(&mut self, job: &str) -> usize {
        let job = self.truncate(job);
        let bytes = job.len() + PUNCTUATION_BYTES;
        self.jobs.push(job);
        bytes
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
        text.split_at(text.floor_char_boundary(AUDIT_TEXT_BYTES_MAX)).0.to_owned()
    }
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
    let json = serde_json::to_string(&stamped).expect("a line has only strings and integers");
    [escape::line(&json).as_bytes(), b"\n"].concat()
}
