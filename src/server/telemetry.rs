//! Starts the log and the traces of a server.

use crate::telemetry::{self, LogConfig};
use crate::tls::client::{ClientFlags, ClientTls};

/// Starts logging, and traces if the `OTEL_*` variables ask for them.
pub fn start_telemetry(log: &LogConfig) {
    telemetry::init_with_traces(log, |files| {
        let flags = ClientFlags {
            ca_file: files.ca.clone(),
            cert_file: files.cert.clone(),
            key_file: files.key.clone(),
            ..ClientFlags::default()
        };
        ClientTls::read(&flags, None).map(ClientTls::into_config)
    });
}
