//! The cluster at the top of every view, and what one more failure would mean.

use super::shown::counted;
use crate::raft::{ClusterStatus, MemberStatus, Role};

#[derive(askama::Template)]
#[template(path = "page/cluster.html")]
pub(super) struct ClusterPanel {
    /// A class of the style sheet.
    pub(super) tone: &'static str,
    pub(super) verdict: &'static str,
    outlook: String,
    members: Vec<Member>,
    status: ClusterStatus,
}

struct Member {
    tone: &'static str,
    role: &'static str,
    state: String,
    status: MemberStatus,
}

impl ClusterPanel {
    pub(super) fn of(mut status: ClusterStatus) -> ClusterPanel {
        let voters = status.members.iter().filter(|member| member.voter).count();
        let is_whole = status.troubles.is_empty() && status.members.iter().all(|m| m.follows);
        let (tone, verdict) = match (status.healthy, is_whole) {
            (true, true) => ("good", "Healthy"),
            (true, false) => ("warn", "Needs attention"),
            (false, _) if status.troubles.iter().any(|found| found.trouble.is_critical()) => {
                ("bad", "Not taking pushes")
            }
            (false, _) => ("warn", "Electing a leader"),
        };
        let outlook = match status.failure_tolerance {
            _ if !status.healthy => "Pushes to this replica wait, or are refused.".to_owned(),
            0 if voters == 1 => "One voter: if it fails, pushes and scrapes stop.".to_owned(),
            0 => "One more failure ends the quorum: pushes and scrapes would stop.".to_owned(),
            spare => format!("{spare} of {voters} voters can fail, and pushes go on."),
        };
        // Not from the log of this replica, which may be the one that lags.
        let newest = status.members.iter().filter_map(|m| m.match_index).max().unwrap_or(0);
        let members = std::mem::take(&mut status.members).into_iter();
        let members =
            members.map(|member| Member::of(member, status.leader.is_some(), newest)).collect();
        ClusterPanel { tone, verdict, outlook, members, status }
    }
}

impl Member {
    fn of(status: MemberStatus, has_leader: bool, newest: u64) -> Member {
        let role = match status.role {
            Role::Learner => "learner",
            _ if !has_leader || !status.reachable => "voter",
            Role::Leader => "leader",
            Role::Follower => "follower",
        };
        let (tone, state) = match status.match_index.map(|index| newest - index) {
            _ if !status.reachable => ("bad", "no answer".to_owned()),
            _ if !status.follows => ("warn", "cannot follow".to_owned()),
            None => ("warn", "lag unknown".to_owned()),
            Some(0) => ("good", "no lag".to_owned()),
            Some(lag) => ("good", format!("lag: {}", counted(lag, "entry", "entries"))),
        };
        Member { tone, role, state, status }
    }
}
