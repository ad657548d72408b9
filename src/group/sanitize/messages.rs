//! Prepares pushes from protobuf messages instead of a body.

use super::{ParsedPush, PushRules};
use crate::exposition::flat::{Copies, FlatBody};
use crate::group::change::{Change, PushMode};
use crate::group::model::GroupingKey;
use crate::pb::client::MetricFamily;

/// Turns a push into a [`Change::Push`], or into a [`Change::FailedPush`] if it is invalid.
pub(crate) fn prepare_push(
    key: GroupingKey,
    mode: PushMode,
    families: Vec<MetricFamily>,
    rules: &PushRules<'_>,
) -> Change {
    ParsedPush::new(key, FlatBody::from_messages(families, &Copies::default()))
        .into_change(mode, rules)
}

/// Turns a push into a [`Change::Addition`], or into a [`Change::FailedPush`] if it is invalid.
#[cfg(any(test, fuzzing))]
pub(crate) fn prepare_addition(
    key: GroupingKey,
    families: Vec<MetricFamily>,
    options: &super::AddOptions,
    rules: &PushRules<'_>,
) -> Change {
    ParsedPush::new(key, FlatBody::from_messages(families, &Copies::default())).into_addition(
        options,
        None,
        rules,
        &mut crate::exposition::alterations::Alterations::default(),
    )
}
