//! The admin routes that change the membership. `?member=` is a name or a node id.

use axum::extract::State;
use http::StatusCode;

use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, Reply};
use crate::http::edge::{Call, Edge, EdgeState};
use crate::http::request::parameters::Parameters;
use crate::http::request::selection;
use crate::raft::MemberChange;

type Response = Result<Reply, ApiError>;

/// Adds the replica at `?address=` as a learner.
pub(crate) async fn add(State(edge): EdgeState, query: Parameters, call: Call) -> Response {
    let missing = || ApiError::Query("address is missing".to_owned());
    let address = query.text("address").map(str::to_owned).ok_or_else(missing);
    submit(&edge, &call, address.map(|address| MemberChange::Add { address })).await
}

pub(crate) async fn remove(State(edge): EdgeState, query: Parameters, call: Call) -> Response {
    submit(&edge, &call, member(&edge, &query).map(MemberChange::Remove)).await
}

/// Makes a learner a voter.
pub(crate) async fn promote(State(edge): EdgeState, query: Parameters, call: Call) -> Response {
    submit(&edge, &call, member(&edge, &query).map(MemberChange::Promote)).await
}

/// Transfers leadership to `?member=`, or else to a voter that the leader chooses.
pub(crate) async fn transfer(State(edge): EdgeState, query: Parameters, call: Call) -> Response {
    let target = query.text("member").map(|_| member(&edge, &query)).transpose();
    submit(&edge, &call, target.map(MemberChange::Lead)).await
}

/// Ends the downgrade window.
pub(crate) async fn finish_upgrade(State(edge): EdgeState, call: Call) -> Response {
    submit(&edge, &call, Ok(MemberChange::FinishUpgrade)).await
}

pub(crate) async fn unfence(State(edge): EdgeState, call: Call) -> Response {
    submit(&edge, &call, Ok(MemberChange::Unfence)).await
}

/// Makes the change, unless the request asks for a dry run, which these routes do not have.
async fn submit(edge: &Edge, call: &Call, change: Result<MemberChange, ApiError>) -> Response {
    selection::refuse_dry_run(call.query())?;
    edge.replica
        .change_members(change?, edge.deadline(call))
        .await
        .map_err(ApiError::Membership)?;
    Ok(reply::line(StatusCode::OK, "done"))
}

/// The node id of the member that `?member=` names.
fn member(edge: &Edge, query: &Parameters) -> Result<u64, ApiError> {
    let wanted = query.text("member").unwrap_or_default();
    let members = edge.replica.status().members;
    let matching: Vec<_> = members
        .iter()
        .filter(|member| member.name == wanted || format!("{:016x}", member.id) == wanted)
        .collect();
    match matching.as_slice() {
        [one] => Ok(one.id),
        [] => {
            let names: Vec<_> = members.iter().map(|member| member.name.as_str()).collect();
            Err(ApiError::Query(format!(
                "member={wanted}: no member has this name or id; there are: {}",
                names.join(", ")
            )))
        }
        _ => Err(ApiError::Query(format!(
            "member={wanted}: several members have this name; use an id"
        ))),
    }
}
