use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::*;
use crate::limits::CONFIG_FILE_BYTES_MAX;

struct Followed {
    folder: tempfile::TempDir,
    path: PathBuf,
    follower: Follower<String>,
}

impl Followed {
    fn new(text: &str) -> Followed {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, text).unwrap();
        let read = path.clone();
        let judge = |_: &String, new: &String| match new.as_str() {
            "doubt" => Verdict::Doubt("doubt"),
            "refuse" => Verdict::Refuse("refuse"),
            _ => Verdict::Take,
        };
        let (follower, _) = Follower::open(Box::new(move |s| s.text(&read)), judge).unwrap();
        Followed { folder, path, follower }
    }

    fn looks(&mut self, times: u128) -> Vec<Event<String>> {
        (0..times).filter_map(|_| self.follower.look(&String::new())).collect()
    }

    fn after(&mut self, text: &str, looks: u128) -> Vec<Event<String>> {
        fs::write(&self.path, text).unwrap();
        self.looks(looks)
    }
}

const LONG: u128 = RELOAD_DOUBT.as_millis() / RELOAD_INTERVAL.as_millis();

fn taken(text: &str) -> [Event<String>; 1] {
    [Event::Taken(text.to_owned())]
}

#[test]
fn a_file_counts_once_it_stands_still() {
    let mut file = Followed::new("a");
    assert_eq!(file.looks(3), []);
    for growing in ["bb", "bbb", "bbbb"] {
        assert_eq!(file.after(growing, 1), []);
    }
    assert_eq!(file.looks(3), taken("bbbb"));
}

#[test]
fn what_may_be_half_a_file_counts_only_if_it_stays() {
    let mut file = Followed::new("a\nb\nc\n");
    for half in ["a\n", "doubt", "a\nb\n"] {
        assert!(matches!(file.after(half, LONG)[..], [Event::Doubted(_)]), "{half}");
    }
    assert_eq!(file.looks(1), taken("a\nb\n"));
}

#[test]
fn a_failure_is_told_once_and_never_counts() {
    let mut file = Followed::new("a");
    for bad in ["", "refuse", "a\0\0"] {
        assert!(matches!(file.after(bad, 3 * LONG)[..], [Event::Failed(_)]), "{bad}");
    }
    fs::remove_file(&file.path).unwrap();
    assert!(matches!(file.looks(LONG)[..], [Event::Failed(_)]));
    assert_eq!(file.after("a", 2), taken("a"));
}

#[test]
fn links_are_followed() {
    let mut file = Followed::new("a");
    for name in ["b", "c"] {
        fs::write(file.folder.path().join(name), name).unwrap();
        fs::remove_file(&file.path).unwrap();
        std::os::unix::fs::symlink(name, &file.path).unwrap();
        assert_eq!(file.looks(2), taken(name));
    }
}

#[test]
fn text_is_read_as_editors_write_it_and_within_a_bound() {
    let file = Followed::new("");
    let read = |bytes: &[u8]| {
        fs::write(&file.path, bytes).unwrap();
        Sources::default().text(&file.path)
    };
    for bytes in [&b"\xef\xbb\xbfa\r\n"[..], b"\xff\xfea\0\r\0\n\0", b"\xfe\xff\0a\0\n"] {
        assert_eq!(read(bytes).unwrap(), "a\n");
    }
    assert!(read(b"\xff\xfea").unwrap_err().contains("not text"));
    assert!(read(&vec![b'a'; CONFIG_FILE_BYTES_MAX + 1]).unwrap_err().contains("longer than"));
}

#[test]
fn errors_of_yaml_name_the_line_and_no_value() {
    let parse = yaml::parse::<BTreeMap<String, Vec<bool>>>;
    for empty in ["", "# a\n", "---\n", "{}\n...\n--- # a\n"] {
        assert_eq!(parse(empty), Ok(BTreeMap::new()), "{empty:?}");
    }
    let two = "{}\n---\n][";
    assert_eq!(parse(two).unwrap_err(), "line 3: a second document; the file must be one");
    assert_eq!(parse(yaml::first_document(two)), Ok(BTreeMap::new()));
    for bad in ["hunter2", "[hunter2]", "*hunter2", "hunter2: c", "[!hunter2 x]", "{hunter2}"] {
        let error = parse(&format!("a: []\nb: {bad}\n")).unwrap_err();
        assert!(error.starts_with("line 2, at `b`: ") && !error.contains("hunter2"), "{error}");
    }
}
