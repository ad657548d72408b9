//! Mutual TLS between replicas, and from the tools that call them.
//!
//! Promises: both ends are held to one rule, at the handshake and for as long as the connection lasts.
//! Never: is a session resumed, which would skip that rule, or a certificate shown by a caller to
//! somebody who has not passed it.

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

/// One end of connections between replicas, as its files are now.
#[derive(Clone)]
pub(crate) struct PeerTls(Reloaded<Trust>);

impl PeerTls {
    fn open(proof: Proof) -> Result<PeerTls, String> {
        let judge = |old: &Trust, new: &Trust| match new.own_fault() {
            Some(_) => Verdict::Refuse("--cluster.tls.cert-file is expired, or not valid yet"),
            // Else the replica would leave its cluster for that of a misplaced file.
            None if new.rule.names != old.rule.names => Verdict::Refuse(
                "--cluster.tls.cert-file has another name than before; --cluster.tls.allowed-name can allow both",
            ),
            None => Verdict::Take,
        };
        Reloaded::open_judged("cluster", move |files| Trust::load(&proof, files), judge)
            .map(PeerTls)
    }

    /// For a tool, which cannot wait for a better certificate.
    pub(crate) fn read(proof: Proof) -> Result<PeerTls, String> {
        let tls = PeerTls::open(proof)?;
        tls.0.current().own_fault().map_or(Ok(tls), Err)
    }

    /// For a replica, which follows the files.
    pub(crate) fn watched(proof: Proof, metrics: &Metrics) -> Result<PeerTls, String> {
        let tls = PeerTls::open(proof)?;
        if let Some(err) = tls.0.current().own_fault() {
            tracing::error!(err, "other replicas refuse this one until its certificate is valid");
        }
        tls.0.watch_and(metrics, Trust::show_ends);
        Ok(tls)
    }

    /// The caller's handshake; it is over when the other side has sent something.
    pub(crate) async fn connect(&self, stream: impl Duplex) -> Result<Wire, String> {
        let trust = self.0.current();
        let handshake = async {
            // The rule has the names; an address is neither sent nor compared.
            let anybody = ServerName::from(std::net::IpAddr::from(Ipv4Addr::UNSPECIFIED));
            let mut stream =
                TlsConnector::from(Arc::clone(&trust.client)).connect(anybody, stream).await?;
            // A refusal comes after the handshake, in place of the settings that HTTP/2 sends unasked.
            stream.fill_buf().await?;
            Ok::<_, io::Error>(stream)
        };
        let stream = handshake.await.map_err(|err| trust.explain(&err))?;
        Ok(Box::new(Checked::new(stream.into(), self.0.clone(), trust)))
    }

    /// The handshake of who is called.
    pub(crate) async fn accept(&self, stream: impl Duplex) -> Result<Wire, String> {
        let trust = self.0.current();
        let stream = TlsAcceptor::from(Arc::clone(&trust.server)).accept(stream).await;
        let stream = stream.map_err(|err| trust.explain(&err))?;
        Ok(Box::new(Checked::new(stream.into(), self.0.clone(), trust)))
    }
}
