//! Locks the data directory, and reads or creates the replica's identity.

use std::path::PathBuf;
use std::sync::Arc;

use crate::instrument::fault_injection::{self, Bug};
use crate::raft::{Error, NodeId};
use crate::runtime::random::random;
use crate::storage::{DataDir, Identity, NO_CLUSTER};

/// The location of the data directory, and the replica name to use if the directory is new.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub(crate) path: PathBuf,
    pub(crate) name: String,
    /// Free disk space that is reserved for the log.
    pub(crate) disk_free_min: u64,
    /// In the simulator, drives the log's writer in place of a thread, and disables the state database.
    #[cfg(test)]
    pub(crate) log_driver: Option<crate::simulator::LogDriver>,
}

/// Locks the data directory for this process, and returns it with the replica's identity.
pub(crate) fn lock(options: &Options) -> Result<(Arc<DataDir>, Identity), Error> {
    let data_dir = Arc::new(DataDir::lock(&options.path)?);
    let identity = read_or_create_identity(&data_dir, &options.name)?;
    data_dir.remove_staging()?;
    Ok((data_dir, identity))
}

fn read_or_create_identity(data_dir: &DataDir, name: &str) -> Result<Identity, Error> {
    if let Some(identity) = data_dir.identity()? {
        return Ok(identity);
    }
    let identity = new_identity(name);
    match data_dir.initialise(&identity) {
        // Start-up stores it once there is space.
        Err(err) if err.is_disk_full => return Ok(identity),
        result => result?,
    }
    tracing::info!(
        path = %data_dir.path().display(),
        node = %NodeId(identity.node),
        name,
        "first start: initialized a new data directory"
    );
    Ok(identity)
}

/// An identity with a new node id and no cluster yet.
pub(crate) fn new_identity(name: &str) -> Identity {
    Identity { cluster: NO_CLUSTER, node: node_id(name).max(1), name: name.to_owned() }
}

/// A random node id. Tests can inject `Bug::WipedNodeVotes`, which derives it from the name.
fn node_id(name: &str) -> u64 {
    if fault_injection::bug(Bug::WipedNodeVotes) {
        return name.bytes().fold(1, |node, byte| node.rotate_left(8) ^ u64::from(byte));
    }
    random()
}
