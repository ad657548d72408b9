//! Measures cumulative writers: CPU time compared with additions, and memory under writer churn.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::additions::{CLIENTS, add_path, counters};
use crate::client::{Connection, ReadBytes};
use crate::common::figure::Figure;
use crate::common::payload::Body;
use crate::common::table::{Cell, Table};
use crate::common::{Effort, MIB, is_row_selected};
use crate::process::start_quorumgate;
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pusher, Pushes, Run, Turns, Until};
use crate::servers::request::{group_path, put};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::{resident, settle};
use crate::store::{Store, sample_value};
use crate::{REPETITIONS, progress};

const CPU_BOUNDS: Bounds = Bounds { required: 1.5, goal: 1.2 };
const GROWTH_BOUNDS: Bounds = Bounds { required: 1.1, goal: 1.02 };
/// Each client pushes for this many writers in turn, so no push is late.
const WRITERS_PER_CLIENT: usize = 16;
const GROUPS: usize = 8;
/// A tenth of the short-lived writers arrives in this many bursts, one each second.
const TURNOVER_BURSTS: usize = 20;

/// Writers start in the order of their numbers.
fn sum_path(writer: usize) -> String {
    format!("/sum/{}-w{}", 1_600_000_000 + writer, group_path(writer % GROUPS))
}

pub(crate) async fn measure_cpu(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Rising totals of 1,024 writers in 8 groups, beside additions of the same bodies",
        &["cumulative/s", "additions/s", "CPU us/cumulative", "CPU us/addition", "CPU ratio"],
    );
    let bodies = [
        Body::new("1 counter", &counters(0..1, 3)),
        Body::new("10 counters", &counters(0..10, 3)),
        Body::new("100 counters", &counters(0..100, 3)),
        Body::named("histograms").clone(),
    ];
    for body in bodies.iter().filter(|body| is_row_selected(body.name)) {
        progress(&format!("  {}", body.name));
        let turns = compare(body, effort).await;
        let cpu = turns.each_ref().map(Turns::cpu_us);
        let quantity = "CPU per cumulative push / per addition";
        targets.add(quantity, body.name, cpu.each_ref(), Some(CPU_BOUNDS));
        let ratio = Cell::Ratio(cpu[0].median() / cpu[1].median());
        let rates = turns.each_ref().map(|turns| turns.figure(|run| run.per_second));
        let cells = rates.into_iter().chain(cpu).map(Cell::Measured).chain([ratio]);
        table.row(body.name, cells.collect());
    }
    table
}

/// The turns of the cumulative pushes, and those of the additions.
async fn compare(body: &Body, effort: Effort) -> [Turns; 2] {
    let dirs = ["summed", "added"].map(DataDir::new);
    let stores = dirs.each_ref().map(|dir| Store {
        server: start_quorumgate(dir.path(), &[]),
        pushes: Pushes::new(body, 1),
    });
    let sample = String::from_utf8(body.text(0, 0).into()).unwrap();
    let texts: Arc<[_]> = (1..2000).map(|factor| multiplied(&sample, factor)).collect();
    let paths: [fn(usize) -> String; 2] = [sum_path, |writer| add_path(writer % GROUPS)];
    let rising = paths.map(|path| {
        let sent = std::array::from_fn(|_| AtomicUsize::new(0));
        Arc::new(Rising { path, texts: Arc::clone(&texts), sent })
    });
    for (rising, store) in std::iter::zip(&rising, &stores) {
        rising.load(store, Until::Pushes(CLIENTS * WRITERS_PER_CLIENT)).await;
    }
    let pids = stores.each_ref().map(|store| vec![store.server.pid()]);
    // Long enough for the deferred writes of the state database.
    let pause = Duration::from_secs(effort.pick(0, 3));
    settle(&pids.concat(), pause).await;
    let until = Until::Seconds(effort.pick(0.1, 2.0));
    let load = async |at: usize| rising[at].load(&stores[at], until).await;
    let turns = Turns::take(pids, REPETITIONS, pause, load).await;
    let step = sample.lines().filter(|line| !line.starts_with('#')).map(sample_value).sum();
    verify_total(&stores[0], step).await;
    turns
}

fn multiplied(sample: &str, factor: u32) -> String {
    let mut out = String::new();
    for line in sample.lines() {
        match line.rsplit_once(' ').filter(|_| !line.starts_with('#')) {
            Some((series, _)) => {
                writeln!(out, "{series} {}", sample_value(line) * f64::from(factor))
            }
            None => writeln!(out, "{line}"),
        }
        .unwrap();
    }
    out
}

/// Checks that each push has raised the sum of all samples by `step`.
async fn verify_total(store: &Store, step: f64) {
    let steps = store.scraped_values().await.iter().sum::<f64>() / step;
    assert_eq!(steps.round() as usize, store.pushes.count(), "each push counts once");
}

/// The writers of one replica.
struct Rising {
    path: fn(usize) -> String,
    /// The successive bodies of each writer.
    texts: Arc<[String]>,
    /// The number of pushes of each client.
    sent: [AtomicUsize; CLIENTS],
}

impl Rising {
    async fn load(self: &Arc<Self>, store: &Store, until: Until) -> Run {
        let this = Arc::clone(self);
        let request = move |client: usize| {
            let sent = this.sent[client].fetch_add(1, Ordering::Relaxed);
            let writer = sent % WRITERS_PER_CLIENT * CLIENTS + client;
            put(&(this.path)(writer), this.texts[sent / WRITERS_PER_CLIENT].as_bytes())
        };
        load(store, until, request).await
    }
}

/// Pushes with all clients. `request` makes the next request of the client with a number.
async fn load(
    store: &Store,
    until: Until,
    request: impl Fn(usize) -> Vec<u8> + Clone + Send + 'static,
) -> Run {
    let mut clients = Vec::new();
    for number in 0..CLIENTS {
        let connection = Connection::open(store.server.addr(), ReadBytes::SMALL).await;
        clients.push(Client { connection, number, request: request.clone() });
    }
    store.pushes.run(clients, until).await
}

struct Client<F> {
    connection: Connection,
    number: usize,
    request: F,
}

impl<F: Fn(usize) -> Vec<u8> + Send + 'static> Pusher for Client<F> {
    async fn try_push(&mut self, _: usize, _: Bytes) -> bool {
        self.connection.send(&(self.request)(self.number)).await;
        true
    }
}

/// The first half of the writers fills the deduplication window and the caches. That window grows
/// with the push rate, so the writers come at a fixed rate.
pub(crate) async fn measure_turnover(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Writers that push one counter once; --limits.writer-series is a tenth of them",
        &["resident MiB", "writers/s"],
    );
    let (dir, tenth) = (DataDir::new("turnover"), effort.pick(1000, 100_000));
    let server = start_quorumgate(dir.path(), &[format!("--limits.writer-series={tenth}")]);
    let (text, next) = (counters(0..1, 1), Arc::new(AtomicUsize::new(0)));
    let store = Store { server, pushes: Pushes::new(&Body::new("counter", &text), 1) };
    let request = move |_| put(&sum_path(next.fetch_add(1, Ordering::Relaxed)), text.as_bytes());
    let mut readings = Vec::new();
    for _ in 0..10 {
        let start = Instant::now();
        for _ in 0..TURNOVER_BURSTS {
            let end = Instant::now() + Duration::from_secs(effort.pick(0, 1));
            load(&store, Until::Pushes(tenth / TURNOVER_BURSTS), request.clone()).await;
            tokio::time::sleep_until(end).await;
        }
        let per_second = tenth as f64 / start.elapsed().as_secs_f64();
        let mib = resident(store.server.pid()) / MIB;
        readings.push(mib);
        let cells = [mib, per_second].map(|it| Cell::Measured(Figure::from_iter([it])));
        table.row(format!("{} writers", store.pushes.count()), cells.into());
    }
    verify_total(&store, 1.0).await;
    let ends = [7..10, 3..6].map(|range| readings[range].iter().copied().collect::<Figure>());
    let case = "writers come and go";
    targets.add("memory, at the end / halfway", case, ends.each_ref(), Some(GROWTH_BOUNDS));
    table
}
