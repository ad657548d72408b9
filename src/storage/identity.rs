//! The `IDENTITY` file. A replica's identity belongs to its disk, not to the machine or host name.

use std::path::Path;
use std::{fs, io};

use super::codec::{self, FieldReader};
use super::error::{Action, Error, Kind, Subject};
use super::fsutil;

const MAGIC: &[u8; 8] = b"QG-IDENT";
/// Version of the on-disk format. Older versions are read, newer ones are rejected.
pub(crate) const FORMAT: u32 = 1;
const NAME_BYTES_MAX: usize = 1024;

/// The cluster id of a replica that has not joined a cluster yet.
pub(crate) const NO_CLUSTER: [u8; 16] = [0; 16];

/// The cluster id, node id and name of the replica that owns a data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    /// Random cluster id; [`NO_CLUSTER`] until the replica has joined one.
    pub(crate) cluster: [u8; 16],
    /// Random node id. Never 0, and never reused for another disk.
    pub(crate) node: u64,
    /// The name shown to operators.
    pub(crate) name: String,
}

/// Reads the file; `None` when there is none.
pub(super) fn read(path: &Path) -> Result<Option<Identity>, Error> {
    let content = fsutil::if_found(fs::read(path));
    let content = content.map_err(Error::wrap(Subject::Identity, Action::Read, path))?;
    let Some(content) = content else { return Ok(None) };
    let corrupt = |detail| Error::corrupt(Subject::Identity, path, detail);
    let body = codec::verify_checksum(&content).ok_or_else(|| corrupt("checksum mismatch"))?;
    let mut fields = FieldReader(body);
    if fields.array() != Some(*MAGIC) {
        return Err(corrupt("it is not an identity file"));
    }
    let format = fields.u32().ok_or_else(|| corrupt("it is truncated"))?;
    if format > FORMAT {
        let detail = format!("its format is {format}, this version supports up to {FORMAT}");
        return Err(Error::new(Kind::UnknownFormat, Subject::Identity, Action::Read, path, detail));
    }
    let mut parse = || {
        let cluster = fields.array()?;
        let node = fields.u64()?;
        let name = fields.string()?;
        (node != 0 && fields.0.is_empty()).then_some(Identity { cluster, node, name })
    };
    parse().map(Some).ok_or_else(|| corrupt("its fields are invalid"))
}

/// Writes the file durably and atomically.
pub(super) fn write(path: &Path, identity: &Identity) -> Result<(), Error> {
    let io = Error::wrap(Subject::Identity, Action::Write, path);
    let invalid = |text: &str| io(io::Error::new(io::ErrorKind::InvalidInput, text));
    if identity.node == 0 {
        return Err(invalid("the node id is 0 (this is a bug)"));
    }
    if identity.name.len() > NAME_BYTES_MAX {
        return Err(invalid("the replica's name is longer than 1024 bytes (--cluster.name)"));
    }
    let mut out = MAGIC.to_vec();
    out.extend_from_slice(&FORMAT.to_le_bytes());
    out.extend_from_slice(&identity.cluster);
    out.extend_from_slice(&identity.node.to_le_bytes());
    codec::put_short_bytes(&mut out, identity.name.as_bytes()).expect("the length was checked");
    codec::append_checksum(&mut out);
    fsutil::replace_file(path, &out).map_err(io)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        Identity { cluster: [7; 16], node: 42, name: "gate-0".into() }
    }

    #[test]
    fn round_trip() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("IDENTITY");
        assert_eq!(read(&path).unwrap(), None);
        write(&path, &identity()).unwrap();
        assert_eq!(read(&path).unwrap(), Some(identity()));
        assert!(write(&path, &Identity { node: 0, ..identity() }).is_err());
        assert!(write(&path, &Identity { name: "x".repeat(2000), ..identity() }).is_err());
    }

    #[test]
    fn detects_every_bit_flip_and_truncation() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("IDENTITY");
        write(&path, &identity()).unwrap();
        let good = fs::read(&path).unwrap();
        for offset in 0..good.len() {
            for bit in 0..8 {
                let mut corrupted = good.clone();
                corrupted[offset] ^= 1 << bit;
                fs::write(&path, &corrupted).unwrap();
                assert_eq!(read(&path).unwrap_err().kind, Kind::Corrupt, "{offset} {bit}");
            }
            fs::write(&path, &good[..offset]).unwrap();
            assert_eq!(read(&path).unwrap_err().kind, Kind::Corrupt, "cut at {offset}");
        }
    }

    #[test]
    fn rejects_a_newer_format() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("IDENTITY");
        write(&path, &identity()).unwrap();
        let mut content = fs::read(&path).unwrap();
        content.truncate(content.len() - 4);
        content[8] = 9;
        codec::append_checksum(&mut content);
        fs::write(&path, &content).unwrap();
        let error = read(&path).unwrap_err();
        assert_eq!(error.kind, Kind::UnknownFormat);
        assert!(error.to_string().contains("its format is 9"), "{error}");
    }
}
