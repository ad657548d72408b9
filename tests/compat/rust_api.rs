//! Uses every public item of every release. The test is that this compiles.

#![expect(
    deprecated,
    elided_lifetimes_in_paths,
    unused,
    unused_lifetimes,
    unused_qualifications,
    irrefutable_let_patterns,
    let_underscore_drop,
    reason = "generated code that is never run"
)]

fn any<T>() -> T {
    std::process::abort()
}

include!("../data/released/api-0.2.0.rs");
include!("../data/released/api-0.3.0.rs");
include!("../data/released/api-0.4.0.rs");

fn main() {}
