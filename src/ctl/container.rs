//! Which server is meant by who names none, in a container: the one that the container is there for.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;
use serde::Deserialize;

use crate::cli::{self, Command};
use crate::config::{Config, split_host_port};
use crate::reload::Sources;
use crate::tls::peers::{Mode, Proof};
use crate::tls::{files, pem};

/// The names under which images start the server.
const PROGRAMS: [&str; 2] = ["quorumgate", "pushgateway"];

/// Where the relative paths of the first process begin.
const ITS_FOLDER: &str = "/proc/1/cwd";

/// The server that the first process of a container is.
#[derive(Debug)]
pub(crate) struct Served {
    /// Without a scheme, which is for its web configuration to say.
    pub(super) url: String,
    /// Whether that is its internal listener, which asks for no credentials.
    pub(super) is_internal: bool,
    /// What it calls other replicas with.
    pub(super) proof: Option<Proof>,
    internal: Option<String>,
    web_file: Option<PathBuf>,
}

/// As much of a web configuration as tells a server's certificate.
#[derive(Deserialize)]
struct WebFile {
    tls_server_config: Option<WebCertificate>,
}

#[derive(Default, Deserialize)]
struct WebCertificate {
    cert: Option<String>,
    cert_file: Option<String>,
}

impl Served {
    /// By the command line as `/proc/1/cmdline` has it. An init program in front does not matter.
    pub(super) fn by(command_line: &[u8]) -> Option<Served> {
        let config = config_of(command_line)?;
        let flag = |name| config.flags.get(name).filter(|value| !value.is_empty());
        let tls = config.cluster.as_ref().and_then(|cluster| cluster.tls.clone());
        Some(Served {
            url: reached(config.web.listen_addresses.first()?)? + &config.web.route_prefix,
            is_internal: false,
            proof: tls
                .filter(|tls| tls.mode != Mode::Accept)
                .map(|tls| tls.proof.below(Path::new(ITS_FOLDER))),
            internal: flag("web.internal-listen-address").and_then(|address| reached(address)),
            web_file: flag("web.config.file").map(|file| Path::new(ITS_FOLDER).join(file)),
        })
    }

    /// Its internal listener, if it has one.
    pub(super) fn for_probes(mut self) -> Served {
        if let Some(internal) = self.internal.take() {
            (self.url, self.is_internal) = (internal, true);
        }
        self
    }

    /// What it shows to clients, if it speaks TLS: `localhost` is rarely among the names there.
    pub(super) fn certificate(&self) -> Result<Option<CertificateDer<'static>>, String> {
        let Some(path) = &self.web_file else { return Ok(None) };
        let mut sources = Sources::default();
        let given = sources.first_yaml::<WebFile>(path)?.tls_server_config.unwrap_or_default();
        let chain =
            match [given.cert_file, given.cert].map(|text| text.filter(|text| !text.is_empty())) {
                [Some(file), _] => {
                    files::certificates(&mut sources, &path.with_file_name("").join(file))?
                }
                [_, Some(text)] => pem::certificates(&text)
                    .map_err(|why| format!("{}: cert {why}", path.display()))?,
                [None, None] => Vec::new(),
            };
        Ok(chain.into_iter().next())
    }
}

fn config_of(command_line: &[u8]) -> Option<Box<Config>> {
    let mut words = command_line.split(|byte| *byte == 0).map(OsStr::from_bytes);
    words.find(|word| {
        let name = Path::new(word).file_name();
        name.is_some_and(|name| PROGRAMS.iter().any(|program| name == *program))
    })?;
    let mut flags: Vec<OsString> = words.map(OsStr::to_owned).collect();
    // What follows the last zero.
    flags.pop();
    let Ok(Command::Run(config)) = cli::parse(flags.into_iter()) else { return None };
    Some(config)
}

/// Where a listen address is reached from its own machine.
fn reached(address: &str) -> Option<String> {
    let (host, port) = split_host_port(address).ok()?;
    let host = match host {
        "" | "0.0.0.0" | "::" => "localhost".to_owned(),
        v6 if v6.contains(':') => format!("[{v6}]"),
        host => host.to_owned(),
    };
    Some(format!("{host}:{port}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(words: &[&str]) -> Option<String> {
        let line: String = words.iter().flat_map(|word| [word, "\0"]).collect();
        Served::by(line.as_bytes()).map(|served| format!("http://{}", served.url))
    }

    #[test]
    fn the_first_process_says_where_it_listens() {
        for (words, expected) in [
            (&["quorumgate"][..], Some("http://localhost:9091")),
            (&["/bin/pushgateway", "--web.listen-address=:80"], Some("http://localhost:80")),
            (&["quorumgate", "--web.listen-address", "[::1]:1"], Some("http://[::1]:1")),
            (
                &["/sbin/docker-init", "--", "/usr/bin/quorumgate", "--web.route-prefix=/x/"],
                Some("http://localhost:9091/x"),
            ),
            (&["/sbin/init"], None),
            (&["quorumgate", "--nonsense"], None),
            (&["/pause"], None),
        ] {
            assert_eq!(shown(words).as_deref(), expected, "{words:?}");
        }
        assert!(Served::by(b"").is_none());
    }
}
