//! A follower that lacks many large entries returns over slow links with deep queues.

use std::fmt::Write as _;
use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::net::shape::Shape;
use crate::random::Random;
use crate::support::http;
use crate::world::World;

/// The follower, and the delay of each packet in milliseconds.
pub(super) struct SlowCatchUp(pub(super) Targets, pub(super) u64);

/// Adds 10 MB to the log. Their type conflicts with a stored one, so the workload's scrapes stay small.
fn fill_log(world: &World) -> Result<(), String> {
    let web = world.network.web(world.leader().ok_or("there is no leader")?);
    let push = |group: &str, body: &str, expected: u16| {
        let target = format!("/metrics/job/harness/group/{group}");
        let response = http::send(web, "PUT", &target, body.as_bytes(), Duration::from_secs(10))?;
        if response.status == expected { Ok(()) } else { Err(response.text()) }
    };
    push("typed", "# TYPE bulk gauge\nbulk 1\n", 200)?;
    let (mut body, mut random) = ("# TYPE bulk counter\n".to_owned(), Random::new(0));
    for _ in 0..5000 {
        let _ =
            writeln!(body, "bulk{{pad=\"{}\"}} 1", format!("{:016x}", random.next()).repeat(62));
    }
    (0..2).try_for_each(|_| push("bulk", &body, 400))
}

impl Nemesis for SlowCatchUp {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        self.0.resolve(world)?;
        world.kill(self.0.holder, &self.0.on);
        fill_log(world)?;
        let shape = Shape {
            kilobits: Some(20_000),
            deep_queue: true,
            delay_ms: self.1,
            ..Shape::default()
        };
        (0..world.founders).try_for_each(|number| world.shape(self.0.holder, number, shape))?;
        world.revive(self.0.holder, &self.0.on);
        Ok(Affected::on(self.0.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        match (0..world.founders).map(|number| world.network.shaped(number)).sum::<u64>() {
            ..1000 => Err("the catch-up did not fill a queue".to_owned()),
            packets => Ok(format!("{packets} packets waited")),
        }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        (0..world.founders).for_each(|number| world.unshape(self.0.holder, number));
        world.revive(self.0.holder, &self.0.on);
        Ok(())
    }
}
