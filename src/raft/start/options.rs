//! What a replica is started with.

use crate::raft::node::running;
use crate::raft::node::state::ClusterOptions;
use crate::raft::recovery::folder;

/// Where its data is, who its peers are, and how it runs.
pub(crate) struct Options {
    pub(crate) storage: folder::Options,
    /// Not set: a standalone gateway, unless the disk belongs to a cluster.
    pub(crate) cluster: Option<ClusterOptions>,
    pub(crate) run: running::Options,
}
