//! Wire compatibility: peer messages of released versions still decode.
//!
//! Each line of `tests/data/released/messages-0.1.txt` has a message name and its bytes in hex, as
//! version 0.1 sends it with all fields set. Their numbers have not changed since.

#![expect(clippy::unnecessary_wraps, reason = "messages in messages are optional")]

use std::collections::BTreeMap;
use std::fmt::Debug;

use bytes::Bytes;
use prost::Message;
use v1::append_response::Result as Appended;
use v1::applied::Outcome;
use v1::change_members_request::Change as MemberChange;
use v1::mutation::Change;
use v1::proposed::Result as Proposal;

use crate::pb::v1;

const STORED: &str = include_str!("../../../tests/data/released/messages-0.1.txt");

fn log_id(index: u64) -> Option<v1::LogId> {
    Some(v1::LogId { term: 3, node_id: 1 << 60, index })
}

fn vote() -> Option<v1::Vote> {
    Some(v1::Vote { term: 4, node_id: 9, committed: true })
}

fn membership() -> Option<v1::Membership> {
    let member = |node_id, name: &str| v1::Member {
        node_id,
        name: name.to_owned(),
        address: format!("{name}:9092"),
        ..v1::Member::default()
    };
    let configs = vec![v1::VoterSet { node_ids: vec![1, 2] }, v1::VoterSet { node_ids: vec![2] }];
    Some(v1::Membership { configs, members: vec![member(1, "a"), member(2, "b")] })
}

fn key() -> Option<v1::GroupingKey> {
    let label = v1::Label { name: "job".to_owned(), value: "j".to_owned() };
    Some(v1::GroupingKey { labels: vec![label] })
}

fn mutations() -> Vec<v1::Mutation> {
    let family = v1::Family {
        name: "a".to_owned(),
        help: "b".to_owned(),
        kind: 1,
        metrics: Bytes::from_static(&[0x22, 0]),
    };
    let push = v1::Push { key: key(), mode: 1, families: vec![family] };
    let failed = v1::FailedPush { key: key(), reason: "why".to_owned() };
    let changes = [
        Change::Push(push),
        Change::FailedPush(failed),
        Change::Delete(v1::Delete { key: key() }),
        Change::Wipe(v1::Wipe {}),
    ];
    let id = Bytes::from_static(&[7; 16]);
    changes
        .map(|change| v1::Mutation {
            request_id: id.clone(),
            change: Some(change),
            ..Default::default()
        })
        .into()
}

fn batch() -> v1::Batch {
    v1::Batch {
        format: 1,
        at_nanos: 1_700_000_000_000_000_000,
        groups_max: 5,
        series_max: 6,
        bytes_max: 7,
        mutations: mutations(),
        ..v1::Batch::default()
    }
}

fn proposed() -> Vec<v1::Proposed> {
    let applied = |outcome| {
        Proposal::Applied(v1::Applied {
            index: 8,
            term: 4,
            outcome: Some(outcome),
            remarks: Vec::new(),
        })
    };
    let unavailable =
        v1::Unavailable { kind: 2, detail: "full".to_owned(), free_bytes: 10, needed_bytes: 20 };
    let results = [
        applied(Outcome::Done(true)),
        applied(Outcome::Rejected("no".to_owned())),
        applied(Outcome::OverLimit("more".to_owned())),
        Proposal::Unavailable(unavailable),
    ];
    results.map(|result| v1::Proposed { result: Some(result) }).into()
}

fn identity() -> v1::IdentifyResponse {
    v1::IdentifyResponse {
        node_id: 1,
        name: "a".to_owned(),
        address: "a:9092".to_owned(),
        cluster_id: Bytes::from_static(&[5; 16]),
        initialized: true,
        members: membership(),
        leader_id: 2,
        term: 4,
        last_log_index: 30,
        applied_index: 29,
        digest: Bytes::from_static(&[6; 16]),
        version: "0.1.0".to_owned(),
        sees: vec![1, 2],
        bootstrap_expect: 3,
        known_index: 27,
        batch_format_max: 1,
        ready: true,
        durable_index: 28,
        adopted: true,
        disk_short: true,
        quorum_age_ms: 12,
        ..v1::IdentifyResponse::default()
    }
}

/// The recorded messages in hex, by name.
struct Stored(BTreeMap<&'static str, &'static str>);

impl Stored {
    fn assert_decodes<M: Message + Default + PartialEq + Debug>(
        &mut self,
        name: &str,
        expected: &M,
    ) {
        let hex = self.0.remove(name).unwrap_or_else(|| panic!("{name} is missing"));
        let byte = |at| u8::from_str_radix(hex.get(at..at + 2).unwrap(), 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        assert_eq!(M::decode(&*bytes).as_ref(), Ok(expected), "{name}");
    }
}

#[test]
fn messages_of_version_0_1_decode() {
    let mut stored = Stored(STORED.lines().map(|line| line.split_once(' ').unwrap()).collect());
    stored.assert_decodes("identify", &v1::IdentifyRequest::default());
    stored.assert_decodes("identified", &identity());
    let request = v1::VoteRequest {
        vote: vote(),
        last_log_id: log_id(5),
        leadership_transfer: true,
        pre_vote: true,
    };
    stored.assert_decodes("vote", &request);
    let response = v1::VoteResponse { vote: vote(), granted: true, last_log_id: log_id(5) };
    stored.assert_decodes("voted", &response);
    let entry = |batch, membership| v1::Entry { log_id: log_id(6), batch, membership };
    let entries = vec![
        entry(None, None),
        entry(Some(batch().encode_to_vec().into()), None),
        entry(None, membership()),
    ];
    let append = v1::AppendRequest {
        vote: vote(),
        prev_log_id: log_id(5),
        leader_commit: log_id(4),
        entries,
        quorum_age_ms: 7,
        traces: Vec::new(),
    };
    stored.assert_decodes("append", &append);
    stored.assert_decodes("batch", &batch());
    for (name, result) in [
        ("matched", Appended::Matched(v1::Matched { log_id: log_id(6) })),
        ("conflict", Appended::Conflict(log_id(6).unwrap())),
        ("higher-vote", Appended::HigherVote(vote().unwrap())),
    ] {
        let response = v1::AppendResponse { result: Some(result), conflict_hint: Vec::new() };
        stored.assert_decodes(name, &response);
    }
    let header = Some(v1::SnapshotHeader { vote: vote(), bytes: 1000 });
    let data = Bytes::from_static(b"data");
    stored.assert_decodes("chunk", &v1::SnapshotChunk { header, data, crc32: 77 });
    stored.assert_decodes("installed", &v1::InstallSnapshotResponse { vote: vote() });
    let transfer =
        v1::TransferLeaderRequest { from_leader: vote(), to_node_id: 2, last_log_id: log_id(6) };
    stored.assert_decodes("transfer", &transfer);
    let refused = "behind".to_owned();
    let response = v1::TransferLeaderResponse { refused, vote: vote(), last_log_id: log_id(6) };
    stored.assert_decodes("transferred", &response);
    let propose =
        v1::ProposeRequest { mutations: mutations(), timeout_ms: 900, ..Default::default() };
    stored.assert_decodes("propose", &propose);
    stored.assert_decodes("proposed", &v1::ProposeResponse { results: proposed() });
    stored.assert_decodes("read-index", &v1::ReadIndexRequest { timeout_ms: 800 });
    let unavailable = "not the leader".to_owned();
    let read = v1::ReadIndexResponse { index: 9, term: 4, unavailable };
    stored.assert_decodes("read-from", &read);
    let joins = membership().unwrap().members.remove(0);
    for (name, change) in [
        ("join", MemberChange::Join(joins)),
        ("promote", MemberChange::Promote(1)),
        ("remove", MemberChange::Remove(2)),
        ("lead", MemberChange::TransferLeader(3)),
    ] {
        let change = Some(change);
        let request = v1::ChangeMembersRequest { change, ..v1::ChangeMembersRequest::default() };
        stored.assert_decodes(name, &request);
    }
    let response =
        v1::ChangeMembersResponse { refused: "no".to_owned(), retry: true, unconfirmed: false };
    stored.assert_decodes("changed", &response);
    assert!(stored.0.is_empty(), "unchecked messages: {:?}", stored.0);
}
