//! Calls to peers.

use std::error::Error;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{FutureExt, Stream, StreamExt};
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};
use tower::{BoxError, ServiceExt as _};

use super::{Security, route, spans};
use crate::limits::{
    PEER_BULK_PING_TIMEOUT, PEER_CONNECT_TIMEOUT, PEER_LOOKUP_TIMEOUT, PEER_MESSAGE_BYTES_MAX,
    PEER_PING_INTERVAL, PEER_PING_TIMEOUT, PEER_WINDOW_BYTES,
};
use crate::pb::v1;
use crate::pb::v1::cluster_client::ClusterClient;
use crate::raft::{Answer, Answers, Call, CallError, Lane, Peer, Requests, Transport};
use crate::tls::Wire;
use crate::tls::peers::Proof;

/// Connections over TCP.
pub(crate) struct Tcp(pub(crate) Security);

impl Transport for Tcp {
    fn connect(&self, address: &str, lane: Lane) -> Arc<dyn Peer> {
        Arc::new(Connection::on(lane, address, self.0.clone()))
    }

    fn first_round_trips(&self) -> u32 {
        if self.0.of_calls().is_some() { 4 } else { 2 }
    }
}

/// The messages of one call. A type with a name, since the compiler cannot prove of the stream inside
/// what tonic asks for.
struct Sending<T>(Requests<T>);

impl<T> Stream for Sending<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.as_mut().poll_next(cx)
    }
}

/// Connects within a time that begins when the name has been looked up.
async fn over_tcp(uri: Uri, security: Security) -> Result<TokioIo<Wire>, BoxError> {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(PEER_CONNECT_TIMEOUT));
    connector.set_nodelay(true);
    #[cfg(target_os = "linux")]
    connector.set_tcp_user_timeout(Some(crate::limits::PEER_UNACKNOWLEDGED_TIMEOUT));
    let address = uri.authority().map(ToString::to_string).unwrap_or_default();
    let stream = connector.oneshot(uri).await?.into_inner();
    Ok(TokioIo::new(security.call(stream, &address).await?))
}

/// A connection, or why there cannot be one.
pub(crate) struct Connection(Result<ClusterClient<Channel>, String>);

impl Connection {
    /// A tool's connection to whoever is at a `host:port`, or at the socket that `unix:` and a path name.
    pub(crate) fn of_tool(lane: Lane, address: &str, proof: Option<&Proof>) -> Connection {
        match Security::of_tool(proof) {
            Ok(security) => Connection::on(lane, address, security),
            Err(why) => Connection(Err(why)),
        }
    }

    fn on(lane: Lane, address: &str, security: Security) -> Connection {
        let ping_timeout = match lane {
            Lane::Control => PEER_PING_TIMEOUT,
            Lane::Log | Lane::Snapshot => PEER_BULK_PING_TIMEOUT,
        };
        let is_socket = address.starts_with("unix:");
        let uri = if is_socket { address.to_owned() } else { format!("http://{address}") };
        let endpoint = match Endpoint::from_shared(uri) {
            Ok(endpoint) => endpoint,
            Err(err) => return Connection(Err(format!("{address:?}: {err}"))),
        };
        let endpoint = endpoint
            .connect_timeout(PEER_LOOKUP_TIMEOUT + PEER_CONNECT_TIMEOUT)
            .http2_keep_alive_interval(PEER_PING_INTERVAL)
            .keep_alive_timeout(ping_timeout)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(PEER_WINDOW_BYTES)
            .initial_connection_window_size(PEER_WINDOW_BYTES);
        let channel = if is_socket {
            endpoint.connect_lazy()
        } else {
            // A task of its own: the channel would leave a handshake half done when a call times out.
            let connect = move |uri| {
                AbortOnDropHandle::new(tokio::spawn(over_tcp(uri, security.clone())))
                    .map(|made| made?)
            };
            endpoint.connect_with_connector_lazy(tower::service_fn(connect))
        };
        let client = ClusterClient::new(channel)
            .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
        Connection(Ok(client))
    }

    /// Has the replica send its clients elsewhere, before it is removed.
    pub(crate) fn leave(&self, call: Call, request: v1::LeaveRequest) -> Answer<v1::LeaveResponse> {
        self.make(call, request, |mut client, request| async move { client.leave(request).await })
    }

    /// A snapshot file in pieces. The timeout holds for the first only.
    pub(crate) fn export_snapshot(
        &self,
        call: Call,
        request: v1::ExportSnapshotRequest,
    ) -> Answer<Answers<v1::SnapshotChunk>> {
        let chunks = self.make(call, request, |mut client, request| async move {
            client.export_snapshot(request).await
        });
        async move { Ok(received(chunks.await?)) }.boxed()
    }

    /// Makes a call whose answer is one message, or the beginning of several.
    fn make<T, A, F>(
        &self,
        call: Call,
        message: T,
        make: impl FnOnce(ClusterClient<Channel>, Request<T>) -> F + Send + 'static,
    ) -> Answer<A>
    where
        T: Send + 'static,
        F: Future<Output = Result<Response<A>, Status>> + Send + 'static,
    {
        let client = self.0.clone();
        async move {
            let client = client.map_err(CallError::Unreachable)?;
            let mut request = Request::new(message);
            route::write(call.route, request.metadata_mut());
            spans::write(request.metadata_mut());
            match tokio::time::timeout(call.timeout, make(client, request)).await {
                Ok(answer) => answer.map_err(|status| failure(&status)).and_then(of_replica),
                Err(_) => Err(CallError::Timeout),
            }
        }
        .boxed()
    }
}

/// The answer, unless somebody else gave it: what a proxy says on its own looks like a stream whose
/// messages are still to come.
fn of_replica<A>(answer: Response<A>) -> Result<A, CallError> {
    let media = answer.metadata().get("content-type");
    if media.is_some_and(|media| media.as_encoded_bytes().starts_with(b"application/grpc")) {
        return Ok(answer.into_inner());
    }
    Err(CallError::Lost("somebody answers there who is no replica, such as a proxy".to_owned()))
}

fn received<T: Send + 'static>(messages: Streaming<T>) -> Answers<T> {
    messages.map(|message| message.map_err(|status| failure(&status))).boxed()
}

fn failure(status: &Status) -> CallError {
    let never_connected = causes(status).any(<dyn Error>::is::<tonic::ConnectError>);
    let text = match causes(status).last().map(ToString::to_string) {
        Some(root) if root != status.message() => format!("{}: {root}", status.message()),
        _ => status.message().to_owned(),
    };
    match status.code() {
        _ if never_connected => CallError::Unreachable(text),
        Code::Unavailable => CallError::Lost(text),
        // The connection was closed before the call had its turn.
        Code::Cancelled if status.source().is_some() => CallError::Lost(text),
        Code::DeadlineExceeded | Code::Cancelled => CallError::Timeout,
        Code::FailedPrecondition => CallError::Refused(text),
        // What a broken connection is reported as.
        Code::Unknown if status.metadata().is_empty() => CallError::Lost(text),
        _ => CallError::Failed(text),
    }
}

/// What led to it, the nearest first.
fn causes(status: &Status) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Error::source(status), |cause: &&(dyn Error + 'static)| (*cause).source())
}

impl Peer for Connection {
    fn identify(&self, call: Call, request: v1::IdentifyRequest) -> Answer<v1::IdentifyResponse> {
        self.make(
            call,
            request,
            |mut client, request| async move { client.identify(request).await },
        )
    }

    fn vote(&self, call: Call, request: v1::VoteRequest) -> Answer<v1::VoteResponse> {
        self.make(call, request, |mut client, request| async move { client.vote(request).await })
    }

    fn append(
        &self,
        call: Call,
        requests: Requests<v1::AppendRequest>,
    ) -> Answer<Answers<v1::AppendResponse>> {
        let answers = self.make(call, Sending(requests), |mut client, request| async move {
            client.append(request).await
        });
        async move { Ok(received(answers.await?)) }.boxed()
    }

    fn install_snapshot(
        &self,
        call: Call,
        chunks: Requests<v1::SnapshotChunk>,
    ) -> Answer<v1::InstallSnapshotResponse> {
        self.make(call, Sending(chunks), |mut client, request| async move {
            client.install_snapshot(request).await
        })
    }

    fn transfer_leader(
        &self,
        call: Call,
        request: v1::TransferLeaderRequest,
    ) -> Answer<v1::TransferLeaderResponse> {
        self.make(call, request, |mut client, request| async move {
            client.transfer_leader(request).await
        })
    }

    fn propose(&self, call: Call, request: v1::ProposeRequest) -> Answer<v1::ProposeResponse> {
        self.make(call, request, |mut client, request| async move { client.propose(request).await })
    }

    fn read_index(
        &self,
        call: Call,
        request: v1::ReadIndexRequest,
    ) -> Answer<v1::ReadIndexResponse> {
        self.make(
            call,
            request,
            |mut client, request| async move { client.read_index(request).await },
        )
    }

    fn change_members(
        &self,
        call: Call,
        request: v1::ChangeMembersRequest,
    ) -> Answer<v1::ChangeMembersResponse> {
        self.make(call, request, |mut client, request| async move {
            client.change_members(request).await
        })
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
    use hyper_util::rt::TokioExecutor;
    use tokio::net::TcpListener;

    use super::*;
    use crate::raft::Route;

    /// Answers every request on its own, as a proxy does while nobody is behind it.
    async fn proxy(status: u16) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        drop(tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                let answer = service_fn(move |_: http::Request<Incoming>| async move {
                    let answer = http::Response::builder().status(status);
                    let body = Full::<Bytes>::new("nobody is there".into());
                    Ok::<_, Infallible>(answer.body(body).unwrap())
                });
                let builder = http2::Builder::new(TokioExecutor::new());
                drop(tokio::spawn(builder.serve_connection(TokioIo::new(connection), answer)));
            }
        }));
        address
    }

    #[tokio::test]
    async fn what_a_proxy_says_is_no_answer_of_a_replica() {
        let call = Call { route: Route::default(), timeout: Duration::from_secs(10) };
        for status in [200, 404, 503] {
            let peer = Connection::of_tool(Lane::Control, &proxy(status).await.to_string(), None);
            let opened = peer.append(call, stream::pending().boxed()).await;
            assert!(matches!(opened, Err(CallError::Lost(_))), "{status}");
            let told = peer.identify(call, v1::IdentifyRequest::default()).await;
            assert!(matches!(told, Err(CallError::Lost(_) | CallError::Failed(_))), "{told:?}");
        }
    }
}
