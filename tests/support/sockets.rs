//! Finds the process that owns a local TCP connection.

use std::net::SocketAddr;
use std::path::Path;

use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketType, netlink};

/// The netlink message type of a socket query and of its result: see `sock_diag(7)`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// The offset of the inode in the result, after the netlink header.
const INODE_AT: usize = 16 + 68;

/// The inode of the socket with these endpoints, or `None` once it is closed.
///
/// This asks the kernel for the one socket. Reading `/proc/net/tcp` can take a second on a busy machine,
/// where tests leave thousands of closed connections, and the connection would time out meanwhile.
pub(crate) fn inode(local: SocketAddr, remote: SocketAddr) -> Option<u32> {
    let (SocketAddr::V4(local), SocketAddr::V4(remote)) = (local, remote) else { return None };
    let query = [
        // The netlink header: length, type, the flag for a request, sequence number and port.
        &72_u32.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &1_u16.to_ne_bytes(),
        &[0; 8],
        // IPv4, TCP, no extensions, any state.
        &[2, 6, 0, 0],
        &[0xff; 4],
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &local.ip().octets(),
        &[0; 12],
        &remote.ip().octets(),
        &[0; 12],
        // Any interface, any cookie.
        &[0; 4],
        &[0xff; 8],
    ];
    let kernel =
        net::socket(AddressFamily::NETLINK, SocketType::DGRAM, Some(netlink::SOCK_DIAG)).unwrap();
    net::send(&kernel, &query.concat(), SendFlags::empty()).unwrap();
    let mut result = [0; 1024];
    net::recv(&kernel, &mut result, RecvFlags::empty()).unwrap();
    let inode = u32::from_ne_bytes(result[INODE_AT..INODE_AT + 4].try_into().unwrap());
    (result[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes() && inode != 0).then_some(inode)
}

/// Whether the process has the socket with this inode open.
pub(crate) fn is_open_in(pid: u32, inode: u32) -> bool {
    let socket = format!("socket:[{inode}]");
    let Ok(files) = std::fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
    let mut links = files.flatten().filter_map(|file| std::fs::read_link(file.path()).ok());
    links.any(|link| link == Path::new(&socket))
}
