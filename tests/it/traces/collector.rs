//! A mock OTLP collector. The real one is in no package that the tests can fetch, and cannot be
//! made to hang.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value};
use opentelemetry_proto::tonic::trace::v1 as otlp;
use prost::Message as _;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;
use tonic::transport::server::TcpIncoming;

use crate::harness::process::WAIT_TIMEOUT;
use crate::support;

pub(super) const GRPC: &str = "grpc";
pub(super) const HTTP: &str = "http/protobuf";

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
}

#[derive(Default)]
struct Received {
    behavior: Behavior,
    spans: Vec<Span>,
    headers: HeaderMap,
}

#[derive(Clone, Default)]
struct Receiver(Arc<Mutex<Received>>);

impl Receiver {
    /// Returns whether the spans were accepted.
    async fn receive(&self, headers: HeaderMap, request: ExportTraceServiceRequest) -> bool {
        let behavior = self.0.lock().unwrap().behavior;
        match behavior {
            Behavior::Accept => {}
            Behavior::Hang => std::future::pending().await,
            Behavior::Reject => return false,
        }
        let mut received = self.0.lock().unwrap();
        received.headers = headers;
        for sent in request.resource_spans {
            let resource = sent.resource.unwrap().attributes;
            let spans = sent.scope_spans.into_iter().flat_map(|scope| scope.spans);
            received.spans.extend(spans.map(|span| Span::new(span, &resource)));
        }
        true
    }
}

#[tonic::async_trait]
impl TraceService for Receiver {
    async fn export(
        &self,
        request: tonic::Request<ExportTraceServiceRequest>,
    ) -> Result<tonic::Response<ExportTraceServiceResponse>, tonic::Status> {
        let (headers, _, request) = request.into_parts();
        if !self.receive(headers.into_headers(), request).await {
            return Err(tonic::Status::resource_exhausted("full"));
        }
        Ok(tonic::Response::new(ExportTraceServiceResponse::default()))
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
            let (service, incoming) =
                (TraceServiceServer::new(receiver), TcpIncoming::from(listener));
            tokio::spawn(
                tonic::transport::Server::builder().serve_with_incoming(service, incoming),
            );
            return;
        }
        let handler = move |headers: HeaderMap, body: Bytes| async move {
            assert_eq!(headers["content-type"], "application/x-protobuf");
            let request = ExportTraceServiceRequest::decode(body).unwrap();
            let accepted = receiver.receive(headers, request).await;
            if accepted { StatusCode::OK } else { StatusCode::TOO_MANY_REQUESTS }
        };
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
