//! Heals all faults, and decides whether the cluster is healthy.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::World;
use crate::nemesis::InjectError;
use crate::replica::StepId;
use crate::replica::status::{self, Status};
use crate::support::{eventually, http, process};

/// The group for the harness's own pushes, which the checkers ignore.
const PROBE: &str = "/metrics/job/harness";
/// Longer than a replica may take to return a 503, even with large bodies.
const SERVE_LIMIT: Duration = Duration::from_secs(5);

/// How long a fault that destroys a disk waits for the cluster to recover from earlier faults.
const SPARE_WAIT: Duration = Duration::from_secs(10);
/// How long healthy replicas may take to catch up: a few heartbeats, or more with large bodies.
const APPLY_WAIT: Duration = Duration::from_secs(2);

/// The replicas that served the harness's push and scrape after healing.
pub(crate) struct Service {
    /// The time until the last of them did, counted from the removal of the last spare if that is later.
    pub(crate) after: Duration,
    pub(crate) by: Vec<String>,
}

impl World {
    /// Heals every active fault, and starts the founders that are down.
    pub(crate) fn heal(&mut self) {
        self.poll();
        self.cuts.clear();
        self.apply_cuts().unwrap();
        let shaped: Vec<(StepId, usize)> = self.shapes.keys().copied().collect();
        for (holder, number) in shaped {
            self.unshape(holder, number);
        }
        let resets: Vec<(usize, StepId)> = self.resets.iter().copied().collect();
        for (number, holder) in resets {
            self.reset(holder, number, false).unwrap();
        }
        let holders: Vec<StepId> = self.excuses.keys().copied().collect();
        for holder in holders {
            self.end_excuse(holder);
        }
        for number in 0..self.count() {
            self.replicas[number].disk.unfreeze();
            self.replicas[number].disk.unfill();
            self.switches[number].off();
            if self.clock_library.is_some() {
                self.shift_clock(number, 0).unwrap();
            }
            self.replicas[number].down.clear();
            self.replicas[number].paused.clear();
            let pid = self.replicas[number].pid();
            process::signal("CONT", pid.as_slice());
        }
        (0..self.founders).for_each(|number| self.launch(number));
        // Mark the spare replicas for removal.
        self.replicas[self.founders..].iter_mut().for_each(|spare| spare.pending_removal = true);
    }

    /// Requests a member's removal, via another replica if it is the leader. `None` without a leader.
    pub(crate) fn request_removal(&self, number: usize) -> Option<String> {
        self.request_member_change("remove", number)
    }

    /// Requests a member's promotion, even beyond the target voter count. `None` without a leader.
    pub(crate) fn request_promotion(&self, number: usize) -> Option<String> {
        self.request_member_change("promote", number)
    }

    fn request_member_change(&self, verb: &str, number: usize) -> Option<String> {
        let leader = self.leader()?;
        let at = if leader == number { (leader + 1) % self.founders } else { leader };
        let target = format!("/api/v1/admin/member/{verb}?member={}", self.name(number));
        Some(match http::send(self.network.web(at), "PUT", &target, b"", SERVE_LIMIT) {
            Ok(response) => format!("{} {}", response.status, response.text().trim()),
            Err(err) => err,
        })
    }

    /// The status of every other running replica that responds.
    fn views_of_others(&self, number: usize) -> Vec<Status> {
        let others = self.running().into_iter().filter(|other| *other != number);
        others.filter_map(|other| self.status(other).ok()).collect()
    }

    /// Whether all other replicas with a leader list this one as a voter (`votes`) or as no member.
    pub(crate) fn agrees(&self, number: usize, votes: bool) -> bool {
        let name = self.name(number);
        let mut views = self.views_of_others(number);
        views.retain(|view| !view.leader.is_empty());
        let agrees =
            |view: &Status| if votes { view.has_voter(name) } else { !view.has_member(name) };
        !views.is_empty() && views.iter().all(agrees)
    }

    /// Removes the spares marked for removal, which overlapping faults may have prevented earlier. They
    /// keep running until then, because a majority may need them.
    fn remove_spares(&mut self) {
        for spare in self.founders..self.count() {
            if !self.replicas[spare].pending_removal {
                continue;
            }
            let views = self.views_of_others(spare);
            if views.iter().any(|view| view.has_member(self.name(spare))) {
                self.launch(spare);
                let response = self.request_removal(spare);
                if response.is_some_and(|response| response.starts_with("200 ")) {
                    self.replicas[spare].kill();
                    self.last_spare_removal = Instant::now();
                }
            } else if views.iter().any(|view| !view.leader.is_empty()) {
                // The spare may still be joining.
                self.replicas[spare].kill();
            }
        }
    }

    /// Checks that all founders are ready voters with the same leader.
    pub(crate) fn check_healthy(&self) -> Result<(), String> {
        let mut leaders = BTreeSet::new();
        let names: Vec<String> = (0..self.founders).map(|n| self.name(n).to_owned()).collect();
        for number in 0..self.founders {
            let name = self.name(number);
            status::ready(self.network.web(number))
                .map_err(|why| format!("{name} is not ready: {why}"))?;
            let Status { leader, term, .. } = self.with_voters(number, &names)?;
            leaders.insert((term, leader));
        }
        if leaders.len() > 1 {
            return Err(format!("the leaders are {leaders:?}"));
        }
        // A replica stays ready for a while without a leader.
        match leaders.first() {
            Some((term, leader)) if leader.is_empty() => Err(format!("no leader in term {term}")),
            // Ask the leader too: a rejoining replica becomes a learner before it is ready, and may itself
            // still report the membership with its former identity.
            Some((_, leader)) => match names.iter().position(|name| name == leader) {
                Some(number) => self.with_voters(number, &names).map(drop),
                None => Err(format!("the leader {leader} is not a founder")),
            },
            None => Ok(()),
        }
    }

    /// A replica's status, provided that it lists exactly `names` as voters and none as a learner.
    fn with_voters(&self, number: usize, names: &[String]) -> Result<Status, String> {
        let mut status = self.status(number)?;
        status.voters.sort();
        if status.voters != names {
            return Err(format!("{} lists the voters {:?}", self.name(number), status.voters));
        }
        // The voter with that name is then the former identity from a lost disk.
        if let Some(learner) = status.learners.iter().find(|learner| names.contains(learner)) {
            return Err(format!("{} still lists {learner} as a learner", self.name(number)));
        }
        Ok(status)
    }

    /// Checks that this founder serves a push and a scrape.
    fn serves(&self, number: usize) -> Result<(), String> {
        for (method, target) in [("PUT", PROBE), ("GET", "/metrics")] {
            let response = http::send(self.network.web(number), method, target, b"", SERVE_LIMIT)?;
            if response.status != 200 {
                let (name, text) = (self.name(number), response.text());
                return Err(format!("{method} {target} at {name}: {} {text}", response.status));
            }
        }
        Ok(())
    }

    /// Waits until the cluster is healthy and every founder serves requests.
    pub(crate) fn await_service(&mut self, limit: Duration) -> Result<Service, String> {
        let start = Instant::now();
        self.remove_spares();
        loop {
            self.await_healthy(limit.saturating_sub(start.elapsed()))?;
            let served: Result<(), String> =
                (0..self.founders).try_for_each(|number| self.serves(number));
            match served {
                Ok(()) => {
                    let by = (0..self.founders).map(|number| self.name(number).to_owned());
                    let after = start.max(self.last_spare_removal).elapsed();
                    return Ok(Service { after, by: by.collect() });
                }
                Err(why) if start.elapsed() > limit => {
                    return Err(format!("no service after {limit:?}: {}", why.trim()));
                }
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }

    /// Waits until one more disk may be lost, which requires all founders to hold all data. Losing a
    /// majority of disks at once legitimately loses acknowledged pushes.
    pub(crate) fn await_full_redundancy(&mut self) -> Result<(), InjectError> {
        // Waiting during another fault would only prolong it.
        let wait = if self.is_calm() { SPARE_WAIT } else { Duration::ZERO };
        self.await_healthy(wait).map_err(|_| InjectError::NoTarget)?;
        // A replica that was cut off a moment ago still reports itself healthy.
        self.await_applied(APPLY_WAIT).ok_or(InjectError::NoTarget)
    }

    /// Waits until every founder has reached the highest index that any has applied now.
    pub(super) fn await_applied(&self, limit: Duration) -> Option<()> {
        let applied = || {
            let views = (0..self.founders).map(|number| self.status(number).ok());
            views.map(|view| Some(view?.applied)).collect::<Option<Vec<u64>>>()
        };
        let goal = applied()?.into_iter().max()?;
        eventually(limit, || applied()?.into_iter().all(|one| one >= goal).then_some(()))
    }

    /// Whether no fault is active.
    fn is_calm(&self) -> bool {
        self.cuts.is_empty()
            && self.shapes.is_empty()
            && self.excuses.values().all(|(_, end)| end.is_some())
            && self.replicas.iter().all(|r| r.down.is_empty() && r.paused.is_empty())
            && self.running().into_iter().all(|number| number < self.founders)
    }

    /// Waits until the cluster is healthy, and returns how long that took.
    pub(crate) fn await_healthy(&mut self, limit: Duration) -> Result<Duration, String> {
        let start = Instant::now();
        loop {
            self.poll();
            let health = self.check_healthy();
            match health {
                Ok(()) => return Ok(start.elapsed()),
                Err(why) if start.elapsed() > limit => {
                    return Err(format!("not healthy after {limit:?}: {}", why.trim()));
                }
                Err(_) => {
                    self.remove_spares();
                    std::thread::sleep(Duration::from_millis(50));
                }
            }
        }
    }

    /// Waits until all founders have the same applied index, and returns each one's index and digest.
    pub(crate) fn await_converged(&self, limit: Duration) -> Result<Vec<(u64, String)>, String> {
        let mut last = Vec::new();
        let converged = eventually(limit, || {
            let views = (0..self.founders).map(|number| self.status(number));
            let views: Vec<_> = views.collect::<Result<_, _>>().ok()?;
            last = views.into_iter().map(|view| (view.applied, view.digest)).collect();
            last.iter().all(|(index, _)| *index == last[0].0).then_some(())
        });
        converged
            .map(|()| last.clone())
            .ok_or_else(|| format!("replicas stay at different indexes: {last:?}"))
    }
}
