//! Mutual TLS between replicas, and from the tools that call them.
//!
//! Both ends apply the same certificate check, at the handshake and for the life of the connection.
//! Sessions are never resumed, because that would skip the check. A client presents its certificate
//! only to a server that has passed the check.

mod checked;
mod rule;
mod secret;
mod settings;
#[cfg(test)]
mod tests;
mod trust;

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use tokio::io::AsyncBufReadExt as _;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::checked::Checked;
pub(crate) use self::settings::{Mode, PeerFlags, PeerSettings, Proof};
use self::trust::Trust;
use super::issue::MEMBER_NAME;
use super::wire::{Duplex, Wire};
use crate::reload::{Reloaded, Verdict};
use crate::telemetry::Metrics;

/// Mutual TLS for both directions of peer connections, using the most recently loaded credentials.
#[derive(Clone)]
pub(crate) struct PeerTls(Reloaded<Trust>);

impl PeerTls {
    fn open(credentials: Proof) -> Result<PeerTls, String> {
        let validate = |old: &Trust, new: &Trust| match new.own_fault() {
            Some(_) => Verdict::Refuse("--cluster.tls.cert-file is expired, or not valid yet"),
            // Otherwise a misplaced file would make the replica leave its cluster.
            None if new.rule.names != old.rule.names => Verdict::Refuse(
                "--cluster.tls.cert-file has a different name than before; allow both with --cluster.tls.allowed-name",
            ),
            None => Verdict::Take,
        };
        Reloaded::open_judged("cluster", move |files| Trust::load(&credentials, files), validate)
            .map(PeerTls)
    }

    /// Loads a command-line tool's credentials. Fails if its own certificate is not currently valid.
    pub(crate) fn read(credentials: Proof) -> Result<PeerTls, String> {
        let tls = PeerTls::open(credentials)?;
        tls.0.current().own_fault().map_or(Ok(tls), Err)
    }

    /// Loads a replica's credentials, and reloads them when the files change.
    pub(crate) fn watched(credentials: Proof, metrics: &Metrics) -> Result<PeerTls, String> {
        let tls = PeerTls::open(credentials)?;
        if let Some(err) = tls.0.current().own_fault() {
            tracing::error!(err, "peers will reject this replica until its certificate is valid");
        }
        tls.0.watch_and(metrics, Trust::show_ends);
        Ok(tls)
    }

    /// Runs the client handshake, and waits for the server's first bytes.
    pub(crate) async fn connect(&self, stream: impl Duplex) -> Result<Wire, String> {
        let trust = self.0.current();
        let handshake = async {
            // The verifier checks the names. An IP address is neither sent as SNI nor compared.
            let placeholder = ServerName::from(std::net::IpAddr::from(Ipv4Addr::UNSPECIFIED));
            let mut stream =
                TlsConnector::from(Arc::clone(&trust.client)).connect(placeholder, stream).await?;
            // In TLS 1.3 a rejection arrives after the handshake, instead of the HTTP/2 SETTINGS frame.
            stream.fill_buf().await?;
            Ok::<_, io::Error>(stream)
        };
        let stream = handshake.await.map_err(|err| trust.explain(&err))?;
        Ok(Box::new(Checked::new(stream.into(), self.0.clone(), trust)))
    }

    /// Runs the server handshake.
    pub(crate) async fn accept(&self, stream: impl Duplex) -> Result<Wire, String> {
        let trust = self.0.current();
        let stream = TlsAcceptor::from(Arc::clone(&trust.server)).accept(stream).await;
        let stream = stream.map_err(|err| trust.explain(&err))?;
        Ok(Box::new(Checked::new(stream.into(), self.0.clone(), trust)))
    }
}
