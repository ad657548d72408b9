//! The packed values of a stored family, with its series times and their index.

use std::ops::Deref;
use std::sync::Arc;

use super::footprint;
use super::{Delimited, SeriesTime};

/// Values up to this length need no allocation. That covers one counter or gauge.
const INLINE_BYTES: usize = 22;
/// The number of series for each entry of the index.
pub(crate) const INDEX_STRIDE: usize = 64;

/// Where a series starts in the labels and in the values of its family: two `u32`, little endian.
pub(super) type IndexEntry = [u8; 8];

/// The packed values of a family.
#[derive(Debug, Clone)]
pub(crate) enum Values {
    Inline(u8, [u8; INLINE_BYTES]),
    Shared(Arc<[u8]>),
    /// Values of this length, followed by the series times (see [`super::timed`]), and by an index entry
    /// for the end of every [`INDEX_STRIDE`] series. The index is neither hashed nor persisted.
    Timed(u32, Arc<[u8]>),
}

/// New values and times for some series of a timed family. Each value keeps its length.
#[derive(Debug)]
pub(crate) struct Patch {
    /// The series, in the order of `values`: their numbers, and the offsets of their values.
    pub(crate) places: Vec<(usize, usize)>,
    /// Length-delimited.
    pub(crate) values: Vec<u8>,
    pub(crate) time: SeriesTime,
}

impl Values {
    /// Copies the values of the series with these `labels`, and their times. It appends to `values`.
    /// `None` from 4 GiB on.
    pub(crate) fn timed(
        labels: &[u8],
        values: &mut Vec<u8>,
        times: &[SeriesTime],
    ) -> Option<Values> {
        let len = u32::try_from(values.len()).ok()?;
        let index = build_index([labels, values], times.len())?;
        values.extend_from_slice(times.as_flattened());
        values.extend_from_slice(&index);
        Some(Values::Timed(len, values.as_slice().into()))
    }

    /// The memory of its allocation.
    #[inline]
    pub(crate) fn memory(&self) -> u64 {
        match self {
            Values::Inline(..) => 0,
            Values::Shared(bytes) | Values::Timed(_, bytes) => footprint::shared(bytes.len()),
        }
    }

    /// The series times, if there are any.
    #[inline]
    pub(crate) fn times(&self) -> &[SeriesTime] {
        self.times_and_index().0
    }

    #[inline]
    pub(super) fn times_and_index(&self) -> (&[SeriesTime], &[IndexEntry]) {
        let Values::Timed(len, bytes) = self else { return Default::default() };
        let both = bytes.get(*len as usize..).unwrap_or_default().as_chunks().0;
        both.split_at(both.len() - both.len() / (INDEX_STRIDE + 1))
    }

    /// Applies a patch that was made for these values. It copies them only if a view shares them.
    pub(crate) fn patch(&mut self, patch: &Patch) {
        let Values::Timed(len, bytes) = self else { return };
        let bytes = Arc::make_mut(bytes);
        for ((number, offset), value) in patch.places.iter().zip(Delimited { rest: &patch.values })
        {
            let time_offset = *len as usize + number * size_of::<SeriesTime>();
            for (at, new) in [(*offset, value), (time_offset, &patch.time)] {
                let old = bytes.get_mut(at..at + new.len());
                old.expect("the patch was made for these values").copy_from_slice(new);
            }
        }
    }
}

fn build_index(parts: [&[u8]; 2], series: usize) -> Option<Vec<u8>> {
    let mut index = Vec::new();
    let [mut labels, mut values] = parts.map(|rest| Delimited { rest });
    for _ in 0..series / INDEX_STRIDE {
        labels.by_ref().zip(&mut values).nth(INDEX_STRIDE - 1)?;
        for (all, rest) in std::iter::zip(parts, [labels.rest, values.rest]) {
            index.extend(u32::try_from(all.len() - rest.len()).ok()?.to_le_bytes());
        }
    }
    Some(index)
}

/// The offsets in the labels and in the values.
pub(super) fn decode_index_entry(entry: IndexEntry) -> [usize; 2] {
    [entry.first_chunk(), entry.last_chunk()]
        .map(|offset| offset.copied().map_or(0, u32::from_le_bytes) as usize)
}

impl From<&[u8]> for Values {
    #[inline]
    fn from(values: &[u8]) -> Values {
        let mut inline = [0; INLINE_BYTES];
        match (inline.get_mut(..values.len()), u8::try_from(values.len())) {
            (Some(start), Ok(len)) => {
                start.copy_from_slice(values);
                Values::Inline(len, inline)
            }
            _ => Values::Shared(values.into()),
        }
    }
}

impl Deref for Values {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Values::Inline(len, bytes) => bytes.get(..usize::from(*len)).unwrap_or_default(),
            Values::Shared(bytes) => bytes,
            Values::Timed(len, bytes) => bytes.get(..*len as usize).unwrap_or_default(),
        }
    }
}
