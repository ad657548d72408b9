//! Who is there: asks whoever stands behind the addresses of `--cluster.join`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;

use crate::limits::PEER_LOOKUP_TIMEOUT;
use crate::pb::v1;
use crate::raft::log::sample::Sample;
use crate::raft::transport::{Call, CallError, Lane, Route, Transport};
use crate::raft::types::{Member, Membership, convert};
use crate::storage::{Claim, NO_CLUSTER};

/// How long one peer may take to say who it is, for each round trip that this needs.
const ROUND_TRIP_TIMEOUT: Duration = Duration::from_millis(500);
/// Peers that are asked at once.
const PEERS_MAX: usize = 64;

/// A replica as its peers see it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an answer of its own")]
pub(in crate::raft) struct Seen {
    pub(in crate::raft) node: u64,
    pub(in crate::raft) member: Member,
    pub(in crate::raft) cluster: [u8; 16],
    pub(in crate::raft) initialized: bool,
    /// Whether a cluster of which it holds nothing may know its node id.
    pub(in crate::raft) adopted: bool,
    /// Whether it follows a leader.
    pub(in crate::raft) led: bool,
    /// Whether it is the leader.
    pub(in crate::raft) leads: bool,
    /// How long ago a quorum did, as far as it knows.
    pub(in crate::raft) quorum_age: Duration,
    /// What it knows to be durable on whoever asked.
    pub(in crate::raft) known_index: u64,
    /// The last entry of its log.
    pub(in crate::raft) last_index: u64,
    /// Whom it takes for members; empty: it does not say.
    pub(in crate::raft) membership: Membership,
    /// The node ids without a cluster that it sees, itself included.
    pub(in crate::raft) sees: BTreeSet<u64>,
    pub(in crate::raft) expect: usize,
    /// Random, of its process; 0: it does not say.
    pub(in crate::raft) process: u64,
    /// Of the Raft that runs there; 0: none does, or it does not say.
    pub(in crate::raft) incarnation: u64,
    /// The newest of whoever asked that it has met.
    pub(in crate::raft) incarnation_met: u64,
    /// Only replicas of the same one become members of one cluster.
    pub(in crate::raft) label: String,
    /// Where its cluster comes from.
    pub(in crate::raft) claim: Claim,
    /// The other clusters that it sees at the addresses which it was given.
    pub(in crate::raft) rivals: BTreeSet<[u8; 16]>,
    /// Not empty: why it does not go on with what its disk holds.
    pub(in crate::raft) distrusted: String,
    /// The newest entry with changes that it knows to be committed.
    pub(in crate::raft) committed: Option<Sample>,
    /// Whether its log and that of whoever asked have different entries in one place, both committed.
    pub(in crate::raft) contradicts: bool,
    /// The incarnation that ran on its disk last; 0: none did, or it does not say.
    pub(in crate::raft) lives: u64,
    /// The members that had its state at the same log index.
    pub(in crate::raft) agrees_with: BTreeSet<u64>,
    /// Those that had another one.
    pub(in crate::raft) differs_from: BTreeSet<u64>,
}

impl Seen {
    /// One that has nothing of a cluster yet and sees nobody else.
    pub(in crate::raft) fn blank(node: u64, member: Member, expect: usize) -> Seen {
        Seen {
            node,
            member,
            cluster: NO_CLUSTER,
            initialized: false,
            adopted: false,
            led: false,
            leads: false,
            quorum_age: Duration::ZERO,
            known_index: 0,
            last_index: 0,
            membership: Membership::default(),
            sees: BTreeSet::from([node]),
            expect,
            process: 0,
            incarnation: 0,
            incarnation_met: 0,
            label: String::new(),
            claim: Claim::default(),
            rivals: BTreeSet::new(),
            distrusted: String::new(),
            committed: None,
            contradicts: false,
            lives: 0,
            agrees_with: BTreeSet::new(),
            differs_from: BTreeSet::new(),
        }
    }

    /// Whether it has a new cluster in the place of others, which never began.
    pub(in crate::raft) fn is_unbegun(&self) -> bool {
        self.lives == 0 && !self.claim.replaces.is_empty()
    }

    /// Whether a quorum has followed its leader within this time.
    pub(in crate::raft) fn is_led_within(&self, time: Duration) -> bool {
        self.led && self.quorum_age < time
    }
}

/// What one look around has found.
#[derive(Debug, Default)]
pub(in crate::raft) struct Round {
    /// By node id, without the one who looked.
    pub(in crate::raft) seen: BTreeMap<u64, Seen>,
    /// Other processes with the node id of the one who looked: on copies of its disk.
    pub(in crate::raft) twins: Vec<Seen>,
    /// Addresses at which nobody answered, and why.
    pub(in crate::raft) silent: Vec<String>,
    /// Where initialized replicas are.
    pub(in crate::raft) initialized_at: Vec<String>,
}

impl Round {
    /// Notes who has answered. Of two copies of one disk the one counts that goes on with it.
    pub(in crate::raft) fn add(&mut self, seen: Seen) {
        let stands = |seen: &Seen| (seen.distrusted.is_empty(), seen.incarnation, seen.process);
        let known = self.seen.get(&seen.node);
        if known.is_none_or(|known| stands(known) < stands(&seen)) {
            self.seen.insert(seen.node, seen);
        }
    }
}

/// An entry of `--cluster.join`, and the addresses that it stands for now.
struct Target {
    name: String,
    addresses: Vec<String>,
}

/// An address as it is known to others, and where it is now.
type Place = (String, SocketAddr);

/// What was answered, by address.
type Answers = BTreeMap<String, Result<Seen, CallError>>;

/// Asks everybody that `join` names or resolves to who they are.
pub(in crate::raft) async fn look(transport: &dyn Transport, join: &[String], me: &Seen) -> Round {
    let mut round = Round::default();
    let mut targets = Vec::new();
    let mut places: BTreeMap<String, SocketAddr> = BTreeMap::new();
    let resolved = join_all(join.iter().map(|name| resolve(name))).await;
    for (name, found) in join.iter().zip(resolved) {
        match found {
            Ok(found) => {
                let addresses = found.iter().map(|(address, _)| address.clone()).collect();
                targets.push(Target { name: name.clone(), addresses });
                places.extend(found);
            }
            Err(err) => round.silent.push(format!("{name}: {err}")),
        }
    }
    let route = Route { from: me.node, incarnation: me.incarnation, ..Route::default() };
    let call = Call { route, timeout: ROUND_TRIP_TIMEOUT * transport.first_round_trips() };
    let asked = places.into_iter().take(PEERS_MAX).map(|(address, place)| async move {
        // Not by name, which would have to be looked up again within the time for an answer.
        let peer = transport.connect(&place.to_string(), Lane::Control);
        let request = v1::IdentifyRequest {
            sees: me.sees.iter().copied().collect(),
            committed: me.committed.map(|sample| convert::log_id_to_pb(&sample.id)),
            committed_crc: me.committed.map_or(0, |sample| sample.crc),
            ..v1::IdentifyRequest::default()
        };
        let answer = peer.identify(call, request).await;
        (address, answer.and_then(seen_from_pb))
    });
    let answers: Answers = join_all(asked).await.into_iter().collect();
    round.silent.extend(missed(&targets, &answers));
    for (address, answer) in answers {
        let Ok(seen) = answer else { continue };
        let is_of_mine = seen.cluster == me.cluster && seen.cluster != NO_CLUSTER;
        if seen.node == me.node {
            if seen.process != me.process {
                round.twins.push(seen);
            }
        } else if seen.label != me.label && !is_of_mine {
            // Members are members, also while a label is given to one after the other.
            let Seen { member, label, .. } = &seen;
            let text = format!("{address}: {} has the --cluster.label {label:?}", member.name);
            round.silent.push(text);
        } else {
            if seen.initialized {
                round.initialized_at.push(address);
            }
            round.add(seen);
        }
    }
    round
}

/// The addresses that a target stands for now. One that has a single address keeps its name, so that
/// its peers find it again under another address.
async fn resolve(target: &str) -> io::Result<Vec<Place>> {
    let found = tokio::time::timeout(PEER_LOOKUP_TIMEOUT, tokio::net::lookup_host(target)).await;
    let late = |_| io::Error::other(format!("not looked up within {PEER_LOOKUP_TIMEOUT:?}"));
    // The same address may be listed several times.
    let found: BTreeSet<_> = found.map_err(late)??.collect();
    match (found.first(), found.len()) {
        (None, _) => Err(io::Error::other("it has no address")),
        (Some(only), 1) => Ok(vec![(target.to_owned(), *only)]),
        _ => Ok(found.into_iter().map(|place| (place.to_string(), place)).collect()),
    }
}

/// The addresses at which somebody may be who does not answer, and why.
///
/// Whoever is behind a silent address may have the cluster, and if the others formed one without it,
/// there would be two of one set of disks. So each address of a name counts by itself: the name may
/// be that of all replicas, and neither who answers there nor how many do says who does not. The
/// exception is a name that is known to stand for one replica only, whose further addresses are its
/// own; such as `localhost`, where nobody listens at one of its two.
fn missed(targets: &[Target], answers: &Answers) -> Vec<String> {
    let named = targets.iter().filter(|target| target.is_one_replica(answers));
    let own: BTreeSet<&String> = named.flat_map(|target| &target.addresses).collect();
    let silent = answers.iter().filter(|(address, _)| !own.contains(address));
    let silent = silent.filter_map(|(address, answer)| Some((address, answer.as_ref().err()?)));
    silent
        .map(|(address, err)| {
            let err = err.at_first_call();
            match targets.iter().find(|t| t.name != *address && t.addresses.contains(address)) {
                Some(Target { name, .. }) => format!("{name} at {address}: {err}"),
                None => format!("{address}: {err}"),
            }
        })
        .collect()
}

impl Target {
    /// Whether the name is what one replica gives as its own address (`--cluster.advertise-address`),
    /// no other one gives, and no other one answers under.
    fn is_one_replica(&self, answers: &Answers) -> bool {
        let here = self.addresses.iter().filter_map(|address| answers.get(address)?.as_ref().ok());
        let claiming = answers.values().flatten().filter(|seen| seen.member.address == self.name);
        let nodes: BTreeSet<u64> = here.clone().chain(claiming.clone()).map(|s| s.node).collect();
        nodes.len() == 1 && here.count() > 0 && claiming.count() > 0
    }
}

/// An entry that somebody has told.
pub(in crate::raft) fn sample_from_pb(id: Option<&v1::LogId>, crc: u32) -> Option<Sample> {
    id.map(|id| Sample { id: convert::log_id_from_pb(id), crc })
}

fn seen_from_pb(pb: v1::IdentifyResponse) -> Result<Seen, CallError> {
    let cluster = match pb.cluster_id.as_ref() {
        [] => NO_CLUSTER,
        id => id.try_into().map_err(|_| CallError::Failed("a malformed cluster id".to_owned()))?,
    };
    let membership = convert::membership_from_pb(pb.members.unwrap_or_default())
        .map_err(|err| CallError::Failed(err.to_string()))?;
    Ok(Seen {
        node: pb.node_id,
        member: Member { name: pb.name, address: pb.address, ..Member::default() },
        cluster,
        initialized: pb.initialized,
        adopted: pb.adopted,
        led: pb.leader_id != 0,
        leads: pb.leader_id == pb.node_id,
        quorum_age: Duration::from_millis(pb.quorum_age_ms.into()),
        known_index: pb.known_index,
        last_index: pb.last_log_index,
        membership,
        sees: pb.sees.into_iter().collect(),
        expect: pb.bootstrap_expect as usize,
        process: pb.process,
        incarnation: pb.incarnation,
        incarnation_met: pb.incarnation_met,
        label: pb.label,
        claim: convert::claim_from_pb(pb.claim.unwrap_or_default()),
        rivals: pb.rivals.iter().filter_map(|id| id.as_ref().try_into().ok()).collect(),
        distrusted: pb.distrusted,
        committed: sample_from_pb(pb.committed.as_ref(), pb.committed_crc),
        contradicts: pb.contradicts,
        lives: pb.lives,
        agrees_with: pb.agrees_with.into_iter().collect(),
        differs_from: pb.differs_from.into_iter().collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(node: u64, name: &str) -> Seen {
        let (name, address) = (name.to_owned(), format!("{name}:1"));
        let member = Member { name, address, ..Member::default() };
        Seen::blank(node, member, 3)
    }

    fn target(name: &str, addresses: &[&str]) -> Target {
        let addresses = addresses.iter().map(|address| (*address).to_owned()).collect();
        Target { name: name.to_owned(), addresses }
    }

    /// The silent addresses of those that count; at the other ones these replicas answer.
    fn silent(targets: &[Target], answering: &[(&str, &Seen)]) -> Vec<String> {
        let all = targets.iter().flat_map(|target| target.addresses.clone());
        let answer = |address: String| {
            let seen = answering.iter().find(|(at, _)| *at == address);
            let answer = seen.map(|(_, seen)| Seen::clone(seen)).ok_or(CallError::Timeout);
            (address, answer)
        };
        let missed = missed(targets, &all.map(answer).collect());
        missed.iter().map(|text| text.split(": ").next().unwrap().to_owned()).collect()
    }

    #[test]
    fn the_other_addresses_of_a_replicas_own_name_are_not_missed() {
        let (a, b, c) = (seen(1, "a"), seen(2, "b"), seen(3, "c"));
        // Each has two, and listens at one: whether the first or the second.
        let targets =
            [target("a:1", &["4a", "6a"]), target("b:1", &["4b", "6b"]), target("c:1", &["c:1"])];
        let answering = [("4a", &a), ("6b", &b), ("c:1", &c)];
        assert!(silent(&targets, &answering).is_empty());
        // Who answers at none is missed at each.
        assert_eq!(silent(&targets, &answering[..2]), ["c:1"]);
        assert_eq!(silent(&targets, &answering[1..]), ["a:1 at 4a", "a:1 at 6a"]);
        // It does not matter that another name has the silent address, too.
        let all = target("gate:1", &["4a", "6a", "4b", "6b"]);
        let [a_only, b_only, _] = targets;
        assert!(silent(&[all, a_only, b_only], &answering).is_empty());
    }

    #[test]
    fn every_address_of_a_name_that_may_be_that_of_several_is_missed() {
        let (a, b) = (seen(1, "a"), seen(2, "b"));
        // That of a headless service, however many of it answer.
        let all = target("gate:1", &["1", "2", "3"]);
        let missing = |answering: &[(&str, &Seen)]| silent(std::slice::from_ref(&all), answering);
        assert_eq!(missing(&[("1", &a), ("2", &b)]), ["gate:1 at 3"]);
        assert_eq!(missing(&[("1", &a), ("3", &a)]), ["gate:1 at 2"]);
        // Replicas that give it as their own address do not make it theirs.
        let shared = |seen: &Seen| {
            let member = Member { address: "gate:1".to_owned(), ..seen.member.clone() };
            Seen { member, ..seen.clone() }
        };
        let (a, b) = (shared(&a), shared(&b));
        assert_eq!(missing(&[("1", &a), ("2", &b)]), ["gate:1 at 3"]);
        let elsewhere = [target("gate:1", &["1", "2"]), target("b:1", &["b:1"])];
        assert_eq!(silent(&elsewhere, &[("1", &a), ("b:1", &b)]), ["gate:1 at 2"]);
        // Nor does it if somebody else is there.
        let b = seen(2, "b");
        assert_eq!(missing(&[("1", &a), ("2", &b)]), ["gate:1 at 3"]);
        assert!(missing(&[("1", &a)]).is_empty());
    }
}
