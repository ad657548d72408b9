//! Reads portable snapshots, which versions 0.4.0 and 0.5.0 wrote as backups for older tools.
//!
//! Such a file has the groups as items of format 3. Each of these carries some of the state's real items
//! in an additional field, and only those are loaded.

use bytes::Bytes;
use prost::Message;

use crate::group::model::BatchFormat;
use crate::pb::v1;

/// A [`v1::Item`], with the field that only portable snapshots have.
#[derive(Message)]
struct SnapshotItem {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
    #[prost(message, optional, tag = "3")]
    carried: Option<Carried>,
}

#[derive(Message)]
struct Carried {
    #[prost(uint32, tag = "1")]
    format: u32,
    #[prost(message, repeated, tag = "2")]
    items: Vec<v1::Item>,
}

/// The state items that one item of any snapshot stands for; `None` if it is corrupt.
pub(crate) fn decode_snapshot_item(bytes: &[u8]) -> Option<Vec<v1::Item>> {
    let SnapshotItem { key, value, carried } = SnapshotItem::decode(bytes).ok()?;
    Some(match carried {
        Some(Carried { format, items }) if BatchFormat::of_number(format).is_some() => items,
        _ => vec![v1::Item { key, value }],
    })
}
