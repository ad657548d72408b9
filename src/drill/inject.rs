//! Injects, holds and heals the fault of a round.

use std::process::{Command, Stdio};
use std::time::Duration;

use tokio::task::block_in_place;
use tokio::time::{sleep, timeout};

use super::cluster::leader;
use super::error::Error;
use super::fault::Fault;
use super::monitor::HealthMonitor;
use super::progress::Progress;
use super::runner::Runner;
use crate::api::cluster::ClusterInfo;
use crate::ctl::membership::change::Change;
use crate::limits::SILENCE_MAX;

/// A shorter silence may end before any probe times out.
const SILENCE_MIN: Duration = Duration::from_secs(3);

pub(super) struct Plan {
    pub(super) fault: Fault,
    pub(super) number: u64,
    pub(super) before: ClusterInfo,
    /// The replica that `--target` selects.
    pub(super) target: String,
    pub(super) election_timeout: Duration,
}

impl Plan {
    /// If the fault must replace the leader: whether by a handover.
    pub(super) fn expects_handover(&self) -> Option<bool> {
        let hits_leader = self.fault.has_target() && self.target == self.before.leader;
        let is_graceful = matches!(self.fault, Fault::Transfer | Fault::Term);
        (hits_leader || self.fault == Fault::Transfer).then_some(is_graceful)
    }
}

impl Runner {
    /// Injects the fault. For a manual or command fault, also waits until `monitor` detects it.
    pub(super) async fn inject(
        &mut self,
        plan: &Plan,
        monitor: &HealthMonitor,
    ) -> Result<(), Error> {
        let (wait, length) = (self.settings.wait, self.length(plan));
        let noticed = || timeout(wait, monitor.wait_for_fault());
        let change = match (plan.fault, &mut self.local) {
            (Fault::Manual, _) => {
                let (number, leader) = (plan.number, leader(&plan.before));
                let hint = if plan.target == leader.name { "" } else { "; choose a follower" };
                Progress::prompt(&format!(
                    "round {number}: kill, pause or isolate a replica now (leader: {}, {}){hint}; waiting {wait:?}",
                    leader.name, leader.address,
                ));
                noticed().await.map_err(|_| Error::Unnoticed(wait))?;
                Progress::prompt("fault noticed; heal it when you are ready");
                return Ok(());
            }
            (Fault::Command, _) => {
                let fault = self.settings.fault_command.as_ref().expect("the flags were validated");
                let heal = self.settings.heal_command.as_ref().map(|heal| self.shell(plan, heal));
                self.commands.inject(self.shell(plan, fault), heal).await?;
                if !self.settings.may_go_unnoticed {
                    noticed().await.map_err(|_| Error::CommandUnnoticed(wait))?;
                }
                return Ok(());
            }
            _ if plan.before.voter_count() < 2 => return Err(Error::OnlyVoter),
            (Fault::Transfer, _) => Change::TransferLeader(None),
            (fault, Some(local)) => return block_in_place(|| local.inject(fault, &plan.target)),
            (Fault::Stop, None) => Change::Fault(&plan.target, length.as_millis().try_into().ok()),
            (_, None) => Change::Fault(&plan.target, None),
        };
        let requested = change.request(&self.cluster.endpoints, wait).await;
        requested.map_err(|err| Error::Rejected(plan.fault, err.into()))
    }

    /// The minimum duration. A live silence has a fixed length, which must cover an election.
    pub(super) fn length(&self, plan: &Plan) -> Duration {
        let half = self.settings.duration / 2;
        match (plan.fault, &self.local) {
            (Fault::Transfer, _) => self.settings.duration / 5,
            (Fault::Stop, None) => {
                // Requests to the replica would otherwise only be slow, and hide the failures.
                (half + self.settings.load.timeout)
                    .max(4 * plan.election_timeout)
                    .clamp(SILENCE_MIN, SILENCE_MAX)
            }
            _ => half,
        }
    }

    /// Keeps the fault active. A local leader stays down until another is elected: if it returned
    /// earlier, that would test no failover. Of a live replica, the drill needs evidence that it failed.
    pub(super) async fn hold(&self, plan: &Plan, monitor: &HealthMonitor) -> Result<(), Error> {
        sleep(self.length(plan)).await;
        let (wait, mut observed) = (self.settings.wait, monitor.observed.subscribe());
        if plan.fault.has_target() && self.local.is_none() {
            timeout(wait, monitor.wait_for_fault()).await.map_err(|_| Error::Unnoticed(wait))?;
        } else if plan.fault.has_target() && plan.target == plan.before.leader {
            let elected = timeout(wait, observed.wait_for(|it| it.had_election)).await;
            elected.map(drop).map_err(|_| Error::NoNewLeader(plan.target.clone(), wait))?;
        }
        Ok(())
    }

    /// A live replica resumes by itself, or its supervisor restarts it.
    pub(super) async fn heal(&mut self, plan: &Plan) -> Result<(), Error> {
        match self.local.as_mut().filter(|_| plan.fault.has_target()) {
            Some(local) => {
                block_in_place(|| local.heal(plan.fault, &plan.target, self.settings.wait))
            }
            None => self.commands.heal(self.settings.command_timeout).await,
        }
    }

    /// Builds `sh -c command` with the `QUORUMGATE_DRILL_*` variables, without running it.
    fn shell(&self, plan: &Plan, command: &str) -> Command {
        let (leader, record) = (leader(&plan.before), &self.record);
        let mut endpoints = record.endpoints.iter().enumerate().filter(|_| record.names.len() > 1);
        let endpoint = endpoints.find(|(at, _)| record.name(*at) == leader.name);
        let mut shell = Command::new("sh");
        shell
            .args(["-c", command])
            .env("QUORUMGATE_DRILL_TARGET", &plan.target)
            .env("QUORUMGATE_DRILL_LEADER", &leader.name)
            .env("QUORUMGATE_DRILL_LEADER_ADDRESS", &leader.address)
            .env("QUORUMGATE_DRILL_LEADER_ENDPOINT", endpoint.map_or("", |(_, url)| url))
            .env("QUORUMGATE_DRILL_ROUND", plan.number.to_string())
            .env("QUORUMGATE_DRILL_RUN", &record.run)
            .stdin(Stdio::null());
        shell
    }
}
