//! `ctl member keep` and `ctl member remove`.

use super::{assert_shows, fails_with_error, succeeds};
use crate::ctl::{ctl, ctl_json, stdout_text};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::WAIT_TIMEOUT;

fn until_reachable(cluster: &Cluster, names: &[&str], reachable: bool) {
    eventually(WAIT_TIMEOUT, "g1 to see which members are reachable", || {
        names.iter().all(|name| cluster.member("g1", name, "reachable") == reachable).then_some(())
    });
}

#[test]
fn member_keep_rejects_mistyped_names_unless_forced() {
    let cluster = Cluster::start_all(THREE, &[]);
    until_reachable(&cluster, THREE, true);
    let endpoint = cluster.web_address("g1");
    let keep = |words: &str| format!("member keep {words} --drain=1ms --endpoint={endpoint}");
    for words in ["g1,g-2,g-3", "g1,g-2,g-3 --dry-run"] {
        assert_shows(
            &fails_with_error(&keep(words)),
            &["only 1 of the 3 names", "g-2, g-3", "--force"],
        );
    }
    let replace = ["keep g2 (voter, reachable)", "remove g3 (voter, reachable)", "not a member g4"];
    assert_shows(&succeeds(&keep("g1,g2,g4 --dry-run")), &replace);
    let plan = ctl_json(&["member", "keep", "g1", "--dry-run", "--endpoint", &endpoint]);
    assert_eq!(plan["plan"]["remove"], serde_json::json!(["g2", "g3"]));
    assert_eq!(cluster.members("g1").0, THREE);
    assert_eq!(cluster.status("g1")["voters_wanted"], 3);

    let replaced = succeeds(&keep("g1,g2,g4"));
    assert_shows(&replaced, &replace);
    assert!(replaced.ends_with("\nremoved g3\n"), "{replaced}");
    cluster.until_voters(&["g1"], &["g1", "g2"]);
    assert_shows(&succeeds(&keep("g1,g4,g5 --force")), &["voters afterwards 1 of 3", "removed g2"]);
}

#[test]
#[ignore = "slow"]
fn member_remove_rejects_a_reachable_voter_while_another_is_down() {
    const FOUR: &[&str] = &["g1", "g2", "g3", "g4"];
    let mut cluster = Cluster::start_all(FOUR, &[]);
    let at = format!("--endpoint={}", cluster.web_address("g1"));
    cluster.kill("g4");
    cluster.leader();
    until_reachable(&cluster, THREE, true);
    until_reachable(&cluster, &["g4"], false);
    assert_shows(
        &fails_with_error(&format!("member remove g3 {at}")),
        &["are down (g4)", "--force"],
    );
    let plan = succeeds(&format!("member remove g4 --dry-run {at}"));
    assert_shows(&plan, &["remove g4 (voter, unreachable)", "voters afterwards 3 of 4", "dry run"]);
    assert_eq!(cluster.members("g1").0, FOUR);
    assert_shows(
        &succeeds(&format!("member remove g3 --force {at}")),
        &["remove g3 (", "removed g3"],
    );
    cluster.until_voters(&["g1"], &["g1", "g2", "g4"]);
    assert_shows(
        &fails_with_error(&format!("member remove g2 --dry-run --force {at}")),
        &["1 of the 2 remaining voters"],
    );
}

#[test]
#[ignore = "slow"]
fn too_few_voters_need_attention_until_the_cluster_is_scaled_down() {
    let cluster = Cluster::start_all(&["g1"], &[]);
    let endpoint = cluster.web_address("g1");
    let check = || ctl(&["status", "--check", "--endpoint", &endpoint]);
    let metrics = || cluster.server("g1").get("/-/metrics");
    cluster.keep_members("g1", THREE);
    let status = check();
    assert_eq!(status.status.code(), Some(5), "{}", stdout_text(&status));
    assert_shows(
        &stdout_text(&status),
        &["healthy yes voters 1 of 3", "warning: voters 1 of 3", "member keep g1`"],
    );
    succeeds(&format!("status --endpoint {endpoint}"));
    assert_eq!(cluster.status("g1")["voters_wanted"], 3);
    let issue = r#"quorumgate_trouble{reason="too_few_voters",severity="warning"} 1"#;
    assert_shows(&metrics(), &["quorumgate_cluster_voters_wanted 3", issue]);
    assert_eq!(cluster.ready("g1").status, 200);

    cluster.keep_members("g1", &["g1"]);
    assert_eq!(check().status.code(), Some(0));
    assert!(!metrics().contains(issue));
}
