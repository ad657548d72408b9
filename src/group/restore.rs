//! Rebuilds a store from persisted items, and verifies its counts and digest.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::apply::load::{LoadError, LoadedGroup};
use crate::group::model::{BatchFormat, GroupingKey, HashKey, Hashes, Writer};
use crate::group::state::{
    DecodedItem, DirtyKeys, FamilyItem, GroupItem, GroupStore, JobUsage, LoadedFamilies,
    LoadedMeta, RecentEntry, Remembered, Stamp, Totals, decode_item, decode_snapshot_item,
};
use crate::instrument::fault_injection::{self, Bug};
use crate::pb::internal::v1::StateMeta;
use crate::time::clock::UnixNanos;

/// Why persisted items do not form a valid state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// An item cannot be decoded.
    #[error("state item {0:?} is corrupt or of an unknown kind")]
    Damaged(String),
    /// An item occurs twice.
    #[error("state item {0:?} occurs twice")]
    Repeated(String),
    /// The metadata item, with the expected counts and digest, is missing.
    #[error("the state's metadata item is missing")]
    NoMeta,
    /// The state has a format that this version does not know.
    #[error(
        "the state has format {0}, this version reads formats up to {newest}",
        newest = BatchFormat::NEWEST.number()
    )]
    Format(u32),
    /// Items are missing or extraneous.
    #[error("the state has {found} {what}, but its metadata specifies {expected}")]
    Count {
        /// What was counted.
        what: &'static str,
        /// The count in the metadata.
        expected: u64,
        /// The actual count.
        found: u64,
    },
    /// A family's group item is missing.
    #[error("the state has a family of the group {0}, but not the group itself")]
    NoGroup(String),
    /// Two groups have the same series, or the same metric name with different types.
    #[error("the state has duplicate series or conflicting types in the family {0:?}")]
    Inconsistent(String),
    /// The digest of the items differs from the persisted digest.
    #[error("the state's digest is {found:032x}, but its metadata specifies {expected:032x}")]
    Digest {
        /// The digest in the metadata.
        expected: u128,
        /// The digest computed from the items.
        found: u128,
    },
}

/// Rebuilds a [`GroupStore`] from persisted items, which may arrive in any order.
#[derive(Debug)]
pub struct Restore {
    hashes: Hashes,
    groups: BTreeMap<GroupingKey, GroupItems>,
    recent: BTreeMap<u64, (Stamp, Vec<Remembered>)>,
    meta: Option<LoadedMeta>,
}

/// The items read so far for one group.
#[derive(Debug, Default)]
struct GroupItems {
    group: Option<GroupItem>,
    writers: Vec<Arc<Writer>>,
    families: BTreeMap<FamilyItem, LoadedFamilies>,
}

impl GroupItems {
    /// Adds the group to `store`.
    fn load(self, key: &GroupingKey, store: &mut GroupStore) -> Result<(), RestoreError> {
        let item = self.group.ok_or_else(|| RestoreError::NoGroup(format!("{key:?}")))?;
        let corrupt = || RestoreError::Damaged(format!("{key:?}"));
        let mut families = Vec::new();
        for ((item, loaded), number) in self.families.iter().zip(0..) {
            let list = loaded.families.list().ok_or_else(corrupt)?;
            let is_misplaced = matches!(item, FamilyItem::Part(part) if *part != number);
            if is_misplaced || list.len() != loaded.pushed_at.len() {
                return Err(corrupt());
            }
            let series_times = loaded.series_times.iter().map(|it| it.as_chunks().0);
            let times = loaded.pushed_at.iter().zip(series_times.chain(std::iter::repeat(&[][..])));
            families
                .extend(list.into_iter().zip(times).map(|(it, (at, series))| (it, *at, series)));
        }
        let group = LoadedGroup { key, item, failure: None, families, writers: self.writers };
        store.load_group(group).map_err(|error| match error {
            LoadError::Malformed => corrupt(),
            LoadError::Conflict(name) => RestoreError::Inconsistent(name),
        })
    }
}

impl Restore {
    /// Starts a restore. `hash_key` must be the key that the persisted store was created with.
    pub fn new(hash_key: HashKey) -> Self {
        Restore {
            hashes: Hashes::new(&hash_key),
            groups: BTreeMap::new(),
            recent: BTreeMap::new(),
            meta: None,
        }
    }

    /// Adds an item.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Result<(), RestoreError> {
        let item =
            decode_item(key, value).ok_or_else(|| RestoreError::Damaged(display_key(key)))?;
        let repeated = match item {
            DecodedItem::Families { key, item, families } => {
                self.groups.entry(key).or_default().families.insert(item, families).is_some()
            }
            DecodedItem::Group { key, item } => {
                self.groups.entry(key).or_default().group.replace(item).is_some()
            }
            DecodedItem::Writer(mut writer) => {
                let writers = &mut self.groups.entry((*writer.key).clone()).or_default().writers;
                // A copy of the key for each writer would triple their memory.
                writer.key = writers.first().map_or(writer.key, |first| Arc::clone(&first.key));
                writers.push(Arc::new(writer));
                false
            }
            DecodedItem::Recent { index, stamp, requests } => {
                self.recent.insert(index, (stamp, requests)).is_some()
            }
            DecodedItem::Meta(meta) => self.meta.replace(meta).is_some(),
        };
        if repeated { Err(RestoreError::Repeated(display_key(key))) } else { Ok(()) }
    }

    /// Adds an item in the encoding of [`Item::encode`](super::Item::encode).
    pub fn push_encoded(&mut self, item: &[u8]) -> Result<(), RestoreError> {
        let items =
            decode_snapshot_item(item).ok_or_else(|| RestoreError::Damaged(display_key(item)))?;
        items.iter().try_for_each(|item| self.push(&item.key, &item.value))
    }

    /// Builds the store, and verifies that no item is missing or altered.
    pub fn finish(self) -> Result<GroupStore, RestoreError> {
        let (store, expected) = self.build()?;
        let found = store.totals.digest.to_u128();
        if expected != found && !fault_injection::bug(Bug::SnapshotForgets) {
            return Err(RestoreError::Digest { expected, found });
        }
        Ok(store)
    }

    /// Like [`Restore::finish`], for items persisted under another hash key. The digest cannot be
    /// verified, so the caller must have verified the items. A key set by a log entry is discarded too.
    pub fn finish_under_new_key(self) -> Result<GroupStore, RestoreError> {
        let meta = self.meta.map(|meta| LoadedMeta { hash_key: None, ..meta });
        Ok(Restore { meta, ..self }.build()?.0)
    }

    /// Returns the store and its expected digest.
    fn build(self) -> Result<(GroupStore, u128), RestoreError> {
        let LoadedMeta { stored: meta, hash_key, digest } =
            self.meta.ok_or(RestoreError::NoMeta)?;
        let format =
            BatchFormat::of_number(meta.format).ok_or(RestoreError::Format(meta.format))?;
        // The digest covers the format of each entry but not the state's, which must be their maximum.
        if self.recent.values().any(|((entry_format, _), _)| *entry_format > format) {
            return Err(RestoreError::Damaged("m".to_owned()));
        }
        let hashes = hash_key.as_ref().map_or(self.hashes, Hashes::new);
        let mut store = GroupStore::empty(hashes, Totals::new(format, hash_key));
        store.advance(meta.applied_index, UnixNanos(meta.last_at_nanos));
        store.set_writer_retention(meta.writer_retention_ms);
        let mut has_family_items = false;
        for (key, items) in self.groups {
            has_family_items |= items.families.keys().any(|it| matches!(it, FamilyItem::Family(_)));
            items.load(&key, &mut store)?;
            store.dirty = DirtyKeys::default();
        }
        if has_family_items && store.totals.is_packed() {
            store.dirty.mark_for_packing();
        }
        for (index, (stamp, requests)) in self.recent {
            store.load_recent(RecentEntry::new(&hashes, index, stamp, requests));
        }
        store.jobs = JobUsage::from_groups(&store.groups.iter().cloned().collect::<Vec<_>>());
        check_counts(&store.totals, &meta)?;
        Ok((store, digest))
    }
}

/// The start of an item key, escaped for an error message.
fn display_key(key: &[u8]) -> String {
    const SHOWN_BYTES_MAX: usize = 128;
    key.get(..SHOWN_BYTES_MAX).unwrap_or(key).escape_ascii().to_string()
}

fn check_counts(totals: &Totals, meta: &StateMeta) -> Result<(), RestoreError> {
    for (what, expected, found) in [
        ("groups", meta.groups, totals.groups),
        ("families", meta.families, totals.family_items),
        ("deduplication entries", meta.recent_indexes, totals.recent_indexes),
    ] {
        if expected != found && !fault_injection::bug(Bug::SnapshotForgets) {
            return Err(RestoreError::Count { what, expected, found });
        }
    }
    Ok(())
}
