//! Lines that wait, and the thread that tries to write them until it can.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use super::file::Destination;
use super::line::{Gap, Line, render};
use crate::limits::AUDIT_QUEUE_BYTES_MAX;

/// Between two tries at a disk that fails.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Between two looks at whether all is written.
const LOOK_PAUSE: Duration = Duration::from_millis(2);

/// How the audit log is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct State {
    /// Whether the last write has worked, and there is room for more lines.
    pub(crate) up: bool,
    pub(crate) lost: u64,
}

pub(super) struct Queue {
    replica: String,
    pub(super) required: bool,
    waiting: Mutex<Waiting>,
    work: Condvar,
    progress: Notify,
}

#[derive(Default)]
struct Waiting {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    added: u64,
    written: u64,
    lost: u64,
    /// Of those that are lost, the ones that no line tells of yet.
    untold: u64,
    failing: bool,
    reopen: bool,
}

impl Waiting {
    fn add(&mut self, line: Vec<u8>) {
        self.bytes += line.len();
        self.added += 1;
        self.lines.push_back(line);
    }

    fn is_full(&self) -> bool {
        self.bytes >= AUDIT_QUEUE_BYTES_MAX
    }

    fn tell_of_gap(&mut self, replica: &str) {
        let lost = std::mem::take(&mut self.untold);
        if lost > 0 {
            self.add(render(replica, Gap { lost }));
        }
    }
}

impl Queue {
    pub(super) fn new(replica: String, required: bool) -> Queue {
        let (waiting, work, progress) = Default::default();
        Queue { replica, required, waiting, work, progress }
    }

    /// Queues a line, and gives its number unless it is lost.
    pub(super) fn add(&self, line: &Line) -> Option<u64> {
        let text = render(&self.replica, line);
        // No further change is let in then, so those under way bound what is queued beyond the limit.
        let must_stay = self.required && line.id.is_some();
        let mut waiting = self.waiting.lock();
        if waiting.is_full() && !must_stay {
            waiting.lost += 1;
            waiting.untold += 1;
            // Ever more seldom, or this would flood the other log.
            if waiting.lost.is_power_of_two() {
                tracing::error!(lines = waiting.lost, "the audit log is behind: lines are lost");
            }
            return None;
        }
        waiting.tell_of_gap(&self.replica);
        waiting.add(text);
        self.work.notify_one();
        Some(waiting.added)
    }

    pub(super) fn state(&self) -> State {
        let waiting = self.waiting.lock();
        State { up: !waiting.failing && !waiting.is_full(), lost: waiting.lost }
    }

    pub(super) fn reopen(&self) {
        self.waiting.lock().reopen = true;
        self.work.notify_one();
    }

    /// Waits until a line is written or a write fails; whether it is written.
    pub(super) async fn written(&self, number: u64) -> bool {
        loop {
            let progress = self.progress.notified();
            let Waiting { written, failing, .. } = *self.waiting.lock();
            if written >= number || failing {
                return written >= number;
            }
            progress.await;
        }
    }

    /// Waits until all is written, but no longer than that; how many lines are not.
    pub(super) fn settle(&self, patience: Duration) -> u64 {
        let begun = Instant::now();
        loop {
            let Waiting { added, written, untold, .. } = *self.waiting.lock();
            let left = added - written + untold;
            if left == 0 || begun.elapsed() > patience {
                return left;
            }
            std::thread::sleep(LOOK_PAUSE);
        }
    }

    /// Writes what is queued, for ever.
    pub(super) fn serve(&self, mut destination: Destination) {
        loop {
            let (batch, lines) = self.next(destination.batch_bytes());
            let mut rest = batch.as_slice();
            loop {
                if std::mem::take(&mut self.waiting.lock().reopen) {
                    destination.close();
                }
                let Err(err) = destination.write(&mut rest) else { break };
                if !std::mem::replace(&mut self.waiting.lock().failing, true) {
                    tracing::error!(err = %err, "cannot write the audit log: its lines wait in memory");
                }
                self.progress.notify_waiters();
                std::thread::sleep(RETRY_PAUSE);
            }
            let mut waiting = self.waiting.lock();
            waiting.written += lines;
            if std::mem::take(&mut waiting.failing) {
                tracing::info!("the audit log is written again");
            }
            drop(waiting);
            self.progress.notify_waiters();
        }
    }

    /// The next line and those that fit `bytes_max` with it, and their number; none only to reopen.
    fn next(&self, bytes_max: usize) -> (Vec<u8>, u64) {
        let idle = |w: &mut Waiting| w.lines.is_empty() && w.untold == 0 && !w.reopen;
        let mut waiting = self.waiting.lock();
        self.work.wait_while(&mut waiting, idle);
        waiting.tell_of_gap(&self.replica);
        let (mut batch, mut lines) = (Vec::new(), 0);
        while let Some(line) =
            waiting.lines.pop_front_if(|line| lines == 0 || batch.len() + line.len() <= bytes_max)
        {
            batch.extend(line);
            lines += 1;
        }
        waiting.bytes -= batch.len();
        (batch, lines)
    }
}
