//! The trace span of an election, from this replica's first vote request until a leader is known.
//!
//! The span starts in the network layer because openraft also starts elections by itself: in a new
//! cluster, and on leadership transfer.

use std::sync::Arc;
use std::time::Duration;

use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use crate::raft::types::{Metrics, TypeConfig};
use crate::runtime::spawn;
use crate::telemetry::trace::{Context, Span, key};

/// An undecided election's span ends after this time, because only ended spans are exported.
const SPAN_DURATION_MAX: Duration = Duration::from_secs(5);

type MetricsReceiver = WatchReceiverOf<TypeConfig, Metrics>;

/// The trace context of the latest election, and the last term that it covers. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct ElectionTracer(Arc<Mutex<(Context, Option<u64>)>>);

impl ElectionTracer {
    /// Returns the trace context for vote requests in `term`. Starts a span for a new election.
    pub(super) fn context_for_term(&self, term: u64, metrics: &MetricsReceiver) -> Context {
        let mut newest = self.0.lock();
        if newest.1 < Some(term) {
            let span = Span::always_sampled("election");
            if span.is_recorded() {
                *newest = (span.context().clone(), Some(u64::MAX));
                spawn(self.clone().finish_span(span, term, metrics.clone()));
            }
        }
        newest.0.clone()
    }

    /// Ends the span with the election's outcome.
    async fn finish_span(self, span: Span, term: u64, mut metrics: MetricsReceiver) {
        let leader =
            metrics.wait_until(|it| it.current_term >= term && it.current_leader.is_some());
        let elected =
            tokio::time::timeout(SPAN_DURATION_MAX, leader).await.ok().and_then(Result::ok);
        self.0.lock().1 = elected.as_ref().map(|elected| elected.current_term);
        let Some(elected) = elected else {
            span.set_number(key::TERM, term).set_text(key::OUTCOME, "undecided");
            return span.fail("no leader was elected");
        };
        let outcome = if elected.current_leader == Some(elected.id) { "won" } else { "lost" };
        span.set_number(key::TERM, elected.current_term).set_text(key::OUTCOME, outcome);
        let members = elected.membership_config.membership();
        if let Some(leader) = elected.current_leader.and_then(|id| members.get_node(&id)) {
            span.set_text("quorumgate.leader", &leader.name);
        }
    }
}
