//! The public entry points, which take protobuf messages or a body instead of a [`ParsedPush`].

use super::{AddOptions, ParsedPush, PushRules, find_alterations};
use crate::exposition::alterations::Alterations;
use crate::exposition::flat::{Copies, FlatBody};
use crate::exposition::media::BodyFormat;
use crate::exposition::{ParseOptions, ParseRules, ReserveMemory, parse_push};
use crate::group::change::{Change, PushMode};
use crate::group::model::{GroupingKey, PackedFamilies};
use crate::pb::client::MetricFamily;

/// Turns a push into a [`Change::Push`], or into a [`Change::FailedPush`] if it is invalid.
pub fn prepare_push(
    key: GroupingKey,
    mode: PushMode,
    families: Vec<MetricFamily>,
    rules: &PushRules<'_>,
) -> Change {
    let mut change = ParsedPush::new(key, FlatBody::from_messages(families, &Copies::default()))
        .into_change(mode, rules);
    change.unpack();
    change
}

/// Turns a push into a [`Change::Addition`], or into a [`Change::FailedPush`] if it is invalid.
pub fn prepare_addition(
    key: GroupingKey,
    families: Vec<MetricFamily>,
    options: &AddOptions,
    rules: &PushRules<'_>,
) -> Change {
    ParsedPush::new(key, FlatBody::from_messages(families, &Copies::default())).into_addition(
        options,
        None,
        rules,
        &mut Alterations::default(),
    )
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
    let Change::PackedPush { families, .. } = parsed.into_change(PushMode::Merge, push) else {
        return None;
    };
    Some(PackedBody { families, series, label_bytes, has_other_job })
}
