//! Reads configuration files, and records their metadata and contents to detect changes.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use super::yaml;
use crate::limits::CONFIG_FILE_BYTES_MAX;

/// Reads and tracks the files from which one value is loaded. Errors start with the file's path.
#[derive(Default)]
pub(crate) struct Sources {
    files: BTreeMap<PathBuf, Source>,
    is_reload: bool,
}

struct Source {
    /// Taken before the file was read.
    stamp: Option<Stamp>,
    content: Vec<u8>,
}

/// Metadata that changes when a regular file is modified or replaced, or its symlink is retargeted.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stamp {
    inode: (u64, u64),
    size: u64,
    times: [i64; 4],
}

impl Stamp {
    /// `None` if `path` is missing, inaccessible or not a regular file.
    fn read(path: &Path) -> Option<Stamp> {
        let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
        Some(Stamp { inode: (file.dev(), file.ino()), size: file.size(), times })
    }
}

/// The stamps of a set of files at one point in time.
#[derive(PartialEq, Eq)]
pub(super) struct Stamps(Vec<(PathBuf, Option<Stamp>)>);

impl Stamps {
    /// Reads the current stamps of the same files.
    pub(super) fn refreshed(&self) -> Stamps {
        Stamps(self.0.iter().map(|(path, _)| (path.clone(), Stamp::read(path))).collect())
    }
}

impl Sources {
    /// Sources for a reload, which unlike the initial load accepts only regular files.
    pub(super) fn for_reload() -> Sources {
        Sources { files: BTreeMap::new(), is_reload: true }
    }

    /// Reads an entire file.
    pub(crate) fn bytes(&mut self, path: &Path) -> Result<Vec<u8>, String> {
        let stamp = Stamp::read(path);
        // A pipe can be read only once; a second read would block.
        let read = if self.is_reload && stamp.is_none() && path.exists() {
            Err(io::Error::other(
                "not a regular file, so it is read only at start-up; restart to apply changes",
            ))
        } else {
            read_bounded(path)
        };
        let content = read.as_ref().cloned().unwrap_or_default();
        self.files.entry(path.to_owned()).or_insert(Source { stamp, content });
        read.map_err(with_path(path))
    }

    /// Reads a text file, with Windows encodings and line endings normalized.
    pub(crate) fn text(&mut self, path: &Path) -> Result<String, String> {
        decode_text(&self.bytes(path)?).map_err(with_path(path))
    }

    /// Parses a file with a single YAML document. An empty file is an empty mapping.
    pub(crate) fn yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, String> {
        yaml::parse(&self.text(path)?).map_err(with_path(path))
    }

    /// Parses the first YAML document of a file and ignores the rest, as Prometheus does.
    pub(crate) fn first_yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, String> {
        yaml::parse(yaml::first_document(&self.text(path)?)).map_err(with_path(path))
    }

    pub(super) fn stamps(&self) -> Stamps {
        Stamps(self.files.iter().map(|(path, file)| (path.clone(), file.stamp)).collect())
    }

    /// Fails if a file has become empty, as a full disk or a failed `command > file` leaves it.
    pub(super) fn check_none_emptied(&self, before: &Sources) -> Result<(), String> {
        match self.shortened(before).find(|(_, new, _)| new.content.is_empty()) {
            Some((path, ..)) => Err(format!(
                "{}: has become empty (failed write?); if this is intended, add a comment to the file",
                path.display()
            )),
            None => Ok(()),
        }
    }

    /// Whether a file was overwritten in place with a prefix of its previous contents.
    pub(super) fn is_truncated(&self, before: &Sources) -> bool {
        let inode = |file: &Source| file.stamp.map(|stamp| stamp.inode);
        self.shortened(before)
            .any(|(_, new, old)| inode(new) == inode(old) && old.content.starts_with(&new.content))
    }

    /// The files that are shorter than in `before`, as (path, new, old).
    fn shortened<'a>(
        &'a self,
        before: &'a Sources,
    ) -> impl Iterator<Item = (&'a PathBuf, &'a Source, &'a Source)> {
        let both = |(path, new)| Some((path, new, before.files.get::<PathBuf>(path)?));
        let files = self.files.iter().filter_map(both);
        files.filter(|(_, new, old)| new.content.len() < old.content.len())
    }
}

/// Returns a function that prefixes an error with `path`, for `map_err`.
pub(crate) fn with_path<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |err| format!("{}: {err}", path.display())
}

fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(CONFIG_FILE_BYTES_MAX as u64 + 1).read_to_end(&mut content)?;
    if content.len() > CONFIG_FILE_BYTES_MAX {
        return Err(io::Error::other(format!("file is larger than {CONFIG_FILE_BYTES_MAX} bytes")));
    }
    Ok(content)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, and converts CRLF to LF.
pub(crate) fn decode_text(bytes: &[u8]) -> Result<String, &'static str> {
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    // A crash leaves NUL bytes in unwritten blocks, and the YAML parser would stop at the first.
    let text = text.filter(|text| !text.contains('\0'));
    Ok(text.ok_or("not UTF-8 or UTF-16 text")?.replace("\r\n", "\n"))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    char::decode_utf16(pairs.iter().copied().map(unit)).map(Result::ok).collect()
}
