//! Entry points for `benches/`, `fuzz/` and `tests/`. Not a stable API.

#[cfg(any(test, fuzzing))]
pub mod fuzzing;
pub mod log;
#[cfg(any(test, fuzzing))]
mod otlp;
#[cfg(any(test, fuzzing))]
mod push;
pub mod state;

use std::ffi::OsString;

pub use crate::ctl::Answer;
pub use crate::pb::client as protobuf;

/// Runs `ctl` in this process, as if PID 1 had this command line. Discards streamed output.
pub fn run_ctl(line: &str, pid1_cmdline: &str, variables: &[(&str, &str)]) -> Answer {
    let environment = variables.iter().map(|it| (it.0.into(), it.1.into())).collect();
    let args = line.split(' ').map(OsString::from);
    crate::ctl::run(args, pid1_cmdline.as_bytes(), &environment, &mut std::io::sink())
}
