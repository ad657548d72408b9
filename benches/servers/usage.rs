//! CPU time and memory of a process, read from `/proc`, and waiting for it.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::support::{http, wait_for};

/// CPU time of a process so far, in seconds.
///
/// `schedstat` (`fine`) has nanosecond precision but covers only live threads. `/proc/PID/stat`
/// (`coarse`) includes exited threads but has 10 ms resolution; it is used if it is higher by more
/// than its rounding error.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cpu {
    fine: f64,
    coarse: f64,
    /// The largest rounding error of `coarse`.
    error: f64,
}

/// The rounding error of `coarse`: one tick each for user and system time.
const COARSE_ERROR: f64 = 0.02;
/// `USER_HZ`, which is fixed regardless of the kernel's own tick rate.
const TICKS_PER_SECOND: f64 = 100.0;

impl Cpu {
    pub(crate) fn read(pid: u32) -> Cpu {
        let mut fine = 0.0;
        for task in std::fs::read_dir(format!("/proc/{pid}/task")).unwrap() {
            // A thread may exit between being listed and being read.
            let read = std::fs::read_to_string(task.unwrap().path().join("schedstat"));
            let nanos = read.ok().and_then(|s| s.split(' ').next()?.parse::<f64>().ok());
            fine += nanos.unwrap_or(0.0) * 1e-9;
        }
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        // The second field is the command name in parentheses, and may contain any character.
        let fields: Vec<&str> = stat.rsplit_once(')').unwrap().1.split_whitespace().collect();
        let ticks = |at: usize| fields[at].parse::<f64>().unwrap();
        Cpu { fine, coarse: (ticks(11) + ticks(12)) / TICKS_PER_SECOND, error: COARSE_ERROR }
    }

    /// The sum of several processes.
    pub(crate) fn of_all(pids: &[u32]) -> Cpu {
        let add = |a: Cpu, b: Cpu| Cpu {
            fine: a.fine + b.fine,
            coarse: a.coarse + b.coarse,
            error: a.error + b.error,
        };
        pids.iter().copied().map(Cpu::read).reduce(add).unwrap()
    }

    /// CPU seconds used since the process started.
    pub(crate) fn total(self) -> f64 {
        self.fine.max(self.coarse)
    }

    /// CPU seconds used since `earlier`.
    pub(crate) fn since(self, earlier: Cpu) -> f64 {
        (self.fine - earlier.fine).max(self.coarse - earlier.coarse - self.error).max(0.0)
    }
}

/// Waits up to 2 s until the process is idle, so that its CPU time includes background work such as
/// garbage collection and deferred writes.
pub(crate) fn wait_until_idle(pid: u32) {
    const PAUSE: Duration = Duration::from_millis(10);
    const IDLE_SHARE: f64 = 0.05;
    let started = Instant::now();
    let mut before = Cpu::read(pid);
    let mut quiet = 0;
    while quiet < 2 && started.elapsed() < Duration::from_secs(2) {
        std::thread::sleep(PAUSE);
        let now = Cpu::read(pid);
        let idle = now.fine - before.fine < PAUSE.as_secs_f64() * IDLE_SHARE;
        quiet = if idle { quiet + 1 } else { 0 };
        before = now;
    }
}

/// Waits for `pause`, and then up to 20 s until each process uses less than a tenth of a core.
pub(crate) async fn settle(pids: &[u32], pause: Duration) {
    const PERIOD: Duration = Duration::from_millis(200);
    tokio::time::sleep(pause).await;
    for _ in 0..100 {
        let before: Vec<Cpu> = pids.iter().copied().map(Cpu::read).collect();
        tokio::time::sleep(PERIOD).await;
        let mut used = std::iter::zip(pids, before).map(|(pid, cpu)| Cpu::read(*pid).since(cpu));
        if used.all(|seconds| seconds < PERIOD.as_secs_f64() / 10.0) {
            return;
        }
    }
}

/// Waits until a starting replica reports that it is ready.
pub(crate) fn wait_until_ready(addr: SocketAddr) {
    const TIMEOUT: Duration = Duration::from_mins(5);
    wait_for(TIMEOUT, "the replica to be ready", || {
        http::send(addr, "GET", "/-/ready", b"", TIMEOUT).ok().filter(|reply| reply.status == 200)
    });
}

/// Resident memory of a process in bytes.
pub(crate) fn resident(pid: u32) -> f64 {
    crate::support::process::memory(pid, "VmRSS") as f64
}
