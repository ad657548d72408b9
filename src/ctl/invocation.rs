//! The flags of `ctl` and `recover`, and the [`Invocation`] that they fill in.

use std::path::PathBuf;
use std::time::Duration;

use rustls::pki_types::{DnsName, ServerName};

use super::container::ContainerServer;
use super::credentials::{self, Credentials};
use super::endpoint::Endpoint;
use super::flags::{Flag, enable};
use super::subcommands::Action;
use crate::cli;
use crate::time::period;
use crate::tls::issue::{CA_DAYS, CertificateRole};

/// All flags, in the order of `--help`.
pub(super) fn all_flags() -> Vec<&'static Flag<Invocation>> {
    static SHARED: &[Flag<Invocation>] = &credentials::flags();
    FLAGS.iter().chain(SHARED).collect()
}

static FLAGS: &[Flag<Invocation>] = &[
    Flag {
        name: "--endpoint",
        value: "URL",
        help: "URL of a replica, such as `http://host:9091`, with its route prefix if it has one. \
               Repeat the flag or separate URLs with commas to fail over to the next one. Default: \
               QUORUMGATE_ENDPOINT, else the server's address in a container, else \
               http://localhost:9091.",
        set: |to, value| Endpoint::parse_list(value).map(|list| to.endpoints.extend(list)),
    },
    Flag {
        name: "--timeout",
        value: "DURATION",
        help: "How long to wait for a response, and for each further part of its body. Default 15s.",
        set: |to, value| cli::parse_timeout(value).map(|parsed| to.timeout = parsed),
    },
    Flag {
        name: "--check",
        value: "",
        help: "Exit with code 5 if the cluster works but needs attention. Useful in cron jobs.",
        set: |to, _| enable(&mut to.check),
    },
    Flag {
        name: "--own",
        value: "",
        help: "Print the replica's self-metrics instead of the pushed metrics.",
        set: |to, _| {
            to.metrics_path = Some("/-/metrics");
            Ok(())
        },
    },
    Flag {
        name: "--drain",
        value: "DURATION",
        help: "How long members keep serving before they are removed. Set it longer than the load \
               balancer takes to notice that they are not ready. Default 10s.",
        set: |to, value| cli::parse_timeout(value).map(|parsed| to.drain = parsed),
    },
    Flag {
        name: "--allow-absent",
        value: "",
        help: "Succeed if there is no cluster, for example before the first installation.",
        set: |to, _| enable(&mut to.allow_absent),
    },
    Flag {
        name: "--replace",
        value: "",
        help: "Replace groups that already exist in the cluster instead of skipping them.",
        set: |to, _| enable(&mut to.replace),
    },
    Flag {
        name: "--match",
        value: "SELECTOR",
        help: "An additional selector; may be repeated. A group must match at least one selector.",
        set: |to, value| {
            to.selectors.push(value.to_owned());
            Ok(())
        },
    },
    Flag {
        name: "--older-than",
        value: "DURATION",
        help: "Select only groups that have had no push for this long, such as 7d.",
        set: |to, value| period::parse(value).map(|_| to.older_than = Some(value.to_owned())),
    },
    Flag {
        name: "--keep-scheduled",
        value: "",
        help: "Exclude groups that have their own TTL (including `never`) or an expected push.",
        set: |to, _| enable(&mut to.keep_scheduled),
    },
    Flag {
        name: "--dry-run",
        value: "",
        help: "Print what the command would do, and change nothing.",
        set: |to, _| enable(&mut to.dry_run),
    },
    Flag {
        name: "--keep",
        value: "COUNT",
        help: "Keep this many timestamped snapshots in the directory and delete older ones. Use a \
               separate directory for each cluster. Default: keep all.",
        set: |to, value| {
            let count = value.parse().ok().filter(|count| *count > 0);
            to.keep = Some(count.ok_or("must be a number above 0")?);
            Ok(())
        },
    },
    Flag {
        name: "--stale",
        value: "",
        help: "Save the local state of the endpoint's replica, without a quorum. It may lack \
               acknowledged pushes.",
        set: |to, _| enable(&mut to.stale),
    },
    Flag {
        name: "--storage.path",
        value: "DIR",
        help: "The replica's data directory, as on the server.",
        set: |to, value| {
            to.storage_path = PathBuf::from(value);
            if value.is_empty() { Err("must not be empty".to_owned()) } else { Ok(()) }
        },
    },
    Flag {
        name: "--cluster.name",
        value: "NAME",
        help: "The replica's name. Default: the host name.",
        set: |to, value| {
            to.name = Some(value.to_owned()).filter(|name| !name.is_empty());
            Ok(())
        },
    },
    Flag {
        name: "--force",
        value: "",
        help: "Override the safety check described above.",
        set: |to, _| enable(&mut to.force),
    },
    Flag {
        name: "--if-new",
        value: "",
        help: "Succeed without changes if the data directory already holds a replica's data. Useful \
               in a step that runs before every start.",
        set: |to, _| enable(&mut to.if_new),
    },
    Flag {
        name: "--replace-cluster",
        value: "",
        help: "Replace the cluster that the backup comes from: after its first push, the new cluster \
               fences the old members in its --cluster.join. Without this flag it is a copy, which \
               never stops a running cluster.",
        set: |to, _| enable(&mut to.replace_cluster),
    },
    Flag {
        name: "--force-new-cluster",
        value: "",
        help: "Confirm that the quorum is permanently lost, and create the new cluster.",
        set: |to, _| enable(&mut to.force_new_cluster),
    },
    Flag {
        name: "--output",
        value: "FORMAT",
        help: "Output format: `table` (the default) or `json`.",
        set: |to, value| {
            to.json = match value {
                "table" => false,
                "json" => true,
                _ => return Err("must be table or json".to_owned()),
            };
            Ok(())
        },
    },
    Flag {
        name: "--server",
        value: "HOST,...",
        help: "Create server.crt for the web listener, valid for these DNS names and IP addresses.",
        set: |to, value| {
            let mut hosts: Vec<_> = value.split(',').map(|host| host.trim().to_owned()).collect();
            for host in &hosts {
                let name = ServerName::try_from(host.strip_prefix("*.").unwrap_or(host));
                name.map_err(|_| "must be DNS names or IP addresses, without a port")?;
            }
            match &mut to.cert_request.holder {
                CertificateRole::Server(earlier) => earlier.append(&mut hosts),
                holder => *holder = CertificateRole::Server(hosts),
            }
            Ok(())
        },
    },
    Flag {
        name: "--client",
        value: "NAME",
        help: "Create client-NAME.crt for a client with this name.",
        set: |to, value| {
            DnsName::try_from(value).map_err(|_| "must be a valid DNS name, such as ci-runner")?;
            let client = CertificateRole::Client(value.to_owned());
            match std::mem::replace(&mut to.cert_request.holder, client) {
                CertificateRole::Cluster => Ok(()),
                _ => Err("only one certificate can be created at a time".to_owned()),
            }
        },
    },
    Flag {
        name: "--days",
        value: "COUNT",
        help: "How many days the certificate is valid. Default 730.",
        set: |to, value| {
            let days = value.parse().ok().filter(|days| (1..=CA_DAYS).contains(days));
            to.cert_request.days =
                Some(days.ok_or_else(|| format!("must be from 1 to {CA_DAYS}"))?);
            Ok(())
        },
    },
];

/// The certificate that `ctl certs` is to issue.
#[derive(Debug, Default)]
pub(super) struct CertRequest {
    pub(super) holder: CertificateRole,
    pub(super) days: Option<u32>,
}

/// A subcommand with its operand and flags.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "one per command-line switch")]
pub(super) struct Invocation {
    pub(super) action: Action,
    /// The operand, empty if there is none.
    pub(super) operand: String,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
    /// The container's server, if it is used as the default endpoint.
    pub(super) container_server: Option<ContainerServer>,
    pub(super) cert_request: CertRequest,
    pub(super) timeout: Duration,
    /// The path that `ctl metrics` reads; `None` means the server's telemetry path.
    pub(super) metrics_path: Option<&'static str>,
    pub(super) drain: Duration,
    /// Set if `ctl rollout check` runs as a deployment hook: the text that follows a rejection.
    pub(super) hook_advice: Option<String>,
    /// `--keep`: how many timestamped snapshots to retain.
    pub(super) keep: Option<usize>,
    pub(super) json: bool,
    pub(super) storage_path: PathBuf,
    pub(super) name: Option<String>,
    pub(super) force: bool,
    pub(super) if_new: bool,
    pub(super) replace_cluster: bool,
    pub(super) force_new_cluster: bool,
    pub(super) allow_absent: bool,
    pub(super) replace: bool,
    pub(super) selectors: Vec<String>,
    pub(super) older_than: Option<String>,
    pub(super) keep_scheduled: bool,
    pub(super) dry_run: bool,
    pub(super) check: bool,
    pub(super) stale: bool,
}

impl AsMut<Credentials> for Invocation {
    fn as_mut(&mut self) -> &mut Credentials {
        &mut self.credentials
    }
}
