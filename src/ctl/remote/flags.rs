//! The flags that select the replicas to call, and the defaults that apply without them.

use std::time::Duration;

use clap::Args;

use crate::client::container::ContainerServer;
use crate::client::credentials::{Credentials, Environment};
use crate::client::endpoint::EndpointList;
use crate::client::selection::Selection;
use crate::client::{Endpoint, SetupError, access};
use crate::settings::parse_timeout;

/// The replicas that a subcommand calls.
#[derive(Debug, Args)]
pub(in crate::ctl) struct Remote {
    /// URL of a replica, such as `http://host:9091`, with its route prefix if it has one. Repeat the
    /// flag or separate URLs with commas to name several. Default: `QUORUMGATE_ENDPOINT`, else the
    /// server's address in a container, else `http://localhost:9091`
    #[arg(long, value_name = "URL", value_parser = Endpoint::parse_list)]
    endpoint: Vec<EndpointList>,
    /// How long to wait for a response, and for each further part of its body
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_timeout)]
    pub(in crate::ctl) timeout: Duration,
    #[command(flatten)]
    credentials: Credentials,
    /// The endpoints to call, once [`Remote::select`] has run.
    #[arg(skip)]
    pub(in crate::ctl) endpoints: Vec<Endpoint>,
    /// The container's server, if it is the endpoint.
    #[arg(skip)]
    pub(in crate::ctl) container_server: Option<ContainerServer>,
}

impl Remote {
    /// Whether `--endpoint` was given without a URL, which is probably an unset shell variable.
    pub(in crate::ctl) fn is_blank(&self) -> bool {
        !self.endpoint.is_empty() && self.endpoint.iter().all(Vec::is_empty)
    }

    /// Chooses the endpoints. `server` is the container's server.
    pub(in crate::ctl) fn select(
        &mut self,
        server: Option<ContainerServer>,
        environment: &Environment,
    ) -> Result<(), SetupError> {
        let selection = Selection::or_default(self.endpoint.concat(), || server, environment)?;
        (self.endpoints, self.container_server) = (selection.endpoints, selection.server);
        Ok(())
    }

    /// Loads the credentials, unless the endpoint is the internal listener.
    pub(in crate::ctl) fn load_credentials(
        &mut self,
        environment: &Environment,
    ) -> Result<(), SetupError> {
        let server = self.container_server.as_ref();
        access::attach(&mut self.endpoints, &self.credentials, environment, server)
    }
}
