//! What a command line can ask of the tools: the table of flags, and what they set.

use std::path::PathBuf;
use std::time::Duration;

use rustls::pki_types::{DnsName, ServerName};

use super::container::Served;
use super::credentials::{self, Credentials};
use super::endpoint::Endpoint;
use super::flags::{Flag, enable};
use super::verbs::Action;
use crate::cli;
use crate::time::period;
use crate::tls::issue::{CA_DAYS, Holder};

/// All flags, in the order of the help.
pub(super) fn all_flags() -> Vec<&'static Flag<Invocation>> {
    static SHARED: &[Flag<Invocation>] = &credentials::flags();
    FLAGS.iter().chain(SHARED).collect()
}

static FLAGS: &[Flag<Invocation>] = &[
    Flag {
        name: "--endpoint",
        value: "URL",
        help: "Where a replica serves: `http://host:9091` or https, with its route prefix if it has one. \
               Several, separated by commas or repeated: the next is tried when one does not \
               answer. Default: QUORUMGATE_ENDPOINT; without it http://localhost:9091, or in a \
               container the address of its server.",
        set: |to, value| {
            to.endpoints.extend(Endpoint::parse_list(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--timeout",
        value: "DURATION",
        help: "How long an endpoint may take to answer, and between two pieces of an answer. \
               Default 15s.",
        set: |to, value| cli::timeout(value).map(|parsed| to.timeout = parsed),
    },
    Flag {
        name: "--check",
        value: "",
        help: "For cron jobs: exit code 5 when the cluster works and something needs attention.",
        set: |to, _| enable(&mut to.check),
    },
    Flag {
        name: "--own",
        value: "",
        help: "The replica's own metrics instead of the pushed ones.",
        set: |to, _| {
            to.metrics_at = Some("/-/metrics");
            Ok(())
        },
    },
    Flag {
        name: "--drain",
        value: "DURATION",
        help: "How long members that are about to go still serve: longer than a load balancer takes to \
               notice that they are not ready. Default 10s.",
        set: |to, value| cli::timeout(value).map(|parsed| to.drain = parsed),
    },
    Flag {
        name: "--allow-absent",
        value: "",
        help: "Succeed when there is no cluster, as before a first installation.",
        set: |to, _| enable(&mut to.allow_absent),
    },
    Flag {
        name: "--replace",
        value: "",
        help: "Push also the groups that the cluster has, in place of what it has of them.",
        set: |to, _| enable(&mut to.replace),
    },
    Flag {
        name: "--match",
        value: "SELECTOR",
        help: "One more selector; may be repeated. A group has to match any one of them.",
        set: |to, value| {
            to.selectors.push(value.to_owned());
            Ok(())
        },
    },
    Flag {
        name: "--older-than",
        value: "DURATION",
        help: "Only groups without a push for this long, such as 7d.",
        set: |to, value| period::parse(value).map(|_| to.older_than = Some(value.to_owned())),
    },
    Flag {
        name: "--keep-scheduled",
        value: "",
        help: "Leave out groups that have their own TTL (also never) or an expected push.",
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
        help: "How many of the files that `ctl snapshot save` has named by the time stay in the folder, \
               which is to be this cluster's alone; older ones are deleted. Default: all.",
        set: |to, value| {
            let count = value.parse().ok().filter(|count| *count > 0);
            to.keep = Some(count.ok_or("must be a number above 0")?);
            Ok(())
        },
    },
    Flag {
        name: "--stale",
        value: "",
        help: "Save the state that the endpoint's replica has, without a quorum. It may lack \
               acknowledged pushes.",
        set: |to, _| enable(&mut to.stale),
    },
    Flag {
        name: "--storage.path",
        value: "DIR",
        help: "The storage folder, as the server's flag of that name.",
        set: |to, value| {
            to.storage_path = PathBuf::from(value);
            if value.is_empty() { Err("must not be empty".to_owned()) } else { Ok(()) }
        },
    },
    Flag {
        name: "--cluster.name",
        value: "NAME",
        help: "What the replica is called. Default: as the machine.",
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
        help: "Succeed and do nothing when the folder is that of a replica already, as in a step before \
               each start.",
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
        help: "Yes, the quorum is gone for good.",
        set: |to, _| enable(&mut to.force_new_cluster),
    },
    Flag {
        name: "--output",
        value: "FORMAT",
        help: "`table` (the default) or `json`.",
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
        help: "Make server.crt, for the port that clients reach by these names and addresses.",
        set: |to, value| {
            let mut hosts: Vec<_> = value.split(',').map(|host| host.trim().to_owned()).collect();
            for host in &hosts {
                let name = ServerName::try_from(host.strip_prefix("*.").unwrap_or(host));
                name.map_err(|_| "must be DNS names or IP addresses, without a port")?;
            }
            match &mut to.order.holder {
                Holder::Server(earlier) => earlier.append(&mut hosts),
                holder => *holder = Holder::Server(hosts),
            }
            Ok(())
        },
    },
    Flag {
        name: "--client",
        value: "NAME",
        help: "Make client-NAME.crt, for a client of that name.",
        set: |to, value| {
            DnsName::try_from(value).map_err(|_| "must be like a DNS name, such as ci-runner")?;
            match std::mem::replace(&mut to.order.holder, Holder::Client(value.to_owned())) {
                Holder::Cluster => Ok(()),
                _ => Err("one certificate is made at a time".to_owned()),
            }
        },
    },
    Flag {
        name: "--days",
        value: "COUNT",
        help: "How long the certificate is valid. Default 730.",
        set: |to, value| {
            let days = value.parse().ok().filter(|days| (1..=CA_DAYS).contains(days));
            to.order.days = Some(days.ok_or_else(|| format!("must be from 1 to {CA_DAYS}"))?);
            Ok(())
        },
    },
];

/// Which certificate is wanted.
#[derive(Debug, Default)]
pub(super) struct Order {
    pub(super) holder: Holder,
    pub(super) days: Option<u32>,
}

/// What is to be done.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub(super) struct Invocation {
    pub(super) action: Action,
    /// The operand, empty if there is none.
    pub(super) operand: String,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
    /// The server of this container, where no endpoint was given.
    pub(super) served: Option<Served>,
    pub(super) order: Order,
    pub(super) timeout: Duration,
    /// Where the metrics are that are asked for; `None`: where the pushed ones are.
    pub(super) metrics_at: Option<&'static str>,
    pub(super) drain: Duration,
    /// How many saved files stay.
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
