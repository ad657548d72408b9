//! What TLS and a password cost, beside the same program without them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use base64::Engine as _;
use rustls::client::Resumption;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::REPETITIONS;
use crate::client::{Connection, Encoding, ReadBytes, Stream, scrape};
use crate::common::figure::Figure;
use crate::common::table::{Cell, Table};
use crate::common::{Effort, payload};
use crate::process::{Server, start_quorumgate};
use crate::servers::place::Folder;
use crate::servers::request::put;
use crate::servers::usage::{Cpu, settle};

const PASSWORD: &str = "bench";

/// quorumgate with 10,000 series.
pub(crate) struct Gate {
    pub(crate) server: Server,
    pub(crate) way: Way,
    _folder: Folder,
}

/// How clients get to it.
#[derive(Clone)]
pub(crate) struct Way {
    pub(crate) addr: SocketAddr,
    tls: Option<TlsConnector>,
}

impl Gate {
    pub(crate) async fn start(guarded: bool) -> Gate {
        let folder = Folder::new(if guarded { "guarded" } else { "plain" });
        let (flag, tls) = guarded.then(|| configure(&folder)).unzip();
        let server = start_quorumgate(folder.path(), flag.as_slice());
        let way = Way { addr: server.addr(), tls };
        let mut connection = way.open(ReadBytes::SMALL).await;
        for group in 0..100 {
            connection.send(&way.signed(&push(group, 0))).await;
        }
        Gate { server, way, _folder: folder }
    }
}

/// The flag for a key on P-256 and a hash of cost 10, and a client that never resumes, as new processes.
#[expect(deprecated, reason = "the one provider that is built")]
fn configure(folder: &Folder) -> (String, TlsConnector) {
    let signing_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let made = rcgen::CertifiedKey { cert: params.self_signed(&signing_key).unwrap(), signing_key };
    let file = serde_json::json!({
        "tls_server_config": { "cert": made.cert.pem(), "key": made.signing_key.serialize_pem() },
        "basic_auth_users": { "a": bcrypt::hash(PASSWORD, 10).unwrap() },
    });
    let path = folder.path().join("web.yml");
    std::fs::write(&path, file.to_string()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(made.cert.der().clone()).unwrap();
    let mut client = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    client.resumption = Resumption::disabled();
    (format!("--web.config.file={}", path.display()), Arc::new(client).into())
}

impl Way {
    pub(crate) async fn connect(&self) -> std::io::Result<Stream> {
        let socket = TcpStream::connect(self.addr).await?;
        socket.set_nodelay(true)?;
        Ok(match &self.tls {
            None => Stream::Left(socket),
            Some(tls) => Stream::Right(Box::new(tls.connect(self.addr.ip().into(), socket).await?)),
        })
    }

    async fn open(&self, read_bytes: ReadBytes) -> Connection {
        Connection::over(self.connect().await.unwrap(), read_bytes)
    }

    /// With the password, if one is asked for.
    pub(crate) fn signed(&self, request: &[u8]) -> Vec<u8> {
        if self.tls.is_some() { with_password(request, PASSWORD) } else { request.to_vec() }
    }
}

pub(crate) fn with_password(request: &[u8], password: &str) -> Vec<u8> {
    let (line, rest) = request.split_at(memchr::memchr(b'\n', request).unwrap() + 1);
    let login = base64::prelude::BASE64_STANDARD.encode(format!("a:{password}"));
    [line, format!("Authorization: Basic {login}\r\n").as_bytes(), rest].concat()
}

pub(crate) fn push(group: usize, version: usize) -> Vec<u8> {
    put(&format!("/metrics/job/j/instance/{group}"), &payload::text(payload::GROUP_SERIES, version))
}

pub(crate) async fn measure(effort: Effort) -> Table {
    let mut table = Table::new(
        "TLS 1.3 and a password beside plain HTTP: one client, 10k series stored",
        &["TLS /s", "plain /s", "of plain", "TLS CPU us", "plain CPU us", "CPU of plain"],
    );
    let gates = [Gate::start(true).await, Gate::start(false).await];
    for (name, requests, read_bytes) in [
        ("push of 100 series", vec![push(0, 1), push(0, 2)], ReadBytes::SMALL),
        ("scrape", vec![scrape(Encoding::Plain)], ReadBytes::LARGE),
        ("scrape with gzip", vec![scrape(Encoding::Gzip)], ReadBytes::LARGE),
    ] {
        for (kind, is_kept) in [("kept", true), ("new", false)] {
            let mut figures: [[Figure; 2]; 2] = Default::default();
            for repetition in 0..=REPETITIONS {
                for (at, gate) in gates.iter().enumerate() {
                    let [rate, cost] = run(gate, &requests, is_kept, read_bytes, effort).await;
                    // The first time is for caches to fill.
                    if repetition > 0 {
                        figures[0][at].add(rate);
                        figures[1][at].add(cost);
                    }
                }
            }
            let cells = figures.into_iter().flat_map(|[tls, plain]| {
                let ratio = Cell::Ratio(tls.median() / plain.median());
                [Cell::Measured(tls), Cell::Measured(plain), ratio]
            });
            table.row(format!("{name}, {kind} connection"), cells.collect());
        }
    }
    table
}

/// Requests in a second, and microseconds of the server's CPU for each.
async fn run(
    gate: &Gate,
    requests: &[Vec<u8>],
    is_kept: bool,
    read_bytes: ReadBytes,
    effort: Effort,
) -> [f64; 2] {
    let requests: Vec<_> = requests.iter().map(|request| gate.way.signed(request)).collect();
    let (mut connection, pid) = (gate.way.open(read_bytes).await, gate.server.pid());
    let (used, begun, mut count) = (Cpu::of(pid), Instant::now(), 0);
    while begun.elapsed().as_secs_f64() < effort.pick(0.1, 0.7) {
        if !is_kept {
            connection = gate.way.open(read_bytes).await;
        }
        connection.send(&requests[count % requests.len()]).await;
        count += 1;
    }
    let seconds = begun.elapsed().as_secs_f64();
    settle(pid);
    [count as f64 / seconds, Cpu::of(pid).since(used) * 1e6 / count as f64]
}
