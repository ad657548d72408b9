//! Per-replica flag changes made by the `operator` nemesis.

/// How a replica's flags differ from the normal ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FlagOverrides {
    pub(crate) name: Option<String>,
    /// Whether it listens on a peer address that the others do not know.
    pub(crate) moved: bool,
    /// The replicas in its `--cluster.join`.
    pub(crate) join: Option<Vec<usize>>,
    pub(crate) bootstrap_expect: Option<usize>,
    /// Whether it has no `--cluster.*` flags.
    pub(crate) standalone: bool,
}
