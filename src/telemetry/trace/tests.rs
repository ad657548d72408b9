use std::collections::BTreeMap;
use std::time::Duration;

use http::{HeaderMap, StatusCode};
use tonic::Code;
use tonic_types::{ErrorDetails, StatusExt as _};

use super::*;
use crate::limits::SPAN_TEXT_BYTES_MAX;

const SAMPLED: &str = "00-0123456789abcdef0123456789abcdef-00000000000000aa-01";
const ON: &str = "EXPORTER_OTLP_ENDPOINT=http://c:1";

/// Parses `NAME=value` pairs, given without the `OTEL_` prefix. The last duplicate wins.
fn read(variables: &str) -> (Result<Option<Settings>, StartError>, Vec<Ignored>) {
    let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
    let pairs = pairs.map(|(name, value)| (format!("OTEL_{name}"), value.to_owned()));
    let mut env = Variables::new(pairs.collect::<BTreeMap<_, _>>());
    (Settings::read(&mut env), env.ignored)
}

fn settings(variables: &str) -> Result<Option<Settings>, StartError> {
    read(variables).0
}

#[test]
fn variables_enable_tracing_and_set_the_endpoint() {
    assert!(settings("TRACES_SAMPLER=odd EXPORTER_OTLP_LOGS_ENDPOINT=http://c").unwrap().is_none());
    for (more, expected) in [
        ("", Some("http://c:1/v1/traces")),
        ("EXPORTER_OTLP_ENDPOINT=http://[::1]/a/", Some("http://[::1]/a/v1/traces")),
        ("EXPORTER_OTLP_TRACES_ENDPOINT=http://t:2/in?secret", Some("http://t:2/in")),
        (
            "EXPORTER_OTLP_PROTOCOL=odd EXPORTER_OTLP_TRACES_PROTOCOL=GRPC",
            Some("http://c:1 (gRPC)"),
        ),
        (
            "EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_ENDPOINT=c:2 EXPORTER_OTLP_INSECURE=true",
            Some("http://c:2 (gRPC)"),
        ),
        ("EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_ENDPOINT=c:2", Some("https://c:2 (gRPC)")),
        ("EXPORTER_OTLP_ENDPOINT=https://c", Some("https://c/v1/traces")),
        ("EXPORTER_OTLP_ENDPOINT=http://c:/a?secret", Some("http://c/a/v1/traces")),
        ("EXPORTER_OTLP_TRACES_ENDPOINT=http://t:2", Some("http://t:2/")),
        ("EXPORTER_OTLP_TRACES_ENDPOINT=", Some("http://c:1/v1/traces")),
        ("TRACES_EXPORTER=console,OTLP", Some("http://c:1/v1/traces")),
        ("EXPORTER_OTLP_ENDPOINT=", None),
        ("SDK_DISABLED=True", None),
        ("TRACES_EXPORTER=none", None),
    ] {
        let found = settings(&format!("{ON} {more}")).unwrap().map(|found| found.to_string());
        assert_eq!(found.as_deref(), expected, "{more}");
    }
}

#[test]
fn error_names_the_invalid_variable() {
    for wrong in [
        "EXPORTER_OTLP_ENDPOINT=c:1",
        "EXPORTER_OTLP_ENDPOINT=http://c:99999",
        "EXPORTER_OTLP_ENDPOINT=http://me:secret@c:1",
        "EXPORTER_OTLP_TRACES_ENDPOINT=ftp://c",
        "EXPORTER_OTLP_CLIENT_CERTIFICATE=a EXPORTER_OTLP_ENDPOINT=https://c",
    ] {
        let err = settings(&format!("{ON} {wrong}")).unwrap_err().to_string();
        let name = wrong.split('=').next().unwrap();
        assert!(err.starts_with(&format!("OTEL_{name} ")) && !err.contains("secret"), "{err}");
    }
}

#[test]
fn an_invalid_or_unsupported_variable_is_reported_and_counts_as_unset() {
    for wrong in [
        "SDK_DISABLED=1",
        "RESOURCE_ATTRIBUTES=a=b,c",
        "RESOURCE_ATTRIBUTES=a=%ff",
        "LOG_LEVEL=debug",
        "PROPAGATORS=b3",
        "PROPAGATORS=tracecontext,baggage",
        "TRACES_EXPORTER=zipkin",
        "TRACES_SAMPLER=jaeger_remote",
        "TRACES_SAMPLER_ARG=0.1",
        "TRACES_SAMPLER_ARG=NaN TRACES_SAMPLER=traceidratio",
        "TRACES_SAMPLER_ARG=10 TRACES_SAMPLER=traceidratio",
        "BSP_MAX_QUEUE_SIZE=0",
        "BSP_SCHEDULE_DELAY=-1",
        "ATTRIBUTE_COUNT_LIMIT=many",
        "EXPORTER_OTLP_CERTIFICATE=unused-without-https",
        "EXPORTER_OTLP_COMPRESSION=zstd",
        "EXPORTER_OTLP_HEADERS=Authorization:secret==",
        "EXPORTER_OTLP_HEADERS=a=secret%0a",
        "EXPORTER_OTLP_PROTOCOL=http/json",
        "EXPORTER_OTLP_TRACES_TIMEOUT=10s EXPORTER_OTLP_TIMEOUT=7",
        "METRICS_EXPORTER=otlp LOGS_EXPORTER=none COLLECTOR_SERVICE_PORT=4318",
        "CONFIG_FILE=otel.yaml",
        "TRACES_EXPORTER=otlp EXPORTER_OTLP_ENDPOINT=",
    ] {
        let (variable, others) = wrong.split_once(' ').unwrap_or((wrong, ""));
        let (found, ignored) = read(&format!("{ON} {wrong}"));
        let unset = settings(&format!("{ON} {others}")).unwrap();
        assert_eq!(format!("{:?}", found.unwrap()), format!("{unset:?}"), "{wrong}");
        let [Ignored { variable: name, reason }] = &*ignored else {
            panic!("{wrong}: {ignored:?}")
        };
        assert!(format!("OTEL_{variable}").starts_with(&format!("{name}=")), "{wrong}: {name}");
        assert!(!reason.contains("secret"), "{reason}");
    }
}

#[test]
fn specific_variables_take_precedence_and_a_timeout_of_zero_is_unlimited() {
    let (found, ignored) = read(&format!(
        "{ON} EXPORTER_OTLP_HEADERS=a=1 EXPORTER_OTLP_TRACES_HEADERS=b=x==,c=%2C, \
         ATTRIBUTE_COUNT_LIMIT=1 SPAN_ATTRIBUTE_COUNT_LIMIT=0 ATTRIBUTE_VALUE_LENGTH_LIMIT=3 \
         EXPORTER_OTLP_TIMEOUT=0 BSP_EXPORT_TIMEOUT=0"
    ));
    let Settings { headers, limits, timeout, .. } = found.unwrap().unwrap();
    assert!(ignored.is_empty(), "{ignored:?}");
    assert!(headers.len() == 2 && headers["b"] == "x==" && headers["c"] == ",");
    assert_eq!((limits.attributes, limits.value_chars), (0, 3));
    assert!(timeout > Duration::from_hours(24));
}

#[test]
fn only_transient_http_statuses_are_retried() {
    let delay = |status: u16, retry_after: &'static str| {
        let headers = [(http::header::RETRY_AFTER, http::HeaderValue::from_static(retry_after))];
        let status = StatusCode::from_u16(status).unwrap();
        let failure = client::http_failure(status, &headers.into_iter().collect(), b"<html>");
        failure.retry_after.map(|delay| delay.as_secs())
    };
    assert_eq!([301, 400, 413, 500].map(|status| delay(status, "7")), [None; 4]);
    assert_eq!([429, 502, 503, 504].map(|status| delay(status, "7")), [Some(7); 4]);
    assert_eq!(delay(503, "soon"), Some(0));
    assert_eq!(delay(503, "Sat, 01 Jan 2000 00:00:00 GMT"), Some(0));
    assert!(delay(503, "Wed, 01 Jan 2200 00:00:00 GMT") > Some(3600));
}

#[test]
fn only_transient_grpc_statuses_are_retried() {
    let delay = |headers: &HeaderMap| client::check_grpc_status(headers).unwrap_err().retry_after;
    let asked = Some(Duration::from_secs(7));
    for (code, expected) in [
        (Code::Unavailable, [Some(Duration::ZERO), asked]),
        (Code::ResourceExhausted, [None, asked]),
        (Code::InvalidArgument, [None, None]),
    ] {
        let mut headers = HeaderMap::new();
        let status =
            tonic::Status::with_error_details(code, "", ErrorDetails::with_retry_info(asked));
        status.add_header(&mut headers).unwrap();
        let with_details = delay(&headers);
        headers.insert("grpc-status-details-bin", "not base64".parse().unwrap());
        assert_eq!([delay(&headers), with_details], expected, "{code:?}");
    }
    assert_eq!(delay(&HeaderMap::new()), None);
}

#[test]
fn samplers_follow_ratio_and_parent() {
    let yes = Context::parse(SAMPLED, "");
    let parents = [Context::default(), yes.clone(), yes.unsampled()];
    let (none, some, all) = (&(0..=0), &(700..=1300), &(10_000..=10_000));
    for (sampler, expected) in [
        ("", [all, all, none]),
        ("parentbased_always_off", [none, all, none]),
        ("parentbased_traceidratio", [some, all, none]),
        ("always_on", [all, all, all]),
        ("always_off", [none, none, none]),
        ("traceidratio", [some, all, all]),
    ] {
        let variables = format!("{ON} TRACES_SAMPLER={sampler} TRACES_SAMPLER_ARG=0.1");
        let sampling = settings(&variables).unwrap().unwrap().sampling;
        for (parent, expected) in parents.iter().zip(expected) {
            let chosen =
                (0..10_000).filter(|_| sampling.sample(parent.0.as_deref()).is_some()).count();
            assert!(expected.contains(&chosen), "{sampler}, {parent:?}: {chosen}");
        }
    }
}

#[test]
fn only_valid_headers_are_propagated() {
    let passed = |parent: &str, state: &str| {
        Context::parse(parent, state).headers().map(|headers| headers.map(|(_, value)| value))
    };
    assert_eq!(passed(SAMPLED, "a=1,b=2").unwrap(), [SAMPLED, "a=1,b=2"]);
    let long = ["a=", ",b=", ",c=", ""].join(&"x".repeat(200));
    assert_eq!(passed(SAMPLED, &long).unwrap(), [SAMPLED, ""]);
    let no_span = SAMPLED.replace("aa", "00");
    for wrong in ["", "00-1-2-01", &SAMPLED.to_uppercase(), &no_span, &format!("{SAMPLED}-x")] {
        assert_eq!(passed(wrong, ""), None, "{wrong}");
    }
}

#[test]
fn text_is_truncated_at_a_char_boundary() {
    let fits = "x".repeat(SPAN_TEXT_BYTES_MAX);
    assert_eq!(span::format_truncated(&fits), fits);
    let cut = span::format_truncated(&"日".repeat(SPAN_TEXT_BYTES_MAX));
    assert_eq!(cut, "日".repeat(SPAN_TEXT_BYTES_MAX / 3) + "…");
}
