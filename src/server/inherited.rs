//! The sockets that systemd has opened for this process, as `sd_listen_fds(3)` describes them.

use std::io;
use std::os::fd::AsFd;

use listenfd::ListenFd;
use tokio::net::{TcpListener, UnixListener};

use crate::http::Listener;

/// The descriptor of the first one, after the three standard streams.
const FIRST: usize = 3;

/// Takes all of them, or says why not.
pub(super) fn listeners() -> Result<Vec<Listener>, String> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    // The library would also take sockets that are addressed to nobody, and believe any count.
    let is_ours = variable("LISTEN_PID").parse() == Ok(std::process::id());
    if !is_ours || !variable("LISTEN_FDS").parse::<u16>().is_ok_and(|count| count > 0) {
        return Err("no socket activation file descriptors found".to_owned());
    }
    tracing::info!("Listening on systemd activated listeners instead of port listeners.");
    let mut passed = ListenFd::from_env();
    let taken = (0..passed.len()).map(|at| {
        take(&mut passed, at).map_err(|why| {
            format!(
                "cannot serve on descriptor {}: {why}; the socket unit needs ListenStream= and \
                 Accept=no",
                FIRST + at
            )
        })
    });
    taken.collect()
}

fn take(passed: &mut ListenFd, at: usize) -> io::Result<Listener> {
    if let Ok(Some(socket)) = passed.take_tcp_listener(at) {
        let address = socket.local_addr()?;
        Ok(Listener::Tcp(TcpListener::from_std(listening(socket)?)?, address))
    } else if let Ok(Some(socket)) = passed.take_unix_listener(at) {
        Ok(Listener::Unix(UnixListener::from_std(listening(socket)?)?))
    } else {
        Err(io::Error::other("it is neither a TCP socket nor a Unix stream socket"))
    }
}

/// The socket as the runtime needs it, unless it is a single connection.
fn listening<S: AsFd>(socket: S) -> io::Result<S> {
    let options = socket2::SockRef::from(&socket);
    #[cfg(target_os = "linux")]
    if !options.is_listener()? {
        // With too high a count it is one of the runtime's own, and not ours to close.
        std::mem::forget(socket);
        return Err(io::Error::other("it does not listen"));
    }
    options.set_nonblocking(true)?;
    Ok(socket)
}
