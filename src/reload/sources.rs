//! Reads configuration files, and records their contents and problems.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use super::yaml;
use crate::limits::CONFIG_FILE_BYTES_MAX;

/// A file that cannot be read, or whose contents are invalid.
#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", .path.display())]
pub(crate) struct FileError {
    path: PathBuf,
    source: Cause,
}

/// An error of any loader.
pub(crate) type Cause = Box<dyn std::error::Error + Send + Sync>;

/// Reads and tracks the files from which one value is loaded.
#[derive(Default)]
pub(crate) struct Sources {
    /// The contents as read; `None` for a file that is unreadable or not a regular file.
    files: BTreeMap<PathBuf, Option<Vec<u8>>>,
    /// The last usable text of each file. It starts as that of the active value.
    texts: BTreeMap<PathBuf, String>,
    is_reload: bool,
    errors: Vec<String>,
    warnings: Vec<String>,
}

impl Sources {
    /// Sources for the next version, which unlike the initial load accepts only regular files.
    pub(super) fn for_reload(&self) -> Sources {
        let mut texts = self.texts.clone();
        texts.retain(|path, _| self.files.contains_key(path));
        Sources { texts, is_reload: true, ..Sources::default() }
    }

    /// Reads an entire file.
    pub(crate) fn bytes(&mut self, path: &Path) -> Result<Vec<u8>, FileError> {
        let is_regular = path.is_file();
        // A pipe can be read only once; a second read would block.
        let read = if self.is_reload && !is_regular && path.exists() {
            Err(io::Error::other(
                "not a regular file, so it is read only at start-up; restart to apply changes",
            ))
        } else {
            read_bounded(path)
        };
        let content = read.as_ref().ok().filter(|_| is_regular).cloned();
        self.files.entry(path.to_owned()).or_insert(content);
        read.map_err(with_path(path))
    }

    /// Reads a text file, with Windows encodings and line endings normalized.
    pub(crate) fn text(&mut self, path: &Path) -> Result<String, FileError> {
        let text = decode_text(&self.bytes(path)?).map_err(with_path(path))?;
        // A full disk or a failed `command > file` leaves an empty file.
        if text.trim().is_empty() && !self.previous_text(path).trim().is_empty() {
            return Err(with_path(path)(
                "has become empty (failed write?), so its previous contents stay in effect",
            ));
        }
        self.texts.insert(path.to_owned(), text.clone());
        Ok(text)
    }

    /// The text of a file in the active value, until it is read again. Empty at start-up.
    pub(crate) fn previous_text(&self, path: &Path) -> String {
        self.texts.get(path).cloned().unwrap_or_default()
    }

    /// Parses a file with a single YAML document. An empty file is an empty mapping.
    pub(crate) fn yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, FileError> {
        self.parse_yaml(path, |text| text)
    }

    /// Like [`Sources::yaml`], for entries that grant more without their last lines. If the file is the
    /// start of an earlier version, `remove_widened` gets both, and returns whether it removed an entry.
    pub(crate) fn yaml_with_restrictions<T: DeserializeOwned>(
        &mut self,
        path: &Path,
        remove_widened: fn(&mut T, &T) -> bool,
    ) -> Result<T, FileError> {
        let previous = self.previous_text(path);
        let mut value = self.yaml(path)?;
        if self.texts.get(path).is_some_and(|text| previous.starts_with(text)) {
            if yaml::parse(&previous).is_ok_and(|complete| remove_widened(&mut value, &complete)) {
                self.report(with_path(path)(
                    "the last entry looks truncated and is ignored, because it has lost a \
                     restriction; if it is complete, add a comment below it",
                ));
            }
            self.texts.insert(path.to_owned(), previous);
        }
        Ok(value)
    }

    /// Parses the first YAML document of a file and ignores the rest, as Prometheus does.
    pub(crate) fn first_yaml<T: DeserializeOwned>(&mut self, path: &Path) -> Result<T, FileError> {
        let value = self.parse_yaml(path, yaml::first_document)?;
        if let Some(line) = self.texts.get(path).and_then(|text| yaml::second_document_line(text)) {
            self.warn(with_path(path)(format!(
                "line {line} and the rest are ignored, because only the first YAML document \
                 counts; remove the `---` or `...` above it"
            )));
        }
        Ok(value)
    }

    /// Parses the `part` of a file's text.
    fn parse_yaml<T: DeserializeOwned>(
        &mut self,
        path: &Path,
        part: fn(&str) -> &str,
    ) -> Result<T, FileError> {
        let previous = self.previous_text(path);
        let text = self.text(path)?;
        let value = yaml::parse(part(&text)).map_err(with_path(path))?;
        // Half a value can grant more than the whole: `ci-*` of `ci-*-test`.
        let Some(complete) = yaml::without_truncated_line(&text, &previous) else {
            return Ok(value);
        };
        self.texts.insert(path.to_owned(), previous);
        let why = "the last line looks truncated and is ignored; if it is complete, add a newline";
        self.report(with_path(path)(why));
        yaml::parse(part(complete)).map_err(|_| with_path(path)(why))
    }

    /// Records an error that a reload has worked around.
    pub(crate) fn report(&mut self, error: impl Display) {
        self.errors.push(error.to_string());
    }

    /// Returns the `loaded` part. If it is invalid, start-up fails, and a reload reports the error
    /// and uses `fallback`.
    pub(crate) fn recover<T, E: Display>(
        &mut self,
        loaded: Result<T, E>,
        fallback: Option<T>,
    ) -> Result<T, E> {
        match (loaded, fallback) {
            (Err(error), Some(fallback)) if self.is_reload => {
                self.report(error);
                Ok(fallback)
            }
            (loaded, _) => loaded,
        }
    }

    /// Records a warning, which is logged before the value takes effect.
    pub(crate) fn warn(&mut self, warning: impl Display) {
        self.warnings.push(warning.to_string());
    }

    pub(super) fn errors(&self) -> &[String] {
        &self.errors
    }

    pub(super) fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether a file now has other contents than when it was read.
    pub(super) fn has_changed(&self) -> bool {
        let read = |path: &Path| path.is_file().then(|| read_bounded(path).ok()).flatten();
        self.files.iter().any(|(path, content)| read(path) != *content)
    }

    /// Whether both read the same contents, with the same result.
    pub(super) fn is_same_version(&self, other: &Sources) -> bool {
        self.files == other.files && self.errors == other.errors
    }
}

/// Returns a function that attributes an error to the file at `path`, for `map_err`.
pub(crate) fn with_path<E: Into<Cause>>(path: &Path) -> impl Fn(E) -> FileError {
    move |err| FileError { path: path.to_owned(), source: err.into() }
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
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // UTF-32 has NUL bytes, and so do unwritten blocks after a crash. YAML would end at the first.
    if is_malformed || text.contains('\0') {
        return Err("not UTF-8 or UTF-16 text; save it as UTF-8");
    }
    Ok(text.replace("\r\n", "\n"))
}
