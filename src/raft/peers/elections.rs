//! The span of an election, from the first vote that this replica asks for until somebody leads.
//!
//! It begins at the network, since openraft also stands by itself: in a new cluster, and when the lead is
//! handed over.

use std::sync::Arc;
use std::time::Duration;

use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use crate::raft::types::{Metrics, TypeConfig};
use crate::telemetry::trace::{Context, Span, key};

/// Then the span ends and the next begins: nobody sees one that has not ended.
const LONGEST: Duration = Duration::from_secs(5);

type Watched = WatchReceiverOf<TypeConfig, Metrics>;

/// The newest election, and the last term that belongs to it. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Elections(Arc<Mutex<(Context, Option<u64>)>>);

impl Elections {
    /// The election that asks for votes in this term.
    pub(super) fn of(&self, term: u64, metrics: &Watched) -> Context {
        let mut newest = self.0.lock();
        if newest.1 < Some(term) {
            let span = Span::rare("election");
            if span.is_recorded() {
                *newest = (span.context().clone(), Some(u64::MAX));
                tokio::spawn(self.clone().follow(span, term, metrics.clone()));
            }
        }
        newest.0.clone()
    }

    async fn follow(self, span: Span, term: u64, metrics: Watched) {
        let led = tokio::time::timeout(LONGEST, until_led(term, metrics)).await.ok().flatten();
        self.0.lock().1 = led.as_ref().map(|led| led.current_term);
        let Some(led) = led else {
            span.number(key::TERM, term).text(key::OUTCOME, "undecided");
            return span.fail("nobody was elected");
        };
        let outcome = if led.current_leader == Some(led.id) { "won" } else { "lost" };
        span.number(key::TERM, led.current_term).text(key::OUTCOME, outcome);
        let members = led.membership_config.membership();
        if let Some(leader) = led.current_leader.and_then(|id| members.get_node(&id)) {
            span.text("quorumgate.leader", &leader.name);
        }
    }
}

/// `None`: Raft has ended.
async fn until_led(term: u64, mut metrics: Watched) -> Option<Metrics> {
    loop {
        let now = metrics.borrow_watched().clone();
        if now.current_term >= term && now.current_leader.is_some() {
            return Some(now);
        }
        metrics.changed().await.ok()?;
    }
}
