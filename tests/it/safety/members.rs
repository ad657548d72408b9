//! `ctl member keep` and `ctl member remove`.

use super::{refused, shows, succeeds};
use crate::ctl::{ctl, done_json, out};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::PATIENCE;

fn until_reachable(cluster: &Cluster, names: &[&str], reachable: bool) {
    eventually(PATIENCE, "g1 to see which members are reachable", || {
        names.iter().all(|name| cluster.member("g1", name, "reachable") == reachable).then_some(())
    });
}

#[test]
fn member_keep_rejects_mistyped_names_unless_forced() {
    let cluster = Cluster::of(THREE, &[]);
    until_reachable(&cluster, THREE, true);
    let endpoint = cluster.web_address("g1");
    let keep = |words: &str| format!("member keep {words} --drain=1ms --endpoint={endpoint}");
    for words in ["g1,g-2,g-3", "g1,g-2,g-3 --dry-run"] {
        shows(&refused(&keep(words)), &["only 1 of the 3 names", "g-2, g-3", "--force"]);
    }
    let replace = ["keep g2 (voter, reachable)", "remove g3 (voter, reachable)", "not a member g4"];
    shows(&succeeds(&keep("g1,g2,g4 --dry-run")), &replace);
    let plan = done_json(&["member", "keep", "g1", "--dry-run", "--endpoint", &endpoint]);
    assert_eq!(plan["plan"]["remove"], serde_json::json!(["g2", "g3"]));
    assert_eq!(cluster.members("g1").0, THREE);
    assert_eq!(cluster.status("g1")["voters_wanted"], 3);

    let replaced = succeeds(&keep("g1,g2,g4"));
    shows(&replaced, &replace);
    assert!(replaced.ends_with("\nremoved g3\n"), "{replaced}");
    cluster.until_voters(&["g1"], &["g1", "g2"]);
    shows(&succeeds(&keep("g1,g4,g5 --force")), &["voters afterwards 1 of 3", "removed g2"]);
}

#[test]
fn member_remove_rejects_a_reachable_voter_while_another_is_down() {
    const FOUR: &[&str] = &["g1", "g2", "g3", "g4"];
    let mut cluster = Cluster::of(FOUR, &[]);
    let at = format!("--endpoint={}", cluster.web_address("g1"));
    cluster.kill("g4");
    cluster.leader();
    until_reachable(&cluster, THREE, true);
    until_reachable(&cluster, &["g4"], false);
    shows(&refused(&format!("member remove g3 {at}")), &["are down (g4)", "--force"]);
    let plan = succeeds(&format!("member remove g4 --dry-run {at}"));
    shows(&plan, &["remove g4 (voter, unreachable)", "voters afterwards 3 of 4", "dry run"]);
    assert_eq!(cluster.members("g1").0, FOUR);
    shows(&succeeds(&format!("member remove g3 --force {at}")), &["remove g3 (", "removed g3"]);
    cluster.until_voters(&["g1"], &["g1", "g2", "g4"]);
    shows(&refused(&format!("member remove g2 --dry-run --force {at}")), &["1 of the 2 voters"]);
}

#[test]
fn too_few_voters_need_attention_until_the_cluster_is_scaled_down() {
    let cluster = Cluster::of(&["g1"], &[]);
    let endpoint = cluster.web_address("g1");
    let check = || ctl(&["status", "--check", "--endpoint", &endpoint]);
    let metrics = || cluster.send("g1", "GET", "/-/metrics", "").text();
    cluster.keep("g1", THREE);
    let status = check();
    assert_eq!(status.status.code(), Some(5), "{}", out(&status));
    shows(
        &out(&status),
        &["healthy yes voters 1 of 3", "warning: voters 1 of 3", "member keep g1`"],
    );
    succeeds(&format!("status --endpoint {endpoint}"));
    assert_eq!(cluster.status("g1")["voters_wanted"], 3);
    let issue = r#"quorumgate_trouble{reason="too_few_voters",severity="warning"} 1"#;
    shows(&metrics(), &["quorumgate_cluster_voters_wanted 3", issue]);
    assert_eq!(cluster.ready("g1").status, 200);

    cluster.keep("g1", &["g1"]);
    assert_eq!(check().status.code(), Some(0));
    assert!(!metrics().contains(issue));
}
