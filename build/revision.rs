//! Finds the git revision of the source by reading files, so that git need not be installed.

use std::path::{Path, PathBuf};

/// A commit hash, and the paths that change when another commit is checked out.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Revision {
    pub(crate) hash: String,
    pub(crate) watched_paths: Vec<PathBuf>,
}

/// Returns the revision of the source in a packaged crate or at the root of a git checkout.
pub(crate) fn find(source: &Path) -> Option<Revision> {
    from_package(source).or_else(|| from_checkout(source))
}

/// Reads the revision that `cargo package` recorded.
fn from_package(source: &Path) -> Option<Revision> {
    let vcs_info = source.join(".cargo_vcs_info.json");
    let text = read(&vcs_info)?;
    let (_, value) = text.split_once("\"sha1\"")?;
    let hash = hash(value.split('"').nth(1)?)?;
    Some(Revision { hash, watched_paths: vec![vcs_info] })
}

fn from_checkout(source: &Path) -> Option<Revision> {
    let git = git_dir(source)?;
    let head = git.join("HEAD");
    let text = read(&head)?;
    let Some(name) = text.strip_prefix("ref: ") else {
        return Some(Revision { hash: hash(&text)?, watched_paths: vec![head] });
    };
    // Each worktree has its own HEAD, but all share the branches.
    let common = read(&git.join("commondir")).map_or_else(|| git.clone(), |path| git.join(path));
    let branch = common.join(name);
    if let Some(hash) = read(&branch).as_deref().and_then(hash) {
        return Some(Revision { hash, watched_paths: vec![head, branch] });
    }
    let packed = common.join("packed-refs");
    let hash = read(&packed)?.lines().find_map(|line| {
        let (value, ref_name) = line.split_once(' ')?;
        (ref_name == name).then(|| hash(value)).flatten()
    })?;
    // The next commit creates a loose ref file, in a directory that may not exist yet.
    let dir = branch.ancestors().skip(1).find(|dir| dir.is_dir())?.to_owned();
    Some(Revision { hash, watched_paths: vec![head, packed, dir] })
}

/// Returns the git directory. Parents are not searched: they may belong to another project.
fn git_dir(source: &Path) -> Option<PathBuf> {
    let git = source.join(".git");
    if git.is_dir() {
        return Some(git);
    }
    Some(source.join(read(&git)?.strip_prefix("gitdir: ")?))
}

fn read(path: &Path) -> Option<String> {
    Some(std::fs::read_to_string(path).ok()?.trim_end().to_owned())
}

fn hash(text: &str) -> Option<String> {
    let is_hash = text.len() >= 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| text.to_owned())
}
