//! A client that keeps pushing while a test changes its credentials and the replicas that it uses.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::certs::Identity;
use crate::harness::process::WAIT_TIMEOUT;
use crate::harness::{eventually, http};
use crate::support::workers::Workers;

/// The name in the certificates of the web port.
pub(super) const SERVER_NAME: &str = "gate.example";
/// Keeps the load light.
const PAUSE: Duration = Duration::from_millis(100);

/// How a client connects and logs in.
#[derive(Clone, Default)]
pub(super) struct Client {
    tls: Option<Arc<ClientConfig>>,
    authorization: Option<String>,
}

impl Client {
    /// An HTTPS client that trusts the CAs in `trusted`.
    #[expect(deprecated, reason = "only one crypto provider is compiled in")]
    pub(super) fn https(trusted: &str, identity: Option<&Identity>) -> Client {
        let certificates = |pem: &str| -> Vec<CertificateDer<'static>> {
            CertificateDer::pem_slice_iter(pem.as_bytes()).map(Result::unwrap).collect()
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(trusted));
        let builder = ClientConfig::builder().with_root_certificates(roots);
        let mut config = match identity {
            Some(Identity { cert, key }) => {
                let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap();
                builder.with_client_auth_cert(certificates(cert), key).unwrap()
            }
            None => builder.with_no_client_auth(),
        };
        // Check the certificates on every connection, as a new batch job does.
        config.resumption = rustls::client::Resumption::disabled();
        Client { tls: Some(Arc::new(config)), authorization: None }
    }

    pub(super) fn with_authorization(&self, value: &str) -> Client {
        Client { tls: self.tls.clone(), authorization: Some(value.to_owned()) }
    }

    /// Pushes the series `metric` to the group `number`, and returns the status.
    pub(super) fn push(&self, address: &str, metric: &str, number: usize) -> io::Result<u16> {
        let path = format!("/metrics/job/ci-{metric}/number/{number}");
        let response = self.send(address, "PUT", &path, &format!("{metric} 1\n"))?;
        let status = response.split(' ').nth(1).unwrap_or_default();
        status.parse().map_err(io::Error::other)
    }

    /// The response to a scrape, with its head.
    pub(super) fn scrape(&self, address: &str) -> String {
        self.send(address, "GET", "/metrics", "").unwrap()
    }

    fn send(&self, address: &str, method: &str, path: &str, body: &str) -> io::Result<String> {
        let mut headers = vec![("Idempotency-Key", path)];
        headers.extend(self.authorization.as_deref().map(|value| ("Authorization", value)));
        let request = http::request(method, path, &headers, body.as_bytes());
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(WAIT_TIMEOUT))?;
        let Some(tls) = &self.tls else { return exchange(socket, &request) };
        let connection = ClientConnection::new(Arc::clone(tls), SERVER_NAME.try_into().unwrap());
        exchange(StreamOwned::new(connection.unwrap(), socket), &request)
    }
}

/// Reads until the server closes the connection, which it may do without a TLS `close_notify`.
fn exchange(mut stream: impl Read + Write, request: &[u8]) -> io::Result<String> {
    stream.write_all(request)?;
    let mut response = String::new();
    match stream.read_to_string(&mut response) {
        Err(error) if response.is_empty() => Err(error),
        _ => Ok(response),
    }
}

/// Locked during each push, so that a change waits for the push in flight.
#[derive(Default)]
pub(super) struct State {
    pub(super) client: Client,
    /// The web addresses of the replicas in service.
    pub(super) addresses: BTreeSet<String>,
    acknowledged: usize,
    failure: Option<String>,
}

impl State {
    /// Pushes to a new group at the next replica. Only a 503 is retried, with the same key.
    fn push(&mut self, turn: usize) {
        let turn = turn.checked_rem(self.addresses.len()).unwrap_or_default();
        let Some(address) = self.addresses.iter().nth(turn) else { return };
        match self.client.push(address, "load", self.acknowledged) {
            Ok(200) => self.acknowledged += 1,
            Ok(503) => {}
            other => self.failure = Some(format!("a push to {address} was lost: {other:?}")),
        }
    }
}

/// A thread that pushes until this is dropped.
pub(super) struct Load {
    state: Arc<Mutex<State>>,
    thread: Workers<()>,
}

impl Load {
    pub(super) fn start(client: Client, addresses: BTreeSet<String>) -> Load {
        let state = Arc::new(Mutex::new(State { client, addresses, ..State::default() }));
        let (shared, mut thread) = (Arc::clone(&state), Workers::default());
        thread.spawn(move |stop| {
            let turns = (0..).inspect(|_| std::thread::sleep(PAUSE));
            for turn in turns.take_while(|_| !stop.load(Ordering::Relaxed)) {
                shared.lock().unwrap().push(turn);
            }
        });
        Load { state, thread }
    }

    /// Applies `change`, and waits for as many pushes as there are replicas in service.
    #[track_caller]
    pub(super) fn change(&self, change: impl FnOnce(&mut State)) {
        let goal = {
            let mut state = self.state.lock().unwrap();
            change(&mut state);
            state.acknowledged + state.addresses.len()
        };
        let failure = eventually(WAIT_TIMEOUT, "more pushes", || {
            let state = self.state.lock().unwrap();
            (state.failure.is_some() || state.acknowledged >= goal).then(|| state.failure.clone())
        });
        assert_eq!(failure, None);
    }

    /// Stops pushing, and returns the number of acknowledged pushes.
    pub(super) fn finish(self) -> usize {
        let mut acknowledged = 0;
        self.change(|_| ());
        self.change(|state| {
            state.addresses.clear();
            acknowledged = state.acknowledged;
        });
        self.thread.finish();
        acknowledged
    }
}
