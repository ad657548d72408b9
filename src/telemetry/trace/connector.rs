//! Connects to the OTLP collector, for gRPC or HTTP, with or without TLS.

use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use http::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tower::{BoxError, Service, ServiceExt as _};

use super::settings::{Protocol, Settings, TlsFiles};

/// Builds a TLS configuration from files. Injected, because the `tls` module depends on this one.
pub(crate) type ReadTls = fn(&TlsFiles) -> Result<ClientConfig, String>;

pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl Connection for Box<dyn Stream> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Opens connections to the collector.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    tls: Option<TlsFiles>,
    read_tls: ReadTls,
    alpn: &'static str,
}

impl Connector {
    pub(super) fn new(settings: &Settings, read_tls: ReadTls) -> Connector {
        Connector {
            tls: settings.tls.clone(),
            read_tls,
            alpn: if settings.protocol == Protocol::Grpc { "h2" } else { "http/1.1" },
        }
    }

    async fn connect(&self, uri: Uri) -> Result<Box<dyn Stream>, BoxError> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let stream = tcp.oneshot(uri).await?.into_inner();
        let Some(files) = &self.tls else { return Ok(Box::new(stream)) };
        // Read the files for each connection, so that renewed certificates need no restart.
        let mut config = (self.read_tls)(files)?;
        config.alpn_protocols = vec![self.alpn.into()];
        let name = ServerName::try_from(host)?;
        Ok(Box::new(TlsConnector::from(Arc::new(config)).connect(name, stream).await?))
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Stream>>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { connector.connect(uri).await.map(TokioIo::new) })
    }
}
