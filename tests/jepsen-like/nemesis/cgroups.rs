//! Limits CPU time, memory or disk writes per second with cgroups v1.

use std::path::{Path, PathBuf};

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::net::cleanup::run_name;
use crate::world::World;

/// One replica's cgroup under one controller.
struct Cgroup(PathBuf);

impl Cgroup {
    fn new(controller: &str, number: usize) -> Result<Cgroup, InjectError> {
        let root = Path::new("/sys/fs/cgroup").join(controller);
        if !root.join("cgroup.procs").exists() || !root.join("release_agent").exists() {
            return Err(InjectError::Unsupported(format!(
                "the cgroup v1 controller `{controller}`"
            )));
        }
        let group = root.join(format!("{}-{}", run_name(std::process::id()), number + 1));
        std::fs::create_dir_all(&group).map_err(|err| InjectError::Unsupported(err.to_string()))?;
        Ok(Cgroup(group))
    }

    fn set(&self, file: &str, value: &str) -> Result<(), String> {
        std::fs::write(self.0.join(file), value).map_err(|err| format!("{file}: {err}"))
    }

    fn get(&self, file: &str) -> String {
        std::fs::read_to_string(self.0.join(file)).unwrap_or_default()
    }

    fn add_process(&self, world: &World, number: usize) -> Result<(), String> {
        let pid = world.replicas[number].pid().ok_or("the process is not running")?;
        self.set("cgroup.procs", &pid.to_string())
    }

    /// Moves the cgroup's processes back to the root cgroup, and removes it.
    fn release(&self) {
        for pid in self.get("cgroup.procs").lines() {
            // The process may have exited.
            drop(std::fs::write(self.0.with_file_name("cgroup.procs"), pid));
        }
        drop(std::fs::remove_dir(&self.0));
    }
}

fn cgroups(controller: &str, on: &[usize]) -> Result<Vec<Cgroup>, InjectError> {
    on.iter().map(|number| Cgroup::new(controller, *number)).collect()
}

pub(super) struct Cpu {
    hit: Targets,
    percent: u32,
}

impl Cpu {
    pub(super) fn new(hit: Targets, percent: u32) -> Cpu {
        Cpu { hit, percent }
    }
}

impl Nemesis for Cpu {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        for (group, number) in cgroups("cpu", &self.hit.on)?.iter().zip(&self.hit.on) {
            group.set("cpu.cfs_period_us", "100000")?;
            group.set("cpu.cfs_quota_us", &(self.percent * 1000).to_string())?;
            group.add_process(world, *number)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        let group = Cgroup::new("cpu", self.hit.on[0]).map_err(|_| "no cgroup")?;
        let stat = group.get("cpu.stat");
        let throttled = stat.lines().find_map(|line| line.strip_prefix("nr_throttled "));
        match throttled.and_then(|count| count.parse::<u64>().ok()).unwrap_or(0) {
            0 => Err("the process was never throttled".to_owned()),
            periods => Ok(format!("throttled in {periods} periods of 100 ms")),
        }
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        cgroups("cpu", &self.hit.on).into_iter().flatten().for_each(|group| group.release());
        Ok(())
    }
}

pub(super) struct Memory {
    hit: Targets,
    mebibytes: u32,
}

impl Memory {
    pub(super) fn new(hit: Targets, mebibytes: u32) -> Memory {
        Memory { hit, mebibytes }
    }
}

impl Nemesis for Memory {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        world.excuse(self.hit.holder, &self.hit.on);
        for (group, number) in cgroups("memory", &self.hit.on)?.iter().zip(&self.hit.on) {
            group.set("memory.limit_in_bytes", &format!("{}M", self.mebibytes))?;
            group.add_process(world, *number)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        world.poll();
        let group = Cgroup::new("memory", self.hit.on[0]).map_err(|_| "no cgroup")?;
        let hits: u64 = group.get("memory.failcnt").trim().parse().unwrap_or(0);
        let killed =
            self.hit.on.iter().filter(|number| !world.replicas[**number].is_running()).count();
        if hits == 0 && killed == 0 {
            return Err("the limit was never reached".to_owned());
        }
        Ok(format!("the limit was reached {hits} times, {killed} processes killed"))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        cgroups("memory", &self.hit.on).into_iter().flatten().for_each(|group| group.release());
        world.end_excuse(self.hit.holder);
        self.hit.on.iter().for_each(|number| world.launch(*number));
        Ok(())
    }
}

/// Limits the disk writes per second.
pub(super) struct SlowDisk {
    hit: Targets,
    writes: u32,
}

impl SlowDisk {
    pub(super) fn new(hit: Targets, writes: u32) -> SlowDisk {
        SlowDisk { hit, writes }
    }
}

impl Nemesis for SlowDisk {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.needs_disks().map_err(InjectError::Unsupported)?;
        self.hit.resolve(world)?;
        for (group, number) in cgroups("blkio", &self.hit.on)?.iter().zip(&self.hit.on) {
            let device =
                world.replicas[*number].disk.device().ok_or_else(|| "no device".to_owned())?;
            let limit = format!("{device} {}", self.writes);
            group.set("blkio.throttle.write_iops_device", &limit)?;
            group.add_process(world, *number)?;
        }
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        let group = Cgroup::new("blkio", self.hit.on[0]).map_err(|_| "no cgroup")?;
        let served = group.get("blkio.throttle.io_serviced");
        let writes = served.lines().find_map(|line| line.split(" Write ").nth(1));
        let writes = writes.and_then(|count| count.parse::<u64>().ok()).unwrap_or(0);
        // Less than one second's worth of writes was not throttled.
        if writes < u64::from(self.writes) {
            return Err(format!("only {writes} writes, below the limit of {}/s", self.writes));
        }
        Ok(format!("{writes} writes under the limit"))
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        cgroups("blkio", &self.hit.on).into_iter().flatten().for_each(|group| group.release());
        Ok(())
    }
}
