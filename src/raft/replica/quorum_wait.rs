//! Delays the shutdown of a voter while the quorum needs it.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Replica;
use crate::raft::health::members::MemberStatus;

/// How often the need is evaluated. The peers' reports change once per probe.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How long a voter must fail before it counts as down. A pause or a restart must not end the wait.
const DOWN_AFTER: Duration = Duration::from_secs(10);

/// What a stopping voter knows about another voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Peer {
    /// It has not responded or replicated for [`DOWN_AFTER`].
    Down,
    /// It is not ready, has just failed, or has not responded since this replica began to stop.
    Unconfirmed,
    Ready,
    /// It began to stop before this replica, and so may exit first.
    StopsEarlier,
    /// It began to stop after this replica, and so does not count on it.
    StopsLater,
}

/// Whether a stopping voter should keep running. `target` is the target voter count.
fn is_needed(peers: &[Peer], target: u64) -> bool {
    let count = |kinds: &[Peer]| peers.iter().filter(|peer| kinds.contains(peer)).count();
    let voters = peers.len() + 1;
    let quorum = voters / 2 + 1;
    // With fewer than three voters, no wait ends in a quorum that can spare one.
    let can_be_spared = voters >= 3 || target >= 3;
    let has_quorum = voters - count(&[Peer::Down]) >= quorum;
    let is_cluster_stopping = count(&[Peer::Ready, Peer::Unconfirmed]) == 0;
    let is_spare = count(&[Peer::Ready, Peer::StopsLater]) >= quorum;
    can_be_spared && has_quorum && !is_cluster_stopping && !is_spare
}

impl Replica {
    /// Waits until the quorum no longer needs this replica. Call it after [`Replica::drain`].
    pub(crate) async fn until_not_needed(&self) {
        let since = Instant::now();
        self.peer_table().request_probe();
        while self.is_needed(since) {
            sleep(CHECK_INTERVAL).await;
        }
    }

    fn is_needed(&self, since: Instant) -> bool {
        let Ok(running) = self.running() else { return false };
        let status = self.status();
        let me = running.identity.node;
        let voters = status.members.iter().filter(|member| member.voter);
        if self.is_leaving() || voters.clone().all(|voter| voter.id != me) {
            return false;
        }
        let my_turn = (self.stopping_since().map_or(i64::MAX, |at| at.0), me);
        let classify = |voter: &MemberStatus| {
            let report = self.peer_table().report(voter.id).unwrap_or_default();
            let is_current = self.peer_table().has_responded_since(voter.id, since);
            let failing_since = self.peer_table().failing_since(voter.id);
            match report.stopping_since_nanos {
                _ if failing_since.is_some_and(|at| at.elapsed() >= DOWN_AFTER) => Peer::Down,
                _ if !voter.follows() => Peer::Unconfirmed,
                Some(at) if (at, voter.id) < my_turn => Peer::StopsEarlier,
                Some(_) => Peer::StopsLater,
                None if report.ready && is_current => Peer::Ready,
                None => Peer::Unconfirmed,
            }
        };
        let peers: Vec<Peer> = voters.filter(|voter| voter.id != me).map(classify).collect();
        is_needed(&peers, status.voters_wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::Peer::{Down, Ready, StopsEarlier, StopsLater, Unconfirmed};
    use super::*;

    #[test]
    fn a_voter_waits_only_while_that_keeps_a_quorum() {
        let cases: [(&[Peer], u64, bool); 13] = [
            (&[Ready, Ready], 3, false),
            (&[Ready, Down], 3, true),
            (&[Ready, Unconfirmed], 3, true),
            // Of two that stop, the first one exits.
            (&[Ready, StopsLater], 3, false),
            (&[Ready, StopsEarlier], 3, true),
            // The whole cluster stops.
            (&[StopsEarlier, StopsLater], 3, false),
            (&[StopsEarlier, Down], 3, false),
            (&[], 3, false),
            (&[Ready], 2, false),
            (&[Ready], 3, true),
            (&[Ready, Ready, Ready, Down], 5, false),
            (&[Ready, Ready, Down, Down], 5, true),
            (&[Ready, Down, Down, Down], 5, false),
        ];
        for (peers, target, needed) in cases {
            assert_eq!(is_needed(peers, target), needed, "{peers:?} of {target}");
        }
    }
}
