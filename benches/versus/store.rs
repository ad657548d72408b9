//! A server and the groups that are pushed to it.

use std::io::Read;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::client::{Connection, ReadBytes};
use crate::common::payload::{Body, JOB, instance};
use crate::process::{Server, VICTORIA_METRICS};
use crate::servers::load::{Pusher, Pushes, Run, Until};
use crate::servers::request::{Encoding, group_path, put, scrape};
use crate::servers::usage::wait_until_idle;

/// How long pushed series may take to appear in a scrape.
const VISIBILITY_TIMEOUT: Duration = Duration::from_mins(1);
/// Concurrent clients that fill the store. Filling is not measured.
const LOADERS: usize = 64;

pub(crate) struct Store {
    pub(crate) server: Server,
    pub(crate) pushes: Pushes,
}

impl Store {
    /// Pushes `groups` groups.
    pub(crate) async fn fill(server: Server, body: &Body, groups: usize) -> Store {
        let store = Store { server, pushes: Pushes::new(body, groups) };
        store.change(groups).await;
        store
    }

    /// Pushes other values to `count` groups, which are spread over all.
    pub(crate) async fn change(&self, count: usize) {
        if count > 0 {
            self.load(LOADERS.min(count), Until::Pushes(count)).await;
        }
    }

    pub(crate) async fn load(&self, clients: usize, until: Until) -> Run {
        self.load_at(self.path(), clients, until).await
    }

    /// Like [`Self::load`], with a new connection for each push.
    pub(crate) async fn load_as_jobs(&self, clients: usize, until: Until) -> Run {
        let job = Job { addr: self.server.addr(), path: self.path() };
        self.pushes.run(vec![job; clients], until).await
    }

    fn path(&self) -> fn(usize) -> String {
        if self.server.name == VICTORIA_METRICS { import_path } else { group_path }
    }

    /// Like [`Self::load`], with `path` for the path of each group.
    pub(crate) async fn load_at(
        &self,
        path: fn(usize) -> String,
        clients: usize,
        until: Until,
    ) -> Run {
        let mut opened = Vec::new();
        for _ in 0..clients {
            let connection = Connection::open(self.server.addr(), ReadBytes::SMALL).await;
            opened.push(Client { connection, path });
        }
        self.pushes.run(opened, until).await
    }

    /// Scrapes with gzip, as Prometheus does, until all series are there. Without checks, the Pushgateway
    /// acknowledges a push before storing it, so this may take a while.
    pub(crate) async fn verify(&self) {
        let (started, expected) = (Instant::now(), self.pushes.groups * self.pushes.body.series);
        loop {
            wait_until_idle(self.server.pid());
            let series = self.scraped_values().await.len();
            if series == expected {
                return;
            }
            assert!(started.elapsed() < VISIBILITY_TIMEOUT, "{series} series, not {expected}");
        }
    }

    /// The values of all pushed samples.
    pub(crate) async fn scraped_values(&self) -> Vec<f64> {
        let (mut body, mut text) = (Vec::new(), String::new());
        let mut connection = Connection::open(self.server.addr(), ReadBytes::LARGE).await;
        connection.exchange(&scrape(Encoding::Gzip), |piece| body.extend_from_slice(piece)).await;
        flate2::bufread::MultiGzDecoder::new(&*body).read_to_string(&mut text).unwrap();
        let is_pushed = |line: &&str| line.contains("=\"host-") && !line.starts_with("push_");
        text.lines().filter(is_pushed).map(sample_value).collect()
    }
}

/// The value of a sample line without a timestamp.
pub(crate) fn sample_value(line: &str) -> f64 {
    line.rsplit_once(' ').unwrap().1.parse().unwrap()
}

/// The path at which `VictoriaMetrics` imports a group.
fn import_path(group: usize) -> String {
    let instance = instance(group);
    format!("/api/v1/import/prometheus?extra_label=job={JOB}&extra_label=instance={instance}")
}

struct Client {
    connection: Connection,
    path: fn(usize) -> String,
}

impl Pusher for Client {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        self.connection.send(&put(&(self.path)(group), &text)).await;
        true
    }
}

/// Connects, pushes once and disconnects, as a batch job does.
#[derive(Clone)]
struct Job {
    addr: SocketAddr,
    path: fn(usize) -> String,
}

impl Pusher for Job {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        let connection = Connection::open(self.addr, ReadBytes::SMALL).await;
        Client { connection, path: self.path }.try_push(group, text).await
    }
}
