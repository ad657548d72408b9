//! Writes log lines to standard error from a dedicated thread, so that logging does not block when
//! the stream is not being read.
//!
//! `tracing-appender` limits its queue in lines instead of bytes, and its flush can block on
//! standard output.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd as _;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use crate::limits::LOG_QUEUE_BYTES_MAX;
use crate::os::status_line;
use crate::telemetry::line_queue::{wait_for_flush, write_advancing};

/// Delay before retrying a write to a full stream that another process has made non-blocking.
const WOULD_BLOCK_PAUSE: Duration = Duration::from_millis(10);
/// How long an exiting process waits for queued lines to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Set once the thread runs. Until then, lines are written synchronously.
static QUEUE: OnceLock<Sender<Vec<u8>>> = OnceLock::new();
static UNWRITTEN_BYTES: AtomicUsize = AtomicUsize::new(0);
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Starts the thread on a duplicate descriptor, so that a blocked write does not hold the standard
/// library's stderr lock, which the exit path needs.
pub(super) fn start() -> io::Result<()> {
    let stream = File::from(io::stderr().as_fd().try_clone_to_owned()?);
    #[expect(clippy::disallowed_methods, reason = "`push` limits the queued bytes")]
    let (queue, lines) = mpsc::channel();
    std::thread::Builder::new().name("log".to_owned()).spawn(move || run(lines, stream))?;
    QUEUE.get_or_init(|| queue);
    Ok(())
}

/// Queues a complete line, or drops and counts it if the queue is full.
pub(super) fn push(line: Vec<u8>) {
    let Some(queue) = QUEUE.get() else { return write(&mut io::stderr(), &line) };
    if UNWRITTEN_BYTES.load(SeqCst) >= LOG_QUEUE_BYTES_MAX {
        DROPPED.fetch_add(1, SeqCst);
    } else {
        UNWRITTEN_BYTES.fetch_add(line.len(), SeqCst);
        queue.send(line).unwrap_or(());
    }
}

/// Waits up to one second for queued log lines to be written. Call it before the process exits.
pub(crate) fn flush() {
    wait_for_flush(FLUSH_TIMEOUT, || UNWRITTEN_BYTES.load(SeqCst) == 0);
}

/// The number of lines dropped because standard error was not being read.
pub(in crate::telemetry) fn lines_dropped() -> u64 {
    DROPPED.load(SeqCst)
}

/// Each line is a single write, so that lines of several processes do not interleave.
fn run(queue: Receiver<Vec<u8>>, mut stream: File) {
    let mut reported = 0;
    for line in queue {
        status_line::suspend(|| write(&mut stream, &line));
        let lines = lines_dropped() - reported;
        if lines > 0 && UNWRITTEN_BYTES.load(SeqCst) == line.len() {
            reported += lines;
            tracing::warn!(
                lines,
                "log lines were dropped because standard error was not being read"
            );
        }
        UNWRITTEN_BYTES.fetch_sub(line.len(), SeqCst);
    }
}

/// Ignores errors: a failure to write to standard error cannot be reported anywhere.
fn write(stream: &mut impl Write, mut line: &[u8]) {
    while let Err(err) = write_advancing(&mut *stream, &mut line)
        && err.kind() == ErrorKind::WouldBlock
    {
        std::thread::sleep(WOULD_BLOCK_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer that accepts at most three bytes, and fails two calls in three with retryable errors.
    struct FlakyWriter(Vec<u8>, u32);

    impl Write for FlakyWriter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1 += 1;
            match self.1 % 3 {
                0 => Err(ErrorKind::WouldBlock.into()),
                1 => Err(ErrorKind::Interrupted.into()),
                _ => self.0.write(&bytes[..bytes.len().min(3)]),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn partial_writes_are_continued() {
        let mut stream = FlakyWriter(Vec::new(), 0);
        write(&mut stream, b"the final line\n");
        assert_eq!(stream.0, b"the final line\n");
    }
}
