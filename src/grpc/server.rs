//! The gRPC server for calls from peers and command-line tools.

use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt, stream};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};
use tower::{ServiceExt as _, service_fn};

use super::accept::{AcceptedConnection, limit_connections};
use super::{PeerSecurity, audit, propose, route, spans, wrong_port};
use crate::limits::{
    PEER_BULK_PING_TIMEOUT, PEER_CALLER_PING_INTERVAL, PEER_MESSAGE_BYTES_MAX, PEER_STREAMS_MAX,
    PEER_WINDOW_BYTES,
};
use crate::memory;
use crate::pb::links::links_server::{Links, LinksServer};
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1::cluster_server::{Cluster, ClusterServer};
use crate::pb::v1::forwarding_server::{Forwarding, ForwardingServer};
use crate::pb::v1::{self, IdentifyRequest, ProposeRequest, ReadIndexRequest, ReadIndexResponse};
use crate::peers::{CallError, ResponseStream};
use crate::replica::Service;
use crate::runtime::LogThrottle;
use crate::tls::BoxedIo;

/// Pause after a failed accept, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Grace period for calls in flight at shutdown.
const STOP_TIMEOUT: Duration = Duration::from_millis(500);
/// Heartbeats share the link's queue with a catch-up. The flow control window keeps that queue shorter
/// than the election timeout, down to this rate of 16 Mbit/s.
const LINK_BYTES_PER_MS_MIN: u128 = 2 << 10;

/// Serves peers and command-line tools on the peer port until `stop` is cancelled.
pub(crate) async fn serve(
    listener: TcpListener,
    security: PeerSecurity,
    election_timeout: Duration,
    service: Service,
    stop: CancellationToken,
) {
    let connections = limit_connections(connections(listener), |it| it.peer_addr().ok());
    let connections = security.secure_incoming(connections).boxed();
    let window = election_timeout.as_millis().saturating_mul(LINK_BYTES_PER_MS_MIN);
    let window =
        u32::try_from(window).unwrap_or(u32::MAX).clamp(PEER_WINDOW_BYTES / 16, PEER_WINDOW_BYTES);
    serve_all(connections, window, service, stop).await;
}

/// Serves local command-line tools on a Unix socket until `stop` is cancelled.
pub(crate) async fn serve_unix(socket: UnixListener, service: Service, stop: CancellationToken) {
    let connections = stream::unfold(socket, |socket| async move {
        let accepted = socket.accept().await.map(|(connection, _)| Box::new(connection) as BoxedIo);
        if accepted.is_err() {
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
        Some((accepted, socket))
    });
    serve_all(limit_connections(connections, |_| None).boxed(), PEER_WINDOW_BYTES, service, stop)
        .await;
}

async fn serve_all(
    connections: stream::BoxStream<'static, std::io::Result<AcceptedConnection<BoxedIo>>>,
    window: u32,
    service: Service,
    stop: CancellationToken,
) {
    let service = PeerService { service, stop: stop.clone() };
    let forwarding =
        ForwardingServer::new(service.clone()).max_decoding_message_size(PEER_MESSAGE_BYTES_MAX);
    let links = LinksServer::new(service.clone());
    let cluster = ClusterServer::new(service)
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
    let routes = Routes::new(cluster).add_service(forwarding).add_service(links).prepare();
    let grpc_only =
        service_fn(move |request: http::Request<Body>| {
            match wrong_port::reject_non_grpc(&request) {
                Some(hint) => std::future::ready(Ok(hint.map(Body::new))).left_future(),
                None => routes.clone().oneshot(request).right_future(),
            }
        });
    let serving = tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(PEER_CALLER_PING_INTERVAL))
        // Use the longer timeout, because only the client knows the connection's lane.
        .http2_keepalive_timeout(Some(PEER_BULK_PING_TIMEOUT))
        .max_concurrent_streams(Some(PEER_STREAMS_MAX))
        .initial_stream_window_size(memory::limit().share(128, window))
        .initial_connection_window_size(memory::limit().share(128, window))
        .serve_with_incoming_shutdown(grpc_only, connections, stop.clone().cancelled_owned());
    let stopped = async {
        stop.cancelled().await;
        tokio::time::sleep(STOP_TIMEOUT).await;
    };
    tokio::select! {
        served = serving => if let Err(err) = served {
            tracing::error!(err = %err, "the gRPC server for peers has failed; restart to recover");
        },
        () = stopped => {}
    }
}

fn connections(listener: TcpListener) -> impl Stream<Item = std::io::Result<TcpStream>> {
    stream::unfold((listener, LogThrottle::default()), |(listener, throttle)| async move {
        loop {
            match listener.accept().await {
                Ok((connection, _)) => {
                    return Some((set_socket_options(connection), (listener, throttle)));
                }
                Err(err) => {
                    if throttle.is_due(&err.to_string()) {
                        tracing::warn!(err = %err, "cannot accept a connection on the peer port; retrying");
                    }
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    })
}

fn set_socket_options(connection: TcpStream) -> std::io::Result<TcpStream> {
    // Without this, every response could wait 40 ms for a delayed ACK.
    connection.set_nodelay(true)?;
    // If the kernel does not support this, keep-alive pings detect a dead peer later.
    #[cfg(target_os = "linux")]
    let _unsupported = socket2::SockRef::from(&connection)
        .set_tcp_user_timeout(Some(crate::limits::PEER_UNACKNOWLEDGED_TIMEOUT));
    Ok(connection)
}

/// Adapts the Raft [`Service`] to the generated gRPC traits.
#[derive(Clone)]
struct PeerService {
    service: Service,
    stop: CancellationToken,
}

fn to_status(err: CallError) -> Status {
    match err {
        CallError::Unreachable(text) | CallError::NotListening(text) | CallError::Lost(text) => {
            Status::unavailable(text)
        }
        CallError::Timeout => Status::deadline_exceeded("timed out waiting for a response"),
        CallError::Refused(text) => Status::failed_precondition(text),
        CallError::OlderVersion => Status::failed_precondition(err.to_string()),
        CallError::Failed(text) => Status::internal(text),
    }
}

/// Maps the transport errors of a request stream to [`CallError`].
fn messages<T: Send + 'static>(
    requests: Streaming<T>,
) -> impl Stream<Item = Result<T, CallError>> + Send + Unpin + 'static {
    requests.map(|message| message.map_err(|err| CallError::Failed(err.message().to_owned())))
}

type RpcResult<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Links for PeerService {
    async fn check(&self, request: Request<CheckRequest>) -> RpcResult<CheckResponse> {
        let route = route::read(request.metadata())?;
        self.service.check_link(route, request.get_ref()).map(Response::new).map_err(to_status)
    }
}

#[tonic::async_trait]
impl Forwarding for PeerService {
    type ProposeStream = stream::BoxStream<'static, Result<v1::ProposeReply, Status>>;

    async fn propose(
        &self,
        request: Request<Streaming<ProposeRequest>>,
    ) -> RpcResult<Self::ProposeStream> {
        let route = route::read(request.metadata())?;
        let service = self.service.clone();
        let requests = request.into_inner().take_until(self.stop.clone().cancelled_owned());
        // The service admits the caller again for every request.
        let replies = requests.then(move |request| {
            let service = service.clone();
            async move { service.propose(route, request?).await.map_err(to_status) }
        });
        Ok(Response::new(replies.boxed()))
    }
}

#[tonic::async_trait]
impl Cluster for PeerService {
    async fn identify(&self, request: Request<IdentifyRequest>) -> RpcResult<v1::IdentifyResponse> {
        let route = route::read(request.metadata())?;
        self.service.identify(route, request.get_ref()).map(Response::new).map_err(to_status)
    }

    async fn vote(&self, request: Request<v1::VoteRequest>) -> RpcResult<v1::VoteResponse> {
        let route = route::read(request.metadata())?;
        let span = spans::server_span(request.metadata(), "vote", "Vote");
        let reply = span.scope(self.service.vote(route, request.into_inner())).await;
        span.end(reply).map(Response::new).map_err(to_status)
    }

    type AppendStream = stream::BoxStream<'static, Result<v1::AppendResponse, Status>>;

    async fn append(
        &self,
        request: Request<Streaming<v1::AppendRequest>>,
    ) -> RpcResult<Self::AppendStream> {
        let route = route::read(request.metadata())?;
        // A leader never ends its stream, and requests after Raft has stopped would fail.
        let requests =
            messages(request.into_inner()).take_until(self.stop.clone().cancelled_owned());
        let replies: ResponseStream<_> = self.service.append(route, requests).map_err(to_status)?;
        Ok(Response::new(replies.map(|reply| reply.map_err(to_status)).boxed()))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> RpcResult<v1::InstallSnapshotResponse> {
        let route = route::read(request.metadata())?;
        let span = spans::server_span(request.metadata(), "install snapshot", "InstallSnapshot");
        let reply =
            span.scope(self.service.install_snapshot(route, messages(request.into_inner()))).await;
        span.end(reply).map(Response::new).map_err(to_status)
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> RpcResult<v1::TransferLeaderResponse> {
        let route = route::read(request.metadata())?;
        let reply = self.service.transfer_leader(route, request.into_inner()).await;
        reply.map(Response::new).map_err(to_status)
    }

    async fn propose(&self, request: Request<ProposeRequest>) -> RpcResult<v1::ProposeResponse> {
        let route = route::read(request.metadata())?;
        let reply = self.service.propose(route, request.into_inner()).await;
        reply.map(propose::write).map_err(to_status)
    }

    async fn read_index(&self, request: Request<ReadIndexRequest>) -> RpcResult<ReadIndexResponse> {
        let route = route::read(request.metadata())?;
        let span = spans::server_span(request.metadata(), "confirm lead", "ReadIndex");
        let reply = span.scope(self.service.read_index(route, request.into_inner())).await;
        span.end(reply).map(Response::new).map_err(to_status)
    }

    async fn change_members(
        &self,
        request: Request<v1::ChangeMembersRequest>,
    ) -> RpcResult<v1::ChangeMembersResponse> {
        let route = route::read(request.metadata())?;
        let span = spans::server_span(request.metadata(), "decide on members", "ChangeMembers");
        let record = audit::begin_change(route, &request);
        let reply = span.scope(self.service.change_members(route, request.into_inner())).await;
        audit::end_change(record, &reply);
        span.end(reply).map(Response::new).map_err(to_status)
    }

    /// Drains this replica before its removal: it reports not ready, but stays a member.
    async fn leave(&self, request: Request<v1::LeaveRequest>) -> RpcResult<v1::LeaveResponse> {
        let route = route::read(request.metadata())?;
        let record = audit::begin("member-leave", route, &request);
        let reply = self.service.leave(route, request.into_inner()).await;
        audit::end(record, &reply);
        reply.map(Response::new).map_err(to_status)
    }

    type ExportSnapshotStream = stream::BoxStream<'static, Result<v1::SnapshotChunk, Status>>;

    async fn export_snapshot(
        &self,
        request: Request<v1::ExportSnapshotRequest>,
    ) -> RpcResult<Self::ExportSnapshotStream> {
        let route = route::read(request.metadata())?;
        let record = audit::begin("snapshot", route, &request);
        let max_format = route::max_format(request.metadata());
        let chunks = self.service.export_snapshot(route, request.into_inner(), max_format).await;
        audit::end(record, &chunks);
        let chunks = chunks.map_err(to_status)?;
        Ok(Response::new(chunks.map(|chunk| chunk.map_err(to_status)).boxed()))
    }
}
