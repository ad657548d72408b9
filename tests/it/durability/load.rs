//! A push load that records which pushes were acknowledged, and checks that they are all stored.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::harness::http::read_response;
use crate::support::workers::Workers;

pub(crate) const CLIENTS: u64 = 8;
/// One in this many pushes creates a new group that is never overwritten.
const SET_EVERY: u64 = 5;

/// The clients' record of attempted and acknowledged pushes.
#[derive(Debug, Default, Clone)]
pub(crate) struct Ledger {
    /// For each client's hot group: the last acknowledged and the last attempted value.
    hot: BTreeMap<u64, (u64, u64)>,
    /// The acknowledged values of the write-once groups.
    set: Vec<u64>,
    next: u64,
    /// The number of acknowledgements received.
    ack_count: u64,
}

impl Ledger {
    pub(crate) fn set_len(&self) -> usize {
        self.set.len()
    }

    pub(crate) fn ack_count(&self) -> u64 {
        self.ack_count
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.set.len() + self.hot.values().filter(|(acked, _)| *acked > 0).count()
    }

    /// Asserts that `exposition` has every acknowledged push, or a later attempt of the same client.
    pub(crate) fn check(&self, exposition: &str) {
        let samples: BTreeMap<&str, u64> = exposition
            .lines()
            .filter(|line| line.starts_with("hot{") || line.starts_with("member{"))
            .map(|line| line.rsplit_once(' ').unwrap())
            .map(|(series, value)| (series, integer(value)))
            .collect();
        for (client, (acked, tried)) in &self.hot {
            let series = format!("hot{{instance=\"\",job=\"load\",client=\"{client}\"}}");
            let series_sorted = format!("hot{{client=\"{client}\",instance=\"\",job=\"load\"}}");
            let found =
                samples.get(series_sorted.as_str()).or_else(|| samples.get(series.as_str()));
            let found = found.copied().unwrap_or(0);
            assert!(
                (*acked..=*tried).contains(&found),
                "client {client}: {acked} was acknowledged and {tried} tried last, but {found} is stored"
            );
        }
        let lost: Vec<_> = self
            .set
            .iter()
            .filter(|n| {
                !samples
                    .contains_key(format!("member{{instance=\"\",job=\"set\",n=\"{n}\"}}").as_str())
            })
            .collect();
        assert!(lost.is_empty(), "{} acknowledged pushes are lost: {lost:?}", lost.len());
    }
}

/// Clients that push back to back until they are stopped or the server exits.
pub(crate) struct Load {
    ledger: Arc<Mutex<Ledger>>,
    clients: Workers<()>,
}

impl Load {
    /// Starts the clients, which continue from `ledger`.
    pub(crate) fn start(server: SocketAddr, ledger: Ledger) -> Load {
        let (ledger, mut clients) = (Arc::new(Mutex::new(ledger)), Workers::default());
        for client in 0..CLIENTS {
            let ledger = Arc::clone(&ledger);
            clients.spawn(move |stop| push_until_stopped(server, client, stop, &ledger));
        }
        Load { ledger, clients }
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.ledger.lock().unwrap().acknowledged()
    }

    pub(crate) fn set_len(&self) -> usize {
        self.ledger.lock().unwrap().set.len()
    }

    /// The number of acknowledgements received so far.
    pub(crate) fn ack_count(&self) -> u64 {
        self.ledger.lock().unwrap().ack_count
    }

    /// Stops the clients and returns their ledger.
    pub(crate) fn finish(self) -> Ledger {
        self.clients.finish();
        Arc::try_unwrap(self.ledger).unwrap().into_inner().unwrap()
    }
}

fn push_until_stopped(server: SocketAddr, client: u64, stop: &AtomicBool, ledger: &Mutex<Ledger>) {
    let Ok(mut connection) = TcpStream::connect(server) else { return };
    connection.set_nodelay(true).unwrap();
    while !stop.load(Ordering::Relaxed) {
        let n = {
            let mut ledger = ledger.lock().unwrap();
            ledger.next += 1;
            let n = ledger.next;
            if !n.is_multiple_of(SET_EVERY) {
                ledger.hot.entry(client).or_default().1 = n;
            }
            n
        };
        let (path, body) = if n.is_multiple_of(SET_EVERY) {
            (format!("/metrics/job/set/n/{n}"), format!("member {n}\n"))
        } else {
            (format!("/metrics/job/load/client/{client}"), format!("hot {n}\n"))
        };
        match put(&mut connection, &path, &body) {
            Some(200) => {
                let mut ledger = ledger.lock().unwrap();
                ledger.ack_count += 1;
                if n.is_multiple_of(SET_EVERY) {
                    ledger.set.push(n);
                } else {
                    ledger.hot.entry(client).or_default().0 = n;
                }
            }
            // Disk full or overloaded: the push is not acknowledged.
            Some(503 | 507) => {}
            Some(status) => panic!("a push returned {status}"),
            None => return,
        }
    }
}

/// Parses an integer sample value, which has an exponent above one million.
fn integer(text: &str) -> u64 {
    format!("{:.0}", text.parse::<f64>().unwrap()).parse().unwrap()
}

/// Pushes over a keep-alive connection. Returns `None` if the connection fails.
fn put(connection: &mut TcpStream, path: &str, body: &str) -> Option<u16> {
    let request =
        format!("PUT {path} HTTP/1.1\r\nHost: q\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    connection.write_all(request.as_bytes()).ok()?;
    Some(read_response(connection, false).ok()?.status)
}
