//! The metric names on whose type groups may disagree (`--push.mixed-types`).

use std::sync::Arc;

use super::{BatchFormat, PUSH_OVERDUE};

/// Comma-separated patterns. Each push carries those of the replica that has received it, and `None`
/// for the default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MixedTypes(pub(crate) Option<Arc<str>>);

impl MixedTypes {
    /// The names that jobs do not choose. Log entries omit this value, so changing it requires a new format.
    pub(crate) const DEFAULT: &str = "process_*,go_*,batch_job_success,batch_job_exit_code,\
        batch_job_duration_seconds,batch_job_max_duration_seconds,\
        batch_job_last_success_timestamp_seconds";

    pub(crate) fn new(patterns: &str) -> MixedTypes {
        MixedTypes((patterns != Self::DEFAULT).then(|| patterns.into()))
    }

    pub(crate) fn allow(&self, format: BatchFormat, name: &str) -> bool {
        let mut patterns = self.0.as_deref().unwrap_or(Self::DEFAULT).split(',');
        format >= BatchFormat::V6
            && name != PUSH_OVERDUE
            && patterns.any(|it| matches_pieces(it.split('*'), name))
    }
}

/// Whether `text` consists of the pieces, with any text between them. Runs in linear time.
pub(crate) fn matches_pieces<'a>(
    mut pieces: impl DoubleEndedIterator<Item = &'a str>,
    text: &str,
) -> bool {
    let first = pieces.next().unwrap_or_default();
    let Some(last) = pieces.next_back() else { return first == text };
    text.strip_prefix(first)
        .and_then(|rest| rest.strip_suffix(last))
        .and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)))
        .is_some()
}
