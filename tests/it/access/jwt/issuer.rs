//! An issuer's web server on loopback.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::{ServerConnection, StreamOwned};
use serde_json::json;

use crate::certs::{Identity, tls_config};

/// Real issuers have trailing slashes and queries.
pub(super) const KEYS: &str = "/keys/?app=1";

#[derive(Clone, Default)]
pub(super) struct Issuer {
    pub(super) url: String,
    responses: Arc<Mutex<BTreeMap<&'static str, String>>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Issuer {
    pub(super) fn start(identity: Option<&Identity>) -> Issuer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let tls = identity.map(tls_config);
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let issuer = Issuer { url, ..Issuer::default() };
        let this = issuer.clone();
        std::thread::spawn(move || {
            for tcp in listener.incoming().flatten() {
                match tls.clone().map(|tls| ServerConnection::new(tls).unwrap()) {
                    Some(tls) => this.handle(StreamOwned::new(tls, tcp)),
                    None => this.handle(tcp),
                }
            }
        });
        issuer
    }

    fn handle(&self, mut stream: impl Read + Write) {
        let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
        let head = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
        let response = head.split(' ').nth(1).and_then(|it| self.responses.lock().get(it).cloned());
        self.requests.lock().push(head);
        let Some(response) = response else { return };
        // Only the client closes the connection, so an incomplete response stalls.
        drop(stream.write_all(response.as_bytes()).and_then(|()| stream.read(&mut [0])));
    }

    /// `response` begins with the status code.
    pub(super) fn respond(&self, path: &'static str, response: &str) {
        self.responses.lock().insert(path, format!("HTTP/1.1 {response}"));
    }

    pub(super) fn serve(&self, path: &'static str, body: &str) {
        self.respond(path, &format!("200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()));
    }

    pub(super) fn serve_discovery(&self, issuer: &str, keys_at: &Issuer) {
        let document = json!({"issuer": issuer, "jwks_uri": format!("{}{KEYS}", keys_at.url)});
        self.serve("/.well-known/openid-configuration", &document.to_string());
    }

    pub(super) fn go_down(&self) {
        self.responses.lock().clear();
    }

    /// The heads of all requests so far.
    pub(super) fn requests(&self) -> Vec<String> {
        self.requests.lock().clone()
    }
}
