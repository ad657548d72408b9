//! Chooses the endpoints of `ctl`, `push` and `run`.

use super::access::attach;
use super::container::ContainerServer;
use super::credentials::{ClientCredentials, Environment};
use super::endpoint::{DEFAULT_ENDPOINT, Endpoint};
use super::error::SetupError::{self, InvalidUrl};

/// Endpoints that have no credentials yet.
pub(crate) struct Selection {
    pub(crate) endpoints: Vec<Endpoint>,
    /// The container's server, if it is the endpoint.
    pub(crate) server: Option<ContainerServer>,
}

impl Selection {
    /// Parses the values of `--endpoint`. An error does not show the URL, which may contain a password.
    pub(crate) fn new(
        urls: &[String],
        pid1_cmdline: &[u8],
        environment: &Environment,
    ) -> Result<Selection, SetupError> {
        let endpoints = Endpoint::parse_list(&urls.join(","))
            .map_err(|why| InvalidUrl(format!("invalid value for --endpoint: {why}")))?;
        if !urls.is_empty() && endpoints.is_empty() {
            return Err(SetupError::NoUrl);
        }
        let server = || ContainerServer::from_cmdline(pid1_cmdline, environment);
        Selection::or_default(endpoints, server, environment)
    }

    /// Uses `endpoints`, then `QUORUMGATE_ENDPOINT`, then the container's `server`, then localhost.
    pub(crate) fn or_default(
        mut endpoints: Vec<Endpoint>,
        server: impl FnOnce() -> Option<ContainerServer>,
        environment: &Environment,
    ) -> Result<Selection, SetupError> {
        if endpoints.is_empty() {
            endpoints = Endpoint::from_environment(environment).map_err(InvalidUrl)?;
        }
        if !endpoints.is_empty() {
            return Ok(Selection { endpoints, server: None });
        }
        let server = server();
        let url = server.as_ref().map_or(DEFAULT_ENDPOINT, |server| &server.url);
        Ok(Selection { endpoints: vec![Endpoint::parse(url).map_err(InvalidUrl)?], server })
    }

    /// Reads the credential files, and returns the endpoints.
    pub(crate) fn with_credentials(
        mut self,
        flags: &ClientCredentials,
        environment: &Environment,
    ) -> Result<Vec<Endpoint>, SetupError> {
        attach(&mut self.endpoints, &flags.clone().into(), environment, self.server.as_ref())?;
        Ok(self.endpoints)
    }
}
