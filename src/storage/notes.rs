//! What a replica keeps beside its identity: the `NOTES` file.
//!
//! An older version knows no such file and leaves it where it is, so it says whose notes they are.
//! Nothing in it is needed to read what is stored: a file that is missing or damaged says nothing.

use std::path::Path;
use std::{fs, io};

use super::codec::{self, Fields};
use super::error::{Error, Subject, Verb};
use super::fsutil;
use super::identity::Identity;

const MAGIC: &[u8; 8] = b"QG-NOTES";
/// Clusters that are remembered as replaced.
const REPLACED_MAX: usize = 64;
/// Longer texts are cut.
const TEXT_BYTES_MAX: usize = 4096;

/// Where a cluster comes from. It never changes once the cluster is settled.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Claim {
    /// The clusters that this one took the place of, the newest first.
    pub(crate) replaces: Vec<[u8; 16]>,
    /// Groups that it held when it was settled.
    pub(crate) groups: u64,
    /// The replica that it began on.
    pub(crate) name: String,
    /// Whether it goes on, whoever turns up later with a cluster of one.
    pub(crate) settled: bool,
}

/// Since when a version that supports a log format has used this disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Upgraded {
    pub(crate) format: u32,
    /// Nanoseconds since the Unix epoch.
    pub(crate) at_nanos: i64,
    /// The last Raft term in which that version ran.
    pub(crate) term: u64,
}

/// What a replica keeps for itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Notes {
    /// How many times Raft was started on this disk, or a copy of it.
    pub(crate) incarnation: u64,
    /// The --cluster.bootstrap-expect that the cluster was told last.
    pub(crate) expect: u64,
    /// Not empty: why this disk must not be gone on with.
    pub(crate) distrusted: String,
    /// Not empty: who has taken the place of this cluster.
    pub(crate) replaced: String,
    pub(crate) claim: Claim,
    pub(crate) upgraded: Option<Upgraded>,
}

/// Reads the notes of this replica; of another one they say nothing.
pub(super) fn read(path: &Path, of: &Identity) -> Result<Notes, Error> {
    let content = match fs::read(path) {
        Err(err) if err.kind() == io::ErrorKind::NotFound => return Ok(Notes::default()),
        read => read.map_err(|err| Error::io(Subject::Notes, Verb::Read, path, &err))?,
    };
    Ok(parse(&content, of).unwrap_or_default())
}

/// What follows the last field is of a newer version.
fn parse(content: &[u8], of: &Identity) -> Option<Notes> {
    let mut fields = Fields(codec::unseal(content)?);
    let theirs = (fields.array()?, fields.array()?, fields.u64()?);
    if theirs != (*MAGIC, of.cluster, of.node) {
        return None;
    }
    let (incarnation, expect) = (fields.u64()?, fields.u64()?);
    let (distrusted, replaced) = (text(&mut fields)?, text(&mut fields)?);
    let (groups, name, settled) = (fields.u64()?, text(&mut fields)?, fields.array()? == [1]);
    let before = (0..fields.u16()?).map(|_| fields.array()).collect::<Option<_>>()?;
    let claim = Claim { replaces: before, groups, name, settled };
    let upgraded = upgraded(&mut fields);
    Some(Notes { incarnation, expect, distrusted, replaced, claim, upgraded })
}

/// Older versions do not write it. Format 0 stands for none.
fn upgraded(fields: &mut Fields<'_>) -> Option<Upgraded> {
    let format = Some(u32::from_le_bytes(fields.array()?)).filter(|format| *format > 0)?;
    Some(Upgraded { format, at_nanos: fields.u64()?.cast_signed(), term: fields.u64()? })
}

fn text(fields: &mut Fields<'_>) -> Option<String> {
    String::from_utf8(fields.short_bytes()?.to_vec()).ok()
}

/// Writes the file durably and atomically.
pub(super) fn write(path: &Path, of: &Identity, notes: &Notes) -> Result<(), Error> {
    let Notes { incarnation, expect, distrusted, replaced, claim, upgraded } = notes;
    let mut out = MAGIC.to_vec();
    out.extend_from_slice(&of.cluster);
    for number in [of.node, *incarnation, *expect] {
        out.extend_from_slice(&number.to_le_bytes());
    }
    put_text(&mut out, distrusted);
    put_text(&mut out, replaced);
    out.extend_from_slice(&claim.groups.to_le_bytes());
    put_text(&mut out, &claim.name);
    out.push(claim.settled.into());
    let before = claim.replaces.len().min(REPLACED_MAX);
    out.extend_from_slice(&u16::try_from(before).unwrap_or(0).to_le_bytes());
    claim.replaces.iter().take(before).for_each(|id| out.extend_from_slice(id));
    let upgraded = upgraded.unwrap_or(Upgraded { format: 0, at_nanos: 0, term: 0 });
    out.extend_from_slice(&upgraded.format.to_le_bytes());
    out.extend_from_slice(&upgraded.at_nanos.to_le_bytes());
    out.extend_from_slice(&upgraded.term.to_le_bytes());
    codec::seal(&mut out);
    fsutil::replace_file(path, &out)
        .map_err(|err| Error::io(Subject::Notes, Verb::Write, path, &err))
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    let (text, _) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
    codec::put_short_bytes(out, text.as_bytes()).expect("it was cut");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        Identity { cluster: [7; 16], node: 42, name: "gate-0".into() }
    }

    fn notes() -> Notes {
        let claim = Claim {
            replaces: vec![[1; 16], [2; 16]],
            groups: 12,
            name: "gate-0".to_owned(),
            settled: true,
        };
        let (distrusted, replaced) = ("an old copy".to_owned(), "by gate-1".to_owned());
        let upgraded = Some(Upgraded { format: 4, at_nanos: 1 << 60, term: 7 });
        Notes { incarnation: 3, expect: 5, distrusted, replaced, claim, upgraded }
    }

    #[test]
    fn what_was_written_is_read_and_damage_says_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("NOTES");
        assert_eq!(read(&path, &identity()).unwrap(), Notes::default());
        write(&path, &identity(), &notes()).unwrap();
        assert_eq!(read(&path, &identity()).unwrap(), notes());
        let good = fs::read(&path).unwrap();
        for offset in 0..good.len() {
            let mut spoiled = good.clone();
            spoiled[offset] ^= 1;
            fs::write(&path, &spoiled).unwrap();
            assert_eq!(read(&path, &identity()).unwrap(), Notes::default(), "{offset}");
            fs::write(&path, &good[..offset]).unwrap();
            assert_eq!(read(&path, &identity()).unwrap(), Notes::default(), "cut at {offset}");
        }
    }

    #[test]
    fn notes_of_another_replica_say_nothing_and_what_is_too_long_is_cut() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("NOTES");
        write(&path, &identity(), &notes()).unwrap();
        for other in
            [Identity { node: 43, ..identity() }, Identity { cluster: [8; 16], ..identity() }]
        {
            assert_eq!(read(&path, &other).unwrap(), Notes::default());
        }
        let mut long = notes();
        long.distrusted = "ä".repeat(TEXT_BYTES_MAX);
        long.claim.replaces = vec![[9; 16]; 1000];
        write(&path, &identity(), &long).unwrap();
        let kept = read(&path, &identity()).unwrap();
        assert_eq!(kept.distrusted.len(), TEXT_BYTES_MAX);
        assert_eq!(kept.claim.replaces.len(), REPLACED_MAX);
    }

    /// A later version adds fields at the end.
    #[test]
    fn fields_of_a_newer_version_are_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("NOTES");
        write(&path, &identity(), &notes()).unwrap();
        let mut content = codec::unseal(&fs::read(&path).unwrap()).unwrap().to_vec();
        content.extend_from_slice(b"more");
        codec::seal(&mut content);
        fs::write(&path, &content).unwrap();
        assert_eq!(read(&path, &identity()).unwrap(), notes());
    }
}
