//! Runs system tools such as `ip` and `mount`.

use std::process::{Command, Stdio};

use crate::ctl::one_line;

/// Runs a program. If it fails, the error has its command line and standard error.
pub(super) fn run(program: &str, args: &[&str]) -> Result<(), String> {
    let output = Command::new(program).args(args).stdin(Stdio::null()).output();
    let output = output.map_err(|err| format!("`{program}`: {err}"))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = one_line(&String::from_utf8_lossy(&output.stderr));
    // Leave an inline script (after `-e` or `-c`) out of the error.
    let words: Vec<&str> =
        args.iter().copied().take_while(|arg| !matches!(*arg, "-e" | "-c")).collect();
    Err(format!("`{program} {}`: {stderr}", words.join(" ")))
}

/// Fails unless this process runs as root.
pub(super) fn require_root() -> Result<(), String> {
    if rustix::process::geteuid().is_root() { Ok(()) } else { Err("needs root".to_owned()) }
}
