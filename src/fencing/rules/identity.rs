//! Whether a cluster is the one that this replica was configured for.
//!
//! An address alone proves little: Kubernetes reuses the address of a stopped pod.

use super::Input;
use crate::fencing::info::{Contact, PeerInfo};
use crate::fencing::round::Cause;
use crate::storage::NO_CLUSTER;

/// Whether an empty replica with these flags belongs in `cluster`.
pub(super) fn is_configured_for(input: &Input<'_>, cluster: [u8; 16]) -> bool {
    let me = input.me;
    // A matching name is not enough if only one side has a label.
    let has_my_name = |peer: &PeerInfo| {
        peer.contact == Contact::Listed && peer.label == me.label && has_member_named(peer, me)
    };
    is_linked_to(input, cluster) || input.round.in_cluster(cluster).any(has_my_name)
}

/// Like `is_configured_for`, but ignores the replica's name, which a cloned cluster also has.
pub(super) fn is_linked_to(input: &Input<'_>, cluster: [u8; 16]) -> bool {
    let me = input.me;
    let names_me = |peer: &PeerInfo| {
        let members = || peer.membership.nodes().map(|(_, member)| member);
        let is_kept = members().any(|member| member.kept_names.contains(&me.member.name));
        let has_my_label = !me.label.is_empty() && peer.label == me.label;
        // A caller may merely have a stale address that now leads to this replica.
        let is_mutual = peer.contact > Contact::Called && (peer.lists_me || is_kept);
        has_my_label
            || is_mutual
            || members().any(|member| me.member.has_same_name_and_address(member))
    };
    input.round.in_cluster(cluster).any(names_me) || all_addresses_lead_to(input, cluster)
}

/// Whether the peer's membership has a member with the name of `me`.
pub(super) fn has_member_named(peer: &PeerInfo, me: &PeerInfo) -> bool {
    peer.membership.nodes().any(|(_, member)| member.name == me.member.name)
}

/// Whether every other `--cluster.join` address belongs to a member of `cluster`, running or not. A
/// minority may belong to empty replicas that are joining at the same time.
fn all_addresses_lead_to(input: &Input<'_>, cluster: [u8; 16]) -> bool {
    let round = input.round;
    let members: Vec<&PeerInfo> = round.listed().filter(|peer| peer.cluster == cluster).collect();
    let is_member_address = |address: &String| {
        members.iter().flat_map(|peer| peer.membership.nodes()).any(|(_, m)| m.address == *address)
    };
    let silent = round.listed_silent();
    let stopped = silent.iter().filter(|silent| {
        !matches!(silent.cause, Cause::Foreign(..))
            && (is_member_address(&silent.name) || is_member_address(&silent.address))
    });
    let matching = members.len() + stopped.count();
    let empty = round.listed().filter(|peer| peer.cluster == NO_CLUSTER).count();
    // A labelled cluster accepts an unlabelled replica only if it names that replica.
    let lacks_label = input.me.label.is_empty() && members.iter().all(|m| !m.label.is_empty());
    matching + empty == round.listed().count() + silent.len() && matching > empty && !lacks_label
}
