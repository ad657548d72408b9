//! Parses and validates the `OTEL_*` environment variables.
//!
//! The SDK ignores invalid values, so a misspelled sampler would trace every push.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use http::Uri;
use opentelemetry::trace::{SpanContext, SpanKind};
use opentelemetry_otlp::Protocol;
use opentelemetry_sdk::trace::{
    IdGenerator as _, RandomIdGenerator, Sampler, SamplingDecision, ShouldSample as _,
};

use crate::limits::{BATCH_MUTATIONS_MAX, SPANS_QUEUED_MAX};

#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub(super) endpoint: Uri,
    /// Set for an `https://` endpoint.
    pub(super) tls: Option<TlsFiles>,
    pub(super) protocol: Protocol,
    pub(super) service: Option<String>,
    pub(super) sampling: Sampling,
    /// The export timeout for one batch, including retries.
    pub(super) timeout: Duration,
    /// How long spans wait for a batch to fill.
    pub(super) delay: Duration,
    pub(super) queue_len: usize,
    pub(super) batch_len: usize,
    pub(super) links_max: u32,
}

/// Paths of the CA, client certificate and key for the collector connection; empty if unset.
#[derive(Debug, Clone)]
pub(crate) struct TlsFiles {
    pub(crate) ca: String,
    pub(crate) cert: String,
    pub(crate) key: String,
}

/// The sampling policy, which decides which requests are traced.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sampling {
    /// Whether the sampled flag in a client's `traceparent` takes precedence over `ratio`.
    parent_based: bool,
    pub(super) ratio: f64,
}

impl Sampling {
    pub(super) fn should_sample(self, parent: Option<&SpanContext>) -> bool {
        let id = match parent {
            Some(parent) if self.parent_based => return parent.is_sampled(),
            Some(parent) => parent.trace_id(),
            None => RandomIdGenerator::default().new_trace_id(),
        };
        let sampler = Sampler::TraceIdRatioBased(self.ratio);
        let result = sampler.should_sample(None, id, "", &SpanKind::Server, &[], &[]);
        result.decision == SamplingDecision::RecordAndSample
    }
}

impl Settings {
    /// Returns `None` if tracing is disabled. An error names the invalid variable.
    pub(super) fn read(variable: Lookup<'_>) -> Result<Option<Settings>, String> {
        let env = Variables(variable);
        if env.get(&env.otlp("ENDPOINT")).is_none()
            || env.is_true("OTEL_SDK_DISABLED")
            || !env.one_of("OTEL_TRACES_EXPORTER", [("otlp", true), ("none", false)])?
        {
            return Ok(None);
        }
        let protocols = [("http/protobuf", Protocol::HttpBinary), ("grpc", Protocol::Grpc)];
        let protocol = env.one_of(&env.otlp("PROTOCOL"), protocols)?;
        let timeout = env.millis(&env.otlp("TIMEOUT"), 10_000)?;
        let spans = |name, default| env.number(name, default, 1..=SPANS_QUEUED_MAX);
        let queue_len = spans("OTEL_BSP_MAX_QUEUE_SIZE", 2048)?;
        let links = u32::try_from(BATCH_MUTATIONS_MAX).unwrap_or(u32::MAX);
        let endpoint = env.endpoint(protocol)?;
        Ok(Some(Settings {
            tls: (endpoint.scheme_str() == Some("https")).then(|| env.tls_files()).transpose()?,
            endpoint,
            protocol,
            service: env.get("OTEL_SERVICE_NAME"),
            sampling: env.sampling()?,
            timeout: timeout.min(env.millis("OTEL_BSP_EXPORT_TIMEOUT", 30_000)?),
            delay: env.millis("OTEL_BSP_SCHEDULE_DELAY", 5000)?,
            queue_len,
            batch_len: spans("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512)?.min(queue_len),
            links_max: env.number("OTEL_SPAN_LINK_COUNT_LIMIT", links, 0..=u32::MAX)?,
        }))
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

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Typed access to environment variables.
struct Variables<'a>(Lookup<'a>);

impl Variables<'_> {
    /// The trimmed value of a variable. An empty value counts as unset.
    fn get(&self, name: &str) -> Option<String> {
        (self.0)(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The name of the trace-specific OTLP variable if it is set, otherwise of the generic one.
    fn otlp(&self, suffix: &str) -> String {
        let name = format!("OTEL_EXPORTER_OTLP_TRACES_{suffix}");
        if self.get(&name).is_some() { name } else { format!("OTEL_EXPORTER_OTLP_{suffix}") }
    }

    /// Parses a variable as one of `choices`, ignoring case. The first choice is the default.
    fn one_of<T: Copy, const N: usize>(
        &self,
        name: &str,
        choices: [(&str, T); N],
    ) -> Result<T, String> {
        let value = self.get(name).unwrap_or_default();
        let matches = |(word, _): &(&str, T)| value.is_empty() || word.eq_ignore_ascii_case(&value);
        choices.into_iter().find(matches).map(|(_, choice)| choice).ok_or_else(|| {
            let choices = choices.map(|(word, _)| word).join(", ");
            format!("{name} is {value:?}; expected one of {choices}")
        })
    }

    fn number<T>(&self, name: &str, default: T, range: RangeInclusive<T>) -> Result<T, String>
    where
        T: FromStr + PartialOrd + Display,
    {
        let Some(value) = self.get(name) else { return Ok(default) };
        value.parse().ok().filter(|number| range.contains(number)).ok_or_else(|| {
            let (min, max) = range.into_inner();
            format!("{name} is {value:?}; expected a number from {min} to {max}")
        })
    }

    fn millis(&self, name: &str, default: u64) -> Result<Duration, String> {
        self.number(name, default, 1..=3_600_000).map(Duration::from_millis)
    }

    fn sampling(&self) -> Result<Sampling, String> {
        let samplers = [
            ("parentbased_always_on", (true, Some(1.0))),
            ("parentbased_always_off", (true, Some(0.0))),
            ("parentbased_traceidratio", (true, None)),
            ("always_on", (false, Some(1.0))),
            ("always_off", (false, Some(0.0))),
            ("traceidratio", (false, None)),
        ];
        let (parent_based, ratio) = self.one_of("OTEL_TRACES_SAMPLER", samplers)?;
        let given = || self.number("OTEL_TRACES_SAMPLER_ARG", 1.0, 0.0..=1.0);
        Ok(Sampling { parent_based, ratio: ratio.map_or_else(given, Ok)? })
    }

    fn tls_files(&self) -> Result<TlsFiles, String> {
        let names = ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"].map(|name| self.otlp(name));
        let [ca, cert, key] = names.each_ref().map(|name| self.get(name).unwrap_or_default());
        if cert.is_empty() != key.is_empty() {
            return Err(format!("{} and {} must be set together", names[1], names[2]));
        }
        Ok(TlsFiles { ca, cert, key })
    }

    /// Parses the endpoint URL. Errors do not quote it, because it may contain a password.
    fn endpoint(&self, protocol: Protocol) -> Result<Uri, String> {
        let name = self.otlp("ENDPOINT");
        let mut url = self.get(&name).unwrap_or_default();
        if protocol == Protocol::Grpc {
            if !url.contains("://") {
                let plain = self.is_true(&self.otlp("INSECURE"));
                url.insert_str(0, if plain { "http://" } else { "https://" });
            }
        } else if !name.contains("TRACES") {
            url = format!("{}/v1/traces", url.trim_end_matches('/'));
        }
        let url = url.parse::<Uri>().unwrap_or_default();
        let (host, authority) = (url.host().unwrap_or_default(), url.authority());
        let authority = authority.map_or("", |authority| authority.as_str());
        match url.scheme_str() {
            _ if authority.contains('@') => {
                Err(format!("{name} contains credentials; move them to OTEL_EXPORTER_OTLP_HEADERS"))
            }
            Some("http" | "https")
                if !host.is_empty() && (authority == host || url.port().is_some()) =>
            {
                Ok(url)
            }
            _ => Err(format!("{name} must have the form http://host:port or https://host:port")),
        }
    }
}
