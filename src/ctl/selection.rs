//! Chooses the endpoints of `push` and `run`, from the same sources as `ctl`.

use super::access::attach_credentials;
use super::container::ContainerServer;
use super::credentials::{ClientCredentials, Environment};
use super::endpoint::{DEFAULT_ENDPOINT, Endpoint};

/// Endpoints that have no credentials yet.
pub(crate) struct Selection {
    endpoints: Vec<Endpoint>,
    /// The container's server, if it is the endpoint.
    server: Option<ContainerServer>,
}

impl Selection {
    /// Uses the values of `--endpoint`, then `QUORUMGATE_ENDPOINT`, then the container's server, then
    /// localhost. An error does not show the URL, which may contain a password.
    pub(crate) fn new(
        urls: &[String],
        pid1_cmdline: &[u8],
        environment: &Environment,
    ) -> Result<Selection, String> {
        let mut endpoints = Endpoint::parse_list(&urls.join(","))
            .map_err(|why| format!("invalid value for --endpoint: {why}"))?;
        if urls.is_empty() {
            endpoints = Endpoint::from_environment(environment)?;
        } else if endpoints.is_empty() {
            return Err("--endpoint contains no URL".to_owned());
        }
        let mut server = None;
        if endpoints.is_empty() {
            server = ContainerServer::from_cmdline(pid1_cmdline, environment);
            endpoints.push(Endpoint::parse(
                server.as_ref().map_or(DEFAULT_ENDPOINT, |server| &server.url),
            )?);
        }
        Ok(Selection { endpoints, server })
    }

    /// Reads the credential files, and returns the endpoints.
    pub(crate) fn with_credentials(
        mut self,
        flags: &ClientCredentials,
        environment: &Environment,
    ) -> Result<Vec<Endpoint>, String> {
        attach_credentials(
            &mut self.endpoints,
            &flags.clone().into(),
            environment,
            self.server.as_ref(),
        )?;
        Ok(self.endpoints)
    }
}
