//! The files of mutual TLS between replicas, from CAs that `ctl certs` makes.

use std::fs;
use std::path::PathBuf;

use crate::support::{process, tools};

pub(crate) struct Certificates {
    folder: PathBuf,
    /// The number of the newest CA.
    pub(crate) newest: usize,
}

impl Certificates {
    /// Files of a first CA for so many replicas.
    pub(super) fn new(folder: PathBuf, replicas: usize) -> Result<Certificates, String> {
        let mut all = Certificates { folder, newest: 0 };
        let first = all.new_authority()?;
        for number in 0..replicas {
            all.trust(number, &[first])?;
            all.show(number, first)?;
        }
        Ok(all)
    }

    pub(crate) fn new_authority(&mut self) -> Result<usize, String> {
        self.newest += 1;
        let folder = self.folder.join(self.newest.to_string());
        tools::run(
            &process::program().to_string_lossy(),
            &["ctl", "certs", &folder.to_string_lossy()],
        )?;
        Ok(self.newest)
    }

    pub(crate) fn trust(&self, number: usize, authorities: &[usize]) -> Result<(), String> {
        self.join(&format!("{number}.ca"), authorities.iter().map(|ca| format!("{ca}/ca.crt")))
    }

    pub(crate) fn show(&self, number: usize, authority: usize) -> Result<(), String> {
        self.join(
            &format!("{number}.own"),
            ["crt", "key"].map(|end| format!("{authority}/cluster.{end}")),
        )
    }

    fn join(&self, name: &str, parts: impl IntoIterator<Item = String>) -> Result<(), String> {
        let parts = parts.into_iter().map(|part| fs::read_to_string(self.folder.join(part)));
        let text: Result<String, _> = parts.collect();
        text.and_then(|text| fs::write(self.folder.join(name), text))
            .map_err(|err| format!("{name}: {err}"))
    }

    pub(super) fn flags(&self, number: usize) -> [String; 3] {
        let folder = self.folder.display();
        [("ca", "ca"), ("cert", "own"), ("key", "own")]
            .map(|(flag, file)| format!("--cluster.tls.{flag}-file={folder}/{number}.{file}"))
    }
}
