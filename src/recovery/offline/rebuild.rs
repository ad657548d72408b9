//! Builds the data directory of a new one-member cluster from a state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::sync_channel;

use super::error::Error;
use super::summary::{NewReplica, StateSummary};
use crate::group::GroupStore;
use crate::raft::{
    Error as ReplicaError, LastApplied, LogId, Member, Membership, Snapshots, StoredMembership,
    Vote, convert, raft_error,
};
use crate::recovery::data_dir;
use crate::runtime::random::random;
use crate::storage::{
    DataDir, Identity, NodeMetadata, OnDurable, Options as LogOptions, RaftLog, SnapshotFile,
    Snapshots as SnapshotDir,
};

/// The state that a new replica starts with.
pub(super) struct InitialState {
    /// Hashed with the new cluster's id as the key.
    pub(super) store: GroupStore,
    /// The last log entry applied to `store`.
    pub(super) applied: LogId,
    /// The highest term in which any node is known to have voted.
    pub(super) term: u64,
    /// Where the state comes from. Its lineage is not settled after an import from the Pushgateway.
    pub(super) metadata: NodeMetadata,
}

/// An identity with a new cluster id and a new node id.
pub(super) fn new_identity(name: &str) -> Identity {
    Identity { cluster: random(), ..data_dir::new_identity(name) }
}

/// Fills the data directory so that its replica is the only voter of a new cluster.
pub(super) fn rebuild(
    data_dir: &DataDir,
    sets_aside: bool,
    identity: Identity,
    start: InitialState,
) -> Result<NewReplica, Error> {
    let new = data_dir.create_staging()?;
    let summary = write(&new, &identity, start)?;
    let set_aside = sets_aside.then(|| data_dir.set_aside()).transpose()?;
    data_dir.commit_staging(new).map_err(|mut err| {
        if let Some(old) = &set_aside {
            err.detail = format!("{} (the old data is in {})", err.detail, old.display());
        }
        err
    })?;
    let Identity { cluster, node, name } = identity;
    Ok(NewReplica { cluster, node, name, summary, set_aside })
}

/// Durably writes a complete data directory, with the identity file last.
pub(super) fn write(
    new: &DataDir,
    identity: &Identity,
    start: InitialState,
) -> Result<StateSummary, Error> {
    let InitialState { store, applied, term, mut metadata } = start;
    new.prepare()?;
    create_log(new, identity, applied, term.max(applied.leader_id.term))?;

    let me = Member { name: identity.name.clone(), ..Member::default() };
    let voters = vec![BTreeSet::from([identity.node])];
    let membership =
        Membership::new(voters, BTreeMap::from([(identity.node, me)])).map_err(raft_error)?;
    let membership = StoredMembership::new(Some(applied), membership);
    let last_applied = LastApplied { log_id: Some(applied), membership };
    let snapshots = Snapshots::new(SnapshotDir::open(&new.snapshots())?, identity.cluster, None);
    let view = store.view();
    let written = snapshots.write(&view, &last_applied);
    let written = written.map_err(|source| ReplicaError::Write { what: "a snapshot", source })?;
    metadata.lineage.unserved = metadata.lineage.settled;
    metadata.lineage.groups = view.group_count();
    metadata.lineage.name.clone_from(&identity.name);
    new.write_metadata(identity, &metadata)?;
    // Verify before the old data is moved: this snapshot is the new replica's only data.
    SnapshotFile::verify(&written.path)?;
    new.write_identity(identity)?;
    Ok(StateSummary::new(&view, &last_applied, Some(identity.cluster)))
}

/// Creates a log that starts after `applied`, with a vote in the unused term `term + 1`.
fn create_log(new: &DataDir, identity: &Identity, applied: LogId, term: u64) -> Result<(), Error> {
    let (log, _empty) = RaftLog::open(&new.raft_log(), &new.high_water(), LogOptions::default())?;
    let (sender, results) = sync_channel(2);
    let done = || -> OnDurable {
        let sender = sender.clone();
        Box::new(move |result| drop(sender.send(result)))
    };
    log.purge(applied.index, convert::encode_log_id(&applied), done());
    let vote = Vote::new(term + 1, identity.node);
    log.save_vote(convert::encode_vote(&vote), done());
    for _ in 0..2 {
        let result = results.recv().unwrap_or_else(|err| Err(std::io::Error::other(err)));
        result.map_err(|source| ReplicaError::Write { what: "a new log", source })?;
    }
    Ok(())
}
