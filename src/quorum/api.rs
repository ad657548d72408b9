//! The evidence as `/api/v1/cluster` carries it.

use super::fault::Fault;
use super::model::{Evidence, Quorum};
use crate::api::cluster::{self, ClusterInfo, Member};

fn encode(fault: Fault) -> String {
    fault.as_str_name().to_ascii_lowercase()
}

/// Also reads a `cause`. A member with an unknown fault does not count.
fn decode(name: &str) -> Fault {
    Fault::from_str_name(&name.to_ascii_uppercase()).unwrap_or(Fault::Stopped)
}

impl Evidence {
    pub(crate) fn to_api(&self) -> cluster::Evidence {
        cluster::Evidence {
            fault: self.fault.map(encode),
            links: self.links.iter().map(|(id, it)| (format!("{id:016x}"), encode(*it))).collect(),
            disk_full: self.is_full,
            stopping: self.is_stopping,
            unsteady: self.is_unsteady,
        }
    }

    fn from_api(member: &Member) -> Evidence {
        let known = Evidence { id: member.id, is_voter: member.voter, ..Evidence::default() };
        let Some(evidence) = &member.evidence else {
            // A stored member has only a cause.
            let down = (!member.reachable).then_some(Fault::Unreachable);
            return Evidence { fault: member.cause.as_deref().map(decode).or(down), ..known };
        };
        let link = |(id, fault): (&String, &String)| {
            Some((u64::from_str_radix(id, 16).ok()?, decode(fault)))
        };
        Evidence {
            fault: evidence.fault.as_deref().map(decode),
            links: evidence.links.iter().filter_map(link).collect(),
            is_full: evidence.disk_full,
            is_stopping: evidence.stopping,
            is_unsteady: evidence.unsteady,
            ..known
        }
    }
}

impl ClusterInfo {
    pub(crate) fn quorum(&self) -> Quorum {
        let members = self.known_members().iter();
        let leader = members.clone().find(|it| it.role == "leader" && it.name == self.leader);
        Quorum {
            leader: leader.map(|it| it.id),
            members: members.map(Evidence::from_api).collect(),
        }
    }

    /// The voters that do not count as up.
    pub(crate) fn voters_down(&self) -> impl Iterator<Item = &Member> {
        let quorum = self.quorum();
        self.voters()
            .filter(move |voter| quorum.member(voter.id).is_none_or(|it| !quorum.is_up(it)))
    }
}
