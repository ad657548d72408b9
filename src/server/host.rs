//! What surrounds a replica with a peer port: the security of that port, and Kubernetes.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

use super::{Error, peer_tls};
use crate::auth::AccessGuard;
use crate::fencing;
use crate::grpc::PeerSecurity;
use crate::grpc::plaintext::Response;
use crate::kubernetes::{self, Action, ApiServer, CHECK_INTERVAL, DeadPods, Failures, PeerSecret};
use crate::os::private;
use crate::replica::Replica;
use crate::settings::{Settings, split_host_port};
use crate::telemetry::Metrics;
use crate::tls::peers::{Mode, PeerCredentials, PeerTls, check_secret};

/// The interval between attempts while the replica has no secret.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Host {
    pub(super) security: PeerSecurity,
    settings: Arc<Settings>,
    metrics: Metrics,
    /// Set if credentials on the web port would be ineffective, and no flag says that this is intended.
    bypassed: Option<Arc<AccessGuard>>,
    api: Option<ApiServer>,
    failures: Failures,
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host").finish_non_exhaustive()
    }
}

impl fencing::state::Host for Host {
    fn tls_mode(&self) -> &'static str {
        self.security.mode().map_or("off", Mode::name)
    }

    fn is_peer_port_open(&self) -> bool {
        self.bypassed.as_ref().is_some_and(|it| it.requires_credentials())
    }

    fn falls_back(&self) -> bool {
        self.security.may_fall_back() && self.security.falls_back()
    }

    fn kubernetes_error(&self) -> Option<String> {
        self.failures.describe()
    }
}

impl Host {
    /// Fails if only the web port requires credentials.
    pub(super) fn new(
        settings: &Arc<Settings>,
        guard: Option<Arc<AccessGuard>>,
        metrics: &Metrics,
    ) -> Result<Arc<Host>, Error> {
        let security = peer_tls::security(settings, metrics)?;
        let has_peer_port = settings.cluster.is_some();
        let is_open = has_peer_port && security.mode().is_none() && !settings.allows_open_peer_port;
        let bypassed = guard.filter(|_| is_open);
        if bypassed.as_ref().is_some_and(|it| it.requires_credentials()) {
            return Err(Error::PeerPortOpen);
        }
        let uses_api =
            settings.kubernetes_secret.is_some() || !settings.kubernetes_dead_pods.is_empty();
        let api = (has_peer_port && uses_api).then(|| api_server(settings)).transpose()?;
        let (settings, metrics) = (Arc::clone(settings), metrics.clone());
        Ok(Arc::new(Host {
            security,
            settings,
            metrics,
            bypassed,
            api,
            failures: Failures::default(),
        }))
    }

    /// Starts the background tasks, which end when the result is dropped. The data directory must be locked.
    pub(super) async fn start(self: &Arc<Self>, replica: &Replica, peer_port: u16) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let has_own = self.settings.cluster.as_ref().is_some_and(|it| it.tls.is_some());
        let name = self.settings.kubernetes_secret.clone().filter(|_| !has_own);
        if let Some((api, name)) = self.api.clone().zip(name) {
            let own = self.load_secret().await;
            tasks.spawn(Arc::clone(self).keep_secret(PeerSecret { api, name }, own));
        }
        // Only now, because a replica without a secret may use plaintext.
        if self.settings.cluster.is_some() {
            let settings = Arc::clone(&self.settings);
            tasks.spawn(peer_tls::follow_move(self.security.clone(), replica.clone(), settings));
        }
        let Some(api) = &self.api else { return tasks };
        let internal_port =
            self.settings.internal_address.as_deref().and_then(|it| split_host_port(it).ok());
        let (action, port) = match (self.settings.kubernetes_dead_pods.as_str(), internal_port) {
            ("evict", _) => (Action::Evict, peer_port),
            ("mark", Some((_, port))) => (Action::Mark, port),
            _ => return tasks,
        };
        let (this, api, replica) = (Arc::clone(self), api.clone(), replica.clone());
        tasks.spawn(async move {
            let heartbeats = &|| std::future::ready(Ok(replica.heartbeats())).boxed();
            let (pod, failures) = (&replica.name(), &this.failures);
            DeadPods { api: &api, action, port, pod, heartbeats, failures }.run().await;
        });
        tasks
    }

    /// Uses the mounted Secret, or else the replica's copy, so that a start needs no API server.
    async fn load_secret(self: &Arc<Self>) -> Option<String> {
        for file in self.settings.generated_secrets() {
            let read = spawn_blocking(move || std::fs::read_to_string(file)).await;
            if let Ok(Ok(secret)) = read
                && check_secret(&secret).is_ok()
                && self.adopt(secret.clone()).await.is_ok()
            {
                return Some(secret);
            }
        }
        None
    }

    async fn keep_secret(self: Arc<Self>, source: PeerSecret, mut own: Option<String>) {
        let task = format!("get the peer secret from the Secret {}", source.name);
        loop {
            let peers_have_one = async {
                let responses = peer_tls::probe_peers(&self.settings).await;
                responses
                    .iter()
                    .any(|it| matches!(it, Response::PrefersTls | Response::RequiresTls))
            };
            let result = match source.reconcile(own.as_deref(), peers_have_one).await {
                Ok(secret) if own.as_ref() != Some(&secret) => {
                    self.adopt(secret.clone()).await.map(|()| own = Some(secret))
                }
                result => result.map(drop),
            };
            self.failures.record(&task, result);
            sleep(if own.is_some() { CHECK_INTERVAL } else { RETRY_INTERVAL }).await;
        }
    }

    /// Stores the replica's copy, from which the credentials are loaded and reloaded.
    async fn adopt(self: &Arc<Self>, secret: String) -> Result<(), String> {
        let this = Arc::clone(self);
        let adopt = move || {
            let copy: PathBuf = this.settings.secret_copy().unwrap_or_default();
            if std::fs::read_to_string(&copy).ok().as_ref() != Some(&secret) {
                private::write(&copy, secret.as_bytes(), true)
                    .map_err(|err| format!("{}: {err}", copy.display()))?;
            }
            if !this.security.has_credentials() {
                let tls =
                    PeerTls::load_and_watch(PeerCredentials::Generated(copy), None, &this.metrics);
                this.security.set_credentials(tls.map_err(|err| err.to_string())?);
            }
            Ok(())
        };
        spawn_blocking(adopt).await.map_err(|err| err.to_string())?
    }
}

/// The default is an IP address, because the DNS server may be on the dead node.
fn api_server(settings: &Settings) -> Result<ApiServer, Error> {
    let [host, port] =
        ["HOST", "PORT"].map(|it| std::env::var(format!("KUBERNETES_SERVICE_{it}")).ok());
    let address =
        settings.kubernetes_api_server.clone().or_else(|| Some(format!("{}:{}", host?, port?)));
    let url = kubernetes::parse_address(address.as_deref().unwrap_or("kubernetes.default.svc:443"));
    Ok(ApiServer {
        url: url.map_err(|why| Error::Access(format!("{why} (--kubernetes.api-server)")))?,
        namespace: settings.kubernetes_namespace.clone(),
        service_account: settings.kubernetes_service_account.clone().into(),
    })
}
