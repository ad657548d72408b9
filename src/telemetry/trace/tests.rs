use super::*;
use crate::limits::SPAN_TEXT_BYTES_MAX;

const SAMPLED: &str = "00-0123456789abcdef0123456789abcdef-00000000000000aa-01";
const ON: &str = "EXPORTER_OTLP_ENDPOINT=http://c:1";

/// Parses `NAME=value` pairs, given without the `OTEL_` prefix. The last duplicate wins.
fn settings(variables: &str) -> Result<Option<Settings>, String> {
    Settings::read(&|name| {
        let name = name.strip_prefix("OTEL_")?;
        let value = |one: &str| Some(one.strip_prefix(name)?.strip_prefix('=')?.to_owned());
        variables.rsplit(' ').find_map(value)
    })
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
        "EXPORTER_OTLP_PROTOCOL=http/json",
        "EXPORTER_OTLP_TIMEOUT=10s",
        "TRACES_EXPORTER=zipkin",
        "TRACES_SAMPLER=ratio",
        "TRACES_SAMPLER_ARG=NaN TRACES_SAMPLER=traceidratio",
        "TRACES_SAMPLER_ARG=10 TRACES_SAMPLER=traceidratio",
        "BSP_MAX_QUEUE_SIZE=0",
        "BSP_SCHEDULE_DELAY=0",
    ] {
        let err = settings(&format!("{ON} {wrong}")).unwrap_err();
        let name = wrong.split('=').next().unwrap();
        assert!(err.starts_with(&format!("OTEL_{name} ")) && !err.contains("secret"), "{err}");
    }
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
                (0..10_000).filter(|_| sampling.should_sample(parent.0.as_deref())).count();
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
