//! Builds and controls `sync.c`, a preloaded library that injects disk and DNS faults.

use std::path::{Path, PathBuf};

use super::root;
use super::tools::run;

/// Compiles the library into `dir` and returns its path.
pub(crate) fn build_library(dir: &Path) -> Result<String, String> {
    let source = root().join("tests/support/sync.c").display().to_string();
    let library = dir.join("sync.so").display().to_string();
    run("cc", &["-shared", "-fPIC", "-O1", "-o", &library, &source, "-ldl"])?;
    Ok(library)
}

/// The control file that switches the faults of one replica on and off.
#[derive(Debug, Clone)]
pub(crate) struct FaultSwitch(PathBuf);

impl FaultSwitch {
    pub(crate) fn new(dir: &Path, name: &str) -> FaultSwitch {
        FaultSwitch(dir.join(format!("{name}.fault")))
    }

    /// The environment variable that the replica needs, in addition to the library in `LD_PRELOAD`.
    pub(crate) fn env_var(&self) -> (&'static str, String) {
        ("QUORUMGATE_DISK_FAULT", self.0.display().to_string())
    }

    /// Starts one of the faults that `sync.c` lists, such as `hang` or `slow 500`.
    pub(crate) fn on(&self, fault: &str) {
        std::fs::write(&self.0, fault).unwrap();
    }

    /// Ends the fault.
    pub(crate) fn off(&self) {
        // Neither file exists if no fault was active.
        drop(std::fs::remove_file(&self.0));
        drop(std::fs::remove_file(self.0.with_extension("fault.fired")));
    }

    /// One character per call that the current fault has hit: `L` for the Raft log, otherwise `-`.
    pub(crate) fn fired(&self) -> String {
        std::fs::read_to_string(self.0.with_extension("fault.fired")).unwrap_or_default()
    }
}
