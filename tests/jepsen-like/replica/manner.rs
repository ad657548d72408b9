//! Per-replica flag changes made by the `operator` nemesis.

/// How a replica's flags differ from the normal ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Manner {
    pub(crate) name: Option<String>,
    /// Whether it listens on a peer address that the others do not know.
    pub(crate) moved: bool,
    /// The replicas in its `--cluster.join`.
    pub(crate) knows: Option<Vec<usize>>,
    pub(crate) expects: Option<usize>,
    /// Whether it has no `--cluster.*` flags.
    pub(crate) alone: bool,
}
