//! Runs system tools.

use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a tool to completion. Returns its stdout, or its stderr as the error.
pub(crate) fn run(tool: &str, args: &[&str]) -> Result<String, String> {
    run_with_input(tool, args, "")
}

/// Like `run`, with `input` on stdin.
pub(crate) fn run_with_input(tool: &str, args: &[&str], input: &str) -> Result<String, String> {
    let failed = |why: &dyn std::fmt::Display| format!("{tool} {}: {why}", args.join(" "));
    let mut child = Command::new(tool)
        .args(args)
        .env("PATH", path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|err| failed(&err))?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(input.as_bytes()).map_err(|err| failed(&err))?;
    }
    let output = child.wait_with_output().map_err(|err| failed(&err))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(failed(&String::from_utf8_lossy(&output.stderr).trim()))
}

/// `PATH` plus the `sbin` directories, which a non-root user's `PATH` may lack.
fn path() -> String {
    format!("{}:/usr/local/sbin:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default())
}

/// Whether a tool is installed.
pub(crate) fn installed(tool: &str) -> bool {
    path().split(':').any(|dir| Path::new(dir).join(tool).is_file())
}

pub(crate) fn is_root() -> bool {
    std::fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
}

/// Copies the contents of a directory into `to`, which is created if missing.
pub(crate) fn copy_dir(from: &Path, to: &Path) -> Result<(), String> {
    let (from, to) = (from.join(".").display().to_string(), to.display().to_string());
    run("cp", &["-a", &from, &to]).map(drop)
}
