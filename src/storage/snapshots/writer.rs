//! Writes snapshots: encodes items, or stores a file that another replica sends.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::super::error::{Action, Error, Subject};
use super::super::{codec, fsutil};
use super::format::{self, BLOCK, BLOCK_BYTES_MAX, FOOTER, FileHash, MAGIC, META_BYTES_MAX};
use super::{SnapshotFile, Snapshots, size_and_mtime};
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

/// Encodes the snapshot format to any writer.
#[derive(Debug)]
pub(crate) struct Encoder<W> {
    out: W,
    /// The block being filled.
    block: Vec<u8>,
    items: u64,
    bytes: u64,
    hash: FileHash,
}

impl<W: Write> Encoder<W> {
    /// Writes the header of a snapshot of the state at a log id. `meta` is stored in the header.
    pub(crate) fn begin(out: W, index: u64, term: u64, meta: &[u8]) -> io::Result<Encoder<W>> {
        let block = Vec::with_capacity(BLOCK_BYTES_MAX);
        let mut encoder = Encoder { out, block, items: 0, bytes: 0, hash: FileHash::new() };
        let meta_len = u32::try_from(meta.len()).ok().filter(|_| meta.len() <= META_BYTES_MAX);
        let meta_len = meta_len.ok_or_else(|| too_long("its metadata"))?;
        let mut header = MAGIC.to_vec();
        header.extend_from_slice(&index.to_le_bytes());
        header.extend_from_slice(&term.to_le_bytes());
        header.extend_from_slice(&meta_len.to_le_bytes());
        header.extend_from_slice(meta);
        codec::append_checksum(&mut header);
        encoder.put(&header)?;
        Ok(encoder)
    }

    /// Adds an item.
    pub(crate) fn item(&mut self, item: &[u8]) -> io::Result<()> {
        let len = u32::try_from(item.len()).map_err(|_| too_long("an item"))?;
        self.stream(&len.to_le_bytes())?;
        self.stream(item)?;
        self.items += 1;
        Ok(())
    }

    /// Writes the last block and the footer, and returns the writer.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.end_block()?;
        let mut footer = vec![FOOTER];
        footer.extend_from_slice(&self.items.to_le_bytes());
        footer.extend_from_slice(&self.bytes.to_le_bytes());
        footer.extend_from_slice(&self.hash.value().to_le_bytes());
        codec::append_checksum(&mut footer);
        self.put(&footer)?;
        Ok(self.out)
    }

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
        codec::append_checksum(&mut out);
        self.put(&out)
    }

    /// Writes `bytes` to the output and adds them to the file's hash.
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash.update(bytes);
        self.out.write_all(bytes)
    }
}

fn too_long(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, format!("{what} is too long"))
}

/// Writes a new snapshot file. Dropping it before `finish` removes the file.
#[derive(Debug)]
pub(crate) struct SnapshotWriter {
    snapshots: Snapshots,
    encoder: Encoder<TempFile>,
    index: u64,
    term: u64,
    meta: Bytes,
    /// Path of the temporary file, for errors.
    path: PathBuf,
}

impl Snapshots {
    /// Starts writing a snapshot of the state at a log id. `meta` is stored in the header.
    pub(crate) fn create(
        &self,
        index: u64,
        term: u64,
        meta: &[u8],
    ) -> Result<SnapshotWriter, Error> {
        let temporary = TempFile::create(self)?;
        let path = temporary.path.clone();
        let encoder = Encoder::begin(temporary, index, term, meta);
        let encoder = encoder.map_err(Error::wrap(Subject::Snapshot, Action::Write, &path))?;
        let (snapshots, meta) = (self.clone(), Bytes::copy_from_slice(meta));
        Ok(SnapshotWriter { snapshots, encoder, index, term, meta, path })
    }

    /// Starts receiving a snapshot file from another replica.
    pub(crate) fn receive(&self) -> Result<IncomingSnapshot, Error> {
        Ok(IncomingSnapshot { temporary: TempFile::create(self)?, snapshots: self.clone() })
    }
}

impl SnapshotWriter {
    pub(crate) fn write_item(&mut self, item: &[u8]) -> Result<(), Error> {
        self.encoder.item(item).map_err(Error::wrap(Subject::Snapshot, Action::Write, &self.path))
    }

    /// Completes and syncs the file, then gives it its final name.
    pub(crate) fn finish(self) -> Result<SnapshotFile, Error> {
        let SnapshotWriter { snapshots, encoder, index, term, meta, path } = self;
        let temporary = encoder.finish();
        let temporary = temporary.map_err(Error::wrap(Subject::Snapshot, Action::Write, &path))?;
        temporary.sync()?;
        let measured = size_and_mtime(&temporary.file);
        let (bytes, created) = measured.map_err(|e| temporary.error(Action::Read, &e))?;
        let path = snapshots.path_of(index, term);
        let file = SnapshotFile { index, term, meta, path, bytes, created };
        snapshots.publish(&temporary.path, &file)?;
        Ok(file)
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
