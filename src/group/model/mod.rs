//! Basic types: grouping keys, stored groups, log formats, deadlines and hashes.

mod content;
pub(crate) mod footprint;
mod format;
mod hash;
mod key;
pub(crate) mod labels;
mod metric_type;
mod mixed_types;
mod note;
mod packed;
mod push_path;
mod rejection;
mod remarks;
mod request;
mod rule;
mod schedule;
mod shape;
mod shareable_vec;
mod small_bytes;
mod stored;
mod time_families;
mod timed;
mod times;
mod writer;
mod writers;

pub(crate) use content::{Content, FamilyWithTimes, INDEX_STRIDE, Patch};
pub(crate) use format::decode_hash_key;
pub use format::{BatchFormat, HashKey};
pub(crate) use hash::{Digest, FamilySum, Fingerprint, GroupHasher, Hashes, TimedHasher};
pub use key::GroupingKey;
pub(crate) use key::{INSTANCE, JOB};
pub(crate) use metric_type::{Kinds, SUFFIXES, decode_kind, kind_number, suffix_collision};
pub(crate) use mixed_types::{MixedTypes, matches_pieces};
pub(crate) use note::{GaugeOrigin, IdleBound, Note};
pub use packed::PackedFamilies;
pub(crate) use packed::{Delimited, FamilyRef, Packer, ShapeRef, unpack_series};
pub(crate) use rejection::{
    OTHER_TYPE, Reasons, encoded_metric_reason, metric_reason, shorten, without_other_job,
};
pub(crate) use remarks::{Remark, RemarkKind, Remarks};
pub(crate) use request::decode_request_id;
pub use request::{GROUP_EXISTS, Outcome, RequestId};
pub(crate) use rule::Rule;
pub(crate) use schedule::millis;
pub use schedule::{Deadlines, Expected, Schedule};
pub(crate) use shape::{Shape, is_value_of};
pub(crate) use shareable_vec::ShareableVec;
pub use stored::{Group, StoredFamily};
pub(crate) use stored::{GroupFamily, Slot, family_bytes};
pub(crate) use time_families::{GroupGauge, time_bytes};
pub(crate) use timed::{SeriesRun, SeriesTime, TimedSeries, decode_time, encode_time};
pub(crate) use times::{GroupTimes, TIME_FAMILIES, clamp_future, is_time_family};
pub use times::{PUSH_FAILURE_TIME, PUSH_OVERDUE, PUSH_TIME};
pub(crate) use writer::{Baseline, Writer, WriterId, stable_hash};
pub(crate) use writers::Writers;
