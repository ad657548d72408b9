//! The `ADDRESSES` file: lines of text with the members' last known IP addresses, and a checksum.
//!
//! It is a hint for a start during a DNS outage, and not part of the replica's data.

use super::codec;
use super::data_dir::DataDir;
use super::error::{Error, Subject};

const NAME: &str = "ADDRESSES";
const MAGIC: &[u8] = b"QG-ADDR1\n";

impl DataDir {
    /// Reads the lines. `None`: the file is missing, unreadable or corrupt.
    pub(crate) fn address_hints(&self) -> Option<String> {
        let content = self.read_file(NAME, Subject::DataDir).ok()??;
        String::from_utf8(codec::verify_checksum(&content)?.strip_prefix(MAGIC)?.to_vec()).ok()
    }

    /// Replaces the lines, durably and atomically.
    pub(crate) fn write_address_hints(&self, lines: &str) -> Result<(), Error> {
        self.write_checksummed(NAME, Subject::DataDir, [MAGIC, lines.as_bytes()].concat())
    }
}
