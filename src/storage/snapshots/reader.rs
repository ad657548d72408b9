//! Reads snapshot files, and verifies each part's checksum before using it.

use std::fs::File;
use std::hash::Hasher as _;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::super::codec::{self, FieldReader};
use super::super::error::{Action, Error, Kind, Subject};
use super::super::fsutil;
use super::format::{
    BLOCK, BLOCK_BYTES_MAX, BLOCK_HEADER_BYTES, FOOTER, FOOTER_BYTES, HEADER_BYTES, MAGIC,
    MAGIC_STEM, META_BYTES_MAX, file_hasher,
};
use super::{SnapshotFile, size_and_mtime};

/// Iterator over the items of a snapshot, which ends at the first error. The file is fully verified
/// only when the iterator returns `None` without an earlier error.
#[derive(Debug)]
pub(crate) struct Items {
    file: BufReader<File>,
    path: PathBuf,
    head: Header,
    hash: SipHasher13,
    /// The current block, consumed up to `block_at`.
    block: Vec<u8>,
    block_at: usize,
    item_count: u64,
    bytes: u64,
    ended: bool,
}

#[derive(Debug, Clone)]
struct Header {
    index: u64,
    term: u64,
    meta: Bytes,
}

impl SnapshotFile {
    /// Verifies a snapshot file at any path. Blocks while it reads the entire file.
    pub(crate) fn verify(path: &Path) -> Result<SnapshotFile, Error> {
        let mut items = Items::open(path)?;
        while let Some(len) = items.start_item()? {
            items.consume(len, |_| {})?;
        }
        let (bytes, created) = size_and_mtime(items.file.get_ref()).map_err(|e| items.io(&e))?;
        let Header { index, term, meta } = items.head;
        Ok(SnapshotFile { index, term, meta, path: items.path, bytes, created })
    }

    /// Iterates over the items, verifying them again.
    pub(crate) fn items(&self) -> Result<Items, Error> {
        Items::open(&self.path)
    }
}

impl Items {
    pub(super) fn open(path: &Path) -> Result<Items, Error> {
        let file = File::open(path).map_err(Error::wrap(Subject::Snapshot, Action::Open, path))?;
        let mut items = Items {
            file: BufReader::with_capacity(64 << 10, file),
            path: path.to_path_buf(),
            head: Header { index: 0, term: 0, meta: Bytes::new() },
            hash: file_hasher(),
            block: Vec::new(),
            block_at: 0,
            item_count: 0,
            bytes: 0,
            ended: false,
        };
        items.head = items.read_header()?;
        Ok(items)
    }

    fn read_header(&mut self) -> Result<Header, Error> {
        let mut header = self.read_bytes(HEADER_BYTES)?;
        let mut fields = FieldReader(&header);
        let truncated = || self.corrupt("its header is truncated");
        let magic: [u8; 8] = fields.array().ok_or_else(truncated)?;
        if magic != *MAGIC {
            if magic.starts_with(MAGIC_STEM) {
                let detail = "a newer version wrote it, or its first bytes are corrupt";
                let kind = Kind::UnknownFormat;
                return Err(Error::new(kind, Subject::Snapshot, Action::Read, &self.path, detail));
            }
            return Err(self.corrupt("it is not a snapshot file"));
        }
        let (index, term) = fields.u64().zip(fields.u64()).ok_or_else(truncated)?;
        let meta_len = fields.u32().and_then(|len| usize::try_from(len).ok());
        let meta_len = meta_len.filter(|len| *len <= META_BYTES_MAX);
        let meta_len = meta_len.ok_or_else(|| self.corrupt("its header is unreadable"))?;
        let rest = self.read_bytes(meta_len + 4)?;
        header.extend_from_slice(&rest);
        let body = codec::verify_checksum(&header);
        let body = body.ok_or_else(|| self.corrupt("checksum mismatch in its header"))?;
        let meta = Bytes::copy_from_slice(body.split_at(HEADER_BYTES).1);
        self.hash.write(&header);
        Ok(Header { index, term, meta })
    }

    /// Reads the next item, if there is one.
    fn item(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let Some(len) = self.start_item()? else { return Ok(None) };
        // The length is not trusted, so allocate as the bytes arrive.
        let mut item = Vec::with_capacity(len.min(BLOCK_BYTES_MAX));
        self.consume(len, |part| item.extend_from_slice(part))?;
        Ok(Some(item))
    }

    /// Counts the next item and returns its length, if there is one.
    fn start_item(&mut self) -> Result<Option<usize>, Error> {
        if self.block_at == self.block.len() && !self.next_block()? {
            return Ok(None);
        }
        let mut encoded = Vec::with_capacity(4);
        self.consume(4, |part| encoded.extend_from_slice(part))?;
        self.item_count += 1;
        let len = FieldReader(&encoded).u32().and_then(|len| usize::try_from(len).ok());
        len.map(Some).ok_or_else(|| self.corrupt("an item is too long"))
    }

    /// Passes the next `len` bytes of the item stream to `sink`, in one part per block.
    fn consume(&mut self, mut len: usize, mut sink: impl FnMut(&[u8])) -> Result<(), Error> {
        while len > 0 {
            if self.block_at == self.block.len() && !self.next_block()? {
                return Err(self.corrupt("it ends within an item"));
            }
            let (_, rest) = self.block.split_at(self.block_at);
            let part = rest.get(..len).unwrap_or(rest);
            sink(part);
            self.block_at += part.len();
            self.bytes += part.len() as u64;
            len -= part.len();
        }
        Ok(())
    }

    /// Reads the next block. Returns `false` after it has read and verified the footer.
    fn next_block(&mut self) -> Result<bool, Error> {
        let mut frame = self.read_bytes(1)?;
        match frame.first() {
            Some(&BLOCK) => {}
            Some(&FOOTER) => return self.read_footer(frame).map(|()| false),
            _ => return Err(self.corrupt("a block has an unknown kind")),
        }
        frame.append(&mut self.read_bytes(BLOCK_HEADER_BYTES - 1)?);
        let len = FieldReader(frame.split_at(1).1).u32();
        let len = len.and_then(|len| usize::try_from(len).ok());
        let len = len.filter(|len| (1..=BLOCK_BYTES_MAX).contains(len));
        let len = len.ok_or_else(|| self.corrupt("a block has an impossible length"))?;
        frame.append(&mut self.read_bytes(len + 4)?);
        if codec::verify_checksum(&frame).is_none() {
            return Err(self.corrupt("checksum mismatch in a block"));
        }
        self.hash.write(&frame);
        frame.truncate(BLOCK_HEADER_BYTES + len);
        self.block = frame;
        self.block_at = BLOCK_HEADER_BYTES;
        Ok(true)
    }

    fn read_footer(&mut self, mut frame: Vec<u8>) -> Result<(), Error> {
        frame.append(&mut self.read_bytes(FOOTER_BYTES + 4)?);
        let body = codec::verify_checksum(&frame);
        let body = body.ok_or_else(|| self.corrupt("checksum mismatch in its footer"))?;
        let mut fields = FieldReader(body.split_at(1).1);
        let found =
            (Some(self.item_count), Some(self.bytes), Some(self.hash.finish128().as_u128()));
        if (fields.u64(), fields.u64(), fields.u128()) != found {
            return Err(self.corrupt("its content does not match its footer"));
        }
        match self.file.read(&mut [0]) {
            Ok(0) => {}
            Ok(_) => return Err(self.corrupt("it has extra bytes after its footer")),
            Err(e) => return Err(self.io(&e)),
        }
        self.ended = true;
        Ok(())
    }

    /// Reads exactly `len` bytes. The caller must have bounded `len`.
    fn read_bytes(&mut self, len: usize) -> Result<Vec<u8>, Error> {
        let mut bytes = vec![0; len];
        let read = fsutil::before_read(&self.path).and_then(|()| self.file.read_exact(&mut bytes));
        read.map_err(|e| match e.kind() {
            io::ErrorKind::UnexpectedEof => self.corrupt("it is truncated"),
            _ => self.io(&e),
        })?;
        Ok(bytes)
    }

    fn corrupt(&self, detail: &str) -> Error {
        Error::corrupt(Subject::Snapshot, &self.path, detail)
    }

    fn io(&self, cause: &io::Error) -> Error {
        Error::io(Subject::Snapshot, Action::Read, &self.path, cause)
    }
}

impl Iterator for Items {
    type Item = Result<Vec<u8>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let item = self.item();
        self.ended |= item.is_err();
        item.transpose()
    }
}
