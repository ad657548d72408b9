//! Starts etcd, and has the part of its gRPC API that the benchmarks use, without unused fields.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use http::uri::PathAndQuery;
use tonic::Status;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use crate::support::deps;

pub(crate) fn program() -> PathBuf {
    let path = deps().join("etcd/usr/bin/etcd");
    assert!(path.exists(), "etcd is missing: run `make bench-deps` first");
    path
}

/// Adds the flags of member `index`, given the client and peer addresses of all. Its data is below `dir`.
pub(crate) fn member_command(
    mut command: Command,
    addresses: &[(SocketAddr, SocketAddr)],
    index: usize,
    dir: &Path,
) -> Command {
    let members = addresses.iter().enumerate().map(|(at, (_, peer))| format!("{at}=http://{peer}"));
    let (client, peer) = addresses[index];
    command
        .arg(format!("--name={index}"))
        .arg(format!("--data-dir={}", dir.join(index.to_string()).display()))
        .arg(format!("--listen-client-urls=http://{client}"))
        .arg(format!("--advertise-client-urls=http://{client}"))
        .arg(format!("--listen-peer-urls=http://{peer}"))
        .arg(format!("--initial-advertise-peer-urls=http://{peer}"))
        .arg(format!("--initial-cluster={}", members.collect::<Vec<_>>().join(",")))
        // The run would exceed the default quota of 2 GiB.
        .arg("--quota-backend-bytes=8589934592")
        .args(["--logger=zap", "--log-level=warn"]);
    command
}

#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// Any message whose fields are not needed.
#[derive(Clone, PartialEq, prost::Message)]
struct Empty {}

#[derive(Clone, PartialEq, prost::Message)]
struct RangeRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    /// The exclusive end of the range.
    #[prost(bytes = "bytes", tag = "2")]
    range_end: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RangeResponse {
    /// The key-value messages, left undecoded.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    kvs: Vec<Bytes>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member_id: u64,
    #[prost(uint64, tag = "4")]
    raft_term: u64,
}

/// An etcd client. Several can share a channel, which multiplexes their calls.
#[derive(Debug, Clone)]
pub(crate) struct Client(Grpc<Channel>);

impl Client {
    pub(crate) fn new(channel: Channel) -> Client {
        Client(Grpc::new(channel).max_decoding_message_size(usize::MAX))
    }

    async fn call<Q, A>(&mut self, path: &'static str, request: Q) -> Result<A, Status>
    where
        Q: prost::Message + Send + Sync + 'static,
        A: prost::Message + Default + Send + Sync + 'static,
    {
        let to_status = |err: tonic::transport::Error| Status::from_error(Box::new(err));
        self.0.ready().await.map_err(to_status)?;
        let codec = ProstCodec::<Q, A>::default();
        let path = PathAndQuery::from_static(path);
        self.0
            .unary(tonic::Request::new(request), path, codec)
            .await
            .map(tonic::Response::into_inner)
    }

    pub(crate) async fn put(&mut self, key: Bytes, value: Bytes) -> Result<(), Status> {
        let request = PutRequest { key, value };
        let put = self.call::<_, Empty>("/etcdserverpb.KV/Put", request).await;
        put.map(drop)
    }

    /// Reads `key..range_end` with a linearizable read, and returns the number of bytes.
    pub(crate) async fn range(&mut self, key: Bytes, range_end: Bytes) -> Result<usize, Status> {
        let request = RangeRequest { key, range_end };
        let response = self.call::<_, RangeResponse>("/etcdserverpb.KV/Range", request).await?;
        Ok(response.kvs.iter().map(Bytes::len).sum())
    }

    pub(crate) async fn delete(&mut self, key: Bytes, range_end: Bytes) -> Result<(), Status> {
        let request = RangeRequest { key, range_end };
        self.call::<_, Empty>("/etcdserverpb.KV/DeleteRange", request).await.map(drop)
    }

    /// Downloads a backup.
    pub(crate) async fn snapshot(&mut self) -> Result<(), Status> {
        self.0.ready().await.map_err(|err| Status::from_error(Box::new(err)))?;
        let path = PathAndQuery::from_static("/etcdserverpb.Maintenance/Snapshot");
        let (request, codec) = (tonic::Request::new(Empty {}), ProstCodec::<_, Empty>::default());
        let mut blocks = self.0.server_streaming(request, path, codec).await?.into_inner();
        while blocks.message().await?.is_some() {}
        Ok(())
    }

    /// Whether the member is the leader, and its term. `None` if it knows no leader.
    pub(crate) async fn leader_status(&mut self) -> Option<(bool, u64)> {
        let path = "/etcdserverpb.Maintenance/Status";
        let response = self.call::<_, StatusResponse>(path, Empty {}).await.ok()?;
        let header = response.header?;
        (response.leader != 0).then_some((response.leader == header.member_id, header.raft_term))
    }
}
