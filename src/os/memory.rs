//! How much memory this process uses, and how much Linux lets it use.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use procfs_core::process::MountInfo;
use procfs_core::{FromRead as _, ProcessCGroups};

/// The anonymous resident bytes, which the kernel cannot reclaim; 0 if they are unknown. Takes a few µs.
pub(crate) fn resident() -> u64 {
    static STATM: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/statm").ok());
    let pages = STATM.as_ref().and_then(|file| {
        let mut text = [0; 128];
        let len = file.read_at(&mut text, 0).ok()?;
        let mut fields = str::from_utf8(text.get(..len)?).ok()?.split(' ').map(str::parse::<u64>);
        fields.nth(1)?.ok()?.checked_sub(fields.next()?.ok()?)
    });
    pages.unwrap_or(0) * rustix::param::page_size() as u64
}

/// Finds the memory limit of this process.
pub(crate) struct LimitFiles {
    root: PathBuf,
    /// For each mounted hierarchy that can limit memory: whether it is version 2, the cgroup that the
    /// mount shows, and the mount point.
    mounts: Vec<(bool, PathBuf, PathBuf)>,
}

impl LimitFiles {
    /// `root` is the root of the file system.
    pub(crate) fn new(root: &Path) -> LimitFiles {
        let mount = |line: &str| {
            let mount = MountInfo::from_line(line).ok()?;
            let is_v2 = mount.fs_type == "cgroup2";
            let is_v1 = mount.fs_type == "cgroup" && mount.super_options.contains_key("memory");
            // procfs does not decode escapes, which the names of systemd's cgroups have.
            let unescape = |path: &str| path.replace(r"\040", " ").replace(r"\134", r"\");
            let mount_point = root.join(unescape(mount.mount_point.to_str()?.strip_prefix('/')?));
            (is_v1 || is_v2).then(|| (is_v2, unescape(&mount.root).into(), mount_point))
        };
        let mounts = read(&root.join("proc/self/mountinfo")).lines().filter_map(mount).collect();
        LimitFiles { root: root.to_owned(), mounts }
    }

    /// The lowest of the machine's memory, and the limits of this process's cgroup and its parents.
    pub(crate) fn limit(&self) -> Option<u64> {
        let mut limits =
            vec![number(&self.root.join("proc/meminfo"), "MemTotal:").map(|kib| kib << 10)];
        let cgroups = ProcessCGroups::from_file(self.root.join("proc/self/cgroup"));
        for (is_v2, shown, mount_point) in &self.mounts {
            let own = cgroups.iter().flatten().find_map(|cgroup| {
                let has_memory = cgroup.controllers.iter().any(|name| name == "memory");
                let is_mounted = if *is_v2 { cgroup.hierarchy == 0 } else { has_memory };
                let path = Path::new(&cgroup.pathname).strip_prefix(shown).ok()?;
                is_mounted.then(|| mount_point.join(path))
            });
            let own = own.as_ref().unwrap_or(mount_point);
            if *is_v2 {
                // Above `memory.high`, the kernel slows the process down until it fails its probes.
                for dir in own.ancestors().take_while(|dir| dir.starts_with(mount_point)) {
                    limits.extend(
                        ["memory.max", "memory.high"].map(|name| number(&dir.join(name), "")),
                    );
                }
            } else {
                limits.push(number(&own.join("memory.limit_in_bytes"), ""));
                limits.push(number(&own.join("memory.stat"), "hierarchical_memory_limit"));
            }
        }
        limits.into_iter().flatten().min()
    }
}

fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// The number in the first line that starts with `name`.
fn number(path: &Path, name: &str) -> Option<u64> {
    read(path)
        .lines()
        .find_map(|line| line.strip_prefix(name))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A machine has only one version of the memory controller, so these are copies of the kernel's files.
    #[test]
    fn finds_the_lowest_limit() {
        let v2 = "30 23 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate";
        let v1 = "9 8 0:9 / /cpu rw - cgroup cgroup rw,cpu\n7 8 0:7 /a\\134x2db /cg ro - cgroup cgroup rw,memory";
        let parent = "rss 1\nhierarchical_memory_limit 500\n";
        for (mounts, cgroup, files, expected) in [
            ("", "", &[][..], 2048),
            (v2, "0::/", &[("memory.max", "max\n")], 2048),
            (v2, "0::/", &[("memory.max", "700\n")], 700),
            (v2, "0::/", &[("memory.max", "700\n"), ("memory.high", "600\n")], 600),
            (
                v2,
                "0::/a/b:c",
                &[("a/b:c/memory.max", "900\n"), ("a/memory.max", "800\n"), ("b/memory.max", "1")],
                800,
            ),
            (v1, "4:memory:/a\\x2db", &[("memory.limit_in_bytes", "9223372036854771712\n")], 2048),
            (v1, "1:cpu:/\n4:memory:/a\\x2db/c\n0::/", &[("c/memory.stat", parent)], 500),
        ] {
            let root = tempfile::tempdir().unwrap();
            let proc = [
                ("../proc/self/mountinfo", mounts),
                ("../proc/self/cgroup", cgroup),
                ("../proc/meminfo", "MemTotal:   2 kB\n"),
            ];
            for (path, text) in proc.iter().chain(files) {
                let path = root.path().join("cg").join(path);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text).unwrap();
            }
            assert_eq!(LimitFiles::new(root.path()).limit(), Some(expected), "{files:?}");
        }
    }
}
