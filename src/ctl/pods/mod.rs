//! `ctl sidecar` takes the pod of a dead replica out of its Services.
//!
//! Guarantees: a pod is marked only if a leader with a quorum reports it as silent, both before and after
//! a failed request to the pod's own address. At most a minority is marked. Only a kubelet removes a mark.
//!
//! No other module changes Kubernetes objects.

mod api;

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::{join, join_all};
use http::Method;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use self::api::ApiServer;
use super::{Answer, Failure, args};
use crate::api::cluster::{HEARTBEATS_PATH, Heartbeats};
use crate::client::{Client, Endpoint, RequestError, Response};
use crate::os::signals;
use crate::quorum::majority;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A live node accepts a connection within this time, however busy the replica is.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// A replica that accepts connections may only be overloaded, so it gets longer.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
/// The interval between the reads of a pod that stays silent.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between self-checks, and between warnings about one pod.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

struct Sidecar<'a> {
    api: ApiServer<'a>,
    port: u16,
    /// Held while the marks are counted and one is added.
    marking: Mutex<()>,
}

/// Never ends: an exit would make this pod unready.
pub(super) async fn run(args: &args::Sidecar, out: &mut dyn Write) -> Result<Answer, Failure> {
    // Any exit code but 0 would make a terminated pod `Failed`.
    signals::run_as_daemon();
    let (api, port) = (ApiServer { args }, args.internal_port);
    let sidecar = Sidecar { api, port, marking: Mutex::default() };
    tokio::select! {
        never = sidecar.watch() => never,
        never = sidecar.check_itself(out) => never,
    }
}

impl Sidecar<'_> {
    async fn watch(&self) -> ! {
        let mut checked_at = BTreeMap::<String, Instant>::new();
        let mut warned_at = BTreeMap::<String, Instant>::new();
        loop {
            let mut silent = self.heartbeats().await.unwrap_or_default().silent;
            checked_at.retain(|name, at| silent.contains(name) && at.elapsed() < RECHECK_INTERVAL);
            silent.retain(|name| !checked_at.contains_key(name));
            checked_at.extend(silent.iter().map(|name| (name.clone(), Instant::now())));
            let results = join_all(silent.iter().map(|name| self.mark_if_dead(name))).await;
            for (pod, err) in
                silent.iter().zip(results).filter_map(|(pod, it)| Some((pod, it.err()?)))
            {
                if warned_at.get(pod).is_none_or(|at| at.elapsed() > REPORT_INTERVAL) {
                    warned_at.insert(pod.clone(), Instant::now());
                    tracing::warn!(pod, %err, "cannot mark the pod of a silent replica");
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reports a missing permission or network path before a node fails.
    async fn check_itself(&self, out: &mut dyn Write) -> ! {
        let mut worked = false;
        // The replica starts at the same time.
        sleep(RESPONSE_TIMEOUT).await;
        loop {
            let result = self.api.check_access().await.and(self.heartbeats().await);
            match &result {
                Err(err) => tracing::warn!(%err, "cannot mark dead pods; retrying"),
                Ok(_) if !worked => {
                    drop(writeln!(out, "ready to mark dead pods").and_then(|()| out.flush()));
                }
                Ok(_) => {}
            }
            worked = result.is_ok();
            sleep(REPORT_INTERVAL).await;
        }
    }

    /// The view of the replica in this pod.
    async fn heartbeats(&self) -> Result<Heartbeats, Failure> {
        let address = (Ipv4Addr::LOCALHOST, self.port).into();
        let response = request(address, RESPONSE_TIMEOUT).await;
        Ok(response.map_err(|err| Failure::NoResponse(format!("{address}: {err}")))?.data()?)
    }

    async fn mark_if_dead(&self, name: &str) -> Result<(), Failure> {
        let (mut api, Some(pod)) = self.api.connect(name).await? else { return Ok(()) };
        let Some(ip) = pod.serving_address() else { return Ok(()) };
        // Even after a quick failure, an isolated leader needs this long to notice that it has no quorum.
        if join(responds((ip, self.port).into()), sleep(CONNECT_TIMEOUT)).await.0 {
            return Ok(());
        }
        let _marking = self.marking.lock().await;
        let Heartbeats { responding, silent } = self.heartbeats().await?;
        let mut unmarked = 0;
        for member in responding.union(&silent) {
            unmarked += usize::from(!api.is_marked(member).await?);
        }
        if !silent.contains(name) || !self.heartbeats().await?.silent.contains(name) {
            return Ok(());
        }
        // A kubelet takes up to 10 s to remove the mark of a pod that has returned.
        if unmarked <= majority(responding.len() + silent.len()) {
            return Err(Failure::local("a majority of the pods must stay unmarked"));
        }
        api.mark(name, &pod).await?;
        tracing::warn!(pod = name, %ip, "marked the pod of a dead replica as not ready");
        Ok(())
    }
}

async fn responds(address: SocketAddr) -> bool {
    let result = match request(address, CONNECT_TIMEOUT).await {
        Err(RequestError::Unanswered(_)) => request(address, RESPONSE_TIMEOUT).await,
        result => result,
    };
    // The proxy of a service mesh responds for a pod that it cannot reach.
    result.is_ok_and(|response| !response.status.is_server_error())
}

async fn request(address: SocketAddr, wait: Duration) -> Result<Response, RequestError> {
    let endpoint = Endpoint::parse(&address.to_string()).map_err(RequestError::NotSent)?;
    Client::new(endpoint)
        .exchange(Method::GET, HEARTBEATS_PATH, &[], "", Instant::now() + wait)
        .await
}
