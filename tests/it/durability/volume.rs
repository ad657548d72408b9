//! A job that fills the data volume stops while there is still space for the others.

use super::disk::ImageDir;
use super::full_disk::incompressible;
use super::{exposed_state, skip};
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};

#[test]
#[ignore = "needs root"]
fn a_runaway_job_leaves_space_for_small_jobs_snapshots_and_a_restart() {
    let Some(disk) = ImageDir::with_tmpfs(256) else { return skip("root and tmpfs") };
    let dir = disk.backing();
    let server = Server::start_in(&dir, &[]);
    let small = |body: &str| server.send("PUT", "/metrics/job/small", body).ok_text();
    small("a 1\n");
    let body = incompressible(1);
    let push = |run| server.send("PUT", &format!("/metrics/job/runaway/run/{run}"), &body);
    // The rejected pushes alone write as much to the log as the volume holds.
    let statuses: Vec<_> = (0..300).map(|run| (push(run).status, small("a 2\n")).0).collect();
    let stored = statuses.iter().take_while(|status| **status == 200).count();
    assert!((25..32).contains(&stored), "{statuses:?}");
    assert!(statuses[stored..].iter().all(|status| [503, 507].contains(status)), "{statuses:?}");
    let rejection =
        eventually(WAIT_TIMEOUT, "507", || Some(push(0x100)).filter(|it| it.status == 507));
    assert!(rejection.text().contains("the data volume"), "{}", rejection.text());
    small("a 2\nb 1\n");
    server.until_status("PUT", "/metrics/job/new", "c 1\n", 200);
    assert!(server.get("/").contains("what the data volume holds"));

    let before = exposed_state(&server);
    drop(server);
    let server = Server::start_in(&dir, &[]);
    assert_eq!(exposed_state(&server), before);
    server.send("DELETE", "/api/v1/groups?match[]=job='runaway'", "").ok_text();
    server.send("PUT", "/metrics/job/runaway", &body).ok_text();
}
