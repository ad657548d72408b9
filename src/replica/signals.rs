//! What a replica reports about itself: to peers, probes, the status, self-metrics and the log.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::Replica;
use super::running::Running;
use super::status::{self, ClusterStatus};
use crate::api::cluster::{Heartbeats, Issue};
use crate::group::{BatchFormat, Shared};
use crate::health::{Health, HealthLogger, Verdict, shared_nodes};
use crate::pb::v1;
use crate::runtime::{blocking, spawn};
use crate::telemetry::StateGauges;
use crate::write::UpgradeStatus;

/// How often health issues are evaluated for the log.
const HEALTH_LOG_INTERVAL: Duration = Duration::from_secs(1);

impl Replica {
    /// What this replica reports about itself to peers.
    pub(super) fn describe(&self) -> v1::IdentifyResponse {
        let (state, uptime_ms) = (self.state(), Some(self.peer_table().uptime.now_ms()));
        let stored = v1::IdentifyResponse { uptime_ms, ..state.describe(self.processes()) };
        let Some(running) = self.maybe_running() else { return stored };
        let Verdict { health, lacks_quorum, .. } = self.verdict(&running);
        let stopping_since_nanos = self.stopping_since().map(|at| at.0);
        v1::IdentifyResponse {
            ready: health.is_ready(),
            lacks_quorum,
            stopping_since_nanos,
            ..running.describe(&state, stored)
        }
    }

    pub(super) fn verdict(&self, running: &Running) -> Verdict {
        let failure = self.inner.failure.borrow().clone();
        let leaving = self.is_leaving().then_some("this replica is about to be removed");
        let drain_reason =
            self.is_stopping().then_some("this replica is shutting down").or(leaving);
        Verdict::new(running.health.sample(&self.state(), failure, drain_reason))
    }

    /// The results for `/-/healthy` and `/-/ready`.
    pub(crate) fn health(&self) -> Health {
        match self.maybe_running() {
            Some(running) => self.verdict(&running).health,
            None => Health::starting(self.why_not_running(), self.inner.failure.borrow().clone()),
        }
    }

    fn shared_nodes(&self, verdict: &Verdict) -> Vec<Issue> {
        shared_nodes(&verdict.sample, &self.state().options.node_name, self.peer_table())
    }

    /// Like [`Replica::health`], but stays ready without a quorum while the state is at most `max` old.
    pub(crate) fn health_for_stale_reads(&self, max: Duration) -> Health {
        let Some(running) = self.maybe_running() else { return self.health() };
        self.verdict(&running).health_for_stale_reads(max)
    }

    /// The progress of the log format upgrade; `None`: Raft is not running.
    pub(crate) fn upgrade(&self) -> Option<UpgradeStatus> {
        Some(self.maybe_running()?.formats.status())
    }

    /// The use and the capacity of each limit that all jobs share, and the percentage of that use which is
    /// kept free for the largest push.
    pub(crate) fn shared_limits(&self) -> Vec<(Shared, [u64; 3])> {
        let Some(running) = self.maybe_running() else { return Vec::new() };
        let (capacities, view) = (&running.members.capacities, running.raft.machine.view());
        let memory = capacities.smallest().if_limited();
        let memory =
            memory.map(|it| (Shared::Memory, [it.used(), it.total(), it.reserved_percent()]));
        let baselines =
            Some((Shared::Baselines, capacities.flags.writer_series)).filter(|it| it.1 > 0);
        let others = capacities.limits(BatchFormat::NEWEST).list().chain(baselines);
        let others = others.map(|(limit, max)| (limit, [view.totals.of(limit), max, 0]));
        memory.into_iter().chain(others).collect()
    }

    /// The cluster as this replica sees it, also without a leader.
    pub(crate) fn status(&self) -> ClusterStatus {
        let mut status = match self.maybe_running() {
            Some(running) => {
                let verdict = self.verdict(&running);
                let notices = self.shared_nodes(&verdict);
                let mut status = status::from_running(&running, verdict);
                for me in status.members.iter_mut().filter(|it| it.id == running.identity.node) {
                    self.state().options.tls_mode().clone_into(&mut me.tls_mode);
                }
                status.info.notices = notices;
                status
            }
            None => status::without_cluster(&self.state(), self.processes()),
        };
        status.info.notices.extend(self.kubernetes_error().map(|text| {
            let remedy = "check the release's Role, and the pod's network path to the API server";
            Issue::notice("kubernetes_api", text, remedy)
        }));
        if self.state().options.host.as_ref().is_some_and(|it| it.falls_back()) {
            let text = "the peer port lets anyone in, because a replica has no TLS".to_owned();
            let remedy =
                "give the peer secret to each member whose TLS is off or unknown, or remove it";
            status.info.notices.push(Issue::notice("plaintext_peer", text, remedy));
        }
        status
    }

    fn kubernetes_error(&self) -> Option<String> {
        self.state().options.host.as_ref()?.kubernetes_error()
    }

    pub(crate) fn heartbeats(&self) -> Heartbeats {
        self.maybe_running().and_then(|running| status::heartbeats(&running)).unwrap_or_default()
    }

    /// The Raft and storage gauges of the self-metrics.
    pub(crate) fn gauges(&self) -> StateGauges {
        // Measuring sizes on disk blocks.
        blocking::in_place(|| {
            let gauges = if let Some(running) = self.maybe_running() {
                let verdict = self.verdict(&running);
                let has_shared_node = !self.shared_nodes(&verdict).is_empty();
                StateGauges { has_shared_node, ..status::gauges(&running, &verdict) }
            } else {
                let health_issues = self.status().troubles.iter().map(|it| it.issue).collect();
                StateGauges { health_issues, ..StateGauges::default() }
            };
            let gauges =
                StateGauges { has_kubernetes_error: self.kubernetes_error().is_some(), ..gauges };
            if self.maybe_running().is_some_and(|running| !running.disk.is_readable()) {
                return gauges;
            }
            let usage = self.local().data_dir.set_aside_usage();
            StateGauges {
                set_aside_directories: usage.directories,
                set_aside_bytes: usage.bytes,
                set_aside_diverged: usage.diverged,
                ..gauges
            }
        })
    }

    /// Whether `running` is still the current Raft instance.
    pub(super) fn is_current(&self, running: &Arc<Running>) -> bool {
        self.maybe_running().is_some_and(|current| Arc::ptr_eq(&current, running))
    }

    /// Spawns a task that checks a silent leader and logs health issues, for as long as the current Raft instance runs.
    pub(super) fn spawn_health_logger(&self) {
        let replica = self.clone();
        spawn(async move {
            let Ok(running) = replica.running() else { return };
            let mut logger = HealthLogger::default();
            let mut ticks = running.raft.ticks.every(HEALTH_LOG_INTERVAL);
            // A failure is logged once, when the process exits.
            let has_failed = || replica.inner.failure.borrow().is_some();
            while replica.is_current(&running) && !replica.is_stopping() && !has_failed() {
                logger.log(&replica.verdict(&running).conditions, Instant::now());
                // A replica that receives no heartbeats may still reach the leader. A read shows that.
                let patience = running.raft.timing.alive_for() / 4;
                if running.health.silence().is_none_or(|it| it > patience) {
                    let deadline = Instant::now() + HEALTH_LOG_INTERVAL / 2;
                    if running.engine.reader.read_index(deadline).await.is_ok() {
                        running.health.outcomes.record_read();
                    }
                }
                ticks.tick().await;
            }
        });
    }
}
