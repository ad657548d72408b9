//! In which format the leader writes log entries.
//!
//! While a cluster is upgraded, its members know different formats. All of them must be able to read what
//! is written, and for some time afterwards whoever was upgraded must be able to go back. So the leader
//! writes the highest format that each member, learners included, knows, and a new one only when all
//! have known it for a while, or when nothing was written before it.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::group::{BatchFormat, HashKey};
use crate::period;
use crate::raft::leader::contact::commit_known_to;
use crate::raft::leader::view::Leader;
use crate::raft::peers::watch::Watch;
use crate::raft::runtime::random::random;
use crate::raft::runtime::seldom::Seldom;
use crate::raft::state::machine::Machine;
use crate::raft::state::store::Raft;

/// How long a change that needs the newest format waits for a member that has never answered.
const PATIENCE: Duration = Duration::from_secs(2);

/// Decides on the format of entries.
pub(in crate::raft) struct Formats {
    raft: Raft,
    me: u64,
    machine: Arc<Machine>,
    watch: Arc<Watch>,
    /// For how long all members must have known a format before it is written.
    downgrade_window: Duration,
    upgrade: Mutex<Upgrade>,
    said: Seldom,
}

#[derive(Default)]
struct Upgrade {
    /// Since when all members know the newest format.
    known_since: Option<Instant>,
    /// Whether the cluster began with this version, so that there is none to go back to.
    is_new: bool,
}

/// How far an upgrade is.
pub(in crate::raft) struct Seen {
    written: Option<BatchFormat>,
    is_current: bool,
    /// The newest that all members know.
    known: BatchFormat,
    /// A member that does not know the newest, and one that has not said.
    older: Option<String>,
    unheard: Option<String>,
    /// Whether such an answer may come any moment.
    is_asking: bool,
    window_left: Duration,
    /// Whether a new cluster has begun in an old format only because a member was late. An entry in the
    /// newest is due then, since the next leader could not tell that from an upgrade.
    pub(in crate::raft) is_overdue: bool,
}

/// The format of the next entry.
pub(in crate::raft) enum Choice {
    Newest,
    Older {
        format: BatchFormat,
        why: String,
    },
    /// It will be known in a moment.
    Open,
}

impl Choice {
    pub(in crate::raft) fn format(&self) -> Option<BatchFormat> {
        match self {
            Choice::Newest => Some(BatchFormat::NEWEST),
            Choice::Older { format, .. } => Some(*format),
            Choice::Open => None,
        }
    }
}

impl Formats {
    pub(in crate::raft) fn new(
        raft: &Raft,
        me: u64,
        machine: &Arc<Machine>,
        watch: &Arc<Watch>,
        downgrade_window: Duration,
    ) -> Formats {
        Formats {
            raft: raft.clone(),
            me,
            machine: Arc::clone(machine),
            watch: Arc::clone(watch),
            downgrade_window,
            upgrade: Mutex::default(),
            said: Seldom::default(),
        }
    }

    /// The key for the state's hashes that an entry of this format is to bring.
    pub(in crate::raft) fn hash_key(&self, format: BatchFormat) -> Option<HashKey> {
        (format >= BatchFormat::V2 && !self.machine.has_hash_key()).then(random)
    }

    /// What can be written by this leader, or sent to it. `is_eager`: some change needs the newest format.
    pub(in crate::raft) fn choose(&self, leader: &Leader, is_eager: bool) -> Choice {
        let Some(seen) = self.look() else { return Choice::Newest };
        let format = seen.written.unwrap_or(BatchFormat::V1).min(seen.known);
        let why = match (seen.older, seen.unheard, leader) {
            // An entry in an old format would cost a new cluster a whole window.
            (_, _, Leader::Here(_)) if !seen.is_current && (is_eager || seen.written.is_none()) => {
                return Choice::Open;
            }
            (Some(name), ..) => format!("the member {name} runs an older version"),
            (None, _, Leader::At(_) | Leader::Unknown) => return Choice::Newest,
            (None, Some(_), _) if is_eager && seen.is_asking => return Choice::Open,
            (None, Some(name), _) => format!("the member {name} has not told its version"),
            (None, None, _) if seen.window_left.is_zero() => return Choice::Newest,
            (None, None, _) => format!(
                "the way back to the version before is kept open for {} more; \
                 --storage.downgrade-window=0 ends that",
                period::show(Duration::from_secs(seen.window_left.as_secs() + 1))
            ),
        };
        if is_eager && self.said.is_due("upgrade") {
            tracing::warn!(err = why, "groups get no deadlines until the upgrade has ended");
        }
        Choice::Older { format, why }
    }

    /// Whether all is applied that the leaders before this one have written.
    pub(in crate::raft) fn is_current(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        commit_known_to(&metrics.vote, metrics.last_applied).is_some()
    }

    /// Notes how far the upgrade is; `None`: it has ended. Every replica looks all the time, so that
    /// neither a quiet day nor another leader makes the window longer.
    pub(in crate::raft) fn look(&self) -> Option<Seen> {
        if self.machine.newest_format() == Some(BatchFormat::NEWEST) {
            return None;
        }
        let (members, leads) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            (Arc::clone(&metrics.membership_config), metrics.current_leader == Some(self.me))
        };
        let (is_current, written) = (self.is_current(), self.machine.newest_format());
        let others = members.nodes().filter(|(id, _)| **id != self.me);
        let told: Vec<_> =
            others.map(|(id, one)| (*id, one, self.watch.batch_format_max(*id))).collect();
        let first = |is_it: fn(Option<u32>) -> bool| {
            told.iter().find(|(.., known)| is_it(*known)).map(|(_, one, _)| one.name.clone())
        };
        let older = first(|known| known.is_some_and(|it| it < BatchFormat::NEWEST.number()));
        let known = lowest(told.iter().map(|(.., known)| *known));

        let mut upgrade = self.upgrade.lock().unwrap_or_else(PoisonError::into_inner);
        upgrade.is_new |= leads && is_current && written.is_none();
        upgrade.is_new &= older.is_none();
        let since = upgrade.known_since.unwrap_or_else(Instant::now);
        upgrade.known_since = (known == BatchFormat::NEWEST).then_some(since);
        let window = if upgrade.is_new { Duration::ZERO } else { self.downgrade_window };
        (written < Some(BatchFormat::NEWEST)).then(|| Seen {
            written,
            is_current,
            known,
            older,
            unheard: first(|known| known.is_none()),
            is_asking: told.iter().any(|(id, .., known)| {
                let silent = self.watch.hindered_since(*id);
                known.is_none() && silent.is_none_or(|since| since.elapsed() < PATIENCE)
            }),
            window_left: window.saturating_sub(since.elapsed()),
            is_overdue: upgrade.is_new
                && leads
                && written.is_some()
                && known == BatchFormat::NEWEST,
        })
    }
}

/// The newest format that all know, of whom each has told the newest that it knows, or nothing yet.
fn lowest(members: impl Iterator<Item = Option<u32>>) -> BatchFormat {
    let newest = BatchFormat::NEWEST.number();
    let all = members.map(|known| known.unwrap_or(0).min(newest)).min().unwrap_or(newest);
    BatchFormat::of_number(all).unwrap_or(BatchFormat::V1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_member_that_knows_least_decides() {
        for (members, expected) in [
            (&[][..], BatchFormat::NEWEST),
            (&[Some(2), Some(2)], BatchFormat::V2),
            (&[Some(2), Some(7)], BatchFormat::V2),
            (&[Some(2), Some(1)], BatchFormat::V1),
            (&[Some(2), None], BatchFormat::V1),
            (&[Some(0)], BatchFormat::V1),
        ] {
            assert_eq!(lowest(members.iter().copied()), expected, "{members:?}");
        }
    }
}
