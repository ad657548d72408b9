//! One OTLP export request, over HTTP or gRPC, and the meaning of its response.
//!
//! It replaces `opentelemetry-otlp`, which hides partial successes and reads variables by its own
//! rules. A unary gRPC call is a POST with a prefixed body and a status in the trailers.

use std::error::Error;
use std::io::{Read as _, Write as _};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER, TE, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper_util::client::legacy::ResponseFuture;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use percent_encoding::percent_decode_str;
use prost::Message as _;
use tonic::Code;
use tonic_types::RpcStatusExt as _;

use super::settings::{Protocol, Settings, TlsFiles};
use crate::limits::COLLECTOR_RESPONSE_BYTES_MAX;
use crate::time::clock::{self, Clock};

const AGENT: &str = concat!(env!("CARGO_PKG_NAME"), "/", env!("CARGO_PKG_VERSION"));
const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

/// Sends an HTTP request to the collector.
pub(crate) type Transport = Box<dyn Fn(Request<Full<Bytes>>) -> ResponseFuture + Send>;

/// Creates the transport. Injected, because the `client` module depends on this one.
pub(crate) type NewTransport = fn(files: TlsFiles, is_http2: bool) -> Transport;

/// A failed export request.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) message: String,
    /// Set if the request may be retried: the delay that the collector asks for, or zero.
    pub(super) retry_after: Option<Duration>,
}

impl Failure {
    pub(super) fn permanent(message: impl Into<String>) -> Failure {
        Failure { message: message.into(), retry_after: None }
    }

    /// A failure to connect, send or receive, described by its root cause.
    fn transport(err: &(dyn Error + 'static)) -> Failure {
        let cause = std::iter::successors(Some(err), |&err| err.source()).last().unwrap_or(err);
        let retry_after = (!err.is::<LengthLimitError>()).then_some(Duration::ZERO);
        Failure { message: cause.to_string(), retry_after }
    }
}

pub(super) struct Client {
    transport: Transport,
    endpoint: Uri,
    headers: HeaderMap,
    grpc: bool,
    gzip: bool,
}

impl Client {
    pub(super) fn new(settings: &Settings, new_transport: NewTransport) -> Client {
        let grpc = settings.protocol == Protocol::Grpc;
        let gzip = settings.gzip;
        let mut headers = settings.headers.clone();
        headers.entry(USER_AGENT).or_insert_with(|| HeaderValue::from_static(AGENT));
        let mut set =
            |name: HeaderName, value| headers.insert(name, HeaderValue::from_static(value));
        set(CONTENT_TYPE, if grpc { "application/grpc" } else { "application/x-protobuf" });
        if grpc {
            set(TE, "trailers");
        }
        if gzip {
            set(if grpc { GRPC_ENCODING } else { CONTENT_ENCODING }, "gzip");
        }
        let transport = new_transport(settings.tls.clone().unwrap_or_default(), grpc);
        Client { transport, endpoint: settings.endpoint.clone(), headers, grpc, gzip }
    }

    /// The body for [`Client::send`].
    pub(super) fn encode(&self, request: &ExportTraceServiceRequest) -> std::io::Result<Bytes> {
        let mut message = request.encode_to_vec();
        if self.gzip {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&message)?;
            message = encoder.finish()?;
        }
        if self.grpc {
            let len = u32::try_from(message.len()).map_err(std::io::Error::other)?;
            message = [&[u8::from(self.gzip)][..], &len.to_be_bytes(), &message].concat();
        }
        Ok(message.into())
    }

    /// Sends one request. The result is empty if the collector accepted all spans without a warning.
    pub(super) async fn send(&self, body: Bytes) -> Result<ExportTracePartialSuccess, Failure> {
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.endpoint.clone();
        *request.headers_mut() = self.headers.clone();
        let response = (self.transport)(request).await.map_err(|err| Failure::transport(&err))?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, COLLECTOR_RESPONSE_BYTES_MAX).collect().await;
        let body = body.map_err(|err| Failure::transport(&*err))?;
        let trailers = body.trailers().cloned();
        let body = body.to_bytes();
        let message = if self.grpc && head.status == StatusCode::OK {
            // A response without a message has its status in the headers.
            check_grpc_status(trailers.as_ref().unwrap_or(&head.headers))?;
            decompress(body.get(5..).unwrap_or_default(), body.first() == Some(&1))
        } else {
            let gzip = head.headers.get(CONTENT_ENCODING).is_some_and(|name| name == "gzip");
            decompress(&body, gzip)
        };
        if !head.status.is_success() {
            return Err(http_failure(head.status, &head.headers, &message));
        }
        // Some collectors confirm with an empty or a JSON body.
        let response = ExportTraceServiceResponse::decode(&*message).unwrap_or_default();
        Ok(response.partial_success.unwrap_or_default())
    }
}

/// The message of a response; empty if it is corrupt.
fn decompress(body: &[u8], gzip: bool) -> Vec<u8> {
    if !gzip {
        return body.to_vec();
    }
    let mut message = Vec::new();
    let mut decoder = GzDecoder::new(body).take(COLLECTOR_RESPONSE_BYTES_MAX as u64);
    decoder.read_to_end(&mut message).map(|_| message).unwrap_or_default()
}

pub(super) fn http_failure(status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Failure {
    let detail = tonic_types::Status::decode(body).unwrap_or_default().message;
    let message = format!("HTTP status {status}: {detail}").trim_end_matches([':', ' ']).to_owned();
    let is_transient = matches!(status.as_u16(), 429 | 502 | 503 | 504);
    Failure { message, retry_after: is_transient.then(|| retry_after(headers).unwrap_or_default()) }
}

/// The delay in a `Retry-After` header, which has seconds or a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?;
    value.parse().map(Duration::from_secs).ok().or_else(|| {
        let date = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(value).ok()?;
        date.duration_since(clock::timestamp(Clock::System.now())).try_into().ok()
    })
}

/// Does not use `tonic::Status::from_header_map`, which panics on malformed details.
pub(super) fn check_grpc_status(headers: &HeaderMap) -> Result<(), Failure> {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let Some(code) = header("grpc-status").map(|code| Code::from_bytes(code.as_bytes())) else {
        return Err(Failure::permanent("the response has no gRPC status; check the protocol"));
    };
    let details = header("grpc-status-details-bin").unwrap_or_default().trim_end_matches('=');
    let details = STANDARD_NO_PAD.decode(details).unwrap_or_default();
    let details = tonic_types::Status::decode(&*details).unwrap_or_default();
    let delay = details.get_details_retry_info().map(|info| info.retry_delay.unwrap_or_default());
    let retry_after = match code {
        Code::Ok => return Ok(()),
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => Some(delay.unwrap_or_default()),
        // Transient only if the collector reports when to retry.
        Code::ResourceExhausted => delay,
        _ => None,
    };
    let detail = percent_decode_str(header("grpc-message").unwrap_or_default()).decode_utf8_lossy();
    Err(Failure { message: format!("gRPC status {code:?}: {detail}"), retry_after })
}
