//! A client of one cluster member, either quorumgate or etcd.

use std::net::SocketAddr;

use bytes::Bytes;
use tonic::transport::{Channel, Endpoint};

use crate::http::{self, Connection};
use crate::servers::etcd;
use crate::servers::load::Pusher;
use crate::servers::request::{group_path, put};

/// Why a push failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The connection failed or closed without a response.
    NoResponse,
    /// The server returned an error.
    Rejected(String),
}

#[derive(Debug)]
pub(crate) enum Client {
    /// An HTTP/1.1 client that connects lazily and reconnects after a failure.
    Quorumgate(SocketAddr, Option<Connection>),
    Etcd(etcd::Client),
}

impl Client {
    pub(crate) fn open(is_quorumgate: bool, addr: SocketAddr) -> Client {
        if is_quorumgate {
            Client::Quorumgate(addr, None)
        } else {
            Client::from_channel(&channel(addr))
        }
    }

    /// An etcd client on a shared connection.
    pub(crate) fn from_channel(channel: &Channel) -> Client {
        Client::Etcd(etcd::Client::new(channel.clone()))
    }

    /// Sends a request to quorumgate. Returns the status and the length of the body.
    async fn exchange(
        addr: SocketAddr,
        cached: &mut Option<Connection>,
        request: &[u8],
    ) -> std::io::Result<(u16, usize)> {
        let mut connection = match cached.take() {
            Some(connection) => connection,
            None => Connection::open(addr).await?,
        };
        let status = connection.exchange(request).await?;
        let bytes = connection.body().len();
        *cached = Some(connection);
        Ok((status, bytes))
    }

    pub(crate) async fn push(&mut self, group: usize, text: Bytes) -> Result<(), Failure> {
        match self {
            Client::Quorumgate(addr, cached) => {
                let request = put(&group_path(group), &text);
                let exchanged = Client::exchange(*addr, cached, &request).await;
                match exchanged.map_err(|_| Failure::NoResponse)? {
                    (200 | 202, _) => Ok(()),
                    (status, _) => {
                        let body = cached.as_ref().map_or(&[][..], Connection::body);
                        let text = String::from_utf8_lossy(body);
                        Err(Failure::Rejected(format!("{status} {}", text.trim())))
                    }
                }
            }
            Client::Etcd(client) => {
                let put = client.put(format!("cluster/{group}").into(), text).await;
                put.map_err(|status| {
                    // A status with a source is a transport error; any other came from the server.
                    match std::error::Error::source(&status) {
                        Some(_) => Failure::NoResponse,
                        None => Failure::Rejected(status.to_string()),
                    }
                })
            }
        }
    }

    /// Reads all pushed data with a linearizable read, and returns the number of bytes.
    pub(crate) async fn read_all(&mut self) -> usize {
        match self {
            Client::Quorumgate(addr, cached) => {
                let request = http::get("/metrics");
                let (status, bytes) = Client::exchange(*addr, cached, &request).await.unwrap();
                assert_eq!(status, 200, "a scrape failed");
                bytes
            }
            Client::Etcd(client) => {
                let (from, to) = (Bytes::from_static(b"cluster/"), Bytes::from_static(b"cluster0"));
                client.range(from, to).await.unwrap()
            }
        }
    }

    /// Whether the member named `index` is the leader, and its term. `None` if it is not ready.
    pub(crate) async fn leader_status(mut self, index: usize) -> Option<(bool, u64)> {
        match &mut self {
            Client::Etcd(client) => client.leader_status().await,
            Client::Quorumgate(addr, _) => {
                let mut connection = Connection::open(*addr).await.ok()?;
                if connection.exchange(&http::get("/-/ready")).await.ok()? != 200 {
                    return None;
                }
                connection.exchange(&http::get("/api/v1/cluster")).await.ok()?;
                let response: serde_json::Value = serde_json::from_slice(connection.body()).ok()?;
                let cluster = &response["data"];
                let leader = cluster["leader"].as_str().filter(|name| !name.is_empty())?;
                Some((leader == index.to_string(), cluster["term"].as_u64()?))
            }
        }
    }
}

impl Pusher for Client {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        self.push(group, text).await.is_ok()
    }
}

/// A lazily connected channel to an etcd member.
pub(crate) fn channel(addr: SocketAddr) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{addr}")).unwrap();
    endpoint.tcp_nodelay(true).connect_lazy()
}
