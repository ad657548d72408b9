//! Where a server is: an address and a folder of its own, on a real disk.

use std::fs::File;
use std::path::{Path, PathBuf};

use crate::common::bench_folder;

/// An empty folder below the target folder; removed on drop.
#[derive(Debug)]
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn new(name: &str) -> Folder {
        let path = bench_folder().join("data").join(format!("{}-{name}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        // Nothing of an earlier run may still be on its way to the disk.
        File::open(&path).unwrap().sync_all().unwrap();
        Folder(path)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}
