//! The result of an import for a terminal: the groups that need attention, and counts of the others.

use std::collections::BTreeMap;

use super::{Item, Outcome, result_and_reason};
use crate::os::escape;

/// `imported` is the result word for a success, and `totals` the line that counts each result.
pub(super) fn render(items: &[Item<'_>], imported: &str, totals: &str, remaining: usize) -> String {
    let mut listed: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    let mut skipped: BTreeMap<&str, usize> = BTreeMap::new();
    for item in items {
        match &item.outcome {
            None | Some(Outcome::Imported) => {}
            Some(Outcome::Skipped(why)) => *skipped.entry(why).or_default() += 1,
            Some(outcome @ (Outcome::Replaces | Outcome::Rejected(_) | Outcome::Postponed(_))) => {
                listed.entry(result_and_reason(outcome, imported)).or_default().push(&item.series);
            }
        }
    }
    let mut lines = Vec::new();
    for ((result, why), groups) in &listed {
        lines.push(format!("{result}: {why}"));
        lines.extend(groups.iter().map(|group| format!("  {group}")));
        lines.push(String::new());
    }
    let left = if remaining > 0 { format!(", {remaining} left") } else { String::new() };
    lines.push(format!("{totals}{left}"));
    lines.extend(skipped.iter().map(|(why, count)| format!("  {count} skipped: {why}")));
    lines.iter().map(|line| escape::line(line).into_owned() + "\n").collect()
}
