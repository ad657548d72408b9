//! Chooses the credentials and the mode of the peer port, and records the end of a move to TLS.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::Error;
use crate::grpc::PeerSecurity;
use crate::grpc::plaintext::{self, Cluster, Response};
use crate::os::private;
use crate::replica::Replica;
use crate::settings::Settings;
use crate::telemetry::Metrics;
use crate::tls::peers::PeerCredentials::Generated;
use crate::tls::peers::{Mode, PeerSettings, PeerTls, generate_secret};
use crate::write::UpgradePhase;

/// A file in the data directory, with the id of the cluster in which the mode `auto` has become `require`.
const REQUIRED: &str = "PEER_TLS_REQUIRED";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Loads the credentials, unless they come from Kubernetes.
pub(super) fn security(settings: &Settings, metrics: &Metrics) -> Result<PeerSecurity, Error> {
    let Some(cluster) = &settings.cluster else { return Ok(PeerSecurity::default()) };
    let (mode, presented, also_trusted) =
        match (cluster.tls.clone(), &settings.generated_secret_file) {
            // On the way between a generated secret and other credentials, it takes the place of plaintext.
            (Some(PeerSettings { mode, credentials }), _) => {
                match (mode, settings.generated_secrets().find(|it| it.exists()).map(Generated)) {
                    (Mode::Accept, Some(generated)) => (mode, Some(generated), Some(credentials)),
                    (Mode::Prefer, generated) => (mode, Some(credentials), generated),
                    _ => (mode, Some(credentials), None),
                }
            }
            _ if settings.kubernetes_secret.is_some() => (Mode::Auto, None, None),
            (None, Some(file)) => (Mode::Auto, Some(Generated(create_if_missing(file)?)), None),
            (None, None) => return Ok(PeerSecurity::default()),
        };
    let security = PeerSecurity::for_replica(mode, also_trusted.is_some());
    if let Some(presented) = presented {
        let tls = PeerTls::load_and_watch(presented, also_trusted, metrics);
        security.set_credentials(tls.map_err(|err| Error::PeerTls(err.to_string()))?);
    }
    Ok(security)
}

fn create_if_missing(file: &Path) -> Result<PathBuf, Error> {
    if !file.exists() {
        let secret = generate_secret().map_err(|why| Error::PeerTls(why.to_owned()))? + "\n";
        private::write(file, secret.as_bytes(), false).map_err(|err| {
            let file = file.display();
            Error::PeerTls(format!("cannot create {file}: {err} (--cluster.generated-secret-file)"))
        })?;
    }
    Ok(file.to_owned())
}

/// How the addresses of `--cluster.join` respond to plaintext.
pub(super) async fn probe_peers(settings: &Settings) -> Vec<Response> {
    join_all(settings.cluster_join.iter().map(|it| plaintext::probe(it))).await
}

/// Allows plaintext during a move to TLS, and ends that once all members use TLS and no rollback is possible.
pub(super) async fn follow_move(security: PeerSecurity, replica: Replica, settings: Arc<Settings>) {
    let file = settings.storage_path.join(REQUIRED);
    let allow = |id| security.allow_fallback(Cluster { id, label: settings.cluster_label.clone() });
    let (path, id, mode) = (file.clone(), replica.cluster_id(), security.mode());
    let is_recorded = spawn_blocking(move || {
        // The operator has left TLS, or has restored another cluster here. Either may move to TLS again.
        let is_other = |recorded| !id.is_empty() && recorded != id;
        if !matches!(mode, Some(Mode::Auto | Mode::Require))
            || std::fs::read(&path).is_ok_and(is_other)
        {
            let _absent = std::fs::remove_file(&path);
        }
        path.exists()
    });
    let is_recorded = is_recorded.await.unwrap_or(true);
    if !security.may_fall_back() {
        return allow(Vec::new());
    }
    let uses_tls =
        |mode: &str| [Mode::Auto, Mode::Prefer, Mode::Require].map(Mode::name).contains(&mode);
    let evidence = loop {
        if is_recorded {
            break file.display().to_string();
        }
        let id = replica.cluster_id();
        // A new disk has no record. This evidence is unauthenticated, so it is not recorded either.
        let responses = if id.is_empty() { probe_peers(&settings).await } else { Vec::new() };
        let mut peers = settings.cluster_join.iter().zip(responses);
        if let Some((address, _)) = peers.find(|it| it.1 == Response::RequiresTls) {
            break address.clone();
        }
        allow(id);
        let status = replica.status();
        let members = status.members.iter().chain(&status.stored_members);
        let others = || members.clone().filter(|it| it.name != status.info.replica);
        // A cluster that has run without a secret must not stop because that is unavailable.
        if others().next().is_some() {
            security.force_plaintext();
        }
        let is_over = others().any(|it| it.tls_mode == Mode::Require.name())
            || !security.falls_back() && others().all(|it| uses_tls(&it.tls_mode));
        let is_final = replica.upgrade().is_some_and(|it| it.phase == UpgradePhase::Finished);
        if is_over && is_final && security.has_credentials() && !status.members.is_empty() {
            let id = replica.cluster_id();
            if let Ok(Err(err)) = spawn_blocking(move || private::write(&file, &id, true)).await {
                tracing::warn!(%err, "cannot record the TLS mode in the data directory");
            }
            break "all members use TLS".to_owned();
        }
        sleep(CHECK_INTERVAL).await;
    };
    security.require_tls();
    tracing::info!(evidence, "the move to TLS is complete; the peer port requires it from now on");
}
