//! Project rules that the compiler does not check: layer dependencies, file sizes, leftovers, links.

mod cycles;
mod paths;
mod source;

use std::path::{Path, PathBuf};

use crate::support::{self, root};

/// Which of our modules, and which of the guarded crates, each layer may name.
#[rustfmt::skip]
const LAYERS: &[(&str, &str, &str)] = &[
    ("pb", "", "prost tonic"),
    ("limits", "", ""),
    ("instrument", "", "fail"),
    ("os", "", "tokio"),
    ("time", "limits", ""),
    ("api", "", ""),
    ("quorum", "api pb", ""),
    ("exposition", "limits pb time", "prost"),
    ("group", "limits pb time instrument exposition", "prost"),
    ("otlp", "limits pb time exposition group", "prost"),
    ("persistence", "pb time exposition group", "prost"),
    ("memory", "os", "tokio tracing"),
    ("storage", "limits time instrument memory os pb", "sled raft_engine"),
    ("telemetry", "limits pb time exposition os", "tracing prost tokio opentelemetry hyper_util tonic rand"),
    ("reload", "limits telemetry", "tracing"),
    ("tls", "limits time reload telemetry", "tokio tracing"),
    ("runtime", "", "rand tokio"),
    ("peers", "limits pb time quorum group storage runtime", "tokio tracing"),
    ("raft", "limits pb time os instrument memory quorum group storage telemetry runtime peers", "openraft prost tokio tracing"),
    ("recovery", "time instrument group persistence storage telemetry runtime raft", "tracing"),
    ("write", "limits pb time instrument memory quorum group storage telemetry runtime peers raft recovery", "tokio tracing"),
    ("members", "limits pb quorum group telemetry runtime peers raft write", "tokio tracing"),
    ("fencing", "limits pb time instrument memory quorum group storage telemetry runtime peers raft recovery members", "prost tokio tracing"),
    ("health", "api pb time instrument quorum storage telemetry peers raft write members fencing", "tokio tracing"),
    ("replica", "api limits pb time instrument memory quorum group storage telemetry runtime peers raft recovery write members fencing health", "tokio tracing"),
    ("auth", "limits time memory group storage telemetry reload tls client", "rand tokio tracing"),
    ("http", "api limits pb time instrument memory exposition group otlp telemetry reload settings raft write members health replica auth", "axum hyper hyper_util rand tokio tracing"),
    ("ui", "limits pb time memory quorum exposition group health replica http", ""),
    ("grpc", "limits pb memory telemetry tls runtime peers replica", "hyper hyper_util prost tokio tonic tracing"),
    ("settings", "limits time telemetry tls", ""),
    ("client", "api limits settings reload tls", "hyper hyper_util tokio"),
    ("kubernetes", "api client quorum time tls", "tokio tracing"),
    ("ctl", "api kubernetes client settings time exposition group grpc limits os pb quorum peers recovery reload tls", "tokio tracing rand"),
    ("drill", "api client limits settings time ctl os", "tokio rand"),
    ("job", "client settings ctl exposition limits os time", "tokio rand"),
    ("server", "limits time os memory quorum telemetry tls settings client kubernetes peers raft recovery write members fencing health replica auth http ui grpc", "tokio tracing"),
    ("completion", "settings ctl drill job os", ""),
    ("harness", "limits time exposition group http auth ui otlp pb instrument storage ctl", "prost"),
    ("program", "completion ctl drill instrument job os server settings storage telemetry", "tokio tracing"),
    ("main", "", ""),
    ("lib", "", ""),
];

/// Crates that only the layers listed beside them may name.
const GUARDED: &[&str] = &[
    "openraft",
    "opentelemetry",
    "sled",
    "raft_engine",
    "fail",
    "axum",
    "hyper",
    "hyper_util",
    "tokio",
    "tracing",
    "rand",
    "prost",
    "tonic",
];

const FILE_LINES_MAX: usize = 500;

fn files_below(dir: &Path, extension: &str) -> Vec<PathBuf> {
    assert!(dir.is_dir(), "{}", dir.display());
    let files = support::files_below(dir).into_iter();
    files.filter(|path| path.extension().is_some_and(|e| e == extension)).collect()
}

/// Whether a path has a component of this name below the root of the repository.
fn has_component(path: &Path, name: &str) -> bool {
    path.strip_prefix(root()).unwrap().components().any(|part| part.as_os_str() == name)
}

/// The files below `src/` that are not tests, with their text.
fn sources() -> Vec<(PathBuf, String)> {
    let mut files = files_below(&root().join("src"), "rs");
    files.retain(|path| !has_component(path, "tests") && !path.ends_with("tests.rs"));
    assert!(files.len() > 100, "only {} source files were found", files.len());
    files.into_iter().map(with_text).collect()
}

fn with_text(path: PathBuf) -> (PathBuf, String) {
    let text = std::fs::read_to_string(&path).unwrap();
    (path, text)
}

fn layer_of(path: &Path) -> String {
    let inside = path.strip_prefix(root().join("src")).unwrap();
    let first = inside.components().next().unwrap().as_os_str().to_string_lossy().into_owned();
    first.trim_end_matches(".rs").to_owned()
}

/// Paths that the pure layers must not use, because their output must be deterministic.
const IMPURE: &[&str] = &[
    "std::env",
    "std::fs",
    "std::net",
    "std::process",
    "std::thread",
    "std::time::Instant",
    "std::time::SystemTime",
];
const PURE_LAYERS: &[&str] = &["exposition", "group", "otlp", "persistence"];

/// The layering violations in the code of a module that is `depth` levels below the crate root.
fn violations(layer: &str, depth: usize, code: &str) -> Vec<String> {
    let Some((_, ours, crates)) = LAYERS.iter().find(|(name, ..)| *name == layer) else {
        return vec![format!("layer `{layer}` is not in the table")];
    };
    let (ours, crates): (Vec<_>, Vec<_>) = (ours.split(' ').collect(), crates.split(' ').collect());
    let mut wrong = Vec::new();
    for used in layers_named(depth, code) {
        let is_layer = LAYERS.iter().any(|(name, ..)| *name == used);
        if used == "*" || (is_layer && used != layer && !ours.contains(&&*used)) {
            wrong.push(format!("`{layer}` may not use `{used}`"));
        }
    }
    for guarded in GUARDED.iter().filter(|guarded| !crates.contains(guarded)) {
        // A log target in a string does not use the crate.
        let code = &code.replace(&format!("\"{guarded}::"), "\"");
        if paths::named(code, guarded).iter().any(|path| is_of_crate(path, guarded, code)) {
            wrong.push(format!("`{layer}` may not name `{guarded}`"));
        }
    }
    let reads_clock = |path: &String| is_within(path, "crate::time::clock::Clock");
    if layer == "storage" && paths::named(code, "crate").iter().any(reads_clock) {
        wrong.push("`storage` may use timestamps, but may not read the clock".to_owned());
    }
    if PURE_LAYERS.contains(&layer) {
        for path in paths::named(code, "std") {
            let prefix = path.trim_end_matches("::*");
            let names = |impure: &&&str| is_within(prefix, impure) || is_within(impure, prefix);
            if let Some(impure) = IMPURE.iter().find(names).filter(|_| path != "std") {
                wrong.push(format!("`{layer}` is pure and may not name `{impure}`: {path}"));
            }
        }
    }
    wrong.sort();
    wrong.dedup();
    wrong
}

/// The top-level modules that the code's paths refer to.
fn layers_named(depth: usize, code: &str) -> Vec<String> {
    let below_root = paths::named(code, "crate")
        .into_iter()
        .filter_map(|path| path.split("::").nth(1).map(str::to_owned));
    // Enough `super`s also reach the crate root.
    let climbed = paths::named(code, "super").into_iter().filter_map(|path| {
        let steps = path.split("::").take_while(|part| *part == "super").count();
        (steps >= depth).then(|| path.split("::").nth(steps).map(str::to_owned)).flatten()
    });
    below_root.chain(climbed).collect()
}

/// Whether a path of one word is the crate, and not a variable of that name.
fn is_of_crate(path: &str, name: &str, code: &str) -> bool {
    path.contains("::")
        || [";", " as "].iter().any(|end| code.contains(&format!("use {name}{end}")))
        || code.contains(&format!("extern crate {name}"))
}

fn is_within(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// How far the module of a file is below the root of the crate.
fn depth_of(path: &Path) -> usize {
    let inside = path.strip_prefix(root().join("src")).unwrap();
    inside.components().count() - usize::from(inside.ends_with("mod.rs"))
}

#[test]
fn layers_only_depend_on_lower_layers() {
    let mut wrong = Vec::new();
    for (path, text) in sources() {
        for violation in violations(&layer_of(&path), depth_of(&path), &source::code(&text)) {
            wrong.push(format!("{}: {violation}", path.display()));
        }
    }
    assert!(wrong.is_empty(), "the layers of ARCHITECTURE.md are broken:\n{}", wrong.join("\n"));
}

#[test]
fn layer_violations_are_found() {
    for (layer, code) in [
        ("group", "use crate::raft::Replica;"),
        ("group", "use crate::{time::clock::UnixNanos, raft::Replica};"),
        ("group", "use crate::{\n    time::clock::UnixNanos,\n    raft::{self, Replica},\n};"),
        ("group", "use {crate::raft, crate::time::clock};"),
        ("group", "fn a() { crate::http::serve() }"),
        ("group", "use crate::*;"),
        ("group", "use super::super::raft::Replica;"),
        ("group", "use super::super::{time::clock, raft};"),
        ("storage", "use tokio::time::sleep;"),
        ("storage", "use ::tokio::time::sleep;"),
        ("storage", "use crate::time::clock::{Clock, UnixNanos};"),
        ("storage", "use tokio;"),
        ("storage", "use tokio as runtime;"),
        ("storage", "extern crate tokio;"),
        ("storage", "use {std::fs, tokio::fs::File};"),
        ("group", "use std::fs;"),
        ("group", "use std::{collections::BTreeMap, fs::File};"),
        ("group", "use std::time::{Duration, Instant};"),
        ("group", "use std::time::*;"),
        ("group", "use std::time;"),
        ("exposition", "fn a() { std::env::var(\"A\") }"),
        ("exposition", "use std::{fmt, thread};"),
        ("write", "use openraft::Raft;"),
        ("raft", "use crate::replica::Replica;"),
        ("elsewhere", ""),
    ] {
        assert_eq!(
            violations(layer, 2, code).len(),
            1,
            "`{layer}`: {code}: {:?}",
            violations(layer, 2, code)
        );
    }
    for (layer, code) in [
        ("group", "use crate::{time::clock::UnixNanos, exposition::{name, wire}};"),
        ("group", "use crate::group::Group; use super::raft_like;"),
        ("group", "use std::time::Duration; std::mem::take(fs); use std::{fmt, io::Read};"),
        ("group", "let tokio = 1; a(tokio, my::tokio::b)"),
        ("raft", "use super::super::group::Group; use tokio::{fs, time::Instant};"),
        ("storage", "use std::fs; use std::time::Instant;"),
        ("storage", "use crate::time::clock::UnixNanos;"),
        ("telemetry", "target == \"sled::pagecache\""),
    ] {
        assert_eq!(violations(layer, 2, code), Vec::<String>::new(), "`{layer}`: {code}");
    }
}

#[test]
fn a_layer_violation_is_found_at_the_end_of_every_file() {
    for (path, text) in sources() {
        let planted = source::code(&format!("{text}\nuse crate::*;"));
        let found = violations(&layer_of(&path), depth_of(&path), &planted);
        assert!(found.iter().any(|violation| violation.ends_with("`*`")), "{}", path.display());
    }
}

#[test]
fn files_stay_small() {
    let mut wrong = Vec::new();
    for (path, text) in sources() {
        let lines = source::non_test_lines(&text).len();
        if lines > FILE_LINES_MAX {
            wrong.push(format!("{}: {lines} lines without its tests", path.display()));
        }
    }
    assert!(wrong.is_empty(), "split these files:\n{}", wrong.join("\n"));
}

#[test]
fn nothing_is_left_unfinished() {
    let words = ["TODO", "FIXME", "XXX", "HACK", "unimplemented!", "todo!", "#[ignore"];
    let mut wrong = Vec::new();
    for dir in ["src", "tests", "benches", "docs", "fuzz"] {
        let dir = root().join(dir);
        if !dir.exists() {
            continue;
        }
        for extension in ["rs", "md", "py", "toml"] {
            for path in files_below(&dir, extension) {
                if path.ends_with("tests/it/tidy/mod.rs") || has_component(&path, "target") {
                    continue;
                }
                // Only these reasons justify ignoring a test. `make test-all` runs such tests.
                let text = std::fs::read_to_string(&path).unwrap();
                let text =
                    text.replace("#[ignore = \"slow\"]", "").replace("#[ignore = \"needs ", "");
                for word in words {
                    if text.contains(word) {
                        wrong.push(format!("{}: contains `{word}`", path.display()));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "finish these:\n{}", wrong.join("\n"));
}

/// The Markdown documentation, with its text.
fn documents() -> Vec<(PathBuf, String)> {
    let mut documents = files_below(&root().join("docs"), "md");
    let names = [
        "README.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "tests/README.md",
        "benches/README.md",
    ];
    documents.extend(names.map(|name| root().join(name)));
    documents.into_iter().map(with_text).collect()
}

#[test]
fn links_in_documents_resolve() {
    let mut wrong = Vec::new();
    for (path, text) in documents() {
        for (at, _) in text.match_indices("](") {
            let target = text[at + 2..].split(')').next().unwrap();
            let file = target.split('#').next().unwrap();
            if file.is_empty() || target.contains("://") {
                continue;
            }
            if !path.parent().unwrap().join(file).exists() {
                wrong.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "dead links:\n{}", wrong.join("\n"));
}

/// `raft/engine.rs` stands for `src/raft/engine.rs`.
#[test]
fn paths_in_documents_exist() {
    let dirs = ["src", "tests", "benches", "fuzz", "scripts", "proto", "helm", "deploy", "build"];
    let is_path = |text: &str| {
        let plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c));
        let first = text.split('/').next().unwrap_or_default();
        let is_source = Path::new(text).extension().is_some_and(|extension| extension == "rs");
        plain && text.contains('/') && (dirs.contains(&first) || is_source)
    };
    let (mut wrong, mut found) = (Vec::new(), 0);
    for (document, text) in documents() {
        for path in text.split('`').skip(1).step_by(2).filter(|text| is_path(text)) {
            found += 1;
            if !root().join(path).exists() && !root().join("src").join(path).exists() {
                wrong.push(format!("{}: `{path}`", document.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "there is no such file:\n{}", wrong.join("\n"));
    assert!(found > 50, "only {found} paths were recognised");
}
