//! Injects and heals faults, and deletes the drill's groups afterwards.

use std::process::{Command, Stdio};
use std::time::Duration;

use http::Method;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout};

use super::client::{LINEARIZABLE_SCRAPE, group_path, parse_group_values, scrape, send};
use super::cluster::HealthyCluster;
use super::command::FaultCommands;
use super::error::Error;
use super::fault::{Fault, Target};
use super::local::LocalCluster;
use super::monitor::HealthMonitor;
use super::progress::Progress;
use super::settings::Settings;
use crate::client::{Client, Endpoint};
use crate::ctl::membership::members;

/// Runs the rounds of a drill against one cluster.
pub(super) struct Runner {
    pub(super) settings: Settings,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) local: Option<LocalCluster>,
    /// The unique id of this drill run, which labels the groups that it pushes.
    pub(super) run: String,
    pub(super) progress: Progress,
    pub(super) commands: FaultCommands,
}

/// What is needed to inject and heal the fault of one round.
pub(super) struct RoundContext<'a> {
    pub(super) fault: Fault,
    pub(super) round: u64,
    pub(super) before: &'a HealthyCluster,
    /// The endpoint index of the replica that the fault hits, if the drill chooses it.
    pub(super) victim: Option<usize>,
}

impl Runner {
    /// The endpoint index of the replica that `--target` selects; only for faults of `--local`.
    pub(super) fn victim(&self, fault: Fault, before: &HealthyCluster) -> Option<usize> {
        if !fault.needs_local() {
            return None;
        }
        let wants_leader = self.settings.target == Target::Leader;
        before.names.iter().position(|name| (*name == before.leader) == wants_leader)
    }

    /// Injects the fault. For a manual or command fault, also waits until `monitor` detects it.
    pub(super) async fn inject(
        &mut self,
        context: &RoundContext<'_>,
        monitor: &HealthMonitor,
    ) -> Result<(), Error> {
        match (context.fault, context.victim, &mut self.local) {
            (Fault::Transfer, ..) => self.transfer(context.before).await,
            (Fault::Manual, ..) => self.wait_for_operator(context, monitor).await,
            (Fault::Command, ..) => self.run_command(context, monitor).await,
            (fault, Some(victim), Some(local)) => block_in_place(|| local.inject(fault, victim)),
            (fault, ..) => Err(Error::NoTarget(fault)),
        }
    }

    /// Heals the fault. Manual faults are left to the operator.
    pub(super) async fn heal(&mut self, context: &RoundContext<'_>) -> Result<(), Error> {
        let wait = self.settings.wait;
        match (context.fault, context.victim, &mut self.local) {
            (Fault::Command, ..) => self.commands.heal().await,
            (fault, Some(victim), Some(local)) => {
                block_in_place(|| local.heal(fault, victim, wait))
            }
            _ => Ok(()),
        }
    }

    /// Asks the cluster to transfer leadership (`--fault transfer`).
    async fn transfer(&self, before: &HealthyCluster) -> Result<(), Error> {
        if before.voters < 2 {
            return Err(Error::OnlyVoter);
        }
        let transferred = members::transfer_leadership(&self.endpoints, self.settings.wait).await;
        transferred.map_err(|err| Error::Transfer(err.into()))
    }

    /// Runs the fault command, and waits for a visible effect; its exit code alone proves nothing.
    async fn run_command(
        &self,
        context: &RoundContext<'_>,
        monitor: &HealthMonitor,
    ) -> Result<(), Error> {
        let fault = self.settings.fault_command.as_ref().expect("the flags were validated");
        let heal = self.settings.heal_command.as_ref().map(|heal| self.shell(context, heal));
        self.commands.inject(self.shell(context, fault), heal).await?;
        let wait = self.settings.wait;
        if self.settings.may_go_unnoticed {
            return Ok(());
        }
        timeout(wait, monitor.wait_for_fault()).await.map_err(|_| Error::CommandUnnoticed(wait))
    }

    /// Prompts the operator to cause a fault (`--fault manual`), and waits until it is detected.
    async fn wait_for_operator(
        &self,
        context: &RoundContext<'_>,
        monitor: &HealthMonitor,
    ) -> Result<(), Error> {
        let wait = self.settings.wait;
        Progress::prompt(&format!(
            "round {}: kill, pause or isolate a replica now (leader: {}, {}); waiting {wait:?}",
            context.round, context.before.leader, context.before.leader_address,
        ));
        let noticed = timeout(wait, monitor.wait_for_fault()).await;
        noticed.map_err(|_| Error::NoManualFault(wait))?;
        Progress::prompt("fault noticed; heal it when you are ready");
        Ok(())
    }

    /// Builds `sh -c command` with the `QUORUMGATE_DRILL_*` variables, without running it.
    fn shell(&self, context: &RoundContext<'_>, command: &str) -> Command {
        let leader = &context.before.leader;
        let at = context.before.names.iter().position(|name| name == leader);
        let endpoint = at.filter(|_| self.endpoints.len() > 1);
        let endpoint = endpoint.and_then(|at| self.endpoints.get(at));
        let mut shell = Command::new("sh");
        shell
            .args(["-c", command])
            .env("QUORUMGATE_DRILL_LEADER", leader)
            .env("QUORUMGATE_DRILL_LEADER_ADDRESS", &context.before.leader_address)
            .env("QUORUMGATE_DRILL_LEADER_ENDPOINT", endpoint.map_or("", |e| e.url.as_str()))
            .env("QUORUMGATE_DRILL_ROUND", context.round.to_string())
            .env("QUORUMGATE_DRILL_RUN", &self.run)
            .stdin(Stdio::null());
        shell
    }
}

/// The delay before a failed cleanup is retried.
const CLEANUP_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Deletes the groups of a run and returns their number. Retries for up to `limit`, because the
/// cluster may still have no leader.
pub(super) async fn delete_run(
    endpoints: &[Endpoint],
    run: &str,
    timeout: Duration,
    limit: Duration,
) -> Result<usize, Error> {
    let deadline = Instant::now() + limit;
    // Any replica can delete them, and the first one may be down.
    for endpoint in endpoints.iter().cycle() {
        match delete_run_at(endpoint, run, timeout).await {
            Err(_) if Instant::now() < deadline => sleep(CLEANUP_RETRY_DELAY).await,
            done => return done,
        }
    }
    Err(Error::NoEndpoints)
}

/// The number of concurrent DELETE requests.
const DELETE_CONCURRENCY: usize = 16;

/// Scrapes and deletes the run's groups through one endpoint, until none is left.
async fn delete_run_at(endpoint: &Endpoint, run: &str, timeout: Duration) -> Result<usize, Error> {
    let failed =
        |request, err| Error::Cleanup { url: endpoint.url.clone(), request, source: Box::new(err) };
    let mut removed = 0;
    loop {
        let mut client = Client::new(endpoint.clone());
        let response = scrape(&mut client, LINEARIZABLE_SCRAPE, timeout).await;
        let response = response.map_err(|err| failed("GET /metrics".to_owned(), err))?;
        let groups: Vec<u64> = parse_group_values(&response.body, run).into_keys().collect();
        if groups.is_empty() {
            return Ok(removed);
        }
        removed += groups.len();
        let chunks = groups.chunks(groups.len().div_ceil(DELETE_CONCURRENCY));
        let removing = chunks.map(|groups| async move {
            let mut client = Client::new(endpoint.clone());
            for path in groups.iter().map(|group| group_path(run, *group)) {
                let err = match send(&mut client, Method::DELETE, &path, timeout).await {
                    Ok(response) if response.status.is_success() => continue,
                    Ok(response) => Error::Client(response.summary()),
                    Err(err) => err,
                };
                return Err(failed(format!("DELETE {path}"), err));
            }
            Ok(())
        });
        futures_util::future::join_all(removing).await.into_iter().collect::<Result<(), _>>()?;
    }
}
