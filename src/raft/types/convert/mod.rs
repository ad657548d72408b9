//! Converts openraft's types to and from our protobuf messages, since openraft has no stable encoding.
//!
//! Promises: a round trip is lossless. Never: a missing field is guessed.

mod disk;
mod wire;

pub(crate) use disk::{
    decode_entry, decode_log_id, decode_vote, encode_entry, encode_log_id, encode_vote,
    log_id_from_pb, log_id_to_pb, membership_from_pb, membership_to_pb, vote_from_pb, vote_to_pb,
};
pub(crate) use wire::{
    append_from_pb, append_result_from_pb, append_result_to_pb, append_to_pb, millis,
    transfer_from_pb, transfer_to_pb, vote_reply_from_pb, vote_reply_to_pb, vote_request_from_pb,
    vote_request_to_pb,
};
