//! The way of log lines to standard error, where perhaps nobody reads: a bounded queue, and a thread
//! that waits in the place of those who log.

use std::collections::VecDeque;
use std::io::{ErrorKind, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::limits::LOG_QUEUE_BYTES_MAX;

/// Pause where a stream that others have made non-blocking takes nothing.
const FULL_PAUSE: Duration = Duration::from_millis(10);
/// Pause between two looks at whether all is written.
const LOOK_PAUSE: Duration = Duration::from_millis(1);

/// A queue of lines for one stream.
pub(super) struct Outlet {
    queue: Mutex<Queue>,
    filled: Condvar,
    dropped: AtomicU64,
    /// Makes the line that stands for so many that were dropped.
    gap: fn(u64) -> Vec<u8>,
}

struct Queue {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// Whether a line was taken that is not written yet.
    writing: bool,
    /// Lines dropped after the last one that is waiting.
    missing: u64,
}

impl Queue {
    fn add(&mut self, line: Vec<u8>) {
        self.bytes += line.len();
        self.lines.push_back(line);
    }

    fn tell_of_gap(&mut self, gap: fn(u64) -> Vec<u8>) {
        if self.missing > 0 {
            let line = gap(std::mem::take(&mut self.missing));
            self.add(line);
        }
    }

    fn is_done(&self) -> bool {
        self.lines.is_empty() && self.missing == 0 && !self.writing
    }
}

impl Outlet {
    pub(super) const fn new(gap: fn(u64) -> Vec<u8>) -> Outlet {
        let queue = Queue { lines: VecDeque::new(), bytes: 0, writing: false, missing: 0 };
        Outlet { queue: Mutex::new(queue), filled: Condvar::new(), dropped: AtomicU64::new(0), gap }
    }

    /// Queues a whole line, or drops and counts it where too many wait already.
    pub(super) fn push(&self, line: Vec<u8>) {
        let mut queue = self.queue.lock();
        if queue.bytes + line.len() > LOG_QUEUE_BYTES_MAX && queue.bytes > 0 {
            queue.missing += 1;
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        queue.tell_of_gap(self.gap);
        queue.add(line);
        drop(queue);
        self.filled.notify_one();
    }

    /// How many lines were dropped so far.
    pub(super) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Writes what is queued, for ever. Each line is one write, so that those of several processes do
    /// not mix.
    pub(super) fn serve(&self, mut stream: impl Write) {
        loop {
            write(&mut stream, &self.next());
        }
    }

    /// The next line; the one before it is written.
    fn next(&self) -> Vec<u8> {
        let mut queue = self.queue.lock();
        queue.writing = false;
        loop {
            if queue.lines.is_empty() {
                queue.tell_of_gap(self.gap);
            }
            if let Some(line) = queue.lines.pop_front() {
                queue.bytes -= line.len();
                queue.writing = true;
                return line;
            }
            self.filled.wait(&mut queue);
        }
    }

    /// Waits until everything is written, but no longer than that.
    pub(super) fn settle(&self, patience: Duration) {
        let begun = Instant::now();
        loop {
            // Never waits for the lock: a panic may have come from where it is held.
            let done = self.queue.try_lock().is_some_and(|queue| queue.is_done());
            if done || begun.elapsed() > patience {
                return;
            }
            std::thread::sleep(LOOK_PAUSE);
        }
    }
}

fn write(stream: &mut impl Write, mut line: &[u8]) {
    while !line.is_empty() {
        match stream.write(line) {
            Ok(written) if written > 0 => line = line.get(written..).unwrap_or_default(),
            Err(err) if err.kind() == ErrorKind::WouldBlock => std::thread::sleep(FULL_PAUSE),
            Err(err) if err.kind() == ErrorKind::Interrupted => {}
            // There is nobody left to tell when standard error is gone.
            _ => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufRead as _, BufReader, Read as _};

    use super::*;

    fn outlet() -> &'static Outlet {
        Box::leak(Box::new(Outlet::new(|count| format!("{count} missing\n").into_bytes())))
    }

    fn serve(outlet: &'static Outlet, stream: impl Write + Send + 'static) {
        std::thread::spawn(move || outlet.serve(stream));
    }

    #[test]
    fn who_logs_never_waits_and_who_reads_again_is_told_what_is_missing() {
        let outlet = outlet();
        let (reader, writer) = io::pipe().unwrap();
        serve(outlet, writer);
        let count = 2 * LOG_QUEUE_BYTES_MAX / 1000;
        for n in 0..count {
            outlet.push(format!("{n:0>999}\n").into_bytes());
        }
        let dropped = usize::try_from(outlet.dropped()).unwrap();
        // The pipe holds some as well.
        assert!(dropped > count / 4 && dropped < count * 3 / 4, "{dropped} of {count}");
        let begun = Instant::now();
        outlet.settle(Duration::from_millis(50));
        assert!(begun.elapsed() >= Duration::from_millis(50), "nobody reads");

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
        outlet.push(b"again\n".to_vec());
        assert_eq!(lines.next().unwrap(), "again");
    }

    #[test]
    fn a_line_that_is_longer_than_the_queue_comes_out() {
        let outlet = outlet();
        let (mut reader, writer) = io::pipe().unwrap();
        let long = vec![b'x'; LOG_QUEUE_BYTES_MAX + 1];
        outlet.push(long.clone());
        serve(outlet, writer);
        let mut read = vec![0; long.len()];
        reader.read_exact(&mut read).unwrap();
        assert!(read == long && outlet.dropped() == 0);
    }

    /// Takes three bytes at a time, and now and then none.
    struct Narrow(io::PipeWriter, u32);

    impl Write for Narrow {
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
    fn everything_is_written_before_the_end() {
        let outlet = outlet();
        let (mut reader, writer) = io::pipe().unwrap();
        serve(outlet, Narrow(writer, 0));
        outlet.push(b"the last words\n".to_vec());
        outlet.settle(Duration::from_mins(1));
        let mut read = [0; 15];
        reader.read_exact(&mut read).unwrap();
        assert_eq!(&read, b"the last words\n");
    }
}
