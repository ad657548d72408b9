//! Tests of what a failed request reports about its outcome.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::*;
use crate::tls::client::{ClientFlags, ClientTls};

async fn listen(scheme: &str) -> (TcpListener, Endpoint) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("{scheme}://{}/prefix", listener.local_addr().unwrap());
    (listener, Endpoint::parse(&url).unwrap())
}

async fn put(endpoint: Endpoint, path: &str, wait: Duration) -> RequestError {
    let mut client = Client::new(endpoint);
    client.exchange(Method::PUT, path, &[], "", Instant::now() + wait).await.err().unwrap()
}

#[tokio::test]
async fn a_request_is_not_sent_before_the_tls_handshake_has_ended() {
    let (_silent, mut endpoint) = listen("https").await;
    endpoint.access.tls = Some(ClientTls::load(&ClientFlags::default(), None).unwrap());
    let err = put(endpoint, "/", Duration::from_millis(200)).await;
    assert!(matches!(err, RequestError::NotSent(_)), "{err:?}");
}

#[tokio::test]
async fn a_request_that_the_server_has_read_may_have_been_applied() {
    let (listener, endpoint) = listen("http").await;
    let read_and_close = async {
        let (stream, _) = listener.accept().await.unwrap();
        BufReader::new(stream).lines().next_line().await.unwrap().unwrap()
    };
    let (err, line) =
        tokio::join!(put(endpoint, "/../%2e/a", Duration::from_mins(1)), read_and_close);
    assert!(matches!(err, RequestError::Unanswered(_)), "{err:?}");
    assert_eq!(line, "PUT /prefix/../%2e/a HTTP/1.1");
}

#[tokio::test]
async fn a_request_that_has_timed_out_is_not_completed_later() {
    const BYTES: usize = 64 << 20;
    let (listener, endpoint) = listen("http").await;
    let mut client = Client::new(endpoint);
    let deadline = Instant::now() + Duration::from_millis(500);
    assert!(client.exchange(Method::PUT, "/", &[], vec![0; BYTES], deadline).await.is_err());
    let (mut stream, _) = listener.accept().await.unwrap();
    let received = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.unwrap();
    assert!(received < BYTES as u64, "{received}");
}

fn select_proxy(url: &str, variables: &[(&str, &str)]) -> Option<Arc<proxy::Proxy>> {
    let environment = variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
    proxy::Proxy::select(&url.parse().unwrap(), &environment)
}

#[test]
fn loopback_and_the_hosts_in_no_proxy_are_not_proxied() {
    for (host, exempt, is_proxied) in [
        ("gate.test", "", true),
        ("gate.test", "ate.test,", true),
        ("gate.test", "other, .TEST", false),
        ("gate.test", "other *.test", false),
        ("192.0.2.1", "*", false),
        ("192.0.2.1", "192.0.2.0/24", false),
        ("192.0.2.1", "192.0.2.10", true),
        ("LocalHost", "", false),
        ("127.0.0.2", "other", false),
        ("127.1", "", false),
        ("0.0.0.0", "", false),
        ("[::1]", "", false),
        ("[::ffff:127.0.0.1]", "", false),
    ] {
        let variables = [("http_proxy", "proxy.test"), ("NO_PROXY", exempt)];
        let proxy = select_proxy(&format!("http://{host}"), &variables);
        assert_eq!(proxy.is_some(), is_proxied, "{host} {exempt}");
    }
}

#[test]
fn a_request_in_a_tunnel_lacks_the_password_of_the_proxy() {
    for (url, has_password) in [("http://gate.test", true), ("https://gate.test", false)] {
        let proxy = select_proxy(url, &[("all_proxy", "ops:hunter2@proxy.test")]).unwrap();
        assert_eq!(proxy.authorization().is_some(), has_password, "{url}");
    }
}

#[test]
fn a_path_cannot_change_the_host() {
    let endpoint = Endpoint::parse("http://gate:9091").unwrap();
    endpoint.request(&Method::GET, "@elsewhere/metrics", &[], ()).unwrap_err();
}
