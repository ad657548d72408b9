//! Sets flags from environment variables: `QUORUMGATE_CLUSTER_JOIN` stands for `--cluster.join`.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;

use super::error::Error;
use super::suggest;
use super::table::{FLAGS, Flag, Settings};
use super::value::Slot;

const PREFIX: &str = "QUORUMGATE_";

/// The flags whose variables `ctl` and `drill` read too, and that may be exported only for them.
const PEER_CREDENTIALS: [&str; 5] = [
    "cluster.secret-file",
    "cluster.tls.cert-file",
    "cluster.tls.key-file",
    "cluster.tls.ca-file",
    "cluster.tls.allowed-name",
];

/// The variables of the tools, the chart, the build and the tests, without [`PREFIX`].
/// One that ends with `_` stands for all that start with it.
const NOT_FOR_FLAGS: &str = "BACKUP_NAME BIN BRANCH BUG BUILD_ DISK_FAULT DRILL_ ENDPOINT EXPECT \
    HEADER IMAGE JOIN METRICS_FILE MIGRATION_ NAMESPACE NODE_NAME OTHER PASSWORD PASSWORD_FILE PLACE \
    POD REVISION ROLLOUT_ RUSTC SHUTDOWN_QUORUM_WAIT SOURCE_ SUM_ADDRESS TEST_ TLS_CA_FILE \
    TLS_CERT_FILE TLS_KEY_FILE TLS_SERVER_NAME TOKEN TOKEN_FILE TRIAL USER VIP_SECONDS";

/// How the `QUORUMGATE_*` variables were treated, for the log. It holds no values.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) struct VariableReport {
    /// The variables that set a flag.
    pub(crate) applied: Vec<String>,
    /// Peer credentials that the server does not use: it has no peer port, or flags name its own.
    pub(crate) tools_only: Vec<String>,
    /// Variables that nothing reads, each with the closest valid name, if one is close.
    pub(crate) unknown: Vec<(String, Option<String>)>,
}

/// The name of the variable for a flag, which is named without dashes.
pub(super) fn name_for(flag: &str) -> String {
    format!("{PREFIX}{}", underscored(flag).to_ascii_uppercase())
}

fn underscored(name: &str) -> String {
    name.replace(['.', '-'], "_")
}

/// The variables that may be meant for the server. Empty counts as unset, since templates render
/// missing values that way. Trailing whitespace is dropped: a YAML block or a file adds a newline.
pub(super) struct Variables(BTreeMap<String, OsString>);

impl Variables {
    pub(super) fn new(environment: impl Iterator<Item = (OsString, OsString)>) -> Variables {
        let named = environment.map(|(name, value)| {
            let value = OsStr::from_bytes(value.as_bytes().trim_ascii_end());
            (name.to_string_lossy().into_owned(), value.to_owned())
        });
        let relevant = named.filter(|(name, value)| {
            name.to_ascii_uppercase().starts_with(PREFIX)
                && !value.is_empty()
                && !is_service_link(name, value)
        });
        Variables(relevant.collect())
    }

    /// Sets the flags that are not in `given`, and adds them to it.
    pub(super) fn apply(
        &self,
        settings: &mut Settings,
        given: &mut BTreeSet<&'static str>,
    ) -> Result<VariableReport, Error> {
        let mut report = VariableReport { unknown: self.unknown(), ..VariableReport::default() };
        let (credentials, others): (Vec<_>, Vec<_>) =
            FLAGS.iter().partition(|flag| PEER_CREDENTIALS.contains(&flag.name));
        // The other settings come first, because they decide whether credentials are needed.
        for (flags, are_credentials) in [(others, false), (credentials, true)] {
            let is_tools_only = are_credentials && !takes_peer_credentials(settings);
            for flag in flags {
                let name = name_for(flag.name);
                let Some(value) = self.0.get(&name).filter(|_| !given.contains(flag.name)) else {
                    continue;
                };
                if is_tools_only {
                    report.tools_only.push(name);
                    continue;
                }
                if let Err(why) = set(flag, settings, value) {
                    return Err(Error::InVariable { name, source: Box::new(why) });
                }
                given.insert(flag.name);
                report.applied.push(name);
            }
        }
        Ok(report)
    }

    /// The variables that neither set a flag nor have another use.
    fn unknown(&self) -> Vec<(String, Option<String>)> {
        let is_valid = |name: &str| FLAGS.iter().any(|flag| name_for(flag.name) == name);
        let misspelled = self.0.keys().filter(|name| !is_valid(name)).filter_map(|name| {
            let rest = name.get(PREFIX.len()..).filter(|rest| !has_other_use(rest))?;
            let rest = underscored(rest).to_ascii_lowercase();
            let closest = suggest::closest(&rest, underscored)
                .map(|flag| name_for(flag.trim_start_matches("no-")));
            Some((name.clone(), closest))
        });
        misspelled.collect()
    }
}

impl VariableReport {
    /// Adds the variables behind the flags that `error` names or, if there are none, all in use.
    pub(super) fn annotate(&self, error: Error) -> Error {
        let text = error.to_string();
        let words = text.split([' ', ',', ':', ';', '=']);
        let named: Vec<_> =
            words.filter_map(|word| word.strip_prefix("--").map(name_for)).collect();
        let mut causes = self.applied.clone();
        if causes.iter().any(|name| named.contains(name)) {
            causes.retain(|name| named.contains(name));
        }
        if causes.is_empty() {
            return error;
        }
        Error::WithVariables { names: causes, source: Box::new(error) }
    }
}

fn has_other_use(name: &str) -> bool {
    NOT_FOR_FLAGS.split(' ').any(|it| name == it || it.ends_with('_') && name.starts_with(it))
}

/// Whether Kubernetes or a Docker link has set the variable, for a service such as `quorumgate-web`.
fn is_service_link(name: &str, value: &OsStr) -> bool {
    let scheme = value.as_bytes().split(|byte| *byte == b':').next();
    // Docker sets ALIAS_NAME to `/container/alias`, which could pass for --cluster.name.
    let alias = value.to_str().and_then(|path| path.strip_prefix('/')?.rsplit_once('/'));
    alias.is_some_and(|(_, alias)| name.eq_ignore_ascii_case(&(underscored(alias) + "_NAME")))
        || ["_SERVICE_HOST", "_SERVICE_PORT", "_ENV_"].iter().any(|part| name.contains(part))
        || name.split_once("_PORT_").is_some_and(|(_, rest)| rest.starts_with(char::is_numeric))
        || name.ends_with("_PORT") && matches!(scheme, Some(b"tcp" | b"udp" | b"sctp"))
}

/// Whether variables may supply peer credentials: those of the flags are incomplete, or the peer
/// port has none.
fn takes_peer_credentials(settings: &Settings) -> bool {
    match settings.cluster_tls.validate() {
        Ok(Some(_)) => false,
        Ok(None) => !settings.cluster_listen_address.is_empty(),
        Err(_) => true,
    }
}

fn set(flag: &Flag, settings: &mut Settings, value: &OsStr) -> Result<(), Error> {
    let value = value.to_str().ok_or(Error::VariableNotUtf8)?;
    let mut slot = (flag.slot)(settings);
    let values = match slot {
        Slot::Bool(_) => match value.to_ascii_lowercase().as_str() {
            "true" | "1" => vec!["true"],
            "false" | "0" => vec!["false"],
            _ => return Err(Error::NotBoolean(value.to_owned())),
        },
        Slot::Texts(_) => {
            value.split([',', '\n']).map(str::trim).filter(|item| !item.is_empty()).collect()
        }
        _ => vec![value],
    };
    values.iter().enumerate().try_for_each(|(index, value)| slot.set(flag.name, value, index == 0))
}
