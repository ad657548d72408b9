//! When files that have changed count. It knows no clock: time is the number of its looks.

use std::time::Duration;

use super::Verdict;
use super::sources::{Sources, Stamps};
use crate::limits::{RELOAD_DOUBT, RELOAD_INTERVAL};

type Load<T> = Box<dyn Fn(&mut Sources) -> Result<T, String> + Send + Sync>;

/// What a look has found that the one before has not.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Event<T> {
    Taken(T),
    Doubted(&'static str),
    Failed(String),
}

pub(super) struct Follower<T> {
    load: Load<T>,
    judge: fn(&T, &T) -> Verdict,
    /// What the value in force is made of.
    good: Sources,
    /// The files of the last attempt, as they were at the last look.
    seen: Stamps,
    /// How long they have stood still, unless they are in force.
    pending: Option<Duration>,
    /// What was said of them.
    told: Option<String>,
}

impl<T> Follower<T> {
    pub(super) fn open(load: Load<T>, judge: fn(&T, &T) -> Verdict) -> Result<(Self, T), String> {
        let mut good = Sources::default();
        let first = load(&mut good)?;
        Ok((Follower { load, judge, seen: good.stamps(), good, pending: None, told: None }, first))
    }

    /// To be called once in [`RELOAD_INTERVAL`].
    pub(super) fn look(&mut self, current: &T) -> Option<Event<T>> {
        if self.has_moved(self.seen.again()) {
            return None;
        }
        let still = self.pending? + RELOAD_INTERVAL;
        self.pending = Some(still);
        // Also after a failure, which may have been for want of a file descriptor.
        let mut sources = Sources::of_reload();
        let loaded = (self.load)(&mut sources);
        if self.has_moved(sources.stamps()) || self.has_moved(self.seen.again()) {
            return None;
        }
        let value = match loaded.and_then(|value| sources.none_emptied(&self.good).map(|()| value))
        {
            Ok(value) => value,
            Err(error) => return self.is_news(&error).then_some(Event::Failed(error)),
        };
        let verdict = match (self.judge)(current, &value) {
            Verdict::Take if sources.is_cut(&self.good) => {
                Verdict::Doubt("a file has lost its end")
            }
            Verdict::Opens(_) if sources.is_cut(&self.good) => Verdict::Refuse(
                "a file has lost its end, and with it what keeps strangers out; if that is meant, \
                 add a comment to it",
            ),
            verdict => verdict,
        };
        match verdict {
            Verdict::Refuse(why) => self.is_news(why).then(|| Event::Failed(why.to_owned())),
            Verdict::Doubt(why) | Verdict::Opens(why) if still < RELOAD_DOUBT => {
                self.is_news(why).then_some(Event::Doubted(why))
            }
            Verdict::Take | Verdict::Doubt(_) | Verdict::Opens(_) => {
                (self.good, self.pending) = (sources, None);
                Some(Event::Taken(value))
            }
        }
    }

    fn has_moved(&mut self, now: Stamps) -> bool {
        let has_moved = now != self.seen;
        if has_moved {
            (self.seen, self.pending, self.told) = (now, Some(Duration::ZERO), None);
        }
        has_moved
    }

    fn is_news(&mut self, text: &str) -> bool {
        self.told.replace(text.to_owned()).is_none_or(|told| told != text)
    }
}
