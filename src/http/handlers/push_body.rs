//! Turns the body of a push into a change: parse, and run the stateless checks.

use std::ops::ControlFlow;

use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_TYPE;

use super::parse_body::BodyParser;
use crate::exposition::alterations::Alterations;
use crate::exposition::goquote::quote;
use crate::exposition::media::{BodyFormat, body_format};
use crate::exposition::{
    ParseError, ParseOptions, ParseRules, ParsedBody, ReserveMemory, parse_push,
};
use crate::group::{
    AddMode, AddOptions, Change, GroupingKey, PackedBody, PackedFamilies, PushMode, PushRules,
    find_alterations, is_valid_key, other_job, pack_body, packed_addition, prepare_addition,
    prepare_push, shorten,
};
use crate::http::options::Options;
use crate::http::request::cost::{label_bytes, parsed_bytes};
use crate::http::request::path::NotUtf8;
use crate::http::request::warnings;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::spans;
use crate::limits::{ENTRY_BYTES_MAX, Limits};
use crate::pb::client::{MetricFamily, MetricType};
use crate::telemetry::audit::LineHandle;
use crate::telemetry::own_families;
use crate::telemetry::trace::{self, Span};

/// The only self-metric that pushes may not collide with. A pushed family hides any of the others.
pub(super) const RESERVED_FAMILIES: &[(&str, MetricType)] =
    &[("pushgateway_build_info", MetricType::Gauge)];
/// Longer job names are truncated in an error.
const JOB_BYTES_SHOWN: usize = 64;

/// What a push does with its group.
#[derive(Clone, Copy)]
pub(super) enum Action {
    Push(PushMode),
    Import,
    /// Adds or sets single series. With `rejects_other_job`, the key may not overwrite a pushed job.
    Add {
        options: AddOptions,
        rejects_other_job: bool,
    },
}

impl Action {
    /// Checks the parsed families, and returns the change or the failure to record.
    fn change(
        self,
        key: GroupingKey,
        families: Vec<MetricFamily>,
        alterations: &Alterations,
        rules: &PushRules<'_>,
    ) -> Change {
        // The text parser drops such a bucket, so the checks of an addition would not find it.
        if let Some(name) = &alterations.lost_bucket
            && matches!(self, Action::Add { options, .. } if options.mode == AddMode::Add)
        {
            let reason = format!(
                "the histogram {} has a bucket whose le is missing or NaN; remove that bucket",
                quote(name.as_bytes())
            );
            return Change::FailedPush { key, reason, schedule: None };
        }
        match self {
            Action::Push(mode) => prepare_push(key, mode, families, rules).packed(),
            Action::Import => prepare_push(key, PushMode::Replace, families, rules),
            Action::Add { options, rejects_other_job } => {
                let Some(job) = rejects_other_job.then(|| other_job(&key, &families)).flatten()
                else {
                    return prepare_addition(key, families, &options, rules);
                };
                let [pushed, own] =
                    [job, key.job()].map(|job| quote(shorten(job, JOB_BYTES_SHOWN).as_bytes()));
                let reason = format!(
                    "the body has the job {pushed}, but the push is for the job {own} \
                     (--add.default-job); send each job to /add/metrics/job/JOB"
                );
                Change::FailedPush { key, reason, schedule: None }
            }
        }
    }
}

/// Everything needed to turn the body of a push into a change.
pub(super) struct PendingPush {
    /// An error in the body takes precedence over one in the key.
    key: Result<GroupingKey, NotUtf8>,
    action: Action,
    format: BodyFormat,
    rules: ParseRules,
    options: ParseOptions,
    limits: Limits,
    /// Whether scrapes include self-metrics, which pushed families can collide with.
    inline_self_metrics: bool,
    audit: LineHandle,
}

/// What is reported once a push is stored.
#[derive(Default)]
pub(super) struct Notes {
    pub(super) warnings: Vec<String>,
    pub(super) stripped_timestamps: usize,
}

impl BodyParser for PendingPush {
    type Parsed = (Change, Notes);

    fn limits(&self) -> &Limits {
        &self.limits
    }

    fn try_parse(
        self,
        body: Bytes,
        may_be_slow: bool,
        reserve: ReserveMemory<'_>,
    ) -> ApiResult<ControlFlow<Self::Parsed, (Self, Bytes)>> {
        let packed = self.pack(&body, reserve);
        let added = match (&packed, &self.key, self.action) {
            (Some(families), Ok(key), Action::Add { options, .. }) => {
                packed_addition(key, families.clone(), &options)
            }
            _ => None,
        };
        let (change, notes) = match (added, packed, self) {
            (Some(addition), ..) => (addition, Notes::default()),
            (_, Some(families), PendingPush { key: Ok(key), action: Action::Push(mode), .. }) => {
                (Change::PackedPush { key, mode, families, schedule: None }, Notes::default())
            }
            (.., push) if may_be_slow => push.parse(body, reserve)?,
            (.., push) => return Ok(ControlFlow::Continue((push, body))),
        };
        check_entry_size(&change)?;
        Ok(ControlFlow::Break((change, notes)))
    }
}

impl PendingPush {
    pub(super) fn new(
        options: &Options,
        headers: &HeaderMap,
        key: Result<GroupingKey, NotUtf8>,
        action: Action,
    ) -> PendingPush {
        PendingPush {
            key,
            action,
            format: body_format(headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok())),
            rules: ParseRules::new(&options.settings.limits, options.settings.utf8_names),
            options: options.parse_options(),
            limits: options.settings.limits.clone(),
            inline_self_metrics: options.settings.inline_self_metrics,
            audit: LineHandle::current(),
        }
    }

    /// The direct route, which most pushes take: those that get neither an error nor a warning.
    fn pack(&self, body: &[u8], reserve: ReserveMemory<'_>) -> Option<PackedFamilies> {
        let key = self.key.as_ref().ok().filter(|_| !matches!(self.action, Action::Import))?;
        let own = if self.inline_self_metrics { own_families() } else { RESERVED_FAMILIES };
        let rules = PushRules { labels_max: self.rules.labels_max, own };
        let PackedBody { families, series, label_bytes, has_other_job } =
            pack_body(self.format, body, key, &self.rules, &rules, reserve)?;
        if has_other_job && matches!(self.action, Action::Add { rejects_other_job: true, .. }) {
            return None;
        }
        // Applying works through the unpacked form, and an older log format copies it twice.
        let unpacked = families.unpacked_len(key).saturating_mul(2);
        (label_bytes <= self.limits.decoded_body_bytes && reserve(unpacked)).then(|| {
            record_size(&self.audit, key, series, body.len());
            families
        })
    }

    /// The general route. Returns the change, and warnings for the client.
    fn parse(
        self,
        bytes: impl AsRef<[u8]>,
        reserve: ReserveMemory<'_>,
    ) -> ApiResult<(Change, Notes)> {
        let mut alterations = Alterations::default();
        let parsed = parse_push(
            self.format,
            bytes.as_ref(),
            &self.rules,
            self.options,
            reserve,
            &mut alterations,
        );
        let ParsedBody { families, clean, warning } = parsed.map_err(|error| match error {
            ParseError::NoRoom => ApiError::OutOfBodyMemory,
            ParseError::TooLarge(text) => ApiError::TooManySeries(text),
            ParseError::Syntax(text) => ApiError::Parse(text),
        })?;
        let rejected = |error: NotUtf8| ApiError::Rejected(error.reason(first_family(&families)));
        let key = self.key.map_err(rejected)?;
        let series = families.iter().map(|family| family.metric.len()).sum();
        record_size(&self.audit, &key, series, bytes.as_ref().len());
        let (exposed, max) = (label_bytes(&key, &families), self.limits.decoded_body_bytes);
        if exposed > max {
            return Err(ApiError::TooManySeries(format!(
                "a scrape would repeat {exposed} bytes of labels for this push, {max} are allowed \
                 (--limits.decoded-body-bytes); use shorter labels or fewer series"
            )));
        }
        if !reserve(parsed_bytes(&key, &families)) {
            return Err(ApiError::OutOfBodyMemory);
        }
        let mut warnings = Vec::from_iter(warning.map(str::to_owned));
        // An import carries the `push_overdue` that its source has set.
        if !matches!(self.action, Action::Import) {
            find_alterations(&families, &mut alterations);
        }
        warnings.extend(alterations.warnings());
        if self.inline_self_metrics {
            warnings.extend(warnings::self_metric_collision(&families));
        }
        let notes = Notes { warnings, stripped_timestamps: alterations.stripped_timestamps };
        drop(clean);
        drop(bytes);
        let rules = PushRules { labels_max: self.rules.labels_max, own: RESERVED_FAMILIES };
        match self.action.change(key, families, &alterations, &rules) {
            Change::FailedPush { key, reason, .. } if !is_valid_key(&key) => {
                Err(ApiError::Rejected(reason))
            }
            change => Ok((change, notes)),
        }
    }
}

/// Records the group and the size of a push in its span and its audit line.
fn record_size(audit: &LineHandle, key: &GroupingKey, series: usize, bytes: usize) {
    spans::record_group(key);
    Span::current().set_number(trace::key::SERIES, series).set_number(trace::key::BYTES, bytes);
    audit.update(|line| (line.series, line.bytes) = (Some(series), Some(bytes as u64)));
}

/// Rejects a change that is too large to replicate: in the leader's log, it would never commit.
pub(super) fn check_entry_size(change: &Change) -> ApiResult<()> {
    let bytes = change.encoded_len();
    if bytes <= ENTRY_BYTES_MAX {
        return Ok(());
    }
    Err(ApiError::BodyTooLarge(format!(
        "this push would be a Raft log entry of {bytes} bytes; the maximum is {ENTRY_BYTES_MAX}; \
         split it into smaller pushes"
    )))
}

/// The family that an error about the grouping key names. Every push has `push_time_seconds`.
fn first_family(families: &[MetricFamily]) -> &str {
    families.first().map_or("push_time_seconds", |family| family.name())
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;
    use crate::group::PushedFamily;

    /// The zeroed bytes are never read, so the kernel does not have to allocate them.
    #[test]
    fn rejects_a_change_too_large_to_replicate() {
        let push = |bytes: usize| Change::Push {
            key: GroupingKey::new([("job".to_owned(), "j".to_owned())]),
            mode: PushMode::Merge,
            schedule: None,
            families: vec![PushedFamily {
                name: "a".to_owned(),
                help: String::new(),
                kind: MetricType::Gauge,
                metrics: Bytes::from(vec![0; bytes]),
            }],
        };
        assert_eq!(check_entry_size(&push(ENTRY_BYTES_MAX - 1000)), Ok(()));
        let rejected = check_entry_size(&push(ENTRY_BYTES_MAX)).unwrap_err();
        assert_eq!(rejected.status(), StatusCode::PAYLOAD_TOO_LARGE);
    }
}
