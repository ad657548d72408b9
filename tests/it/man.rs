//! `quorumgate man DIR`: the pages, compared with `--help`.

use std::collections::BTreeSet;

use crate::ctl::stdout_text;
use crate::harness::process::quorumgate_command;

fn printed(args: &[&str]) -> String {
    let output = quorumgate_command().args(args).output().unwrap();
    assert!(output.status.success(), "{args:?}: {output:?}");
    stdout_text(&output)
}

/// The words of a text, without punctuation and the escapes of roff.
fn words(text: &str) -> BTreeSet<String> {
    let escapes = ["\\fB", "\\fI", "\\fR", "\\*(Aq", "\\&"];
    let text =
        escapes.iter().fold(text.to_lowercase(), |text, it| text.replace(&it.to_lowercase(), " "));
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|it| !it.is_empty())
        .map(str::to_owned)
        .collect()
}

#[test]
fn every_command_has_a_page_with_the_content_of_its_help() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path().join("share/man1");
    assert_eq!(printed(&["man", dir.to_str().unwrap()]), "");

    // Follow the references to subcommands, starting at the server's page.
    let mut pending = vec!["quorumgate".to_owned()];
    let mut visited = BTreeSet::new();
    while let Some(name) = pending.pop() {
        if !visited.insert(name.clone()) {
            continue;
        }
        let page = std::fs::read_to_string(dir.join(format!("{name}.1"))).expect(&name);
        assert!(page.contains(concat!("quorumgate ", env!("CARGO_PKG_VERSION"))), "{name}");
        let related = page.lines().filter_map(|line| line.strip_suffix("(1)"));
        pending.extend(related.map(|name| name.replace('\\', "")));

        let args: Vec<&str> = name.split('-').skip(1).chain(["--help"]).collect();
        let help = printed(&args);
        let is_narrow = |line: &str| line.chars().count() <= 80;
        assert!(help.lines().all(is_narrow), "{help}");
        let is_heading = |line: &str| {
            line.starts_with("Usage: ") || line.ends_with(':') && !line.starts_with(' ')
        };
        let content: Vec<&str> = help.lines().filter(|line| !is_heading(line)).collect();
        let missing = &words(&content.join("\n")) - &words(&page);
        assert!(missing.is_empty(), "{name} lacks {missing:?}");
    }
    assert!(visited.contains("quorumgate-ctl-snapshot-save"), "{visited:?}");
    assert_eq!(visited.len(), std::fs::read_dir(&dir).unwrap().count(), "{visited:?}");
    let server = std::fs::read_to_string(dir.join("quorumgate.1")).unwrap();
    assert_eq!(printed(&["--help-man"]), server);
}

#[test]
fn bad_usage_and_an_unusable_directory_are_errors() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("file"), "").unwrap();
    for (args, code, message) in [
        (&[][..], 2, "not provided: <DIR>, try quorumgate man --help"),
        (&[""], 2, "must not be empty"),
        (&["a", "b"], 2, "unexpected argument 'b'"),
        (&["file"], 1, "cannot write man pages to file: "),
    ] {
        let output =
            quorumgate_command().current_dir(dir.path()).arg("man").args(args).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    }
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
}
