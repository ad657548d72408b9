//! Tracing helpers for log entries and members.

use openraft::EntryPayload;

use super::{Command, Entry, Member};
use crate::telemetry::trace::{Context, Span, key};

/// The trace that an entry belongs to, if it is recorded.
pub(crate) fn context_of(entry: &Entry) -> Option<&Context> {
    match &entry.payload {
        EntryPayload::Normal(Command(_, context)) if context.is_sampled() => Some(context),
        _ => None,
    }
}

/// Attaches a trace context to an entry.
pub(crate) fn with_context(mut entry: Entry, context: Context) -> Entry {
    if let EntryPayload::Normal(command) = &mut entry.payload {
        command.1 = context;
    }
    entry
}

/// If the entry is traced, creates a span with `begin` and adds the entry's position and size to it.
pub(crate) fn span_of(entry: &Entry, begin: impl FnOnce(&Context) -> Span) -> Option<Span> {
    let EntryPayload::Normal(Command(bytes, _)) = &entry.payload else { return None };
    let span = begin(context_of(entry)?);
    span.set_log_id(entry.log_id.index, entry.log_id.leader_id.term)
        .set_number(key::BYTES, bytes.len());
    Some(span)
}

impl Member {
    /// Adds this member's name and address to the span of a call to it.
    pub(crate) fn describe(&self, call: &Span) {
        call.set_text(key::PEER, &self.name);
        if call.is_recorded()
            && let Some((host, port)) = self.address.rsplit_once(':')
            && let Ok(port) = port.parse::<u16>()
        {
            call.set_text("server.address", host.trim_matches(['[', ']']))
                .set_number("server.port", port);
        }
    }
}
