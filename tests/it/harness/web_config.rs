//! A temporary directory with a web configuration file and the certificates it refers to.

use std::process::{Command, Output, Stdio};

use base64::Engine as _;
use tempfile::TempDir;

use super::process::{Pushgateway, Server};
use crate::certs::{Authority, Identity};

/// The start of a web configuration with TLS. More keys of `tls_server_config` may be appended.
pub(crate) const TLS: &str = "tls_server_config:\n  cert_file: gate.crt\n  key_file: gate.key\n";
pub(crate) const PASSWORD: &str = "open-sesame";

/// A directory with `web.yml`, `ca.crt`, and `gate.crt` and `gate.key` for 127.0.0.1.
pub(crate) struct WebConfigDir {
    dir: TempDir,
    pub(crate) ca: Authority,
}

impl WebConfigDir {
    pub(crate) fn new(web: &str) -> WebConfigDir {
        let site = WebConfigDir { dir: tempfile::tempdir().unwrap(), ca: Authority::new("ours") };
        site.write("web.yml", web);
        site.write("ca.crt", &site.ca.pem());
        site.write_identity("gate", &site.ca.issue(&["127.0.0.1"]));
        site
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Replaces a file atomically, so that a server never reads a partial file.
    pub(crate) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path("new"), text).unwrap();
        std::fs::rename(self.path("new"), self.path(name)).unwrap();
    }

    pub(crate) fn write_identity(&self, name: &str, identity: &Identity) {
        self.write(&format!("{name}.crt"), &identity.cert);
        self.write(&format!("{name}.key"), &identity.key);
    }

    /// The `--web.config.file` or `--auth.config.file` flag; `file` is `web` or `auth`.
    pub(crate) fn flag(&self, file: &str) -> String {
        format!("--{file}.config.file={}", self.path(&format!("{file}.yml")))
    }

    /// Starts quorumgate with `web.yml`, in a different working directory.
    pub(crate) fn start_server(&self, flags: &[&str]) -> Server {
        Server::start(&[&[&*self.flag("web")], flags].concat())
    }

    /// Starts the Pushgateway, if the reference version is installed, and quorumgate, in this order.
    pub(crate) fn start_both(&self) -> Vec<Server> {
        let pushgateway =
            Pushgateway::reference().and_then(|_| Server::start_pushgateway(&[&self.flag("web")]));
        pushgateway.into_iter().chain([self.start_server(&[])]).collect()
    }

    /// Runs a whitespace-separated command line in the directory.
    pub(crate) fn run(&self, line: &str) -> Output {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.dir).stdin(Stdio::null());
        command.output().unwrap_or_else(|e| panic!("{line}: {e}; run scripts/install-test-deps"))
    }

    /// Sends a request with curl over TLS. Returns status and body; the status is 0 without a response.
    pub(crate) fn curl(&self, server: &Server, args: &str, path: &str) -> (u16, String) {
        let curl = "curl -qs -m 60 --noproxy * --cacert ca.crt -w %{http_code}";
        let output = self.run(&format!("{curl} {args} https://{}{path}", server.addr())).stdout;
        let output = String::from_utf8_lossy(&output);
        let (body, status) = output.split_at(output.len() - 3);
        (status.parse().unwrap(), body.to_owned())
    }
}

pub(crate) fn hash(password: &str) -> String {
    bcrypt::hash(password, 4).unwrap()
}

/// The entry of a token in `tokens_sha256`.
pub(crate) fn sha256(token: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, token.as_bytes());
    digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// A `basic_auth_users` section in which each user has the password [`PASSWORD`].
pub(crate) fn users(names: &[&str]) -> String {
    let lines: String =
        names.iter().map(|name| format!("  {name}: {}\n", hash(PASSWORD))).collect();
    format!("basic_auth_users:\n{lines}")
}

/// The `Authorization` header value for basic authentication.
pub(crate) fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(format!("{user}:{password}")))
}
