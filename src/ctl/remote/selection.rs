//! Chooses the endpoints of `ctl`, `push` and `run`.

use super::access::attach_credentials;
use super::container::ContainerServer;
use super::credentials::{ClientCredentials, Environment};
use super::endpoint::{DEFAULT_ENDPOINT, Endpoint};

/// Endpoints that have no credentials yet.
pub(crate) struct Selection {
    pub(in crate::ctl) endpoints: Vec<Endpoint>,
    /// The container's server, if it is the endpoint.
    pub(in crate::ctl) server: Option<ContainerServer>,
}

impl Selection {
    /// Parses the values of `--endpoint`. An error does not show the URL, which may contain a password.
    pub(crate) fn new(
        urls: &[String],
        pid1_cmdline: &[u8],
        environment: &Environment,
    ) -> Result<Selection, String> {
        let endpoints = Endpoint::parse_list(&urls.join(","))
            .map_err(|why| format!("invalid value for --endpoint: {why}"))?;
        if !urls.is_empty() && endpoints.is_empty() {
            return Err("--endpoint contains no URL".to_owned());
        }
        let server = || ContainerServer::from_cmdline(pid1_cmdline, environment);
        Selection::or_default(endpoints, server, environment)
    }

    /// Uses `endpoints`, then `QUORUMGATE_ENDPOINT`, then the container's `server`, then localhost.
    pub(in crate::ctl) fn or_default(
        mut endpoints: Vec<Endpoint>,
        server: impl FnOnce() -> Option<ContainerServer>,
        environment: &Environment,
    ) -> Result<Selection, String> {
        if endpoints.is_empty() {
            endpoints = Endpoint::from_environment(environment)?;
        }
        if !endpoints.is_empty() {
            return Ok(Selection { endpoints, server: None });
        }
        let server = server();
        let url = server.as_ref().map_or(DEFAULT_ENDPOINT, |server| &server.url);
        Ok(Selection { endpoints: vec![Endpoint::parse(url)?], server })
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
