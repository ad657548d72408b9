//! Turns the body of an OTLP export into resources, and checks the permissions for their groups.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::auth::{Caller, Verb};
use crate::exposition::{ParseRules, ReserveMemory};
use crate::group::BatchFormat;
use crate::http::handlers::parse_body::BodyParser;
use crate::http::handlers::push_body::{RESERVED_FAMILIES, check_entry_size};
use crate::http::request::request_id::ExportIds;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::spans;
use crate::http::state::AppState;
use crate::limits::{BODY_BYTES_SMALL, Limits};
use crate::otlp::{self, Encoding, GroupBy, Resource};
use crate::telemetry::audit::LineHandle;
use crate::telemetry::trace::{Span, key};
use crate::time::clock::Clock;

/// Everything needed to translate the body of an export.
pub(super) struct PendingExport {
    pub(super) state: Arc<AppState>,
    pub(super) group_by: GroupBy,
    pub(super) sum_cumulative: bool,
    pub(super) format: BatchFormat,
    pub(super) encoding: Encoding,
    pub(super) caller: Caller,
    pub(super) audit: LineHandle,
}

/// The resources of an export that the client may push.
pub(super) struct Translated {
    pub(super) resources: Vec<Resource>,
    pub(super) ids: ExportIds,
    /// How long the translation took, without waiting for a parser.
    pub(super) elapsed: Duration,
}

impl BodyParser for PendingExport {
    type Parsed = Translated;

    fn inline_bytes_max(&self) -> usize {
        BODY_BYTES_SMALL
    }

    fn limits(&self) -> &Limits {
        &self.state.settings().limits
    }

    fn parse(self, body: Bytes, reserve: ReserveMemory<'_>) -> ApiResult<Translated> {
        let start = Instant::now();
        let settings = self.state.settings();
        let options = otlp::Options {
            group_by: self.group_by,
            rules: ParseRules::new(&settings.limits, settings.utf8_names),
            decoded_bytes_max: settings.limits.decoded_body_bytes,
            own: RESERVED_FAMILIES,
            limits: self.state.options.add.limits,
            writer_limits: self.state.options.add.writer_limits,
            sum_cumulative: self.sum_cumulative,
            format: self.format,
            now: Clock::System.now(),
        };
        let resources = otlp::translate(&body, self.encoding, &options, reserve)?;
        record(&self.audit, &resources, body.len());
        for resource in &resources {
            if let Some(key) = &resource.key {
                self.caller.check_group(Verb::Push, key).map_err(ApiError::Denied)?;
            }
            resource.change.as_ref().map_or(Ok(()), check_entry_size)?;
        }
        let ids = if resources.iter().any(|it| it.has_time) {
            ExportIds::new(&self.caller.principal, &body)
        } else {
            ExportIds::random()
        };
        Ok(Translated { resources, ids, elapsed: start.elapsed() })
    }
}

/// Records the groups and the size of an export in its span and its audit line.
fn record(audit: &LineHandle, resources: &[Resource], bytes: usize) {
    let groups: BTreeSet<_> = resources.iter().filter_map(|it| it.key.as_ref()).collect();
    let points = resources.iter().map(|it| it.accepted + it.rejected).sum::<u64>();
    let points = usize::try_from(points).unwrap_or(usize::MAX);
    if let Some(only) = groups.first().filter(|_| groups.len() == 1) {
        spans::record_group(only);
    }
    Span::current()
        .set_number("quorumgate.resources", resources.iter().map(|it| it.count).sum::<usize>())
        .set_number(key::SERIES, points)
        .set_number(key::BYTES, bytes);
    audit.update(|line| {
        (line.series, line.bytes) = (Some(points), Some(bytes as u64));
        line.set_groups(groups.iter().map(|group| group.labels()));
    });
}
