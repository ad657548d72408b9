//! Invalid command lines and their error messages.

use super::*;

/// The errors of Pushgateway 1.5.1 for the same arguments, except for the quotes around log levels
/// and formats, which 1.11 has dropped.
#[test]
fn errors_match_the_pushgateway() {
    let table: &[(&[&str], &str)] = &[
        (&["--nope"], "unknown long flag '--nope'"),
        (&["--nope=1"], "unknown long flag '--nope'"),
        (&["--no-nope"], "unknown long flag '--no-nope'"),
        (&["--=foo"], "unknown long flag '--'"),
        (&["--no-web.telemetry-path=x"], "unknown long flag '--no-web.telemetry-path'"),
        (&["-x"], "unknown short flag '-x'"),
        (&["-x=3"], "unknown short flag '-x'"),
        (&["-hx"], "unknown short flag '-x'"),
        (&["-"], "unknown short flag '-'"),
        (&["foo"], "unexpected foo"),
        (&["foo", "--nope"], "unexpected foo"),
        (&["--", "--foo"], "unexpected --foo"),
        (&[""], "unexpected "),
        (&["--help=foo"], "unexpected foo"),
        (&["--help", "--nope"], "unknown long flag '--nope'"),
        (&["--nope", "--version"], "unknown long flag '--nope'"),
        (&["--web.enable-lifecycle=true"], "unexpected true"),
        (&["--web.enable-lifecycle", "true"], "unexpected true"),
        (&["--no-web.enable-lifecycle=false"], "unexpected false"),
        (
            &["--web.enable-lifecycle", "--no-web.enable-lifecycle"],
            "flag 'web.enable-lifecycle' cannot be repeated",
        ),
        (
            &["--web.telemetry-path=/a", "--web.telemetry-path=/a"],
            "flag 'web.telemetry-path' cannot be repeated",
        ),
        (&["--web.telemetry-path"], "expected argument for flag '--web.telemetry-path'"),
        (
            &["--web.telemetry-path", "--web.enable-lifecycle"],
            "expected argument for flag '--web.telemetry-path'",
        ),
        (&["--persistence.interval=1d"], "time: unknown unit \"d\" in duration \"1d\""),
        (&["--persistence.interval="], "time: invalid duration \"\""),
        (&["--log.level=foo"], "unrecognized log level foo"),
        (&["--log.format=foo"], "unrecognized log format foo"),
        (&["--log.format=JSON"], "unrecognized log format JSON"),
        (&["--web.external-url=:foo"], "invalid URL: parse \":foo\": missing protocol scheme"),
    ];
    for (args, expect) in table {
        assert_eq!(error(args), *expect, "{args:?}");
    }
}

#[test]
fn our_own_errors_name_flag_and_reason() {
    let table: &[(&[&str], &str)] = &[
        (
            &["--web.listen-address=vsock://:9091"],
            "this version does not support vsock, as in --web.listen-address=vsock://:9091; use host:port",
        ),
        (
            &["--web.listen-address=9091"],
            "invalid value \"9091\" for --web.listen-address: missing port in address",
        ),
        (
            &["--web.telemetry-path=metrics"],
            "invalid value \"metrics\" for --web.telemetry-path: must begin with \"/\"",
        ),
        (
            &["--web.telemetry-path=/-/metrics"],
            "invalid value \"/-/metrics\" for --web.telemetry-path: another route has this path",
        ),
        (
            &["--web.route-prefix=a//b"],
            "the route prefix \"/a//b\" must not contain empty, \".\" or \"..\" segments",
        ),
        (&["--storage.path="], "invalid value \"\" for --storage.path: must not be empty"),
        (
            &["--limits.groups=0"],
            "invalid value \"0\" for --limits.groups: must be from 1 to 281474976710656",
        ),
        (&["--limits.groups=1k"], "invalid value \"1k\" for --limits.groups: expected a number"),
        (
            &["--limits.body-bytes=1MB"],
            "invalid value \"1MB\" for --limits.body-bytes: expected bytes: a number, or one \
             followed by KiB, MiB or GiB",
        ),
        (
            &["--limits.body-bytes=99999999999GiB"],
            "invalid value \"99999999999GiB\" for --limits.body-bytes: is too large",
        ),
        (
            &["--limits.header-bytes=1KiB"],
            "invalid value \"1KiB\" for --limits.header-bytes: must be from 8192 to 67108864",
        ),
        (
            &["--limits.body-timeout=-1s"],
            "invalid value \"-1s\" for --limits.body-timeout: must be above 0s and at most 24h",
        ),
        (
            &["--limits.body-timeout=5"],
            "invalid value \"5\" for --limits.body-timeout: time: missing unit in duration \"5\"",
        ),
        (
            &["--web.self-metrics=x"],
            "invalid value \"x\" for --web.self-metrics: expected separate or inline",
        ),
        (&["two\nlines\u{1b}"], "unexpected two\\nlines\\u{1b}"),
    ];
    for (args, expect) in table {
        assert_eq!(error(args), *expect, "{args:?}");
    }
}

#[test]
fn an_unknown_flag_gets_a_suggestion() {
    for (arg, expected) in [
        ("--web.listen-adress=:1", "web.listen-address"),
        ("--web_enable_admin_api", "web.enable-admin-api"),
        ("--no-web.enable-lifecyle", "no-web.enable-lifecycle"),
        ("--LOG.LEVEL=info", "log.level"),
        ("--enable-admin-api", "web.enable-admin-api"),
        ("-persistence.file=x", "persistence.file"),
        ("--ttl.config-file=x", "ttl.config.file"),
        ("--metric.timetolive=60s", "ttl.default"),
        ("--push.ttl=1h", "ttl.default"),
        ("--metrics.expiration=1h", "ttl.default"),
    ] {
        let error = error(&[arg]);
        assert!(error.ends_with(&format!("' (did you mean '--{expected}'?)")), "{arg}: {error}");
    }
}

#[cfg(unix)]
#[test]
fn rejects_invalid_utf8() {
    use std::os::unix::ffi::OsStringExt as _;
    let any_arg = OsString::from_vec(b"--storage.path=/\xff".to_vec());
    let error = parse([any_arg].into_iter(), std::iter::empty()).unwrap_err().to_string();
    assert!(error.contains("is not valid UTF-8"), "{error}");
}

proptest::proptest! {
    #[test]
    fn any_error_is_one_line(args in proptest::collection::vec(any_arg(), 0..4)) {
        if let Err(error) = parse(args.iter().map(OsString::from), std::iter::empty()) {
            proptest::prop_assert_eq!(error.to_string().lines().count(), 1);
        }
    }
}

/// Generates a known flag with any value, or any text that is not an `@file` argument.
fn any_arg() -> impl proptest::strategy::Strategy<Value = String> {
    use proptest::prelude::*;
    let value = prop_oneof!["\\PC*", "(?s).*", "[-+0-9.a-zKMGiB/:%\\[\\]@]*"];
    let flag = proptest::sample::select(FLAG_TABLE).prop_map(|(name, ..)| name);
    prop_oneof![
        (flag.clone(), value).prop_map(|(name, value)| format!("--{name}={value}")),
        flag.prop_map(|name| format!("--no-{name}")),
        "[^@](?s).*",
        "--.*",
    ]
}
