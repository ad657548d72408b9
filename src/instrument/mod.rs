//! Instrumentation for tests. A normal build compiles it to nothing.

pub(crate) mod fault_injection;
#[cfg(any(test, fuzzing))]
pub(crate) mod peak_memory;
#[cfg(test)]
pub(crate) mod testing;
