//! Transfers leadership through the admin API.

use std::time::Duration;

use super::{Affected, InjectError, Nemesis};
use crate::support::{eventually, http};
use crate::world::World;

const LIMIT: Duration = Duration::from_secs(5);

/// Makes this replica the leader.
pub(super) fn transfer_to(world: &World, number: usize) -> Result<(), String> {
    let target = format!("/api/v1/admin/leader/transfer?member={}", world.name(number));
    let mut last_response = "there is no leader".to_owned();
    let leads = eventually(LIMIT, || {
        let leader = world.leader()?;
        if leader == number {
            return Some(());
        }
        match http::send(world.network.web(leader), "PUT", &target, b"", LIMIT) {
            Ok(response) => {
                last_response = format!("{} {}", response.status, response.text().trim());
            }
            Err(err) => last_response = err,
        }
        None
    });
    leads.ok_or_else(|| format!("{} did not become leader: {last_response}", world.name(number)))
}

#[derive(Default)]
pub(super) struct Transfer {
    from: usize,
    last_response: String,
}

impl Nemesis for Transfer {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.from = world.await_leader(LIMIT).ok_or(InjectError::NoTarget)?;
        let response = http::send(
            world.network.web(self.from),
            "PUT",
            "/api/v1/admin/leader/transfer",
            b"",
            LIMIT,
        );
        self.last_response = match response {
            Ok(response) => format!("{} {}", response.status, response.text().trim()),
            Err(err) => err,
        };
        Ok(Affected::on(vec![self.from]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let to = eventually(LIMIT, || world.leader().filter(|leader| *leader != self.from));
        match to {
            Some(to) => Ok(format!("{} took over from {}", world.name(to), world.name(self.from))),
            None => Err(format!(
                "{} is still the leader: {}",
                world.name(self.from),
                self.last_response
            )),
        }
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}
