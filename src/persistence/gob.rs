//! Decodes the subset of Go's gob encoding that the persistence file uses.
//!
//! The file is a sequence of messages. Type descriptions are skipped; the value is a map from a group's
//! key to a struct of its labels and its timestamped families. An integer is one byte, or a negated
//! byte count and the bytes. A struct is a sequence of fields, each preceded by the delta of its field
//! number, and ends with a delta of 0.

use super::{CorruptFile, is_persistence_file};
use crate::time::clock::UnixNanos;

type Result<T> = std::result::Result<T, CorruptFile>;

/// Seconds from Go's epoch, the year 1, to 1970.
const UNIX_EPOCH_SECONDS: i64 = 62_135_596_800;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// The unit in which a disk loses unsynced data.
const PAGE_BYTES: usize = 4096;
/// A final partial page of at most this many zeros may be valid data.
const LAST_ZEROS_MAX: usize = 512;

/// The byte with which the Pushgateway joins label names and values into a group's key.
const KEY_SEPARATOR: u8 = 0xff;

/// A group as the Pushgateway stored it.
#[derive(Debug, Default)]
pub(super) struct Group<'a> {
    pub(super) labels: Vec<(&'a [u8], &'a [u8])>,
    pub(super) families: Vec<Family<'a>>,
}

/// A family of a group.
#[derive(Debug)]
pub(super) struct Family<'a> {
    pub(super) name: &'a [u8],
    /// When the family was pushed.
    pub(super) at: UnixNanos,
    /// The family as protobuf.
    pub(super) message: &'a [u8],
    /// The file offset at which `message` ends.
    pub(super) end: usize,
}

/// Decodes the groups of a file, in arbitrary order.
pub(super) fn groups(file: &[u8]) -> Result<Vec<Group<'_>>> {
    if let Some(at) = find_zeroed_page(file) {
        return Err(CorruptFile { what: "zeroed page (typical after a power loss)", at });
    }
    let mut reader = Reader { file, at: 0 };
    if !file.is_empty() && !is_persistence_file(file) {
        return reader.corrupt("unrecognized header");
    }
    loop {
        let end = reader.length()?;
        if reader.int()? >= 0 {
            // A top-level value that is not a struct is preceded by a zero.
            reader.uint()?;
            let groups = reader.map(Reader::group)?;
            if reader.at != end || end != file.len() {
                return reader.corrupt("unexpected data after the last group");
            }
            return Ok(groups);
        }
        reader.at = end;
    }
}

/// The offset of the first all-zero page, which indicates a write that never reached the disk.
fn find_zeroed_page(file: &[u8]) -> Option<usize> {
    let is_lost = |page: &[u8]| page.len() > LAST_ZEROS_MAX && page.iter().all(|byte| *byte == 0);
    Some(file.chunks(PAGE_BYTES).position(is_lost)? * PAGE_BYTES)
}

impl Group<'_> {
    /// The Pushgateway's map key for this group: its sorted labels, joined.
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
    fn corrupt<T>(&self, what: &'static str) -> Result<T> {
        Err(CorruptFile { what, at: self.at })
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8]> {
        let rest = self.file.get(self.at..).unwrap_or_default();
        let Some(taken) = rest.get(..len) else { return self.corrupt("unexpected end of file") };
        self.at += len;
        Ok(taken)
    }

    fn uint(&mut self) -> Result<u64> {
        let first = self.take(1)?.first().copied().unwrap_or_default();
        if first < 0x80 {
            return Ok(u64::from(first));
        }
        let count = usize::from(first.wrapping_neg());
        if count > size_of::<u64>() {
            return self.corrupt("integer too long");
        }
        let bytes = self.take(count)?;
        Ok(bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn int(&mut self) -> Result<i64> {
        let bits = self.uint()?;
        let number = (bits >> 1).cast_signed();
        Ok(if bits & 1 == 1 { !number } else { number })
    }

    /// Reads a length prefix and returns the offset at which the data after it ends.
    fn length(&mut self) -> Result<usize> {
        let length = usize::try_from(self.uint()?).unwrap_or(usize::MAX);
        match self.at.checked_add(length).filter(|end| *end <= self.file.len()) {
            Some(end) => Ok(end),
            None => self.corrupt("unexpected end of file"),
        }
    }

    fn bytes(&mut self) -> Result<&'a [u8]> {
        let end = self.length()?;
        self.take(end - self.at)
    }

    /// Reads a map, calling `read` with each key to read its value.
    fn map<T>(&mut self, mut read: impl FnMut(&mut Self, &'a [u8]) -> Result<T>) -> Result<Vec<T>> {
        // The count is untrusted, so nothing is preallocated.
        let count = self.uint()?;
        let mut values = Vec::new();
        for _ in 0..count {
            let key = self.bytes()?;
            values.push(read(self, key)?);
        }
        Ok(values)
    }

    /// Reads a struct, calling `read` with each field number (from 1). Gob omits empty fields.
    fn fields(&mut self, mut read: impl FnMut(&mut Self, u64) -> Result<()>) -> Result<()> {
        let mut field = 0_u64;
        loop {
            match self.uint()? {
                0 => return Ok(()),
                delta => field = field.saturating_add(delta),
            }
            read(self, field)?;
        }
    }

    fn group(&mut self, key: &'a [u8]) -> Result<Group<'a>> {
        let mut group = Group::default();
        self.fields(|reader, field| {
            match field {
                1 => group.labels = reader.map(|reader, name| Ok((name, reader.bytes()?)))?,
                2 => group.families = reader.map(Reader::family)?,
                _ => return reader.corrupt("a group has an unknown field"),
            }
            Ok(())
        })?;
        if group.labels.is_empty() || group.key() != key {
            return self.corrupt("a group's labels do not match its key");
        }
        Ok(group)
    }

    fn family(&mut self, name: &'a [u8]) -> Result<Family<'a>> {
        let mut family = Family { name, at: UnixNanos::default(), message: &[], end: 0 };
        self.fields(|reader, field| {
            match field {
                1 => family.at = reader.time()?,
                2 => (family.message, family.end) = (reader.bytes()?, reader.at),
                _ => return reader.corrupt("a family has an unknown field"),
            }
            Ok(())
        })?;
        Ok(family)
    }

    /// Reads a Go `time.Time`: version, seconds and nanoseconds. The time zone is ignored.
    fn time(&mut self) -> Result<UnixNanos> {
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
        nanos.map_or_else(|| self.corrupt("invalid timestamp"), |nanos| Ok(UnixNanos(nanos)))
    }
}
