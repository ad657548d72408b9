//! Starts logging and tracing for the server.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::client::transport;
use crate::telemetry::trace::{TlsFiles, Transport};
use crate::telemetry::{self, LogConfig};
use crate::tls::client::{ClientFlags, ClientTls};

/// Starts logging, and tracing if the `OTEL_*` variables enable it.
pub(crate) fn start_telemetry(log: &LogConfig) {
    telemetry::init_with_traces(log, collector_transport);
}

fn collector_transport(files: TlsFiles, is_http2: bool) -> Transport {
    let TlsFiles { ca: ca_file, cert: cert_file, key: key_file } = files;
    let flags = ClientFlags { ca_file, cert_file, key_file, ..ClientFlags::default() };
    let protocol = if is_http2 { "h2" } else { "http/1.1" };
    // Read the files for each connection, so that renewed certificates need no restart.
    let pool = transport::pool(is_http2, CancellationToken::new(), Arc::default(), move || {
        // As text, because the exporter logs only the root cause, which would lack the path.
        let mut tls = ClientTls::load(&flags, None).map_err(|err| err.to_string())?;
        Arc::make_mut(&mut tls.config).alpn_protocols = vec![protocol.into()];
        Ok(tls)
    });
    Box::new(move |request| pool.request(request))
}
