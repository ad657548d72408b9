//! A mock OTLP collector. The real one is in no package that the tests can fetch, and cannot be
//! made to hang.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::response::IntoResponse as _;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value};
use opentelemetry_proto::tonic::trace::v1 as otlp;
use prost::Message as _;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;
use tonic::transport::server::TcpIncoming;
use tonic_types::{ErrorDetails, StatusExt as _};
use tower::ServiceExt as _;

use crate::harness::process::WAIT_TIMEOUT;
use crate::support;

pub(super) const GRPC: &str = "grpc";
pub(super) const HTTP: &str = "http/protobuf";
/// The delay that [`Behavior::ThrottleOnce`] asks for.
pub(super) const THROTTLE: Duration = Duration::from_secs(1);

/// A span, with ids in hexadecimal.
#[derive(Debug, Clone)]
pub(super) struct Span {
    pub(super) trace: String,
    pub(super) id: String,
    pub(super) parent: String,
    /// The attributes of the span and of its resource.
    attributes: BTreeMap<String, String>,
    /// The trace id and span id of each link.
    pub(super) links: BTreeSet<(String, String)>,
    pub(super) error: Option<String>,
    pub(super) raw: otlp::Span,
}

impl Span {
    fn new(raw: otlp::Span, resource: &[KeyValue]) -> Span {
        let hex = |id: &[u8]| id.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let pair = |pair: &KeyValue| match pair.value.clone().unwrap().value.unwrap() {
            any_value::Value::StringValue(text) => (pair.key.clone(), text),
            any_value::Value::IntValue(number) => (pair.key.clone(), number.to_string()),
            other => panic!("{other:?}"),
        };
        let failed = |status: &otlp::Status| status.code() == otlp::status::StatusCode::Error;
        Span {
            trace: hex(&raw.trace_id),
            id: hex(&raw.span_id),
            parent: hex(&raw.parent_span_id),
            attributes: resource.iter().chain(&raw.attributes).map(pair).collect(),
            links: raw.links.iter().map(|to| (hex(&to.trace_id), hex(&to.span_id))).collect(),
            error: raw.status.clone().filter(failed).map(|status| status.message),
            raw,
        }
    }

    /// The value of an attribute, or an empty string.
    pub(super) fn get(&self, key: &str) -> &str {
        self.attributes.get(key).map_or("", String::as_str)
    }

    pub(super) fn replica(&self) -> &str {
        self.get("service.instance.id")
    }

    /// The span names from the root down to this span, with the replica's name wherever it changes.
    fn path(&self, trace: &[Span]) -> String {
        let (replica, name) = (self.replica(), &self.raw.name);
        match trace.iter().find(|span| span.id == self.parent) {
            Some(parent) if parent.replica() == replica => {
                format!("{} > {name}", parent.path(trace))
            }
            Some(parent) => format!("{} > {replica}: {name}", parent.path(trace)),
            None => format!("{replica}: {name}"),
        }
    }
}

/// How the collector responds to an export request.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) enum Behavior {
    #[default]
    Accept,
    Hang,
    Reject,
    /// Responds with a partial success that rejects one span of each batch.
    RejectOneSpan,
    /// Asks for a retry after [`THROTTLE`], then accepts.
    ThrottleOnce,
}

#[derive(Default)]
struct Received {
    behavior: Behavior,
    spans: Vec<Span>,
    headers: HeaderMap,
    arrivals: Vec<Instant>,
}

#[derive(Clone, Default)]
struct Receiver(Arc<Mutex<Received>>);

impl Receiver {
    /// An error has the delay after which to retry, if any.
    async fn receive(
        &self,
        headers: HeaderMap,
        request: ExportTraceServiceRequest,
    ) -> Result<ExportTraceServiceResponse, Option<Duration>> {
        let (behavior, is_first) = {
            let mut received = self.0.lock().unwrap();
            received.arrivals.push(Instant::now());
            (received.behavior, received.arrivals.len() == 1)
        };
        let partial_success = match behavior {
            Behavior::ThrottleOnce if is_first => return Err(Some(THROTTLE)),
            Behavior::Accept | Behavior::ThrottleOnce => None,
            Behavior::Hang => std::future::pending().await,
            Behavior::Reject => return Err(None),
            Behavior::RejectOneSpan => Some(ExportTracePartialSuccess {
                rejected_spans: 1,
                error_message: "quota exceeded".to_owned(),
            }),
        };
        let mut received = self.0.lock().unwrap();
        received.headers = headers;
        for sent in request.resource_spans {
            let resource = sent.resource.unwrap().attributes;
            let spans = sent.scope_spans.into_iter().flat_map(|scope| scope.spans);
            received.spans.extend(spans.map(|span| Span::new(span, &resource)));
        }
        Ok(ExportTraceServiceResponse { partial_success })
    }

    async fn receive_http(self, headers: HeaderMap, body: Bytes) -> axum::response::Response {
        assert_eq!(headers["content-type"], "application/x-protobuf");
        let is_gzip = headers.get("content-encoding").is_some_and(|name| name == "gzip");
        let body = if is_gzip { gunzip(&body).into() } else { body };
        match self.receive(headers, ExportTraceServiceRequest::decode(body).unwrap()).await {
            Ok(response) => response.encode_to_vec().into_response(),
            Err(delay) => {
                let header = delay.map(|delay| [("retry-after", delay.as_secs().to_string())]);
                (StatusCode::TOO_MANY_REQUESTS, header, "full").into_response()
            }
        }
    }
}

fn gunzip(body: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    flate2::read::GzDecoder::new(body).read_to_end(&mut plain).unwrap();
    plain
}

/// Decompresses a gRPC request, because tonic is built without gzip. Renames `grpc-encoding` to
/// `content-encoding`, so that tests find it under one name for both protocols.
fn gunzip_grpc(request: http::Request<tonic::body::Body>) -> http::Request<Body> {
    let (mut head, body) = request.into_parts();
    let body = Body::new(body);
    let Some(encoding) = head.headers.remove("grpc-encoding") else {
        return http::Request::from_parts(head, body);
    };
    head.headers.insert("content-encoding", encoding);
    let prefix =
        |flag: u8, len: usize| [&[flag][..], &u32::try_from(len).unwrap().to_be_bytes()].concat();
    let plain = futures_util::stream::once(async move {
        let frame = axum::body::to_bytes(body, usize::MAX).await?;
        assert_eq!(frame[..5], prefix(1, frame.len() - 5));
        let message = gunzip(&frame[5..]);
        Ok::<_, axum::Error>([prefix(0, message.len()), message].concat())
    });
    http::Request::from_parts(head, Body::from_stream(plain))
}

#[tonic::async_trait]
impl TraceService for Receiver {
    async fn export(
        &self,
        request: tonic::Request<ExportTraceServiceRequest>,
    ) -> Result<tonic::Response<ExportTraceServiceResponse>, tonic::Status> {
        let (headers, _, request) = request.into_parts();
        let received = self.receive(headers.into_headers(), request).await;
        received.map(tonic::Response::new).map_err(|delay| {
            let retry = delay.map(|delay| ErrorDetails::with_retry_info(Some(delay)));
            let details = retry.unwrap_or_default();
            tonic::Status::with_error_details(tonic::Code::ResourceExhausted, "full", details)
        })
    }
}

pub(super) struct Collector {
    protocol: &'static str,
    url: String,
    /// Reserves the port until the collector listens on it.
    socket: Option<TcpSocket>,
    receiver: Receiver,
    runtime: Runtime,
}

impl Collector {
    pub(super) fn start(protocol: &'static str) -> Collector {
        let mut collector = Collector::stopped(protocol);
        collector.set_behavior(Behavior::Accept);
        collector
    }

    /// A collector that does not listen yet, so connections to it are refused.
    pub(super) fn stopped(protocol: &'static str) -> Collector {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().unwrap();
        Collector { protocol, url, socket: Some(socket), receiver: Receiver::default(), runtime }
    }

    /// Adds TLS. Like a real collector, it accepts gRPC only if ALPN has negotiated HTTP/2.
    pub(super) fn behind_tls(mut self, mut config: rustls::ServerConfig) -> Collector {
        config.alpn_protocols = vec!["h2".into(), "http/1.1".into()];
        let (acceptor, grpc) = (TlsAcceptor::from(Arc::new(config)), self.protocol == GRPC);
        let listener = self.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let plain = self.url.replace("http://", "");
        self.url = format!("https://{}", listener.local_addr().unwrap());
        self.runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let Ok(mut client) = acceptor.accept(client).await else { continue };
                assert_eq!(client.get_ref().1.alpn_protocol() == Some(b"h2"), grpc);
                let mut plain = TcpStream::connect(&plain).await.unwrap();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut plain).await
                });
            }
        });
        self
    }

    /// Sets the behavior, and starts listening if the collector was stopped.
    pub(super) fn set_behavior(&mut self, behavior: Behavior) {
        self.receiver.0.lock().unwrap().behavior = behavior;
        let Some(socket) = self.socket.take() else { return };
        let _entered = self.runtime.enter();
        let (listener, receiver) = (socket.listen(128).unwrap(), self.receiver.clone());
        if self.protocol == GRPC {
            let routes = tonic::service::Routes::new(TraceServiceServer::new(receiver));
            let (service, incoming) =
                (routes.map_request(gunzip_grpc), TcpIncoming::from(listener));
            tokio::spawn(
                tonic::transport::Server::builder().serve_with_incoming(service, incoming),
            );
            return;
        }
        let handler = move |headers: HeaderMap, body: Bytes| receiver.receive_http(headers, body);
        let routes = axum::Router::new().route("/v1/traces", axum::routing::post(handler));
        tokio::spawn(axum::serve(listener, routes).into_future());
    }

    /// The environment that makes a replica export here without delay, plus `more`.
    pub(super) fn variables<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let defaults = [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", &*self.url),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", self.protocol),
            ("OTEL_BSP_SCHEDULE_DELAY", "20"),
        ];
        [&defaults, more].concat()
    }

    /// The headers of the last accepted request.
    pub(super) fn headers(&self) -> HeaderMap {
        self.receiver.0.lock().unwrap().headers.clone()
    }

    /// The times at which requests arrived.
    pub(super) fn arrivals(&self) -> Vec<Instant> {
        self.receiver.0.lock().unwrap().arrivals.clone()
    }

    /// The spans received so far that match.
    pub(super) fn spans(&self, predicate: impl Fn(&Span) -> bool) -> Vec<Span> {
        self.receiver
            .0
            .lock()
            .unwrap()
            .spans
            .iter()
            .filter(|span| predicate(span))
            .cloned()
            .collect()
    }

    /// Waits for a matching span with this name.
    #[track_caller]
    pub(super) fn wait_for_span(&self, name: &str, predicate: impl Fn(&Span) -> bool) -> Span {
        let named = || self.spans(|span| span.raw.name == name);
        let found = support::eventually(WAIT_TIMEOUT, || named().into_iter().find(&predicate));
        let Some(span) = found else { panic!("no matching {name:?} among {:?}", named()) };
        span
    }

    /// Waits until a trace has spans at all `expected` paths, and returns the paths of all its spans.
    #[track_caller]
    pub(super) fn wait_for_paths(
        &self,
        trace: &str,
        expected: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        let complete = support::eventually(WAIT_TIMEOUT, || {
            let spans = self.spans(|span| span.trace == trace);
            paths = spans.iter().map(|span| span.path(&spans)).collect();
            paths.is_superset(expected).then_some(())
        });
        assert!(complete.is_some(), "{:#?} are not in {paths:#?}", expected - &paths);
        paths
    }
}
