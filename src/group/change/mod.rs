//! The changes that log entries carry, and their encoding.

mod addition;
pub(crate) mod codec;
mod deletion;
mod job_limits;
mod limited_entry;
mod mutation;
mod push;

pub(crate) use addition::{AddLimits, AddMode, Addition};
pub(crate) use addition::{Source, Sources, WriterLimits};
pub(crate) use codec::{decode_mutations, encode_batch, encode_mutations};
pub(crate) use deletion::Deletion;
pub(crate) use job_limits::JobLimits;
pub(crate) use job_limits::{JobLimit, JobQuota};
pub(crate) use mutation::{Batch, Change, Mutation};
pub(crate) use mutation::{BatchHeader, StateLimits};
pub(crate) use push::{Push, PushKind};
pub(crate) use push::{PushMode, PushedFamily};
