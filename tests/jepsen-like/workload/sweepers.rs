//! Additional clients with their own job, whose groups expire or are deleted by selector.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{Target, nanos};
use crate::history::sweeps::{SweepAction, SweepOp};
use crate::support::http;
use crate::support::workers::Workers;

const CLIENT_TIMEOUT: Duration = Duration::from_millis(1500);
const CLIENTS: u64 = 3;
const PAUSE: Duration = Duration::from_millis(60);
const TTL: Duration = Duration::from_secs(3);
/// The position in each batch of the group that has a TTL.
const EXPIRING: u64 = 2;
/// How long the last group with a TTL may take to expire.
const EXPIRY_LIMIT: Duration = Duration::from_secs(20);

/// The expiry clients, which run until they are stopped or dropped.
pub(crate) struct ExpiryClients(Workers<Vec<SweepOp>>);

impl ExpiryClients {
    pub(crate) fn start(targets: &[Target], epoch: Instant) -> ExpiryClients {
        let mut clients = Workers::default();
        for number in 0..CLIENTS {
            let targets = targets.to_vec();
            clients.spawn(move |stop| run(number, &targets, epoch, stop));
        }
        ExpiryClients(clients)
    }

    /// Stops the clients, waits until all groups with a TTL have expired, and returns the operations.
    pub(crate) fn stop(self) -> Vec<SweepOp> {
        self.0.finish().into_iter().flatten().collect()
    }
}

/// Pushes a batch, renews a TTL in an earlier one, deletes every second batch, and lists the groups.
fn round(batch: u64) -> impl Iterator<Item = SweepAction> {
    let push = |batch, position| {
        SweepAction::Push((batch, position), (position == EXPIRING).then(|| nanos(TTL)))
    };
    let earlier = |rounds| batch.checked_sub(rounds * CLIENTS);
    (0..=EXPIRING)
        .map(move |position| push(batch, position))
        .chain(earlier(4).map(|batch| push(batch, EXPIRING)))
        .chain(earlier(6).filter(|batch| batch.is_multiple_of(2)).map(SweepAction::Delete))
        .chain([SweepAction::List])
}

fn run(number: u64, targets: &[Target], epoch: Instant, stop: &AtomicBool) -> Vec<SweepOp> {
    let mut targets = targets.iter().cycle();
    let mut send = |action| {
        std::thread::sleep(PAUSE);
        perform(targets.next().unwrap(), action, epoch)
    };
    let actions = (0..).flat_map(|turn| round(turn * CLIENTS + number));
    let mut done: Vec<_> =
        actions.take_while(|_| !stop.load(Ordering::Relaxed)).map(&mut send).collect();
    let start = Instant::now();
    loop {
        let last = send(SweepAction::LastList);
        let is_clean =
            last.listed.as_ref().is_some_and(|all| all.iter().all(|it| it.1 != EXPIRING));
        if is_clean || start.elapsed() > EXPIRY_LIMIT {
            done.push(last);
            return done;
        }
    }
}

fn perform(target: &Target, action: SweepAction, epoch: Instant) -> SweepOp {
    let groups = |more: &str| format!("/api/v1/groups?match[]={{job='swept'{more}}}");
    let request = match action {
        SweepAction::Push((batch, position), ttl) => {
            let ttl = ttl.map(|nanos| format!("{}ms", nanos / 1_000_000));
            let ttl = Vec::from_iter(ttl.as_deref().map(|ttl| ("X-Pushgateway-TTL", ttl)));
            http::request(
                "PUT",
                &format!("/metrics/job/swept/batch/{batch}/position/{position}"),
                &ttl,
                b"",
            )
        }
        SweepAction::Delete(batch) => {
            http::request("DELETE", &groups(&format!(",batch=~'{batch}'")), &[], b"")
        }
        SweepAction::List | SweepAction::LastList => http::request("GET", &groups(""), &[], b""),
    };
    let called = nanos(epoch.elapsed());
    let response =
        http::exchange(target.web, &request, CLIENT_TIMEOUT).ok().filter(|it| it.status == 200);
    let returned = nanos(epoch.elapsed());
    let index = response.as_ref().and_then(|it| it.header("X-Quorumgate-Index")?.parse().ok());
    let listed = response.and_then(|response| {
        let document: Value = serde_json::from_slice(&response.body).ok()?;
        let number = |group: &Value, label| group["labels"][label].as_str()?.parse().ok();
        let member = |group| number(group, "batch").zip(number(group, "position"));
        document["data"]["groups"].as_array()?.iter().map(member).collect()
    });
    SweepOp { action, called, returned, index, listed }
}
