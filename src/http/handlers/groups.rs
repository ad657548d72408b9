//! Groups by selector: listing them, and deleting them in one log entry.

use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};

use crate::clock::{UnixNanos, rfc3339};
use crate::group::{Change, Group, GroupingKey, Selection};
use crate::http::answer::document::{answer, begin_success};
use crate::http::answer::error::ApiError;
use crate::http::answer::gojson::JsonWriter;
use crate::http::answer::reply::Reply;
use crate::http::budget::{Exhausted, Lease};
use crate::http::edge::{Call, Edge, Stamp, offload};
use crate::http::request::parameters::Parameters;
use crate::http::request::request_id;
use crate::http::request::selection::{self, DRY_RUN, MATCH, OLDER_THAN, Wanted, find};
use crate::period;
use crate::raft::Consistency;
use crate::telemetry::audit;

/// The selected groups with their times, without their metrics.
pub(crate) async fn list(edge: &Edge, call: Call<'_>) -> Result<Reply, ApiError> {
    let parameters = selection::parameters(call.query());
    let limit = parameters.number("limit")?.unwrap_or(usize::MAX);
    let wanted = wanted(edge, call, parameters, &["limit", "consistency", "max_staleness"]).await?;
    let selection = now(edge, call, wanted).await?;
    let reading = edge.read(call).await?;
    let (stamp, lease) = (Stamp::of(&reading), edge.answer_lease());
    let listed = in_turn(edge, call, move || {
        let found = find(&reading.view, &selection)?;
        document(None, found.len(), found.into_iter().take(limit), write_facts, lease)
    });
    Ok(edge.stamp(listed.await?, stamp))
}

/// Deletes the groups that match when the entry is applied, and lists them.
pub(crate) async fn delete(edge: &Edge, call: Call<'_>) -> Result<Reply, ApiError> {
    let (parameters, deadline) = (selection::parameters(call.query()), edge.deadline(call));
    let dry_run = is_dry_run(call, &parameters)?;
    let wanted = wanted(edge, call, parameters, &[DRY_RUN]).await?;
    wanted.check_for_deletion()?;
    call.caller.check_deletion(&wanted.selectors).map_err(ApiError::Denied)?;
    let selection = now(edge, call, wanted).await?;
    // Each is tried first, so that none enters the log that would hold up every replica.
    let reading = edge.replica.read(Consistency::Linearizable, deadline).await?;
    let (stamp, tried, lease) = (Stamp::of(&reading), selection.clone(), edge.answer_lease());
    let would = in_turn(edge, call, move || {
        let keys = find(&reading.view, &tried)?.into_iter().map(Group::key);
        dry_run.then(|| document(Some(true), keys.len(), keys, write_labels, lease)).transpose()
    });
    if let Some(reply) = would.await? {
        let reply = edge.stamp(reply, stamp);
        audit::note(|line| (line.verb, line.index) = ("dry-run", None));
        return Ok(reply);
    }
    let id = request_id::of_selection(call.head, &call.caller.principal);
    let applied = edge.replica.propose(id, Change::DeleteSelected(selection), deadline).await?;
    let gone = edge.replica.deleted(id, applied.index, deadline).await;
    let (count, lease) = (gone.as_ref().map(|gone| gone.len()), edge.answer_lease());
    if let Some(count) = count {
        audit::note(|line| line.detail("groups", &count.to_string()));
    }
    tracing::info!(index = applied.index, groups = count, "deleted groups by selector");
    let listed = offload(true, move || {
        let keys = gone.as_ref()?.iter().map(|key| &**key);
        document(Some(false), keys.len(), keys, write_labels, lease).ok()
    });
    Ok(edge.stamp(listed.await?.unwrap_or_else(|| unlisted(count)), Stamp::after(&applied)))
}

/// Whoever means to try must never delete, however that was said.
fn is_dry_run(call: Call<'_>, parameters: &Parameters) -> Result<bool, ApiError> {
    let headers = &call.head.headers;
    let has_length = headers.get(CONTENT_LENGTH).is_some_and(|length| length != "0");
    if has_length || headers.contains_key(TRANSFER_ENCODING) {
        let text = "parameters belong in the URL, not in a body; with curl, add -G";
        return Err(ApiError::Query(text.to_owned()));
    }
    match parameters.only(DRY_RUN)?.map(str::to_ascii_lowercase).as_deref() {
        None | Some("false" | "0") => Ok(false),
        Some("true" | "1" | "") => Ok(true),
        Some(_) => Err(ApiError::Query(format!("{DRY_RUN} must be true or false"))),
    }
}

async fn wanted(
    edge: &Edge,
    call: Call<'_>,
    parameters: Parameters,
    others: &[&str],
) -> Result<Wanted, ApiError> {
    parameters.none_but(&[&MATCH[..], &[OLDER_THAN], others].concat())?;
    in_turn(edge, call, move || Wanted::of(&parameters)).await
}

async fn now(edge: &Edge, call: Call<'_>, wanted: Wanted) -> Result<Selection, ApiError> {
    let now = match wanted.older_than {
        Some(_) => edge.replica.agreed_time(edge.read_deadline(call)).await?,
        None => UnixNanos::default(),
    };
    Ok(wanted.at(now))
}

/// Regular expressions cost time and memory as large bodies do, so they take turns with these.
pub(super) async fn in_turn<T: Send + 'static>(
    edge: &Edge,
    call: Call<'_>,
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let turn = edge.parsers.turn(usize::MAX, edge.deadline(call)).await?;
    let work = move || {
        let _turn = turn;
        work()
    };
    offload(true, work).await?
}

/// Leaves the writer within `data`.
fn begin(dry_run: Option<bool>, count: Option<usize>) -> JsonWriter {
    let mut json = JsonWriter::default();
    begin_success(&mut json);
    json.begin_object();
    if let Some(dry_run) = dry_run {
        json.key(DRY_RUN);
        json.boolean(dry_run);
    }
    if let Some(count) = count {
        json.key("count");
        json.integer(count as u64);
    }
    json
}

fn end(mut json: JsonWriter) -> Reply {
    json.end_object();
    json.end_object();
    answer(json.finish())
}

fn document<T>(
    dry_run: Option<bool>,
    count: usize,
    groups: impl Iterator<Item = T>,
    write: fn(&mut JsonWriter, T),
    mut lease: Lease,
) -> Result<Reply, ApiError> {
    let mut json = begin(dry_run, Some(count));
    json.key("groups");
    json.begin_array();
    for group in groups {
        json.begin_object();
        write(&mut json, group);
        json.end_object();
        lease.grow_to(json.bytes()).map_err(|Exhausted| ApiError::OutOfAnswerMemory)?;
    }
    json.end_array();
    let mut reply = end(json);
    reply.body_mut().hold(Box::new(lease));
    Ok(reply)
}

/// What is done must not be answered as a failure.
fn unlisted(count: Option<usize>) -> Reply {
    let mut json = begin(Some(false), count);
    let why = match count {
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

fn write_facts(json: &mut JsonWriter, group: &Group) {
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
    if let Some(expected) = deadlines.expected {
        json.member_string("expect_every", &period::show(expected.every));
        json.member_string("expected_by", &rfc3339(expected.by));
        json.key("overdue");
        json.boolean(expected.overdue);
    }
}
