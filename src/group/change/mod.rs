//! The changes that log entries carry, and their encoding.

mod addition;
pub(crate) mod codec;
mod deletion;
mod format;
mod job_limits;
mod limited_entry;
mod mutation;
mod push;

pub use addition::{AddLimits, AddMode, Addition};
pub(crate) use addition::{Source, Sources, WriterLimits};
pub use codec::DecodeError;
pub(crate) use codec::{decode_mutations, encode_batch, encode_mutations};
pub use deletion::Deletion;
pub use job_limits::JobLimits;
pub(crate) use job_limits::{JobLimit, JobQuota};
pub(crate) use mutation::{Batch, Change, Mutation};
pub use mutation::{BatchHeader, StateLimits};
pub(crate) use push::{Push, PushKind};
pub use push::{PushMode, PushedFamily};
