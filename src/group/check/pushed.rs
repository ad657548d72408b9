//! Reads an addition family by family, and series by series.

use crate::group::change::{Addition, Source};
use crate::group::model::{Delimited, FamilyRef, Rule};

/// One family of an addition, with a rule for each series.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pushed<'a> {
    pub(crate) family: FamilyRef<'a>,
    pub(crate) rules: &'a [Rule],
    /// One for each series, or none.
    sources: &'a [Source],
}

/// One pushed value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row<'a> {
    /// The own labels of its series.
    pub(super) own: &'a [u8],
    pub(super) value: &'a [u8],
    pub(super) rule: Rule,
    pub(super) source: Source,
}

impl<'a> Pushed<'a> {
    /// The families in order; `None` unless each series has its labels, value, rule and source.
    pub(crate) fn list(addition: &'a Addition) -> Option<Vec<Pushed<'a>>> {
        let count = |rest| {
            let mut parts = Delimited { rest };
            Some(parts.by_ref().count()).filter(|_| parts.rest.is_empty())
        };
        let mut rules = &*addition.rules;
        let mut all_sources = addition.sources.as_ref().map(|it| &*it.series);
        let families = addition.families.list()?;
        let mut list = Vec::with_capacity(families.len());
        for family in families {
            let series =
                count(family.shape.labels).filter(|it| count(family.values) == Some(*it))?;
            let sources =
                all_sources.as_mut().map_or(Some(&[][..]), |it| it.split_off(..series))?;
            list.push(Pushed { family, rules: rules.split_off(..series)?, sources });
        }
        rules.is_empty().then_some(list)
    }

    pub(super) fn rows(self) -> impl Iterator<Item = Row<'a>> {
        let mut sources = self.sources.iter().copied();
        self.family.series().zip(self.rules).map(move |((own, value), rule)| Row {
            own,
            value,
            rule: *rule,
            source: sources.next().unwrap_or_default(),
        })
    }
}
