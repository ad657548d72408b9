//! What the steps of a command share: its environment, and its warnings.

use std::io::{self, Write as _};
use std::sync::atomic::AtomicBool;

use super::args::GatewayArgs;
use crate::client::access::choose_scheme;
use crate::client::container::ContainerServer;
use crate::client::selection::Selection;
use crate::client::{Endpoint, SetupError};
use crate::ctl::Environment;
use crate::os::escape;
use crate::time::clock::{Clock, timestamp};

pub(super) struct Context {
    pub(super) pid1_cmdline: Vec<u8>,
    pub(super) environment: Environment,
    pub(super) stderr: io::Stderr,
    /// Whether a terminating signal came while the command ran, so that SIGKILL may follow soon.
    pub(super) is_stopping: AtomicBool,
}

impl Context {
    /// Prints at once, because the process may be killed before it exits.
    pub(super) fn warn(&self, warning: impl std::fmt::Display) {
        let line = format!("quorumgate: warning: {warning}\n");
        self.stderr.lock().write_all(escape::lines(&line).as_bytes()).unwrap_or(());
    }

    /// An error does not show the URL, which may contain a password.
    pub(super) fn select_endpoints(&self, args: &GatewayArgs) -> Result<Selection, SetupError> {
        let endpoints = Endpoint::parse_list(&args.endpoints.join(",")).map_err(|why| {
            SetupError::InvalidUrl(format!("invalid value for --endpoint: {why}"))
        })?;
        if !args.endpoints.is_empty() && endpoints.is_empty() {
            return Err(SetupError::NoUrl);
        }
        let server = || ContainerServer::from_cmdline(&self.pid1_cmdline, &self.environment);
        Selection::or_default(endpoints, server, &self.environment)
    }

    /// The URL of a new cumulative writer at the first endpoint. The push reports any error later.
    pub(super) fn sum_address(&self, args: &GatewayArgs) -> Option<String> {
        let Selection { mut endpoints, server } = self.select_endpoints(args).ok()?;
        let first = endpoints.first_mut()?;
        choose_scheme(first, &args.credentials, &self.environment, server.as_ref()).ok()?;
        let (start, id) = (timestamp(Clock::System.now()).as_second(), rand::random::<u64>());
        Some(format!("{}/sum/{start}-{id:016x}", first.url.trim_end_matches('/')))
    }
}
