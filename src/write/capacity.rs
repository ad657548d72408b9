//! How much state the members have memory and disk space for.

use std::sync::Arc;

use crate::group::{BatchFormat, Footprint, StateLimits};
use crate::instrument::fault_injection::{Bug, bug};
use crate::limits::Limits;
use crate::memory::{self, Limit};
use crate::peers::PeerTable;
use crate::raft::{DiskSpace, Raft};

/// The memory of the deduplication window once it is full.
const WINDOW_BYTES: u64 = 13 << 20;
/// See [`StateLimits::margin_parts`].
const MARGIN_PARTS: u64 = 16;

/// The state in the memory of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Capacity {
    pub(crate) limit: Limit,
    /// See [`memory::measured_capacity`].
    pub(crate) measured: Option<u64>,
    pub(crate) state: Footprint,
    /// The size of the cluster. The leader copies an entry for each member.
    pub(crate) members: u64,
}

impl Capacity {
    /// What is kept for the deduplication window, which grows with any request. Half is part of the reserve.
    fn window(&self) -> u64 {
        WINDOW_BYTES.min(self.limit.0 / 8)
    }

    /// What is kept free for repeating the largest push. It was measured with three members. A single one
    /// sends and receives no copies.
    fn largest_write(&self) -> u64 {
        self.state.largest_write / 12 * if self.members > 1 { 9 + self.members } else { 8 }
    }

    /// The memory of the groups, and whatever else exceeds what is kept for it.
    pub(crate) fn used(&self) -> u64 {
        let Footprint { groups, window, deletion, .. } = self.state;
        groups
            + window.saturating_sub(self.window())
            + (self.largest_write() + self.state.further_copy() + deletion)
                .saturating_sub(self.limit.work())
    }

    /// How much of [`Capacity::used`] is due to the largest push.
    pub(crate) fn reserved_percent(&self) -> u64 {
        self.largest_write().saturating_sub(self.limit.work()) * 100 / self.used().max(1)
    }

    /// How large [`Capacity::used`] may get if the estimate is right.
    pub(super) fn estimated(&self) -> u64 {
        self.limit.for_state() - self.window() / 2
    }

    /// How large it may get by the last measurement, which a busy moment lowers too.
    pub(super) fn usable(&self) -> u64 {
        let measured =
            self.measured.map(|it| it.saturating_sub(self.state.window.min(self.window())));
        measured.unwrap_or(u64::MAX).min(self.estimated())
    }

    /// The capacity that is reported. A measurement does not lower it below the use.
    pub(crate) fn total(&self) -> u64 {
        self.usable().max(self.used()).min(self.estimated()).max(1)
    }

    pub(crate) fn free(&self) -> u64 {
        self.total().saturating_sub(self.used())
    }

    /// The memory for the log entries in flight.
    pub(crate) fn for_entries(&self) -> u64 {
        self.limit.work() / 2 + self.free() / 8
    }

    pub(crate) fn percent(&self) -> u64 {
        self.used() * 100 / self.total()
    }

    /// Whether the operator should act before growth is rejected.
    pub(crate) fn is_low(&self) -> bool {
        self.percent() >= 80
    }

    /// Whether a second copy of the state fits, which rehashing needs.
    pub(crate) fn can_rehash(&self) -> bool {
        self.free() >= self.state.groups + self.state.window
    }

    /// `None` without a limit.
    pub(crate) fn if_limited(self) -> Option<Capacity> {
        Some(self).filter(|it| it.limit != Limit::NONE)
    }
}

/// Computes the capacities of the members from their reports.
#[derive(Clone)]
pub(crate) struct Capacities {
    pub(crate) raft: Arc<Raft>,
    pub(crate) table: Arc<PeerTable>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) flags: Limits,
}

impl Capacities {
    /// The limits for a log entry of this format.
    pub(crate) fn limits(&self, format: BatchFormat) -> StateLimits {
        let (groups, series) = (self.flags.groups as u64, self.flags.series as u64);
        let is_shared = format >= BatchFormat::V7;
        let (volume, margin_parts) = if is_shared { (self.volume(), MARGIN_PARTS) } else { (0, 0) };
        StateLimits { groups, series, bytes: self.flags.state_bytes, volume, margin_parts }
    }

    /// The state bytes that the volumes of a quorum hold, so that other files on one disk stop no job.
    fn volume(&self) -> u64 {
        let (own, members) = (self.space.capacity(), self.raft.membership());
        let reported = |id| self.table.last(id, |it| it.volume_capacity).flatten().or(own);
        let mut volumes: Vec<_> = members.voter_ids().filter_map(reported).collect();
        volumes.sort_unstable();
        volumes.iter().nth_back(volumes.len() / 2).copied().unwrap_or(0)
    }

    /// The memory of the smallest voter, by its last report of any age. All would run out of it together.
    pub(crate) fn smallest(&self) -> Capacity {
        let members = self.raft.membership();
        let own = Capacity {
            limit: memory::limit(),
            measured: memory::measured_capacity(),
            state: self.raft.machine.footprint(),
            members: members.membership().nodes().count() as u64,
        };
        // Unlike `voter_ids`, this does not allocate.
        let voters = members.membership().get_joint_config().iter().flatten().copied();
        let voters = voters.filter(|id| *id == self.raft.me || !bug(Bug::LeaderMemoryOnly));
        voters
            .map(|id| if id == self.raft.me { own } else { self.reported(id, own) })
            .min_by_key(Capacity::usable)
            .unwrap_or(own)
    }

    /// The capacity of another member for the same state.
    fn reported(&self, node: u64, other: Capacity) -> Capacity {
        let (limit, measured) = self.table.memory_of(node);
        Capacity { limit: limit.map_or(Limit::NONE, Limit), measured, ..other }
    }

    /// Why a learner has too little memory to vote. One that is no smaller than the voters always may.
    pub(crate) fn too_small(&self, learner: u64) -> Option<String> {
        /// Any replica has memory for a state of this size.
        const SMALL_STATE_BYTES: u64 = 4 << 20;
        let voters = self.smallest();
        let is_known =
            learner == self.raft.me || self.table.last(learner, |it| it.batch_format_max).is_some();
        if !is_known && voters.used() > SMALL_STATE_BYTES {
            return Some("it has not reported its memory limit".to_owned());
        }
        let limit = if learner == self.raft.me {
            memory::limit()
        } else {
            self.reported(learner, voters).limit
        };
        let own = Capacity { limit, measured: None, ..voters };
        (own.limit < voters.limit && own.free() == 0)
            .then(|| format!("the stored groups need more memory than its limit of {}", own.limit))
    }
}
