//! The options for starting a replica.

use crate::fencing::ClusterOptions;
use crate::recovery::data_dir;
use crate::replica::running;

/// The storage, cluster and runtime options of a replica.
pub(crate) struct Options {
    pub(crate) storage: data_dir::Options,
    /// `None` runs a standalone replica, which fails if the disk belongs to a larger cluster.
    pub(crate) cluster: Option<ClusterOptions>,
    pub(crate) run: running::Options,
}
