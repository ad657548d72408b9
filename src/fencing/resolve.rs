//! Resolves the names in `--cluster.join` to socket addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::info::PeerInfo;
use crate::peers::{LookupError, Resolver};

/// A configured name and the result of resolving it.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) name: String,
    /// Keyed by the address that peers use. For a name with a single IP address that is the name
    /// itself, so that the replica is still found after its IP address changes.
    pub(super) addresses: Result<BTreeMap<String, SocketAddr>, LookupError>,
}

/// Asks DNS. Last known addresses are no substitute: the name may cover other replicas by now.
pub(super) async fn resolve(
    resolver: Resolver,
    names: Vec<String>,
    patience: Duration,
) -> Vec<Target> {
    let lookups = names.into_iter().map(|name| async {
        let addresses =
            resolver.current(&name, patience).await.map(|found| by_address(&name, found));
        Target { name, addresses }
    });
    join_all(lookups).await
}

/// Builds [`Target::addresses`].
pub(super) fn by_address(name: &str, found: Vec<SocketAddr>) -> BTreeMap<String, SocketAddr> {
    // The same address may be listed several times.
    let found: BTreeSet<_> = found.into_iter().collect();
    match (found.first(), found.len()) {
        (Some(only), 1) => [(name.to_owned(), *only)].into(),
        _ => found.into_iter().map(|socket| (socket.to_string(), socket)).collect(),
    }
}

/// The resolved addresses whose silence can be ignored, given the peers that responded.
///
/// Normally every address counts: a name may cover all replicas, and a silent one may hold the
/// cluster. The exception is the name of a single replica, such as `localhost`, that listens on only
/// one of the name's addresses.
pub(super) fn optional_addresses<'a>(
    targets: &'a [Target],
    peers: &[PeerInfo],
) -> BTreeSet<&'a str> {
    let of_one_replica = targets.iter().filter_map(|Target { name, addresses }| {
        let addresses = addresses.as_ref().ok()?;
        let responding = peers.iter().filter(|peer| addresses.contains_key(&peer.reached_at));
        let advertising = peers.iter().filter(|peer| peer.member.address == *name);
        let both = responding.clone().chain(advertising.clone());
        let nodes: BTreeSet<u64> = both.map(|peer| peer.node).collect();
        (nodes.len() == 1 && responding.count() > 0 && advertising.count() > 0).then_some(addresses)
    });
    of_one_replica.flat_map(BTreeMap::keys).map(String::as_str).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::Member;

    fn target(name: &str, addresses: &[&str]) -> Target {
        let socket = SocketAddr::from(([127, 0, 0, 1], 1));
        let addresses = addresses.iter().map(|address| ((*address).to_owned(), socket)).collect();
        Target { name: name.to_owned(), addresses: Ok(addresses) }
    }

    /// The silent addresses that count. A response is (address, node id, advertised address).
    fn silent(targets: &[Target], responses: &[(&str, u64, &str)]) -> Vec<String> {
        let peer = |(at, node, address): &(&str, u64, &str)| PeerInfo {
            reached_at: (*at).to_owned(),
            node: *node,
            member: Member { address: (*address).to_owned(), ..Member::default() },
            ..PeerInfo::default()
        };
        let optional = optional_addresses(targets, &responses.iter().map(peer).collect::<Vec<_>>());
        let all = targets.iter().flat_map(|target| target.addresses.clone().unwrap().into_keys());
        all.filter(|at| {
            !optional.contains(&**at) && responses.iter().all(|response| response.0 != at)
        })
        .collect()
    }

    #[test]
    fn unused_addresses_of_a_single_replica_name_are_optional() {
        // Each name has two addresses, and its replica listens on either one.
        let targets =
            [target("a:1", &["4a", "6a"]), target("b:1", &["4b", "6b"]), target("c:1", &["c:1"])];
        let responses = [("4a", 1, "a:1"), ("6b", 2, "b:1"), ("c:1", 3, "c:1")];
        assert!(silent(&targets, &responses).is_empty());
        // If a replica responds on no address, all of them count.
        assert_eq!(silent(&targets, &responses[..2]), ["c:1"]);
        assert_eq!(silent(&targets, &responses[1..]), ["4a", "6a"]);
        // An address stays optional if another name resolves to it, too.
        let all = target("gate:1", &["4a", "6a", "4b", "6b"]);
        let [a_only, b_only, _] = targets;
        assert!(silent(&[all, a_only, b_only], &responses).is_empty());
    }

    #[test]
    fn every_address_of_a_shared_name_counts() {
        // The name of a headless Service, no matter how many replicas respond.
        let all = [target("gate:1", &["1", "2", "3"])];
        assert_eq!(silent(&all, &[("1", 1, "a:1"), ("2", 2, "b:1")]), ["3"]);
        assert_eq!(silent(&all, &[("1", 1, "a:1"), ("3", 1, "a:1")]), ["2"]);
        // A name that several replicas advertise is not that of a single replica.
        assert_eq!(silent(&all, &[("1", 1, "gate:1"), ("2", 2, "gate:1")]), ["3"]);
        let elsewhere = [target("gate:1", &["1", "2"]), target("b:1", &["b:1"])];
        assert_eq!(silent(&elsewhere, &[("1", 1, "gate:1"), ("b:1", 2, "gate:1")]), ["2"]);
        // Nor is a name that one replica advertises while another responds there.
        assert_eq!(silent(&all, &[("1", 1, "gate:1"), ("2", 2, "b:1")]), ["3"]);
        assert!(silent(&all, &[("1", 1, "gate:1")]).is_empty());
    }
}
