//! The least that a push can cost: a hyper server that reads each body, and responds with 200.

use std::process::Command;
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

use crate::process::Server;
use crate::support::server::free_port;

/// Starts this benchmark again, to [`serve`].
pub(crate) fn start() -> Server {
    let (addr, mut command) = (free_port(), Command::new(std::env::current_exe().unwrap()));
    command.arg(format!("--floor={addr}"));
    Server::spawn("a bare hyper server", command, Some(addr), Duration::from_secs(20)).unwrap()
}

#[tokio::main]
pub(crate) async fn serve(addr: &str) {
    let listener = TcpListener::bind(addr).await.unwrap();
    while let Ok((socket, _)) = listener.accept().await {
        socket.set_nodelay(true).unwrap();
        let respond = async |request: http::Request<Incoming>| {
            request.collect().await.map(|_| http::Response::new(String::new()))
        };
        tokio::spawn(Builder::new().serve_connection(TokioIo::new(socket), service_fn(respond)));
    }
}
