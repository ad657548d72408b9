//! Responds to HTTP clients that have reached the peer port instead of the web port.

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request, Response, StatusCode};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

const HINT: &str = "This is the peer port of a quorumgate replica (--cluster.listen-address). \
                    Send HTTP requests to its web port (--web.listen-address, 9091 by default).\n";

/// Whether a connection's first bytes are an HTTP/1 method. The preface of HTTP/2 starts with `PRI`.
pub(super) fn is_http1(first: &[u8]) -> bool {
    first.first().is_some_and(u8::is_ascii_uppercase) && !b"PRI".starts_with(first)
}

/// Sends the hint as HTTP/1, and waits for the client to close. The caller limits the time.
pub(super) async fn reject_http1(mut stream: TcpStream) -> std::io::Result<()> {
    let response = format!(
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n{HINT}",
        HINT.len()
    );
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with unread bytes resets the connection, and the response would be lost.
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.map(drop)
}

/// The hint for an HTTP/2 request that is not gRPC. A gRPC error would have the status 200, which
/// the client would take for success.
pub(super) fn reject_non_grpc<B>(request: &Request<B>) -> Option<Response<String>> {
    let content_type = request.headers().get(CONTENT_TYPE);
    if content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
        return None;
    }
    let mut response = Response::new(HINT.to_owned());
    *response.status_mut() = StatusCode::BAD_REQUEST;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    Some(response)
}
