//! The command line: the upstream Pushgateway's flags by their names and rules, and ours beside them.
//!
//! Promises: what is accepted means what it means upstream; what this version cannot do is refused,
//! never ignored; an error is one line that says which flag and why. Must never do: print or exit by
//! itself, or look at the environment.

mod args;
mod flags;
mod help;
mod peer_flags;
#[cfg(test)]
mod tests;
mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use args::Given;
use flags::{FLAGS, PERSISTENCE_INTERVAL, Settings};

use crate::config::{
    ClusterConfig, Config, PushConfig, ReadConfig, StorageConfig, WebConfig, check_path,
    route_prefix, split_host_port, url_path,
};
use crate::telemetry::{AuditConfig, BuildInfo};

/// What the command line asks for.
#[derive(Debug)]
pub enum Command {
    /// Serve.
    Run(Box<Config>),
    /// Write this to standard output and exit with success.
    Print(String),
}

/// Why the command line cannot be followed. Its `Display` is the whole line for standard error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("quorumgate: error: {}, try --help", one_line(.0))]
pub struct UsageError(String);

/// Reads the command line, without the program's name.
pub fn parse(args: impl Iterator<Item = OsString>) -> Result<Command, UsageError> {
    let args = args
        .map(|arg| {
            arg.into_string()
                .map_err(|arg| format!("argument \"{}\" is not valid UTF-8", arg.display()))
        })
        .collect::<Result<_, _>>()
        .map_err(UsageError)?;
    command(args).map_err(UsageError)
}

/// Reads how long something may take, as flags of that kind are read.
pub(crate) fn timeout(text: &str) -> Result<Duration, String> {
    value::parse_timeout(text)
}

/// The reference of all flags as a Markdown table, for the documentation.
pub fn reference() -> String {
    help::markdown()
}

/// Each flag's name and help, and whether it does without a value.
pub(crate) fn all_flags() -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    FLAGS.iter().map(|flag| (flag.name, flag.help, help::is_switch(flag)))
}

fn command(args: std::collections::VecDeque<String>) -> Result<Command, String> {
    // Upstream answers a leading --version before anything else is looked at.
    if args.front().is_some_and(|first| first == "--version") {
        return Ok(Command::Print(BuildInfo::current().version_text()));
    }
    let given = args::split(args)?;
    if given.iter().any(|given| matches!(given, Given::Help)) {
        return Ok(Command::Print(help::help()));
    }
    let mut settings = Settings::defaults();
    let mut seen = BTreeSet::new();
    for given in &given {
        if let Given::Flag(flag, value) = given {
            let first = seen.insert(flag.name);
            let mut slot = (flag.slot)(&mut settings);
            if !first && !slot.repeats() {
                return Err(format!("flag '{}' cannot be repeated", flag.name));
            }
            slot.set(flag.name, value, first)?;
        }
    }
    for given in &given {
        match given {
            Given::ManPage => return Ok(Command::Print(help::man_page())),
            Given::Version => return Ok(Command::Print(BuildInfo::current().version_text())),
            Given::Help | Given::Flag(..) => {}
        }
    }
    let storage_path_given = seen.contains("storage.path");
    Ok(Command::Run(Box::new(check(settings, storage_path_given)?)))
}

/// Makes the configuration, if the settings fit together and this version can follow them.
fn check(mut settings: Settings, storage_path_given: bool) -> Result<Config, String> {
    refuse_unsupported(&settings)?;
    check_listen_addresses(&settings)?;
    // The URL was parsed when it was read, so that its path is to be had.
    let external_path = url_path(&settings.external_url)?;
    let prefix = route_prefix(&settings.route_prefix, &external_path);
    if !prefix.is_empty() {
        check_path(&prefix).map_err(|why| format!("the route prefix {prefix:?} {why}"))?;
    }
    let telemetry_path = telemetry_path(&settings.telemetry_path)?;
    if settings.storage_path.is_empty() {
        return Err("invalid value \"\" for --storage.path: must not be empty".to_owned());
    }

    let cluster = cluster(&settings)?;
    // Of several replicas with a state of their own, only one could keep it.
    let joins = cluster
        .as_ref()
        .is_some_and(|cluster| cluster.join.iter().any(|peer| *peer != cluster.advertise_address));
    let notes = persistence_notes(&settings, storage_path_given, joins);
    let persistence_file = file(&settings.persistence_file).filter(|_| !joins);
    // Upstream shows the prefix that it computed, not the one that was asked for.
    prefix.clone_into(&mut settings.route_prefix);
    let storage_path = storage_path(&settings, storage_path_given);
    storage_path.display().to_string().clone_into(&mut settings.storage_path);
    let flags: BTreeMap<String, String> = FLAGS
        .iter()
        .map(|flag| (flag.name.to_owned(), (flag.slot)(&mut settings).show()))
        .collect();

    Ok(Config {
        web: WebConfig {
            listen_addresses: settings.listen_addresses,
            systemd_socket: settings.systemd_socket,
            internal_listen_address: Some(settings.internal_address).filter(|at| !at.is_empty()),
            config_file: file(&settings.web_config_file),
            auth_file: file(&settings.auth_config_file),
            telemetry_path,
            external_url: Some(settings.external_url).filter(|url| !url.is_empty()),
            route_prefix: prefix,
            enable_lifecycle: settings.enable_lifecycle,
            enable_admin_api: settings.enable_admin_api,
            self_metrics: settings.self_metrics,
        },
        push: PushConfig {
            check_consistency: !settings.disable_consistency_check,
            utf8_names: settings.enable_utf8_names,
            ttl_default: settings.ttl_default,
            ttl_file: Some(&settings.ttl_config_file)
                .filter(|path| !path.is_empty())
                .map(Into::into),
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
        read: ReadConfig {
            stale: settings.read_stale,
            max_staleness: settings.read_max_staleness,
            timeout: settings.read_timeout,
        },
        limits: settings.limits,
        log: settings.log,
        audit: checked_audit(settings.audit)?,
        flags,
        notes,
    })
}

fn checked_audit(audit: AuditConfig) -> Result<AuditConfig, String> {
    if audit.required && audit.log.is_empty() {
        return Err("--audit.required needs --audit.log".to_owned());
    }
    Ok(audit)
}

fn check_listen_addresses(settings: &Settings) -> Result<(), String> {
    let clients = settings.listen_addresses.iter().map(|address| ("listen-address", address));
    let internal = Some(("internal-listen-address", &settings.internal_address));
    for (flag, address) in clients.chain(internal.filter(|(_, address)| !address.is_empty())) {
        split_host_port(address)
            .map_err(|why| format!("invalid value {address:?} for --web.{flag}: {why}"))?;
    }
    Ok(())
}

/// The part of the settings that is about other replicas, if there are to be any.
fn cluster(settings: &Settings) -> Result<Option<ClusterConfig>, String> {
    let join: Vec<String> = settings
        .cluster_join
        .iter()
        .flat_map(|targets| targets.split(','))
        .map(|target| target.trim().to_owned())
        .filter(|target| !target.is_empty())
        .collect();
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
    let tls = settings.cluster_tls.check()?;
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
        return Err("--cluster.bootstrap-expect needs --cluster.join, which says where the other \
                    replicas are"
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

fn file(path: &str) -> Option<PathBuf> {
    (!path.is_empty()).then(|| path.into())
}

fn refuse_unsupported(settings: &Settings) -> Result<(), String> {
    match settings.listen_addresses.iter().find(|address| address.starts_with("vsock:")) {
        Some(address) => Err(format!(
            "this version does not support vsock, as in --web.listen-address={address}"
        )),
        None => Ok(()),
    }
}

/// Routes that a scrape must not hide.
const FIXED_ROUTES: [&str; 6] =
    ["/status", "/-/healthy", "/-/ready", "/-/quit", "/-/metrics", "/api/v1"];
/// Folders in which other routes answer GET.
const FIXED_FOLDERS: [&str; 2] = ["/api/v1/", "/static/"];

/// The path of the scrape, without the trailing slash that upstream drops, too.
fn telemetry_path(asked: &str) -> Result<String, String> {
    let refuse = |why: &str| format!("invalid value {asked:?} for --web.telemetry-path: {why}");
    let path = asked.strip_suffix('/').filter(|path| !path.is_empty()).unwrap_or(asked);
    check_path(path).map_err(refuse)?;
    let taken =
        FIXED_ROUTES.contains(&path) || FIXED_FOLDERS.iter().any(|folder| path.starts_with(folder));
    if taken { Err(refuse("another route has this path")) } else { Ok(path.to_owned()) }
}

/// The data's folder: the one that was asked for, else one beside the persistence file.
///
/// A folder of its own keeps a foreign file's neighbours apart from what is ours.
fn storage_path(settings: &Settings, given: bool) -> PathBuf {
    match Path::new(&settings.persistence_file).parent() {
        Some(folder) if !given => folder.join("quorumgate"),
        _ => PathBuf::from(&settings.storage_path),
    }
}

fn persistence_notes(settings: &Settings, storage_path_given: bool, joins: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if !settings.persistence_file.is_empty() {
        let folder = storage_path(settings, storage_path_given);
        let read = if joins {
            "not read by replicas that join others: see `quorumgate ctl snapshot restore`"
        } else {
            "only read, and only when that folder is new"
        };
        let folder = folder.display();
        notes.push(if storage_path_given {
            format!("every push is durable in {folder}; --persistence.file is {read}")
        } else {
            format!(
                "every push is durable in {folder}; --persistence.file says where that is, so the flag \
                 must stay, or --storage.path={folder} take its place; the file itself is {read}"
            )
        });
    }
    if settings.persistence_interval != PERSISTENCE_INTERVAL {
        notes.push(
            "--persistence.interval has no effect: every push is on disk before it is answered"
                .to_owned(),
        );
    }
    notes
}

/// Keeps an error on one line whatever the user typed.
fn one_line(text: &str) -> String {
    text.chars()
        .flat_map(|c| {
            let escape = c.is_control().then(|| c.escape_default());
            let plain = escape.is_none().then_some(c);
            escape.into_iter().flatten().chain(plain)
        })
        .collect()
}
