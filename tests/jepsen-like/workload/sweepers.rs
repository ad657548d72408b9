//! Clients beside the load, with a job of their own, whose groups expire or go by a selector.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{PATIENCE, Target, nanos};
use crate::history::sweeps::{Deed, Sweep};
use crate::support::http;

const CLIENTS: u64 = 3;
const PAUSE: Duration = Duration::from_millis(60);
const TTL: Duration = Duration::from_secs(3);
/// The place in a batch of the group that expires.
const MORTAL: u64 = 2;
/// How long the last of these may take to go.
const END_LIMIT: Duration = Duration::from_secs(20);

/// They are at work until they are stopped or dropped.
pub(crate) struct Sweepers {
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Vec<Sweep>>>,
}

impl Sweepers {
    pub(crate) fn start(targets: &[Target], epoch: Instant) -> Sweepers {
        let stop = Arc::<AtomicBool>::default();
        let start = |number| {
            let (targets, stop) = (targets.to_vec(), Arc::clone(&stop));
            std::thread::spawn(move || run(number, &targets, epoch, &stop))
        };
        Sweepers { clients: (0..CLIENTS).map(start).collect(), stop }
    }

    /// Takes until nothing is left to expire.
    pub(crate) fn stop(mut self) -> Vec<Sweep> {
        self.stop.store(true, Ordering::Relaxed);
        self.clients.drain(..).flat_map(|client| client.join().unwrap()).collect()
    }
}

impl Drop for Sweepers {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Makes a batch, renews the deadline in an earlier one, and deletes every other one.
fn round(batch: u64) -> impl Iterator<Item = Deed> {
    let push = |batch, place| Deed::Push((batch, place), (place == MORTAL).then(|| nanos(TTL)));
    let earlier = |rounds| batch.checked_sub(rounds * CLIENTS);
    (0..=MORTAL)
        .map(move |place| push(batch, place))
        .chain(earlier(4).map(|batch| push(batch, MORTAL)))
        .chain(earlier(6).filter(|batch| batch.is_multiple_of(2)).map(Deed::Delete))
        .chain([Deed::List])
}

fn run(number: u64, targets: &[Target], epoch: Instant, stop: &AtomicBool) -> Vec<Sweep> {
    let mut targets = targets.iter().cycle();
    let mut ask = |deed| {
        std::thread::sleep(PAUSE);
        perform(targets.next().unwrap(), deed, epoch)
    };
    let deeds = (0..).flat_map(|turn| round(turn * CLIENTS + number));
    let mut done: Vec<_> =
        deeds.take_while(|_| !stop.load(Ordering::Relaxed)).map(&mut ask).collect();
    let begun = Instant::now();
    loop {
        let last = ask(Deed::LastList);
        let is_clean = last.listed.as_ref().is_some_and(|all| all.iter().all(|it| it.1 != MORTAL));
        if is_clean || begun.elapsed() > END_LIMIT {
            done.push(last);
            return done;
        }
    }
}

fn perform(target: &Target, deed: Deed, epoch: Instant) -> Sweep {
    let groups = |more: &str| format!("/api/v1/groups?match[]={{job='swept'{more}}}");
    let request = match deed {
        Deed::Push((batch, place), ttl) => {
            let ttl = ttl.map(|nanos| format!("{}ms", nanos / 1_000_000));
            let ttl = Vec::from_iter(ttl.as_deref().map(|ttl| ("X-Pushgateway-TTL", ttl)));
            http::request(
                "PUT",
                &format!("/metrics/job/swept/batch/{batch}/place/{place}"),
                &ttl,
                b"",
            )
        }
        Deed::Delete(batch) => {
            http::request("DELETE", &groups(&format!(",batch=~'{batch}'")), &[], b"")
        }
        Deed::List | Deed::LastList => http::request("GET", &groups(""), &[], b""),
    };
    let called = nanos(epoch.elapsed());
    let answer = http::exchange(target.web, &request, PATIENCE).ok().filter(|it| it.status == 200);
    let returned = nanos(epoch.elapsed());
    let index = answer.as_ref().and_then(|it| it.header("X-Quorumgate-Index")?.parse().ok());
    let listed = answer.and_then(|answer| {
        let document: Value = serde_json::from_slice(&answer.body).ok()?;
        let number = |group: &Value, label| group["labels"][label].as_str()?.parse().ok();
        let member = |group| number(group, "batch").zip(number(group, "place"));
        document["data"]["groups"].as_array()?.iter().map(member).collect()
    });
    Sweep { deed, called, returned, index, listed }
}
