//! The gRPC client for calls to peers.

use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{FutureExt, Stream, StreamExt};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};

use super::dial::{Dialer, is_refused};
use super::forwarding::{self, ProposeStreams};
use super::{PeerSecurity, propose, route, spans};
use crate::limits::{
    PEER_BULK_PING_TIMEOUT, PEER_MESSAGE_BYTES_MAX, PEER_PING_INTERVAL, PEER_PING_TIMEOUT,
    PEER_WINDOW_BYTES,
};
use crate::memory;
use crate::pb::links::{CheckRequest, CheckResponse, links_client::LinksClient};
use crate::pb::v1::cluster_client::ClusterClient;
use crate::pb::v1::forwarding_client::ForwardingClient;
use crate::pb::v1::{
    self, IdentifyRequest, IdentifyResponse, LeaveRequest, LeaveResponse, ProposeRequest,
    ReadIndexRequest, ReadIndexResponse,
};
use crate::peers::{
    Call, CallError, Lane, Peer, RequestStream, Resolver, ResponseFuture, ResponseStream, Transport,
};
use crate::tls::peers::PeerCredentials;

type Client = ClusterClient<Channel>;

/// The production [`Transport`]: gRPC over TCP.
pub(crate) struct TcpTransport {
    security: PeerSecurity,
    resolver: Resolver,
}

impl TcpTransport {
    pub(crate) fn new(security: PeerSecurity) -> TcpTransport {
        TcpTransport { security, resolver: Resolver::default() }
    }
}

impl Transport for TcpTransport {
    fn connect(&self, address: &str, lane: Lane) -> Arc<dyn Peer> {
        Arc::new(Connection::new(lane, address, self.security.clone(), self.resolver()))
    }

    fn resolver(&self) -> Resolver {
        self.resolver.clone()
    }

    fn first_round_trips(&self) -> u32 {
        if self.security.connects_with_tls() { 4 } else { 2 }
    }
}

/// The request stream of a call. A newtype, because the compiler cannot prove tonic's bounds for the
/// boxed stream inside.
struct Outbound<T>(RequestStream<T>);

impl<T> Stream for Outbound<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.as_mut().poll_next(cx)
    }
}

/// A lazily connected gRPC client.
#[derive(Clone)]
pub(crate) struct Connection {
    /// An error is one of the configuration, which every call returns.
    channel: Result<Channel, CallError>,
    propose_streams: Arc<ProposeStreams>,
    /// `None` without TCP.
    dialer: Option<Arc<Dialer>>,
}

impl Connection {
    /// Creates a command-line tool's client for `host:port` or `unix:PATH`.
    pub(crate) fn for_tool(lane: Lane, address: &str, tls: Option<&PeerCredentials>) -> Connection {
        match PeerSecurity::for_tool(tls) {
            Ok(security) => Connection::new(lane, address, security, Resolver::default()),
            Err(why) => Connection::over(Err(CallError::Unreachable(why.to_string()))),
        }
    }

    fn over(channel: Result<Channel, CallError>) -> Connection {
        Connection { channel, propose_streams: Arc::default(), dialer: None }
    }

    fn new(lane: Lane, address: &str, security: PeerSecurity, resolver: Resolver) -> Connection {
        let ping_timeout = match lane {
            Lane::Control => PEER_PING_TIMEOUT,
            Lane::Log | Lane::Snapshot | Lane::Check => PEER_BULK_PING_TIMEOUT,
        };
        // A check has a timeout of its own, and would be followed by a ping each time.
        let ping_interval = if lane == Lane::Check { ping_timeout } else { PEER_PING_INTERVAL };
        let is_socket = address.starts_with("unix:");
        let uri = if is_socket { address.to_owned() } else { format!("http://{address}") };
        let endpoint = match Endpoint::from_shared(uri) {
            Ok(endpoint) => endpoint,
            Err(err) => {
                return Connection::over(Err(CallError::Unreachable(format!(
                    "{address:?}: {err}"
                ))));
            }
        };
        let endpoint = endpoint
            .http2_keep_alive_interval(ping_interval)
            .keep_alive_timeout(ping_timeout)
            .keep_alive_while_idle(lane != Lane::Check)
            .initial_stream_window_size(memory::limit().share(128, PEER_WINDOW_BYTES))
            .initial_connection_window_size(memory::limit().share(128, PEER_WINDOW_BYTES));
        if is_socket {
            return Connection::over(Ok(endpoint.connect_lazy()));
        }
        let dialer = Arc::new(Dialer::new(address, security, resolver));
        let shared = Arc::clone(&dialer);
        let connect = move |uri| Arc::clone(&shared).connect(uri);
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(connect));
        Connection { dialer: Some(dialer), ..Connection::over(Ok(channel)) }
    }

    /// Reports a timeout while connecting as a DNS failure, if there is one. Only for health checks,
    /// where it does not matter whether the call was sent.
    fn explain_timeout<T: 'static>(&self, response: ResponseFuture<T>) -> ResponseFuture<T> {
        let dialer = self.dialer.clone();
        let explain = |err| {
            let failure =
                dialer.filter(|_| err == CallError::Timeout).and_then(|it| it.dns_failure(&err));
            failure.map_or(err, CallError::Unreachable)
        };
        response.map(|result| result.map_err(explain)).boxed()
    }

    /// Asks the replica to drain its clients before it is removed.
    pub(crate) fn leave(&self, call: Call, request: LeaveRequest) -> ResponseFuture<LeaveResponse> {
        self.send(call, request, async |mut client, request| client.leave(request).await)
    }

    /// Streams a snapshot file in chunks. The timeout applies only until the response starts.
    pub(crate) fn export_snapshot(
        &self,
        call: Call,
        request: v1::ExportSnapshotRequest,
        max_format: u32,
    ) -> ResponseFuture<ResponseStream<v1::SnapshotChunk>> {
        let send = async move |mut client: Client, mut request: Request<_>| {
            request.metadata_mut().insert(route::MAX_FORMAT, max_format.into());
            client.export_snapshot(request).await
        };
        let chunks = self.send(call, request, send);
        async move { Ok(response_stream(chunks.await?)) }.boxed()
    }

    /// Forwards a request over a stream that is kept for later ones.
    async fn propose_on_stream(
        self,
        call: Call,
        request: ProposeRequest,
    ) -> Result<v1::ProposeReply, CallError> {
        let open = |requests| {
            let replies = self.call(call, Outbound(requests), async |channel, request| {
                let client = ForwardingClient::new(channel);
                client.max_decoding_message_size(PEER_MESSAGE_BYTES_MAX).propose(request).await
            });
            async move { Ok(response_stream(replies.await?)) }.boxed()
        };
        let reply = self.propose_streams.send(call.route, request, open);
        tokio::time::timeout(call.timeout, reply).await.unwrap_or(Err(CallError::Timeout))
    }

    /// Like [`Connection::call`], for the service `Cluster`.
    fn send<T, A, F>(
        &self,
        call: Call,
        message: T,
        send: impl FnOnce(Client, Request<T>) -> F + Send + 'static,
    ) -> ResponseFuture<A>
    where
        T: Send + 'static,
        F: Future<Output = Result<Response<A>, Status>> + Send + 'static,
    {
        self.call(call, message, |channel, request| {
            let client = ClusterClient::new(channel)
                .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
                .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
            send(client, request)
        })
    }

    /// Makes a call with routing and trace headers. The timeout applies until the response starts.
    fn call<T, A, F>(
        &self,
        call: Call,
        message: T,
        send: impl FnOnce(Channel, Request<T>) -> F + Send + 'static,
    ) -> ResponseFuture<A>
    where
        T: Send + 'static,
        F: Future<Output = Result<Response<A>, Status>> + Send + 'static,
    {
        let channel = self.channel.clone();
        async move {
            let channel = channel?;
            let mut request = Request::new(message);
            route::write(call.route, request.metadata_mut());
            spans::write(request.metadata_mut());
            match tokio::time::timeout(call.timeout, send(channel, request)).await {
                Ok(reply) => reply.map_err(|status| to_call_error(&status)).and_then(grpc_only),
                Err(_) => Err(CallError::Timeout),
            }
        }
        .boxed()
    }
}

/// Rejects a response that is not gRPC. A proxy's error page would otherwise look like a stream
/// whose messages have not arrived yet.
fn grpc_only<A>(reply: Response<A>) -> Result<A, CallError> {
    let content_type = reply.metadata().get("content-type");
    if content_type.is_some_and(|value| value.as_encoded_bytes().starts_with(b"application/grpc")) {
        return Ok(reply.into_inner());
    }
    Err(CallError::Lost("this address is not a replica's peer port (is it a proxy?)".to_owned()))
}

fn response_stream<T: Send + 'static>(messages: Streaming<T>) -> ResponseStream<T> {
    messages.map(|message| message.map_err(|status| to_call_error(&status))).boxed()
}

fn to_call_error(status: &Status) -> CallError {
    let never_connected = causes(status).any(<dyn Error>::is::<tonic::ConnectError>);
    let text = match causes(status).last().map(ToString::to_string) {
        Some(root) if root != status.message() => format!("{}: {root}", status.message()),
        _ => status.message().to_owned(),
    };
    match status.code() {
        _ if never_connected && causes(status).any(is_refused) => CallError::NotListening(text),
        _ if never_connected => CallError::Unreachable(text),
        Code::Unavailable => CallError::Lost(text),
        // The connection was closed before the request was sent.
        Code::Cancelled if status.source().is_some() => CallError::Lost(text),
        Code::DeadlineExceeded | Code::Cancelled => CallError::Timeout,
        Code::FailedPrecondition => CallError::Refused(text),
        // tonic reports a broken connection this way.
        Code::Unknown if status.metadata().is_empty() => CallError::Lost(text),
        _ => CallError::Failed(text),
    }
}

/// The chain of source errors, outermost first.
fn causes(status: &Status) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Error::source(status), |cause: &&(dyn Error + 'static)| (*cause).source())
}

impl Peer for Connection {
    fn identify(&self, call: Call, request: IdentifyRequest) -> ResponseFuture<IdentifyResponse> {
        let send = async |mut client: Client, request| client.identify(request).await;
        self.explain_timeout(self.send(call, request, send))
    }

    fn check_link(&self, call: Call, request: CheckRequest) -> ResponseFuture<CheckResponse> {
        self.explain_timeout(self.call(call, request, async |channel, request| {
            LinksClient::new(channel).check(request).await
        }))
    }

    fn vote(&self, call: Call, request: v1::VoteRequest) -> ResponseFuture<v1::VoteResponse> {
        self.send(call, request, async |mut client, request| client.vote(request).await)
    }

    fn append(
        &self,
        call: Call,
        requests: RequestStream<v1::AppendRequest>,
    ) -> ResponseFuture<ResponseStream<v1::AppendResponse>> {
        let send = async |mut client: Client, request| client.append(request).await;
        let replies = self.send(call, Outbound(requests), send);
        async move { Ok(response_stream(replies.await?)) }.boxed()
    }

    fn install_snapshot(
        &self,
        call: Call,
        chunks: RequestStream<v1::SnapshotChunk>,
    ) -> ResponseFuture<v1::InstallSnapshotResponse> {
        let send = async |mut client: Client, request| client.install_snapshot(request).await;
        self.send(call, Outbound(chunks), send)
    }

    fn transfer_leader(
        &self,
        call: Call,
        request: v1::TransferLeaderRequest,
    ) -> ResponseFuture<v1::TransferLeaderResponse> {
        self.send(call, request, async |mut client, request| client.transfer_leader(request).await)
    }

    fn propose(&self, call: Call, request: ProposeRequest) -> ResponseFuture<v1::ProposeReply> {
        if forwarding::uses_stream(&request) {
            return self.clone().propose_on_stream(call, request).boxed();
        }
        self.send(call, request, async |mut client, request| {
            client.propose(request).await.map(propose::read)
        })
    }

    fn read_index(
        &self,
        call: Call,
        request: ReadIndexRequest,
    ) -> ResponseFuture<ReadIndexResponse> {
        self.send(call, request, async |mut client, request| client.read_index(request).await)
    }

    fn change_members(
        &self,
        call: Call,
        request: v1::ChangeMembersRequest,
    ) -> ResponseFuture<v1::ChangeMembersResponse> {
        self.send(call, request, async |mut client, request| client.change_members(request).await)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::net::SocketAddr;
    use std::time::Duration;

    use bytes::Bytes;
    use futures_util::stream;
    use http_body_util::Full;
    use hyper::body::Incoming;
    use hyper::server::conn::http2;
    use hyper::service::service_fn;
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use tokio::net::TcpListener;

    use super::*;
    use crate::peers::transport::Route;

    /// Starts a server that responds to every request itself, like a proxy without a backend.
    async fn proxy(status: u16) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        drop(tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                let reply = service_fn(move |_: http::Request<Incoming>| async move {
                    let reply = http::Response::builder().status(status);
                    let body = Full::<Bytes>::new("no backend".into());
                    Ok::<_, Infallible>(reply.body(body).unwrap())
                });
                let builder = http2::Builder::new(TokioExecutor::new());
                drop(tokio::spawn(builder.serve_connection(TokioIo::new(connection), reply)));
            }
        }));
        address
    }

    #[tokio::test]
    async fn only_a_refused_connection_means_not_listening() {
        let call = Call { route: Route::default(), timeout: Duration::from_secs(10) };
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let identify = || {
            let peer = Connection::for_tool(Lane::Control, &address, None);
            peer.identify(call, IdentifyRequest::default())
        };
        let refused = identify().await;
        assert!(matches!(refused, Err(CallError::NotListening(_))), "{refused:?}");
        let listener = socket.listen(1).unwrap();
        let (closed, ()) = tokio::join!(identify(), listener.accept().map(drop));
        assert!(!matches!(closed, Ok(_) | Err(CallError::NotListening(_))), "{closed:?}");
    }

    #[tokio::test]
    async fn a_call_does_not_get_the_old_refusal_of_a_cancelled_one() {
        let call = Call { route: Route::default(), timeout: Duration::from_secs(10) };
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let peer = Connection::for_tool(Lane::Log, &socket.local_addr().unwrap().to_string(), None);
        let mut cancelled = peer.identify(call, IdentifyRequest::default());
        assert!((&mut cancelled).now_or_never().is_none());
        // The channel's task begins to connect.
        tokio::task::yield_now().await;
        drop(cancelled);
        tokio::time::sleep(2 * crate::limits::PEER_CONNECT_TIMEOUT).await;

        let listener = socket.listen(1).unwrap();
        tokio::select! {
            accepted = listener.accept() => drop(accepted.unwrap()),
            reply = peer.identify(call, IdentifyRequest::default()) => panic!("{reply:?}"),
        }
    }

    #[tokio::test]
    async fn proxy_responses_are_rejected() {
        let call = Call { route: Route::default(), timeout: Duration::from_secs(10) };
        for status in [200, 404, 503] {
            let peer = Connection::for_tool(Lane::Control, &proxy(status).await.to_string(), None);
            let opened = peer.append(call, stream::pending().boxed()).await;
            assert!(matches!(opened, Err(CallError::Lost(_))), "{status}");
            let reply = peer.identify(call, IdentifyRequest::default()).await;
            assert!(matches!(reply, Err(CallError::Lost(_) | CallError::Failed(_))), "{reply:?}");
        }
    }
}
