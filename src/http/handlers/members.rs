//! The admin routes that change the membership. `?member=` is a name or a node id.

use http::StatusCode;

use crate::http::request::parameters::Parameters;
use crate::http::request::selection;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::state::{AppState, RequestContext, SharedState};
use crate::members::MembershipRequest;
use crate::pb::v1::change_members_request::Change;
use crate::pb::v1::{Fault, Member};
use crate::settings::parse_timeout;

/// Adds the replica at `?address=` as a learner.
pub(crate) async fn add(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    ctx.caller.check_export().map_err(ApiError::Denied)?;
    let missing = || ApiError::Query("address is missing".to_owned());
    let address = query.text("address").map(str::to_owned).ok_or_else(missing);
    let join = |address| Change::Join(Member { address, ..Member::default() });
    submit(state, ctx, address.map(join)).await
}

pub(crate) async fn remove(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    let force = query.flag("force")?;
    let remove = |id| MembershipRequest { force, ..Change::Remove(id).into() };
    submit(state, ctx, member(state, &query).map(remove)).await
}

/// Makes a learner a voter.
pub(crate) async fn promote(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    submit(state, ctx, member(state, &query).map(Change::Promote)).await
}

/// Makes a member exit without a handover, for a drill.
pub(crate) async fn crash(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    let fault = |node_id| Change::Fault(Fault { node_id, silence_ms: None });
    submit(state, ctx, member(state, &query).map(fault)).await
}

/// Makes a member silent for `?duration=`, for a drill.
pub(crate) async fn silence(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    let time = parse_timeout(query.text("duration").unwrap_or_default());
    let time = time.map_err(|why| ApiError::Query(format!("duration: {why}")))?;
    let silence_ms = Some(time.as_millis().try_into().unwrap_or(u64::MAX));
    let fault = |node_id| Change::Fault(Fault { node_id, silence_ms });
    submit(state, ctx, member(state, &query).map(fault)).await
}

/// Transfers leadership to `?member=`, or else to a voter that the leader chooses.
pub(crate) async fn transfer(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let query = Parameters::from_query(ctx.query());
    let target = query.text("member").map_or(Ok(0), |_| member(state, &query));
    submit(state, ctx, target.map(Change::TransferLeader)).await
}

/// `ctl upgrade finish`: ends the period after an upgrade in which a rollback still works.
pub(crate) async fn finish_upgrade(
    state: &SharedState,
    ctx: &mut RequestContext,
) -> ApiResult<Reply> {
    submit(state, ctx, Ok(Change::FinishUpgrade(true))).await
}

/// `ctl unfence`: lets this replica run Raft again after it was stopped to prevent a split brain.
pub(crate) async fn unfence(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    submit(state, ctx, Ok(Change::Unfence(0))).await
}

/// Submits the change. Rejects `dry_run`, which these routes do not support.
async fn submit(
    state: &AppState,
    ctx: &RequestContext,
    change: ApiResult<impl Into<MembershipRequest>>,
) -> ApiResult<Reply> {
    selection::reject_dry_run(ctx.query())?;
    let changed = state.replica.change_members(change?, ctx.write_deadline()).await;
    changed.map_err(ApiError::Membership)?;
    Ok(reply::text_line(StatusCode::OK, "done"))
}

/// The node id of the member that `?member=` names.
fn member(state: &AppState, query: &Parameters) -> ApiResult<u64> {
    let name = query.text("member").unwrap_or_default();
    let members = state.replica.status().members;
    let mut matching =
        members.iter().filter(|m| m.name == name || format!("{:016x}", m.id) == name);
    let why = match (matching.next(), matching.next()) {
        (Some(member), None) => return Ok(member.id),
        (Some(_), Some(_)) => "several members have this name; use an id".to_owned(),
        (None, _) => {
            let names: Vec<_> = members.iter().map(|member| member.name.as_str()).collect();
            format!("no member has this name or id; there are: {}", names.join(", "))
        }
    };
    Err(ApiError::Query(format!("member={name}: {why}")))
}
