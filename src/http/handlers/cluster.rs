//! `GET /api/v1/cluster`: the members and their health.

use axum::extract::State;

use crate::group::BatchFormat;
use crate::http::answer::document::{answer, begin_success};
use crate::http::answer::gojson::JsonWriter;
use crate::http::answer::reply::Reply;
use crate::http::edge::EdgeState;
use crate::raft::{ClusterStatus, MemberStatus, Role, UpgradePhase, UpgradeStatus};
use crate::time::clock::rfc3339;

/// The cluster as this replica sees it. Needs no leader, since it is asked for in trouble.
pub(crate) async fn status(State(edge): EdgeState) -> Reply {
    let status = edge.replica.status();
    let mut json = JsonWriter::default();
    begin_success(&mut json);
    json.begin_object();
    write_status(&mut json, &status);
    if let Some(upgrade) = edge.replica.upgrade() {
        write_upgrade(&mut json, &upgrade);
    }
    if let Some(socket) = &edge.options.socket {
        json.member_string("socket", &socket.to_string_lossy());
    }
    json.end_object();
    json.end_object();
    answer(json.finish())
}

fn write_status(json: &mut JsonWriter, status: &ClusterStatus) {
    let cluster = status.cluster_id.map(|id| format!("{:032x}", u128::from_be_bytes(id)));
    json.member_string("replica", &status.replica);
    json.member_string("cluster_id", &cluster.unwrap_or_default());
    json.member_string("leader", status.leader.as_deref().unwrap_or_default());
    json.key("term");
    json.integer(status.term);
    json.key("applied_index");
    json.integer(status.applied_index);
    json.member_string("digest", &format!("{:032x}", status.digest));
    if let Some((index, digest)) = status.checkpoint {
        json.key("checkpoint");
        json.begin_object();
        json.key("applied_index");
        json.integer(index);
        json.member_string("digest", &format!("{digest:032x}"));
        json.end_object();
    }
    if let Some(log) = status.log {
        json.key("log");
        json.begin_object();
        for (name, index) in [
            ("purged_index", log.purged),
            ("snapshot_index", log.snapshot),
            ("committed_index", log.committed),
            ("last_index", log.last),
            ("vote_term", log.vote_term),
        ] {
            json.key(name);
            json.integer(index);
        }
        json.end_object();
    }
    json.key("healthy");
    json.boolean(status.healthy);
    json.key("voters_wanted");
    json.integer(status.voters_wanted);
    json.key("failure_tolerance");
    json.integer(status.failure_tolerance);
    if let Some(waits_for) = &status.waits_for {
        json.member_string("waits_for", waits_for);
    }
    if let Some((node, address)) = &status.fenced_at {
        json.key("fenced");
        json.boolean(true);
        json.member_string("id", &format!("{node:016x}"));
        json.member_string("address", address);
    }
    if !status.troubles.is_empty() {
        json.key("troubles");
        json.begin_array();
        for finding in &status.troubles {
            json.begin_object();
            json.member_string("reason", finding.trouble.name());
            json.member_string("severity", finding.trouble.severity());
            json.member_string("text", &finding.text);
            json.member_string("remedy", &finding.remedy);
            json.end_object();
        }
        json.end_array();
    }
    json.key("members");
    json.begin_array();
    for member in &status.members {
        json.begin_object();
        write_member(json, member);
        json.end_object();
    }
    json.end_array();
}

fn write_upgrade(json: &mut JsonWriter, UpgradeStatus { format, phase }: &UpgradeStatus) {
    json.key("upgrade");
    json.begin_object();
    for (name, format) in [("log_format", *format), ("newest_log_format", BatchFormat::NEWEST)] {
        json.key(name);
        json.integer(format.number().into());
    }
    let state = match phase {
        UpgradePhase::Finished => "finished",
        UpgradePhase::OlderMember(_) | UpgradePhase::SilentMember(_) => "waiting_for_member",
        UpgradePhase::Window(_) => "downgrade_window",
    };
    json.member_string("state", state);
    if let Some(reason) = phase.reason() {
        json.member_string("waiting_for", &reason);
    }
    if let UpgradePhase::Window(Some((end, _))) = phase {
        json.member_string("downgrade_window_ends_at", &rfc3339(*end));
    }
    json.end_object();
}

fn write_member(json: &mut JsonWriter, member: &MemberStatus) {
    json.member_string("name", &member.name);
    // Ids use all 64 bits, more than a number of JSON keeps.
    json.member_string("id", &format!("{:016x}", member.id));
    json.member_string("address", &member.address);
    let role = match member.role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Learner => "learner",
    };
    json.member_string("role", role);
    json.key("voter");
    json.boolean(member.voter);
    json.key("reachable");
    json.boolean(member.reachable);
    if !member.detail.is_empty() {
        json.member_string("detail", &member.detail);
    }
    if let Some(since) = member.since {
        json.member_string("since", &rfc3339(since));
    }
    for (name, index) in [("match_index", member.match_index), ("lag", member.lag)] {
        if let Some(index) = index {
            json.key(name);
            json.integer(index);
        }
    }
    if let Some((index, digest)) = member.applied {
        json.key("applied_index");
        json.integer(index);
        json.member_string("digest", &format!("{digest:032x}"));
    }
    json.member_string("version", &member.version);
}
