//! Former names of public methods.

use crate::group::{Change, GroupStore, RemovedGroups, Schedule, Selector};
use crate::time::clock::UnixNanos;

impl Change {
    /// The former name of [`Self::is_bulk`].
    #[doc(hidden)]
    #[deprecated(note = "renamed to `is_bulk`")]
    pub fn sweeps(&self) -> bool {
        self.is_bulk()
    }
}

impl Schedule {
    /// The former name of [`Self::is_set_by_client`].
    #[doc(hidden)]
    #[deprecated(note = "renamed to `is_set_by_client`")]
    pub fn is_asked_for(&self) -> bool {
        self.is_set_by_client()
    }
}

impl Selector {
    /// The former name of [`Self::is_unconstrained`].
    #[doc(hidden)]
    #[deprecated(note = "renamed to `is_unconstrained`")]
    pub fn is_open(&self) -> bool {
        self.is_unconstrained()
    }
}

impl GroupStore {
    /// The former name of [`Self::take_removed`].
    #[doc(hidden)]
    #[deprecated(note = "renamed to `take_removed`")]
    pub fn take_swept(&mut self) -> RemovedGroups {
        self.take_removed()
    }

    /// The former name of [`Self::rejection_reason`].
    #[doc(hidden)]
    #[deprecated(note = "renamed to `rejection_reason`")]
    pub fn refusal(&self, at: UnixNanos, change: &Change) -> Option<String> {
        self.rejection_reason(at, change)
    }
}
