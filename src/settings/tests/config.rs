//! Valid command lines and the configuration that they produce.

use super::*;
use crate::config::{PushConfig, ReadConfig, SelfMetrics, WebConfig};
use crate::limits::Limits;
use crate::telemetry::{LogFormat, LogLevel};

#[test]
fn every_flag_has_its_default_and_takes_a_value() {
    let defaults = config(&[]).flags;
    let names: Vec<&str> = FLAG_TABLE.iter().map(|(name, ..)| *name).collect();
    assert!(defaults.keys().map(String::as_str).eq(names.iter().copied()));

    for (name, default, value, shown) in FLAG_TABLE {
        assert_eq!(defaults[*name], *default, "{name}");
        let forms = match *value {
            "true" => vec![vec![format!("--{name}")]],
            "false" => vec![vec![format!("--no-{name}")]],
            value => {
                vec![vec![format!("--{name}={value}")], vec![format!("--{name}"), value.to_owned()]]
            }
        };
        for args in forms {
            let args: Vec<&str> = args.iter().map(String::as_str).collect();
            let flags = config(&args).flags;
            assert_eq!(flags[*name], *shown, "{args:?}");
            let others = |(other, value): &(&String, &String)| {
                // The default data directory depends on the persistence file.
                let follows = *name == "persistence.file" && other.as_str() == "storage.path";
                other.as_str() != *name && !follows && defaults[*other] != **value
            };
            assert_eq!(flags.iter().find(others), None, "{args:?}");
        }
    }
}

/// A program that passes the result of `cli::parse` to `Server::bind` loses no flag.
#[test]
fn the_released_config_carries_every_setting() {
    let flag = |(name, _, value, _): &(&str, &str, &str, &str)| match *value {
        "true" => format!("--{name}"),
        "false" => format!("--no-{name}"),
        value => format!("--{name}={value}"),
    };
    // An empty list reads back as one empty item, which means the same.
    let text = |settings: &Settings| {
        format!("{settings:#?}").replace(['\n', ' '], "").replace("[\"\",]", "[]")
    };
    let parsed =
        super::super::parse(FLAG_TABLE.iter().map(flag).map(OsString::from), std::iter::empty());
    let Ok((super::super::Command::Run(settings), _)) = parsed else { panic!("{parsed:?}") };
    let mut config = Config::from_settings((*settings).clone());
    assert_eq!(text(&config.clone().into_settings()), text(&settings));

    config.cluster = None;
    config.push.utf8_names = false;
    config.flags.remove("add.gauges");
    let changed = config.into_settings();
    assert!(changed.cluster.is_none() && !changed.utf8_names && !changed.sum_gauges);
}

#[test]
fn default_config() {
    let Config { web, push, storage, cluster, name, read, limits, log, audit: _, flags: _, notes } =
        config(&[]);
    assert_eq!((cluster, name), (None, None));
    let (max_staleness, timeout) = (Duration::from_secs(10), Duration::from_secs(8));
    assert_eq!(read, ReadConfig { stale: false, max_staleness, timeout });
    assert_eq!(limits, Limits::default());
    assert_eq!(
        web,
        WebConfig {
            systemd_socket: false,
            internal_listen_address: None,
            listen_addresses: vec![":9091".to_owned()],
            config_file: None,
            auth_file: None,
            telemetry_path: "/metrics".to_owned(),
            external_url: None,
            route_prefix: String::new(),
            enable_lifecycle: false,
            enable_admin_api: false,
            self_metrics: SelfMetrics::Separate,
        }
    );
    assert_eq!(
        push,
        PushConfig {
            check_consistency: true,
            utf8_names: false,
            ttl_default: Duration::ZERO,
            ttl_file: None
        }
    );
    assert_eq!(storage.path, Path::new("data"));
    assert_eq!((storage.snapshot_entries, storage.snapshot_bytes), (20_000, 64 << 20));
    assert_eq!((log.level, log.format), (LogLevel::Info, LogFormat::Logfmt));
    assert!(notes.is_empty());
}

/// Limits and flags map one to one: the exhaustive pattern catches a limit without a flag, and the
/// distinct values catch two flags that set one limit.
#[test]
fn every_limit_has_a_flag() {
    let args: Vec<String> = FLAGS
        .iter()
        .filter(|flag| flag.name.starts_with("limits."))
        // The released `Limits` cannot gain fields for these flags.
        .filter(|flag| !flag.name.ends_with("-per-job") && flag.name != "limits.config.file")
        .filter(|flag| flag.name != "limits.series-per-added-family")
        .filter(|flag| flag.name != "limits.writer-series" && flag.name != "limits.memory")
        .filter(|flag| flag.name != "limits.filter-cache-bytes")
        .enumerate()
        .map(|(i, flag)| match (flag.slot)(&mut Settings::default()) {
            value::Slot::Timeout(_) => format!("--{}={}ns", flag.name, 10_000 + i),
            _ => format!("--{}={}", flag.name, 10_000 + i),
        })
        .collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let Limits {
        body_bytes,
        decoded_body_bytes,
        series_per_push,
        buckets_per_series,
        labels_per_series,
        name_bytes,
        label_value_bytes,
        groups,
        series,
        state_bytes,
        usage_jobs,
        concurrent_requests,
        inflight_bytes,
        answer_bytes,
        connections,
        connections_per_address,
        idle_timeout,
        header_bytes,
        header_timeout,
        body_timeout,
        request_timeout,
        shutdown_timeout,
        disk_free_bytes,
    } = config(&args).limits;
    let nanos = |time: Duration| usize::try_from(time.as_nanos()).unwrap();
    let values = [
        body_bytes,
        decoded_body_bytes,
        series_per_push,
        buckets_per_series,
        labels_per_series,
        name_bytes,
        label_value_bytes,
        groups,
        series,
        usize::try_from(state_bytes).unwrap(),
        usage_jobs,
        concurrent_requests,
        inflight_bytes,
        answer_bytes,
        connections,
        connections_per_address,
        nanos(idle_timeout),
        header_bytes,
        nanos(header_timeout),
        nanos(body_timeout),
        nanos(request_timeout),
        nanos(shutdown_timeout),
        usize::try_from(disk_free_bytes).unwrap(),
    ];
    assert!(values.into_iter().eq(10_000..10_000 + values.len()), "{values:?}");
}

#[test]
fn flags_set_their_config_fields() {
    let config = config(&[
        "--web.listen-address=:1",
        "--web.listen-address",
        "h:2",
        "--web.external-url=https://x.example/ext/",
        "--web.telemetry-path=/tele/",
        "--web.enable-lifecycle",
        "--web.self-metrics=inline",
        "--push.disable-consistency-check",
        "--push.enable-utf8-names",
        "--no-web.enable-admin-api",
        "--log.level=debug",
        "--log.format=json",
    ]);
    assert_eq!(config.web.listen_addresses, [":1", "h:2"]);
    assert_eq!(config.flags["web.listen-address"], ":1,h:2");
    assert_eq!(config.web.external_url.as_deref(), Some("https://x.example/ext/"));
    assert_eq!(config.web.route_prefix, "/ext");
    assert_eq!(config.flags["web.route-prefix"], "/ext");
    assert_eq!(config.web.telemetry_path, "/tele");
    assert_eq!(config.flags["web.telemetry-path"], "/tele/");
    assert!(config.web.enable_lifecycle && !config.web.enable_admin_api);
    assert_eq!(config.web.self_metrics, SelfMetrics::Inline);
    assert_eq!(
        config.push,
        PushConfig {
            check_consistency: false,
            utf8_names: true,
            ttl_default: Duration::ZERO,
            ttl_file: None
        }
    );
    assert_eq!((config.log.level, config.log.format), (LogLevel::Debug, LogFormat::Json));
}

#[test]
fn the_persistence_file_determines_the_data_directory() {
    let table: &[(&[&str], &str, usize)] = &[
        (&["--persistence.file="], "data", 0),
        (&["--persistence.file=/var/lib/pgw/metrics.db"], "/var/lib/pgw/quorumgate", 1),
        (&["--persistence.file=metrics.db"], "quorumgate", 1),
        (&["--persistence.file=/a/b", "--storage.path=/c"], "/c", 1),
        (&["--persistence.interval=5m"], "data", 0),
        (&["--persistence.interval=1m"], "data", 1),
        (&["--persistence.file=/a/b", "--persistence.interval=-1s"], "/a/quorumgate", 2),
    ];
    for (args, dir, notes) in table {
        let config = config(args);
        assert_eq!(config.storage.path, Path::new(dir), "{args:?}");
        assert_eq!(config.flags["storage.path"], *dir, "{args:?}");
        assert_eq!(config.notes.len(), *notes, "{args:?}: {:?}", config.notes);
    }
    let notes = config(&["--persistence.file=/a/b"]).notes;
    assert!(notes[0].contains("every push is durable in /a/quorumgate"), "{notes:?}");
}

#[test]
fn a_joining_replica_ignores_the_persistence_file() {
    let file = |args: &[&str]| config(args).storage.persistence_file;
    let (file_flag, listen_flag) = ("--persistence.file=/a/b", "--cluster.listen-address=:9092");
    assert_eq!(file(&[]), None);
    assert_eq!(file(&[file_flag]).as_deref(), Some(Path::new("/a/b")));
    assert_eq!(file(&[file_flag, listen_flag]).as_deref(), Some(Path::new("/a/b")));
    let joins = &[file_flag, listen_flag, "--cluster.join=x:9092"];
    assert_eq!(file(joins), None);
    // A join list that contains only this replica.
    let me = "--cluster.advertise-address=x:9092";
    assert_eq!(file(&[joins, &[me][..]].concat()).as_deref(), Some(Path::new("/a/b")));
    assert!(config(joins).notes[0].contains("ctl snapshot restore"));
}

#[test]
fn reads_arguments_from_files() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    std::fs::write(path("ok"), "# comment\n--storage.path\n/x y\n\n--log.level=warn\n").unwrap();
    std::fs::write(path("loop"), format!("@{}\n", path("loop"))).unwrap();

    let given = format!("@{}", path("ok"));
    let config = config(&["--web.enable-lifecycle", &given, "--log.format=json"]);
    assert_eq!(config.storage.path, Path::new("/x y"));
    assert_eq!((config.log.level, config.log.format), (LogLevel::Warn, LogFormat::Json));
    assert!(config.web.enable_lifecycle);

    assert_eq!(
        error(&[&format!("@{}", path("loop"))]),
        "more than 16 @file arguments; check whether a file includes itself"
    );
    let missing = error(&[&format!("@{}", path("none"))]);
    assert!(missing.starts_with("failed to open arguments file"), "{missing}");
    assert_eq!(error(&["--", "@x"]), "unexpected @x");
}
