//! A small tmpfs in its own mount namespace, for disk-full tests.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::tool;

/// A small file system. It outlives the programs that use it and is removed when dropped.
#[derive(Debug)]
pub struct SmallDisk {
    /// The process that keeps the mount namespace alive.
    keeper: Child,
    directory: TempDir,
}

impl SmallDisk {
    /// Mounts a file system of the given size. Fails without the privilege to mount.
    pub fn new(megabytes: u32) -> Result<Self, String> {
        use std::io::Read as _;
        let directory = tempfile::tempdir().map_err(|error| error.to_string())?;
        let script =
            format!("mount -t tmpfs -o size={megabytes}m tmpfs \"$0\" && echo ready; read end");
        let mut keeper = Command::new("unshare")
            .args(["--mount", "sh", "-c", &script])
            .arg(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| error.to_string())?;
        let mut ready = [0; 5];
        let mut output = keeper.stdout.take().expect("piped");
        let told = output.read_exact(&mut ready);
        let disk = Self { keeper, directory };
        told.map_err(|_| "a disk in memory cannot be mounted: that takes root".to_owned())?;
        Ok(disk)
    }

    /// Returns the mount point inside the namespace.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Returns the path through which the test can access the file system from outside the namespace.
    pub fn seen_from_outside(&self) -> PathBuf {
        let inside = self.path().strip_prefix("/").expect("a temporary directory is absolute");
        PathBuf::from(format!("/proc/{}/root", self.keeper.id())).join(inside)
    }

    /// Returns a command that runs `program` inside the namespace.
    pub fn program(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--mount=/proc/{}/ns/mnt", self.keeper.id())).arg("--").arg(program);
        command
    }

    /// Fills the disk until only `megabytes` are free. [`SmallDisk::make_room`] undoes this.
    pub fn leave(&self, megabytes: usize) {
        let file = std::fs::File::options().create(true).append(true).open(self.filler());
        let mut file = file.expect("a file");
        loop {
            // Fill in small steps, because other programs are writing too.
            let more = self.free().saturating_sub(megabytes).min(8);
            if more == 0 {
                return;
            }
            std::io::Write::write_all(&mut file, &vec![0; more << 20]).expect("room");
        }
    }

    fn free(&self) -> usize {
        let mut df = self.program(Path::new("df"));
        df.args(["--output=avail", "--block-size=1M"]).arg(self.path());
        let free = tool::run(&mut df, "").expect_success();
        free.split_whitespace().last().and_then(|it| it.parse().ok()).expect("a number")
    }

    /// Frees the space that [`SmallDisk::leave`] filled.
    pub fn make_room(&self) {
        std::fs::remove_file(self.filler()).expect("some was taken");
    }

    fn filler(&self) -> PathBuf {
        self.seen_from_outside().join("filler")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = self.keeper.kill();
        let _ = self.keeper.wait();
    }
}
