//! The bounded queue of the audit log's writer thread, and the functions for writing and flushing
//! that it shares with the log.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::time::{Duration, Instant};

const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Lines that wait to be written. The caller checks the capacity, and then either pushes a line or
/// counts it as dropped. Consecutive dropped lines are replaced by one *gap line* with their count.
pub(super) struct LineQueue {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    bytes_max: usize,
    pushed: u64,
    written: u64,
    dropped: u64,
    /// Dropped lines that no gap line reports yet.
    gap: u64,
}

impl LineQueue {
    pub(super) const fn new(bytes_max: usize) -> LineQueue {
        let lines = VecDeque::new();
        LineQueue { lines, bytes: 0, bytes_max, pushed: 0, written: 0, dropped: 0, gap: 0 }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max
    }

    /// Appends `line` and returns its sequence number, counted from 1.
    pub(super) fn push(&mut self, line: Vec<u8>) -> u64 {
        self.bytes += line.len();
        self.lines.push_back(line);
        self.pushed += 1;
        self.pushed
    }

    /// Appends a gap line, rendered from the count, if lines were dropped since the previous one.
    pub(super) fn push_gap(&mut self, render: impl FnOnce(u64) -> Vec<u8>) {
        if self.gap > 0 {
            let count = std::mem::take(&mut self.gap);
            self.push(render(count));
        }
    }

    pub(super) fn count_dropped(&mut self) {
        self.dropped += 1;
        self.gap += 1;
    }

    /// Removes the oldest line if `accept` returns true for it. The line stays pending until
    /// [`Self::mark_written`].
    pub(super) fn pop_if(&mut self, accept: impl FnOnce(&[u8]) -> bool) -> Option<Vec<u8>> {
        let line = self.lines.pop_front_if(|line| accept(line))?;
        self.bytes -= line.len();
        Some(line)
    }

    /// Records that all lines popped so far are written.
    pub(super) fn mark_written(&mut self) {
        self.written = self.pushed - self.lines.len() as u64;
    }

    pub(super) fn is_written(&self, sequence: u64) -> bool {
        sequence <= self.written
    }

    /// The number of lines dropped since startup.
    pub(super) fn dropped(&self) -> u64 {
        self.dropped
    }

    /// The number of lines that are neither written nor reported by a gap line.
    pub(super) fn pending(&self) -> u64 {
        self.pushed - self.written + self.gap
    }
}

/// Polls `is_flushed` until it returns true or `timeout` has passed.
pub(super) fn wait_for_flush(timeout: Duration, is_flushed: impl Fn() -> bool) {
    let start = Instant::now();
    while !is_flushed() && start.elapsed() <= timeout {
        std::thread::sleep(FLUSH_POLL_INTERVAL);
    }
}

/// Like `write_all`, but advances `rest`, so that the caller knows what is unwritten after an error.
pub(super) fn write_advancing(mut stream: impl Write, rest: &mut &[u8]) -> io::Result<()> {
    while !rest.is_empty() {
        match stream.write(rest) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => *rest = rest.get(written..).unwrap_or_default(),
            Err(err) if err.kind() == ErrorKind::Interrupted => {}
            Err(err) => return Err(err),
        }
    }
    Ok(())
}
