//! Finds the process that owns a local TCP connection, using `/proc`.

use std::net::SocketAddr;
use std::path::Path;

/// The inode of the socket with these endpoints, or `None` once it is closed.
pub(crate) fn inode(local: SocketAddr, remote: SocketAddr) -> Option<String> {
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    // Other tests leave thousands of rows, so split only the matching one.
    let (_, rest) =
        table.split_once(&format!(": {} {} ", hexadecimal(local)?, hexadecimal(remote)?))?;
    rest.split_whitespace().nth(6).filter(|inode| *inode != "0").map(str::to_owned)
}

/// Formats an address as `/proc/net/tcp` does.
fn hexadecimal(address: SocketAddr) -> Option<String> {
    let SocketAddr::V4(address) = address else { return None };
    let number = u32::from_ne_bytes(address.ip().octets());
    Some(format!("{number:08X}:{:04X}", address.port()))
}

/// Whether the process has the socket with this inode open.
pub(crate) fn is_open_in(pid: u32, inode: &str) -> bool {
    let socket = format!("socket:[{inode}]");
    let Ok(files) = std::fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    let mut links = files.flatten().filter_map(|file| std::fs::read_link(file.path()).ok());
    links.any(|link| link == Path::new(&socket))
}
