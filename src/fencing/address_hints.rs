//! The stored form of the members' last known addresses.
//!
//! A copy of the disk must not use them: they would lead a clone to its source cluster, where DNS
//! would not. So each line also has the writer's advertised address and IP address, and is valid only
//! for a reader with the same two.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use crate::peers::KnownAddresses;

/// Formats one line per address. `me` is this replica's advertised address.
pub(crate) fn encode(known: &KnownAddresses, me: &str) -> String {
    let pairs = known.iter().flat_map(|(name, all)| all.iter().map(move |at| (name, *at)));
    pairs.filter_map(|(name, address)| Some(line(name, address, me)? + "\n")).collect()
}

/// Parses the lines that are valid for this replica.
pub(crate) fn decode(lines: &str, me: &str) -> KnownAddresses {
    let valid = lines.lines().filter_map(|stored| {
        let mut fields = stored.split(' ');
        let name = fields.next()?;
        let address = fields.next()?.parse().ok()?;
        (line(name, address, me)? == stored).then_some((name, address))
    });
    let mut known = KnownAddresses::new();
    for (name, address) in valid {
        known.entry(name.to_owned()).or_default().insert(address);
    }
    known
}

fn line(name: &str, address: SocketAddr, me: &str) -> Option<String> {
    let any = if address.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
    // This sends nothing: it makes the kernel choose the source address.
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(address).ok()?;
    Some(format!("{name} {address} {me} {}", socket.local_addr().ok()?.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_disk_elsewhere_ignores_the_hints() {
        let known = [("b.test:1".to_owned(), [([127, 0, 0, 1], 1).into()].into())].into();
        let lines = encode(&known, "a.test:1");
        assert_eq!(decode(&lines, "a.test:1"), known);
        assert!(decode(&lines, "clone.test:1").is_empty());
        assert!(decode(&lines.replace("127.0.0.1\n", "127.0.0.2\n"), "a.test:1").is_empty());
    }
}
