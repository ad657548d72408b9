//! A span handle that records nothing, and costs almost nothing, unless its trace is sampled.
//!
//! Parents are always explicit: one task works for many requests, so the span that `tracing` has
//! entered on the thread would be the wrong parent.

use std::fmt::{self, Display, Write as _};
use std::ops::Deref;
use std::sync::Arc;

use opentelemetry::trace::{SpanContext, Status, TraceContextExt as _, TraceState};
use tokio::task::futures::TaskLocalFuture;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

use super::sampling::Sampled;
use super::{Context, TRACES, key};
use crate::limits::SPAN_TEXT_BYTES_MAX;

/// The `tracing` target that distinguishes our spans from those of libraries.
pub(super) const TARGET: &str = module_path!();
/// The attribute that excludes a span from export.
pub(super) const DISCARDED: &str = "discarded";

tokio::task_local! {
    static CURRENT: Span;
}

/// A span that ends when its last clone is dropped. The default records nothing.
#[derive(Clone, Default)]
pub(crate) struct Span {
    open: Option<Arc<tracing::Span>>,
    context: Context,
}

impl Context {
    /// Starts an internal child span.
    pub(crate) fn child(&self, name: &str) -> Span {
        self.start_child(name, "internal")
    }

    /// Starts a client span for an RPC to a peer.
    pub(crate) fn rpc_client(&self, name: &str, method: &str) -> Span {
        self.start_child(name, "client").with_rpc_attributes(method)
    }

    /// Starts a server span for an RPC from a peer.
    pub(crate) fn rpc_server(&self, name: &str, method: &str) -> Span {
        self.start_child(name, "server").with_rpc_attributes(method)
    }

    fn start_child(&self, name: &str, kind: &str) -> Span {
        if self.is_sampled() { Span::start(self, name, kind) } else { self.clone().into() }
    }
}

/// A non-recording span that carries the ids for log lines and outgoing requests.
impl From<Context> for Span {
    fn from(context: Context) -> Span {
        Span { open: None, context }
    }
}

impl Span {
    /// Starts the server span of a request that the sampler has selected.
    pub(crate) fn request(sampled: Sampled, parent: &Context, name: &str) -> Span {
        sampled.scope(|| Span::start(parent, name, "server"))
    }

    /// Starts a child of the current task's span.
    pub(crate) fn child_of_current(name: &str) -> Span {
        CURRENT.try_with(|current| current.context.child(name)).unwrap_or_default()
    }

    /// Starts a span for a rare event, bypassing the sampler unless its ratio is 0: as a child of the
    /// current span if that is sampled, otherwise as the root of a new trace.
    pub(crate) fn always_sampled(name: &str) -> Span {
        let child = Span::child_of_current(name);
        let is_sampling = TRACES.get().is_some_and(|traces| traces.sampling.ratio > 0.0);
        if is_sampling && !child.is_recorded() {
            return Span::start(&Context::default(), name, "internal");
        }
        child
    }

    /// The current task's span.
    pub(crate) fn current() -> Span {
        CURRENT.try_with(Span::clone).unwrap_or_default()
    }

    #[cold]
    fn start(parent: &Context, name: &str, kind: &str) -> Span {
        // The error level ensures that --log.level never filters the span out.
        let span = tracing::error_span!(parent: None, "span", otel.name = name, otel.kind = kind);
        if let Some(parent) = parent.0.as_deref() {
            let parent = opentelemetry::Context::new().with_remote_span_context(parent.clone());
            if span.set_parent(parent).is_err() {
                return Span::default();
            }
        }
        Span { context: Context::from_otel(&span.context()), open: Some(Arc::new(span)) }
    }

    fn with_rpc_attributes(self, method: &str) -> Span {
        self.set_text("rpc.system.name", "grpc");
        self.set_text("rpc.method", format_args!("quorumgate.v1.Cluster/{method}"));
        self
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    pub(crate) fn is_recorded(&self) -> bool {
        self.open.is_some()
    }

    /// Makes this the current span while the future `work` runs, and keeps it open that long.
    pub(crate) fn scope<F: Future>(&self, work: F) -> TaskLocalFuture<Span, F> {
        CURRENT.scope(self.clone(), work)
    }

    /// Makes this the current span while the synchronous `work` runs.
    pub(crate) fn sync_scope<T>(&self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self.clone(), work)
    }

    /// Sets a string attribute, truncated to `SPAN_TEXT_BYTES_MAX`.
    pub(crate) fn set_text(&self, key: &'static str, value: impl Display) -> &Span {
        if let Some(span) = &self.open {
            span.set_attribute(key, format_truncated(&value));
        }
        self
    }

    /// Sets an integer attribute.
    pub(crate) fn set_number(&self, key: &'static str, value: impl TryInto<i64>) -> &Span {
        if let Some(span) = &self.open {
            span.set_attribute(key, value.try_into().unwrap_or(i64::MAX));
        }
        self
    }

    /// Sets the Raft log index and term attributes.
    pub(crate) fn set_log_id(&self, index: u64, term: u64) -> &Span {
        self.set_number(key::INDEX, index).set_number(key::TERM, term)
    }

    /// Adds a link to another span, which may belong to a different trace.
    pub(crate) fn link(&self, to: &Context) {
        if let (Some(span), Some(to)) = (&self.open, to.sampled()) {
            // Omit the trace state: a batch can have hundreds of links.
            let trace = to.trace_id();
            let id = to.span_id();
            let flags = to.trace_flags();
            span.add_link(SpanContext::new(trace, id, flags, to.is_remote(), TraceState::NONE));
        }
    }

    /// Sets the span's status to error.
    pub(crate) fn fail(&self, why: impl Display) {
        if let Some(span) = &self.open {
            span.set_status(Status::error(format_truncated(&why)));
        }
    }

    /// Drops this handle and returns `result`, marking the span as failed if it is an error.
    pub(crate) fn end<T, E: Display>(self, result: Result<T, E>) -> Result<T, E> {
        result.inspect_err(|err| self.fail(err))
    }

    /// Excludes the span from export. Only for a span without children.
    pub(crate) fn discard(self) {
        self.set_number(DISCARDED, 1);
    }

    /// Returns a guard that marks the span as failed with `why` if the guard is dropped.
    pub(crate) fn fail_on_drop(self, why: &'static str) -> CancelGuard {
        CancelGuard { span: self, why }
    }
}

/// Marks a span as failed on drop, to record that a future was cancelled.
pub(crate) struct CancelGuard {
    span: Span,
    why: &'static str,
}

impl CancelGuard {
    /// Returns the span without marking it as failed.
    pub(crate) fn disarm(mut self) -> Span {
        std::mem::take(&mut self.span)
    }
}

impl Deref for CancelGuard {
    type Target = Span;

    fn deref(&self) -> &Span {
        &self.span
    }
}

impl Drop for CancelGuard {
    fn drop(&mut self) {
        self.span.fail(self.why);
    }
}

/// Formats `text` up to `SPAN_TEXT_BYTES_MAX`, then stops and appends an ellipsis.
pub(super) fn format_truncated(text: &dyn Display) -> String {
    struct BoundedWriter(String);
    impl fmt::Write for BoundedWriter {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            let remaining = SPAN_TEXT_BYTES_MAX - self.0.len();
            let (fits, rest) = part.split_at(part.floor_char_boundary(remaining));
            self.0.push_str(fits);
            if rest.is_empty() { Ok(()) } else { Err(fmt::Error) }
        }
    }
    let mut writer = BoundedWriter(String::new());
    if write!(writer, "{text}").is_err() {
        writer.0.push('…');
    }
    writer.0
}
