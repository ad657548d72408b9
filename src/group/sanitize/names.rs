//! Checks that names are valid and distinct, also under every escaping scheme of a scrape.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::rules::SeriesError;
use crate::exposition::name::{Escaping, is_legacy_label_name, is_legacy_metric_name};
use crate::group::model::{GroupingKey, is_time_family};

/// The label that carries the name of the metric.
const METRIC_NAME: &str = "__name__";
const ESCAPINGS: [Escaping; 3] = [Escaping::Underscores, Escaping::Dots, Escaping::Values];

/// Whether the key's label names are valid under every escaping scheme. A push to an invalid key must
/// not reach the state machine, since even its failure time series would break scrapes.
pub(crate) fn is_valid_key(key: &GroupingKey) -> bool {
    key.is_exposable() && check_escaped(&key.labels().map(|(name, _)| name)).is_ok()
}

/// Fails if Prometheus would reject a scrape that has a series with these label names.
pub(super) fn check_escaped<'a>(
    names: &(impl Iterator<Item = &'a str> + Clone),
) -> Result<(), SeriesError> {
    if names.clone().all(is_legacy_label_name) {
        return Ok(());
    }
    if let Some(name) = names.clone().find(|name| name.contains('\0')) {
        return Err(SeriesError::InvalidLabel(format!("{name:?}")));
    }
    for escaping in ESCAPINGS {
        let mut seen = BTreeSet::from([Cow::Borrowed(METRIC_NAME)]);
        let mut escaped = names.clone().map(|name| escaping.escape_label(name));
        if let Some(name) = escaped.find(|name| !seen.insert(name.clone())) {
            let scheme = escaping.as_str();
            return Err(SeriesError::RepeatedWhenEscaped { scheme, name: name.into_owned() });
        }
    }
    Ok(())
}

/// Returns an error text if a metric name contains NUL or escapes to a push time family's name.
pub(super) fn metric_name_error(name: &str) -> Option<String> {
    if is_legacy_metric_name(name) {
        return None;
    }
    if name.contains('\0') {
        return Some(format!("invalid metric name {name:?}"));
    }
    ESCAPINGS.into_iter().find_map(|escaping| {
        let escaped = escaping.escape(name);
        is_time_family(&*escaped).then(|| {
            let scheme = escaping.as_str();
            format!(
                "metric {name:?} has the name {escaped} when escaped with {scheme}, which is reserved"
            )
        })
    })
}
