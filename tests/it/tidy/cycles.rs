//! No import cycles: within each directory of `src/`, the files and subdirectories form a hierarchy.

use std::collections::{BTreeMap, BTreeSet};

use super::{paths, source, sources};
use crate::support::root;

/// A path below the crate root, such as `["raft", "peers", "Table"]`.
type ModulePath = Vec<String>;

/// The code of each module, without tests and comments.
type Modules = BTreeMap<ModulePath, String>;

/// The absolute form of every path into this crate that a module names.
fn named_paths(module: &ModulePath, modules: &Modules) -> Vec<ModulePath> {
    let children = modules.keys().filter_map(|other| other.split_last());
    let children = children.filter(|(_, parent)| parent == module).map(|(name, _)| name.as_str());
    let roots = ["crate", "super", "self"].into_iter().chain(children);
    let named = roots.flat_map(|first| paths::named(&modules[module], first));
    let absolute = |path: String| {
        let mut absolute = module.clone();
        for segment in path.split("::") {
            match segment {
                "crate" => absolute.clear(),
                "super" => drop(absolute.pop()),
                "self" => {}
                name => absolute.push(name.to_owned()),
            }
        }
        absolute
    };
    named.filter(|path| path.contains("::")).map(absolute).collect()
}

/// The module that defines what `path` names. Follows re-exports that keep the name.
fn defining_module(path: &[String], named: &BTreeMap<ModulePath, Vec<ModulePath>>) -> ModulePath {
    let len = (0..=path.len()).rfind(|len| named.contains_key(&path[..*len])).unwrap();
    let (module, item) = (&path[..len], path.get(len));
    let is_export = |other: &&ModulePath| {
        other.len() > len + 1
            && other.starts_with(module)
            && other.last() == item
            && named.contains_key(&other[..=len])
    };
    let export = named[module].iter().find(is_export);
    export.map_or_else(|| module.to_vec(), |export| defining_module(export, named))
}

/// Every module that is part of a cycle with its siblings.
fn modules_in_cycles(modules: &Modules) -> Vec<String> {
    let named: BTreeMap<_, _> =
        modules.keys().map(|module| (module.clone(), named_paths(module, modules))).collect();
    let mut imports = BTreeMap::<ModulePath, BTreeSet<ModulePath>>::new();
    for (from, paths) in &named {
        for to in paths.iter().map(|path| defining_module(path, &named)) {
            // An import counts for the two siblings at which the paths diverge.
            if let Some(fork) = from.iter().zip(&to).position(|(a, b)| a != b) {
                imports.entry(from[..=fork].to_vec()).or_default().insert(to[..=fork].to_vec());
            }
        }
    }
    let reaches_itself = |start: &&ModulePath| {
        let (mut reached, mut pending) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = pending.pop() {
            pending
                .extend(imports.get(module).into_iter().flatten().filter(|it| reached.insert(*it)));
        }
        reached.contains(start)
    };
    imports.keys().filter(reaches_itself).map(|module| module.join("::")).collect()
}

fn module_path(file: &str) -> ModulePath {
    let segments = file.trim_end_matches(".rs").split('/');
    segments.filter(|name| !["mod", "lib"].contains(name)).map(str::to_owned).collect()
}

#[test]
fn the_source_has_no_import_cycles() {
    let modules = sources().into_iter().filter(|(path, _)| !path.ends_with("testing.rs"));
    let modules = modules.map(|(path, text)| {
        let file = path.strip_prefix(root().join("src")).unwrap().to_str().unwrap();
        (module_path(file), source::code(&text))
    });
    let found = modules_in_cycles(&modules.collect());
    assert!(found.is_empty(), "these modules are in import cycles:\n{}", found.join("\n"));
}

#[test]
fn import_cycles_are_found() {
    let found = |first: &str, nested: &str| {
        let files = [
            ("lib.rs", ""),
            ("d/mod.rs", "pub use a::A; pub use self::b::B; struct Own;"),
            ("d/a.rs", first),
            ("d/b/mod.rs", "pub use c::B;"),
            ("d/b/c.rs", nested),
        ];
        modules_in_cycles(&files.map(|(file, code)| (module_path(file), code.to_owned())).into())
    };
    for (first, nested) in [
        ("use super::b::c::B;", "use crate::d::a::A;"),
        ("use super::{B, Own};", "use super::super::A;"),
        ("use crate::d::b;", "fn f() { crate::d::A::new() }"),
    ] {
        assert_eq!(found(first, nested), ["d::a", "d::b"], "{first} {nested}");
    }
    assert_eq!(found("use super::B;", "use crate::d::Own;"), [""; 0]);
}
