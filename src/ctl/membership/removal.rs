//! The plan of a command that removes members: its output, and the checks that catch operator mistakes.

use std::collections::BTreeSet;
use std::io::Write;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::api::cluster::Member;
use crate::ctl::args::Format;
use crate::ctl::remote::failover::RETRY_PAUSE;
use crate::ctl::remote::peers::Cluster;
use crate::ctl::{Answer, Failure, table};
use crate::quorum::{Ability, Quorum, majority};

const SETTLE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// Which members stay and which are removed, according to one replica's view of the cluster.
pub(in crate::ctl) struct RemovalPlan {
    cluster_id: String,
    endpoint: String,
    quorum: Quorum,
    pub(in crate::ctl) keep: Vec<Member>,
    /// In the order of removal.
    pub(in crate::ctl) remove: Vec<Member>,
    /// Names that the operator wants to keep and that no member has.
    unknown: Vec<String>,
    /// The target voter count afterwards; 0 if there is none or the replica does not report it.
    target_voters: usize,
}

impl RemovalPlan {
    /// The plan of `ctl member remove`.
    pub(super) fn for_member(cluster: &Cluster, id: u64) -> RemovalPlan {
        RemovalPlan::new(cluster, |member| member.id != id)
    }

    /// The plan of `ctl member keep`.
    pub(super) fn for_all_except(cluster: &Cluster, names: &BTreeSet<&str>) -> RemovalPlan {
        let plan = RemovalPlan::new(cluster, |member| names.contains(member.name.as_str()));
        let unknown = names.iter().filter(|name| plan.keep.iter().all(|kept| kept.name != **name));
        let unknown = unknown.map(|name| (*name).to_owned()).collect();
        RemovalPlan { unknown, target_voters: names.len(), ..plan }
    }

    fn new(cluster: &Cluster, stays: impl Fn(&Member) -> bool) -> RemovalPlan {
        let (keep, mut remove): (Vec<_>, Vec<_>) =
            cluster.info.members.iter().cloned().partition(stays);
        // Healthy voters last: each removal makes the next one safer.
        remove.sort_by_key(|member| (member.reachable, member.voter, member.cause.is_none()));
        RemovalPlan {
            cluster_id: cluster.info.cluster_id.clone(),
            endpoint: cluster.endpoint.clone(),
            quorum: cluster.info.quorum(),
            keep,
            remove,
            unknown: Vec::new(),
            target_voters: cluster.info.voters_wanted,
        }
    }

    pub(super) fn removed_names(&self) -> Vec<&str> {
        names(&self.remove, |_| true)
    }

    /// Plans again for a moment while `check` fails: the status may predate a restart or an election, or
    /// come from a replica that is cut off.
    pub(super) async fn settled(
        cluster: &mut Cluster,
        plan: impl Fn(&Cluster) -> RemovalPlan,
        check: impl Fn(&RemovalPlan) -> Result<(), Failure>,
    ) -> RemovalPlan {
        let deadline = Instant::now() + SETTLE_TIMEOUT.min(cluster.timeout);
        let mut endpoints = cluster.endpoints.clone();
        while check(&plan(cluster)).is_err() && Instant::now() < deadline {
            sleep(RETRY_PAUSE).await;
            endpoints
                .rotate_left(usize::from(cluster.info.quorum().ability_now() < Ability::Commit));
            let Ok(newer) = Cluster::find(&endpoints, cluster.timeout).await else { break };
            *cluster = newer;
        }
        plan(cluster)
    }

    fn voters_left(&self) -> Vec<u64> {
        self.keep.iter().filter(|member| member.voter).map(|member| member.id).collect()
    }

    fn reachable_voters_removed(&self) -> Vec<&str> {
        names(&self.remove, |member| member.voter && member.reachable)
    }

    fn reject(&self, text: String) -> Result<(), Failure> {
        Err(Failure::rejected(&self.endpoint, text))
    }

    /// Rejects a removal that the leader would reject.
    pub(super) fn check_quorum(&self, force: bool) -> Result<(), Failure> {
        let removed: Vec<u64> = self.remove.iter().map(|member| member.id).collect();
        let mut steps = self.quorum.check_removals(&removed, force);
        if steps.is_err() {
            // An objection to the result is easier to understand than one to a step.
            steps = self.quorum.check_change(&self.voters_left(), force).and(steps);
        }
        steps.or_else(|why| self.reject(why.to_string()))
    }

    /// Rejects removing reachable voters if the list of names looks mistyped.
    pub(super) fn check_names(&self) -> Result<(), Failure> {
        let known = self.target_voters - self.unknown.len();
        let removed = self.reachable_voters_removed();
        if removed.is_empty() || known >= majority(self.target_voters) {
            return Ok(());
        }
        self.reject(format!(
            "only {known} of the {} names are members (unknown: {}), and reachable voters would be \
             removed ({}); correct the names, or use --force",
            self.target_voters,
            self.unknown.join(", "),
            removed.join(", ")
        ))
    }

    /// Rejects using up the failure tolerance on a reachable voter while another voter is down: the
    /// operator probably meant the one that is down.
    pub(super) fn check_not_the_wrong_voter(&self) -> Result<(), Failure> {
        let is_up = |it: &Member| self.quorum.member(it.id).is_some_and(|it| self.quorum.is_up(it));
        let removed = names(&self.remove, |member| member.voter && is_up(member));
        let down = names(&self.keep, |member| member.voter && !is_up(member));
        let tolerance = self.quorum.with_voters(&self.voters_left()).failure_tolerance();
        if removed.is_empty() || down.is_empty() || tolerance > 0 {
            return Ok(());
        }
        self.reject(format!(
            "{} is a reachable voter, and one more failure would end the quorum without it; first start \
             or remove the voters that are down ({}), or use --force",
            removed.join(", "),
            down.join(", ")
        ))
    }

    /// Prints the plan before anything is changed. With `-o json` it is part of the result instead.
    pub(in crate::ctl) fn print(&self, output: Format, out: &mut dyn Write) {
        if !output.json {
            // A closed pipe must not cancel the command. Other errors recur when the result is written.
            writeln!(out, "{}", self.text()).and_then(|()| out.flush()).unwrap_or(());
        }
    }

    fn text(&self) -> String {
        let mut rows = vec![("cluster", format!("{} at {}", self.cluster_id, self.endpoint))];
        rows.extend(self.keep.iter().map(|member| ("keep", describe_member(member))));
        rows.extend(self.remove.iter().map(|member| ("remove", describe_member(member))));
        rows.extend(self.unknown.iter().map(|name| ("not a member", name.clone())));
        let voters = self.voters_left().len();
        rows.push((
            "voters afterwards",
            crate::ctl::status::cluster::format_voters(voters, self.target_voters),
        ));
        let mut text = table::pairs(&rows);
        if voters < self.target_voters && self.unknown.is_empty() && !self.remove.is_empty() {
            text.push_str(
                "The cluster warns until it reaches its target voter count; `ctl member keep` sets that \
                 number.\n",
            );
        }
        text
    }

    /// The result of `--dry-run`.
    pub(in crate::ctl) fn dry_run(&self, output: Format) -> Answer {
        self.done(output, crate::ctl::DRY_RUN, json!({ "dry_run": true }))
    }

    /// The result: a line of text below the plan, or `document` with the plan added.
    pub(in crate::ctl) fn done(&self, output: Format, text: &str, document: Value) -> Answer {
        let plan = json!({
            "cluster_id": self.cluster_id,
            "keep": names(&self.keep, |_| true),
            "remove": self.removed_names(),
            "not_members": self.unknown,
            "voters": self.voters_left().len(),
            "voters_wanted": self.target_voters,
        });
        Answer::formatted(output, &table::with_fields(document, [("plan", plan)]), text)
    }
}

fn names(members: &[Member], selects: impl Fn(&Member) -> bool) -> Vec<&str> {
    members.iter().filter(|member| selects(member)).map(|member| member.name.as_str()).collect()
}

fn describe_member(member: &Member) -> String {
    let role = if member.voter { "voter" } else { "learner" };
    let state = if member.reachable { "reachable" } else { "unreachable" };
    let cause = member
        .cause
        .iter()
        .filter(|_| member.reachable)
        .flat_map(|it| [", cause: ", it])
        .collect::<String>();
    format!("{} ({role}, {state}{cause})", member.name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::cluster::ClusterInfo;

    /// `+` is a reachable voter, `-` an unreachable one, `l` a reachable learner.
    fn plan(keep: &str, remove: &str, unknown: usize) -> RemovalPlan {
        let member = |(kind, id)| Member {
            id,
            voter: kind != 'l',
            reachable: kind != '-',
            ..Member::default()
        };
        let members: Vec<_> = keep.chars().chain(remove.chars()).zip(0..).map(member).collect();
        RemovalPlan {
            cluster_id: String::new(),
            endpoint: String::new(),
            keep: members[..keep.len()].to_vec(),
            remove: members[keep.len()..].to_vec(),
            quorum: ClusterInfo { members, ..ClusterInfo::default() }.quorum(),
            unknown: vec![String::new(); unknown],
            target_voters: keep.len() + unknown,
        }
    }

    #[test]
    fn reachable_voters_are_removed_only_if_most_names_are_members() {
        for (keep, remove, unknown, allowed) in [
            ("+", "++", 2, false),
            ("+", "+", 1, false),
            ("++", "+", 3, false),
            // Replacing one member, scaling down, and scaling up.
            ("++", "+", 1, true),
            ("+l", "++", 1, true),
            ("+++", "++", 0, true),
            ("+", "++", 0, true),
            ("+", "", 6, true),
            // No reachable voter is removed.
            ("++", "-l", 3, true),
        ] {
            let checked = plan(keep, remove, unknown).check_names();
            assert_eq!(checked.is_ok(), allowed, "{keep} without {remove}, {unknown} unknown");
        }
    }

    #[test]
    fn a_reachable_voter_stays_if_one_that_is_down_was_probably_meant() {
        for (keep, remove, allowed) in [
            ("+++-", "+", false),
            ("++-", "+", false),
            ("+++-", "-", true),
            ("++-", "l", true),
            ("++", "+", true),
            ("+++++-", "+", true),
        ] {
            let checked = plan(keep, remove, 0).check_not_the_wrong_voter();
            assert_eq!(checked.is_ok(), allowed, "{keep} without {remove}");
        }
    }
}
