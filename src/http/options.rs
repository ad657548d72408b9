//! What the operator's flags say about the edge.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::access::Guard;
use super::request::schedule::TtlRules;
use crate::limits::Limits;
use crate::telemetry::BuildInfo;
use crate::time::clock::UnixNanos;

/// How the edge behaves.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag of the operator")]
pub(crate) struct Options {
    /// `--web.telemetry-path`: where the scrape is, below the route prefix.
    pub(crate) telemetry_path: String,
    /// The computed prefix of all routes: empty, or with a slash in front and none at the end.
    pub(crate) route_prefix: String,
    /// `--web.external-url`: shown on the status page; its links are relative and need it not.
    pub(crate) external_url: Option<String>,
    /// `--web.config.file` and `--auth.config.file`, if either is given.
    pub(crate) guard: Option<Arc<Guard>>,
    /// `--web.enable-lifecycle`: whether `/-/quit` stops the process.
    pub(crate) enable_lifecycle: bool,
    /// `--web.enable-admin-api`: whether everything can be wiped.
    pub(crate) enable_admin_api: bool,
    /// `--push.enable-utf8-names`.
    pub(crate) utf8_names: bool,
    /// `--ttl.default` and `--ttl.config.file`.
    pub(crate) ttl: TtlRules,
    /// Not `--push.disable-consistency-check`: unchecked pushes are answered 202 whatever becomes
    /// of them.
    pub(crate) checked: bool,
    /// `--web.self-metrics=inline`: the process's own metrics are part of the scrape.
    pub(crate) inline_self_metrics: bool,
    /// Whether a read that does not say may be older than what was acknowledged before it began.
    pub(crate) stale_reads: bool,
    /// How old the answer to a stale read may be that does not say.
    pub(crate) max_staleness: Duration,
    /// When a read must have begun.
    pub(crate) read_timeout: Duration,
    /// Where operators' tools on this machine reach a replica that has no port for others.
    pub(crate) socket: Option<PathBuf>,
    /// All flags and their values, for the API and the status page.
    pub(crate) flags: BTreeMap<String, String>,
    /// Which build this is.
    pub(crate) build: BuildInfo,
    /// When the process started.
    pub(crate) started: UnixNanos,
    /// The bounds on requests.
    pub(crate) limits: Limits,
}

impl Options {
    /// The guard, if connections begin with its handshake.
    pub(super) fn tls(&self) -> Option<&Guard> {
        self.guard.as_deref().filter(|guard| guard.has_tls())
    }

    pub(super) fn scheme(&self) -> &'static str {
        if self.tls().is_some() { "https" } else { "http" }
    }
}
