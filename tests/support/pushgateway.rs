//! The Prometheus Pushgateway that tests and benchmarks compare quorumgate with.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::process;

/// An installed Pushgateway binary.
pub(crate) struct Pushgateway {
    program: PathBuf,
    assets: PathBuf,
    version: String,
}

impl Pushgateway {
    /// The reference version: the one whose responses are recorded in `tests/data/compat`.
    pub(crate) const REFERENCE_VERSION: &'static str = "1.11.2";

    /// The Pushgateway whose Debian package is unpacked in `dir`.
    pub(crate) fn from_dir(dir: &Path) -> Pushgateway {
        let program = dir.join("usr/bin/prometheus-pushgateway");
        let assets = dir.join("usr/share/prometheus/pushgateway");
        Pushgateway { version: process::version(&program), program, assets }
    }

    pub(crate) fn is_reference(&self) -> bool {
        self.version == Pushgateway::REFERENCE_VERSION
    }

    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    /// The command that runs it on `addr`, without persistence unless `flags` name a file.
    pub(crate) fn command(&self, addr: SocketAddr, flags: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.arg(format!("--web.listen-address={addr}"));
        if !flags.iter().any(|flag| flag.starts_with("--persistence.file")) {
            command.arg("--persistence.file=");
        }
        if self.is_reference() {
            command.arg(format!("--web.local-assets={}", self.assets.display()));
        }
        // Debian builds it with Go's older TLS defaults; restore those of the official releases.
        if flags.iter().any(|flag| flag.starts_with("--web.config.file")) {
            let settings = "httpmuxgo121=0,httplaxcontentlength=0,tls10server=0,tls3des=0,tlsrsakex=0,tlsmlkem=1";
            command.env("GODEBUG", settings);
        }
        command.args(flags);
        command
    }
}
