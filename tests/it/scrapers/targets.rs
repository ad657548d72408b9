//! A server that lets Prometheus scrape fixed bodies.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A media type and a body.
type Body = (&'static str, Vec<u8>);

/// Serves the Nth body at `/N`, until it is dropped.
pub(super) struct Targets {
    addr: SocketAddr,
    is_stopped: Arc<AtomicBool>,
}

impl Targets {
    pub(super) fn serve(bodies: Vec<Body>) -> Targets {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (addr, is_stopped) = (listener.local_addr().unwrap(), Arc::<AtomicBool>::default());
        let (bodies, stop) = (Arc::new(bodies), Arc::clone(&is_stopped));
        std::thread::spawn(move || {
            let streams = listener.incoming().flatten();
            for stream in streams.take_while(|_| !stop.load(Ordering::SeqCst)) {
                let bodies = Arc::clone(&bodies);
                std::thread::spawn(move || respond(&stream, &bodies));
            }
        });
        Targets { addr, is_stopped }
    }

    pub(super) fn addr(&self) -> SocketAddr {
        self.addr
    }
}

impl Drop for Targets {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(self.addr));
    }
}

/// Responds to the requests of one connection.
fn respond(mut stream: &TcpStream, bodies: &[Body]) -> io::Result<()> {
    for line in BufReader::new(stream).lines() {
        let line = line?;
        let Some((at, _)) = line.strip_prefix("GET /").and_then(|rest| rest.split_once(' ')) else {
            continue;
        };
        let Some((media, body)) = at.parse().ok().and_then(|at: usize| bodies.get(at)) else {
            break;
        };
        let length = body.len();
        let head =
            format!("HTTP/1.1 200 OK\r\nContent-Type: {media}\r\nContent-Length: {length}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), body].concat())?;
    }
    Ok(())
}
