//! Entry points for `benches/` and `fuzz/`. Not a stable API.

pub mod bench;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
#[cfg(any(test, fuzzing))]
mod otlp;
#[cfg(any(test, fuzzing))]
mod push;
