//! Files with a state in them: looking into a snapshot, and making a replica out of one or out of what
//! an original Pushgateway has left.

use std::io::ErrorKind;
use std::path::Path;

use crate::group::{GroupStore, Restore};
use crate::persistence::Past;
use crate::raft::state::last_applied::LastApplied;
use crate::storage::{self, Folder, Identity, NO_CLUSTER, Scratch, SnapshotFile, hold_still};

use super::error::Error;
use super::facts::{Facts, Made};
use super::file_kind::FileKind;
use super::heritage;
use super::owner::Owner;
use super::rebuild::{Old, Start, new_identity, rebuild};

/// A snapshot file that was verified: its bytes, and the state that they add up to.
pub(crate) struct Inspected {
    pub(crate) facts: Facts,
    pub(crate) bytes: u64,
    file: SnapshotFile,
    last_applied: LastApplied,
}

/// Verifies a snapshot file from its first byte to its last, and puts its state together. Takes the
/// memory of that state, and blocks.
pub(crate) fn inspect(path: &Path) -> Result<Inspected, Error> {
    FileKind::Snapshot.check(path)?;
    let file = SnapshotFile::verify(path).map_err(Error::Snapshot)?;
    let state = |detail: String| Error::State { path: path.to_path_buf(), detail };
    let last_applied = LastApplied::decode(&file.meta).map_err(|err| state(err.to_string()))?;
    let cluster = LastApplied::cluster_of(&file.meta);
    let items = items_of(&file, cluster.unwrap_or_default())?;
    let store = match cluster {
        Some(_) => items.finish(),
        None => items.finish_under_new_key(),
    };
    let store = store.map_err(|err| state(err.to_string()))?;
    let facts = Facts::of(&store.view(), &last_applied, cluster);
    Ok(Inspected { facts, bytes: file.bytes, file, last_applied })
}

fn items_of(file: &SnapshotFile, hash_key: [u8; 16]) -> Result<Restore, Error> {
    let state = |detail: String| Error::State { path: file.path.clone(), detail };
    let mut items = Restore::new(hash_key);
    for item in file.items().map_err(Error::Snapshot)? {
        let item = item.map_err(Error::Snapshot)?;
        items.push_encoded(&item).map_err(|err| state(err.to_string()))?;
    }
    Ok(items)
}

/// What a replica can be made of, read and verified.
pub(super) enum Source {
    Snapshot(Box<Inspected>),
    Pushgateway(Past),
}

impl Source {
    pub(super) fn open(path: &Path) -> Result<Source, Error> {
        if FileKind::of(path) == Some(FileKind::Pushgateway) {
            return heritage::read(path).map(Source::Pushgateway);
        }
        Ok(Source::Snapshot(Box::new(inspect(path)?)))
    }

    pub(super) fn start(self, identity: &Identity) -> Result<Start, Error> {
        let Inspected { facts, file, last_applied, .. } = match self {
            Source::Snapshot(inspected) => *inspected,
            Source::Pushgateway(past) => {
                return Ok(heritage::start(past, identity));
            }
        };
        let state = |detail: String| Error::State { path: file.path.clone(), detail };
        let Some(applied) = last_applied.log_id else {
            return Err(state("it does not say which log position it stands for".to_owned()));
        };
        let store: Result<GroupStore, _> =
            items_of(&file, identity.cluster)?.finish_under_new_key();
        let store = store.map_err(|err| state(err.to_string()))?;
        // Its replicas may come back with the disks that they had.
        let sources = Some(facts.cluster.into_iter().collect());
        Ok(Start { store, applied, term: applied.leader_id.term, sources, replaces_sources: false })
    }
}

/// The cluster of a data directory, and those that it replaced; not those that it is only a copy of.
pub(super) fn clusters_of(folder: &Folder, identity: &Identity) -> Result<Vec<[u8; 16]>, Error> {
    let lineage = folder.notes(identity)?.lineage;
    let before = if lineage.replaces_sources { lineage.sources } else { Vec::new() };
    Ok([identity.cluster].into_iter().chain(before).filter(|id| *id != NO_CLUSTER).collect())
}

/// Whether a folder is a replica's already.
pub(crate) fn is_used(path: &Path) -> Result<bool, Error> {
    let _owner = Owner::of(path);
    Ok(path.is_dir() && !matches!(Folder::lock(path)?.identity(), Ok(None)))
}

/// How a file is restored.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RestoreOptions {
    /// Set existing data aside instead of rejecting the directory.
    pub(crate) force: bool,
    /// The new cluster replaces the one that the file or the directory comes from.
    pub(crate) replace_cluster: bool,
}

/// Restores a file into the data directory at `path`, as the only member of a new cluster.
pub(crate) fn restore(
    file: &Path,
    path: &Path,
    name: &str,
    RestoreOptions { force, replace_cluster }: RestoreOptions,
) -> Result<Made, Error> {
    let source = Source::open(file)?;
    let _owner = Owner::of(path);
    let folder = Folder::lock(path)?;
    let found = folder.identity();
    let before = match &found {
        Ok(Some(identity)) => clusters_of(&folder, identity)?,
        _ => Vec::new(),
    };
    let old = old_content(found, path, force)?;
    let identity = new_identity(name);
    let mut start = source.start(&identity)?;
    // The others of the cluster that this folder was of may come back as well.
    if !before.is_empty() {
        start.sources.get_or_insert_default().extend(before);
    }
    start.replaces_sources = replace_cluster;
    rebuild(&folder, old, identity, start)
}

/// Whether [`restore`] would move data in `path` aside, or the error with which it would refuse the
/// directory. Reads a copy, and changes nothing.
pub(crate) fn would_set_aside(path: &Path, force: bool) -> Result<bool, Error> {
    if !path.exists() {
        return Ok(false);
    }
    let _lock = hold_still(path)?;
    let copy = Scratch::of(path)?;
    let found = Folder::lock(copy.path())?.identity();
    Ok(old_content(found, path, force)? == Old::SetAside)
}

fn old_content(
    found: Result<Option<Identity>, storage::Error>,
    path: &Path,
    force: bool,
) -> Result<Old, Error> {
    let whose = match found {
        Ok(None) => return Ok(Old::None),
        _ if force => return Ok(Old::SetAside),
        Ok(Some(identity)) => format!(" (of the replica {})", identity.name),
        Err(_) => String::new(),
    };
    Err(Error::Occupied { path: path.to_path_buf(), whose })
}

/// Makes the folder at `path`, if it is a new one, that of a replica with what a Pushgateway has left
/// in its persistence file, if there is one. Tells what was made.
pub(crate) fn inherit(file: &Path, path: &Path, name: &str) -> Result<Option<Made>, Error> {
    match std::fs::metadata(file) {
        Err(err) if err.kind() == ErrorKind::NotFound => {
            if !path.exists() {
                tracing::info!(file = %file.display(), "no persistence file is there to be taken over");
            }
            return Ok(None);
        }
        // A Pushgateway that is stopped amid its first write leaves it so.
        Ok(found) if found.is_file() && found.len() == 0 => {
            if !is_used(path)? {
                tracing::warn!(
                    file = %file.display(),
                    "the persistence file is empty: nothing is taken over; if the Pushgateway had stored \
                     anything, stop, put a whole file there, and start with a new storage folder"
                );
            }
            return Ok(None);
        }
        _ => {}
    }
    let folder = Folder::lock(path)?;
    if folder.identity()?.is_some() {
        let written = std::fs::metadata(file).and_then(|file| file.modified());
        if let (Ok(written), Ok(begun)) = (written, folder.begun())
            && written > begun
        {
            tracing::warn!(
                file = %file.display(),
                path = %path.display(),
                "the Pushgateway has written its file after this storage folder was begun, and that is \
                 not taken over: to start from the file, move the folder away; else remove the file"
            );
        }
        return Ok(None);
    }
    let identity = new_identity(name);
    let start = heritage::start(heritage::read(file)?, &identity);
    rebuild(&folder, Old::None, identity, start).map(Some)
}
