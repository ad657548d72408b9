//! Rebuilds a store from persisted items, and verifies its counts and digest.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::group::check::{fingerprints, inspect};
use crate::group::chunked::Chunked;
use crate::group::model::{
    BatchFormat, Deadlines, FamilyMember, Group, GroupHasher, GroupTimes, GroupingKey, HashKey,
    Hashes, Outcome, PUSH_FAILURE_TIME, PUSH_TIME, Packed, RequestId, StoredFamily, is_time_family,
    time_family, time_help,
};
use crate::group::state::{
    DeadlineQueue, DecodedItem, DedupWindow, DirtyKeys, Families, GroupStore, Item, JobUsage,
    LoadedFamily, LoadedMeta, RecentEntry, RemovedGroups, SeriesIndex, Stamp, Totals, decode_item,
};
use crate::instrument::fault_injection::{self, Bug};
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
    groups: BTreeMap<GroupingKey, LoadedGroup>,
    recent: BTreeMap<u64, (Stamp, Vec<(RequestId, Outcome)>)>,
    meta: Option<LoadedMeta>,
}

/// The items read so far for one group.
#[derive(Debug, Default)]
pub(crate) struct LoadedGroup {
    pub(crate) times: Option<GroupTimes>,
    pub(crate) deadlines: Option<Arc<Deadlines>>,
    pub(crate) failure: Option<Arc<str>>,
    pub(crate) families: BTreeMap<String, LoadedFamily>,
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
            DecodedItem::Family { key, name, family } => {
                self.groups.entry(key).or_default().families.insert(name, family).is_some()
            }
            DecodedItem::Group { key, times, deadlines } => {
                let loaded = self.groups.entry(key).or_default();
                loaded.deadlines = deadlines.into_stored();
                loaded.times.replace(times).is_some()
            }
            DecodedItem::Recent { index, stamp, requests } => {
                self.recent.insert(index, (stamp, requests)).is_some()
            }
            DecodedItem::Meta(meta) => self.meta.replace(meta).is_some(),
        };
        if repeated { Err(RestoreError::Repeated(display_key(key))) } else { Ok(()) }
    }

    /// Adds an item in the encoding of [`Item::encode`].
    pub fn push_encoded(&mut self, item: &[u8]) -> Result<(), RestoreError> {
        let item = Item::decode(item).ok_or_else(|| RestoreError::Damaged(display_key(item)))?;
        self.push(&item.key, &item.value)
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
        let meta = self.meta.ok_or(RestoreError::NoMeta)?;
        let format =
            BatchFormat::of_number(meta.format).ok_or(RestoreError::Format(meta.format))?;
        // The digest covers the format of each entry but not the state's, which must be their maximum.
        if self.recent.values().any(|((entry_format, _), _)| *entry_format > format) {
            return Err(RestoreError::Damaged("m".to_owned()));
        }
        let hashes = meta.hash_key.as_ref().map_or(self.hashes, Hashes::new);
        let totals = Totals::new(format, meta.hash_key);
        let mut builder = StoreBuilder::new(hashes, totals, (meta.applied_index, meta.last_at));
        for (key, loaded) in self.groups {
            builder.add_group(key, loaded)?;
        }
        for (index, (stamp, requests)) in self.recent {
            builder.add_recent(RecentEntry::new(&hashes, index, stamp, requests));
        }
        check_counts(&builder.totals, &meta)?;
        Ok((builder.finish(), meta.digest))
    }
}

/// The start of an item key, escaped for an error message.
fn display_key(key: &[u8]) -> String {
    const SHOWN_BYTES_MAX: usize = 128;
    key.get(..SHOWN_BYTES_MAX).unwrap_or(key).escape_ascii().to_string()
}

fn check_counts(totals: &Totals, meta: &LoadedMeta) -> Result<(), RestoreError> {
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

/// Builds a store in bulk from groups that are added in key order.
pub(crate) struct StoreBuilder {
    hashes: Hashes,
    groups: Vec<Arc<Group>>,
    by_name: BTreeMap<Arc<str>, Vec<FamilyMember>>,
    index: SeriesIndex,
    recent: DedupWindow,
    totals: Totals,
}

impl StoreBuilder {
    /// `totals` must be those of an empty state.
    pub(crate) fn new(
        hashes: Hashes,
        totals: Totals,
        (applied_index, last_at): (u64, UnixNanos),
    ) -> Self {
        let digest = hashes.base(applied_index, last_at);
        let totals = Totals { applied_index, last_at, digest, ..totals };
        StoreBuilder {
            hashes,
            groups: Vec::new(),
            by_name: BTreeMap::new(),
            index: SeriesIndex::default(),
            recent: DedupWindow::default(),
            totals,
        }
    }

    /// Adds the outcomes of one log entry to the deduplication window.
    pub(crate) fn add_recent(&mut self, recent: RecentEntry) {
        self.totals.digest = self.totals.digest.plus(recent.digest);
        self.recent.add(&self.hashes, recent);
        self.totals.recent_indexes = self.recent.by_index().len() as u64;
    }

    pub(crate) fn add_group(
        &mut self,
        key: GroupingKey,
        loaded: LoadedGroup,
    ) -> Result<(), RestoreError> {
        let times = loaded.times.ok_or_else(|| RestoreError::NoGroup(format!("{key:?}")))?;
        let slot = self.groups.len() as u64;
        let hasher = self.hashes.group(&key);
        let key = Arc::new(key);
        let mut families = Vec::with_capacity(loaded.families.len() + 2);
        for name in [PUSH_FAILURE_TIME, PUSH_TIME] {
            let texts = (self.shared_name(name), self.shared_help(name, time_help(name)));
            families.push(time_family(&key, hasher.mark, &times, texts));
        }
        for (name, family) in loaded.families {
            families.push(self.stored_family(&hasher, &name, family)?);
        }
        families.sort_by(|a, b| a.name.cmp(&b.name));
        let families = families.into_iter().map(|family| self.add_family(&key, family, slot));
        let families = families.collect::<Result<Vec<_>, _>>()?;
        let digest = times.digest(&hasher, loaded.deadlines.as_deref());
        self.totals.groups += 1;
        self.totals.digest = self.totals.digest.plus(digest);
        let (deadlines, failure, mark) = (loaded.deadlines, loaded.failure, hasher.mark);
        let group = Group { key, families, times, deadlines, failure, slot, mark, digest };
        self.groups.push(Arc::new(group));
        Ok(())
    }

    /// Validates a loaded family and converts it to its in-memory form.
    fn stored_family(
        &self,
        hasher: &GroupHasher,
        name: &str,
        loaded: LoadedFamily,
    ) -> Result<StoredFamily, RestoreError> {
        let LoadedFamily { help, kind, metrics, pushed_at } = loaded;
        let inspection = inspect(name, kind, &metrics, &self.hashes.series(name), None)
            .filter(|_| !is_time_family(name))
            .ok_or_else(|| RestoreError::Damaged(name.to_owned()))?;
        Ok(StoredFamily {
            name: self.shared_name(name),
            digest: hasher.family(name, &help, kind, &metrics, pushed_at),
            help: self.shared_help(name, &help),
            metrics: Packed::new(&metrics),
            pushed_at,
            series: inspection.series,
            mark: hasher.mark,
            kind,
            needs_escaping: inspection.needs_escaping,
        })
    }

    fn add_family(
        &mut self,
        key: &Arc<GroupingKey>,
        family: StoredFamily,
        slot: u64,
    ) -> Result<Arc<StoredFamily>, RestoreError> {
        let inconsistent = || RestoreError::Inconsistent(family.name.as_ref().to_owned());
        let hasher = self.hashes.series(&family.name);
        for series in fingerprints(&family.metrics(), &hasher) {
            if self.index.insert(series, slot).is_some() {
                return Err(inconsistent());
            }
        }
        let members = self.by_name.entry(Arc::clone(&family.name)).or_default();
        if members.first().is_some_and(|first| first.family.kind != family.kind) {
            return Err(inconsistent());
        }
        self.totals.series += u64::from(family.series);
        self.totals.state_bytes += family.state_bytes();
        if !is_time_family(&family.name) {
            self.totals.family_items += 1;
            self.totals.digest = self.totals.digest.plus(family.digest);
        }
        let family = Arc::new(family);
        members.push(FamilyMember { key: Arc::clone(key), family: Arc::clone(&family) });
        Ok(family)
    }

    fn shared_name(&self, name: &str) -> Arc<str> {
        let existing = self.by_name.get_key_value(name);
        existing.map_or_else(|| Arc::from(name), |(name, _)| Arc::clone(name))
    }

    fn shared_help(&self, name: &str, help: &str) -> Arc<str> {
        let first = self.by_name.get(name).and_then(|members| members.first());
        let first = first.map(|first| &first.family.help).filter(|first| &***first == help);
        first.map_or_else(|| Arc::from(help), Arc::clone)
    }

    pub(crate) fn finish(self) -> GroupStore {
        let by_name = self.by_name.into_values().collect();
        GroupStore {
            families: Families::from_sorted(&self.hashes, by_name),
            hashes: self.hashes,
            next_slot: self.groups.len() as u64,
            deadline_queue: DeadlineQueue::from_groups(self.groups.iter()),
            removed: RemovedGroups::default(),
            jobs: JobUsage::from_groups(&self.groups),
            groups: Chunked::from_sorted(self.groups),
            index: self.index,
            recent: self.recent,
            totals: self.totals,
            dirty: DirtyKeys::default(),
        }
    }
}
