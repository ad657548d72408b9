//! Bytes that need no allocation if they are few.

use std::ops::Deref;
use std::sync::Arc;

use super::footprint;

/// That covers the baseline of a counter with its created time.
const INLINE_BYTES: usize = 22;

#[derive(Debug, Clone)]
pub(crate) enum SmallBytes {
    Inline(u8, [u8; INLINE_BYTES]),
    Shared(Arc<[u8]>),
}

impl SmallBytes {
    /// The memory of its allocation.
    pub(crate) fn memory(&self) -> u64 {
        match self {
            SmallBytes::Inline(..) => 0,
            SmallBytes::Shared(bytes) => footprint::shared(bytes.len()),
        }
    }
}

impl From<&[u8]> for SmallBytes {
    #[inline]
    fn from(bytes: &[u8]) -> SmallBytes {
        let mut inline = [0; INLINE_BYTES];
        match (inline.get_mut(..bytes.len()), u8::try_from(bytes.len())) {
            (Some(start), Ok(len)) => {
                start.copy_from_slice(bytes);
                SmallBytes::Inline(len, inline)
            }
            _ => SmallBytes::Shared(bytes.into()),
        }
    }
}

impl Deref for SmallBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            SmallBytes::Inline(len, bytes) => bytes.get(..usize::from(*len)).unwrap_or_default(),
            SmallBytes::Shared(bytes) => bytes,
        }
    }
}
