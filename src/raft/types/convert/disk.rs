//! Protobuf encodings of the Raft types that are stored on disk. Peers exchange the same encodings.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::Bytes;
use openraft::EntryPayload;
use prost::Message;

use crate::pb::v1;
use crate::raft::types::{Command, Entry, LeaderId, LogId, Member, Membership, Vote, log_id};

/// The error for data that cannot be decoded.
pub(super) fn invalid_data(what: &str, err: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{what}: {err}"))
}

pub(crate) fn log_id_to_pb(id: &LogId) -> v1::LogId {
    v1::LogId { term: id.leader_id.term, node_id: id.leader_id.node_id, index: id.index }
}

pub(crate) fn log_id_from_pb(id: &v1::LogId) -> LogId {
    log_id(id.term, id.node_id, id.index)
}

pub(crate) fn encode_log_id(id: &LogId) -> Bytes {
    log_id_to_pb(id).encode_to_vec().into()
}

pub(crate) fn decode_log_id(bytes: &[u8]) -> io::Result<LogId> {
    let id = v1::LogId::decode(bytes).map_err(|err| invalid_data("log id", err))?;
    Ok(log_id_from_pb(&id))
}

pub(crate) fn vote_to_pb(vote: &Vote) -> v1::Vote {
    let LeaderId { term, node_id } = vote.leader_id;
    v1::Vote { term, node_id, committed: vote.committed }
}

pub(crate) fn vote_from_pb(pb: &v1::Vote) -> Vote {
    Vote { leader_id: LeaderId { term: pb.term, node_id: pb.node_id }, committed: pb.committed }
}

pub(crate) fn encode_vote(vote: &Vote) -> Bytes {
    vote_to_pb(vote).encode_to_vec().into()
}

pub(crate) fn decode_vote(bytes: &[u8]) -> io::Result<Vote> {
    let pb = v1::Vote::decode(bytes).map_err(|err| invalid_data("vote", err))?;
    Ok(vote_from_pb(&pb))
}

pub(crate) fn membership_to_pb(membership: &Membership) -> v1::Membership {
    let configs = membership.get_joint_config().iter();
    let members = membership.nodes().map(|(id, member)| v1::Member {
        node_id: *id,
        name: member.name.clone(),
        address: member.address.clone(),
        voters_wanted: u32::try_from(member.voters_wanted).unwrap_or(u32::MAX),
        kept_names: member.kept_names.clone(),
    });
    v1::Membership {
        configs: configs.map(|c| v1::VoterSet { node_ids: c.iter().copied().collect() }).collect(),
        members: members.collect(),
    }
}

pub(crate) fn membership_from_pb(pb: v1::Membership) -> io::Result<Membership> {
    let configs: Vec<BTreeSet<u64>> =
        pb.configs.into_iter().map(|set| set.node_ids.into_iter().collect()).collect();
    let member = |v1::Member { node_id, name, address, voters_wanted, kept_names }| {
        (node_id, Member { name, address, voters_wanted: voters_wanted as usize, kept_names })
    };
    let members: BTreeMap<u64, Member> = pb.members.into_iter().map(member).collect();
    if configs.is_empty() && members.is_empty() {
        return Ok(Membership::default());
    }
    Membership::new(configs, members).map_err(|err| invalid_data("membership", err))
}

pub(crate) fn encode_entry(entry: &Entry) -> Bytes {
    entry_to_pb(entry).encode_to_vec().into()
}

pub(super) fn entry_to_pb(entry: &Entry) -> v1::Entry {
    let mut pb =
        v1::Entry { log_id: Some(log_id_to_pb(&entry.log_id)), batch: None, membership: None };
    match &entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Normal(command) => pb.batch = Some(command.0.clone()),
        EntryPayload::Membership(membership) => pb.membership = Some(membership_to_pb(membership)),
    }
    pb
}

pub(crate) fn decode_entry(bytes: Bytes) -> io::Result<Entry> {
    entry_from_pb(v1::Entry::decode(bytes).map_err(|err| invalid_data("log entry", err))?)
}

pub(super) fn entry_from_pb(pb: v1::Entry) -> io::Result<Entry> {
    let log_id = pb.log_id.ok_or_else(|| invalid_data("log entry", "the log id is missing"))?;
    let payload = match (pb.batch, pb.membership) {
        (None, None) => EntryPayload::Blank,
        (Some(batch), None) => EntryPayload::Normal(Command::from(batch)),
        (None, Some(membership)) => EntryPayload::Membership(membership_from_pb(membership)?),
        (Some(_), Some(_)) => {
            return Err(invalid_data("log entry", "both a batch and a membership"));
        }
    };
    Ok(openraft::Entry { log_id: log_id_from_pb(&log_id), payload })
}
