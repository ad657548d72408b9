//! Operator scenarios with disks, names and join lists: runs the scripts in `tests/split-brain`.

use std::process::{Command, Output};

use crate::support::process::program;

/// Runs a script that uses `tests/split-brain/lib.sh`. Returns whether it passed, and its output.
fn run(script: &mut Command) -> (bool, String) {
    script.env("QUORUMGATE", program());
    let Output { status, stdout, stderr } = script.output().unwrap();
    (status.success(), String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
}

fn passes(scenario: &str) {
    let (passed, output) = run(&mut Command::new(format!("tests/split-brain/{scenario}")));
    assert!(passed, "{scenario}:\n{output}");
}

#[test]
#[ignore = "slow"]
fn a_failed_step_fails_the_scenario() {
    for (steps, expected) in [
        ("recover 1", "failed: \"$Q\" recover"),
        ("cp -r \"$D/1\" \"$D/2\"", "failed: cp -r"),
        ("push 1 job", "gate-1 did not acknowledge job"),
        ("member 1; until_waiting 1; lacks 1 job", "cannot scrape gate-1"),
        ("single 1; until_ready 1; push 1 job; lacks 1 job", "gate-1 shows job"),
        ("transfer_leadership 1", "failed: curl"),
        ("member 1 --no-such-flag; until_ready 1", "gate-1 has exited"),
        ("member 1 --no-such-flag; until_waiting 1", "gate-1 has exited"),
        ("member 1 --no-such-flag; no_split_brain waiting 1", "gate-1 has exited"),
        ("member 1; until_waiting 1; TIMEOUT=1; until_ready 1", "gate-1 to be ready"),
        ("single 1; until_ready 1; TIMEOUT=1; until_waiting 1", "gate-1 to wait"),
        ("single 1; until_ready 1; kill -9 \"${PID[1]}\"; stop 1", "FAILED"),
    ] {
        let script = format!(". tests/split-brain/lib.sh; {steps}; exit 0");
        let (passed, output) = run(Command::new("bash").args(["-c", &script]));
        assert!(!passed && output.contains(expected), "{steps}:\n{output}");
    }
}

macro_rules! scenarios {
    ($($name:ident: $scenario:literal,)*) => {
        $(#[test] #[ignore = "slow"] fn $name() { passes($scenario); })*

        #[test]
        fn every_scenario_has_a_test() {
            let files = std::fs::read_dir("tests/split-brain").unwrap();
            let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
            let mut scenarios: Vec<String> = names.filter(|name| !name.contains('.')).collect();
            scenarios.sort();
            assert_eq!(scenarios, [$($scenario),*]);
        }
    };
}

scenarios! {
    a_clone_at_an_old_address_is_not_treated_as_a_member: "clone-at-old-address",
    a_copy_of_a_disk_waits_beside_the_original: "clone-beside-leader",
    a_clone_that_started_unseen_does_not_stop_its_source: "clone-starts-unseen",
    a_clone_yields_until_it_has_served: "clone-yields-until-served",
    two_copies_of_one_disk_do_not_both_serve: "copy-of-the-only-voter",
    an_unrelated_replica_with_a_voters_name_does_not_join: "duplicate-name-in-preview",
    an_empty_replica_does_not_join_an_unrelated_cluster: "empty-disk-foreign-cluster",
    replaced_replicas_stay_fenced_while_their_successor_is_down: "fenced-while-successor-down",
    a_label_is_added_by_a_rolling_restart: "label-and-address-change",
    a_lost_site_that_returns_waits: "lost-site-returns",
    an_old_disk_causes_no_divergence: "old-disk-confirmed",
    an_old_disk_of_the_only_voter_rejoins: "old-disk-of-the-only-voter",
    a_forgotten_disk_does_not_prevent_a_cluster_reset: "one-disk-forgotten",
    clusters_that_swap_addresses_both_serve: "preview-swaps-addresses",
    a_recovered_copy_waits_while_its_source_cluster_runs: "recover-beside-live-cluster",
    a_push_to_a_standalone_successor_counts: "recovered-ran-standalone",
    quarantined_data_is_bounded: "repeated-disk-failure",
    replacements_with_new_names_do_not_raise_the_quorum: "replacements-with-new-names",
    a_restore_yields_to_its_live_source: "restore-beside-live-cluster",
    a_seed_with_an_empty_disk_rejoins: "seed-loses-disk",
    a_loading_gateway_is_waited_for: "slow-gateway",
    a_copy_at_an_old_address_stops_no_cluster: "staging-at-old-address",
    unrelated_replicas_do_not_join: "staging-joins-production",
    standalone_gateways_become_one_cluster: "standalone-to-cluster",
    a_successor_fences_the_old_cluster_until_the_fence_is_lifted: "successor-elsewhere",
    a_first_push_counts_on_every_member: "successor-loses-power",
    a_survivor_recovers_without_a_restart: "two-disks-lost",
    of_two_recovered_disks_one_serves: "two-disks-recovered",
    replicas_with_inconsistent_volumes_suggest_recover: "volumes-restored",
    a_member_does_not_start_alone: "without-cluster-flags",
}
