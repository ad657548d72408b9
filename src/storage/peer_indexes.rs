//! The `WITNESS` file: the log index that this replica knows to be durable on each peer.
//!
//! A replica whose disk was rolled back to an old copy cannot detect that, but its peers can. Their
//! knowledge must survive restarts. It may be stale, because it is only a lower bound.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::codec::{self, FieldReader};
use super::error::{Action, Error, Subject};
use super::fsutil;

const MAGIC: &[u8; 8] = b"QG-WITN1";

/// By node id, a lower bound of the log index that is durable on that peer.
pub(crate) type PeerDurableIndexes = BTreeMap<u64, u64>;

/// Reads the file. Returns an empty map if it is missing or corrupt.
pub(super) fn read(path: &Path) -> Result<PeerDurableIndexes, Error> {
    let content = fsutil::if_found(fs::read(path));
    let content = content.map_err(Error::wrap(Subject::PeerIndexes, Action::Read, path))?;
    Ok(content.and_then(|content| parse(&content)).unwrap_or_default())
}

fn parse(content: &[u8]) -> Option<PeerDurableIndexes> {
    let mut fields = FieldReader(codec::verify_checksum(content)?);
    if fields.array() != Some(*MAGIC) {
        return None;
    }
    let mut indexes = PeerDurableIndexes::new();
    while !fields.0.is_empty() {
        indexes.insert(fields.u64()?, fields.u64()?);
    }
    Some(indexes)
}

/// Writes the file durably and atomically.
pub(super) fn write(path: &Path, indexes: &PeerDurableIndexes) -> Result<(), Error> {
    let mut out = MAGIC.to_vec();
    for (node, index) in indexes {
        out.extend_from_slice(&node.to_le_bytes());
        out.extend_from_slice(&index.to_le_bytes());
    }
    codec::append_checksum(&mut out);
    fsutil::replace_file(path, &out).map_err(Error::wrap(Subject::PeerIndexes, Action::Write, path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trip_and_corruption_yields_an_empty_map() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("WITNESS");
        assert!(read(&path).unwrap().is_empty());
        let indexes = PeerDurableIndexes::from([(7, 100), (u64::MAX, 3)]);
        write(&path, &indexes).unwrap();
        assert_eq!(read(&path).unwrap(), indexes);
        let good = fs::read(&path).unwrap();
        for offset in 0..good.len() {
            let mut corrupted = good.clone();
            corrupted[offset] ^= 1;
            fs::write(&path, &corrupted).unwrap();
            assert!(read(&path).unwrap().is_empty(), "{offset}");
            fs::write(&path, &good[..offset]).unwrap();
            assert!(read(&path).unwrap().is_empty(), "cut at {offset}");
        }
    }
}
