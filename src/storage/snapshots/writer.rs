//! Writes snapshots: encodes items, or stores a file that another replica sends.

use std::fs::{self, File};
use std::hash::Hasher as _;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::super::error::{Action, Error, Subject};
use super::super::{codec, fsutil};
use super::format::{self, BLOCK, BLOCK_BYTES_MAX, FOOTER, MAGIC, META_BYTES_MAX, file_hasher};
use super::{IndexAndTerm, SnapshotFile, Snapshots, size_and_mtime};
use crate::instrument::fault_injection::{self, Bug};
use crate::os::private;

/// A temporary file that is removed on drop unless it was renamed.
#[derive(Debug)]
struct TempFile {
    file: File,
    path: PathBuf,
    written: u64,
}

impl TempFile {
    fn create(snapshots: &Snapshots) -> Result<TempFile, Error> {
        let number = snapshots.next_temporary.fetch_add(1, Ordering::Relaxed);
        let path = snapshots.dir.join(format!("{number}.tmp"));
        let file = private::create_file(&path).map_err(|e| snapshots.write_error(&path, &e))?;
        Ok(TempFile { file, path, written: 0 })
    }

    fn error(&self, action: Action, cause: &io::Error) -> Error {
        Error::io(Subject::Snapshot, action, &self.path, cause)
    }

    fn sync(&self) -> Result<(), Error> {
        if fault_injection::bug(Bug::PurgeBeforeSnapshot) {
            return Ok(());
        }
        let synced = fsutil::sync_with(&self.path, || self.file.sync_all());
        synced.map_err(|e| self.error(Action::Sync, &e))
    }
}

impl Write for TempFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        fsutil::before_write(&self.path, self.written, bytes.len(), || Ok(Vec::new()))?;
        let written = self.file.write(bytes)?;
        self.written += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for TempFile {
    fn drop(&mut self) {
        // Fails harmlessly after a rename. Leftovers are removed at the next start.
        drop(fs::remove_file(&self.path));
    }
}

/// Encodes a snapshot of the state at a log id to any writer. `meta` is stored in the header.
pub(crate) fn encode_snapshot(
    out: impl Write,
    (index, term): IndexAndTerm,
    meta: &[u8],
    items: impl IntoIterator<Item = impl AsRef<[u8]>>,
) -> io::Result<()> {
    let block = Vec::with_capacity(BLOCK_BYTES_MAX);
    let mut encoder = Encoder { out, block, bytes: 0, hash: file_hasher() };
    let meta_len = u32::try_from(meta.len()).ok().filter(|_| meta.len() <= META_BYTES_MAX);
    let meta_len = meta_len.ok_or_else(|| too_long("its metadata"))?.to_le_bytes();
    encoder
        .put([&MAGIC[..], &index.to_le_bytes(), &term.to_le_bytes(), &meta_len, meta].concat())?;
    let mut count = 0_u64;
    for item in items {
        let len = u32::try_from(item.as_ref().len()).map_err(|_| too_long("an item"))?;
        encoder.stream(&len.to_le_bytes())?;
        encoder.stream(item.as_ref())?;
        count += 1;
    }
    encoder.end_block()?;
    let hash = encoder.hash.finish128().as_u128().to_le_bytes();
    encoder.put([&[FOOTER][..], &count.to_le_bytes(), &encoder.bytes.to_le_bytes(), &hash].concat())
}

/// Cuts the item stream into blocks, and hashes the file.
struct Encoder<W> {
    out: W,
    /// The block being filled.
    block: Vec<u8>,
    bytes: u64,
    hash: SipHasher13,
}

impl<W: Write> Encoder<W> {
    /// Appends to the item stream, and writes each block that fills up.
    fn stream(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let free = BLOCK_BYTES_MAX - self.block.len();
            let (now, later) = bytes.split_at_checked(free).unwrap_or((bytes, &[]));
            self.block.extend_from_slice(now);
            self.bytes += now.len() as u64;
            bytes = later;
            if self.block.len() == BLOCK_BYTES_MAX {
                self.end_block()?;
            }
        }
        Ok(())
    }

    fn end_block(&mut self) -> io::Result<()> {
        let len = u32::try_from(self.block.len()).unwrap_or(u32::MAX);
        if len == 0 {
            return Ok(());
        }
        let mut out = Vec::with_capacity(format::BLOCK_HEADER_BYTES + self.block.len() + 4);
        out.push(BLOCK);
        out.extend_from_slice(&len.to_le_bytes());
        out.append(&mut self.block);
        self.put(out)
    }

    /// Writes `frame` and its checksum to the output, and adds both to the file's hash.
    fn put(&mut self, mut frame: Vec<u8>) -> io::Result<()> {
        codec::append_checksum(&mut frame);
        self.hash.write(&frame);
        self.out.write_all(&frame)
    }
}

fn too_long(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, format!("{what} is too long"))
}

impl Snapshots {
    /// Writes and syncs a snapshot as [`encode_snapshot`] encodes it, then gives it its final name.
    pub(crate) fn write(
        &self,
        (index, term): IndexAndTerm,
        meta: Bytes,
        items: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> Result<SnapshotFile, Error> {
        let mut temporary = TempFile::create(self)?;
        let encoded = encode_snapshot(&mut temporary, (index, term), &meta, items);
        encoded.map_err(|e| temporary.error(Action::Write, &e))?;
        temporary.sync()?;
        let measured = size_and_mtime(&temporary.file);
        let (bytes, created) = measured.map_err(|e| temporary.error(Action::Read, &e))?;
        let path = self.path_of(index, term);
        let file = SnapshotFile { index, term, meta, path, bytes, created };
        self.publish(&temporary.path, &file)?;
        Ok(file)
    }

    /// Starts receiving a snapshot file from another replica.
    pub(crate) fn receive(&self) -> Result<IncomingSnapshot, Error> {
        Ok(IncomingSnapshot { temporary: TempFile::create(self)?, snapshots: self.clone() })
    }
}

/// A snapshot file being received from another replica. Dropping it before `finish` removes the file.
#[derive(Debug)]
pub(crate) struct IncomingSnapshot {
    snapshots: Snapshots,
    temporary: TempFile,
}

impl IncomingSnapshot {
    /// Adds the next bytes of the file.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.temporary.write_all(bytes).map_err(|e| self.temporary.error(Action::Write, &e))
    }

    /// Syncs and verifies the received file, then gives it its final name. A corrupt file is removed.
    pub(crate) fn finish(self) -> Result<SnapshotFile, Error> {
        self.temporary.sync()?;
        let mut file = SnapshotFile::verify(&self.temporary.path)?;
        file.path = self.snapshots.path_of(file.index, file.term);
        self.snapshots.publish(&self.temporary.path, &file)?;
        Ok(file)
    }
}
