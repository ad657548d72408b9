use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::*;
use crate::limits::CONFIG_FILE_BYTES_MAX;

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
        let judge = |_: &String, new: &String| match new.as_str() {
            "doubt" => ReloadDecision::Defer("doubt"),
            "refuse" => ReloadDecision::Reject("refuse"),
            _ => ReloadDecision::Accept,
        };
        let (watcher, _) = FileWatcher::open(Box::new(move |s| s.text(&read)), judge).unwrap();
        WatchedFile { dir, path, watcher }
    }

    fn poll(&mut self, times: u128) -> Vec<Event<String>> {
        (0..times).filter_map(|_| self.watcher.poll(&String::new())).collect()
    }

    /// Writes `text` to the file, then polls `polls` times.
    fn write(&mut self, text: &str, polls: u128) -> Vec<Event<String>> {
        fs::write(&self.path, text).unwrap();
        self.poll(polls)
    }
}

const DEFER_POLLS: u128 = RELOAD_DOUBT.as_millis() / RELOAD_INTERVAL.as_millis();

fn reloaded(text: &str) -> [Event<String>; 1] {
    [Event::Reloaded(text.to_owned())]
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
fn defers_a_possibly_partial_file() {
    let mut file = WatchedFile::new("a\nb\nc\n");
    for half in ["a\n", "doubt", "a\nb\n"] {
        assert!(matches!(file.write(half, DEFER_POLLS)[..], [Event::Deferred(_)]), "{half}");
    }
    assert_eq!(file.poll(1), reloaded("a\nb\n"));
}

#[test]
fn reports_a_failure_once_and_keeps_the_old_value() {
    let mut file = WatchedFile::new("a");
    for bad in ["", "refuse", "a\0\0"] {
        assert!(matches!(file.write(bad, 3 * DEFER_POLLS)[..], [Event::Failed(_)]), "{bad}");
    }
    fs::remove_file(&file.path).unwrap();
    assert!(matches!(file.poll(DEFER_POLLS)[..], [Event::Failed(_)]));
    assert_eq!(file.write("a", 2), reloaded("a"));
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
        Sources::default().text(&file.path)
    };
    for bytes in [&b"\xef\xbb\xbfa\r\n"[..], b"\xff\xfea\0\r\0\n\0", b"\xfe\xff\0a\0\n"] {
        assert_eq!(read(bytes).unwrap(), "a\n");
    }
    assert!(read(b"\xff\xfea").unwrap_err().contains("not UTF-8"));
    assert!(read(&vec![b'a'; CONFIG_FILE_BYTES_MAX + 1]).unwrap_err().contains("larger than"));
}

#[test]
fn yaml_errors_name_the_line_but_no_value() {
    let parse = yaml::parse::<BTreeMap<String, Vec<bool>>>;
    for empty in ["", "# a\n", "---\n", "{}\n...\n--- # a\n"] {
        assert_eq!(parse(empty), Ok(BTreeMap::new()), "{empty:?}");
    }
    let two = "{}\n---\n][";
    assert_eq!(parse(two).unwrap_err(), "line 3: more than one YAML document");
    assert_eq!(parse(yaml::first_document(two)), Ok(BTreeMap::new()));
    for bad in ["hunter2", "[hunter2]", "*hunter2", "hunter2: c", "[!hunter2 x]", "{hunter2}"] {
        let error = parse(&format!("a: []\nb: {bad}\n")).unwrap_err();
        assert!(error.starts_with("line 2, at `b`: ") && !error.contains("hunter2"), "{error}");
    }
}
