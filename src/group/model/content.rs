//! The part of a stored family that every push changes: its values, with their times and hash.

use std::sync::Arc;

use super::{
    Delimited, Digest, FamilyRef, FamilySum, GroupHasher, GroupingKey, SeriesTime, Shape, ShapeRef,
    footprint,
};
use crate::time::clock::UnixNanos;

/// Values up to this length need no allocation. That covers one counter or gauge.
const INLINE_BYTES: usize = 12;
/// The number of series for each entry of the index.
pub(crate) const INDEX_STRIDE: usize = 64;

/// Where a series starts in the labels and in the values of its family: two `u32`, little endian.
pub(super) type IndexEntry = [u8; 8];

/// The start of an allocation: the digest in two halves, the length of the metrics, and the push time.
type Header = [[u8; 8]; 4];
const HEADER_BYTES: usize = size_of::<Header>();

/// The packed values of a family, when it was pushed, and its [`FamilySum`].
#[derive(Debug, Clone)]
pub(crate) enum Content {
    /// It has no digest, which would take more memory than the rest.
    Inline { len: u8, values: [u8; INLINE_BYTES], metrics_len: u16, pushed_at: UnixNanos },
    /// A [`Header`], and the values.
    Shared(Arc<[u8]>),
    /// A [`Header`], values of this length, the series times (see [`super::timed`]), and an index entry
    /// for the end of every [`INDEX_STRIDE`] series. The index is neither hashed nor persisted.
    Timed(u32, Arc<[u8]>),
}

/// A family with its push time, and any series times.
pub(crate) type FamilyWithTimes<'a> = (FamilyRef<'a>, UnixNanos, &'a [SeriesTime]);

/// New values and times for some series of a timed family. Each value keeps its length.
#[derive(Debug)]
pub(crate) struct Patch {
    /// The series, in the order of `values`: their numbers, and the offsets of their values.
    pub(crate) places: Vec<(usize, usize)>,
    /// Length-delimited.
    pub(crate) values: Vec<u8>,
    pub(crate) time: SeriesTime,
    /// The new push time of the family.
    pub(crate) pushed_at: UnixNanos,
}

impl Content {
    /// Copies values that have no series times.
    #[inline]
    pub(crate) fn new(values: &[u8], pushed_at: UnixNanos, sum: FamilySum) -> Content {
        let mut inline = [0; INLINE_BYTES];
        let lengths = u8::try_from(values.len()).ok().zip(u16::try_from(sum.metrics_len).ok());
        if let Some((start, (len, metrics_len))) = inline.get_mut(..values.len()).zip(lengths) {
            start.copy_from_slice(values);
            return Content::Inline { len, values: inline, metrics_len, pushed_at };
        }
        Content::Shared(allocate(header(sum, pushed_at), &[values]))
    }

    /// Copies the values of the series with these `labels`, and their times. `None` from 4 GiB on.
    pub(crate) fn timed(
        [labels, values]: [&[u8]; 2],
        times: &[SeriesTime],
        pushed_at: UnixNanos,
        sum: FamilySum,
    ) -> Option<Content> {
        let len = u32::try_from(values.len()).ok()?;
        let index = build_index([labels, values], times.len())?;
        let parts = [values, times.as_flattened(), &index];
        Some(Content::Timed(len, allocate(header(sum, pushed_at), &parts)))
    }

    /// Copies and hashes a family of the group `key`; `None` if its series times do not fit it.
    pub(crate) fn hashed(
        key: &GroupingKey,
        hasher: &GroupHasher,
        (family, pushed_at, times): FamilyWithTimes<'_>,
        scratch: &mut Vec<u8>,
    ) -> Option<(Content, FamilySum)> {
        let FamilyRef { shape, values } = family;
        if times.is_empty() {
            let sum = hasher.family(key, family, pushed_at, scratch);
            return Some((Content::new(values, pushed_at, sum), sum));
        }
        if shape.standalone || shape.series().count() != times.len() {
            return None;
        }
        let sum = hasher.timed(key, shape.name).family(family, times, pushed_at, scratch);
        Some((Content::timed([shape.labels, values], times, pushed_at, sum)?, sum))
    }

    /// The packed values.
    #[inline]
    pub(crate) fn values(&self) -> &[u8] {
        let values = match self {
            Content::Inline { len, values, .. } => values.get(..usize::from(*len)),
            Content::Shared(bytes) => bytes.get(HEADER_BYTES..),
            Content::Timed(len, bytes) => bytes.get(HEADER_BYTES..HEADER_BYTES + *len as usize),
        };
        values.unwrap_or_default()
    }

    #[inline]
    pub(crate) fn pushed_at(&self) -> UnixNanos {
        match self {
            Content::Inline { pushed_at, .. } => *pushed_at,
            Content::Shared(bytes) | Content::Timed(_, bytes) => read_header(bytes).1,
        }
    }

    /// The length of the encoded metrics, with all their labels.
    #[inline]
    pub(crate) fn metrics_len(&self) -> usize {
        match self {
            Content::Inline { metrics_len, .. } => (*metrics_len).into(),
            Content::Shared(bytes) | Content::Timed(_, bytes) => read_header(bytes).0.metrics_len,
        }
    }

    /// The sum of the family, unless its content is inline.
    #[inline]
    pub(crate) fn sum(&self) -> Option<FamilySum> {
        match self {
            Content::Inline { .. } => None,
            Content::Shared(bytes) | Content::Timed(_, bytes) => Some(read_header(bytes).0),
        }
    }

    /// Bytes that change with the values: the values themselves, or a part of the digest.
    #[inline]
    pub(crate) fn version(&self) -> [u8; INLINE_BYTES] {
        match self {
            Content::Inline { values, .. } => *values,
            Content::Shared(bytes) | Content::Timed(_, bytes) => {
                bytes.first_chunk().copied().unwrap_or_default()
            }
        }
    }

    /// The memory of its allocation.
    #[inline]
    pub(crate) fn memory(&self) -> u64 {
        match self {
            Content::Inline { .. } => 0,
            Content::Shared(bytes) | Content::Timed(_, bytes) => footprint::shared(bytes.len()),
        }
    }

    /// The series times, if there are any.
    #[inline]
    pub(crate) fn times(&self) -> &[SeriesTime] {
        self.times_and_index().0
    }

    #[inline]
    pub(super) fn times_and_index(&self) -> (&[SeriesTime], &[IndexEntry]) {
        let Content::Timed(len, bytes) = self else { return Default::default() };
        let both = bytes.get(HEADER_BYTES + *len as usize..).unwrap_or_default().as_chunks().0;
        both.split_at(both.len() - both.len() / (INDEX_STRIDE + 1))
    }

    /// Applies a patch that was made for these values, and results in `sum`. It copies them only if a view
    /// shares them.
    pub(crate) fn patch(&mut self, patch: &Patch, sum: FamilySum) {
        let Content::Timed(len, bytes) = self else { return };
        let (start, bytes) = Arc::make_mut(bytes).split_at_mut(HEADER_BYTES);
        start.copy_from_slice(header(sum, patch.pushed_at).as_flattened());
        for ((number, offset), value) in patch.places.iter().zip(Delimited { rest: &patch.values })
        {
            let time_offset = *len as usize + number * size_of::<SeriesTime>();
            for (at, new) in [(*offset, value), (time_offset, &patch.time)] {
                let old = bytes.get_mut(at..at + new.len());
                old.expect("the patch was made for these values").copy_from_slice(new);
            }
        }
    }

    /// The size of the family with this content and shape.
    #[inline]
    pub(crate) fn size(&self, shape: &Shape) -> footprint::Size {
        let ShapeRef { name, help, labels, .. } = shape.as_ref();
        footprint::Size {
            families: 1,
            series: shape.series.into(),
            packed: (name.len() + help.len() + labels.len() + self.values().len()) as u64,
            unpacked: self.metrics_len() as u64,
        }
    }

    /// The memory of a copy of that family, with series times, into which an addition is merged.
    pub(crate) fn merge_bytes(&self, shape: &Shape) -> u64 {
        let times = shape.series as usize * size_of::<SeriesTime>();
        footprint::shared(shape.as_ref().labels.len())
            + footprint::shared(HEADER_BYTES + self.values().len() + times)
    }

    /// Its share of [`super::Group::copy_bytes`].
    #[inline]
    pub(crate) fn copy_bytes(&self, shape: &Shape) -> u64 {
        let is_added = !self.times().is_empty();
        size_of::<(Arc<Shape>, Content)>() as u64
            + if is_added { self.merge_bytes(shape) } else { 0 }
    }
}

#[inline]
fn header(FamilySum { digest, metrics_len }: FamilySum, pushed_at: UnixNanos) -> Header {
    let Digest { high, low } = digest;
    [low, high, metrics_len as u64, pushed_at.0.cast_unsigned()].map(u64::to_ne_bytes)
}

#[inline]
fn read_header(bytes: &[u8]) -> (FamilySum, UnixNanos) {
    let header: Header = bytes.as_chunks().0.first_chunk().copied().unwrap_or_default();
    let [low, high, metrics_len, pushed_at] = header.map(u64::from_ne_bytes);
    let metrics_len = usize::try_from(metrics_len).unwrap_or(usize::MAX);
    (FamilySum { digest: Digest { high, low }, metrics_len }, UnixNanos(pushed_at.cast_signed()))
}

/// Joins a header and these parts, in one allocation.
#[inline]
fn allocate(header: Header, parts: &[&[u8]]) -> Arc<[u8]> {
    let len = HEADER_BYTES + parts.iter().map(|part| part.len()).sum::<usize>();
    let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, len).collect();
    let mut rest = Arc::make_mut(&mut bytes);
    for part in [header.as_flattened()].iter().chain(parts) {
        let start;
        (start, rest) = rest.split_at_mut(part.len());
        start.copy_from_slice(part);
    }
    bytes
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
