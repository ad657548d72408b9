//! Operator commands. `quorumgate ctl …` calls replicas over HTTP and the peer port;
//! `quorumgate recover` and some `ctl` subcommands work on the files of a stopped replica.
//!
//! Guarantees: an error is one line on standard error and an exit code. A change that may have been
//! applied is not resent to another replica, unless it has an idempotency key. Replica data is moved,
//! never deleted, and a file is renamed into place only once it is complete and durable. This module
//! never exits by itself, prints nothing but progress, and reads only the environment that it is given.

pub(crate) mod access;
mod args;
mod backup;
mod certs;
pub(crate) mod client;
mod cluster;
mod container;
pub(crate) mod credentials;
pub(crate) mod digest;
pub(crate) mod endpoint;
pub(crate) mod flags;
mod groups;
pub(crate) mod help;
pub(crate) mod hints;
mod import;
mod invocation;
mod keep;
mod local_path;
pub(crate) mod members;
mod overwrite;
mod peers;
mod probes;
mod progress;
mod recover;
mod removal;
mod rollout;
mod secrets;
pub(crate) mod selection;
mod snapshot;
mod subcommands;
pub(crate) mod table;
mod target;
#[cfg(test)]
mod tests;
mod timestamped;
pub(crate) mod tree;
mod unfence;
mod upgrade;
pub(crate) mod usage;

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};

use self::args::ParsedArgs;
pub use self::credentials::Environment;
use self::invocation::Invocation;
use self::subcommands::Action;
pub use self::target::drop_unfinished;
pub(crate) use self::target::is_stdout;
use crate::os::escape;
use crate::raft::offline;

/// The last line of a dry run.
const DRY_RUN: &str = "dry run: nothing was changed";

/// The output and exit code of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    /// Text for standard output.
    pub out: String,
    /// Text for standard error.
    pub err: String,
    /// 0: success; 1: failed or rejected; 2: invalid usage; 3: partial success or unhealthy cluster;
    /// 4: replicas disagree; 5: the cluster needs attention.
    pub code: u8,
}

impl Answer {
    /// An error message for standard error, with this exit code.
    pub(crate) fn error(code: u8, text: &str) -> Answer {
        Answer { out: String::new(), err: format!("quorumgate: error: {text}\n"), code }
    }
}

/// Whether the first argument is `ctl` or `recover`.
pub fn is_command(first: &OsStr) -> bool {
    first == "ctl" || first == "recover"
}

/// Runs a command; the first of `args` must satisfy [`is_command`]. `pid1_cmdline` is the content of
/// `/proc/1/cmdline`, which locates the server in a container. Long output is streamed to `out`.
pub fn run(
    args: impl Iterator<Item = OsString>,
    pid1_cmdline: &[u8],
    environment: &Environment,
    out: &mut dyn Write,
) -> Answer {
    let server = container::ContainerServer::from_cmdline(pid1_cmdline, environment);
    let answer = match args::parse(args, server, environment) {
        Ok(ParsedArgs::Help(out)) => Answer { out, err: String::new(), code: 0 },
        Ok(ParsedArgs::Run(mut invocation)) => execute(&mut invocation, environment, out),
        Err(usage) => Answer::error(2, &format!("{}, try {}", usage.text, usage.help)),
    };
    // Both streams may quote pushed names, and may end up in a pager or a log.
    let [out, err] = [answer.out, answer.err].map(|text| escape::lines(&text).into_owned());
    Answer { out, err, code: answer.code }
}

fn execute(args: &mut Invocation, environment: &Environment, out: &mut dyn Write) -> Answer {
    let result = match load_credentials(args, environment).and_then(|()| dispatch(args, out)) {
        Err(failure) if args.hook_advice.is_some() => Ok(rollout::skipped(&failure)),
        result => result,
    };
    match result {
        Ok(Output { out, notice: None }) => Answer { out, ..Answer::default() },
        Ok(Output { out, notice: Some((code, text)) }) => {
            Answer { out, err: format!("quorumgate: {text}\n"), code }
        }
        // A reader such as `head` closed the pipe; that is not an error.
        Err(Failure::Stdout(err)) if err.kind() == io::ErrorKind::BrokenPipe => Answer::default(),
        Err(failure) => Answer::error(1, &one_line(&failure.to_string())),
    }
}

/// Loads the credentials, unless the subcommand uses no endpoint or only the internal listener.
fn load_credentials(args: &mut Invocation, environment: &Environment) -> Result<(), Failure> {
    let Invocation { endpoints, credentials, container_server: server, .. } = args;
    if endpoints.is_empty() || server.as_ref().is_some_and(|server| server.is_internal) {
        return Ok(());
    }
    access::attach_credentials(endpoints, credentials, environment, server.as_ref())
        .map_err(Failure::Local)
}

fn dispatch(args: &Invocation, out: &mut dyn Write) -> Result<Output, Failure> {
    // Connections run on a worker thread, because this thread may block on a disk or a pipe.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|err| Failure::Local(err.to_string()))?;
    runtime.block_on(async {
        match &args.action {
            Action::Status => cluster::status(args).await,
            Action::Health(path) => probes::health(args, path).await,
            Action::Metrics => probes::metrics(args, out).await,
            Action::Check => probes::check(args).await,
            Action::Members => cluster::members(args).await,
            Action::Keep => keep::keep(args, out).await,
            Action::Remove => members::remove(args, out).await,
            Action::Change(change) => members::change(args, change).await,
            Action::CheckRollout => rollout::check(args).await,
            Action::FinishUpgrade => upgrade::finish(args).await,
            Action::Unfence => unfence::unfence(args).await,
            Action::Digest => digest::digest(args).await,
            Action::ListGroups => groups::list(args).await,
            Action::DeleteGroups => groups::delete(args).await,
            Action::Import => import::import(args).await,
            Action::Save => backup::save(args, out).await,
            Action::Inspect => snapshot::inspect(args),
            Action::Restore => snapshot::restore(args),
            Action::RecoverRunning => recover::recover_running(args).await,
            Action::Recover => recover::recover(args),
            Action::Certs => certs::create(args).map_err(Failure::Local),
            Action::Secret => secrets::secret().map_err(Failure::Local),
            Action::Token => secrets::token(args).map_err(Failure::Local),
            Action::Password => secrets::password(args).map_err(Failure::Local),
        }
    })
}

/// The result of a subcommand that ran to its end.
struct Output {
    out: String,
    /// An exit code (0 for a mere notice) and a line for standard error.
    notice: Option<(u8, String)>,
}

impl Output {
    fn ok(out: String) -> Output {
        Output { out, notice: None }
    }

    fn with_notice(out: String, code: u8, why: &str) -> Output {
        Output { out, notice: Some((code, one_line(why))) }
    }
}

/// Why a subcommand failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// No endpoint responded.
    #[error("no response: {0}")]
    NoResponse(String),
    /// The replicas that responded have not joined a cluster yet.
    #[error("no cluster yet: {0}")]
    NoCluster(String),
    /// The request was sent, and may or may not have been applied.
    #[error(
        "{0}; the change may or may not have been applied: check `quorumgate ctl status`, or `ctl group list` for groups"
    )]
    UnknownOutcome(String),
    /// A replica or a safety check rejected the request.
    #[error("{endpoint}: {text}")]
    Rejected { endpoint: String, text: String },
    /// A client-side error.
    #[error("{0}")]
    Local(String),
    /// Writing to standard output failed.
    #[error("standard output: {0}")]
    Stdout(io::Error),
    /// A snapshot file or data directory could not be used.
    #[error(transparent)]
    Offline(#[from] offline::Error),
}

/// Joins the lines of `text` with spaces.
pub(crate) fn one_line(text: &str) -> String {
    let lines = text.split(['\n', '\r']).map(str::trim);
    lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Formats a cluster id as 32 hex digits, as the API does.
fn cluster_id(id: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(id))
}
