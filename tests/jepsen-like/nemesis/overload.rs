//! Floods all replicas with pushes to a job that the checkers ignore.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use super::{Affected, InjectError, Nemesis};
use crate::support::http;
use crate::support::workers::Workers;
use crate::world::World;

const CLIENTS: usize = 600;
/// The series of one push: together, the clients send far more than fits into one request timeout.
const SERIES: usize = 3000;
const PATH: &str = "/metrics/job/overload";
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct Overload {
    clients: Workers<usize>,
}

impl Nemesis for Overload {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        let mut body = String::new();
        for series in 0..SERIES {
            let _ = writeln!(body, "load{{n=\"{series}\"}} 1");
        }
        let request = Arc::new(http::request("PUT", PATH, &[], body.as_bytes()));
        for client in 0..CLIENTS {
            let (web, request) = (world.network.web(client % world.founders), Arc::clone(&request));
            self.clients.repeat(PAUSE, move || {
                let response = http::exchange(web, &request, TIMEOUT);
                usize::from(response.is_ok_and(|response| response.status == 503))
            });
        }
        Ok(Affected::on(world.running()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        match self.clients.stop().iter().flatten().sum::<usize>() {
            0 => Err("no push got 503".to_owned()),
            count => Ok(format!("{count} pushes got 503")),
        }
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}
