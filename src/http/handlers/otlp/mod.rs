//! `POST /v1/metrics`: translate an OTLP export, commit its additions, record its failures, respond.
//!
//! Every change has an id that a retry of the same body repeats, so the retry completes what is missing.
//! The exception is a body without times, which every run of a script repeats.

mod body;
mod tally;

use std::sync::Arc;

use axum::response::IntoResponse as _;
use tokio::time::Instant;

use self::body::{PendingExport, Translated};
use self::tally::{Failure, Rejection, Tally};
use super::parse_body::parse_body;
use crate::group::change::{Change, Mutation};
use crate::group::{BatchFormat, GroupingKey, INSTANCE, RemarkKind, Schedule, shorten};
use crate::http::request::otlp::body_encoding;
use crate::http::request::request_id::ExportIds;
use crate::http::request::schedule;
use crate::http::response::error::ApiResult;
use crate::http::response::otlp::success;
use crate::http::response::reply::{self, Reply};
use crate::http::spans;
use crate::http::state::{AppState, RequestContext, SharedState};
use crate::limits::REFUSAL_BYTES_LOGGED;
use crate::otlp::{Encoding, Resource};
use crate::raft::Unavailable;
use crate::telemetry::audit::{self, AuditOutcome, LineHandle};
use crate::telemetry::client_log::warn_about_client;
use crate::telemetry::trace::Span;
use crate::telemetry::{Loss, redact};

const NEEDS_TTL: &str = "with --otlp.group-by=service.instance.id every process creates a group, so \
                         it needs a time to live: send the header X-Pushgateway-TTL, or set \
                         --ttl.default or a rule in --ttl.config.file";

/// Handles an export, and responds once all its changes are committed.
pub(crate) async fn export(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let Some(rules) = &state.options.otlp else { return Ok(reply::not_found()) };
    let encoding = body_encoding(&ctx.head.headers)?;
    let headers = schedule::from_headers(&ctx.head.headers)?;
    // The previous release replaces by default, and the two rules must not alternate in one series.
    let format = ctx.log_format(&state.replica).await?;
    let sum_cumulative = rules.sum_cumulative.unwrap_or(format >= BatchFormat::V7);
    let encoded = spans::end_step(Span::child_of_current("read body"), ctx.read_body().await)?;
    let deadline = ctx.write_deadline();
    let pending = PendingExport {
        state: Arc::clone(state),
        group_by: rules.group_by.clone(),
        sum_cumulative,
        format,
        encoding,
        caller: ctx.caller.clone(),
        audit: LineHandle::current(),
    };
    // The changes stay in memory until they are committed, so the lease is held until then.
    let (translated, _lease) = parse_body(state, pending, encoded, deadline).await?;
    let Translated { mut resources, ids, elapsed } = translated;
    // A huge export may have used up its time, and so would each of its retries.
    let deadline = deadline.max(ctx.deadline_in(elapsed.min(ctx.timeout)));
    let commit = Commit { state, headers, ids, deadline };
    if rules.group_by.has_instance() {
        for resource in &mut resources {
            commit.require_ttl(resource);
        }
    }
    audit::update_current(|line| line.set_id(ids.addition(0).0));
    let mut tally = Tally::default();
    tally.hides_other_jobs = !ctx.caller.may_read_all();
    tally.peer = Some(ctx.peer);
    commit.additions(resources, &mut tally).await?;
    commit.failures(&mut tally).await?;
    Ok(respond(state, ctx, encoding, tally))
}

/// Commits the changes of one export.
struct Commit<'a> {
    state: &'a AppState,
    /// The expiry settings in the headers.
    headers: Schedule,
    ids: ExportIds,
    deadline: Instant,
}

impl Commit<'_> {
    fn schedule(&self, key: &GroupingKey) -> Schedule {
        Schedule { ttl_by_rule: self.state.options.ttl.ttl_for(key.job()), ..self.headers }
    }

    /// Rejects a resource whose group belongs to one process and would never expire. It loses its key,
    /// because recording the failure would create that group.
    fn require_ttl(&self, resource: &mut Resource) {
        let is_permanent = |key: &GroupingKey| {
            let Schedule { ttl, ttl_by_rule, .. } = self.schedule(key);
            key.get(INSTANCE).is_some() && ttl.unwrap_or(ttl_by_rule).is_zero()
        };
        if resource.change.is_some() && resource.key.as_ref().is_some_and(is_permanent) {
            resource.rejected += std::mem::take(&mut resource.accepted);
            (resource.key, resource.change) = (None, None);
            resource.reason = Some(NEEDS_TTL.to_owned());
        }
    }

    /// Commits the additions together, in the order of their resources.
    async fn additions(&self, mut resources: Vec<Resource>, tally: &mut Tally) -> ApiResult<()> {
        let mut mutations = Vec::new();
        let mut has_addition = Vec::new();
        for Resource { position, key, change, .. } in &mut resources {
            let mut addition = change.take().filter(|change| matches!(change, Change::Addition(_)));
            if let Some(addition) = &mut addition {
                addition.set_mixed_types(self.state.options.mixed_types.clone());
            }
            let mutation = addition.zip(key.as_ref()).map(|(change, key)| {
                Mutation::new(self.ids.addition(*position), change.scheduled(self.schedule(key)))
            });
            has_addition.push(mutation.is_some());
            mutations.extend(mutation);
        }
        let results = self.state.replica.propose_in_order(mutations, self.deadline).await?;
        let mut results = results.into_iter();
        for (resource, has_addition) in resources.iter().zip(has_addition) {
            tally.count(resource, if has_addition { results.next() } else { None })?;
        }
        Ok(())
    }

    /// Sets the failure time of each group with lost points, after all its additions. An SDK may not
    /// report a partial success, so only this makes it visible.
    async fn failures(&self, tally: &mut Tally) -> ApiResult<()> {
        let mutation = |(key, Failure { position, reason, .. })| {
            let schedule = self.schedule(&key);
            let change = Change::FailedPush { key, reason, schedule: None }.scheduled(schedule);
            Mutation::new(self.ids.failure(position), change)
        };
        let mutations = tally.take_failures().map(mutation).collect();
        let results = self.state.replica.propose_in_order(mutations, self.deadline).await;
        for result in results.map_err(|error| tally.undecided(error))? {
            match result {
                Ok(_) | Err(Unavailable::DiskFull { .. }) => {}
                Err(unavailable) => return Err(tally.undecided(unavailable)),
            }
        }
        Ok(())
    }
}

/// The response to an export whose changes are all decided.
fn respond(state: &AppState, ctx: &RequestContext, encoding: Encoding, tally: Tally) -> Reply {
    let Tally { stored, repeated, rejected, late, uncounted, has_lost_total, .. } = tally;
    let Tally { rejection, warnings, position, .. } = tally;
    state.metrics.count_cumulative(late, uncounted);
    state.metrics.count_otlp_points(stored, repeated, rejected);
    audit::update_current(|line| line.repeat = stored == 0 && repeated > 0);
    // The client gets no warning for these, because a process that has merely restarted overwrites too.
    let (overwritten, warnings): (Vec<_>, Vec<_>) =
        warnings.into_iter().partition(|(kind, _)| *kind == RemarkKind::Overwritten);
    state.metrics.observe_loss(Loss::Overwritten, has_lost_total || !overwritten.is_empty());
    let mut texts: Vec<_> = warnings.into_iter().map(|(_, text)| text).collect();
    let reply = match rejection {
        None if texts.is_empty() => success(encoding, None),
        None => success(encoding, Some((0, &texts.join("\n")))),
        Some(Rejection { error, .. }) if stored + repeated == 0 => error.into_response(),
        Some(Rejection { text, .. }) => {
            state.metrics.observe_loss(Loss::Rejected, true);
            report_partial_success(ctx, rejected, &text);
            texts.insert(0, text);
            success(encoding, Some((rejected, &texts.join("\n"))))
        }
    };
    match position {
        Some(position) => state.with_position(reply, position),
        None => reply,
    }
}

/// Reports rejected points to the log, the span and the audit line, as the layers do for an error.
fn report_partial_success(ctx: &RequestContext, points: u64, reason: &str) {
    let reason = redact::without_values(reason);
    let err = &*shorten(&reason, REFUSAL_BYTES_LOGGED);
    let logged_source = ctx.peer;
    let path = ctx.head.uri.path();
    warn_about_client!(logged_source, path, "OTLP points rejected", %logged_source, points, err);
    Span::current().set_text("quorumgate.refusal", err);
    audit::update_current(|line| {
        line.add_detail("rejected_points", &points.to_string());
        line.fail(AuditOutcome::Done, err);
    });
}
