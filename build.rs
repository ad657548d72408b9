//! Generates the protobuf code, records build information and links the C files of releases.

#[path = "build/revision.rs"]
mod revision;

use std::error::Error;
use std::path::PathBuf;

/// The environment variable with the source revision: set by the packager, or else by this script.
const REVISION: &str = "QUORUMGATE_REVISION";

/// The `.proto` files whose messages are public Rust types in 0.3.0.
const RELEASED_PROTOS: [&str; 3] =
    ["quorumgate/v1/group.proto", "quorumgate/v1/raft.proto", "quorumgate/v1/cluster.proto"];
/// Fields that were added to those messages later have this number or a higher one.
const FIRST_PRIVATE_FIELD: i32 = 100;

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
    let others = ["io/prometheus/client/metrics.proto", "quorumgate/v1/links.proto"];
    let current = protox::compile(RELEASED_PROTOS.iter().chain(&others), ["proto"])?;
    // A new field would break programs that construct a public message, so the public types omit it.
    let mut released = current.clone();
    released.file.retain(|file| RELEASED_PROTOS.contains(&file.name()));
    for message in released.file.iter_mut().flat_map(|file| &mut file.message_type) {
        message.field.retain(|field| field.number() < FIRST_PRIVATE_FIELD);
    }
    let out_dir = PathBuf::from(std::env::var("OUT_DIR")?);
    for (files, directory) in [(released, out_dir.join("released")), (current, out_dir)] {
        std::fs::create_dir_all(&directory)?;
        // No generated `connect`: we create the connections ourselves.
        tonic_prost_build::configure()
            .build_transport(false)
            .out_dir(directory)
            .compile_fds_with_config(files, message_config())?;
    }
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
    // `IdentifyRequest` had these traits in 0.2.0, and now contains the other two messages.
    for name in ["IdentifyRequest", "IdentifyResponse", "Membership"] {
        messages.message_attribute(format!(".quorumgate.v1.{name}"), "#[derive(Eq, Hash)]");
    }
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
