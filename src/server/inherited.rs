//! systemd socket activation, as described in `sd_listen_fds(3)`.

use std::io;
use std::os::fd::AsFd;

use listenfd::ListenFd;
use tokio::net::{TcpListener, UnixListener};

use crate::http::Listener;

/// The first passed file descriptor, after the three standard streams.
const FIRST_FD: usize = 3;

/// Returns a listener for every socket that systemd passed to this process.
pub(super) fn listeners() -> Result<Vec<Listener>, String> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    // `listenfd` would accept a missing LISTEN_PID and trust any count.
    let is_ours = variable("LISTEN_PID").parse() == Ok(std::process::id());
    if !is_ours || !variable("LISTEN_FDS").parse::<u16>().is_ok_and(|count| count > 0) {
        return Err("no socket activation file descriptors found".to_owned());
    }
    tracing::info!("Listening on systemd activated listeners instead of port listeners.");
    let mut passed = ListenFd::from_env();
    let listeners = (0..passed.len()).map(|index| {
        take_listener(&mut passed, index).map_err(|why| {
            format!(
                "cannot serve on descriptor {}: {why}; the socket unit needs ListenStream= and \
                 Accept=no",
                FIRST_FD + index
            )
        })
    });
    listeners.collect()
}

fn take_listener(passed: &mut ListenFd, index: usize) -> io::Result<Listener> {
    if let Ok(Some(socket)) = passed.take_tcp_listener(index) {
        let address = socket.local_addr()?;
        Ok(Listener::Tcp(TcpListener::from_std(prepare_listener(socket)?)?, address))
    } else if let Ok(Some(socket)) = passed.take_unix_listener(index) {
        Ok(Listener::Unix(UnixListener::from_std(prepare_listener(socket)?)?))
    } else {
        Err(io::Error::other("it is neither a TCP socket nor a Unix stream socket"))
    }
}

/// Checks that the socket is listening, not a single connection, and makes it non-blocking.
fn prepare_listener<S: AsFd>(socket: S) -> io::Result<S> {
    let options = socket2::SockRef::from(&socket);
    #[cfg(target_os = "linux")]
    if !options.is_listener()? {
        // If LISTEN_FDS is too high, this descriptor belongs to the runtime: do not close it.
        std::mem::forget(socket);
        return Err(io::Error::other("it is not a listening socket"));
    }
    options.set_nonblocking(true)?;
    Ok(socket)
}
