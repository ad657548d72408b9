//! Writes log lines to standard error from a dedicated thread, so that logging does not block when
//! the stream is not being read.

use std::io::{ErrorKind, Write};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::limits::LOG_QUEUE_BYTES_MAX;
use crate::os::status_line;
use crate::telemetry::line_queue::{LineQueue, wait_for_flush, write_advancing};

/// Delay before retrying a write to a full stream that another process has made non-blocking.
const WOULD_BLOCK_PAUSE: Duration = Duration::from_millis(10);

/// Passes log lines to a writer thread through a bounded queue.
pub(super) struct LogWriter {
    queue: Mutex<LineQueue>,
    has_lines: Condvar,
    /// Renders the line that reports a number of dropped lines.
    render_gap: fn(u64) -> Vec<u8>,
}

impl LogWriter {
    pub(super) const fn new(render_gap: fn(u64) -> Vec<u8>) -> LogWriter {
        let queue = Mutex::new(LineQueue::new(LOG_QUEUE_BYTES_MAX));
        LogWriter { queue, has_lines: Condvar::new(), render_gap }
    }

    /// Queues a complete line, or drops and counts it if it does not fit.
    pub(super) fn push(&self, line: Vec<u8>) {
        let mut queue = self.queue.lock();
        if !queue.has_space_for(&line) {
            return queue.count_dropped();
        }
        queue.push_gap(self.render_gap);
        queue.push(line);
        self.has_lines.notify_one();
    }

    /// The number of lines dropped since startup.
    pub(super) fn dropped(&self) -> u64 {
        self.queue.lock().dropped()
    }

    /// The writer thread's loop; never returns. Each line is a single write, so that lines of
    /// several processes do not interleave.
    pub(super) fn run(&self, mut stream: impl Write) {
        loop {
            let line = self.next_line();
            status_line::suspend(|| write(&mut stream, &line));
        }
    }

    /// Marks the previous line as written, and blocks until there is another.
    fn next_line(&self) -> Vec<u8> {
        let mut queue = self.queue.lock();
        queue.mark_written();
        loop {
            if queue.is_empty() {
                queue.push_gap(self.render_gap);
            }
            if let Some(line) = queue.pop_if(|_| true) {
                return line;
            }
            self.has_lines.wait(&mut queue);
        }
    }

    /// Blocks until all lines are written or `timeout` has passed.
    pub(super) fn flush(&self, timeout: Duration) {
        // The panic hook calls this, possibly on the thread that holds the lock.
        wait_for_flush(timeout, || self.queue.try_lock().is_some_and(|queue| queue.pending() == 0));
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
    use std::io::{self, BufRead as _, BufReader, Read as _};
    use std::time::Instant;

    use super::*;

    fn log_writer() -> &'static LogWriter {
        Box::leak(Box::new(LogWriter::new(|count| format!("{count} missing\n").into_bytes())))
    }

    fn serve(log_writer: &'static LogWriter, stream: impl Write + Send + 'static) {
        std::thread::spawn(move || log_writer.run(stream));
    }

    #[test]
    fn push_never_blocks_and_gap_lines_report_drops() {
        let log_writer = log_writer();
        let (reader, writer) = io::pipe().unwrap();
        serve(log_writer, writer);
        let count = 2 * LOG_QUEUE_BYTES_MAX / 1000;
        for n in 0..count {
            log_writer.push(format!("{n:0>999}\n").into_bytes());
        }
        let dropped = usize::try_from(log_writer.dropped()).unwrap();
        // The pipe buffers some lines too.
        assert!(dropped > count / 4 && dropped < count * 3 / 4, "{dropped} of {count}");
        let start = Instant::now();
        log_writer.flush(Duration::from_millis(50));
        assert!(start.elapsed() >= Duration::from_millis(50), "the pipe is not being read");

        let (mut next, mut missing) = (0, 0);
        let mut lines = BufReader::new(reader).lines().map(Result::unwrap);
        while next < count {
            let line = lines.next().unwrap();
            if let Some(gap) = line.strip_suffix(" missing") {
                let gap: usize = gap.parse().unwrap();
                missing += gap;
                next += gap;
            } else {
                assert_eq!(line.parse::<usize>().unwrap(), next);
                next += 1;
            }
        }
        assert_eq!(missing, dropped);
        log_writer.push(b"again\n".to_vec());
        assert_eq!(lines.next().unwrap(), "again");
    }

    #[test]
    fn line_larger_than_the_queue_is_written() {
        let log_writer = log_writer();
        let (mut reader, writer) = io::pipe().unwrap();
        let long = vec![b'x'; LOG_QUEUE_BYTES_MAX + 1];
        log_writer.push(long.clone());
        serve(log_writer, writer);
        let mut read = vec![0; long.len()];
        reader.read_exact(&mut read).unwrap();
        assert!(read == long && log_writer.dropped() == 0);
    }

    /// A writer that accepts at most three bytes, and fails two calls in three with retryable errors.
    struct FlakyWriter(io::PipeWriter, u32);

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
    fn flush_waits_for_partial_writes() {
        let log_writer = log_writer();
        let (mut reader, writer) = io::pipe().unwrap();
        serve(log_writer, FlakyWriter(writer, 0));
        log_writer.push(b"the final line\n".to_vec());
        log_writer.flush(Duration::from_mins(1));
        let mut read = [0; 15];
        reader.read_exact(&mut read).unwrap();
        assert_eq!(&read, b"the final line\n");
    }
}
