//! Indexes the stored families by metric name, across all groups.

use std::sync::Arc;

use crate::group::chunked::{Chunked, Entry};
use crate::group::model::{
    CHUNK_BYTES, FamilyMember, GroupingKey, Hashes, StoredFamily, opens_chunk_of_bytes,
};
use crate::group::render_cache::RenderCache;
use crate::pb::client::MetricType;

/// One metric name: its type, and the groups that have series of it.
#[derive(Debug, Clone)]
pub(crate) struct FamilyEntry {
    pub(crate) name: Arc<str>,
    /// The type that all members have.
    pub(crate) kind: MetricType,
    /// Sorted by grouping key; never empty.
    pub(crate) members: Chunked<FamilyMember>,
    pub(crate) series: u64,
    /// Encoded bytes of all metrics.
    pub(crate) bytes: u64,
    /// Number of members with a metric or label name that needs escaping.
    escaped: u64,
    /// The hash of the name that decides chunk boundaries.
    mark: u32,
}

impl FamilyEntry {
    /// Whether the family is large enough for its members to be rendered and cached chunk by chunk.
    pub(crate) fn is_large(&self) -> bool {
        self.bytes >= CHUNK_BYTES as u64
    }

    /// Whether a metric or label name is outside the legacy character set.
    pub(crate) fn needs_escaping(&self) -> bool {
        self.escaped > 0
    }

    /// Updates the totals for an added and a removed member.
    fn update_totals(&mut self, added: Option<&StoredFamily>, removed: Option<&StoredFamily>) {
        if let Some(family) = added {
            self.series += u64::from(family.series);
            self.bytes += family.metrics.len() as u64;
            self.escaped += u64::from(family.needs_escaping);
        }
        if let Some(family) = removed {
            self.series -= u64::from(family.series);
            self.bytes -= family.metrics.len() as u64;
            self.escaped -= u64::from(family.needs_escaping);
        }
    }
}

impl Entry for Arc<FamilyEntry> {
    type Key = str;
    type Cache = RenderCache;
    type PageCache = ();

    fn key(&self) -> &str {
        &self.name
    }

    fn opens_chunk(&self) -> bool {
        opens_chunk_of_bytes(self.mark, usize::try_from(self.bytes).unwrap_or(usize::MAX))
    }

    fn fills_chunk(&self) -> bool {
        self.is_large()
    }
}

/// All stored families, by metric name.
#[derive(Debug, Clone, Default)]
pub(crate) struct Families {
    list: Chunked<Arc<FamilyEntry>>,
}

impl Families {
    pub(crate) fn get(&self, name: &str) -> Option<&Arc<FamilyEntry>> {
        self.list.get(name)
    }

    /// The entries, sorted by name.
    pub(crate) fn list(&self) -> &Chunked<Arc<FamilyEntry>> {
        &self.list
    }

    /// Adds the family of one group, or replaces the one that the group has.
    pub(crate) fn put(&mut self, hashes: &Hashes, member: FamilyMember) {
        let found = self.list.modify(&member.family.name, |entry| {
            let entry = Arc::make_mut(entry);
            let old = entry.members.insert(member.clone()).map(|old| old.family);
            entry.kind = member.family.kind;
            entry.update_totals(Some(&member.family), old.as_deref());
        });
        if found.is_none() {
            let mark = hashes.mark(member.family.name.as_bytes());
            self.list.insert(Arc::new(Self::entry(mark, vec![member])));
        }
    }

    /// Removes the family of one group.
    pub(crate) fn remove(&mut self, name: &str, key: &GroupingKey) {
        let emptied = self.list.modify(name, |entry| {
            let entry = Arc::make_mut(entry);
            let old = entry.members.remove(key).map(|old| old.family);
            entry.update_totals(None, old.as_deref());
            entry.members.is_empty()
        });
        if emptied == Some(true) {
            self.list.remove(name);
        }
    }

    /// Keeps only the members that satisfy `keep`. Unchanged entries keep their render caches.
    pub(crate) fn retain(&mut self, keep: impl Fn(&FamilyMember) -> bool) {
        let retained = |entry: &Arc<FamilyEntry>| {
            if entry.members.iter().all(&keep) {
                return Some(Arc::clone(entry));
            }
            let members: Vec<_> = entry.members.iter().filter(|it| keep(it)).cloned().collect();
            (!members.is_empty()).then(|| Arc::new(Self::entry(entry.mark, members)))
        };
        self.list = Chunked::from_sorted(self.list.iter().filter_map(retained).collect());
    }

    /// Builds the index from one member list per name, sorted by name and then by grouping key.
    pub(crate) fn from_sorted(hashes: &Hashes, by_name: Vec<Vec<FamilyMember>>) -> Self {
        let entry = |members: Vec<FamilyMember>| {
            let mark = members.first().map_or(0, |m| hashes.mark(m.family.name.as_bytes()));
            Arc::new(Self::entry(mark, members))
        };
        Families { list: Chunked::from_sorted(by_name.into_iter().map(entry).collect()) }
    }

    fn entry(mark: u32, members: Vec<FamilyMember>) -> FamilyEntry {
        let first = members.first().map(|first| &first.family);
        let mut entry = FamilyEntry {
            name: first.map_or_else(|| Arc::from(""), |first| Arc::clone(&first.name)),
            kind: first.map_or(MetricType::Untyped, |first| first.kind),
            members: Chunked::default(),
            series: 0,
            bytes: 0,
            escaped: 0,
            mark,
        };
        for member in &members {
            entry.update_totals(Some(&member.family), None);
        }
        entry.members = Chunked::from_sorted(members);
        entry
    }
}
