//! Compares the groups of the source with those of the cluster, to name the metrics that only one has.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Read};

use bytes::{Buf as _, Bytes};
use tokio::runtime::Handle;

use super::listing::{self, ListedGroup};
use crate::client::ResponseStream;
use crate::ctl::Failure;
use crate::ctl::remote::failover::check_status;
use crate::ctl::remote::flags::Remote;
use crate::group::{GroupingKey, Timeline, View};

/// How the cluster's version of a group differs from the source's.
#[derive(Debug, Default)]
pub(super) struct Difference {
    /// Whether a merge would change the group.
    pub(super) is_behind: bool,
    /// The metrics that only the source has.
    pub(super) missing: Vec<String>,
    pub(super) after_merge: Metrics,
}

/// The metrics of a group that the operator should check after an import.
#[derive(Debug, Default, serde::Serialize)]
pub(super) struct Metrics {
    /// They are imported although a newer push lacks them.
    pub(super) added: Vec<String>,
    /// A newer push to the source lacks them, so the cluster loses them.
    pub(super) removed: Vec<String>,
    /// A newer push to the source lacks them too, but the cluster keeps them.
    pub(super) kept: Vec<String>,
    /// The source has them, and the cluster does not.
    pub(super) left_out: Vec<String>,
}

impl Metrics {
    pub(super) fn describe(&self) -> impl Iterator<Item = String> {
        let lists = [
            ("added to a newer push", &self.added),
            ("removed, as at the source", &self.removed),
            ("only in the cluster", &self.kept),
            ("left out", &self.left_out),
        ];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        lists.map(|(what, names)| format!("{what}: {}", names.join(", ")))
    }
}

impl Difference {
    fn new(source: &Timeline<'_>, stored: &Timeline<'_>) -> Difference {
        let text = |name| String::from_utf8_lossy(name).into_owned();
        let (mut missing, mut metrics) = (Vec::new(), Metrics::default());
        for (name, at) in source.families.iter().filter(|it| !stored.families.contains_key(it.0)) {
            missing.push(text(name));
            if stored.has_removed(name, *at) {
                metrics.left_out.push(text(name));
            } else if Some(*at) < stored.times.succeeded {
                metrics.added.push(text(name));
            }
        }
        for (name, at) in stored.families.iter().filter(|it| !source.families.contains_key(it.0)) {
            if source.has_removed(name, *at) {
                metrics.removed.push(text(name));
            } else if Some(*at) < source.times.succeeded {
                metrics.kept.push(text(name));
            }
        }
        Difference { is_behind: stored.is_behind(source), missing, after_merge: metrics }
    }
}

/// The differences of the groups that both have.
pub(super) async fn compare(
    remote: &Remote,
    source: &View,
) -> Result<BTreeMap<GroupingKey, Difference>, Failure> {
    let path = format!("{}?consistency=linearizable", listing::PATH);
    let attempt = async || {
        let stream = check_status(remote.get(&path, &[]).await?).await?;
        let mut found = BTreeMap::new();
        let mut visit = |listed: ListedGroup| {
            if let Some(group) = source.group(&listed.key) {
                let difference = Difference::new(&Timeline::of(group), &listed.timeline());
                found.insert(listed.key, difference);
            }
        };
        let body = BufReader::new(BlockingBody { stream, unread: Bytes::new() });
        tokio::task::block_in_place(|| listing::parse(body, &mut visit))
            .map_err(|err| Failure::Local(format!("cannot read the cluster's groups: {err}")))?;
        Ok(found)
    };
    remote.retry(attempt).await
}

/// Reads a body as it arrives, because the cluster may be far larger than the source.
struct BlockingBody {
    stream: ResponseStream,
    unread: Bytes,
}

impl Read for BlockingBody {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty()
            && let Some(data) =
                Handle::current().block_on(self.stream.next()).map_err(io::Error::other)?
        {
            self.unread = data;
        }
        (&mut self.unread).reader().read(buffer)
    }
}
