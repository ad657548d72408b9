//! Runs system tools such as `ip` and `mount`.

use std::process::{Command, Stdio};

use super::super::error::Error;
use crate::ctl::one_line;

/// Runs a program. If it fails, the error has its command line and standard error.
pub(super) fn run(program: &str, args: &[&str]) -> Result<(), Error> {
    let output = Command::new(program).args(args).stdin(Stdio::null()).output();
    let output =
        output.map_err(|err| Error::Tool { command: program.to_owned(), why: err.to_string() })?;
    if output.status.success() {
        return Ok(());
    }
    let why = one_line(&String::from_utf8_lossy(&output.stderr));
    // Leave an inline script (after `-e` or `-c`) out of the error.
    let words: Vec<&str> =
        args.iter().copied().take_while(|arg| !matches!(*arg, "-e" | "-c")).collect();
    Err(Error::Tool { command: format!("{program} {}", words.join(" ")), why })
}

/// Fails unless this process runs as root.
pub(super) fn require_root() -> Result<(), Error> {
    if rustix::process::geteuid().is_root() { Ok(()) } else { Err(Error::Needs("root")) }
}
