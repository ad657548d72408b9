//! A vector whose clones can share its elements.

use std::ops::Deref;
use std::sync::Arc;

/// Sharing costs an allocation, so it is optional.
#[derive(Debug, Clone)]
pub(crate) enum ShareableVec<T> {
    Owned(Vec<T>),
    Shared(Arc<Vec<T>>),
}

impl<T: Clone> ShareableVec<T> {
    /// Makes clones cheap, until they are changed.
    pub(crate) fn share(&mut self) {
        if let ShareableVec::Owned(list) = self {
            *self = ShareableVec::Shared(Arc::new(std::mem::take(list)));
        }
    }

    #[inline]
    pub(crate) fn to_mut(&mut self) -> &mut Vec<T> {
        match self {
            ShareableVec::Owned(list) => list,
            ShareableVec::Shared(list) => Arc::make_mut(list),
        }
    }
}

impl<T> Deref for ShareableVec<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        match self {
            ShareableVec::Owned(list) => list,
            ShareableVec::Shared(list) => list,
        }
    }
}
