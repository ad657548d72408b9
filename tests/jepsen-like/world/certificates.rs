//! The files for mutual TLS between replicas, from CAs created by `ctl certs`.

use std::fs;
use std::path::PathBuf;

use crate::support::{process, tools};

pub(crate) struct Certificates {
    dir: PathBuf,
    /// The number of the newest CA.
    pub(crate) newest: usize,
}

impl Certificates {
    /// Creates the first CA and each replica's files.
    pub(super) fn new(dir: PathBuf, replicas: usize) -> Result<Certificates, String> {
        // An earlier run of this process may have left its own.
        drop(fs::remove_dir_all(&dir));
        let mut all = Certificates { dir, newest: 0 };
        let first = all.new_authority()?;
        for number in 0..replicas {
            all.trust(number, &[first])?;
            all.issue(number, first)?;
        }
        Ok(all)
    }

    pub(crate) fn new_authority(&mut self) -> Result<usize, String> {
        self.newest += 1;
        let dir = self.dir.join(self.newest.to_string());
        tools::run(
            &process::program().to_string_lossy(),
            &["ctl", "certs", &dir.to_string_lossy()],
        )?;
        Ok(self.newest)
    }

    pub(crate) fn trust(&self, number: usize, authorities: &[usize]) -> Result<(), String> {
        self.join(&format!("{number}.ca"), authorities.iter().map(|ca| format!("{ca}/ca.crt")))
    }

    pub(crate) fn issue(&self, number: usize, authority: usize) -> Result<(), String> {
        self.join(
            &format!("{number}.own"),
            ["crt", "key"].map(|end| format!("{authority}/cluster.{end}")),
        )
    }

    fn join(&self, name: &str, parts: impl IntoIterator<Item = String>) -> Result<(), String> {
        let parts = parts.into_iter().map(|part| fs::read_to_string(self.dir.join(part)));
        let text: Result<String, _> = parts.collect();
        text.and_then(|text| fs::write(self.dir.join(name), text))
            .map_err(|err| format!("{name}: {err}"))
    }

    pub(crate) fn flags(&self, number: usize) -> [String; 3] {
        let dir = self.dir.display();
        [("ca", "ca"), ("cert", "own"), ("key", "own")]
            .map(|(flag, file)| format!("--cluster.tls.{flag}-file={dir}/{number}.{file}"))
    }
}
