//! The families of a group.

use std::ops::Deref;
use std::sync::Arc;

use super::StoredFamily;

/// A list that the copies of a group can share. Sharing costs an allocation, so it is optional.
#[derive(Debug, Clone)]
pub(crate) enum FamilyList {
    Owned(Vec<StoredFamily>),
    Shared(Arc<Vec<StoredFamily>>),
}

impl FamilyList {
    /// Makes clones cheap, until they are changed.
    pub(crate) fn share(&mut self) {
        if let FamilyList::Owned(list) = self {
            *self = FamilyList::Shared(Arc::new(std::mem::take(list)));
        }
    }

    #[inline]
    pub(crate) fn to_mut(&mut self) -> &mut Vec<StoredFamily> {
        match self {
            FamilyList::Owned(list) => list,
            FamilyList::Shared(list) => Arc::make_mut(list),
        }
    }
}

impl Deref for FamilyList {
    type Target = [StoredFamily];

    #[inline]
    fn deref(&self) -> &[StoredFamily] {
        match self {
            FamilyList::Owned(list) => list,
            FamilyList::Shared(list) => list,
        }
    }
}
