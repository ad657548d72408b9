//! Reading files, and remembering how they were.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use crate::limits::CONFIG_FILE_BYTES_MAX;

/// The files that one value is made of. Errors begin with the file's path.
#[derive(Default)]
pub(crate) struct Sources {
    files: BTreeMap<PathBuf, Source>,
    is_reload: bool,
}

struct Source {
    /// From before it was read.
    stamp: Option<Stamp>,
    content: Vec<u8>,
}

/// What changes when a regular file does, or the link that leads to it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stamp {
    inode: (u64, u64),
    size: u64,
    times: [i64; 4],
}

impl Stamp {
    fn of(path: &Path) -> Option<Stamp> {
        let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
        Some(Stamp { inode: (file.dev(), file.ino()), size: file.size(), times })
    }
}

/// How some files were at one time.
#[derive(PartialEq, Eq)]
pub(super) struct Stamps(Vec<(PathBuf, Option<Stamp>)>);

impl Stamps {
    /// How the same files are now.
    pub(super) fn again(&self) -> Stamps {
        Stamps(self.0.iter().map(|(path, _)| (path.clone(), Stamp::of(path))).collect())
    }
}

impl Sources {
    pub(super) fn of_reload() -> Sources {
        Sources { files: BTreeMap::new(), is_reload: true }
    }

    /// All of a file.
    pub(crate) fn bytes(&mut self, path: &Path) -> Result<Vec<u8>, String> {
        let stamp = Stamp::of(path);
        // A pipe gives its content once, and would be waited for the next time.
        let read = if self.is_reload && stamp.is_none() && path.exists() {
            Err(io::Error::other("not a regular file"))
        } else {
            read_bounded(path)
        };
        let content = read.as_ref().cloned().unwrap_or_default();
        self.files.entry(path.to_owned()).or_insert(Source { stamp, content });
        read.map_err(|error| format!("{}: {error}", path.display()))
    }

    /// A file's text with plain line ends, also of one that was written on Windows.
    pub(crate) fn text(&mut self, path: &Path) -> Result<String, String> {
        text_of(&self.bytes(path)?).map_err(|why| format!("{}: {why}", path.display()))
    }

    /// A file of one document; one without content is an empty mapping.
    pub(crate) fn yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, String> {
        super::yaml::parse(&self.text(path)?)
            .map_err(|error| format!("{}: {error}", path.display()))
    }

    /// The same as Prometheus and its kin read it, who do not look at what follows the first document.
    pub(crate) fn first_yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, String> {
        super::yaml::parse(super::yaml::first_document(&self.text(path)?))
            .map_err(|error| format!("{}: {error}", path.display()))
    }

    pub(super) fn stamps(&self) -> Stamps {
        Stamps(self.files.iter().map(|(path, file)| (path.clone(), file.stamp)).collect())
    }

    /// A full disk, or a failed command before `>`, leaves a file without a byte, and for good.
    pub(super) fn none_emptied(&self, before: &Sources) -> Result<(), String> {
        match self.shortened(before).find(|(_, now, _)| now.content.is_empty()) {
            Some((path, ..)) => Err(format!(
                "{}: has become empty, as after a failed write; if that is meant, put a comment into it",
                path.display()
            )),
            None => Ok(()),
        }
    }

    /// Whether a file was written over with a beginning of what it held.
    pub(super) fn is_cut(&self, before: &Sources) -> bool {
        let inode = |file: &Source| file.stamp.map(|stamp| stamp.inode);
        self.shortened(before)
            .any(|(_, now, was)| inode(now) == inode(was) && was.content.starts_with(&now.content))
    }

    fn shortened<'a>(
        &'a self,
        before: &'a Sources,
    ) -> impl Iterator<Item = (&'a PathBuf, &'a Source, &'a Source)> {
        let both = |(path, now)| Some((path, now, before.files.get::<PathBuf>(path)?));
        let files = self.files.iter().filter_map(both);
        files.filter(|(_, now, was)| now.content.len() < was.content.len())
    }
}

fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(CONFIG_FILE_BYTES_MAX as u64 + 1).read_to_end(&mut content)?;
    if content.len() > CONFIG_FILE_BYTES_MAX {
        return Err(io::Error::other(format!("longer than {CONFIG_FILE_BYTES_MAX} bytes")));
    }
    Ok(content)
}

/// Text as editors save it, with plain line ends.
pub(crate) fn text_of(bytes: &[u8]) -> Result<String, &'static str> {
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    // A crash leaves zeros where blocks were not written, and YAML would end at the first.
    let text = text.filter(|text| !text.contains('\0'));
    Ok(text.ok_or("not text in UTF-8 or UTF-16")?.replace("\r\n", "\n"))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    char::decode_utf16(pairs.iter().copied().map(unit)).map(Result::ok).collect()
}
