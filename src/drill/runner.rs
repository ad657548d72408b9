//! The state of a drill: its set-up, and its cleanup.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::block_in_place;
use tokio::time::{Instant, timeout};

use super::cluster::{Cluster, POLL_INTERVAL};
use super::command::FaultCommands;
use super::error::Error;
use super::fault::{Fault, Target};
use super::local::LocalCluster;
use super::progress::Progress;
use super::record::Outcome;
use super::round::DrillRecord;
use super::series::Pool;
use super::settings::Settings;
use super::workload::Workload;
use crate::time::clock::UnixNanos;

/// How long the deletion of the groups is retried.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long cancelled pushes may still be in flight in a healthy cluster.
const IN_FLIGHT_GRACE: Duration = Duration::from_millis(500);
/// A timed-out push may still be applied for this long (see `--limits.request-timeout`).
const LATE_PUSH_WINDOW: Duration = Duration::from_secs(11);

/// Outlives the rounds, so that an interrupted drill can heal, clean up and report.
pub(super) struct Runner {
    pub(super) settings: Settings,
    pub(super) cluster: Cluster,
    pub(super) local: Option<LocalCluster>,
    pub(super) progress: Progress,
    pub(super) commands: FaultCommands,
    pub(super) pool: Arc<Mutex<Pool>>,
    pub(super) record: DrillRecord,
    /// Set once there are groups to delete.
    workload: Option<Arc<Workload>>,
}

impl Runner {
    pub(super) fn new(settings: &Settings, start: UnixNanos) -> Runner {
        let progress = Progress { quiet: settings.quiet };
        let run = format!("{:x}-{:x}", start.0 / 1_000_000_000, std::process::id());
        Runner {
            settings: settings.clone(),
            cluster: Cluster { endpoints: settings.endpoints.clone(), ..Cluster::default() },
            local: None,
            progress,
            commands: FaultCommands::new(progress, settings.command_timeout),
            // Above the values of earlier drills, whose pushes may still arrive.
            pool: Arc::new(Mutex::new(Pool::starting_after(start.0.unsigned_abs() / 1000))),
            record: DrillRecord { run, ..DrillRecord::default() },
            workload: None,
        }
    }

    /// Waits for a healthy cluster, and shows that each endpoint accepts pushes and scrapes.
    pub(super) async fn set_up(&mut self) -> Result<Arc<Workload>, Error> {
        if let Some(replicas) = self.settings.local {
            self.start_local(replicas)?;
        } else if self.settings.allow_degraded {
            self.cluster.accept_degraded().await;
        }
        self.wait_for_startup().await?;
        let Runner { settings, cluster, record, .. } = self;
        record.endpoints = cluster.endpoints.iter().map(|endpoint| endpoint.url.clone()).collect();
        let names =
            cluster.statuses().await.into_iter().map(|info| info.map(|it| Some(it.replica)));
        record.names = names.collect::<Result<_, _>>()?;
        let mut workload = Workload::new(settings, cluster.flags().await);
        record.remarks.extend(cluster.excused.iter().map(|it| format!("{it} was already down")));
        record.remarks.extend(workload.flags.max_staleness.map(|limit| {
            format!(
                "--read.consistency=stale: scrapes under load may lack the pushes of the last \
                 {limit:?} (--read.max-staleness); the check after each round is linearizable"
            )
        }));
        if settings.target == Target::Follower && settings.faults.contains(&Fault::Transfer) {
            record.remarks.push("--target follower does not apply to --fault transfer".to_owned());
        }
        workload.claim(cluster.endpoints.first().ok_or(Error::NoEndpoints)?).await?;
        let workload = self.workload.insert(Arc::new(workload));
        for endpoint in &cluster.endpoints {
            workload.create_series(endpoint).await?;
        }
        Ok(Arc::clone(workload))
    }

    /// Starts the cluster of `--local`. Skips the faults that this machine does not support.
    fn start_local(&mut self, replicas: usize) -> Result<(), Error> {
        let Runner { settings, record, progress, .. } = self;
        settings.faults.retain(|&fault| {
            let Err(why) = LocalCluster::check_supported(fault) else { return true };
            progress.print(&format!("SKIPPED: {fault}: {why}"));
            record.skipped.push((fault, why.to_string()));
            false
        });
        if settings.faults.is_empty() {
            let reasons = record.skipped.iter().map(|(fault, why)| format!("{fault}: {why}"));
            return Err(Error::NoSupportedFault(reasons.collect()));
        }
        progress.print(&format!("starting {replicas} replicas"));
        let local = block_in_place(|| LocalCluster::start(replicas, settings, &record.run))?;
        self.cluster.endpoints = self.local.insert(local).endpoints()?;
        Ok(())
    }

    /// Waits until the cluster is healthy for the first time. Fails early if a local replica exits.
    async fn wait_for_startup(&mut self) -> Result<(), Error> {
        let deadline = Instant::now() + self.settings.wait;
        self.record.cluster = loop {
            let why = match self.cluster.wait_until_healthy(5 * POLL_INTERVAL, false).await {
                Ok(cluster) => break cluster,
                Err(why) => why,
            };
            self.local.as_mut().and_then(LocalCluster::find_exited).map_or(Ok(()), Err)?;
            if Instant::now() > deadline {
                return Err(Error::StartupTimeout { wait: self.settings.wait, source: why.into() });
            }
        };
        Ok(())
    }

    /// Retries a failed heal command, and waits for the pushes that may still arrive.
    pub(super) async fn settle(&mut self) {
        let healed = self.commands.heal(self.settings.command_timeout).await;
        self.record.errors.extend(healed.err().map(|err| err.to_string()));
        let mut pushes = self.record.rounds.iter().flat_map(|round| &round.requests.pushes);
        if self.local.is_none() && pushes.any(|push| push.outcome == Outcome::Unknown) {
            self.progress.print("waiting for timed-out pushes to settle before the cleanup");
            tokio::time::sleep(LATE_PUSH_WINDOW).await;
        }
    }

    /// Deletes the drill's groups from a live cluster.
    pub(super) async fn clean_up(&self) -> Result<(), Error> {
        let (Some(workload), None) = (&self.workload, &self.local) else { return Ok(()) };
        let deadline = Instant::now() + CLEANUP_TIMEOUT;
        let deleted = workload.delete(&self.cluster.endpoints, IN_FLIGHT_GRACE, deadline);
        let deleted = timeout(2 * CLEANUP_TIMEOUT, deleted).await.map_err(Error::client).flatten();
        deleted.map_err(|why| Error::GroupsLeft(why.into()))
    }
}
