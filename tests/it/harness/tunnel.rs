//! A tunnel that lets tests written for plain HTTP run against a server with TLS and basic auth.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;

use super::process::Server;
use super::web_config::{PASSWORD, TLS, WebConfigDir, basic, users};

/// Small socket buffers, so that a client that stops reading exerts backpressure on the server.
const BUFFER_BYTES: usize = 64 << 10;

/// Starts quorumgate with TLS and basic auth, behind a tunnel that runs until the tests exit.
pub(crate) fn start_behind_tls_tunnel(flags: &[&str]) -> Server {
    let site = WebConfigDir::new(&format!("{TLS}{}", users(&["a"])));
    let server = site.start_server(flags);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let (tunnel_addr, to) = (listener.local_addr().unwrap(), server.addr());
    let connector = TlsConnector::from(tls_client_config(&site));
    // The server keeps the loaded configuration, and at most logs that the files are missing.
    drop(site);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    std::thread::spawn(move || {
        runtime.block_on(async {
            let listener = TcpListener::from_std(listener).unwrap();
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, to, connector.clone()));
            }
        });
    });
    server.with_addr(tunnel_addr)
}

#[expect(deprecated, reason = "only one crypto provider is compiled in")]
pub(crate) fn tls_client_config(site: &WebConfigDir) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(site.ca.pem().as_bytes()).unwrap()).unwrap();
    Arc::new(ClientConfig::builder().with_root_certificates(roots).with_no_client_auth())
}

/// Connects to the server from the client's IP address, and adds credentials to the first request.
async fn forward(client: TcpStream, to: SocketAddr, connector: TlsConnector) -> io::Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket2::SockRef::from(&client).set_send_buffer_size(BUFFER_BYTES)?;
    socket2::SockRef::from(&socket).set_recv_buffer_size(BUFFER_BYTES)?;
    socket.bind((client.peer_addr()?.ip(), 0).into())?;
    let server = connector.connect(to.ip().into(), socket.connect(to).await?).await?;
    let (mut responses, mut to_server) = tokio::io::split(server);
    let (requests, mut to_client) = client.into_split();
    let up = async {
        let (mut requests, mut line) = (BufReader::new(requests), String::new());
        requests.read_line(&mut line).await?;
        line += &format!("Authorization: {}\r\n", basic("a", PASSWORD));
        to_server.write_all(line.as_bytes()).await?;
        // The client must still get its response if the server stops reading.
        if tokio::io::copy(&mut requests, &mut to_server).await.is_err() {
            tokio::io::copy(&mut requests, &mut tokio::io::sink()).await?;
        }
        to_server.shutdown().await
    };
    let down = async move { tokio::io::copy(&mut responses, &mut to_client).await };
    tokio::join!(up, down).0
}
