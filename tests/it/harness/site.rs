//! A folder with a web configuration and the certificates that it may name.

use std::process::{Command, Output, Stdio};

use base64::Engine as _;
use tempfile::TempDir;

use super::process::{Original, Server};
use crate::certs::{Authority, Identity};

/// The beginning of a file with TLS; more of its section may follow.
pub(crate) const TLS: &str = "tls_server_config:\n  cert_file: gate.crt\n  key_file: gate.key\n";
pub(crate) const PASSWORD: &str = "open-sesame";

/// Has `ca.crt`, and `gate.crt` and `gate.key` for loopback.
pub(crate) struct Site {
    folder: TempDir,
    pub(crate) ca: Authority,
}

impl Site {
    pub(crate) fn new(web: &str) -> Site {
        let site = Site { folder: tempfile::tempdir().unwrap(), ca: Authority::new("ours") };
        site.write("web.yml", web);
        site.write("ca.crt", &site.ca.pem());
        site.keep("gate", &site.ca.issue(&["127.0.0.1"]));
        site
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// In one step, so that no server sees half of it.
    pub(crate) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path("new"), text).unwrap();
        std::fs::rename(self.path("new"), self.path(name)).unwrap();
    }

    pub(crate) fn keep(&self, name: &str, identity: &Identity) {
        self.write(&format!("{name}.crt"), &identity.cert);
        self.write(&format!("{name}.key"), &identity.key);
    }

    /// For `web` or `auth`.
    pub(crate) fn flag(&self, file: &str) -> String {
        format!("--{file}.config.file={}", self.path(&format!("{file}.yml")))
    }

    /// quorumgate with `web.yml`, working in another folder.
    pub(crate) fn gate(&self, flags: &[&str]) -> Server {
        Server::gate(&[&[&*self.flag("web")], flags].concat())
    }

    /// The original, if it is the version of reference, and then quorumgate.
    pub(crate) fn servers(&self) -> Vec<Server> {
        let original = Original::reference().and_then(|_| Server::original(&[&self.flag("web")]));
        original.into_iter().chain([self.gate(&[])]).collect()
    }

    /// Runs a program in the folder; blanks part its arguments.
    pub(crate) fn run(&self, line: &str) -> Output {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.folder).stdin(Stdio::null());
        command.output().unwrap_or_else(|e| panic!("{line}: {e}; run scripts/install-test-deps"))
    }

    /// Status and body that curl gets over TLS; 0 without an answer.
    pub(crate) fn curl(&self, server: &Server, args: &str, path: &str) -> (u16, String) {
        let curl = "curl -qs -m 60 --noproxy * --cacert ca.crt -w %{http_code}";
        let said = self.run(&format!("{curl} {args} https://{}{path}", server.addr())).stdout;
        let said = String::from_utf8_lossy(&said);
        let (body, status) = said.split_at(said.len() - 3);
        (status.parse().unwrap(), body.to_owned())
    }
}

pub(crate) fn hash(password: &str) -> String {
    bcrypt::hash(password, 4).unwrap()
}

/// The section of these users, each with [`PASSWORD`].
pub(crate) fn users(names: &[&str]) -> String {
    let lines: String =
        names.iter().map(|name| format!("  {name}: {}\n", hash(PASSWORD))).collect();
    format!("basic_auth_users:\n{lines}")
}

/// The value of `Authorization`.
pub(crate) fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(format!("{user}:{password}")))
}
