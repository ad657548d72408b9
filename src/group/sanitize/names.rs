//! Names as scrapers see them: a scrape shows foreign ones in the alphabet that was asked for, and
//! what comes out must not break it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use crate::exposition::name::{Escaping, is_legacy_label_name, is_legacy_metric_name};
use crate::group::model::times::is_time_family;

/// The label that carries the name of the metric.
const METRIC_NAME: &str = "__name__";
const ESCAPINGS: [Escaping; 3] = [Escaping::Underscores, Escaping::Dots, Escaping::Values];

/// Why Prometheus would refuse a scrape with a series of these labels, if it would.
pub(super) fn labels_fault<'a>(names: &(impl Iterator<Item = &'a str> + Clone)) -> Option<String> {
    if names.clone().all(is_legacy_label_name) {
        return None;
    }
    if let Some(name) = names.clone().find(|name| name.contains('\0')) {
        return Some(format!("has a label with an invalid name: {name:?}"));
    }
    ESCAPINGS.into_iter().find_map(|escaping| {
        let mut shown = BTreeSet::from([Cow::Borrowed(METRIC_NAME)]);
        let twice =
            names.clone().map(|n| escaping.escape_label(n)).find(|n| !shown.insert(n.clone()));
        twice.map(|twice| {
            let scheme = escaping.as_str();
            format!("has two or more labels with the same name when escaped with {scheme}: {twice}")
        })
    })
}

/// Why no series may have this name of a metric, if none may.
pub(super) fn metric_fault(name: &str) -> Option<String> {
    if is_legacy_metric_name(name) {
        return None;
    }
    if name.contains('\0') {
        return Some(format!("invalid metric name {name:?}"));
    }
    ESCAPINGS.into_iter().find_map(|escaping| {
        let shown = escaping.escape(name);
        is_time_family(&shown).then(|| {
            let scheme = escaping.as_str();
            format!(
                "metric {name:?} has the name {shown} when escaped with {scheme}, which is reserved"
            )
        })
    })
}
