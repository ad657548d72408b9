use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::*;
use crate::limits::{CONFIG_FILE_BYTES_MAX, RELOAD_DOUBT};

struct WatchedFile {
    dir: tempfile::TempDir,
    path: PathBuf,
    watcher: FileWatcher<String>,
}

impl WatchedFile {
    fn new(text: &str) -> WatchedFile {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(&path, text).unwrap();
        let read = path.clone();
        let (watcher, _) = FileWatcher::open(move |s, _| s.text(&read)).unwrap();
        WatchedFile { dir, path, watcher }
    }

    fn poll(&mut self, times: u128) -> Vec<Result<String, String>> {
        (0..times).filter_map(|_| self.watcher.poll(&String::new())).collect()
    }

    /// Writes `text` to the file, then polls `polls` times.
    fn write(&mut self, text: &str, polls: u128) -> Vec<Result<String, String>> {
        fs::write(&self.path, text).unwrap();
        self.poll(polls)
    }
}

const DOUBT_POLLS: u128 = RELOAD_DOUBT.as_millis() / RELOAD_INTERVAL.as_millis();

fn reloaded(text: &str) -> [Result<String, String>; 1] {
    [Ok(text.to_owned())]
}

#[test]
fn reloads_once_the_file_is_stable() {
    let mut file = WatchedFile::new("a");
    assert_eq!(file.poll(3), []);
    for growing in ["bb", "bbb", "bbbb"] {
        assert_eq!(file.write(growing, 1), []);
    }
    assert_eq!(file.poll(3), reloaded("bbbb"));
}

#[test]
fn constant_rewriting_does_not_prevent_a_reload() {
    let mut file = WatchedFile::new("a\nb\n");
    assert_eq!(file.write("a\nb\n", 3), []);
    // Every other poll finds the file empty, in the middle of a write.
    let events: Vec<_> = ["", "a\n"].repeat(4).iter().flat_map(|t| file.write(t, 1)).collect();
    assert_eq!(events, reloaded("a\n"));
    let events: Vec<_> = (0..=DOUBT_POLLS).flat_map(|n| file.write(&n.to_string(), 1)).collect();
    assert_eq!(events, reloaded(&DOUBT_POLLS.to_string()));
}

#[test]
fn reports_a_failure_once_and_keeps_the_old_value() {
    let mut file = WatchedFile::new("a");
    for bad in ["", "a\0\0", "\n"] {
        assert!(matches!(file.write(bad, 3 * DOUBT_POLLS)[..], [Err(_)]), "{bad}");
    }
    fs::remove_file(&file.path).unwrap();
    assert!(matches!(file.poll(DOUBT_POLLS)[..], [Err(_)]));
    assert_eq!(file.write("a", 3), reloaded("a"));
}

#[test]
fn only_a_line_that_ends_within_its_previous_value_is_truncated() {
    let previous = "- ab # cd\n- ef\n- gh\n";
    for length in 0..=previous.len() {
        let text = previous.split_at(length).0;
        let expected = match text {
            "- a" => Some(""),
            "- ab # cd\n- e" => Some("- ab # cd\n"),
            "- ab # cd\n- ef\n- g" => Some("- ab # cd\n- ef\n"),
            _ => None,
        };
        assert_eq!(yaml::without_truncated_line(text, previous), expected, "{text:?}");
    }
}

#[test]
fn yaml_errors_name_the_cause_and_the_remedy() {
    let parse = yaml::parse::<BTreeMap<String, BTreeMap<String, Vec<String>>>>;
    for (text, part) in [
        ("a:\n  jobs: [*]\n", "must be quoted"),
        ("a:\n  jobs:\n  - *\n", "must be quoted"),
        ("a:\n  jobs: [*-test]\n", "must be quoted"),
        ("a:\n  b:hunter2\n", "line 2 needs a space after the colon"),
        ("a:\n  b:hunter2\n  c: []\n", "line 2 needs a space after the colon"),
        ("a:\n  c: []\n  b:hunter2\n\n  d: []\n", "line 3 needs a space after the colon"),
        ("a:\n\tb: []\n", "line 2 is indented with a tab"),
        ("a: {}\n\u{a0}\u{a0}b: []\n", "line 2 has an invisible character"),
        ("a: {}\na: {}\n", "duplicate key `a`; merge the two"),
    ] {
        let error = parse(text).unwrap_err();
        assert!(error.contains(part) && !error.contains("hunter2"), "{text:?}: {error}");
    }
}

#[test]
fn follows_symlinks() {
    let mut file = WatchedFile::new("a");
    for name in ["b", "c"] {
        fs::write(file.dir.path().join(name), name).unwrap();
        fs::remove_file(&file.path).unwrap();
        std::os::unix::fs::symlink(name, &file.path).unwrap();
        assert_eq!(file.poll(2), reloaded(name));
    }
}

#[test]
fn decodes_text_and_limits_its_size() {
    let file = WatchedFile::new("");
    let read = |bytes: &[u8]| {
        fs::write(&file.path, bytes).unwrap();
        Sources::default().text(&file.path).map_err(|err| err.to_string())
    };
    for bytes in [&b"\xef\xbb\xbfa\r\n"[..], b"\xff\xfea\0\r\0\n\0", b"\xfe\xff\0a\0\n"] {
        assert_eq!(read(bytes).unwrap(), "a\n");
    }
    let utf32 = [&b"\xff\xfe\0\0a\0\0\0"[..], b"\0\0\xfe\xff\0\0\0a"];
    for bytes in [&b"\xff\xfea"[..], b"M\xfcller"].into_iter().chain(utf32) {
        assert!(read(bytes).unwrap_err().contains("not UTF-8"), "{bytes:?}");
    }
    assert!(read(&vec![b'a'; CONFIG_FILE_BYTES_MAX + 1]).unwrap_err().contains("larger than"));
}

#[test]
fn yaml_errors_name_the_line_but_no_value() {
    let parse = yaml::parse::<BTreeMap<String, Vec<bool>>>;
    for empty in ["", "# a\n", "---\n", "{}\n...\n--- # a\n"] {
        assert_eq!(parse(empty), Ok(BTreeMap::new()), "{empty:?}");
    }
    let two = "{}\n---\n][";
    assert!(parse(two).unwrap_err().starts_with("line 3: more than one YAML document"));
    assert_eq!(parse(yaml::first_document(two)), Ok(BTreeMap::new()));
    for bad in ["hunter2", "[hunter2]", "*hunter2", "hunter2: c", "[!hunter2 x]", "{hunter2}"] {
        let error = parse(&format!("a: []\nb: {bad}\n")).unwrap_err();
        assert!(error.starts_with("line 2, at `b`: ") && !error.contains("hunter2"), "{error}");
    }
}

#[test]
#[ignore = "slow"]
fn yaml_may_have_40000_rules_but_limited_nesting() {
    let rules = "- {job: 1, groups: 1, series: 1}\n".repeat(40_000);
    assert_eq!(yaml::parse::<Vec<BTreeMap<String, u8>>>(&rules).unwrap().len(), 40_000);
    let nested = "[".repeat(65) + &"]".repeat(65);
    let error = yaml::parse::<serde::de::IgnoredAny>(&nested).unwrap_err();
    assert!(error.contains("more than 64 levels"), "{error}");
}
