//! The HTTP client with a fixed timeout, for tests that expect a prompt response.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use crate::support::http::{self, ResponseReader};
pub(crate) use crate::support::http::{Response, request};

/// Timeout of each request.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Sends a request, and panics if there is no response.
pub(crate) fn send(addr: SocketAddr, method: &str, target: &str, body: &[u8]) -> Response {
    http::send(addr, method, target, body, TIMEOUT).unwrap_or_else(|why| panic!("{why}"))
}

/// Sends raw bytes and reads one response. An error means that the server closed the connection or
/// sent invalid HTTP.
pub(crate) fn exchange(addr: SocketAddr, bytes: &[u8]) -> io::Result<Response> {
    Ok(http::exchange(addr, bytes, TIMEOUT)?)
}

/// Reads the status line and headers of a response, and leaves the body unread.
pub(crate) fn read_head(stream: &mut TcpStream) -> io::Result<Response> {
    ResponseReader::new(stream, Instant::now() + TIMEOUT).read_head()
}

/// Reads one response from an open connection, skipping interim (1xx) ones.
pub(crate) fn read_response(stream: &mut TcpStream, head_only: bool) -> io::Result<Response> {
    ResponseReader::new(stream, Instant::now() + TIMEOUT).read_response(head_only)
}
