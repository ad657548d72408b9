//! The credentials of the gateway that an import reads. None of the cluster's apply there.

use std::ffi::OsString;

use clap::Args;

use super::credentials::{ClientCredentials, Environment};
use super::{Endpoint, SetupError, access};
use crate::settings::non_empty;

const PREFIX: &str = "QUORUMGATE_";
const SOURCE_PREFIX: &str = "QUORUMGATE_SOURCE_";

#[derive(Debug, Args)]
#[command(next_help_heading = "Credentials of the source")]
pub(crate) struct SourceCredentials {
    /// CA certificates of the source. Default: the system's
    #[arg(id = "source.tls.ca-file", long = "source.tls.ca-file", value_name = "FILE", value_parser = non_empty::<String>)]
    ca_file: Option<String>,
    /// Client certificate for the source
    #[arg(id = "source.tls.cert-file", long = "source.tls.cert-file", value_name = "FILE", value_parser = non_empty::<String>)]
    cert_file: Option<String>,
    /// Private key of --source.tls.cert-file
    #[arg(id = "source.tls.key-file", long = "source.tls.key-file", value_name = "FILE", value_parser = non_empty::<String>)]
    key_file: Option<String>,
    /// Name expected in the source's certificate. Default: the host
    #[arg(id = "source.tls.server-name", long = "source.tls.server-name", value_name = "NAME", value_parser = non_empty::<String>)]
    server_name: Option<String>,
    /// User name at the source
    #[arg(id = "source.user", long = "source.user", value_name = "NAME", value_parser = non_empty::<String>)]
    user: Option<String>,
    /// File that contains the password of --source.user. Default: the password in
    /// `QUORUMGATE_SOURCE_PASSWORD`
    #[arg(id = "source.password-file", long = "source.password-file", value_name = "FILE", value_parser = non_empty::<String>)]
    password_file: Option<String>,
    /// File that contains a bearer token for a proxy in front of the source
    #[arg(id = "source.token-file", long = "source.token-file", value_name = "FILE", value_parser = non_empty::<String>)]
    token_file: Option<String>,
    /// Extra header for the source, as for --header. Repeatable
    #[arg(id = "source.header", long = "source.header", value_name = "HEADER")]
    headers: Vec<String>,
}

impl SourceCredentials {
    /// The source at `url`, with these flags, their variables, and the proxy that the environment selects.
    pub(crate) fn endpoint(&self, url: &str, all: &Environment) -> Result<Endpoint, SetupError> {
        let flags = ClientCredentials {
            tls_ca_file: self.ca_file.clone(),
            tls_cert_file: self.cert_file.clone(),
            tls_key_file: self.key_file.clone(),
            tls_server_name: self.server_name.clone(),
            user: self.user.clone(),
            password_file: self.password_file.clone(),
            token_file: self.token_file.clone(),
            headers: self.headers.clone(),
        };
        let own = all.0.iter().filter_map(|(name, value)| {
            let name = name
                .to_str()
                .filter(|it| it.starts_with(SOURCE_PREFIX) || !it.starts_with(PREFIX))?;
            Some((OsString::from(name.replacen(SOURCE_PREFIX, PREFIX, 1)), value.clone()))
        });
        let invalid = |why| SetupError::InvalidUrl(format!("invalid URL: {why}"));
        let mut endpoint = Endpoint::parse(url).map_err(invalid)?;
        access::attach(std::slice::from_mut(&mut endpoint), &flags.into(), &own.collect(), None)?;
        Ok(endpoint)
    }
}

/// Makes a message of the client name the flags and variables of the source.
pub(crate) fn rename_flags(message: &str) -> String {
    let flags = ["tls.", "user", "password-file", "token-file", "header"];
    flags.iter().fold(message.replace(PREFIX, SOURCE_PREFIX), |text, flag| {
        text.replace(&format!("--{flag}"), &format!("--source.{flag}"))
    })
}
