//! Groups by selector: listing them, and deleting them in one log entry.

use axum::extract::State;
use http::StatusCode;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};

use crate::group::{Change, Group, GroupingKey, Outcome, View};
use crate::http::answer::document::{answer, begin_success};
use crate::http::answer::error::ApiError;
use crate::http::answer::gojson::JsonWriter;
use crate::http::answer::reply::{self, Reply};
use crate::http::budget::{Exhausted, Lease};
use crate::http::edge::{Call, Edge, EdgeState, Stamp, offload};
use crate::http::request::parameters::Parameters;
use crate::http::request::request_id;
use crate::http::request::schedule::TtlRules;
use crate::http::request::selection::{
    self, DRY_RUN, Found, KEEP_SCHEDULED, MATCH, OLDER_THAN, Scope, Wanted, is_scheduled,
};
use crate::raft::Consistency;
use crate::telemetry::audit;
use crate::time::clock::{UnixNanos, rfc3339};
use crate::time::period;

/// The selected groups with their times, without their metrics.
pub(crate) async fn list(State(edge): EdgeState, call: Call) -> Result<Reply, ApiError> {
    let parameters = selection::parameters(call.query())?;
    let limit = parameters.number("limit")?.unwrap_or(usize::MAX);
    let wanted =
        wanted(&edge, &call, parameters, &["limit", "consistency", "max_staleness"]).await?;
    let now = now(&edge, &call, &wanted).await?;
    let reading = edge.read(&call).await?;
    let (stamp, lease) = (Stamp::of(&reading), edge.answer_lease());
    let listed = with_found(&edge, &call, (wanted, now), reading.view, move |found, rules| {
        let groups = found.groups.iter().take(limit);
        document(Summary::of(None, &found), groups, |json, it| write_facts(json, it, rules), lease)
    });
    Ok(edge.stamp(listed.await?, stamp))
}

/// Deletes the groups that match when the entry is applied, and lists them.
pub(crate) async fn delete(State(edge): EdgeState, call: Call) -> Result<Reply, ApiError> {
    let (parameters, deadline) = (selection::parameters(call.query())?, edge.deadline(&call));
    let dry_run = is_dry_run(&call, &parameters)?;
    let wanted = wanted(&edge, &call, parameters, &[DRY_RUN]).await?;
    wanted.check_for_deletion()?;
    call.caller.check_deletion(&wanted.selectors).map_err(ApiError::Denied)?;
    let now = now(&edge, &call, &wanted).await?;
    // Each is tried first, so that none enters the log that would hold up every replica.
    let reading = edge.replica.read(Consistency::Linearizable, deadline).await?;
    let (stamp, lease) = (Stamp::of(&reading), edge.answer_lease());
    let tried = with_found(&edge, &call, (wanted, now), reading.view, move |found, rules| {
        let summary = Summary::of(Some(dry_run), &found);
        let write = |json: &mut JsonWriter, group: &&Group| {
            write_labels(json, group.key());
            write_schedule(json, group, rules);
        };
        let plan = dry_run.then(|| document(summary, found.groups.iter(), write, lease));
        Ok((plan.transpose()?, summary, found.deletion))
    });
    let (plan, summary, deletion) = tried.await?;
    if let Some(reply) = plan {
        let reply = edge.stamp(reply, stamp);
        audit::note(|line| (line.verb, line.index) = ("dry-run", None));
        return Ok(reply);
    }
    let id = request_id::of_selection(&call.head, &call.caller.principal);
    let applied = edge.replica.propose(id, Change::DeleteGroups(deletion.into()), deadline).await?;
    if let Outcome::OverLimit(text) = applied.outcome {
        return Err(ApiError::Query(text));
    }
    let gone = edge.replica.deleted(id, applied.index, deadline).await;
    let (count, lease) = (gone.as_ref().map(|gone| gone.len()), edge.answer_lease());
    if let Some(count) = count {
        audit::note(|line| line.detail("groups", &count.to_string()));
    }
    tracing::info!(index = applied.index, groups = count, "deleted groups by selector");
    let summary = Summary { count, ..summary };
    let listed = offload(true, move || {
        document(summary, gone.as_ref()?.iter().map(|key| &**key), write_labels, lease).ok()
    });
    Ok(edge.stamp(listed.await?.unwrap_or_else(|| unlisted(summary)), Stamp::after(&applied)))
}

/// Responds to a CORS preflight without granting it: otherwise any web page could delete all groups.
pub(crate) async fn deny_preflight() -> StatusCode {
    StatusCode::OK
}

/// Whoever means to try must never delete, however that was said.
fn is_dry_run(call: &Call, parameters: &Parameters) -> Result<bool, ApiError> {
    let headers = &call.head.headers;
    let has_length = headers.get(CONTENT_LENGTH).is_some_and(|length| length != "0");
    if has_length || headers.contains_key(TRANSFER_ENCODING) {
        let text = "parameters belong in the URL, not in a body; with curl, add -G";
        return Err(ApiError::Query(text.to_owned()));
    }
    parameters.switch(DRY_RUN)
}

async fn wanted(
    edge: &Edge,
    call: &Call,
    parameters: Parameters,
    others: &[&str],
) -> Result<Wanted, ApiError> {
    parameters.none_but(&[&MATCH[..], &[OLDER_THAN, KEEP_SCHEDULED], others].concat())?;
    in_turn(edge, call, move || Wanted::of(&parameters)).await
}

async fn now(edge: &Edge, call: &Call, wanted: &Wanted) -> Result<UnixNanos, ApiError> {
    Ok(match wanted.older_than {
        Some(_) => edge.replica.agreed_time(edge.read_deadline(call)).await?,
        None => UnixNanos::default(),
    })
}

/// Finds the groups that are wanted at this time, and hands them to `then`.
async fn with_found<T: Send + 'static>(
    edge: &Edge,
    call: &Call,
    (wanted, now): (Wanted, UnixNanos),
    view: View,
    then: impl FnOnce(Found<'_>, &TtlRules) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let (rules, format) = (edge.options.ttl.clone(), edge.replica.log_format());
    let work =
        move || then(wanted.find(Scope { view: &view, now, rules: &rules, format })?, &rules);
    in_turn(edge, call, work).await
}

/// Regular expressions cost time and memory as large bodies do, so they take turns with these.
pub(super) async fn in_turn<T: Send + 'static>(
    edge: &Edge,
    call: &Call,
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let turn = edge.parsers.turn(usize::MAX, edge.deadline(call)).await?;
    let work = move || {
        let _turn = turn;
        work()
    };
    offload(true, work).await?
}

/// What a response says before its list.
#[derive(Clone, Copy)]
struct Summary {
    dry_run: Option<bool>,
    count: Option<usize>,
    kept: Option<usize>,
    postponed: usize,
}

impl Summary {
    fn of(dry_run: Option<bool>, found: &Found<'_>) -> Summary {
        let Found { groups, kept, postponed, .. } = found;
        Summary { dry_run, count: Some(groups.len()), kept: *kept, postponed: *postponed }
    }
}

/// Leaves the writer within `data`.
fn begin(Summary { dry_run, count, kept, postponed }: Summary) -> JsonWriter {
    let mut json = JsonWriter::default();
    begin_success(&mut json);
    json.begin_object();
    if let Some(dry_run) = dry_run {
        json.key(DRY_RUN);
        json.boolean(dry_run);
    }
    let postponed = Some(postponed).filter(|postponed| *postponed > 0);
    for (name, number) in [("count", count), ("kept", kept), ("kept_until_upgraded", postponed)] {
        if let Some(number) = number {
            json.key(name);
            json.integer(number as u64);
        }
    }
    json
}

fn end(mut json: JsonWriter) -> Reply {
    json.end_object();
    json.end_object();
    answer(json.finish())
}

fn document<T>(
    summary: Summary,
    groups: impl Iterator<Item = T>,
    write: impl Fn(&mut JsonWriter, T),
    mut lease: Lease,
) -> Result<Reply, ApiError> {
    let mut json = begin(summary);
    json.key("groups");
    json.begin_array();
    for group in groups {
        json.begin_object();
        write(&mut json, group);
        json.end_object();
        lease.grow_to(json.bytes()).map_err(|Exhausted| ApiError::OutOfAnswerMemory)?;
    }
    json.end_array();
    Ok(reply::hold(end(json), lease))
}

/// What is done must not be answered as a failure.
fn unlisted(summary: Summary) -> Reply {
    let mut json = begin(summary);
    let why = match summary.count {
        Some(_) => "deleted, but there is no memory for the list (--limits.answer-bytes)",
        None => "deleted, but this replica does not know which groups went",
    };
    json.member_string("warning", why);
    end(json)
}

fn write_labels(json: &mut JsonWriter, key: &GroupingKey) {
    json.key("labels");
    json.strings(key.labels());
}

/// Marks a group that `keep_scheduled` keeps, and says why.
fn write_schedule(json: &mut JsonWriter, group: &Group, rules: &TtlRules) {
    if !is_scheduled(group, rules) {
        return;
    }
    json.key("scheduled");
    json.boolean(true);
    let deadlines = group.deadlines();
    match deadlines.ttl {
        Some(ttl) if !ttl.is_zero() => json.member_string("ttl", &period::show(ttl)),
        None if !rules.says_never(group.key().job()) => {}
        _ => json.member_string("ttl", "never"),
    }
    if let Some(expected) = deadlines.expected {
        json.member_string("expect_every", &period::show(expected.every));
    }
}

fn write_facts(json: &mut JsonWriter, group: &Group, rules: &TtlRules) {
    write_labels(json, group.key());
    json.member_string("last_push", &rfc3339(group.last_push_at()));
    json.key("last_push_successful");
    json.boolean(group.last_push_successful());
    json.key("series");
    json.integer(group.series());
    let deadlines = group.deadlines();
    if let Some(at) = deadlines.expires_at {
        json.member_string("expires_at", &rfc3339(at));
    }
    write_schedule(json, group, rules);
    if let Some(expected) = deadlines.expected {
        json.member_string("expected_by", &rfc3339(expected.by));
        json.key("overdue");
        json.boolean(expected.overdue);
    }
}
