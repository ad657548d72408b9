//! What is left of a cluster on one disk, and making a cluster of its own out of it.

use std::path::Path;

use crate::group::{Restore, View};
use crate::raft::error::Error as ReplicaError;
use crate::raft::export::Exported;
use crate::raft::log::store::known_committed;
use crate::raft::recovery::content::{Content, Picture, made_good};
use crate::raft::state::last_applied::LastApplied;
use crate::raft::state::machine::Machine;
use crate::raft::types::{LogId, convert};
use crate::storage::{Folder, Identity, NO_CLUSTER, Options as LogOptions, RaftLog};
use crate::telemetry::Metrics;

use super::error::Error;
use super::facts::{Facts, Made};
use super::owner::Owner;
use super::rebuild::{Old, Start, new_identity, rebuild};
use super::snapshot::clusters_of;

/// Bytes of the log that are read at once.
const READ_BYTES_MAX: usize = 4 << 20;

/// A replica's disk, verified, with all of its log applied.
pub(crate) struct Remains {
    folder: Folder,
    pub(crate) identity: Identity,
    pub(crate) facts: Facts,
    /// The highest index that is known to have been committed; what is above may have been or not.
    pub(crate) committed: u64,
    /// The highest term that this replica has seen.
    pub(crate) term: u64,
    machine: Machine,
    applied: LogId,
}

impl Remains {
    /// Reads and verifies everything, and applies the rest of the log, committed or not. Changes
    /// nothing that a start would not. Blocks.
    pub(crate) fn read(path: &Path) -> Result<Remains, Error> {
        let nothing = |why| Error::Nothing { path: path.to_path_buf(), why };
        check_is_folder(path)?;
        let _owner = Owner::of(path);
        let folder = Folder::lock(path)?;
        let identity = folder.identity()?.ok_or_else(|| nothing("holds no data of a replica"))?;
        if identity.cluster == NO_CLUSTER {
            return Err(nothing("is of a replica that never had a cluster: just start it"));
        }
        let content = Content::read(&folder, &identity, LogOptions::default())?;
        let held = made_good(&content.found, &content.picture, path)?;
        let lost_tail = content.found.lost_tail.is_some();
        let Content { log, picture: Picture { store, last_applied }, .. } = content;
        let machine = Machine::new(store, last_applied, Metrics::new());
        let term = vote_term(&log)?;
        // Of a damaged entry nothing is known.
        let hint = known_committed(&log).ok().flatten().map_or(0, |id| id.index);
        let certain = machine.last_applied().index().unwrap_or(0).max(hint);
        // What follows a lost tail is older than what was lost.
        if held.is_none() || !lost_tail {
            apply_rest(&machine, &log)?;
        }
        let last_applied = machine.last_applied();
        let applied =
            last_applied.log_id.ok_or_else(|| nothing("has an empty log: just start it"))?;
        let facts = Facts::of(&machine.view(), &last_applied, Some(identity.cluster));
        let committed = certain.min(applied.index);
        Ok(Remains { folder, identity, facts, committed, term, machine, applied })
    }

    /// All that was pushed.
    pub(super) fn view(&self) -> View {
        self.machine.view()
    }

    /// The state as a snapshot file of the old cluster. Needs a Tokio runtime.
    pub(crate) fn export(&self) -> Exported {
        Exported::of(&self.machine, self.identity.cluster)
    }

    /// Makes it the only voter of a new cluster, under a new node id and with all that its log says.
    pub(crate) fn force_new_cluster(self) -> Result<Made, Error> {
        let Remains { folder, identity, term, machine, applied, .. } = self;
        let _owner = Owner::of(folder.path());
        let sources = Some(clusters_of(&folder, &identity)?);
        let identity = new_identity(&identity.name);
        let mut items = Restore::new(identity.cluster);
        let inconsistent = |err: crate::group::RestoreError| {
            ReplicaError::Untrusted(format!("the state does not add up: {err}"))
        };
        for item in machine.view().items() {
            items.push(&item.key, &item.value).map_err(inconsistent)?;
        }
        drop(machine);
        let store = items.finish_under_new_key().map_err(inconsistent)?;
        let start = Start { store, applied, term, sources, replaces_sources: true };
        rebuild(&folder, Old::SetAside, identity, start)
    }
}

pub(super) fn check_is_folder(path: &Path) -> Result<(), Error> {
    let why = "is no storage folder: there is no such folder";
    if path.is_dir() { Ok(()) } else { Err(Error::Nothing { path: path.to_path_buf(), why }) }
}

fn unreadable(source: std::io::Error) -> Error {
    ReplicaError::Decode { what: "the log", source }.into()
}

fn vote_term(log: &RaftLog) -> Result<u64, Error> {
    let vote = log.vote().map(|bytes| convert::decode_vote(&bytes)).transpose();
    Ok(vote.map_err(unreadable)?.map_or(0, |vote| vote.leader_id.term))
}

fn apply_rest(machine: &Machine, log: &RaftLog) -> Result<(), Error> {
    let Some(last) = log.last_index() else { return Ok(()) };
    let next_of = |last_applied: LastApplied| last_applied.index().map_or(0, |index| index + 1);
    let mut next = next_of(machine.last_applied());
    while next <= last {
        let records = log.read(next..last + 1, READ_BYTES_MAX)?;
        let Some(newest) = records.last() else {
            let missing = std::io::Error::other(format!("entry {next} is not there"));
            return Err(unreadable(missing));
        };
        next = newest.index + 1;
        for record in records {
            let entry = convert::decode_entry(record.bytes).map_err(unreadable)?;
            machine.apply(&entry).map_err(unreadable)?;
        }
    }
    Ok(())
}
