//! Explains what to do when a URL is given in place of a file. No error repeats the URL, which may
//! contain a password.

use std::path::Path;

use super::Failure;

/// Whether an operand names a server instead of a file.
pub(super) fn is_url(operand: &str) -> bool {
    !Path::new(operand).exists() && (has_scheme(operand) || is_host_and_port(operand))
}

/// Returns the path of a file or directory to read.
pub(super) fn source(operand: &str) -> Result<&Path, Failure> {
    if !is_url(operand) {
        return Ok(Path::new(operand));
    }
    Err(Failure::Local(
        "cannot read from a URL: pass a local file. For a running quorumgate, create one with \
         `quorumgate ctl snapshot save FILE --endpoint URL`; for a Pushgateway, use \
         `quorumgate ctl group import URL`, or copy its --persistence.file; download any other file first"
            .to_owned(),
    ))
}

/// Returns the path to which a snapshot is written.
pub(super) fn destination(operand: &str) -> Result<&Path, Failure> {
    let path = Path::new(operand);
    if !has_scheme(operand) || path.parent().is_some_and(Path::exists) {
        return Ok(path);
    }
    Err(Failure::Local(
        "cannot write to a URL: pass a local file, or `-` to pipe the snapshot to an upload command; \
         select the cluster with --endpoint URL"
            .to_owned(),
    ))
}

fn has_scheme(operand: &str) -> bool {
    operand.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/'))
}

fn is_host_and_port(operand: &str) -> bool {
    let authority = operand.split('/').next().unwrap_or_default();
    authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}
