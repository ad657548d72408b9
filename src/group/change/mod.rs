//! The changes that log entries carry, and their encoding.

mod addition;
mod codec;
mod deletion;
mod job_limits;
mod limited_entry;
mod mutation;

pub use addition::{AddLimits, AddMode, Addition};
pub(crate) use addition::{Source, Sources, WriterLimits};
pub use codec::DecodeError;
pub(crate) use codec::{decode_mutations, encode_batch, encode_mutations};
pub use deletion::Deletion;
pub use job_limits::JobLimits;
pub(crate) use job_limits::{JobLimit, JobQuota};
pub(crate) use mutation::pack;
#[cfg(test)]
pub(crate) use mutation::unpack;
pub use mutation::{
    Batch, BatchHeader, Change, Import, Mutation, PushMode, PushedFamily, StateLimits,
};
