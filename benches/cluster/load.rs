//! A cluster with stored groups, and the push load on it.

use std::time::Duration;

use crate::client::{Client, channel};
use crate::common::Effort;
use crate::common::payload::Body;
use crate::servers::load::{Pushes, Run, Turns, Until};
use crate::servers::usage::settle;
use crate::trio::{Leadership, Program, Trio};

/// Clients per connection to etcd. Its throughput is higher with fewer, multiplexed connections, so
/// one connection per client would be unfair.
const CLIENTS_PER_CHANNEL: usize = 16;

/// A cluster and the groups that are pushed to it.
pub(crate) struct Store {
    pub(crate) trio: Trio,
    pub(crate) pushes: Pushes,
}

impl Store {
    /// Starts a cluster of each program, and pushes `groups` groups to it.
    pub(crate) async fn pair(programs: &[Program; 2], body: &Body, groups: usize) -> [Store; 2] {
        let pair = [0, 1].map(|at| Store {
            trio: Trio::start(programs[at].clone(), &at.to_string()),
            pushes: Pushes::new(body, groups),
        });
        for store in &pair {
            store.change_all().await;
        }
        settle(&pair.each_ref().map(|store| store.trio.pids()).concat(), Duration::ZERO).await;
        pair
    }

    /// Pushes once to every group.
    pub(crate) async fn change_all(&self) {
        let until = Until::Pushes(self.pushes.groups);
        Load { target: Target::Leader, clients: 64, until }.run(self).await;
    }
}

/// The members that clients push to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Leader,
    Followers,
}

impl Target {
    fn members(self, leadership: Leadership) -> Vec<usize> {
        match self {
            Target::Leader => vec![leadership.leader],
            Target::Followers => leadership.followers(),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Target::Leader => "leader",
            Target::Followers => "followers",
        }
    }
}

/// The clients, their target and the duration of a load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) target: Target,
    pub(crate) clients: usize,
    pub(crate) until: Until,
}

impl Load {
    pub(crate) async fn run(self, Store { trio, pushes }: &Store) -> Run {
        let members = self.target.members(trio.wait_for_leader().await);
        pushes.run(clients(trio, &members, self.clients), self.until).await
    }

    /// Runs on each cluster in turn. The CPU time is the sum of its three members.
    pub(crate) async fn in_turns<const N: usize>(
        self,
        stores: &[Store; N],
        times: usize,
        effort: Effort,
    ) -> [Turns; N] {
        let pids = stores.each_ref().map(|store| store.trio.pids());
        let pause = Duration::from_millis(effort.pick(0, 400));
        Turns::take(pids, times, pause, async |at| self.run(&stores[at]).await).await
    }
}

/// Creates `count` clients, distributed round-robin over `members`.
pub(crate) fn clients(trio: &Trio, members: &[usize], count: usize) -> Vec<Client> {
    let mut channels = Vec::new();
    (0..count)
        .map(|at| {
            let addr = trio.addr(members[at % members.len()]);
            if trio.is_quorumgate() {
                return Client::open(true, addr);
            }
            // Consecutive clients use different members, so each member has its own channels.
            let shared =
                at % members.len() + at / CLIENTS_PER_CHANNEL / members.len() * members.len();
            while channels.len() <= shared {
                channels.push(channel(trio.addr(members[channels.len() % members.len()])));
            }
            Client::from_channel(&channels[shared])
        })
        .collect()
}
