//! `ctl group import --follow`: keeps copying a Pushgateway's pushes, and reports which jobs have not moved.
//!
//! Each round copies the groups that have changed. Less often, a review compares what is known of the
//! source with the cluster's list of groups. Nothing is stored, so the command can be restarted at any time.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::events::{Event, Events};
use super::pushgateway::Pushgateway;
use super::{Outcome, Run};
use crate::api::groups::GroupList;
use crate::ctl::args::Import;
use crate::ctl::groups::manage::read_list;
use crate::ctl::progress::Progress;
use crate::ctl::{Answer, Environment, Failure};
use crate::group::{GroupTimes, GroupingKey};
use crate::time::clock::UnixNanos;

/// The shortest pause between rounds. A slower round is followed by a pause as long as itself.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause between reviews is this many times as long as the last one, which lists the entire cluster.
const REVIEW_PAUSE_FACTOR: u32 = 20;
/// How often rejected groups are sent again.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// A group that the source has, or had.
struct Known {
    times: GroupTimes,
    /// The last push that was seen. A source that restarts from its file can lose it.
    pushed: UnixNanos,
    /// The last result. It is outdated if `is_pending`.
    outcome: Option<Outcome>,
    is_pending: bool,
    /// Whether a later push has succeeded at the cluster. A deletion there is no evidence of a move.
    has_moved: bool,
    presence: Presence,
}

/// Whether the source still has a group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Presence {
    Listed,
    Gone,
    /// It is gone, and the output has named it.
    Reported,
}

struct Follower<'a> {
    args: &'a Import,
    source: Pushgateway<'a>,
    events: Events<'a>,
    known: BTreeMap<GroupingKey, Known>,
    /// The last push of each job whose groups have gone from both gateways, and which has not pushed here since.
    silent: BTreeMap<String, UnixNanos>,
    /// The last push to the source, and its job.
    last: Option<(UnixNanos, String)>,
    /// Whether the next round reads the cluster's groups first, which avoids sending those that it has.
    compares: bool,
    /// `None` before the first review.
    review_at: Option<Instant>,
    retry_at: Instant,
}

/// Ends only with an error in the set-up, or in writing the output.
pub(super) async fn follow(
    args: &Import,
    environment: &Environment,
    out: &mut dyn Write,
) -> Result<Answer, Failure> {
    let mut follower = Follower {
        args,
        source: Pushgateway::new(args, environment)?,
        events: Events::new(args.output, out),
        known: BTreeMap::new(),
        silent: BTreeMap::new(),
        last: None,
        compares: true,
        review_at: None,
        retry_at: Instant::now() + RETRY_INTERVAL,
    };
    loop {
        let started = Instant::now();
        let pause = match follower.round().await {
            Ok(()) => follower.events.succeeded().map(|()| started.elapsed().max(PAUSE)),
            Err(err @ Failure::Stdout(_)) => Err(err),
            // Unlike an outage, this shows that the command can never work.
            Err(err @ Failure::Local(_)) if follower.known.is_empty() && follower.compares => {
                Err(err)
            }
            Err(err) => follower.events.failed(&err).map(|()| PAUSE),
        };
        sleep(pause?).await;
    }
}

impl Follower<'_> {
    async fn round(&mut self) -> Result<(), Failure> {
        if Instant::now() >= self.retry_at {
            self.retry_at = Instant::now() + RETRY_INTERVAL;
            for known in self.known.values_mut() {
                known.is_pending |= known.is_rejected();
            }
        }
        self.copy().await?;
        let started = Instant::now();
        if self.review_at.is_none_or(|at| at <= started) {
            self.review().await?;
            self.review_at = Some(Instant::now() + started.elapsed() * REVIEW_PAUSE_FACTOR);
        }
        Ok(())
    }

    /// Imports the groups that have changed at the source, or are pending.
    async fn copy(&mut self) -> Result<(), Failure> {
        let Follower { args, known, events, .. } = self;
        let is_wanted = |key: &GroupingKey, times| {
            known.get(key).is_none_or(|it| {
                it.is_pending || it.presence != Presence::Listed || it.times != times
            })
        };
        let (source, listed) = self.source.read(is_wanted).await?;
        for (key, known) in known.iter_mut() {
            if known.presence == Presence::Listed && !listed.contains_key(key) {
                known.presence = Presence::Gone;
            }
        }
        let mut run = Run::new(args, &source, Progress::shown_if(false)).await?;
        let result = run.import_groups(self.compares).await;
        let is_first = self.review_at.is_none();
        for item in run.items {
            let (Some(outcome), Some(&times)) = (&item.outcome, listed.get(item.key)) else {
                continue;
            };
            let is_pending = matches!(outcome, Outcome::Postponed(_));
            let seen = known.get(item.key).filter(|it| it.pushed >= times.last_push_at());
            let (pushed, has_moved) =
                seen.map_or_else(|| (times.last_push_at(), false), |it| (it.pushed, it.has_moved));
            let (outcome, presence) = (item.outcome.clone(), Presence::Listed);
            let new = Known { times, pushed, outcome, is_pending, has_moved, presence };
            let old = known.insert(item.key.clone(), new).and_then(|it| it.outcome);
            // A job that keeps pushing would repeat its line at each push.
            let is_repeated =
                old.is_some_and(|old| item.outcome.as_ref().is_some_and(|it| old.is_like(it)));
            let is_routine = matches!(item.outcome, Some(Outcome::Imported | Outcome::EXISTS));
            if !is_repeated && !is_routine && (is_first || !is_pending) {
                events.print(Event::Group(&item))?;
            }
        }
        self.compares &= result.is_err();
        result
    }

    /// Reports the jobs that have not moved and the groups that only the cluster still has, and finds
    /// those that the cluster has lost.
    async fn review(&mut self) -> Result<(), Failure> {
        let stream = self.args.remote.get("/api/v1/groups?consistency=linearizable", &[]).await?;
        let cluster: GroupList = read_list(stream, Failure::NoResponse).await?.data()?;
        let mut stored = BTreeMap::new();
        for group in cluster.groups.into_iter().flatten() {
            let key = GroupingKey::new(group.labels);
            let at = group.last_push.as_deref().and_then(parse_time);
            let is_own = !group.imported && group.last_push_successful == Some(true);
            if is_own && self.silent.get(key.job()).is_some_and(|pushed| at > Some(*pushed)) {
                self.silent.remove(key.job());
            }
            if let Some(known) = self.known.get_mut(&key) {
                known.has_moved |= is_own && at > Some(known.pushed);
                stored.insert(key, at);
            } else if group.imported && self.review_at.is_none() {
                self.events.print(Event::NotInSource(&key))?;
            }
        }
        let mut jobs: BTreeMap<_, _> =
            self.silent.iter().map(|(job, at)| (job.clone(), (0, *at))).collect();
        let mut settled = BTreeSet::new();
        for (key, known) in &mut self.known {
            let stored = stored.get(key).copied().flatten();
            let is_settled =
                known.presence != Presence::Listed && (known.has_moved || stored.is_none());
            if is_settled {
                settled.insert(key.clone());
            } else if known.presence == Presence::Gone {
                known.presence = Presence::Reported;
                self.events.print(Event::DeletedAtSource(key))?;
            } else if known.presence == Presence::Listed && known.may_be_missing(stored) {
                known.is_pending = true;
                self.compares |= stored.is_some();
            }
            if !known.has_moved {
                let (groups, last) = jobs.entry(key.job().to_owned()).or_default();
                (*groups, *last) = (*groups + usize::from(!is_settled), known.pushed.max(*last));
                if is_settled {
                    self.silent.insert(key.job().to_owned(), *last);
                }
            }
        }
        let last = self.known.iter().map(|(key, it)| (it.pushed, key.job())).max();
        self.last = self.last.take().max(last.map(|(at, job)| (at, job.to_owned())));
        self.events.status(&jobs, self.last.as_ref())?;
        self.known.retain(|key, _| !settled.contains(key));
        Ok(())
    }
}

impl Known {
    /// Whether the cluster, whose last push is `stored`, may lack a push that it would accept. Only the
    /// cluster knows whether it has deleted the group, or has lost or regained it in a restore.
    fn may_be_missing(&self, stored: Option<UnixNanos>) -> bool {
        stored < Some(self.times.last_push_at())
            && match self.outcome {
                Some(Outcome::Imported | Outcome::EXISTS) => true,
                Some(Outcome::DELETED) => stored.is_some(),
                _ => false,
            }
    }

    fn is_rejected(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Rejected(_)))
    }
}

fn parse_time(text: &str) -> Option<UnixNanos> {
    text.parse::<jiff::Timestamp>().ok()?.as_nanosecond().try_into().ok().map(UnixNanos)
}
