//! The operators' tools: `quorumgate ctl …` asks replicas, over HTTP and at the port between them;
//! `quorumgate recover` and some verbs of `ctl` work on files while no replica runs.
//!
//! Promises: what goes wrong is one line on standard error and an exit code; a verb that was sent to
//! a replica and may have been followed is not sent to another one, unless it has a key by which it is
//! followed once; nothing is deleted, and no file gets its name before it is whole and durable. Must
//! never do: print or exit by itself, or look at another environment than it is given.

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
mod import;
mod invocation;
mod keep;
pub(crate) mod members;
mod overwrite;
mod peers;
mod recover;
mod removal;
mod saved;
mod secrets;
mod serving;
mod snapshot;
pub(crate) mod table;
mod target;
#[cfg(test)]
mod tests;
pub(crate) mod tree;
mod unfence;
mod upgrade;
mod verbs;

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};

use self::args::Asked;
pub use self::credentials::Environment;
use self::invocation::Invocation;
pub use self::target::drop_unfinished;
pub(crate) use self::target::is_output;
use self::verbs::Action;
use crate::raft::offline;

/// The last line of a dry run.
const DRY_RUN: &str = "dry run: nothing was changed";

/// What the process says, and its exit code.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    /// For standard output.
    pub out: String,
    /// For standard error.
    pub err: String,
    /// 0 done; 1 failed or refused; 2 bad usage; 3 the cluster is not as it should be; 4 replicas
    /// disagree.
    pub code: u8,
}

/// Whether the first argument asks for one of these tools.
pub fn is_command(first: &OsStr) -> bool {
    first == "ctl" || first == "recover"
}

/// Does what the arguments say, the first of which is one of [`is_command`]. `first_process` is the
/// command line of process 1, which in a container says where the server is. What may be long goes to
/// `out` as it comes.
pub fn run(
    args: impl Iterator<Item = OsString>,
    first_process: &[u8],
    environment: &Environment,
    out: &mut dyn Write,
) -> Answer {
    match args::parse(args, container::Served::by(first_process), environment) {
        Ok(Asked::Help(out)) => Answer { out, err: String::new(), code: 0 },
        Ok(Asked::Run(mut invocation)) => follow(&mut invocation, environment, out),
        Err(usage) => {
            let err = format!("quorumgate: error: {}, try {}\n", usage.text, usage.help);
            Answer { out: String::new(), err, code: 2 }
        }
    }
}

fn follow(asked: &mut Invocation, environment: &Environment, out: &mut dyn Write) -> Answer {
    match introduce(asked, environment).and_then(|()| perform(asked, out)) {
        Ok(Done { out, remark }) => {
            let (err, code) = match remark {
                None => (String::new(), 0),
                Some((code, text)) => (format!("quorumgate: {text}\n"), code),
            };
            Answer { out, err, code }
        }
        // Whoever has read enough, such as `head`, closes the pipe.
        Err(Failure::Output(err)) if err.kind() == io::ErrorKind::BrokenPipe => Answer::default(),
        Err(failure) => {
            let err = format!("quorumgate: error: {}\n", one_line(&failure.to_string()));
            Answer { out: String::new(), err, code: 1 }
        }
    }
}

/// Reads the credentials, unless the verb asks nobody, or only the internal listener.
fn introduce(asked: &mut Invocation, environment: &Environment) -> Result<(), Failure> {
    let Invocation { endpoints, credentials, served, .. } = asked;
    if endpoints.is_empty() || served.as_ref().is_some_and(|served| served.is_internal) {
        return Ok(());
    }
    access::grant(endpoints, credentials, environment, served.as_ref()).map_err(Failure::Here)
}

fn perform(asked: &Invocation, out: &mut dyn Write) -> Result<Done, Failure> {
    // Connections have a thread of their own: this one may wait for a disk or a pipe.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|err| Failure::Here(err.to_string()))?;
    runtime.block_on(async {
        match &asked.action {
            Action::Status => cluster::status(asked).await,
            Action::Health(path) => serving::health(asked, path).await,
            Action::Metrics => serving::metrics(asked, out).await,
            Action::Check => serving::check(asked).await,
            Action::Members => cluster::members(asked).await,
            Action::Keep => keep::keep(asked, out).await,
            Action::Remove => members::remove(asked, out).await,
            Action::Change(change) => members::change(asked, change).await,
            Action::FinishUpgrade => upgrade::finish(asked).await,
            Action::Unfence => unfence::unfence(asked).await,
            Action::Digest => digest::digest(asked).await,
            Action::ListGroups => groups::list(asked).await,
            Action::DeleteGroups => groups::delete(asked).await,
            Action::Import => import::import(asked).await,
            Action::Save => backup::save(asked, out).await,
            Action::Inspect => snapshot::inspect(asked),
            Action::Restore => snapshot::restore(asked),
            Action::Recover => recover::recover(asked),
            Action::Certs => certs::make(asked).map_err(Failure::Here),
            Action::Secret => secrets::secret().map_err(Failure::Here),
            Action::Token => secrets::token(asked).map_err(Failure::Here),
            Action::Password => secrets::password(asked).map_err(Failure::Here),
        }
    })
}

/// What was done.
struct Done {
    out: String,
    /// An exit code other than 0, and why.
    remark: Option<(u8, String)>,
}

impl Done {
    fn well(out: String) -> Done {
        Done { out, remark: None }
    }

    fn but(out: String, code: u8, why: &str) -> Done {
        Done { out, remark: Some((code, one_line(why))) }
    }
}

/// Why something was not done.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// No endpoint answered.
    #[error("no answer: {0}")]
    NoAnswer(String),
    /// Those that answered have no cluster yet.
    #[error("no cluster yet: {0}")]
    NoCluster(String),
    /// It may have been done.
    #[error(
        "{0}; it is unknown whether it was done: look at `quorumgate ctl status`, for groups at `ctl group list`"
    )]
    Unknown(String),
    /// A replica refused.
    #[error("{endpoint}: {text}")]
    Refused { endpoint: String, text: String },
    /// It failed on this side.
    #[error("{0}")]
    Here(String),
    /// What was to be said cannot be.
    #[error("standard output: {0}")]
    Output(io::Error),
    /// A file or folder is not as it should be.
    #[error(transparent)]
    Offline(#[from] offline::Error),
}

/// Keeps a text on one line, whoever wrote it.
pub(crate) fn one_line(text: &str) -> String {
    let words: Vec<&str> = text.split(['\n', '\r']).map(str::trim).collect();
    words.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// An id of a cluster, as everywhere else.
fn cluster_id(id: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(id))
}
