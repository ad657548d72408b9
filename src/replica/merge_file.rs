//! Merges a changed `--persistence.file` into the state, as `ctl group import` would.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::task::block_in_place;
use tokio::time::Instant;

use super::{Consistency, Replica};
use crate::group::change::{Change, Mutation, Push, PushKind, PushedFamily};
use crate::group::{BatchFormat, GROUP_DELETED, Group, ImportTimes, Outcome, PushMode, RequestId};
use crate::raft::Unavailable;
use crate::recovery::offline::PersistenceFile;
use crate::runtime::random::random;
use crate::time::clock::UnixNanos;

/// The number of concurrent imports. They share the fsync of a log entry.
const CONCURRENCY: usize = 64;
/// How long one group may wait, for example for a quorum.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Replica {
    /// Imports the file's newer pushes. `configure` adds the settings that a push would get. A failure
    /// is only logged, so that the stored groups are served, and the next start tries again.
    pub(crate) async fn merge_file(&self, file: PersistenceFile, configure: impl Fn(&mut Change)) {
        let path = file.path.display();
        match self.merge_groups(&file, configure).await {
            Ok(groups) => {
                block_in_place(|| file.record_import());
                tracing::info!(file = %path, groups, "imported the newer pushes of the persistence file");
            }
            Err(err) => tracing::error!(
                file = %path,
                err,
                "cannot import all of the persistence file; restart, or run `quorumgate ctl group import`"
            ),
        }
    }

    /// Returns the number of groups that have changed.
    async fn merge_groups(
        &self,
        file: &PersistenceFile,
        configure: impl Fn(&mut Change),
    ) -> Result<usize, String> {
        let view = block_in_place(|| file.groups()).map_err(|err| err.to_string())?;
        let (mut rest, mut imported): (Vec<_>, _) = (view.groups().collect(), 0);
        if let Some(since) = file.unrecorded_since {
            self.omit_earlier_import(&mut rest, since).await.map_err(|err| err.to_string())?;
        }
        // A series that has moved to another group conflicts until its previous group is updated.
        loop {
            let mut outcomes = Vec::with_capacity(rest.len());
            for groups in rest.chunks(CONCURRENCY) {
                let mut changes: Vec<_> = groups.iter().map(|group| import_of(group)).collect();
                changes.iter_mut().for_each(&configure);
                let results = try_join_all(changes.into_iter().map(|it| self.import(it))).await;
                outcomes.extend(results.map_err(|err| err.to_string())?);
            }
            let applied = outcomes.iter().filter(|it| **it == Outcome::Applied).count();
            imported += applied;
            let rejected = rest.into_iter().zip(outcomes).filter_map(|(group, it)| match it {
                _ if it.is_group_exists() => None,
                Outcome::Applied => None,
                Outcome::Rejected(why) if why == GROUP_DELETED => None,
                Outcome::Rejected(why) | Outcome::OverLimit(why) => Some((group, why)),
            });
            let rejected: Vec<_> = rejected.collect();
            if rejected.is_empty() {
                return Ok(imported);
            }
            if applied == 0 {
                for (group, err) in &rejected {
                    tracing::warn!(group = ?group.key(), err, "a group of the persistence file was rejected");
                }
                return Err(format!("{} groups were rejected", rejected.len()));
            }
            rest = rejected.into_iter().map(|(group, _)| group).collect();
        }
    }

    /// Removes the groups that version 0.5.0 may have imported at the time `at`, because its format does
    /// not remember which of them have been deleted since.
    async fn omit_earlier_import(
        &self,
        groups: &mut Vec<&Group>,
        at: UnixNanos,
    ) -> Result<(), Unavailable> {
        let deadline = Instant::now() + TIMEOUT;
        if self.log_format(deadline).await? >= BatchFormat::V7 {
            return Ok(());
        }
        let view = self.read(Consistency::Linearizable, deadline).await?.view;
        let may_be_imported = |group: &mut &Group| {
            group.push_time() <= Some(at)
                && view.group(group.key()).is_none_or(|it| it.push_time() >= group.push_time())
        };
        let absent =
            groups.extract_if(.., may_be_imported).filter(|it| view.group(it.key()).is_none());
        if let groups @ 1.. = absent.count() {
            tracing::warn!(
                groups,
                "skipping groups of the persistence file that are older than the data directory, and \
                 may have been deleted here; `quorumgate ctl group import FILE` imports them"
            );
        }
        Ok(())
    }

    async fn import(&self, change: Change) -> Result<Outcome, Unavailable> {
        let mutation = Mutation::new(RequestId(random()), change);
        match self.propose(mutation, Instant::now() + TIMEOUT).await {
            Err(err @ Unavailable::TooLarge(_)) => Ok(Outcome::OverLimit(err.to_string())),
            result => result.map(|applied| applied.outcome),
        }
    }
}

fn import_of(group: &Group) -> Change {
    let key = group.key();
    let families = group.pushed_families().map(|it| PushedFamily {
        name: it.name().to_owned(),
        help: it.help().to_owned(),
        kind: it.kind(),
        metrics: it.metrics(key).into(),
    });
    let push = Push::pack(key.clone(), PushMode::Replace, &families.collect::<Vec<_>>());
    let times = Some(ImportTimes::of(group).into());
    let kind =
        PushKind::Import { replace: false, aggregated: false, times, from_pushgateway: true };
    Push { kind, ..push }.into()
}
