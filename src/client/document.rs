//! Downloads a small document that must be authentic, such as the keys of a token issuer.

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, USER_AGENT};
use http::{Method, StatusCode, Uri};
use tower::BoxError;

use super::access::read_line_from_file;
use super::endpoint::{Endpoint, Scheme};
use super::proxy::Proxy;
use super::{AGENT, Client, NoResponse};
use crate::tls::client::{ClientFlags, ClientTls};

const BYTES_MAX: usize = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub(crate) enum DocumentError {
    #[error("expected an https:// URL without credentials; http:// works only for loopback")]
    Url,
    #[error("{0} returned {1}")]
    Status(String, StatusCode),
    #[error("{0} returned more than {BYTES_MAX} bytes")]
    TooLarge(String),
    #[error("{0} sent no complete response within {TIMEOUT:?}")]
    Timeout(String),
}

#[derive(Debug, Clone)]
pub(crate) struct DocumentUrl {
    server: Endpoint,
    uri: Uri,
}

impl DocumentUrl {
    pub(crate) fn parse(url: &str) -> Result<DocumentUrl, DocumentError> {
        let uri: Uri = url.parse().or(Err(DocumentError::Url))?;
        let (scheme, authority) = uri.scheme().zip(uri.authority()).ok_or(DocumentError::Url)?;
        let server = Endpoint::parse(&format!("{scheme}://{authority}")).ok();
        let server = server.filter(|it| it.scheme == Scheme::Https || it.is_loopback());
        Ok(DocumentUrl { server: server.ok_or(DocumentError::Url)?, uri })
    }

    pub(crate) fn is_https(&self) -> bool {
        self.server.scheme == Scheme::Https
    }

    pub(crate) fn has_server_of(&self, other: &DocumentUrl) -> bool {
        self.server.authority == other.server.authority
    }

    /// Reads the files each time, because they rotate.
    pub(crate) async fn get(
        &self,
        ca_file: Option<PathBuf>,
        token_file: Option<PathBuf>,
    ) -> Result<Vec<u8>, BoxError> {
        let this = self.clone();
        let server =
            tokio::task::spawn_blocking(|| this.load_access(ca_file, token_file)).await??;
        let shown = || format!("{}{}", server.url, self.uri.path());
        let download = async {
            let path = self.uri.path_and_query().map_or("/", |it| it.as_str());
            let headers = [(USER_AGENT, AGENT)];
            let client = Client::new(server.clone());
            let sent = client.stream(&Method::GET, path, &headers, Bytes::new(), TIMEOUT).await;
            let mut stream = sent.map_err(|cause| NoResponse { url: server.url.clone(), cause })?;
            if stream.status() != StatusCode::OK {
                return Err(DocumentError::Status(shown(), stream.status()).into());
            }
            let mut body = Vec::new();
            while let Some(data) = stream.next().await? {
                body.extend_from_slice(&data);
                if body.len() > BYTES_MAX {
                    return Err(DocumentError::TooLarge(shown()).into());
                }
            }
            Ok(body)
        };
        tokio::time::timeout(TIMEOUT, download)
            .await
            .map_err(|_| DocumentError::Timeout(shown()))?
    }

    /// The URL's server, with the present content of these files.
    pub(crate) fn load_access(
        mut self,
        ca_file: Option<PathBuf>,
        token_file: Option<PathBuf>,
    ) -> Result<Endpoint, BoxError> {
        if self.is_https() {
            let ca_file = ca_file.unwrap_or_default().display().to_string();
            let flags = ClientFlags { ca_file, ..ClientFlags::default() };
            self.server.access.tls = Some(ClientTls::load(&flags, None)?);
        }
        if let Some(file) = token_file {
            let value = format!("Bearer {}", read_line_from_file(&file.to_string_lossy())?.trim());
            self.server.access.headers.insert(AUTHORIZATION, value.parse()?);
        }
        self.server.access.proxy = Proxy::select(&self.uri, &std::env::vars_os().collect());
        Ok(self.server)
    }
}
