//! Tests of what a failed request reports about its outcome.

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

#[test]
fn a_path_cannot_change_the_host() {
    let endpoint = Endpoint::parse("http://gate:9091").unwrap();
    endpoint.request(&Method::GET, "@elsewhere/metrics", &[], ()).unwrap_err();
}
