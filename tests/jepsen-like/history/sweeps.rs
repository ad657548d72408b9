//! What clients did and saw whose groups go without being named: by deadlines, and by selectors.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// A group: the batch that a selector finds it by, and its place in that.
pub(crate) type Member = (u64, u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Deed {
    /// With a time to live in nanoseconds, the same for all pushes of a group.
    Push(Member, Option<u64>),
    /// Deletes a batch. None is asked for twice.
    Delete(u64),
    List,
    /// The same after the faults, when every deadline has had its time.
    LastList,
}

/// One request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sweep {
    pub(crate) deed: Deed,
    pub(crate) called: u64,
    pub(crate) returned: u64,
    /// `None`: it has not succeeded, and may take effect at any time.
    pub(crate) index: Option<u64>,
    /// What is there, or what went.
    pub(crate) listed: Option<BTreeSet<Member>>,
}
