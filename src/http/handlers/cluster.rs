//! `GET /api/v1/cluster`: the members and their health.

use crate::api::cluster::{ClusterInfo, Issue, Member, Memory, StateDigest, Upgrade, UpgradeState};
use crate::api::json;
use crate::group::BatchFormat;
use crate::health::{MemberStatus, Role};
use crate::http::response::document::json_response;
use crate::http::response::reply::Reply;
use crate::http::state::{AppState, RequestContext, SharedState};
use crate::time::clock::rfc3339;
use crate::write::{UpgradePhase, UpgradeStatus};

/// Reports this replica's view of the cluster. Needs no leader, so that it works during an outage.
pub(crate) async fn status(state: &SharedState, _: &mut RequestContext) -> Reply {
    let status = state.replica.status();
    let issues = status.troubles.into_iter().map(|finding| Issue {
        reason: finding.issue.name().to_owned(),
        severity: finding.issue.severity().to_owned(),
        text: finding.text,
        remedy: finding.remedy,
    });
    json_response(json::success(&ClusterInfo {
        memory: status.memory.map(|it| Memory {
            used_bytes: it.used(),
            capacity_bytes: it.total(),
            limit_bytes: it.limit.0,
        }),
        troubles: issues.collect(),
        members: status.members.into_iter().map(member).collect(),
        stored_members: status.stored_members.into_iter().map(member).collect(),
        upgrade: state.replica.upgrade().as_ref().map(upgrade),
        socket: state.options.socket.as_ref().map(|path| path.to_string_lossy().into_owned()),
        ..status.info
    }))
}

pub(crate) fn heartbeats(state: &AppState) -> Reply {
    json_response(json::success(&state.replica.heartbeats()))
}

fn upgrade(UpgradeStatus { format, phase }: &UpgradeStatus) -> Upgrade {
    let (state, window) = match phase {
        UpgradePhase::Finished => (UpgradeState::Finished, None),
        UpgradePhase::OlderMember(_) | UpgradePhase::SilentMember(_) => {
            (UpgradeState::WaitingForMember, None)
        }
        UpgradePhase::Window(window) => (UpgradeState::DowngradeWindow, window.as_ref()),
    };
    Upgrade {
        log_format: format.number().into(),
        newest_log_format: BatchFormat::NEWEST.number().into(),
        state,
        waiting_for: phase.reason(),
        downgrade_window_ends_at: window.map(|(end, _)| rfc3339(*end)),
    }
}

fn member(status: MemberStatus) -> Member {
    let role = match status.role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Learner => "learner",
    };
    Member {
        name: status.name,
        id: status.id,
        address: status.address,
        role: role.to_owned(),
        voter: status.voter,
        reachable: status.reachable,
        cause: status.fault.map(|fault| fault.name().to_owned()),
        detail: Some(status.detail).filter(|detail| !detail.is_empty()),
        since: status.since.map(rfc3339),
        match_index: status.match_index,
        lag: status.lag,
        applied: status.applied.map(StateDigest::from),
        version: status.version,
        tls_mode: status.tls_mode,
        evidence: status.evidence.map(|it| it.to_api()),
    }
}
