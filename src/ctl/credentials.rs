//! Whom a tool trusts and who it says it is, as flags and variables tell: shared by all tools.

use std::collections::BTreeMap;
use std::ffi::OsString;

use super::flags::Flag;
use crate::tls::client::ClientFlags;
use crate::tls::peers::PeerFlags;

pub(super) const PASSWORD: &str = "QUORUMGATE_PASSWORD";
pub(super) const TOKEN: &str = "QUORUMGATE_TOKEN";

/// Follows the flags in a help.
pub(crate) const VARIABLES_HELP: &str = "Each flag of TLS and of who asks is also a variable, such as \
    QUORUMGATE_TLS_CA_FILE. QUORUMGATE_PASSWORD and QUORUMGATE_TOKEN hold the secret itself.";

/// The variables of the process.
#[derive(Default)]
pub struct Environment(BTreeMap<OsString, OsString>);

impl FromIterator<(OsString, OsString)> for Environment {
    fn from_iter<I: IntoIterator<Item = (OsString, OsString)>>(variables: I) -> Self {
        Environment(variables.into_iter().collect())
    }
}

impl Environment {
    /// An empty one counts as not set, which is what templates make of a missing value.
    pub(super) fn get(&self, name: &str) -> Result<Option<&str>, String> {
        let value = self.0.get(&OsString::from(name)).filter(|value| !value.is_empty());
        value.map(|value| value.to_str().ok_or_else(|| format!("{name} is not UTF-8"))).transpose()
    }
}

/// What the flags say; empty: nothing. No secret is among it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(super) tls: ClientFlags,
    pub(super) user: String,
    pub(super) password_file: String,
    pub(super) token_file: String,
    pub(super) cluster: PeerFlags,
}

impl AsMut<Credentials> for Credentials {
    fn as_mut(&mut self) -> &mut Credentials {
        self
    }
}

impl Credentials {
    /// The same, with the variables in place of flags that were not given.
    pub(super) fn or(&self, environment: &Environment) -> Result<Credentials, String> {
        let mut set = Credentials::default();
        for flag in flags::<Credentials>() {
            let name = flag.name.trim_start_matches('-').replace(['.', '-'], "_").to_uppercase();
            if let Some(value) = environment.get(&format!("QUORUMGATE_{name}"))? {
                flag.apply(&mut set, value)?;
            }
        }
        let mut all = self.clone();
        for (flag, variable) in [
            (&mut all.tls.ca_file, set.tls.ca_file),
            (&mut all.tls.cert_file, set.tls.cert_file),
            (&mut all.tls.key_file, set.tls.key_file),
            (&mut all.tls.server_name, set.tls.server_name),
            (&mut all.user, set.user),
            (&mut all.password_file, set.password_file),
            (&mut all.token_file, set.token_file),
        ] {
            if flag.is_empty() {
                *flag = variable;
            }
        }
        // As a whole: a secret by flag is not to clash with a certificate by variables.
        if all.cluster == PeerFlags::default() {
            all.cluster = set.cluster;
        }
        Ok(all)
    }
}

/// Whether a flag is one of these.
pub(super) fn has_flag(name: &str) -> bool {
    flags::<Credentials>().iter().any(|flag| flag.name == name)
}

type Set<T> = fn(&mut T, &str) -> Result<(), String>;

const fn file<T>(name: &'static str, help: &'static str, set: Set<T>) -> Flag<T> {
    Flag { name, value: "FILE", help, set }
}

const fn name<T>(name: &'static str, help: &'static str, set: Set<T>) -> Flag<T> {
    Flag { name, value: "NAME", help, set }
}

fn put(to: &mut String, value: &str) -> Result<(), String> {
    value.clone_into(to);
    if value.is_empty() { Err("must not be empty".to_owned()) } else { Ok(()) }
}

/// The flags, for the settings of any tool.
pub(crate) const fn flags<T: AsMut<Credentials>>() -> [Flag<T>; 12] {
    [
        file("--tls.ca-file", "The CAs of https endpoints. Default: the system's.", |to, v| {
            put(&mut to.as_mut().tls.ca_file, v)
        }),
        file("--tls.cert-file", "A client certificate for https endpoints.", |to, v| {
            put(&mut to.as_mut().tls.cert_file, v)
        }),
        file("--tls.key-file", "The key of --tls.cert-file.", |to, v| {
            put(&mut to.as_mut().tls.key_file, v)
        }),
        name("--tls.server-name", "The name in their certificates. Default: the host.", |to, v| {
            put(&mut to.as_mut().tls.server_name, v)
        }),
        name("--user", "Who asks, by basic authentication.", |to, v| put(&mut to.as_mut().user, v)),
        file("--password-file", "Holds the password.", |to, v| {
            put(&mut to.as_mut().password_file, v)
        }),
        file("--token-file", "Holds a bearer token, in place of user and password.", |to, v| {
            put(&mut to.as_mut().token_file, v)
        }),
        file("--cluster.secret-file", "The secret of the port between replicas.", |to, v| {
            put(&mut to.as_mut().cluster.secret_file, v)
        }),
        file("--cluster.tls.ca-file", "The CAs of the port between replicas.", |to, v| {
            put(&mut to.as_mut().cluster.ca_file, v)
        }),
        file("--cluster.tls.cert-file", "A certificate that replicas take for theirs.", |to, v| {
            put(&mut to.as_mut().cluster.cert_file, v)
        }),
        file("--cluster.tls.key-file", "The key of --cluster.tls.cert-file.", |to, v| {
            put(&mut to.as_mut().cluster.key_file, v)
        }),
        name("--cluster.tls.allowed-name", "As the server's flag of that name.", |to, v| {
            to.as_mut().cluster.allowed_names.push(v.to_owned());
            Ok(())
        }),
    ]
}
