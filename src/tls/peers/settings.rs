//! What the flags say about TLS between replicas, those of a replica and those of a tool alike.

use std::path::{Path, PathBuf};

/// The steps from plain to TLS. Replicas at neighbouring steps work together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Calls plain, answers both.
    Accept,
    /// Calls by TLS, answers both.
    Prefer,
    /// Nothing but TLS.
    Require,
}

/// By what members know each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Proof {
    Secret(PathBuf),
    Certificate { cert: PathBuf, key: PathBuf, ca: PathBuf, names: Vec<String> },
}

impl Proof {
    /// The same for a process that works in another folder.
    pub(crate) fn below(self, folder: &Path) -> Proof {
        match self {
            Proof::Secret(file) => Proof::Secret(folder.join(file)),
            Proof::Certificate { cert, key, ca, names } => {
                let [cert, key, ca] = [cert, key, ca].map(|file| folder.join(file));
                Proof::Certificate { cert, key, ca, names }
            }
        }
    }
}

/// Flags that fit together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PeerSettings {
    pub(crate) mode: Mode,
    pub(crate) proof: Proof,
}

/// The flags as they were given; empty: not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PeerFlags {
    pub(crate) secret_file: String,
    pub(crate) cert_file: String,
    pub(crate) key_file: String,
    pub(crate) ca_file: String,
    pub(crate) allowed_names: Vec<String>,
    pub(crate) mode: String,
}

const FILES: &str = "--cluster.tls.cert-file, --cluster.tls.key-file and --cluster.tls.ca-file";

impl PeerFlags {
    /// `None` only where none was given: half of what TLS needs never means plain.
    pub(crate) fn check(&self) -> Result<Option<PeerSettings>, String> {
        let PeerFlags { secret_file, cert_file, key_file, ca_file, allowed_names, mode } = self;
        let mut all =
            [secret_file, cert_file, key_file, ca_file, mode].into_iter().chain(allowed_names);
        if all.all(String::is_empty) {
            return Ok(None);
        }
        let mode = match mode.as_str() {
            "accept" => Mode::Accept,
            "prefer" => Mode::Prefer,
            "require" | "" => Mode::Require,
            other => {
                return Err(format!(
                    "invalid value {other:?} for --cluster.tls.mode: expected accept, prefer or require"
                ));
            }
        };
        Ok(Some(PeerSettings { mode, proof: self.proof()? }))
    }

    fn proof(&self) -> Result<Proof, String> {
        let names = self.allowed_names.iter().flat_map(|names| names.split(',')).map(str::trim);
        let names: Vec<_> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
        let files = [&self.cert_file, &self.key_file, &self.ca_file];
        match (self.secret_file.as_str(), files.map(|file| !file.is_empty())) {
            ("", [true, true, true]) => {
                let [cert, key, ca] = files.map(PathBuf::from);
                Ok(Proof::Certificate { cert, key, ca, names })
            }
            ("", _) => {
                Err(format!("TLS between replicas needs --cluster.secret-file, or all of {FILES}"))
            }
            (secret, [false, false, false]) if names.is_empty() => Ok(Proof::Secret(secret.into())),
            _ => {
                Err("either --cluster.secret-file or the files and names of --cluster.tls.*"
                    .to_owned())
            }
        }
    }
}
