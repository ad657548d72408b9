//! Copies of a running replica's data directory, whose files date from different times.

use std::path::Path;
use std::process::Command;

use crate::ctl::{ctl, json};
use crate::harness::process::Server;

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

#[test]
fn the_tools_read_a_copy_in_any_order_of_files() {
    let home = tempfile::tempdir().unwrap();
    let at = |name: &str| home.path().join(name);
    // The log is compacted between the two.
    for moment in ["early", "late"] {
        let mut server = Server::start_in(home.path(), &["--storage.snapshot-entries=10"]);
        for n in 0..40 {
            assert_eq!(
                server.send("PUT", &format!("/metrics/job/{moment}-{n}"), "m 1\n").status,
                200
            );
            std::thread::sleep(std::time::Duration::from_millis(30));
        }
        server.signal("TERM");
        assert!(server.wait().success());
        copy(&at("data"), &at(moment));
    }
    // In the last copy, the snapshots were deleted before the copying tool reached them.
    for early_parts in (0..8).chain([11]) {
        let mixed = at(&format!("mixed-{early_parts}"));
        copy(&at("late"), &mixed);
        for (bit, part) in ["raft-log", "state", "snapshots"].into_iter().enumerate() {
            if early_parts >> bit & 1 == 1 {
                std::fs::remove_dir_all(mixed.join(part)).unwrap();
                copy(&at("early").join(part), &mixed);
            }
        }
        for file in std::fs::read_dir(mixed.join("snapshots")).unwrap().filter(|_| early_parts > 8)
        {
            std::fs::remove_file(file.unwrap().path()).unwrap();
        }
        let file = mixed.with_extension("snapshot");
        let [file, mixed] = [&file, &mixed].map(|path| path.to_str().unwrap());
        let output = ctl(&["snapshot", "save", file, "--storage.path", mixed, "-o", "json"]);
        let err = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{early_parts}: {err}");
        let groups = json(&output)["groups"].as_u64().unwrap();
        assert!(groups >= if early_parts == 6 { 1 } else { 40 }, "{early_parts}: {groups}");
        assert_eq!(groups < 80, err.contains("the newest pushes are missing"), "{groups}: {err}");
    }
}
