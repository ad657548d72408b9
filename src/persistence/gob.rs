//! The encoding of the file: Go's gob, as far as this one type needs it.
//!
//! The file is a run of messages. Those that describe types are passed over; the one with the value
//! is a map from the key of a group to a struct of its labels and its families, each with a time.
//! Numbers are one byte, or a negative count of bytes and the bytes; a struct is a run of fields, each
//! behind the distance of its number to the one before, and ends with a distance of 0.

use super::{Damaged, is_persistence_file};
use crate::time::clock::UnixNanos;

/// Seconds from the year 1, from which Go counts, to 1970.
const UNIX_EPOCH_SECONDS: i64 = 62_135_596_800;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// What a disk loses at once.
const PAGE_BYTES: usize = 4096;
/// Zeros at the end of a file that may have been written.
const LAST_ZEROS_MAX: usize = 512;

/// What the original puts between the labels of a group to make its key.
const KEY_SEPARATOR: u8 = 0xff;

/// A group as it was stored.
#[derive(Debug, Default)]
pub(super) struct Group<'a> {
    pub(super) labels: Vec<(&'a [u8], &'a [u8])>,
    pub(super) families: Vec<Family<'a>>,
}

/// A family of a group.
#[derive(Debug)]
pub(super) struct Family<'a> {
    pub(super) name: &'a [u8],
    /// When it was pushed.
    pub(super) at: UnixNanos,
    /// The family as protobuf.
    pub(super) message: &'a [u8],
    /// Where in the file that ends.
    pub(super) end: usize,
}

/// The groups of a file, in no order.
pub(super) fn groups(file: &[u8]) -> Result<Vec<Group<'_>>, Damaged> {
    if let Some(at) = lost_page(file) {
        return Err(Damaged { what: "nothing but zeros, as a power cut leaves them,", at });
    }
    let mut reader = Reader { file, at: 0 };
    if !file.is_empty() && !is_persistence_file(file) {
        return reader.damaged("it does not begin like one");
    }
    loop {
        let end = reader.length()?;
        if reader.int()? >= 0 {
            // A value that is no struct comes behind a zero.
            reader.uint()?;
            let groups = reader.map(Reader::group)?;
            if reader.at != end || end != file.len() {
                return reader.damaged("something follows its last group");
            }
            return Ok(groups);
        }
        reader.at = end;
    }
}

/// Where a page begins that the disk never got: the file has its length then, and zeros in that place.
fn lost_page(file: &[u8]) -> Option<usize> {
    let is_lost = |page: &[u8]| page.len() > LAST_ZEROS_MAX && page.iter().all(|byte| *byte == 0);
    Some(file.chunks(PAGE_BYTES).position(is_lost)? * PAGE_BYTES)
}

impl Group<'_> {
    /// What the original calls it: the labels in their order.
    fn key(&self) -> Vec<u8> {
        let mut labels = self.labels.clone();
        labels.sort_unstable();
        let parts: Vec<&[u8]> = labels.iter().flat_map(|(name, value)| [*name, *value]).collect();
        parts.join(&KEY_SEPARATOR)
    }
}

struct Reader<'a> {
    file: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn damaged<T>(&self, what: &'static str) -> Result<T, Damaged> {
        Err(Damaged { what, at: self.at })
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], Damaged> {
        let rest = self.file.get(self.at..).unwrap_or_default();
        let Some(taken) = rest.get(..len) else { return self.damaged("it ends too early") };
        self.at += len;
        Ok(taken)
    }

    fn uint(&mut self) -> Result<u64, Damaged> {
        let first = self.take(1)?.first().copied().unwrap_or_default();
        if first < 0x80 {
            return Ok(u64::from(first));
        }
        let count = usize::from(first.wrapping_neg());
        if count > size_of::<u64>() {
            return self.damaged("a number is too long");
        }
        let bytes = self.take(count)?;
        Ok(bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn int(&mut self) -> Result<i64, Damaged> {
        let bits = self.uint()?;
        let number = (bits >> 1).cast_signed();
        Ok(if bits & 1 == 1 { !number } else { number })
    }

    /// Where what comes behind its length ends.
    fn length(&mut self) -> Result<usize, Damaged> {
        let length = usize::try_from(self.uint()?).unwrap_or(usize::MAX);
        match self.at.checked_add(length).filter(|end| *end <= self.file.len()) {
            Some(end) => Ok(end),
            None => self.damaged("it ends too early"),
        }
    }

    fn bytes(&mut self) -> Result<&'a [u8], Damaged> {
        let end = self.length()?;
        self.take(end - self.at)
    }

    /// Reads the values of a map, each with its key.
    fn map<T>(
        &mut self,
        mut value: impl FnMut(&mut Self, &'a [u8]) -> Result<T, Damaged>,
    ) -> Result<Vec<T>, Damaged> {
        // The count is not trusted: there is no room made for it.
        let count = self.uint()?;
        let mut values = Vec::new();
        for _ in 0..count {
            let key = self.bytes()?;
            values.push(value(self, key)?);
        }
        Ok(values)
    }

    /// Reads the fields of a struct; they count from 1, and empty ones are left out.
    fn fields(
        &mut self,
        mut read: impl FnMut(&mut Self, u64) -> Result<(), Damaged>,
    ) -> Result<(), Damaged> {
        let mut field = 0_u64;
        loop {
            match self.uint()? {
                0 => return Ok(()),
                distance => field = field.saturating_add(distance),
            }
            read(self, field)?;
        }
    }

    fn group(&mut self, key: &'a [u8]) -> Result<Group<'a>, Damaged> {
        let mut group = Group::default();
        self.fields(|reader, field| {
            match field {
                1 => group.labels = reader.map(|reader, name| Ok((name, reader.bytes()?)))?,
                2 => group.families = reader.map(Reader::family)?,
                _ => return reader.damaged("a group has an unknown field"),
            }
            Ok(())
        })?;
        if group.labels.is_empty() || group.key() != key {
            return self.damaged("a group has other labels than its key");
        }
        Ok(group)
    }

    fn family(&mut self, name: &'a [u8]) -> Result<Family<'a>, Damaged> {
        let mut family = Family { name, at: UnixNanos::default(), message: &[], end: 0 };
        self.fields(|reader, field| {
            match field {
                1 => family.at = reader.time()?,
                2 => (family.message, family.end) = (reader.bytes()?, reader.at),
                _ => return reader.damaged("a family has an unknown field"),
            }
            Ok(())
        })?;
        Ok(family)
    }

    /// A version, seconds and nanoseconds; what follows is the time zone, in which it is shown.
    fn time(&mut self) -> Result<UnixNanos, Damaged> {
        let bytes = self.bytes()?;
        let parts = bytes.split_first_chunk::<1>().and_then(|([version], rest)| {
            let (seconds, rest) = rest.split_first_chunk::<8>()?;
            let (nanos, _zone) = rest.split_first_chunk::<4>()?;
            let known = [1, 2].contains(version);
            known.then(|| (i64::from_be_bytes(*seconds), i32::from_be_bytes(*nanos)))
        });
        let nanos = parts.and_then(|(seconds, nanos)| {
            let seconds = seconds.checked_sub(UNIX_EPOCH_SECONDS)?;
            seconds.checked_mul(NANOS_PER_SECOND)?.checked_add(i64::from(nanos))
        });
        nanos.map_or_else(|| self.damaged("a time is none"), |nanos| Ok(UnixNanos(nanos)))
    }
}
