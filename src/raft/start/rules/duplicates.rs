//! Two processes on copies of one disk would be one voter with two votes.

use crate::raft::node::reason::Reason;
use crate::raft::node::state::Watchdog;
use crate::raft::peers::info::{Contact, PeerInfo};
use crate::storage::FenceKind;

use super::clusters::{store_fence, stored_fence};
use super::{Action, Input};

/// A replica waits while another process on a copy of its disk takes precedence. The clone, which starts
/// at another address than its log has, stays fenced across restarts.
pub(super) fn duplicate(input: &Input<'_>) -> Option<Action> {
    stored_fence(input, FenceKind::Duplicate).or_else(|| {
        let known = input.round.witnesses().map(|peer| peer.known_index).max().unwrap_or(0);
        // A copy that lacks entries, or is fenced itself, will not start.
        let can_run =
            |other: &PeerInfo| other.is_running() || other.last_index >= known && !other.is_fenced;
        let mut others = input.round.duplicates.iter();
        let other = others.find(|other| can_run(other) && has_precedence(other, input.me))?;
        let is_call = other.contact == Contact::Called;
        Some(if let Some(before) = input.state.watchdog().filter(|it| !it.is_suspect && is_call) {
            // A call may have been queued since before the caller's log diverged.
            Action::Continue(Watchdog { is_suspect: true, ..before.clone() })
        } else if other.is_running() && input.state.has_moved() {
            let label = other.label.clone().max(input.me.label.clone());
            store_fence(FenceKind::Duplicate, &PeerInfo { label, ..other.clone() })
        } else {
            Action::Fence(Reason::Duplicate(other.party()))
        })
    })
}

/// A running process beats a starting one; otherwise the one that peers follow, or that has more.
fn has_precedence(other: &PeerInfo, me: &PeerInfo) -> bool {
    match (other.is_running(), me.is_running()) {
        // The oldest version cannot yield.
        (true, true) if other.process == 0 => true,
        // The log of an only voter that has committed a new address contains the other one.
        (true, true) => match other.history.newest().zip(me.history.newest()) {
            Some((theirs, mine))
                if theirs != mine && other.is_only_voter() && me.is_only_voter() =>
            {
                theirs > mine
            }
            _ => other.incarnation > me.incarnation,
        },
        (false, false) => {
            let has = |peer: &PeerInfo| (peer.last_incarnation, peer.last_index, peer.process);
            has(other) > has(me)
        }
        (other_runs, _) => other_runs,
    }
}
