//! A new key for all hashes of a state.
//!
//! A cluster begins with its id for a key, which its API shows. Who knows the key can choose labels whose
//! hashes collide, or make chunks grow without end. So one of the first log entries brings another one.

use std::sync::Arc;

use crate::group::format::HashKey;
use crate::group::hash::Hashes;
use crate::group::items::{LoadedFamily, Totals};
use crate::group::mutation::Terms;
use crate::group::restore::{Builder, Loaded};
use crate::group::store::GroupStore;
use crate::group::stored::{Group, StoredFamily};
use crate::group::times::is_time_family;
use crate::group::view::View;

/// The same state under another key.
#[derive(Debug)]
pub struct Rekeyed(GroupStore);

impl View {
    /// The state under the key that a log entry brings, if it is to have it. Costs what it takes to load
    /// all that is stored.
    pub fn rekeyed(&self, terms: &Terms) -> Option<Rekeyed> {
        let key = terms.hash_key.filter(|_| self.totals().hash_key.is_none())?;
        Some(Rekeyed(self.under(key)))
    }

    fn under(&self, key: HashKey) -> GroupStore {
        let (hashes, now) = (Hashes::new(&key), self.totals());
        let totals = Totals::new(now.format, Some(key));
        let mut builder = Builder::new(hashes, totals, (now.applied_index, now.last_at));
        for group in self.groups() {
            let added = builder.add_group(group.key().clone(), loaded(group));
            added.expect("what is stored contradicts nothing");
        }
        for recent in self.recent().iter() {
            builder.add_recent(recent.rekeyed(&hashes));
        }
        builder.finish()
    }
}

impl GroupStore {
    /// Goes on with the same state under another key. It must be of this very state.
    pub fn adopt(&mut self, Rekeyed(store): Rekeyed) {
        // What is persisted has no hashes in it, so the same items are to be written as before.
        let dirty = std::mem::take(&mut self.dirty);
        let jobs = std::mem::take(&mut self.jobs);
        *self = GroupStore { jobs, dirty, ..store };
    }
}

fn loaded(group: &Group) -> Loaded {
    let own = group.families.iter().filter(|family| !is_time_family(&family.name));
    let family = |family: &Arc<StoredFamily>| {
        let loaded = LoadedFamily {
            help: family.help.as_ref().to_owned(),
            kind: family.kind,
            metrics: family.metrics().into_owned(),
            pushed_at: family.pushed_at,
        };
        (family.name.as_ref().to_owned(), loaded)
    };
    Loaded {
        times: Some(group.times),
        deadlines: group.deadlines.clone(),
        failure: group.failure.clone(),
        families: own.map(family).collect(),
    }
}
