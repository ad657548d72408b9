//! The data directory follows the size of the state.

use super::full_disk::{MIB, incompressible};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::support::files_below;

#[test]
#[ignore = "slow"]
fn leaked_blobs_and_snapshots_of_deleted_groups_are_removed() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let data = dir.path().join("data");
    let until_size = |name: &str, mebibytes: std::ops::Range<u64>| {
        eventually(WAIT_TIMEOUT, &format!("{name} to have {mebibytes:?} MiB"), || {
            let files = files_below(&data.join(name));
            let bytes: u64 = files.iter().flat_map(|it| it.metadata()).map(|it| it.len()).sum();
            mebibytes.contains(&(bytes / MIB)).then_some(())
        });
    };
    let mut server = Server::start_in(dir.path(), &["--storage.snapshot-bytes=4MiB"]);
    assert_eq!(server.send("PUT", "/metrics/job/kept", "a 1\n").status, 200);
    assert_eq!(server.send("PUT", "/metrics/job/large", &incompressible(9)).status, 200);
    until_size("snapshots", 8..20);
    assert_eq!(server.send("DELETE", "/metrics/job/large", "").status, 202);
    until_size("snapshots", 0..1);
    server.signal("TERM");
    assert!(server.wait().success());

    std::fs::write(data.join("state/blobs/1"), vec![1; 33 << 20]).unwrap();
    let server = Server::start_in(dir.path(), &[]);
    until_size("state", 0..2);
    assert!(server.get("/metrics").contains("kept"));
}
