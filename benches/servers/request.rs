//! Raw HTTP requests.

use crate::common::payload::{JOB, instance};

/// The path that a group is pushed to.
pub(crate) fn group_path(group: usize) -> String {
    format!("/metrics/job/{JOB}/instance/{}", instance(group))
}

/// A PUT request with a body in the text format.
pub(crate) fn put(path: &str, body: &[u8]) -> Vec<u8> {
    let head = format!(
        "PUT {path} HTTP/1.1\r\nHost: bench\r\n\
         Content-Type: text/plain; version=0.0.4\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    [head.as_bytes(), body].concat()
}

/// The content encoding of a scrape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    Plain,
    Gzip,
}

/// A scrape in the text format.
pub(crate) fn scrape(encoding: Encoding) -> Vec<u8> {
    scrape_of("/metrics", encoding)
}

pub(crate) fn scrape_of(target: &str, encoding: Encoding) -> Vec<u8> {
    let accepted = match encoding {
        Encoding::Plain => "identity",
        Encoding::Gzip => "gzip",
    };
    format!(
        "GET {target} HTTP/1.1\r\nHost: bench\r\n\
         Accept: text/plain;version=0.0.4\r\nAccept-Encoding: {accepted}\r\n\r\n"
    )
    .into_bytes()
}
