//! The tracing settings, from the `OTEL_*` environment variables.

use std::fmt::{self, Display};
use std::io;
use std::time::Duration;

use http::{HeaderMap, Uri};

use super::sampling::Sampling;
use super::variables::{INTEGER_MAX, Variables, otlp};
use crate::limits::{BATCH_MUTATIONS_MAX, SPANS_QUEUED_MAX};

/// The path of the gRPC method that receives spans.
const GRPC_PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

/// Prefixes of the specification's variables that are reported if no setting reads them. Not all of
/// `OTEL_`, because Kubernetes sets many such variables for a Service named `otel-collector`.
const REPORTED_PREFIXES: [&str; 10] = [
    "OTEL_BLRP_",
    "OTEL_BSP_",
    "OTEL_CONFIG_FILE",
    "OTEL_ENTITIES",
    "OTEL_EXPERIMENTAL_",
    "OTEL_EXPORTER_",
    "OTEL_LOG",
    "OTEL_METRIC",
    "OTEL_SEMCONV_",
    "OTEL_TRACES_",
];
/// The variables that enable tracing in an SDK, but not here.
const NEED_ENDPOINT: [&str; 3] =
    ["OTEL_CONFIG_FILE", "OTEL_EXPERIMENTAL_CONFIG_FILE", "OTEL_TRACES_EXPORTER"];

/// Why the exporter cannot start. An endpoint is named by its variable: it may contain a password.
#[derive(Debug, thiserror::Error)]
pub(in crate::telemetry) enum StartError {
    #[error("{0} must have the form http://host:port or https://host:port")]
    MalformedEndpoint(String),
    #[error("{0} contains credentials; move them to OTEL_EXPORTER_OTLP_HEADERS")]
    CredentialsInEndpoint(String),
    #[error(
        "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY must be set together"
    )]
    UnpairedCertificate,
    #[error(transparent)]
    Thread(#[from] io::Error),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Http,
    Grpc,
}

#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// The URL that spans are posted to.
    pub(super) endpoint: Uri,
    /// Set for an `https://` endpoint.
    pub(super) tls: Option<TlsFiles>,
    pub(super) protocol: Protocol,
    pub(super) headers: HeaderMap,
    pub(super) gzip: bool,
    /// The operator's resource attributes. The last of a name wins.
    pub(super) resource: Vec<(String, String)>,
    pub(super) sampling: Sampling,
    /// Whether a client's `traceparent` is read.
    pub(super) reads_traceparent: bool,
    /// The export timeout for one batch, including retries.
    pub(super) timeout: Duration,
    /// How long spans wait for a batch to fill.
    pub(super) delay: Duration,
    pub(super) queue_len: usize,
    pub(super) batch_len: usize,
    pub(super) limits: SpanLimits,
}

/// Paths of the CA, client certificate and key for the collector connection; empty if unset.
#[derive(Debug, Clone, Default)]
pub(crate) struct TlsFiles {
    pub(crate) ca: String,
    pub(crate) cert: String,
    pub(crate) key: String,
}

/// The limits of one span.
#[derive(Debug, Clone, Copy)]
pub(super) struct SpanLimits {
    pub(super) links: u32,
    pub(super) attributes: usize,
    /// Characters in an attribute's value.
    pub(super) value_chars: usize,
}

impl Settings {
    /// Returns `None` if tracing is disabled. An error names a variable that has no safe default.
    pub(super) fn read(env: &mut Variables) -> Result<Option<Settings>, StartError> {
        if env.is_true(&["OTEL_SDK_DISABLED"]) {
            return Ok(None);
        }
        let Some((name, url)) = env.entry(&otlp("ENDPOINT")) else {
            env.ignore_unread(&NEED_ENDPOINT, "tracing needs OTEL_EXPORTER_OTLP_ENDPOINT");
            return Ok(None);
        };
        if !env.enables("OTEL_TRACES_EXPORTER", "otlp") {
            return Ok(None);
        }
        let protocols = [("http/protobuf", Protocol::Http), ("grpc", Protocol::Grpc)];
        let protocol = env.one_of(&otlp("PROTOCOL"), &protocols).unwrap_or(Protocol::Http);
        let endpoint = endpoint(&name, &url, protocol, env.is_true(&otlp("INSECURE")))?;
        let mut resource = env.attributes("OTEL_RESOURCE_ATTRIBUTES");
        resource.extend(env.text(&["OTEL_SERVICE_NAME"]).map(|name| ("service.name".into(), name)));
        let timeout = env.timeout(&otlp("TIMEOUT"), 10_000);
        let mut spans = |name: &str| env.number(&[name], 1..=SPANS_QUEUED_MAX);
        let queue_len = spans("OTEL_BSP_MAX_QUEUE_SIZE").unwrap_or(2048);
        let batch_len = spans("OTEL_BSP_MAX_EXPORT_BATCH_SIZE").unwrap_or(512).min(queue_len);
        let compressions = [("gzip", true), ("none", false)];
        let settings = Settings {
            tls: (endpoint.scheme_str() == Some("https")).then(|| tls_files(env)).transpose()?,
            endpoint,
            protocol,
            headers: env.headers(&otlp("HEADERS")),
            gzip: env.one_of(&otlp("COMPRESSION"), &compressions).unwrap_or(false),
            resource,
            sampling: sampling(env),
            reads_traceparent: env.enables("OTEL_PROPAGATORS", "tracecontext"),
            timeout: timeout.min(env.timeout(&["OTEL_BSP_EXPORT_TIMEOUT"], 30_000)),
            delay: env.duration(&["OTEL_BSP_SCHEDULE_DELAY"], 5000),
            queue_len,
            batch_len,
            limits: span_limits(env),
        };
        env.ignore_unread(&REPORTED_PREFIXES, "unsupported, or unused with the other settings");
        Ok(Some(settings))
    }
}

/// Formats the endpoint without its query, which may hold a secret.
impl Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = self.endpoint.authority().map_or("", |host| host.as_str());
        let scheme = self.endpoint.scheme_str().unwrap_or_default();
        if self.protocol == Protocol::Grpc {
            return write!(f, "{scheme}://{host} (gRPC)");
        }
        write!(f, "{scheme}://{host}{}", self.endpoint.path())
    }
}

fn sampling(env: &mut Variables) -> Sampling {
    let samplers = [
        ("parentbased_always_on", (true, Some(1.0))),
        ("parentbased_always_off", (true, Some(0.0))),
        ("parentbased_traceidratio", (true, None)),
        ("always_on", (false, Some(1.0))),
        ("always_off", (false, Some(0.0))),
        ("traceidratio", (false, None)),
    ];
    let sampler = env.one_of(&["OTEL_TRACES_SAMPLER"], &samplers);
    let (parent_based, ratio) = sampler.unwrap_or((true, Some(1.0)));
    let ratio = ratio.or_else(|| env.number(&["OTEL_TRACES_SAMPLER_ARG"], 0.0..=1.0));
    Sampling { parent_based, ratio: ratio.unwrap_or(1.0) }
}

/// Spans have no events, and links no attributes, so the limits for those always hold.
fn span_limits(env: &mut Variables) -> SpanLimits {
    let links = env.number(&["OTEL_SPAN_LINK_COUNT_LIMIT"], 0..=u32::MAX);
    let mut attribute_limit = |suffix: &str| {
        let names = ["SPAN_", ""].map(|model| format!("OTEL_{model}ATTRIBUTE_{suffix}"));
        env.number(&names, 0..=INTEGER_MAX as usize)
    };
    SpanLimits {
        // By default, a batch can link to all of its pushes.
        links: links.unwrap_or_else(|| u32::try_from(BATCH_MUTATIONS_MAX).unwrap_or(u32::MAX)),
        attributes: attribute_limit("COUNT_LIMIT").unwrap_or(128),
        value_chars: attribute_limit("VALUE_LENGTH_LIMIT").unwrap_or(usize::MAX),
    }
}

fn tls_files(env: &mut Variables) -> Result<TlsFiles, StartError> {
    let [ca, cert, key] = ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"]
        .map(|name| env.text(&otlp(name)).unwrap_or_default());
    if cert.is_empty() != key.is_empty() {
        return Err(StartError::UnpairedCertificate);
    }
    Ok(TlsFiles { ca, cert, key })
}

/// Builds the URL from the variable `name`.
fn endpoint(name: &str, url: &str, protocol: Protocol, insecure: bool) -> Result<Uri, StartError> {
    let malformed = || StartError::MalformedEndpoint(name.to_owned());
    let scheme = match protocol {
        Protocol::Grpc if !url.contains("://") && insecure => "http://",
        Protocol::Grpc if !url.contains("://") => "https://",
        Protocol::Grpc | Protocol::Http => "",
    };
    let url = format!("{scheme}{url}").parse::<Uri>().unwrap_or_default();
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (url.scheme_str(), url.authority())
    else {
        return Err(malformed());
    };
    let host = authority.host();
    let address = authority.as_str().trim_end_matches(':');
    if address.contains('@') {
        return Err(StartError::CredentialsInEndpoint(name.to_owned()));
    }
    if host.is_empty() || (address != host && url.port().is_none()) {
        return Err(malformed());
    }
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let target = match protocol {
        Protocol::Grpc => GRPC_PATH.to_owned(),
        Protocol::Http if name.contains("TRACES") => format!("{}{query}", url.path()),
        Protocol::Http => format!("{}/v1/traces{query}", url.path().trim_end_matches('/')),
    };
    format!("{scheme}://{address}{target}").parse().map_err(|_| malformed())
}
