//! Simulated power loss, using a small file system on a loop device.

use std::path::Path;

use super::super::error::Error;
use super::tool::{require_root, run};

const SIZE: &str = "1G";
/// Scripts that call `EXT4_IOC_SHUTDOWN` with NOLOGFLUSH, which aborts the journal without writing
/// it. This leaves what a disk that honors flushes would hold after a power failure.
const POWER_CUT_SCRIPTS: [[&str; 3]; 2] = [
    [
        "perl",
        "-e",
        "open(my $f, '<', $ARGV[0]) or die \"$!\\n\"; \
         my $flag = pack('I', 2); ioctl($f, 0x8004587d, $flag) or die \"$!\\n\";",
    ],
    [
        "python3",
        "-c",
        "import fcntl,os,struct,sys\n\
         f=os.open(sys.argv[1],os.O_RDONLY)\n\
         fcntl.ioctl(f,0x8004587d,struct.pack('I',2))",
    ],
];

/// The interpreter, flag and script of the first of [`POWER_CUT_SCRIPTS`] that can run here.
fn power_cut_script() -> Result<[&'static str; 3], Error> {
    let is_installed = |[program, ..]: &[&str; 3]| run(program, &["--version"]).is_ok();
    POWER_CUT_SCRIPTS.into_iter().find(is_installed).ok_or(Error::Needs("perl or python3"))
}

/// A mounted ext4 file system in an image file; unmounted on drop.
pub(super) struct Volume {
    image: String,
    pub(super) mount_point: String,
}

impl Volume {
    /// Checks that this process can create a volume, and has an interpreter to cut its power.
    pub(super) fn check_supported() -> Result<(), Error> {
        require_root()?;
        power_cut_script()?;
        let dir = std::env::temp_dir().join(format!("quorumgate-drill-{}", std::process::id()));
        let result = Volume::new(&dir).map(drop);
        // A leftover in the temporary directory is harmless.
        drop(std::fs::remove_dir_all(&dir));
        result
    }

    /// Creates and mounts a file system in `dir`.
    pub(super) fn new(dir: &Path) -> Result<Volume, Error> {
        let [image, mount_point] =
            ["image", "disk"].map(|name| dir.join(name).display().to_string());
        std::fs::create_dir_all(dir.join("disk"))?;
        let volume = Volume { image, mount_point };
        run("truncate", &["-s", SIZE, &volume.image])?;
        run("mkfs.ext4", &["-q", "-F", "-m", "0", &volume.image])?;
        volume.mount()?;
        Ok(volume)
    }

    fn mount(&self) -> Result<(), Error> {
        run("mount", &["-o", "loop", &self.image, &self.mount_point])
    }

    /// Discards all unsynced writes. The file system is unusable until `power_on`.
    pub(super) fn cut_power(&self) -> Result<(), Error> {
        let [program, flag, script] = power_cut_script()?;
        run(program, &[flag, script, &self.mount_point])
    }

    /// Mounts the file system again, replaying its journal.
    pub(super) fn power_on(&self) -> Result<(), Error> {
        run("umount", &[&self.mount_point])?;
        self.mount()
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Unmount lazily, in case it is busy. This fails harmlessly if it is not mounted.
        drop(run("umount", &["-l", &self.mount_point]));
    }
}
