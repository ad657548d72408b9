//! Portable snapshots: backups for a tool that is older than the state's format.
//!
//! `ctl snapshot save` verifies a backup by loading it. So a portable snapshot has the groups as items
//! of format 3, with a digest of their own. Each of these carries some of the state's real items in a
//! field that old versions ignore. A version that knows their format loads only those, and loses nothing.
//! An older version restores totals without their baselines or their protection from ordinary pushes, and
//! only one type of each metric.

use bytes::Bytes;
use prost::Message;

use super::group_items::{Layout, group_items};
use super::items::{meta_item, recent_key, recent_value};
use super::{Item, RecentEntry, Totals, View};
use crate::group::model::{BatchFormat, Digest, Group, GroupFamily, HashKey, Hashes, Origin};
use crate::pb::internal::v1;

/// An item is encoded and decoded in memory, so no item should carry all writers or all requests.
const CARRIED_PER_ITEM: u64 = 64;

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

impl View {
    /// The encoded items of a portable snapshot. The store was created with `initial_key`.
    pub(crate) fn portable_items(&self, initial_key: HashKey) -> impl Iterator<Item = Vec<u8>> {
        let hashes = Hashes::new(&self.totals.hash_key.unwrap_or(initial_key));
        // Format 3 has no items for writers, so empty entries of the deduplication window carry them.
        let carried = self.totals.writers + self.totals.recent_indexes;
        let count = (carried / CARRIED_PER_ITEM).min(self.applied_index());
        let share = usize::try_from(carried.div_ceil(count.max(1))).unwrap_or(usize::MAX);
        let stamp = (BatchFormat::V3, self.last_at());
        let empty: Vec<_> =
            (1..=count).map(|index| RecentEntry::new(&hashes, index, stamp, Vec::new())).collect();
        let digest = empty.iter().map(|it| it.digest).fold(Digest::default(), Digest::plus);
        let meta =
            std::iter::once_with(move || meta_item(&self.format_3_totals(&hashes, count, digest)));
        let groups = self.groups().flat_map(|group| {
            // The group's own item comes first.
            let mut kept =
                [true].into_iter().chain(group.pushed_families().map(|it| self.is_portable(it)));
            group_items(group, Layout::Families).filter(move |_| kept.next() == Some(true))
        });
        let carriers = groups.map(|(key, value)| (Item::new(key, value), 1)).chain(
            empty
                .into_iter()
                .map(move |it| (Item::new(recent_key(it.index), recent_value(&it)), share)),
        );
        let mut real = self.items().map(|Item { key, value }| v1::Item { key, value });
        // The metadata comes last, and carries all that is left.
        carriers.chain(meta.map(|item| (item, usize::MAX))).map(move |(item, count)| {
            let items = real.by_ref().take(count).collect();
            let carried = Some(Carried { format: self.totals.format.number(), items });
            SnapshotItem { key: item.key, value: item.value, carried }.encode_to_vec()
        })
    }

    fn is_portable(&self, family: &GroupFamily) -> bool {
        self.families.sums.mixed == 0
            || self.families.get(family.name()).and_then(|it| it.kinds.widest())
                == Some(family.kind())
    }

    /// The totals of a state in format 3 with these groups, given the size and digest of its window.
    fn format_3_totals(&self, hashes: &Hashes, recent_indexes: u64, recent: Digest) -> Totals {
        let groups = self.groups().map(|group| format_3_digest(self, group, hashes));
        let base = hashes.base(self.applied_index(), self.last_at()).plus(recent);
        let digest = groups.fold(base, Digest::plus);
        let families = self.groups().flat_map(Group::pushed_families);
        Totals {
            family_items: families.filter(|it| self.is_portable(it)).count() as u64,
            format: BatchFormat::V3,
            recent_indexes,
            writer_retention_ms: 0,
            digest,
            ..self.totals
        }
    }
}

/// A group's digest contribution in format 3, which has no additions and no series times.
fn format_3_digest(view: &View, group: &Group, hashes: &Hashes) -> Digest {
    let keyed = hashes.group(&group.key);
    let mut scratch = Vec::new();
    group
        .pushed_families()
        .filter(|it| view.is_portable(it))
        .map(|it| keyed.family(&group.key, it.packed(), it.pushed_at(), &mut scratch).digest)
        .fold(
            keyed.group(group.times, group.deadlines.as_deref(), false, Origin::Unknown),
            Digest::plus,
        )
}
