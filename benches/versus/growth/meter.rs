//! Measures one operation: its CPU time, the peak memory, and how long a small job waits meanwhile.

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::common::MIB;
use crate::common::figure::Figure;
use crate::process::Server;
use crate::servers::usage::{Cpu, wait_until_idle};
use crate::support::http;
use crate::support::process::memory;

pub(super) const TIMEOUT: Duration = Duration::from_mins(10);
/// The pause between the pushes of the small job.
const PAUSE: Duration = Duration::from_millis(10);
pub(super) const REPETITIONS: usize = 21;

#[derive(Debug, Clone, Copy)]
pub(super) struct Cost {
    pub(super) cpu_ms: f64,
    pub(super) peak_mib: f64,
    /// `None` if no small job has pushed meanwhile.
    pub(super) wait_ms: Option<f64>,
}

impl Cost {
    /// All that a process has used since it started.
    pub(super) fn so_far(pid: u32) -> Cost {
        let cpu_ms = 1e3 * Cpu::read(pid).total();
        Cost { cpu_ms, peak_mib: memory(pid, "VmHWM") as f64 / MIB, wait_ms: None }
    }
}

/// Sends a request that must succeed, and returns the body.
pub(super) fn send(to: SocketAddr, line: &str, headers: &[(&str, &str)], body: &[u8]) -> Vec<u8> {
    let (method, target) = line.split_once(' ').unwrap();
    let request = http::request(method, target, headers, body);
    let response = http::exchange(to, &request, TIMEOUT).unwrap();
    assert!([200, 202].contains(&response.status), "{line}: {}", response.text());
    response.body
}

/// Measures a server from one idle moment to the next.
pub(super) struct Meter {
    pid: u32,
    before: Cpu,
}

impl Meter {
    pub(super) fn start(server: &Server) -> Meter {
        let pid = server.pid();
        wait_until_idle(pid);
        // This resets the peak.
        std::fs::write(format!("/proc/{pid}/clear_refs"), "5").unwrap();
        Meter { pid, before: Cpu::read(pid) }
    }

    pub(super) fn stop(self) -> Cost {
        wait_until_idle(self.pid);
        Cost { cpu_ms: 1e3 * Cpu::read(self.pid).since(self.before), ..Cost::so_far(self.pid) }
    }
}

/// The median CPU time, with the highest peak.
pub(super) fn median(samples: &[Cost]) -> Cost {
    let cpu_ms = samples.iter().map(|it| it.cpu_ms).collect::<Figure>().median();
    Cost {
        cpu_ms,
        peak_mib: samples.iter().map(|it| it.peak_mib).fold(0.0, f64::max),
        wait_ms: None,
    }
}

/// The cost of a short operation. `prepare` and `work` get the number of the repetition.
pub(super) fn short(server: &Server, prepare: impl Fn(usize), work: impl Fn(usize)) -> Cost {
    let sample = |number| {
        prepare(number);
        let meter = Meter::start(server);
        work(number);
        meter.stop()
    };
    median(&(0..REPETITIONS).map(sample).collect::<Vec<_>>())
}

/// The cost of a long operation, which includes that of the small job's pushes.
pub(super) fn long(server: &Server, work: impl FnOnce()) -> Cost {
    long_after(server, || (), work)
}

/// Like [`long`], but the small job starts only after `begin`.
pub(super) fn long_after(server: &Server, begin: impl FnOnce(), work: impl FnOnce()) -> Cost {
    let (is_over, addr, mut longest) = (AtomicBool::new(false), server.addr(), Duration::ZERO);
    let push = || {
        while !is_over.load(Relaxed) {
            let sent = Instant::now();
            send(addr, "PUT /metrics/job/small", &[], b"small 1\n");
            longest = longest.max(sent.elapsed());
            std::thread::sleep(PAUSE);
        }
    };
    let meter = Meter::start(server);
    begin();
    std::thread::scope(|scope| {
        scope.spawn(push);
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
        is_over.store(true, Relaxed);
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    Cost { wait_ms: Some(longest.as_secs_f64() * 1e3), ..meter.stop() }
}

/// Runs a tool, and returns its own cost as of shortly before its exit.
pub(super) fn tool(command: &mut Command) -> Cost {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let mut peak_mib = 0.0;
    // A process that has exited has no memory, but keeps its CPU time until it is reaped.
    while let Some(kib) = peak_kib(child.id()) {
        peak_mib = kib / 1024.0;
        // Some tools exit after a few milliseconds.
        std::thread::sleep(Duration::from_millis(1));
    }
    let cpu_ms = 1e3 * Cpu::read(child.id()).total();
    assert!(child.wait().unwrap().success(), "{command:?}");
    Cost { cpu_ms, peak_mib, wait_ms: None }
}

fn peak_kib(pid: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse().ok()
}
