//! Generates the protobuf code, records build information and links the C files of releases.

#[path = "build/revision.rs"]
mod revision;

use std::error::Error;

/// The environment variable with the source revision: set by the packager, or else by this script.
const REVISION: &str = "QUORUMGATE_REVISION";

const PROTOS: [&str; 5] = [
    "quorumgate/v1/group.proto",
    "quorumgate/v1/raft.proto",
    "quorumgate/v1/cluster.proto",
    "quorumgate/v1/links.proto",
    "io/prometheus/client/metrics.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    compile_protos()?;
    record_rustc_version()?;
    // Release builds only: otherwise every commit would recompile the crate.
    if std::env::var("PROFILE")? == "release" {
        record_revision()?;
    }
    #[cfg(feature = "jemalloc")]
    link_c_files();
    Ok(())
}

/// Compiles the `.proto` files with protox, so that `protoc` is not needed.
fn compile_protos() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let files = protox::compile(PROTOS, ["proto"])?;
    // No generated `connect`: we create the connections ourselves.
    tonic_prost_build::configure()
        .build_transport(false)
        .compile_fds_with_config(files, message_config())?;
    Ok(())
}

fn message_config() -> prost_build::Config {
    let mut messages = prost_build::Config::new();
    messages
        .btree_map(["."])
        .bytes([".quorumgate"])
        // Boxing these rare, large fields cuts the memory of a parsed metric to a quarter.
        .boxed(".io.prometheus.client.Metric.histogram")
        .boxed(".io.prometheus.client.Metric.summary")
        .boxed(".io.prometheus.client.Counter.exemplar")
        .boxed(".io.prometheus.client.Bucket.exemplar")
        // Every encoded mutation would otherwise have room for it.
        .boxed(".quorumgate.v1.Addition.sources");
    messages
}

/// Records the rustc version for the build information.
fn record_rustc_version() -> Result<(), Box<dyn Error>> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let version = std::process::Command::new(rustc).arg("--version").output()?.stdout;
    let version = String::from_utf8(version)?;
    let version: Vec<&str> = version.split_whitespace().take(2).collect();
    println!("cargo:rustc-env=QUORUMGATE_RUSTC={}", version.join(" "));
    Ok(())
}

fn record_revision() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-env-changed={REVISION}");
    if std::env::var_os(REVISION).is_some_and(|given| !given.is_empty()) {
        return Ok(());
    }
    let source = std::env::var("CARGO_MANIFEST_DIR")?;
    if let Some(found) = revision::find(source.as_ref()) {
        println!("cargo:rustc-env={REVISION}={}", found.hash);
        for path in found.watched_paths {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    Ok(())
}

/// Links the jemalloc settings, and with musl the resolver's search.
#[cfg(feature = "jemalloc")]
fn link_c_files() {
    link_object("build/allocator.c");
    if std::env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|libc| libc == "musl") {
        link_object("build/resolver.c");
        // Zig accepts only this spelling, and GNU ld needs the library after the object.
        println!("cargo:rustc-link-arg=-Wl,-wrap,getaddrinfo");
        println!("cargo:rustc-link-arg=-lc");
    }
}

/// Links a C file as an object file: the linker would drop it from a library.
#[cfg(feature = "jemalloc")]
fn link_object(source: &str) {
    println!("cargo:rerun-if-changed={source}");
    for object in cc::Build::new().file(source).compile_intermediates() {
        println!("cargo:rustc-link-arg={}", object.display());
    }
}
