//! The cluster panel at the top of every page: health, failure tolerance and members.

use std::mem::take;

use super::display::count_with_noun;
use crate::health::{MemberStatus, Role};
use crate::quorum::Fault;
use crate::replica::ClusterStatus;

#[derive(askama::Template)]
#[template(path = "page/cluster.html")]
pub(super) struct ClusterPanel {
    /// The CSS class for the colour: `good`, `warn` or `bad`.
    pub(super) tone: &'static str,
    pub(super) headline: &'static str,
    summary: String,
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
    pub(super) fn new(mut status: ClusterStatus, shows_details: bool) -> ClusterPanel {
        let voters = status.members.iter().filter(|member| member.voter).count();
        let is_intact =
            status.troubles.is_empty() && status.members.iter().all(MemberStatus::follows);
        let (tone, headline) = match (status.info.healthy, is_intact) {
            (true, true) => ("good", "Healthy"),
            (true, false) => ("warn", "Needs attention"),
            (false, _) if status.troubles.iter().any(|found| found.issue.is_critical()) => {
                ("bad", "Not accepting pushes")
            }
            (false, _) => ("warn", "Electing a leader"),
        };
        let summary = match status.info.failure_tolerance {
            _ if !status.info.healthy => {
                "Pushes to this replica are delayed or rejected.".to_owned()
            }
            0 if voters == 1 => "One voter: if it fails, pushes and scrapes stop.".to_owned(),
            0 => "One more failure would lose the quorum and stop pushes and scrapes.".to_owned(),
            spare => format!("{spare} of {voters} voters can fail without losing the quorum."),
        };
        if !shows_details {
            status.troubles.clear();
            status.info.notices.clear();
            status.memory = None;
            return ClusterPanel { tone, headline, summary, members: Vec::new(), status };
        }
        let members = take(&mut status.members).into_iter().chain(take(&mut status.stored_members));
        let members =
            members.map(|member| Member::new(member, !status.info.leader.is_empty())).collect();
        ClusterPanel { tone, headline, summary, members, status }
    }

    /// The text and the remedy of each health issue and notice.
    fn findings(&self) -> impl Iterator<Item = (&String, &String)> {
        let issues = self.status.troubles.iter().map(|it| (&it.text, &it.remedy));
        issues.chain(self.status.info.notices.iter().map(|it| (&it.text, &it.remedy)))
    }
}

impl Member {
    fn new(status: MemberStatus, has_leader: bool) -> Member {
        let role = match status.role {
            Role::Learner => "learner",
            _ if !has_leader || !status.reachable => "voter",
            Role::Leader => "leader",
            Role::Follower => "follower",
        };
        let (tone, state) = match (status.fault, status.lag) {
            (Some(fault), _) if status.reachable => {
                ("warn", format!("not replicating ({})", fault.name()))
            }
            (Some(Fault::Unreachable), _) => ("bad", "unreachable".to_owned()),
            (Some(fault), _) => ("bad", format!("unreachable ({})", fault.name())),
            (None, None) => ("warn", "lag unknown".to_owned()),
            (None, Some(0)) => ("good", "no lag".to_owned()),
            (None, Some(lag)) => {
                ("good", format!("lag: {}", count_with_noun(lag, "entry", "entries")))
            }
        };
        Member { tone, role, state, status }
    }
}
