//! The storage folder of this process, and who the replica is whose data it holds.

use std::path::PathBuf;
use std::sync::Arc;

use crate::instrument::fault_injection::{self, Bug};
use crate::raft::error::Error;
use crate::raft::runtime::random::random;
use crate::raft::types::NodeId;
use crate::storage::{Folder, Identity, NO_CLUSTER};

/// Where the data is, and who this replica is if the folder is new.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub(crate) path: PathBuf,
    pub(crate) name: String,
    /// Free disk space that is left to the log.
    pub(crate) disk_free_min: u64,
    /// Who does the work of the log's thread, in the simulator, which has no state database.
    #[cfg(test)]
    pub(crate) by_hand: Option<crate::raft::tests::sim::HandsOn>,
}

/// Takes the storage folder for this process, and tells who it is.
pub(in crate::raft) fn lock(options: &Options) -> Result<(Arc<Folder>, Identity), Error> {
    let folder = Arc::new(Folder::lock(&options.path)?);
    let identity = identity(&folder, &options.name)?;
    folder.drop_new_content()?;
    Ok((folder, identity))
}

fn identity(folder: &Folder, name: &str) -> Result<Identity, Error> {
    if let Some(identity) = folder.identity()? {
        return Ok(identity);
    }
    let identity = new_identity(name);
    folder.initialise(&identity)?;
    tracing::info!(
        path = %folder.path().display(),
        node = %NodeId(identity.node),
        name,
        "a new storage folder: this is the first start"
    );
    Ok(identity)
}

/// Of a replica that has no cluster yet.
pub(in crate::raft) fn new_identity(name: &str) -> Identity {
    Identity { cluster: NO_CLUSTER, node: node_id(name).max(1), name: name.to_owned() }
}

/// One that no other disk has; with the mistake, the same for every disk of that name.
fn node_id(name: &str) -> u64 {
    if fault_injection::bug(Bug::WipedNodeVotes) {
        return name.bytes().fold(1, |node, byte| node.rotate_left(8) ^ u64::from(byte));
    }
    random()
}
