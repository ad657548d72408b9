//! The build script finds the same revision as git, however git stores the reference.

#[path = "../../build/revision.rs"]
mod found;

use std::path::Path;
use std::process::Command;

use crate::harness::installed;

/// Runs git in `dir` without user or system configuration, and returns its output.
fn git(dir: &Path, args: &[&str]) -> String {
    let mut command = Command::new("git");
    command.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_CONFIG_NOSYSTEM", "1");
    command.args(["-c", "user.name=a", "-c", "user.email=a@example.org"]).args(args);
    let output = command.current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn checked_revision(dir: &Path) -> String {
    let found = found::find(dir).unwrap();
    assert_eq!(found.hash, git(dir, &["rev-parse", "HEAD"]));
    // A missing watched file would make Cargo rerun the build script on every build.
    assert!(found.watched_paths.iter().all(|path| path.exists()), "{:?}", found.watched_paths);
    found.hash
}

#[test]
#[ignore = "needs git"]
fn the_revision_of_a_checkout_is_found_without_git() {
    if !installed("git") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let clone = dir.path().join("clone");
    std::fs::create_dir(&clone).unwrap();
    git(&clone, &["init", "--quiet", "--initial-branch=a/branch"]);
    assert_eq!(found::find(&clone), None, "nothing is committed yet");

    let commit = ["commit", "--quiet", "--allow-empty", "--message=m"];
    git(&clone, &commit);
    let first = checked_revision(&clone);
    git(&clone, &["pack-refs", "--all"]);
    assert!(!clone.join(".git/refs/heads/a/branch").exists());
    assert_eq!(checked_revision(&clone), first);

    git(&clone, &["worktree", "add", "--quiet", "-b", "other", "../tree"]);
    let tree = dir.path().join("tree");
    assert_eq!(checked_revision(&tree), first);
    git(&tree, &commit);
    assert_ne!(checked_revision(&tree), first);
    assert_eq!(checked_revision(&clone), first);
    git(&tree, &["checkout", "--quiet", "--detach", &first]);
    assert_eq!(checked_revision(&tree), first);

    let inside = clone.join("copied");
    std::fs::create_dir(&inside).unwrap();
    assert_eq!(
        found::find(&inside),
        None,
        "the revision of an enclosing repository must not be used"
    );
}

#[test]
fn the_revision_of_a_package_is_read_from_cargo_vcs_info() {
    let dir = tempfile::tempdir().unwrap();
    let note = dir.path().join(".cargo_vcs_info.json");
    let hash = "0123456789abcdef0123456789abcdef01234567";
    std::fs::write(&note, format!("{{\n  \"git\": {{\n    \"sha1\": \"{hash}\"\n  }}\n}}"))
        .unwrap();
    assert_eq!(found::find(dir.path()).unwrap().hash, hash);
    for wrong in ["{}", "{\"git\": {\"sha1\": \"", "{\"git\": {\"sha1\": \"a b\"}}"] {
        std::fs::write(&note, wrong).unwrap();
        assert_eq!(found::find(dir.path()), None, "{wrong}");
    }
}
