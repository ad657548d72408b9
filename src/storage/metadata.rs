//! Node metadata: the `NOTES` file.
//!
//! The file records its owner's identity, because an older version leaves it behind when it resets
//! the directory. It is not needed to read the data: a missing or corrupt file yields the defaults.
//!
//! The lineage records where a cluster comes from, and whether a client has changed it. Members merge
//! their lineages at each probe, which also spreads `ctl unfence`.

use super::codec::{self, FieldReader};
use super::data_dir::DataDir;
use super::error::{Error, Subject};
use super::identity::Identity;
use super::leader_marks::{EntryId, LeaderMarks};
use crate::pb::v1::MembershipSpan;

const NAME: &str = "NOTES";
const MAGIC: &[u8; 8] = b"QG-NOTES";
/// Maximum number of entries stored per list.
pub(crate) const LIST_MAX: usize = 64;
/// Longer strings are truncated.
const TEXT_BYTES_MAX: usize = 4096;
/// Part of the file's layout: in a file without the newer fields, any text here means a fence.
const FENCED: &str = "a newer version has fenced this disk: start that version to see why, or move the directory away";

/// The origin of a cluster, shared by its members and used to resolve a split brain.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Lineage {
    /// The clusters that it was recovered or restored from, the newest first.
    pub(crate) sources: Vec<[u8; 16]>,
    /// Whether it replaces its sources (`recover`, `--replace-cluster`); otherwise it is a copy.
    pub(crate) replaces_sources: bool,
    /// Whether no client has changed it since it was created.
    pub(crate) unserved: bool,
    /// The clusters whose fence an operator has lifted with `ctl unfence`.
    pub(crate) overridden: Vec<[u8; 16]>,
    /// Number of groups that it held when it first ran with a peer port (see `settled`).
    pub(crate) groups: u64,
    /// Name of the replica that it was created on.
    pub(crate) name: String,
    /// False only for a standalone gateway that has never run with a peer port.
    pub(crate) settled: bool,
    /// The last entry that it has of each source, as far as those were recovered from their disks.
    pub(crate) recovered_at: Vec<EntryId>,
    /// Whether the last recovery compared the disks of all voters, as `ctl recover` does.
    pub(crate) is_compared: bool,
}

impl Lineage {
    /// Whether it was recovered from a disk of `cluster` that is as new as one that ends with `entry`.
    pub(crate) fn covers(&self, cluster: [u8; 16], entry: Option<EntryId>) -> bool {
        let mut recovered = self.sources.iter().zip(&self.recovered_at);
        recovered.any(|(source, last)| *source == cluster && entry.is_some_and(|it| it <= *last))
    }

    /// Merges the lineages of two members of one cluster.
    pub(crate) fn merge(self, other: Lineage) -> Lineage {
        let rank = |it: &Lineage| (it.settled, it.sources.len(), it.groups, it.name.clone());
        let (mut best, rest) =
            if rank(&other) > rank(&self) { (other, self) } else { (self, other) };
        best.replaces_sources |= rest.replaces_sources;
        best.recovered_at = best.recovered_at.max(rest.recovered_at);
        best.is_compared |= rest.is_compared;
        best.unserved &= rest.unserved;
        best.overridden.extend(rest.overridden);
        best.overridden.sort_unstable();
        best.overridden.dedup();
        best.overridden.truncate(LIST_MAX);
        best
    }
}

/// Identifies another replica in a fence or a message.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ReplicaRef {
    pub(crate) cluster: [u8; 16],
    pub(crate) name: String,
    pub(crate) address: String,
    /// Its `--cluster.label`; empty if it has none.
    pub(crate) label: String,
}

/// The reason for a persistent fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FenceKind {
    /// An operator has replaced this cluster with the other one.
    Replaced = 1,
    /// This replica found a live cluster before it had served a client.
    Yielded = 2,
    /// This disk is a clone of the disk of a running replica.
    Duplicate = 3,
}

/// A fence that persists across restarts and keeps the replica from serving.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fence {
    pub(crate) kind: FenceKind,
    /// The replica that caused the fence. Empty if an older version stored it.
    pub(crate) by: ReplicaRef,
}

/// When a version that supports log format `format` first used this disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UpgradeRecord {
    pub(crate) format: u32,
    /// Nanoseconds since the Unix epoch.
    pub(crate) at_nanos: i64,
    /// The last Raft term in which that version ran.
    pub(crate) term: u64,
}

/// Per-node state that is persisted outside the Raft log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct NodeMetadata {
    /// Increases with each start of Raft on this disk or a copy of it. The low bits are random.
    pub(crate) incarnation: u64,
    /// The `--cluster.bootstrap-expect` value that this node first had, or last reported to the cluster.
    pub(crate) bootstrap_expect: u64,
    /// Why the data on this disk must not be used; empty if it may be.
    pub(crate) distrust_reason: String,
    /// Whether that reason is only that the disk is an old copy.
    pub(crate) is_old_copy: bool,
    pub(crate) fence: Option<Fence>,
    pub(crate) lineage: Lineage,
    pub(crate) upgraded: Option<UpgradeRecord>,
    /// Hash of the `--cluster.join` value at the last start of Raft; 0 if unknown.
    pub(crate) join_hash: u64,
    /// The last committed memberships, the oldest first.
    pub(crate) memberships: Vec<MembershipSpan>,
    /// Hashes of the last addresses that this disk has moved to, the newest first.
    pub(crate) moves: Vec<u64>,
    /// The last index of the log when this disk moved, if no client has changed its cluster since.
    pub(crate) unserved_since: Option<u64>,
    /// The node id and the last reported memory limit of each other member that has one.
    pub(crate) memory_limits: Vec<(u64, u64)>,
    pub(crate) leader_marks: LeaderMarks,
    /// After a clean stop: this replica wrote the later entries as the leader, and acknowledged none of them.
    pub(crate) unacknowledged_after: Option<u64>,
    /// The index of a batch that may have been acknowledged before all other members restarted, until it is
    /// applied. Their disks may be older copies that lack it.
    pub(crate) unconfirmed: Option<u64>,
    /// The latest starts of members without a leader: the index that the next leader had at least, and a random id.
    /// If the disks were old copies, a log without that start may have other entries after it, with equal ids.
    pub(crate) cold_starts: Vec<(u64, u64)>,
}

impl NodeMetadata {
    /// The log index after which no client has changed the cluster, if that is being tracked.
    pub(crate) fn unserved_after(&self) -> Option<u64> {
        if self.lineage.unserved { Some(0) } else { self.unserved_since }
    }

    /// Records that a client has changed the cluster.
    pub(crate) fn mark_served(&mut self) {
        (self.lineage.unserved, self.unserved_since) = (false, None);
    }
}

impl DataDir {
    /// Reads the file. Returns the default if it is missing, corrupt or belongs to another identity.
    pub(crate) fn metadata(&self, identity: &Identity) -> Result<NodeMetadata, Error> {
        let content = self.read_file(NAME, Subject::Metadata)?;
        Ok(content.and_then(|content| parse(&content, identity)).unwrap_or_default())
    }

    /// Writes the file durably and atomically.
    pub(crate) fn write_metadata(
        &self,
        identity: &Identity,
        metadata: &NodeMetadata,
    ) -> Result<(), Error> {
        self.write_checksummed(NAME, Subject::Metadata, encode(identity, metadata))
    }

    /// Reads, changes and stores the node metadata under a lock, so that no concurrent update is lost.
    pub(crate) fn update_metadata(
        &self,
        identity: &Identity,
        change: impl FnOnce(&mut NodeMetadata),
    ) -> Result<(), Error> {
        let _guard = self.metadata_lock.lock();
        let mut metadata = self.metadata(identity)?;
        change(&mut metadata);
        self.write_metadata(identity, &metadata)
    }
}

/// Ignores trailing bytes, which are fields of a newer version.
fn parse(content: &[u8], identity: &Identity) -> Option<NodeMetadata> {
    let mut fields = FieldReader(codec::verify_checksum(content)?);
    let header = (fields.array()?, fields.array()?, fields.u64()?);
    if header != (*MAGIC, identity.cluster, identity.node) {
        return None;
    }
    let incarnation = fields.u64()?;
    let bootstrap_expect = fields.u64()?;
    let distrust_reason = fields.string()?;
    let replaced = fields.string()?;
    let groups = fields.u64()?;
    let name = fields.string()?;
    let settled = fields.array()? == [1];
    let sources = read_list(&mut fields, FieldReader::array)?;
    let upgraded = read_upgrade(&mut fields);
    // Derive the newer fields, in case an older version wrote the file.
    let unserved = incarnation == 0 && !sources.is_empty();
    let lineage = Lineage { sources, unserved, groups, name, settled, ..Lineage::default() };
    let fence = Fence { kind: FenceKind::Replaced, by: ReplicaRef::default() };
    let fence = (!replaced.is_empty()).then_some(fence);
    let older = NodeMetadata {
        incarnation,
        bootstrap_expect,
        distrust_reason,
        fence,
        lineage,
        upgraded,
        ..NodeMetadata::default()
    };
    Some(read_newer_fields(older.clone(), &mut fields).unwrap_or(older))
}

/// Adds the fields after `upgraded`, which older versions do not write.
fn read_newer_fields(
    mut metadata: NodeMetadata,
    fields: &mut FieldReader<'_>,
) -> Option<NodeMetadata> {
    let [replaces_sources, unserved, kind] = fields.array()?;
    metadata.lineage.replaces_sources = replaces_sources == 1;
    metadata.lineage.unserved = unserved == 1;
    let cluster = fields.array()?;
    let name = fields.string()?;
    let address = fields.string()?;
    let label = fields.string()?;
    let by = ReplicaRef { cluster, name, address, label };
    let kinds = [FenceKind::Replaced, FenceKind::Yielded, FenceKind::Duplicate];
    let kind = kinds.into_iter().find(|known| *known as u8 == kind);
    metadata.fence = kind.map(|kind| Fence { kind, by });
    metadata.lineage.overridden = read_list(fields, FieldReader::array)?;
    metadata.join_hash = fields.u64()?;
    metadata.memberships = read_list(fields, |fields| {
        Some(MembershipSpan { first: fields.u64()?, last: fields.u64()?, hash: fields.u64()? })
    })?;
    metadata.moves = read_list(fields, FieldReader::u64)?;
    metadata.unserved_since = Some(fields.u64()?).filter(|index| *index != u64::MAX);
    let _format_for_0_4_0 = fields.u32();
    let pair = |it: &mut FieldReader<'_>| it.u64().zip(it.u64());
    metadata.memory_limits = read_list(fields, pair).unwrap_or_default();
    [metadata.is_old_copy, metadata.lineage.is_compared] =
        fields.array().unwrap_or_default().map(|it: u8| it == 1);
    let entry = |it: &mut FieldReader<'_>| Some([it.u64()?, it.u64()?, it.u64()?]);
    metadata.lineage.recovered_at = read_list(fields, entry).unwrap_or_default();
    metadata.leader_marks.add(read_list(fields, entry).unwrap_or_default());
    let _format_for_0_5_0 = fields.u32();
    // Older versions keep the upgrade record, but drop this copy of its format. That shows a rollback, so
    // each new log format needs a copy after the fields of the last release.
    let format = fields.u32();
    metadata.upgraded = metadata.upgraded.filter(|it| format == Some(it.format));
    metadata.unacknowledged_after = fields.u64().filter(|index| *index != u64::MAX);
    metadata.unconfirmed = fields.u64().filter(|index| *index != u64::MAX);
    metadata.cold_starts = read_list(fields, pair).unwrap_or_default();
    Some(metadata)
}

fn read_list<'a, T>(
    fields: &mut FieldReader<'a>,
    item: impl Fn(&mut FieldReader<'a>) -> Option<T>,
) -> Option<Vec<T>> {
    (0..fields.u16()?).map(|_| item(fields)).collect()
}

/// Reads the upgrade record, which older versions do not write. Format 0 means none.
fn read_upgrade(fields: &mut FieldReader<'_>) -> Option<UpgradeRecord> {
    let format = fields.u32()?;
    let at_nanos = fields.u64()?.cast_signed();
    let term = fields.u64()?;
    (format > 0).then_some(UpgradeRecord { format, at_nanos, term })
}

fn encode(identity: &Identity, metadata: &NodeMetadata) -> Vec<u8> {
    let NodeMetadata { incarnation, bootstrap_expect, fence, lineage, upgraded, .. } = metadata;
    let kind = fence.as_ref().map(|fence| fence.kind);
    let mut out = MAGIC.to_vec();
    out.extend_from_slice(&identity.cluster);
    for number in [identity.node, *incarnation, *bootstrap_expect] {
        out.extend_from_slice(&number.to_le_bytes());
    }
    put_text(&mut out, &metadata.distrust_reason);
    put_text(&mut out, if kind.is_some() { FENCED } else { "" });
    out.extend_from_slice(&lineage.groups.to_le_bytes());
    put_text(&mut out, &lineage.name);
    out.push(lineage.settled.into());
    put_list(&mut out, &lineage.sources, |id| id.to_vec());
    let upgraded = upgraded.unwrap_or(UpgradeRecord { format: 0, at_nanos: 0, term: 0 });
    out.extend_from_slice(&upgraded.format.to_le_bytes());
    out.extend_from_slice(&upgraded.at_nanos.to_le_bytes());
    out.extend_from_slice(&upgraded.term.to_le_bytes());
    let kind = kind.map_or(0, |kind| kind as u8);
    out.extend([lineage.replaces_sources.into(), lineage.unserved.into(), kind]);
    let by = fence.as_ref().map(|fence| fence.by.clone()).unwrap_or_default();
    out.extend_from_slice(&by.cluster);
    for text in [&by.name, &by.address, &by.label] {
        put_text(&mut out, text);
    }
    put_list(&mut out, &lineage.overridden, |id| id.to_vec());
    out.extend_from_slice(&metadata.join_hash.to_le_bytes());
    put_list(&mut out, &metadata.memberships, |span| {
        [span.first, span.last, span.hash].map(u64::to_le_bytes).concat()
    });
    put_list(&mut out, &metadata.moves, |hash| hash.to_le_bytes().to_vec());
    out.extend_from_slice(&metadata.unserved_since.unwrap_or(u64::MAX).to_le_bytes());
    out.extend_from_slice(&upgraded.format.to_le_bytes());
    let pair = |(node, value): &(u64, u64)| [*node, *value].map(u64::to_le_bytes).concat();
    put_list(&mut out, &metadata.memory_limits, pair);
    out.extend([metadata.is_old_copy, lineage.is_compared].map(u8::from));
    let entry = |id: &EntryId| id.map(u64::to_le_bytes).concat();
    put_list(&mut out, &lineage.recovered_at, entry);
    put_list(&mut out, &metadata.leader_marks.0.iter().copied().collect::<Vec<_>>(), entry);
    out.extend([upgraded.format; 2].map(u32::to_le_bytes).concat());
    out.extend(metadata.unacknowledged_after.unwrap_or(u64::MAX).to_le_bytes());
    out.extend(metadata.unconfirmed.unwrap_or(u64::MAX).to_le_bytes());
    put_list(&mut out, &metadata.cold_starts, pair);
    out
}

fn put_list<T>(out: &mut Vec<u8>, items: &[T], bytes: impl Fn(&T) -> Vec<u8>) {
    let count = items.len().min(LIST_MAX);
    out.extend_from_slice(&u16::try_from(count).unwrap_or(0).to_le_bytes());
    out.extend(items.iter().take(count).flat_map(bytes));
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    let (text, _) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
    codec::put_short_bytes(out, text.as_bytes()).expect("the text was truncated to fit");
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn identity() -> Identity {
        Identity { cluster: [7; 16], node: 42, name: "gate-0".into() }
    }

    fn metadata() -> NodeMetadata {
        let lineage = Lineage {
            sources: vec![[1; 16], [2; 16]],
            replaces_sources: true,
            unserved: true,
            overridden: vec![[3; 16]],
            groups: 12,
            name: "gate-0".to_owned(),
            settled: true,
            recovered_at: vec![[2, 8, 40]],
            is_compared: true,
        };
        let [name, address, label] = ["gate-1", "gate-1:9092", "prod"].map(str::to_owned);
        let by = ReplicaRef { cluster: [4; 16], name, address, label };
        NodeMetadata {
            incarnation: 3,
            bootstrap_expect: 5,
            distrust_reason: "an old copy".to_owned(),
            is_old_copy: true,
            fence: Some(Fence { kind: FenceKind::Yielded, by }),
            lineage,
            upgraded: Some(UpgradeRecord { format: 4, at_nanos: 1 << 60, term: 7 }),
            join_hash: 99,
            memberships: vec![MembershipSpan { first: 3, last: 40, hash: 17 }],
            moves: vec![5, 6],
            unserved_since: Some(41),
            memory_limits: vec![(8, 1 << 27)],
            leader_marks: LeaderMarks([[2, 8, 40], [3, 9, 41]].into()),
            unacknowledged_after: Some(43),
            unconfirmed: Some(44),
            cold_starts: vec![(9, 45)],
        }
    }

    #[test]
    fn round_trip_and_corruption_yields_defaults() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let path = dir.path().join("NOTES");
        assert_eq!(data_dir.metadata(&identity()).unwrap(), NodeMetadata::default());
        data_dir.write_metadata(&identity(), &metadata()).unwrap();
        assert_eq!(data_dir.metadata(&identity()).unwrap(), metadata());
        let good = fs::read(&path).unwrap();
        for offset in 0..good.len() {
            let mut corrupted = good.clone();
            corrupted[offset] ^= 1;
            fs::write(&path, &corrupted).unwrap();
            assert_eq!(
                data_dir.metadata(&identity()).unwrap(),
                NodeMetadata::default(),
                "{offset}"
            );
            fs::write(&path, &good[..offset]).unwrap();
            assert_eq!(
                data_dir.metadata(&identity()).unwrap(),
                NodeMetadata::default(),
                "cut at {offset}"
            );
        }
    }

    #[test]
    fn a_rollback_drops_only_the_newer_fields() {
        let mut older =
            NodeMetadata { memory_limits: Vec::new(), is_old_copy: false, ..metadata() };
        (older.lineage.recovered_at, older.lineage.is_compared) = (Vec::new(), false);
        (older.leader_marks, older.cold_starts) = (LeaderMarks::default(), Vec::new());
        let mut rewritten = encode(&identity(), &older);
        (older.upgraded, older.unacknowledged_after, older.unconfirmed) = (None, None, None);
        rewritten
            .truncate(rewritten.len() - size_of::<u32>() - 2 * size_of::<u64>() - size_of::<u16>());
        let mut of_0_5_0 = rewritten.clone();
        codec::append_checksum(&mut of_0_5_0);
        assert_eq!(parse(&of_0_5_0, &identity()), Some(older.clone()));
        // Three empty lists, two flags and the format.
        rewritten.truncate(rewritten.len() - 3 * size_of::<u16>() - 2 - size_of::<u32>());
        let mut of_0_4_0 = rewritten.clone();
        codec::append_checksum(&mut of_0_4_0);
        assert_eq!(parse(&of_0_4_0, &identity()), Some(older.clone()));
        rewritten.truncate(rewritten.len() - size_of::<u32>());
        codec::append_checksum(&mut rewritten);
        assert_eq!(parse(&rewritten, &identity()), Some(older));
    }

    #[test]
    fn ignores_foreign_metadata_and_truncates_long_fields() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        data_dir.write_metadata(&identity(), &metadata()).unwrap();
        for other in
            [Identity { node: 43, ..identity() }, Identity { cluster: [8; 16], ..identity() }]
        {
            assert_eq!(data_dir.metadata(&other).unwrap(), NodeMetadata::default());
        }
        let mut long = metadata();
        long.distrust_reason = "ä".repeat(TEXT_BYTES_MAX);
        long.lineage.sources = vec![[9; 16]; 1000];
        data_dir.write_metadata(&identity(), &long).unwrap();
        let kept = data_dir.metadata(&identity()).unwrap();
        assert_eq!(kept.distrust_reason.len(), TEXT_BYTES_MAX);
        assert_eq!(kept.lineage.sources.len(), LIST_MAX);
    }

    /// Uses the layout of commit f562ca8, which drops all later fields when it rewrites the file.
    #[test]
    fn older_metadata_keeps_its_fence_and_replaces_no_cluster() {
        let older = |incarnation: u64, replaced: &str| {
            let mut out = [&MAGIC[..], &identity().cluster].concat();
            out.extend([identity().node, incarnation, 3].into_iter().flat_map(u64::to_le_bytes));
            put_text(&mut out, "");
            put_text(&mut out, replaced);
            out.extend(12_u64.to_le_bytes());
            put_text(&mut out, "gate-0");
            out.push(1);
            put_list(&mut out, &[[1_u8; 16]], |id| id.to_vec());
            codec::append_checksum(&mut out);
            parse(&out, &identity()).unwrap()
        };
        let (unstarted, fenced) = (older(0, ""), older(5, "recovered by gate-1"));
        assert!(unstarted.lineage.unserved && unstarted.fence.is_none());
        assert!(!fenced.lineage.unserved && !fenced.lineage.replaces_sources);
        assert_eq!(fenced.lineage.sources, [[1; 16]]);
        assert_eq!(fenced.fence.unwrap().kind, FenceKind::Replaced);
    }

    #[test]
    fn every_fence_survives_a_rollback() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let path = dir.path().join("NOTES");
        for kind in [FenceKind::Replaced, FenceKind::Yielded, FenceKind::Duplicate] {
            let fence = Some(Fence { kind, by: ReplicaRef::default() });
            data_dir
                .write_metadata(&identity(), &NodeMetadata { fence, ..NodeMetadata::default() })
                .unwrap();
            let content = fs::read(&path).unwrap();
            // As f562ca8 reads it: the magic, the identity, two numbers, and two texts.
            let mut fields = FieldReader(&content[8 + 16 + 3 * 8..]);
            assert_eq!([fields.string().unwrap(), fields.string().unwrap()], ["", FENCED]);
        }
    }

    /// A later version adds fields at the end.
    #[test]
    fn fields_of_a_newer_version_are_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::lock(dir.path()).unwrap();
        let path = dir.path().join("NOTES");
        data_dir.write_metadata(&identity(), &metadata()).unwrap();
        let mut content = codec::verify_checksum(&fs::read(&path).unwrap()).unwrap().to_vec();
        content.extend_from_slice(b"more");
        codec::append_checksum(&mut content);
        fs::write(&path, &content).unwrap();
        assert_eq!(data_dir.metadata(&identity()).unwrap(), metadata());
    }
}
