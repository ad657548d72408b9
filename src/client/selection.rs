//! Chooses the endpoints of `ctl`, `push` and `run`.

use super::container::ContainerServer;
use super::credentials::Environment;
use super::endpoint::{DEFAULT_ENDPOINT, Endpoint};
use super::error::SetupError::{self, InvalidUrl};

/// Endpoints that have no credentials yet.
pub(crate) struct Selection {
    pub(crate) endpoints: Vec<Endpoint>,
    /// The container's server, if it is the endpoint.
    pub(crate) server: Option<ContainerServer>,
}

impl Selection {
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
}
