//! The addresses that the names in `--cluster.join` stand for.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;

use futures_util::future::join_all;

use crate::limits::PEER_LOOKUP_TIMEOUT;

use super::info::PeerInfo;

/// A configured name, and what it resolves to now.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) name: String,
    /// By the address that peers know: a name with a single address keeps its name, so that it is found
    /// again after that address has changed.
    pub(super) addresses: Result<BTreeMap<String, SocketAddr>, String>,
}

pub(super) async fn resolve(names: Vec<String>) -> Vec<Target> {
    let lookups = names.into_iter().map(|name| async {
        let addresses = lookup(&name).await.map_err(|err| err.to_string());
        Target { name, addresses }
    });
    join_all(lookups).await
}

async fn lookup(name: &str) -> io::Result<BTreeMap<String, SocketAddr>> {
    let found = tokio::time::timeout(PEER_LOOKUP_TIMEOUT, tokio::net::lookup_host(name)).await;
    let late = |_| io::Error::other(format!("not looked up within {PEER_LOOKUP_TIMEOUT:?}"));
    // The same address may be listed several times.
    let found: BTreeSet<_> = found.map_err(late)??.collect();
    match (found.first(), found.len()) {
        (None, _) => Err(io::Error::other("it has no address")),
        (Some(only), 1) => Ok([(name.to_owned(), *only)].into()),
        _ => Ok(found.into_iter().map(|socket| (socket.to_string(), socket)).collect()),
    }
}

/// The addresses that need not answer, given the peers that did.
///
/// A replica behind a silent address may hold the cluster, so each address of a name counts by itself:
/// the name may be that of all replicas. The exception is a name that stands for one replica, such as
/// `localhost`, where nothing listens at one of two addresses.
pub(super) fn spare_addresses<'a>(targets: &'a [Target], peers: &[PeerInfo]) -> BTreeSet<&'a str> {
    let of_one_replica = targets.iter().filter_map(|Target { name, addresses }| {
        let addresses = addresses.as_ref().ok()?;
        let answering = peers.iter().filter(|peer| addresses.contains_key(&peer.reached_at));
        let advertising = peers.iter().filter(|peer| peer.member.address == *name);
        let both = answering.clone().chain(advertising.clone());
        let nodes: BTreeSet<u64> = both.map(|peer| peer.node).collect();
        (nodes.len() == 1 && answering.count() > 0 && advertising.count() > 0).then_some(addresses)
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

    /// The silent addresses that count. Each answer has its address, node id and advertised address.
    fn silent(targets: &[Target], answers: &[(&str, u64, &str)]) -> Vec<String> {
        let peer = |(at, node, address): &(&str, u64, &str)| PeerInfo {
            reached_at: (*at).to_owned(),
            node: *node,
            member: Member { address: (*address).to_owned(), ..Member::default() },
            ..PeerInfo::default()
        };
        let spare = spare_addresses(targets, &answers.iter().map(peer).collect::<Vec<_>>());
        let all = targets.iter().flat_map(|target| target.addresses.clone().unwrap().into_keys());
        all.filter(|at| !spare.contains(&**at) && answers.iter().all(|answer| answer.0 != at))
            .collect()
    }

    #[test]
    fn the_other_addresses_of_a_replicas_own_name_are_not_missed() {
        // Each has two, and listens at one: whether the first or the second.
        let targets =
            [target("a:1", &["4a", "6a"]), target("b:1", &["4b", "6b"]), target("c:1", &["c:1"])];
        let answers = [("4a", 1, "a:1"), ("6b", 2, "b:1"), ("c:1", 3, "c:1")];
        assert!(silent(&targets, &answers).is_empty());
        // A replica that answers at none is missed at each.
        assert_eq!(silent(&targets, &answers[..2]), ["c:1"]);
        assert_eq!(silent(&targets, &answers[1..]), ["4a", "6a"]);
        // It does not matter that another name has the silent address, too.
        let all = target("gate:1", &["4a", "6a", "4b", "6b"]);
        let [a_only, b_only, _] = targets;
        assert!(silent(&[all, a_only, b_only], &answers).is_empty());
    }

    #[test]
    fn every_address_of_a_name_that_may_be_that_of_several_is_missed() {
        // That of a headless service, however many of it answer.
        let all = [target("gate:1", &["1", "2", "3"])];
        assert_eq!(silent(&all, &[("1", 1, "a:1"), ("2", 2, "b:1")]), ["3"]);
        assert_eq!(silent(&all, &[("1", 1, "a:1"), ("3", 1, "a:1")]), ["2"]);
        // Replicas that advertise it do not make it theirs.
        assert_eq!(silent(&all, &[("1", 1, "gate:1"), ("2", 2, "gate:1")]), ["3"]);
        let elsewhere = [target("gate:1", &["1", "2"]), target("b:1", &["b:1"])];
        assert_eq!(silent(&elsewhere, &[("1", 1, "gate:1"), ("b:1", 2, "gate:1")]), ["2"]);
        // Nor does one of them, if another replica is there.
        assert_eq!(silent(&all, &[("1", 1, "gate:1"), ("2", 2, "b:1")]), ["3"]);
        assert!(silent(&all, &[("1", 1, "gate:1")]).is_empty());
    }
}
