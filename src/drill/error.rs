//! The errors of a drill. They end it, or become reasons in its verdict.

use std::fmt::Display;
use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use super::fault::Fault;
use crate::ctl::Failure;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("interrupted")]
    Interrupted,
    /// Why the drill was aborted, followed by what could not be undone.
    #[error("{}", .0.iter().map(Error::to_string).collect::<Vec<_>>().join("; "))]
    Aborted(Vec<Error>),
    #[error("the groups of job quorumgate_drill may be left until their TTL ends: {0}")]
    GroupsLeft(Box<Error>),
    #[error("cannot {action} {target}: {source}")]
    Cannot { action: &'static str, target: String, source: io::Error },
    #[error(transparent)]
    Io(#[from] io::Error),

    // Requests.
    /// The HTTP client's description of a failed request, or of its own invalid settings.
    #[error("{0}")]
    Client(String),
    #[error("requests fail already, so no fault was injected: {0}")]
    FailsWithoutFault(String),
    #[error("{0} other drills are running, or were killed; their groups expire within minutes")]
    TooManyDrills(usize),
    #[error("there are no endpoints")]
    NoEndpoints,

    // The health of the cluster.
    #[error("the cluster is not healthy: {0}")]
    NotHealthy(Box<Error>),
    #[error("{source} (--wait {wait:?}); --allow-degraded ignores replicas that are down")]
    StartupTimeout { wait: Duration, source: Box<Error> },
    #[error("{url} is not ready: {why}")]
    NotReady { url: String, why: String },
    #[error("{name} reports an unhealthy status{}", .why.as_ref().map_or_else(String::new, |why| format!(": {why}")))]
    UnhealthyStatus { name: String, why: Option<String> },
    #[error("{member} is down: {why}")]
    MemberDown { member: String, why: String },
    #[error(
        "it lacks a voter, or cannot spare one; see `quorumgate ctl status`, or pass --allow-degraded"
    )]
    NoSpare,
    #[error("the endpoints belong to different clusters; check the URL of {0}")]
    OtherCluster(String),
    #[error("{name} follows leader {leader}, but others follow {other} (terms {} and {})", .terms.0, .terms.1)]
    OtherLeader { name: String, leader: String, other: String, terms: (u64, u64) },
    #[error("no new leader replaced {0} within {1:?} (--wait)")]
    NoNewLeader(String, Duration),

    // Faults.
    #[error("the cluster has only one voter; add replicas, or try --local 3")]
    OnlyVoter,
    #[error("--fault {0} failed: {1}{hint}", hint = if *.0 == Fault::Transfer { "; the alternatives are --fault manual and --fault-command" } else { "" })]
    Rejected(Fault, Box<Failure>),
    #[error(
        "no fault was detected within {0:?} (--wait); a quick restart may show only at that replica"
    )]
    Unnoticed(Duration),
    #[error("the {kind} command failed: {why}")]
    CommandFailed { kind: &'static str, why: String },
    #[error("a command is still running after {0:?}: {1}")]
    CommandHangs(Duration, &'static str),
    #[error(
        "the fault command succeeded, but the cluster stayed healthy and had the same leader for \
         {0:?} (--wait); if that is intended, pass --may-go-unnoticed"
    )]
    CommandUnnoticed(Duration),

    // The cluster of `--local`.
    /// Each fault, with the reason.
    #[error("this machine supports none of the requested faults: {}", .0.join("; "))]
    NoSupportedFault(Vec<String>),
    /// This machine lacks what a fault needs.
    #[error("needs {0}")]
    Needs(&'static str),
    #[error("`{command}`: {why}")]
    Tool { command: String, why: String },
    #[error("cannot listen on any loopback address in 127.2.0.0/16, which --local needs")]
    NoLoopbackAddress,
    #[error("the local cluster was not set up for --fault {0}")]
    NotSetUp(Fault),
    #[error("{0} is not running")]
    NotRunning(String),
    #[error("{name} exited with {status}: {last_line}")]
    Exited { name: String, status: ExitStatus, last_line: String },
    #[error("{0} exited with {1} after SIGTERM; see its log")]
    ShutdownFailed(String, ExitStatus),
    #[error("{0} did not exit within {1:?} of SIGTERM (--wait)")]
    ShutdownTimeout(String, Duration),
}

impl Error {
    pub(super) fn client(err: impl Display) -> Error {
        Error::Client(err.to_string())
    }
}

/// Converts the I/O error of an `action` on a file or process, such as `cannot("kill", name)`.
pub(super) fn cannot(
    action: &'static str,
    target: impl Display,
) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::Cannot { action, target: target.to_string(), source }
}
