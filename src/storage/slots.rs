//! A crash-safe file for one small record that is overwritten frequently.
//!
//! Two slots, each in its own page, are written alternately. A crash during a write can corrupt only
//! the slot being written. The valid slot with the higher sequence number wins. A record fits in one
//! disk sector, so in practice even the slot being written survives.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::codec::{self, FieldReader};
use super::error::{Action, Error, Kind, Subject};
use super::fsutil;
use crate::instrument::fault_injection::{self, Bug};

const MAGIC: &[u8; 8] = b"QG-SLOT\x01";
const SLOT_BYTES: usize = 4096;
const SECTOR_BYTES: usize = 512;
/// Magic, sequence, length and checksum around the record.
const FRAME_BYTES: usize = 8 + 8 + 2 + 4;
/// The longest record.
pub(super) const RECORD_BYTES_MAX: usize = SECTOR_BYTES - FRAME_BYTES;

/// An open two-slot file.
#[derive(Debug)]
pub(super) struct SlotFile {
    file: File,
    path: PathBuf,
    subject: Subject,
}

/// The newest valid record of a two-slot file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LatestRecord {
    pub(super) sequence: u64,
    pub(super) record: Vec<u8>,
    /// Whether the other slot is invalid, after a torn write or corruption.
    pub(super) other_slot_corrupt: bool,
}

impl SlotFile {
    /// Makes the file durable with `record` at sequence 0 in both slots, replacing what was there.
    pub(super) fn create(path: &Path, subject: Subject, record: &[u8]) -> Result<(), Error> {
        let mut slot = frame(0, record);
        slot.resize(SLOT_BYTES, 0);
        fsutil::replace_file(path, &slot.repeat(2)).map_err(Error::wrap(
            subject,
            Action::Write,
            path,
        ))
    }

    /// Opens the file and reads the newest record. A missing file is reported as corrupt.
    pub(super) fn open(path: &Path, subject: Subject) -> Result<(SlotFile, LatestRecord), Error> {
        let file = fsutil::if_found(OpenOptions::new().read(true).write(true).open(path));
        let file = file.map_err(Error::wrap(subject, Action::Open, path))?;
        let file = file.ok_or_else(|| Error::corrupt(subject, path, "the file is missing"))?;
        let mut content = vec![0; 2 * SLOT_BYTES];
        file.read_exact_at(&mut content, 0).map_err(|e| match e.kind() {
            io::ErrorKind::UnexpectedEof => Error::corrupt(subject, path, "the file is truncated"),
            _ => Error::io(subject, Action::Read, path, &e),
        })?;
        let mut slots = Vec::new();
        for (magic, sequence, record) in content.chunks_exact(SLOT_BYTES).filter_map(unframe) {
            if magic == *MAGIC {
                slots.push((sequence, record.to_vec()));
            } else if magic.starts_with(b"QG-SLOT") {
                let detail = "a newer version wrote it";
                return Err(Error::new(Kind::UnknownFormat, subject, Action::Read, path, detail));
            }
        }
        let other_slot_corrupt = slots.len() == 1;
        let newest = slots.into_iter().max_by_key(|slot| slot.0);
        let (sequence, record) = newest
            .ok_or_else(|| Error::corrupt(subject, path, "neither of its two slots is valid"))?;
        let latest = LatestRecord { sequence, record, other_slot_corrupt };
        Ok((SlotFile { file, path: path.to_path_buf(), subject }, latest))
    }

    /// Overwrites slot `sequence % 2`, which is the older one if sequence numbers are consecutive.
    /// Not durable until [`SlotFile::sync`].
    ///
    /// # Panics
    /// When the record is longer than [`RECORD_BYTES_MAX`].
    pub(super) fn write(&self, sequence: u64, record: &[u8]) -> io::Result<()> {
        let offset = if sequence.is_multiple_of(2) { 0 } else { SLOT_BYTES as u64 };
        let slot = frame(sequence, record);
        fsutil::before_write(&self.path, offset, slot.len(), || {
            let mut old = vec![0; slot.len()];
            self.file.read_exact_at(&mut old, offset)?;
            Ok(old)
        })?;
        self.file.write_all_at(&slot, offset)
    }

    /// Overwrites a byte of padding with its own value, so that the next sync has to reach the disk.
    pub(super) fn touch(&self) -> io::Result<()> {
        self.file.write_all_at(&[0], SECTOR_BYTES as u64)
    }

    /// Makes earlier writes durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        if fault_injection::bug(Bug::BareSledFlush) {
            return Ok(());
        }
        match fsutil::sync_with(&self.path, || self.file.sync_data()) {
            Err(_) if fault_injection::bug(Bug::FsyncErrorIgnored) => Ok(()),
            synced => synced,
        }
    }

    pub(super) fn error(&self, action: Action, cause: &io::Error) -> Error {
        Error::io(self.subject, action, &self.path, cause)
    }
}

fn frame(sequence: u64, record: &[u8]) -> Vec<u8> {
    assert!(record.len() <= RECORD_BYTES_MAX, "a slot's record fits one sector");
    let mut out = Vec::with_capacity(SECTOR_BYTES);
    out.extend_from_slice(MAGIC);
    out.extend_from_slice(&sequence.to_le_bytes());
    codec::put_short_bytes(&mut out, record).expect("the length was checked");
    codec::append_checksum(&mut out);
    out
}

/// The magic, the sequence number and the record of a slot. `None`: the slot is corrupt.
fn unframe(slot: &[u8]) -> Option<([u8; 8], u64, &[u8])> {
    let mut fields = FieldReader(slot);
    let magic = fields.array()?;
    let sequence = fields.u64()?;
    let record = fields.short_bytes()?;
    codec::verify_checksum(slot.get(..FRAME_BYTES + record.len())?)?;
    Some((magic, sequence, record))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn latest(path: &Path) -> Result<LatestRecord, Error> {
        SlotFile::open(path, Subject::HighWater).map(|opened| opened.1)
    }

    #[test]
    fn newest_record_wins() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("slots");
        assert_eq!(latest(&path).unwrap_err().kind, Kind::Corrupt);
        SlotFile::create(&path, Subject::HighWater, b"zero").unwrap();
        let (slots, first) = SlotFile::open(&path, Subject::HighWater).unwrap();
        assert_eq!(
            first,
            LatestRecord { sequence: 0, record: b"zero".to_vec(), other_slot_corrupt: false }
        );
        for sequence in 1..=5_u64 {
            slots.write(sequence, &sequence.to_le_bytes()).unwrap();
            let read = latest(&path).unwrap();
            assert_eq!((read.sequence, read.record), (sequence, sequence.to_le_bytes().to_vec()));
        }
        slots.sync().unwrap();
    }

    #[test]
    fn any_corrupt_byte_yields_an_older_record_or_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("slots");
        SlotFile::create(&path, Subject::HighWater, b"zero").unwrap();
        let (slots, _) = SlotFile::open(&path, Subject::HighWater).unwrap();
        slots.write(6, b"six").unwrap();
        slots.write(7, b"seven").unwrap();
        let good = std::fs::read(&path).unwrap();
        for offset in 0..60 {
            for bit in 0..8 {
                let mut corrupted = good.clone();
                corrupted[SLOT_BYTES + offset] ^= 1 << bit;
                std::fs::write(&path, &corrupted).unwrap();
                match latest(&path) {
                    Ok(read) if read.sequence == 7 => assert_eq!(read.record, b"seven"),
                    Ok(read) => assert_eq!((read.sequence, read.other_slot_corrupt), (6, true)),
                    Err(e) => assert_eq!(e.kind, Kind::UnknownFormat),
                }
                corrupted[offset] ^= 1 << bit;
                std::fs::write(&path, &corrupted).unwrap();
                if let Ok(read) = latest(&path) {
                    assert!(offset >= FRAME_BYTES + 3 && read.record.len() >= 3, "{offset}");
                }
            }
        }
        std::fs::write(&path, &good[..SLOT_BYTES]).unwrap();
        assert_eq!(latest(&path).unwrap_err().kind, Kind::Corrupt);
    }
}
