//! The `WITNESS` file: the log index that this replica knows to be durable on each peer.
//!
//! A replica whose disk was rolled back to an old copy cannot detect that, but its peers can. Their
//! knowledge must survive restarts. It may be stale, because it is only a lower bound.

use std::collections::BTreeMap;

use super::codec::{self, FieldReader};
use super::data_dir::DataDir;
use super::error::{Error, Subject};

const NAME: &str = "WITNESS";
const MAGIC: &[u8; 8] = b"QG-WITN1";

/// By node id, a lower bound of the log index that is durable on that peer.
pub(crate) type PeerDurableIndexes = BTreeMap<u64, u64>;

impl DataDir {
    /// Reads the file. Returns an empty map if it is missing or corrupt.
    pub(crate) fn peer_durable_indexes(&self) -> Result<PeerDurableIndexes, Error> {
        let content = self.read_file(NAME, Subject::PeerIndexes)?;
        Ok(content.and_then(|content| parse(&content)).unwrap_or_default())
    }

    /// Writes the file durably and atomically.
    pub(crate) fn write_peer_durable_indexes(
        &self,
        indexes: &PeerDurableIndexes,
    ) -> Result<(), Error> {
        let mut out = MAGIC.to_vec();
        for (node, index) in indexes {
            out.extend_from_slice(&node.to_le_bytes());
            out.extend_from_slice(&index.to_le_bytes());
        }
        self.write_checksummed(NAME, Subject::PeerIndexes, out)
    }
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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn round_trip_and_corruption_yields_an_empty_map() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let path = dir.path().join("WITNESS");
        assert!(data_dir.peer_durable_indexes().unwrap().is_empty());
        let indexes = PeerDurableIndexes::from([(7, 100), (u64::MAX, 3)]);
        data_dir.write_peer_durable_indexes(&indexes).unwrap();
        assert_eq!(data_dir.peer_durable_indexes().unwrap(), indexes);
        let good = fs::read(&path).unwrap();
        for offset in 0..good.len() {
            let mut corrupted = good.clone();
            corrupted[offset] ^= 1;
            fs::write(&path, &corrupted).unwrap();
            assert!(data_dir.peer_durable_indexes().unwrap().is_empty(), "{offset}");
            fs::write(&path, &good[..offset]).unwrap();
            assert!(data_dir.peer_durable_indexes().unwrap().is_empty(), "cut at {offset}");
        }
    }
}
