//! Where a drill takes place, and what happens there: faults and how they are healed.

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::Whole;
use super::command::Commands;
use super::fault::{Fault, Target};
use super::local::Local;
use super::progress::Progress;
use super::settings::Settings;
use super::watch::Watch;
use crate::ctl::client::Client;
use crate::ctl::endpoint::Endpoint;
use crate::ctl::members;

/// A cluster that is drilled.
pub(super) struct Stage {
    pub(super) settings: Settings,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) local: Option<Local>,
    pub(super) run: Arc<str>,
    pub(super) progress: Progress,
    pub(super) commands: Commands,
}

/// The round in which something is to happen.
pub(super) struct Scene<'a> {
    pub(super) fault: Fault,
    pub(super) round: usize,
    pub(super) before: &'a Whole,
    /// The endpoint of the replica that it befalls, if that is known.
    pub(super) victim: Option<usize>,
}

impl Stage {
    /// The endpoint of the replica that a fault is to befall, if that is for the drill to say.
    pub(super) fn victim(&self, fault: Fault, before: &Whole) -> Option<usize> {
        if !fault.needs_local() {
            return None;
        }
        let leads = |name: &String| *name == before.leader;
        before.names.iter().position(|name| match self.settings.target {
            Target::Leader => leads(name),
            Target::Follower => !leads(name),
        })
    }

    /// Has it happen, while somebody watches.
    pub(super) async fn inject(&mut self, scene: &Scene<'_>, watch: &Watch) -> Result<(), String> {
        match (scene.fault, scene.victim, &mut self.local) {
            (Fault::Transfer, ..) => self.transfer(scene.before).await,
            (Fault::Manual, ..) => self.wait_for_operator(scene, watch).await,
            (Fault::Command, ..) => match self.settings.fault_command.clone() {
                Some(command) => {
                    let heal = self.settings.heal_command.as_ref();
                    let heal = heal.map(|heal| self.shell(scene, heal));
                    self.commands.fault(self.shell(scene, &command), heal).await?;
                    self.until_noticed(watch).await
                }
                None => Ok(()),
            },
            (fault, Some(victim), Some(local)) => block_in_place(|| local.inject(fault, victim)),
            (fault, ..) => Err(format!("nobody to have a {} befall", fault.name())),
        }
    }

    /// Undoes it, as far as that is for the drill to do.
    pub(super) async fn heal(&mut self, scene: &Scene<'_>) -> Result<(), String> {
        let wait = self.settings.wait;
        match (scene.fault, scene.victim, &mut self.local) {
            (Fault::Command, ..) => self.commands.heal().await,
            (fault, Some(victim), Some(local)) => {
                block_in_place(|| local.heal(fault, victim, wait))
            }
            _ => Ok(()),
        }
    }

    async fn transfer(&self, before: &Whole) -> Result<(), String> {
        if before.voters < 2 {
            return Err("the cluster has one voter: nobody to hand the lead to".to_owned());
        }
        let transferred = members::transfer_lead(&self.endpoints, self.settings.wait).await;
        transferred.map_err(|why| {
            format!("leader transfer: {why}; there are also --fault manual and --fault-command")
        })
    }

    /// A command that hits nobody proves nothing, however well it ends.
    async fn until_noticed(&self, watch: &Watch) -> Result<(), String> {
        let wait = self.settings.wait;
        if self.settings.may_go_unnoticed {
            return Ok(());
        }
        timeout(wait, watch.noticed()).await.map_err(|_| {
            format!(
                "the fault command succeeded, and the cluster was whole and had the same leader for \
                 {wait:?} (--wait); if it is not meant to take anybody away: --may-go-unnoticed"
            )
        })
    }

    async fn wait_for_operator(&self, scene: &Scene<'_>, watch: &Watch) -> Result<(), String> {
        let wait = self.settings.wait;
        Progress::insist(&format!(
            "round {}: kill, pause or isolate a replica now (leader: {}, {}); waiting {wait:?}",
            scene.round, scene.before.leader, scene.before.leader_address,
        ));
        let noticed = timeout(wait, watch.noticed()).await;
        noticed.map_err(|_| format!("nothing happened to the cluster within {wait:?} (--wait)"))?;
        Progress::insist("noticed; heal it whenever you like");
        Ok(())
    }

    fn shell(&self, scene: &Scene<'_>, command: &str) -> Command {
        let leader = &scene.before.leader;
        let at = scene.before.names.iter().position(|name| name == leader);
        let endpoint = at.filter(|_| self.endpoints.len() > 1);
        let endpoint = endpoint.and_then(|at| self.endpoints.get(at));
        let mut shell = Command::new("sh");
        shell
            .args(["-c", command])
            .env("QUORUMGATE_DRILL_LEADER", leader)
            .env("QUORUMGATE_DRILL_LEADER_ADDRESS", &scene.before.leader_address)
            .env("QUORUMGATE_DRILL_LEADER_ENDPOINT", endpoint.map_or("", |e| e.shown.as_str()))
            .env("QUORUMGATE_DRILL_ROUND", scene.round.to_string())
            .env("QUORUMGATE_DRILL_RUN", &*self.run)
            .stdin(Stdio::null());
        shell
    }
}

/// Before groups that could not be removed are tried again.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);

/// Removes the groups of a run; how many were there. Tries again for as long as `limit`: the cluster
/// may still be without a leader.
pub(super) async fn sweep(
    endpoints: &[Endpoint],
    run: &str,
    timeout: Duration,
    limit: Duration,
) -> Result<usize, String> {
    let deadline = Instant::now() + limit;
    // Any replica will do, and the first may be the one that is away.
    for endpoint in endpoints.iter().cycle() {
        match sweep_at(endpoint, run, timeout).await {
            Err(_) if Instant::now() < deadline => sleep(SWEEP_PAUSE).await,
            done => return done,
        }
    }
    Err("there are no endpoints".to_owned())
}

/// Does so through one endpoint, until none is left.
async fn sweep_at(endpoint: &Endpoint, run: &str, timeout: Duration) -> Result<usize, String> {
    let mut removed = 0;
    loop {
        let mut client = Client::new(endpoint.clone());
        let answer = client.scrape(Instant::now() + timeout).await;
        let answer = answer.map_err(|why| format!("{}: GET /metrics: {why}", endpoint.shown))?;
        let groups: Vec<u64> = super::client::shown(&answer.body, run).into_keys().collect();
        if groups.is_empty() {
            return Ok(removed);
        }
        removed += groups.len();
        remove(endpoint, run, groups, timeout).await?;
    }
}

/// Groups that are removed at once.
const REMOVED_AT_ONCE: usize = 16;

async fn remove(
    endpoint: &Endpoint,
    run: &str,
    groups: Vec<u64>,
    timeout: Duration,
) -> Result<(), String> {
    let share = groups.len().div_ceil(REMOVED_AT_ONCE).max(1);
    let removing = groups.chunks(share).map(|groups| async move {
        let mut client = Client::new(endpoint.clone());
        for group in groups {
            let path = super::client::group_path(run, *group);
            let deadline = Instant::now() + timeout;
            let answer = client.exchange(Method::DELETE, &path, &[], "", deadline).await;
            let why = match answer {
                Ok(answer) if answer.status.is_success() => continue,
                Ok(answer) => answer.summary(),
                Err(err) => err.to_string(),
            };
            return Err(format!("{}: DELETE {path}: {why}", endpoint.shown));
        }
        Ok(())
    });
    let done: Result<Vec<()>, String> =
        futures_util::future::join_all(removing).await.into_iter().collect();
    done.map(|_| ())
}
