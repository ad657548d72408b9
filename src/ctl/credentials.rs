//! TLS and authentication settings from flags and environment variables, for `ctl` and `drill`.

use std::collections::BTreeMap;
use std::ffi::OsString;

use clap::Args;

use super::flags::Flag;
use super::usage::non_empty;
use crate::tls::client::ClientFlags;
use crate::tls::peers::PeerFlags;

pub(super) const PASSWORD: &str = "QUORUMGATE_PASSWORD";
pub(super) const TOKEN: &str = "QUORUMGATE_TOKEN";

/// Printed after the flags in `--help`.
pub(crate) const VARIABLES_HELP: &str = "Each TLS and authentication flag can also be set by an environment \
    variable, such as QUORUMGATE_TLS_CA_FILE. QUORUMGATE_PASSWORD and QUORUMGATE_TOKEN hold the secret itself.";

/// The environment variables of the process.
#[derive(Default)]
pub struct Environment(BTreeMap<OsString, OsString>);

impl FromIterator<(OsString, OsString)> for Environment {
    fn from_iter<I: IntoIterator<Item = (OsString, OsString)>>(variables: I) -> Self {
        Environment(variables.into_iter().collect())
    }
}

impl Environment {
    /// Returns a variable. Empty counts as unset, since templates render missing values that way.
    pub(super) fn get(&self, name: &str) -> Result<Option<&str>, String> {
        let value = self.0.get(&OsString::from(name)).filter(|value| !value.is_empty());
        value.map(|value| value.to_str().ok_or_else(|| format!("{name} is not UTF-8"))).transpose()
    }
}

/// The heading of the TLS and authentication flags in `--help`.
const HEADING: &str = "Credentials";

/// The TLS and authentication flags for the client port. Holds paths, never secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct ClientCredentials {
    /// CA certificates for https endpoints. Default: the system's
    #[arg(long = "tls.ca-file", value_name = "FILE", value_parser = non_empty::<String>, help_heading = HEADING)]
    tls_ca_file: Option<String>,
    /// Client certificate for https endpoints
    #[arg(long = "tls.cert-file", value_name = "FILE", value_parser = non_empty::<String>, help_heading = HEADING)]
    tls_cert_file: Option<String>,
    /// Private key of --tls.cert-file
    #[arg(long = "tls.key-file", value_name = "FILE", value_parser = non_empty::<String>, help_heading = HEADING)]
    tls_key_file: Option<String>,
    /// Name expected in the server certificate. Default: the host
    #[arg(long = "tls.server-name", value_name = "NAME", value_parser = non_empty::<String>, help_heading = HEADING)]
    tls_server_name: Option<String>,
    /// User name for basic authentication
    #[arg(long, value_name = "NAME", value_parser = non_empty::<String>, help_heading = HEADING)]
    pub(super) user: Option<String>,
    /// File that contains the password of --user
    #[arg(long, value_name = "FILE", value_parser = non_empty::<String>, help_heading = HEADING)]
    pub(super) password_file: Option<String>,
    /// File that contains a bearer token, instead of a user and password
    #[arg(long, value_name = "FILE", value_parser = non_empty::<String>, help_heading = HEADING)]
    pub(super) token_file: Option<String>,
}

impl From<ClientCredentials> for Credentials {
    fn from(client: ClientCredentials) -> Credentials {
        Credentials {
            tls: ClientFlags {
                ca_file: client.tls_ca_file.unwrap_or_default(),
                cert_file: client.tls_cert_file.unwrap_or_default(),
                key_file: client.tls_key_file.unwrap_or_default(),
                server_name: client.tls_server_name.unwrap_or_default(),
            },
            user: client.user.unwrap_or_default(),
            password_file: client.password_file.unwrap_or_default(),
            token_file: client.token_file.unwrap_or_default(),
            cluster: PeerFlags::default(),
        }
    }
}

/// The TLS and authentication flags; an empty string means unset. Holds paths, never secrets.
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
    /// Returns a copy in which environment variables fill in the unset flags.
    pub(super) fn with_environment(&self, env: &Environment) -> Result<Credentials, String> {
        let mut from_env = Credentials::default();
        for flag in flags::<Credentials>() {
            let name = flag.name.trim_start_matches('-').replace(['.', '-'], "_").to_uppercase();
            if let Some(value) = env.get(&format!("QUORUMGATE_{name}"))? {
                flag.apply(&mut from_env, value)?;
            }
        }
        let mut merged = self.clone();
        for (flag, variable) in [
            (&mut merged.tls.ca_file, from_env.tls.ca_file),
            (&mut merged.tls.cert_file, from_env.tls.cert_file),
            (&mut merged.tls.key_file, from_env.tls.key_file),
            (&mut merged.tls.server_name, from_env.tls.server_name),
            (&mut merged.user, from_env.user),
            (&mut merged.password_file, from_env.password_file),
            (&mut merged.token_file, from_env.token_file),
        ] {
            if flag.is_empty() {
                *flag = variable;
            }
        }
        // All or nothing, so that a secret from a flag cannot conflict with a certificate from variables.
        if merged.cluster == PeerFlags::default() {
            merged.cluster = from_env.cluster;
        }
        Ok(merged)
    }
}

/// Whether `name` is a TLS or authentication flag.
pub(super) fn has_flag(name: &str) -> bool {
    flags::<Credentials>().iter().any(|flag| flag.name == name)
}

type Set<T> = fn(&mut T, &str) -> Result<(), String>;

/// A flag whose value is shown as `FILE` in `--help`.
const fn file<T>(name: &'static str, help: &'static str, set: Set<T>) -> Flag<T> {
    Flag { name, value: "FILE", help, set }
}

/// A flag whose value is shown as `NAME` in `--help`.
const fn name<T>(name: &'static str, help: &'static str, set: Set<T>) -> Flag<T> {
    Flag { name, value: "NAME", help, set }
}

fn set_non_empty(to: &mut String, value: &str) -> Result<(), String> {
    value.clone_into(to);
    if value.is_empty() { Err("must not be empty".to_owned()) } else { Ok(()) }
}

/// The TLS and authentication flags, for any settings type that contains [`Credentials`].
pub(crate) const fn flags<T: AsMut<Credentials>>() -> [Flag<T>; 12] {
    [
        file(
            "--tls.ca-file",
            "CA certificates for https endpoints. Default: the system's.",
            |to, v| set_non_empty(&mut to.as_mut().tls.ca_file, v),
        ),
        file("--tls.cert-file", "Client certificate for https endpoints.", |to, v| {
            set_non_empty(&mut to.as_mut().tls.cert_file, v)
        }),
        file("--tls.key-file", "Private key of --tls.cert-file.", |to, v| {
            set_non_empty(&mut to.as_mut().tls.key_file, v)
        }),
        name(
            "--tls.server-name",
            "Name expected in the server certificate. Default: the host.",
            |to, v| set_non_empty(&mut to.as_mut().tls.server_name, v),
        ),
        name("--user", "User name for basic authentication.", |to, v| {
            set_non_empty(&mut to.as_mut().user, v)
        }),
        file("--password-file", "File that contains the password.", |to, v| {
            set_non_empty(&mut to.as_mut().password_file, v)
        }),
        file(
            "--token-file",
            "File that contains a bearer token, instead of a user and password.",
            |to, v| set_non_empty(&mut to.as_mut().token_file, v),
        ),
        file(
            "--cluster.secret-file",
            "File that contains the shared secret of the peer port.",
            |to, v| set_non_empty(&mut to.as_mut().cluster.secret_file, v),
        ),
        file("--cluster.tls.ca-file", "CA certificates for the peer port.", |to, v| {
            set_non_empty(&mut to.as_mut().cluster.ca_file, v)
        }),
        file("--cluster.tls.cert-file", "Client certificate for the peer port.", |to, v| {
            set_non_empty(&mut to.as_mut().cluster.cert_file, v)
        }),
        file("--cluster.tls.key-file", "Private key of --cluster.tls.cert-file.", |to, v| {
            set_non_empty(&mut to.as_mut().cluster.key_file, v)
        }),
        name(
            "--cluster.tls.allowed-name",
            "Name to accept in peer certificates, as on the server.",
            |to, v| {
                to.as_mut().cluster.allowed_names.push(v.to_owned());
                Ok(())
            },
        ),
    ]
}
