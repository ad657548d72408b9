//! A span that is two empty pointers unless its trace is recorded.
//!
//! Parents are always named: one task works for many requests, so what `tracing` has entered on a thread
//! would be the wrong one.

use std::fmt::{self, Display, Write as _};
use std::ops::Deref;
use std::sync::Arc;

use opentelemetry::trace::{SpanContext, Status, TraceContextExt as _, TraceState};
use tokio::task::futures::TaskLocalFuture;
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

use super::{Context, TRACES, key};
use crate::limits::SPAN_TEXT_BYTES_MAX;

/// By this our spans are told from those of libraries.
pub(super) const TARGET: &str = module_path!();
/// The attribute of a span that is not to be exported.
pub(super) const DISCARDED: &str = "discarded";

tokio::task_local! {
    static CURRENT: Span;
}

/// Ends when its last clone is dropped. By default one that records nothing.
#[derive(Clone, Default)]
pub(crate) struct Span {
    open: Option<Arc<tracing::Span>>,
    context: Context,
}

impl Context {
    /// Begins a step below this one.
    pub(crate) fn child(&self, name: &str) -> Span {
        self.below(name, "internal")
    }

    /// Begins a call of a method of another replica.
    pub(crate) fn calling(&self, name: &str, method: &str) -> Span {
        self.below(name, "client").of_rpc(method)
    }

    /// Begins the answer to such a call.
    pub(crate) fn answering(&self, name: &str, method: &str) -> Span {
        self.below(name, "server").of_rpc(method)
    }

    fn below(&self, name: &str, kind: &str) -> Span {
        if self.is_sampled() { Span::begin(self, name, kind) } else { self.clone().into() }
    }
}

/// Records nothing itself, but has the ids for log lines and calls.
impl From<Context> for Span {
    fn from(context: Context) -> Span {
        Span { open: None, context }
    }
}

impl Span {
    /// Begins a request that the sampler has chosen.
    pub(crate) fn request(parent: &Context, name: &str) -> Span {
        Span::begin(parent, name, "server")
    }

    /// Begins a step of what this task works on.
    pub(crate) fn step(name: &str) -> Span {
        CURRENT.try_with(|current| current.context.child(name)).unwrap_or_default()
    }

    /// Begins what is too rare to be left to chance: as a step, or else as a trace of its own.
    pub(crate) fn rare(name: &str) -> Span {
        let step = Span::step(name);
        let wanted = TRACES.get().is_some_and(|traces| traces.sampling.ratio > 0.0);
        if wanted && !step.is_recorded() {
            return Span::begin(&Context::default(), name, "internal");
        }
        step
    }

    /// What this task works on.
    pub(crate) fn current() -> Span {
        CURRENT.try_with(Span::clone).unwrap_or_default()
    }

    #[cold]
    fn begin(parent: &Context, name: &str, kind: &str) -> Span {
        // Of the level that no --log.level turns off.
        let span = tracing::error_span!(parent: None, "span", otel.name = name, otel.kind = kind);
        if let Some(parent) = parent.0.as_deref() {
            let parent = opentelemetry::Context::new().with_remote_span_context(parent.clone());
            if span.set_parent(parent).is_err() {
                return Span::default();
            }
        }
        Span { context: Context::of(&span.context()), open: Some(Arc::new(span)) }
    }

    fn of_rpc(self, method: &str) -> Span {
        self.text("rpc.system.name", "grpc");
        self.text("rpc.method", format_args!("quorumgate.v1.Cluster/{method}"));
        self
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    pub(crate) fn is_recorded(&self) -> bool {
        self.open.is_some()
    }

    /// Makes it the current one for `work`, and keeps it open that long.
    pub(crate) fn around<F: Future>(&self, work: F) -> TaskLocalFuture<Span, F> {
        CURRENT.scope(self.clone(), work)
    }

    /// The same for work that does not wait.
    pub(crate) fn during<T>(&self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self.clone(), work)
    }

    /// Adds an attribute, cut to a bound.
    pub(crate) fn text(&self, key: &'static str, value: impl Display) -> &Span {
        if let Some(span) = &self.open {
            span.set_attribute(key, bounded(&value));
        }
        self
    }

    /// Adds an attribute.
    pub(crate) fn number(&self, key: &'static str, value: impl TryInto<i64>) -> &Span {
        if let Some(span) = &self.open {
            span.set_attribute(key, value.try_into().unwrap_or(i64::MAX));
        }
        self
    }

    /// Says which place in the log it is about.
    pub(crate) fn at(&self, index: u64, term: u64) -> &Span {
        self.number(key::INDEX, index).number(key::TERM, term)
    }

    /// Points to a span that need not be of this trace.
    pub(crate) fn link(&self, to: &Context) {
        if let (Some(span), Some(to)) = (&self.open, to.sampled()) {
            // Without its state, of which a batch would have hundreds.
            let (trace, id, flags) = (to.trace_id(), to.span_id(), to.trace_flags());
            span.add_link(SpanContext::new(trace, id, flags, to.is_remote(), TraceState::NONE));
        }
    }

    /// Marks it as failed.
    pub(crate) fn fail(&self, why: impl Display) {
        if let Some(span) = &self.open {
            span.set_status(Status::error(bounded(&why)));
        }
    }

    /// Ends it, as failed if the result is an error.
    pub(crate) fn end<T, E: Display>(self, result: Result<T, E>) -> Result<T, E> {
        result.inspect_err(|err| self.fail(err))
    }

    /// Takes back one that has no children and has turned out to say nothing.
    pub(crate) fn discard(self) {
        self.number(DISCARDED, 1);
    }

    /// Has it fail for this reason should it be dropped before it is [`Awaited::done`].
    pub(crate) fn or_fail(self, why: &'static str) -> Awaited {
        Awaited { span: self, why }
    }
}

/// The span of something that may be given up at any await.
pub(crate) struct Awaited {
    span: Span,
    why: &'static str,
}

impl Awaited {
    /// It was not given up.
    pub(crate) fn done(mut self) -> Span {
        std::mem::take(&mut self.span)
    }
}

impl Deref for Awaited {
    type Target = Span;

    fn deref(&self) -> &Span {
        &self.span
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        self.span.fail(self.why);
    }
}

/// The beginning of a text; the rest is never written.
pub(super) fn bounded(text: &dyn Display) -> String {
    struct Room(String);
    impl fmt::Write for Room {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            let room = SPAN_TEXT_BYTES_MAX - self.0.len();
            let (fits, rest) = part.split_at(part.floor_char_boundary(room));
            self.0.push_str(fits);
            if rest.is_empty() { Ok(()) } else { Err(fmt::Error) }
        }
    }
    let mut room = Room(String::new());
    if write!(room, "{text}").is_err() {
        room.0.push('…');
    }
    room.0
}
