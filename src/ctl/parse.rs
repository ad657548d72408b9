//! Parses the command line of `ctl`, and completes it from the environment and the container.

use std::ffi::OsString;

use clap::CommandFactory as _;

use super::Answer;
use super::args::Metrics;
use super::commands::{Ctl, Rollout};
use super::membership::rollout::HOOK_VARIABLE;
use super::usage::{self, CommandLine};
use crate::client::SetupError;
use crate::client::container::ContainerServer;
use crate::client::credentials::Environment;

/// Parses `args`, which start with `ctl`. The error is the help or a usage error.
///
/// `server` is the container's server, used when neither a flag nor `environment` names an endpoint.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    server: Option<ContainerServer>,
    environment: &Environment,
) -> Result<Ctl, Answer> {
    let mut line = CommandLine::new(Ctl::command(), args);
    let words = line.words();
    let invalid = |err: SetupError| usage::error(&words, &err.to_string());
    let hook_advice = match words.as_str() {
        "ctl rollout check" => environment.get(HOOK_VARIABLE).map_err(invalid)?,
        _ => None,
    };
    line.rest.retain(|arg| hook_advice.is_none() || arg != "--help");
    let mut ctl = line.parse()?;
    match &mut ctl {
        Ctl::Rollout(Rollout::Check(args)) => args.hook_advice = hook_advice.map(str::to_owned),
        Ctl::Certs(args) if args.client.len() + usize::from(!args.server.is_empty()) > 1 => {
            let why =
                "only one certificate can be created at a time: use --server, or one --client";
            return Err(usage::error(&words, why));
        }
        _ => {}
    }
    let is_probe =
        matches!(ctl, Ctl::Healthy(_) | Ctl::Ready(_) | Ctl::Metrics(Metrics { own: true, .. }));
    let server = if is_probe { server.map(ContainerServer::for_probes) } else { server };
    if let Some(remote) = ctl.remote() {
        // The default endpoint may belong to another cluster, so nothing destructive uses it by accident.
        if remote.is_blank() && line.command.get_arguments().any(|flag| flag.get_id() == "dry_run")
        {
            let why = format!("--endpoint contains no URL, and `{words}` does not guess one");
            return Err(usage::error(&words, &why));
        }
        remote.select(server, environment).map_err(invalid)?;
    }
    Ok(ctl)
}
