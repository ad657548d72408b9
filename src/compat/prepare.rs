//! The released functions that make and apply a [`Change`].

use super::change::{Batch, Change, Mutation};
use crate::exposition::flat::Copies;
use crate::exposition::media::BodyFormat;
use crate::exposition::{ParseOptions, ParseRules, ReserveMemory, parse_push};
use crate::group::{
    AddOptions, GroupStore, GroupingKey, Outcome, PackedFamilies, ParsedPush, PushMode, PushRules,
    change, find_alterations, sanitize,
};
use crate::pb::client::MetricFamily;
use crate::persistence::{self, CorruptFile};
use crate::time::clock::UnixNanos;

impl GroupStore {
    /// Applies one log entry, whose `index` must be above the last. Returns the outcome of each request.
    pub fn apply(&mut self, index: u64, batch: &Batch) -> Vec<Outcome> {
        let mutations = batch.mutations.iter().map(Mutation::inner).collect();
        self.apply_entry(index, &change::Batch { terms: batch.terms, mutations })
    }

    /// Returns why a push would fail the consistency check at `at`, without applying it.
    pub fn rejection_reason(&self, at: UnixNanos, change: &Change) -> Option<String> {
        self.check_push(at, &change.inner())
    }
}

/// Turns a push into a [`Change::Push`], or into a [`Change::FailedPush`] if it is invalid.
pub fn prepare_push(
    key: GroupingKey,
    mode: PushMode,
    families: Vec<MetricFamily>,
    rules: &PushRules<'_>,
) -> Change {
    Change::of(sanitize::prepare_push(key, mode, families, rules), false)
}

/// Turns a push into a [`Change::Addition`], or into a [`Change::FailedPush`] if it is invalid.
pub fn prepare_addition(
    key: GroupingKey,
    families: Vec<MetricFamily>,
    options: &AddOptions,
    rules: &PushRules<'_>,
) -> Change {
    Change::of(sanitize::prepare_addition(key, families, options, rules), true)
}

/// Like [`prepare_addition`], for the result of [`pack_body`]. Returns `None` if the push may have a
/// `clearmode`, is invalid or deserves a warning.
pub fn packed_addition(
    key: &GroupingKey,
    families: PackedFamilies,
    options: &AddOptions,
) -> Option<Change> {
    Some(Change::of(sanitize::packed_addition(key, families, options)?, true))
}

/// The result of [`pack_body`].
#[derive(Debug, Clone, PartialEq)]
pub struct PackedBody {
    /// The families, validated and in canonical order.
    pub families: PackedFamilies,
    /// The number of metrics.
    pub series: usize,
    /// The bytes of pushed and grouping labels, counted once for each line of a text scrape.
    pub label_bytes: usize,
    /// Whether the key has overwritten a pushed `job` label that names another job.
    pub has_other_job: bool,
}

/// Parses and packs a body. Returns `None` if the push is invalid, over a limit or deserves a warning,
/// and if `reserve` denies memory. [`parse_lenient`](crate::exposition::parse_lenient) and
/// [`prepare_push`] then give the reason.
pub fn pack_body(
    format: BodyFormat,
    body: &[u8],
    key: &GroupingKey,
    parse: &ParseRules,
    push: &PushRules<'_>,
    reserve: ReserveMemory<'_>,
) -> Option<PackedBody> {
    let copies = Copies::default();
    let mut body =
        parse_push(format, body, parse, ParseOptions::default(), reserve, &copies).ok()?;
    find_alterations(&mut body);
    let parsed = ParsedPush::new(key.clone(), body);
    if parsed.body.alterations.warnings().next().is_some() || !reserve(parsed.memory()) {
        return None;
    }
    let ParsedPush { series, label_bytes, .. } = parsed;
    let has_other_job = parsed.other_job().is_some();
    let families = parsed.into_change(PushMode::Merge, push).families()?.clone();
    Some(PackedBody { families, series, label_bytes, has_other_job })
}

/// The contents of a persistence file, as changes that recreate them.
#[derive(Debug, Clone, Default)]
pub struct FileContents {
    /// The changes with their times, oldest first.
    pub changes: Vec<(UnixNanos, Change)>,
    /// Descriptions of the groups and families that cannot be migrated, with the reasons.
    pub left_out: Vec<String>,
}

/// Parses a complete persistence file.
pub fn read(file: &[u8], rules: &PushRules<'_>) -> Result<FileContents, CorruptFile> {
    let persistence::Contents { changes, left_out } = persistence::parse(file, rules)?;
    let changes = changes.into_iter().map(|(at, it)| (at, Change::of(it, false))).collect();
    Ok(FileContents { changes, left_out })
}
