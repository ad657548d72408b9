//! Starts logging and tracing for the server.

use crate::telemetry::{self, LogConfig};
use crate::tls::client::{ClientFlags, ClientTls};

/// Starts logging, and tracing if the `OTEL_*` variables enable it.
pub fn start_telemetry(log: &LogConfig) {
    telemetry::init_with_traces(log, |files| {
        let flags = ClientFlags {
            ca_file: files.ca.clone(),
            cert_file: files.cert.clone(),
            key_file: files.key.clone(),
            ..ClientFlags::default()
        };
        ClientTls::load(&flags, None).map(ClientTls::into_config).map_err(|err| err.to_string())
    });
}
