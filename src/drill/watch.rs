//! Looks at a cluster while something happens to it: who goes away, and which signs of health tell.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::cluster::{Whole, whole};
use super::record::Ledger;
use super::signs::{Sign, Told, of_metrics, of_readiness, of_status};
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::ctl::client::{Client, RequestError, Response};
use crate::ctl::endpoint::Endpoint;

/// Between two looks at a replica, each of which takes three requests.
const PAUSE: Duration = Duration::from_millis(400);
/// A replica that takes longer does not answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// Looks at each endpoint by itself, so that one that hangs hides nothing; ends on drop.
pub(super) struct Watch {
    seen: Arc<Seen>,
    _lanes: JoinSet<()>,
}

struct Seen {
    before: Whole,
    noticed: Notify,
    inner: Mutex<Inner>,
}

struct Inner {
    /// What each endpoint has said last of the cluster, or why not.
    told: Vec<Result<ClusterInfo, String>>,
    /// When each was asked for that.
    asked: Vec<Instant>,
    /// When somebody was asked last before anything had changed.
    well: Instant,
    has_changed: bool,
    away: BTreeSet<usize>,
    signs: Vec<(usize, Instant, Sign)>,
}

/// One look at a replica.
struct Look {
    begun: Instant,
    told: Result<ClusterInfo, String>,
    signs: Vec<(Instant, Sign)>,
}

impl Watch {
    /// Begins, once each replica was asked: what a sign says by then does not tell of what follows.
    pub(super) async fn begin(endpoints: &[Endpoint], before: &Whole) -> Watch {
        let mut clients: Vec<Client> = endpoints.iter().cloned().map(Client::new).collect();
        let first = join_all(clients.iter_mut().map(look)).await;
        let inner = Inner {
            told: first.iter().map(|look| look.told.clone()).collect(),
            asked: first.iter().map(|look| look.begun).collect(),
            well: Instant::now(),
            has_changed: false,
            away: BTreeSet::new(),
            signs: Vec::new(),
        };
        let (before, noticed) = (before.clone(), Notify::new());
        let seen = Arc::new(Seen { before, noticed, inner: Mutex::new(inner) });
        let mut lanes = JoinSet::new();
        for (at, (client, first)) in clients.into_iter().zip(first).enumerate() {
            lanes.spawn(Arc::clone(&seen).follow(at, client, first));
        }
        Watch { seen, _lanes: lanes }
    }

    /// Waits until a replica is away or another one leads, and has each of them asked after that: one
    /// that is healed at once must have been seen before.
    pub(super) async fn noticed(&self) {
        self.seen.noticed.notified().await;
        let now = Instant::now();
        while self.seen.inner.lock().asked.iter().any(|asked| *asked < now) {
            sleep(PAUSE / 8).await;
        }
    }

    /// Until when nothing had happened, as far as anybody could tell.
    pub(super) fn well(&self) -> Instant {
        self.seen.inner.lock().well
    }

    /// The endpoints of replicas that were away at some time.
    pub(super) fn away(&self) -> Vec<usize> {
        self.seen.inner.lock().away.iter().copied().collect()
    }

    /// What the signs told, in the order of time.
    pub(super) fn signs(&self, ledger: &Ledger) -> Vec<Told> {
        let inner = self.seen.inner.lock();
        let told = |(endpoint, at, sign): &(usize, Instant, Sign)| Told {
            endpoint: *endpoint,
            at: ledger.at(*at),
            sign: sign.clone(),
        };
        let mut signs: Vec<Told> = inner.signs.iter().map(told).collect();
        signs.sort_by_key(|told| told.at);
        signs
    }
}

impl Seen {
    async fn follow(self: Arc<Self>, at: usize, mut client: Client, mut before: Look) {
        loop {
            sleep(PAUSE).await;
            let now = look(&mut client).await;
            self.note(at, &now, &before);
            before = now;
        }
    }

    fn note(&self, at: usize, now: &Look, before: &Look) {
        let mut inner = self.inner.lock();
        let is_new = |(_, sign): &&(Instant, Sign)| !before.signs.iter().any(|(_, s)| s == sign);
        let new = now.signs.iter().filter(is_new);
        inner.signs.extend(new.map(|(when, sign)| (at, *when, sign.clone())));
        let Inner { told, asked, .. } = &mut *inner;
        if let (Some(told), Some(asked)) = (told.get_mut(at), asked.get_mut(at)) {
            told.clone_from(&now.told);
            *asked = now.begun;
        }
        // One address for all replicas is nobody's.
        if inner.told.len() > 1 {
            let away = away(&inner.told, &self.before.names);
            inner.away.extend(away);
        }
        if whole(&inner.told).is_ok_and(|now| now.term == self.before.term) {
            if !inner.has_changed {
                inner.well = now.begun;
            }
        } else {
            inner.has_changed = true;
            self.noticed.notify_one();
        }
    }
}

/// Asks a replica for all signs.
async fn look(client: &mut Client) -> Look {
    let begun = Instant::now();
    let mut signs = Vec::new();
    let told = read(client, &mut signs).await.map_err(|err| err.to_string());
    Look { begun, told, signs }
}

async fn read(
    client: &mut Client,
    signs: &mut Vec<(Instant, Sign)>,
) -> Result<ClusterInfo, RequestError> {
    let mut note = |found: Vec<Sign>| {
        let now = Instant::now();
        signs.extend(found.into_iter().map(|sign| (now, sign)));
    };
    let ready = get(client, "/-/ready").await;
    let status = ready.as_ref().ok().map(|answer| answer.status);
    note(of_readiness(status).into_iter().collect());
    ready?;
    let metrics = get(client, "/-/metrics").await?;
    note(of_metrics(&String::from_utf8_lossy(&metrics.body)));
    let cluster = get(client, CLUSTER_PATH).await?.data().unwrap_or_default();
    note(of_status(&cluster));
    Ok(cluster)
}

async fn get(client: &mut Client, path: &str) -> Result<Response, RequestError> {
    client.exchange(Method::GET, path, &[], "", Instant::now() + PATIENCE).await
}

/// Who does not answer, or is not reached by a replica with a quorum.
fn away(told: &[Result<ClusterInfo, String>], names: &[String]) -> Vec<usize> {
    let members = told.iter().flatten().filter(|info| info.healthy).flat_map(|info| &info.members);
    let unreached: Vec<_> = members.filter(|m| !m.reachable).map(|m| &m.name).collect();
    let away = |at: &usize| {
        let silent = told.get(*at).is_some_and(Result::is_err);
        silent || names.get(*at).is_some_and(|name| unreached.contains(&name))
    };
    (0..told.len()).filter(away).collect()
}
