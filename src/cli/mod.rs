//! The command line: the Pushgateway's flags, with its names and parsing rules, and our own.
//!
//! An accepted flag means what it means to the Pushgateway; an unsupported one is rejected, never
//! ignored. An error is one line that names the flag and the reason. This module never prints,
//! exits or reads the environment: the caller passes in the variables.

mod args;
mod flags;
mod help;
pub(crate) mod manual;
mod settings;
mod suggest;
#[cfg(test)]
mod tests;
mod value;
mod variables;

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use args::ParsedFlag;
use flags::FLAGS;
pub(crate) use help::server_manual;
use settings::{PERSISTENCE_INTERVAL, Settings};
pub(crate) use value::parse_timeout;
pub use variables::VariableReport;
use variables::Variables;

use crate::config::{
    ClusterConfig, Config, PushConfig, StorageConfig, WebConfig, check_path, route_prefix,
    split_host_port, url_path, without_userinfo,
};
use crate::telemetry::BuildInfo;

/// The action that the command line requests.
#[derive(Debug)]
pub enum Command {
    /// Run the server with this configuration.
    Run(Box<Config>),
    /// Write this to standard output and exit with success.
    Print(String),
}

/// An invalid command line. Its `Display` is the complete line for standard error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("quorumgate: error: {}, try --help", one_line(.0))]
pub struct UsageError(String);

/// Parses the command line, without the program name.
pub fn parse(args: impl Iterator<Item = OsString>) -> Result<Command, UsageError> {
    parse_with_environment(args, std::iter::empty()).map(|(command, _)| command)
}

/// Like [`parse`], but `QUORUMGATE_*` variables set the flags that the command line lacks.
pub fn parse_with_environment(
    args: impl Iterator<Item = OsString>,
    environment: impl Iterator<Item = (OsString, OsString)>,
) -> Result<(Command, VariableReport), UsageError> {
    let not_utf8 = |arg: OsString| format!("argument \"{}\" is not valid UTF-8", arg.display());
    let args: Result<_, _> = args.map(|arg| arg.into_string().map_err(not_utf8)).collect();
    args.and_then(|args| parse_command(args, &Variables::new(environment))).map_err(UsageError)
}

/// Returns the reference of all flags as a Markdown table, for the documentation.
pub fn reference() -> String {
    help::markdown()
}

/// Returns each flag's name, its help text, and whether it is a switch.
pub(crate) fn all_flags() -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    FLAGS.iter().map(|flag| (flag.name, flag.help, flag.is_switch()))
}

/// Returns the name of each flag's environment variable.
pub(crate) fn all_variables() -> impl Iterator<Item = String> {
    FLAGS.iter().map(|flag| variables::name_for(flag.name))
}

fn parse_command(
    args: VecDeque<String>,
    variables: &Variables,
) -> Result<(Command, VariableReport), String> {
    let print = |text| Ok((Command::Print(text), VariableReport::default()));
    // The Pushgateway handles a leading --version before it parses anything else.
    if args.front().is_some_and(|first| first == "--version") {
        return print(BuildInfo::current().version_text());
    }
    let parsed = args::split(args)?;
    if parsed.iter().any(|arg| matches!(arg, ParsedFlag::Help)) {
        return print(help::help());
    }
    let mut settings = Settings::defaults();
    let mut given = BTreeSet::new();
    for arg in &parsed {
        if let ParsedFlag::Flag(flag, value) = arg {
            let first = given.insert(flag.name);
            let mut slot = (flag.slot)(&mut settings);
            if !first && !slot.is_repeatable() {
                return Err(format!("flag '{}' cannot be repeated", flag.name));
            }
            slot.set(flag.name, value, first)?;
        }
    }
    for arg in &parsed {
        match arg {
            ParsedFlag::ManPage => return print(server_manual().man_page()),
            ParsedFlag::Version => return print(BuildInfo::current().version_text()),
            ParsedFlag::Help | ParsedFlag::Flag(..) => {}
        }
    }
    let report = variables.apply(&mut settings, &mut given)?;
    let config = build_config(settings, given.contains("storage.path"));
    let config = config.map_err(|error| report.annotate(error))?;
    Ok((Command::Run(Box::new(config)), report))
}

/// Validates the settings against each other and builds the configuration.
fn build_config(mut settings: Settings, storage_path_given: bool) -> Result<Config, String> {
    check_listen_addresses(&settings)?;
    // This cannot fail: the URL was validated when the flag was parsed.
    let external_path = url_path(&settings.external_url)?;
    let prefix = route_prefix(&settings.route_prefix, &external_path);
    if !prefix.is_empty() {
        check_path(&prefix).map_err(|why| format!("the route prefix {prefix:?} {why}"))?;
    }
    let telemetry_path = telemetry_path(&settings.telemetry_path)?;
    if settings.storage_path.is_empty() {
        return Err("invalid value \"\" for --storage.path: must not be empty".to_owned());
    }

    let cluster = cluster_config(&settings)?;
    // A joining replica skips the import: a cluster can keep the initial state of only one replica.
    let joins = cluster
        .as_ref()
        .is_some_and(|cluster| cluster.join.iter().any(|peer| *peer != cluster.advertise_address));
    let notes = persistence_notes(&settings, storage_path_given, joins);
    let persistence_file = optional_path(&settings.persistence_file).filter(|_| !joins);
    // Like the Pushgateway, show the computed prefix, not the flag's value.
    prefix.clone_into(&mut settings.route_prefix);
    let storage_path = storage_path(&settings, storage_path_given);
    storage_path.display().to_string().clone_into(&mut settings.storage_path);
    let flags = FLAGS.iter().map(|flag| (flag.name.to_owned(), (flag.slot)(&mut settings).show()));
    let flags = flags.collect();
    if settings.audit.required && settings.audit.log.is_empty() {
        return Err("--audit.required needs --audit.log".to_owned());
    }

    Ok(Config {
        web: WebConfig {
            listen_addresses: settings.listen_addresses,
            systemd_socket: settings.systemd_socket,
            internal_listen_address: Some(settings.internal_address).filter(|a| !a.is_empty()),
            config_file: optional_path(&settings.web_config_file),
            auth_file: optional_path(&settings.auth_config_file),
            telemetry_path,
            external_url: Some(without_userinfo(&settings.external_url))
                .filter(|url| !url.is_empty()),
            route_prefix: prefix,
            enable_lifecycle: settings.enable_lifecycle,
            enable_admin_api: settings.enable_admin_api,
            self_metrics: settings.self_metrics,
        },
        push: PushConfig {
            check_consistency: !settings.disable_consistency_check,
            utf8_names: settings.enable_utf8_names,
            ttl_default: settings.ttl_default,
            ttl_file: optional_path(&settings.ttl_config_file),
        },
        storage: StorageConfig {
            path: storage_path,
            snapshot_entries: settings.snapshot_entries,
            snapshot_bytes: settings.snapshot_bytes,
            downgrade_window: settings.downgrade_window,
            persistence_file,
        },
        cluster,
        name: Some(settings.cluster_name).filter(|name| !name.is_empty()),
        read: settings.read,
        limits: settings.limits,
        log: settings.log,
        audit: settings.audit,
        flags,
        notes,
    })
}

fn check_listen_addresses(settings: &Settings) -> Result<(), String> {
    if let Some(address) = settings.listen_addresses.iter().find(|a| a.starts_with("vsock:")) {
        return Err(format!(
            "this version does not support vsock, as in --web.listen-address={address}; use host:port"
        ));
    }
    let clients = settings.listen_addresses.iter().map(|address| ("listen-address", address));
    let internal = Some(("internal-listen-address", &settings.internal_address));
    for (flag, address) in clients.chain(internal.filter(|(_, address)| !address.is_empty())) {
        split_host_port(address)
            .map_err(|why| format!("invalid value {address:?} for --web.{flag}: {why}"))?;
    }
    Ok(())
}

/// Validates the `--cluster.*` flags. Returns `None` for a standalone replica.
fn cluster_config(settings: &Settings) -> Result<Option<ClusterConfig>, String> {
    let targets = settings.cluster_join.iter().flat_map(|list| list.split(',')).map(str::trim);
    let join: Vec<String> = targets.filter(|target| !target.is_empty()).map(Into::into).collect();
    let addresses = [
        ("cluster.listen-address", &settings.cluster_listen_address),
        ("cluster.advertise-address", &settings.cluster_advertise_address),
    ];
    let addresses = addresses.into_iter().filter(|(_, address)| !address.is_empty());
    for (flag, address) in addresses.chain(join.iter().map(|target| ("cluster.join", target))) {
        let invalid = |why: &str| format!("invalid value {address:?} for --{flag}: {why}");
        let (host, port) = split_host_port(address).map_err(|why| invalid(&why))?;
        if flag != "cluster.listen-address" && (host.is_empty() || port == 0) {
            return Err(invalid(
                "replicas connect to it, so it needs a host and a port, as in gate-1:9092",
            ));
        }
    }
    let (heartbeat, election) =
        (settings.cluster_heartbeat_interval, settings.cluster_election_timeout);
    if election < 3 * heartbeat || heartbeat < Duration::from_millis(5) {
        return Err("--cluster.heartbeat-interval must be at least 5ms, and \
                    --cluster.election-timeout at least three times as long"
            .to_owned());
    }
    let tls = settings.cluster_tls.validate()?;
    if settings.cluster_listen_address.is_empty() {
        if tls.is_some() {
            return Err("TLS between replicas needs --cluster.listen-address".to_owned());
        }
        if join.is_empty() && settings.cluster_bootstrap_expect < 2 {
            return Ok(None);
        }
        return Err("--cluster.join and --cluster.bootstrap-expect need \
                    --cluster.listen-address, where the other replicas reach this one"
            .to_owned());
    }
    let bootstrap_expect = match settings.cluster_bootstrap_expect {
        0 if join.is_empty() => 1,
        expect => expect,
    };
    if bootstrap_expect > 1 && join.is_empty() {
        return Err("--cluster.bootstrap-expect needs --cluster.join, with the addresses of the \
                    other replicas"
            .to_owned());
    }
    Ok(Some(ClusterConfig {
        listen_address: settings.cluster_listen_address.clone(),
        advertise_address: settings.cluster_advertise_address.clone(),
        join,
        bootstrap_expect,
        voters_expect: settings.cluster_bootstrap_expect,
        replace_after: settings.cluster_replace_after,
        heartbeat_interval: heartbeat,
        election_timeout: election,
        dead_member_timeout: settings.cluster_dead_member_timeout,
        voters_min: settings.cluster_voters_min,
        rejoin: settings.cluster_rejoin,
        label: settings.cluster_label.clone(),
        tls,
        shutdown_delay: settings.cluster_shutdown_delay,
    }))
}

fn optional_path(path: &str) -> Option<PathBuf> {
    (!path.is_empty()).then(|| path.into())
}

/// Routes that the telemetry path must not shadow.
const FIXED_ROUTES: [&str; 6] =
    ["/status", "/-/healthy", "/-/ready", "/-/quit", "/-/metrics", "/api/v1"];
/// Path prefixes under which other routes handle GET.
const FIXED_PREFIXES: [&str; 2] = ["/api/v1/", "/static/"];

/// Validates the telemetry path and, like the Pushgateway, drops its trailing slash.
fn telemetry_path(value: &str) -> Result<String, String> {
    let invalid = |why: &str| format!("invalid value {value:?} for --web.telemetry-path: {why}");
    let path = value.strip_suffix('/').filter(|path| !path.is_empty()).unwrap_or(value);
    check_path(path).map_err(invalid)?;
    let is_reserved = FIXED_ROUTES.contains(&path)
        || FIXED_PREFIXES.iter().any(|prefix| path.starts_with(prefix));
    if is_reserved { Err(invalid("another route has this path")) } else { Ok(path.to_owned()) }
}

/// Returns the data directory: `--storage.path` if given, else `quorumgate/` next to the
/// persistence file. The subdirectory keeps our files apart from whatever else is stored there.
fn storage_path(settings: &Settings, given: bool) -> PathBuf {
    match Path::new(&settings.persistence_file).parent() {
        Some(dir) if !given => dir.join("quorumgate"),
        _ => PathBuf::from(&settings.storage_path),
    }
}

/// Returns the start-up log messages that explain how the `--persistence.*` flags are treated.
fn persistence_notes(settings: &Settings, storage_path_given: bool, joins: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if !settings.persistence_file.is_empty() {
        let dir = storage_path(settings, storage_path_given);
        let usage = if joins {
            "not read by a replica that joins a cluster: see `quorumgate ctl snapshot restore`"
        } else {
            "never written, and is imported only into a new data directory"
        };
        let dir = dir.display();
        notes.push(if storage_path_given {
            format!("every push is durable in {dir}; --persistence.file is {usage}")
        } else {
            format!(
                "every push is durable in {dir}; this path is derived from --persistence.file, so \
                 keep that flag or replace it with --storage.path={dir}; the file itself is {usage}"
            )
        });
    }
    if settings.persistence_interval != PERSISTENCE_INTERVAL {
        notes.push(
            "--persistence.interval has no effect: every push is on disk before it is acknowledged"
                .to_owned(),
        );
    }
    notes
}

/// Escapes control characters, so that an error stays on one line whatever the user typed.
fn one_line(text: &str) -> String {
    text.chars()
        .flat_map(|c| {
            let escape = c.is_control().then(|| c.escape_default());
            let plain = escape.is_none().then_some(c);
            escape.into_iter().flatten().chain(plain)
        })
        .collect()
}
