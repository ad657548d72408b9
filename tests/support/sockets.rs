//! Whose process has opened a connection on this machine, as the kernel's tables say.

use std::net::SocketAddr;
use std::path::Path;

/// The number of the socket with these ends; nothing once it is closed.
pub(crate) fn inode(local: SocketAddr, remote: SocketAddr) -> Option<String> {
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    // Other tests leave many thousands of rows, so only the one that is wanted is split.
    let (_, rest) =
        table.split_once(&format!(": {} {} ", hexadecimal(local)?, hexadecimal(remote)?))?;
    rest.split_whitespace().nth(6).filter(|inode| *inode != "0").map(str::to_owned)
}

/// An address as the kernel's table has it.
fn hexadecimal(address: SocketAddr) -> Option<String> {
    let SocketAddr::V4(address) = address else { return None };
    let number = u32::from_ne_bytes(address.ip().octets());
    Some(format!("{number:08X}:{:04X}", address.port()))
}

/// Whether a process holds that socket.
pub(crate) fn holds(pid: u32, inode: &str) -> bool {
    let socket = format!("socket:[{inode}]");
    let Ok(files) = std::fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    let mut links = files.flatten().filter_map(|file| std::fs::read_link(file.path()).ok());
    links.any(|link| link == Path::new(&socket))
}
