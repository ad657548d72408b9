//! What a crowd with bad manners costs one good client, with TLS and a password and without.

use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::client::{Encoding, Stream, scrape};
use crate::common::Effort;
use crate::common::figure::Figure;
use crate::common::table::{Cell, Table};
use crate::servers::request::put;
use crate::servers::usage::resident;
use crate::tls::{Gate, Way, push, with_password};

const HEAD: &str = "PUT /metrics/job/bad HTTP/1.1\r\nHost: bench\r\n";

#[derive(Clone, Copy, PartialEq)]
enum Manner {
    /// Sends 1 KB a second after the request's head.
    Trickles,
    /// Sends the request and reads nothing.
    Leaves,
    Repeats,
    /// Stops within the handshake.
    Stalls,
    /// Repeats the request with ever new passwords.
    Guesses,
}

pub(crate) async fn measure(effort: Effort) -> Table {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let mut table = Table::new(
        "A push and a scrape on new connections beside bad clients, default limits",
        &["rounds", "failed", "median ms", "longest ms", "MiB resident"],
    );
    // More than there are places for requests.
    let many = effort.pick(20, 1100);
    let announced = format!("{HEAD}Content-Length: 60000000\r\n\r\n").into_bytes();
    let crumbs =
        format!("{HEAD}Transfer-Encoding: chunked\r\n\r\n{}", "1\r\n\n\r\n".repeat(20_000));
    let twice = format!("a{{x=\"{}\"}} 1\n", "x".repeat(32_000)).repeat(2);
    for (name, count, manner, request) in [
        ("others", 0, Manner::Leaves, Vec::new()),
        ("slow uploads", many, Manner::Trickles, announced),
        ("unread scrapes", many, Manner::Leaves, scrape(Encoding::Plain)),
        ("large gzip pushes", 6, Manner::Repeats, unfolding(effort.pick(1, 55))),
        ("in chunks of a byte", 1, Manner::Repeats, crumbs.into_bytes()),
        ("rejected push of 64 KB", 1, Manner::Repeats, put("/metrics/job/bad", twice.as_bytes())),
        ("stalled handshakes", many, Manner::Stalls, b"\x16\x03\x01\x02\x00".to_vec()),
        ("guessing passwords", many, Manner::Guesses, scrape(Encoding::Gzip)),
    ] {
        let kinds = if matches!(manner, Manner::Stalls | Manner::Guesses) { 1 } else { 2 };
        for (kind, guarded) in [("TLS", true), ("plain", false)].into_iter().take(kinds) {
            let gate = Gate::start(guarded).await;
            let _crowd = crowd(&gate.way, count, manner, &request).await;
            table.row(format!("{count} {name}, {kind}"), good_client(&gate, effort).await);
        }
    }
    table
}

/// A push that is so many megabytes when decoded.
fn unfolding(megabytes: usize) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(format!("a{{x=\"{:090}\"}} 1\n", 0).repeat(1000).as_bytes()).unwrap();
    let body = encoder.finish().unwrap().repeat(10 * megabytes);
    let head = format!("{HEAD}Content-Encoding: gzip\r\nContent-Length: {}\r\n\r\n", body.len());
    [head.into_bytes(), body].concat()
}

/// All are connected when this returns, and gone when it is dropped.
async fn crowd(way: &Way, count: usize, manner: Manner, request: &[u8]) -> JoinSet<io::Result<()>> {
    let is_let_in = !matches!(manner, Manner::Stalls | Manner::Guesses) && count > 0;
    let request = Arc::new(if is_let_in { way.signed(request) } else { request.to_vec() });
    let mut crowd = Vec::new();
    for _ in 0..count {
        let stream = match manner {
            Manner::Stalls => TcpStream::connect(way.addr).await.map(Stream::Left),
            _ => way.connect().await,
        };
        crowd.push(misbehave(way.clone(), stream.unwrap(), manner, Arc::clone(&request)));
    }
    // Only now, or the first would keep the last from connecting.
    JoinSet::from_iter(crowd)
}

async fn misbehave(
    way: Way,
    mut stream: Stream,
    manner: Manner,
    request: Arc<Vec<u8>>,
) -> io::Result<()> {
    if matches!(manner, Manner::Repeats | Manner::Guesses) {
        loop {
            let guess = || with_password(&request, &rand::random::<u64>().to_string());
            let guess = (manner == Manner::Guesses).then(guess);
            let _refused = succeeds(stream, guess.as_ref().unwrap_or(&request)).await;
            stream = way.connect().await?;
        }
    }
    stream.write_all(&request).await?;
    loop {
        sleep(Duration::from_secs(1)).await;
        if manner == Manner::Trickles {
            stream.write_all(&[b'\n'; 1000]).await?;
        }
    }
}

async fn succeeds(mut stream: Stream, request: &[u8]) -> io::Result<bool> {
    stream.write_all(request).await?;
    stream.flush().await?;
    let mut status = [0; 12];
    stream.read_exact(&mut status).await?;
    Ok(status.ends_with(b"200"))
}

async fn good_client(gate: &Gate, effort: Effort) -> Vec<Cell> {
    let (begun, mut times, mut failed, mut memory) = (Instant::now(), Vec::new(), 0_u32, 0_f64);
    while begun.elapsed().as_secs_f64() < effort.pick(0.3, 3.0) {
        let round = Instant::now();
        for request in [push(0, times.len()), scrape(Encoding::Gzip)] {
            let asked =
                async { succeeds(gate.way.connect().await?, &gate.way.signed(&request)).await };
            failed += u32::from(!asked.await.unwrap_or(false));
        }
        times.push(round.elapsed().as_secs_f64() * 1e3);
        memory = memory.max(resident(gate.server.pid()) / f64::from(1 << 20));
        sleep(Duration::from_millis(20)).await;
    }
    let (rounds, longest) = (times.len() as f64, times.iter().copied().fold(0.0, f64::max));
    let figures = [rounds, f64::from(failed), Figure::from_iter(times).median(), longest, memory];
    figures.map(|figure| Cell::Measured(Figure::from_iter([figure]))).into()
}
