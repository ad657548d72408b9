//! A collector that is reached over TLS and requires a client certificate.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};

use super::collector::{Collector, GRPC, HTTP};
use super::export::start_server;
use super::{PUSH, push, trace};
use crate::certs::Authority;

#[expect(deprecated, reason = "only one crypto provider is compiled in")]
fn collector(protocol: &'static str, ca: &Authority, name: &str) -> Collector {
    let der = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(der(&ca.pem())).unwrap();
    let identity = ca.issue(&[name]);
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
    let config = ServerConfig::builder()
        .with_client_cert_verifier(WebPkiClientVerifier::builder(Arc::new(roots)).build().unwrap())
        .with_single_cert(vec![der(&identity.cert)], key);
    Collector::start(protocol).behind_tls(config.unwrap())
}

#[test]
#[ignore = "slow"]
fn spans_go_only_to_a_trusted_collector_and_certificates_are_reloaded() {
    for protocol in [GRPC, HTTP] {
        let (ca, dir) = (Authority::new("ours"), tempfile::tempdir().unwrap());
        let write = |name: &str, pem: &str| {
            let path = dir.path().join(name);
            std::fs::write(&path, pem).unwrap();
            path.display().to_string()
        };
        let client = ca.issue(&["gateway"]);
        let files = [
            ("OTEL_EXPORTER_OTLP_CERTIFICATE", &*write("ca", &Authority::new("other").pem())),
            ("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", &*write("cert", &client.cert)),
            ("OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY", &*write("key", &client.key)),
        ];
        let expect_export_error = |collector: &Collector, why: &str| {
            let server = start_server(&collector.variables(&files));
            push(server.addr(), &trace(1), true);
            server.wait_for_log(why);
            assert!(collector.spans(|_| true).is_empty());
            server
        };

        let right = collector(protocol, &ca, "127.0.0.1");
        let server = expect_export_error(&right, "UnknownIssuer");
        write("ca", &ca.pem());
        push(server.addr(), &trace(2), true);
        right.wait_for_span(PUSH, |span| span.trace == trace(2));

        expect_export_error(&collector(protocol, &ca, "elsewhere"), "only valid for elsewhere");
    }
}
