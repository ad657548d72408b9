//! A 10 Mbit/s link with a one-second queue: a keepalive that is queued behind a snapshot or a
//! large push must not cause a disconnect.

use std::time::Duration;

use tempfile::TempDir;

use crate::harness::eventually;
use crate::harness::netns::Netns;
use crate::harness::process::{LoggedProcess, WAIT_TIMEOUT};
use crate::support::process::program;

/// More than all buffers on the path hold.
const MEGABYTES: u64 = 10;
const NEAR: usize = 0;
const FAR: usize = 1;

/// Two sites and a router. The queue is in the router because a sender keeps its own queue short.
struct Link {
    sites: [Netns; 2],
    router: Netns,
    dir: TempDir,
}

impl Link {
    fn new() -> Link {
        let (sites, router) = ([Netns::new(), Netns::new()], Netns::new());
        for (n, site) in sites.iter().enumerate() {
            let outside = format!(
                "echo 1 > /proc/sys/net/ipv4/ip_forward
                 ip link add to{n} type veth peer name eth0 netns {}
                 ip addr add 10.0.{n}.1/24 dev to{n}; ip link set to{n} up
                 tc qdisc add dev to{n} root tbf rate 10mbit burst 32kb latency 1s",
                site.pid()
            );
            router.sh(&outside).unwrap();
            // Every kernel has reno, which fills queues.
            let inside = format!(
                "ip addr add 10.0.{n}.2/24 dev eth0; ip link set eth0 up
                 ip route add default via 10.0.{n}.1 congctl reno"
            );
            site.sh(&inside).unwrap();
        }
        Link { sites, router, dir: tempfile::tempdir().unwrap() }
    }

    /// The near replica is the only voter, which rules out elections.
    fn start(&self, n: usize, flags: &[&str]) -> LoggedProcess {
        let mut command = self.sites[n].command(program());
        command.current_dir(self.dir.path()).args(flags).args([
            &format!("--storage.path={n}"),
            &format!("--cluster.name=site-{n}"),
            &format!("--cluster.listen-address=10.0.{n}.2:9092"),
            ["--cluster.bootstrap-expect=1", "--cluster.join=10.0.0.2:9092"][n],
            "--limits.request-timeout=90s",
        ]);
        let run = LoggedProcess::start(command);
        run.wait_for_log("a leader is known");
        run.wait_for_log("msg=listening ");
        run
    }

    fn push(&self, n: usize, job: &str, megabytes: u64) {
        // The labels are random because snapshots are compressed.
        let noise =
            || (0..3125).map(|_| format!("{:032x}", rand::random::<u128>())).collect::<String>();
        let body: String =
            (0..megabytes * 10).map(|_| format!("m{{n=\"{}\"}} 1\n", noise())).collect();
        let file = self.dir.path().join("body");
        std::fs::write(&file, body).unwrap();
        let curl = format!(
            "curl -sS --noproxy '*' -w '%{{http_code}}' --data-binary @{} 127.0.0.1:9091/metrics/job/{job}",
            file.display()
        );
        assert_eq!(self.sites[n].sh(&curl).unwrap(), "200");
    }

    /// Megabytes that have reached a site.
    fn carried_to(&self, n: usize) -> u64 {
        let shown = self.router.sh(&format!("tc -s qdisc show dev to{n}")).unwrap();
        let bytes = shown.split_whitespace().skip_while(|word| *word != "Sent").nth(1);
        bytes.unwrap().parse::<u64>().unwrap() / 1_000_000
    }
}

#[test]
#[ignore = "needs root"]
fn a_snapshot_crosses_a_slow_link() {
    let link = Link::new();
    let _near = link.start(NEAR, &["--storage.snapshot-entries=1"]);
    link.push(NEAR, "large", MEGABYTES);
    // The log is compacted up to the second newest snapshot.
    let mut made = std::collections::BTreeSet::new();
    eventually(9 * WAIT_TIMEOUT, "snapshots", || {
        link.push(NEAR, "small", 0);
        std::thread::sleep(Duration::from_millis(200));
        let files = crate::support::files_below(&link.dir.path().join("0/snapshots"));
        made.extend(
            files.into_iter().filter(|file| file.extension().is_some_and(|e| e == "snapshot")),
        );
        (made.len() >= 5).then_some(())
    });
    let far = link.start(FAR, &[]);
    eventually(3 * WAIT_TIMEOUT, "the snapshot", || {
        far.stderr().contains("received a snapshot from the leader").then_some(())
    });
    assert!(link.carried_to(FAR) >= MEGABYTES - 1);
}

#[test]
#[ignore = "needs root"]
fn a_large_push_crosses_a_slow_link_both_ways() {
    let link = Link::new();
    let _both = [link.start(NEAR, &[]), link.start(FAR, &[])];
    link.push(FAR, "large", MEGABYTES);
    assert!(link.carried_to(NEAR) >= MEGABYTES);
    eventually(3 * WAIT_TIMEOUT, "the entry to be replicated back", || {
        link.sites[FAR]
            .sh("sleep 0.2; curl -s --noproxy '*' 127.0.0.1:9091/metrics | grep -c large")
            .ok()
    });
}

/// Tolerating a slow link must not delay the detection of a dead one.
#[test]
#[ignore = "needs root"]
fn no_connection_outlasts_a_cut_link() {
    let link = Link::new();
    let _both = [link.start(NEAR, &[]), link.start(FAR, &[])];
    link.push(FAR, "before", 0);
    let open = || link.sites.iter().map(|site| site.sh("ss -Ht state established").unwrap());
    assert!(open().all(|list| !list.is_empty()));
    link.router.sh("echo 0 > /proc/sys/net/ipv4/ip_forward").unwrap();
    // Shorter than the ping timeout. The kernel enforces this one, even on a busy machine.
    eventually(Duration::from_secs(25), "all connections to close", || {
        std::thread::sleep(Duration::from_millis(200));
        open().all(|list| list.is_empty()).then_some(())
    });
    link.router.sh("echo 1 > /proc/sys/net/ipv4/ip_forward").unwrap();
    link.push(FAR, "after", 0);
}
