//! The sizes and the disk speed of a test on real processes, as its seed chooses them.

use std::process::Command;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::command::{self, text};
use crate::random::SplitMix;
use crate::tool;

/// An `LD_PRELOAD` library that waits for `DELAY` microseconds before each sync.
const SLOW_SYNC: &str = r"
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) { usleep(DELAY); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(DELAY); return syscall(SYS_fdatasync, file); }
";

/// The conditions under which a workload runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The number of shards, from 1 to 16.
    pub shards: u16,
    /// The number of competing clients, from 2 to 40.
    pub clients: usize,
    /// The number of rotations for which they compete.
    pub rotations: u16,
    /// The time that each sync takes longer.
    pub sync_delay: Duration,
}

impl Shape {
    /// Returns a shape with few clients and an ordinary disk.
    pub const fn small(shards: u16) -> Self {
        Self { shards, clients: 4, rotations: 3, sync_delay: Duration::ZERO }
    }

    /// Draws a shape. It favours few shards, in which requests meet more often.
    pub fn draw(random: &SplitMix) -> Self {
        let shards = 1 + random.below(*random.pick(&[1, 4, 16]));
        Self {
            shards: u16::try_from(shards).expect("the shard count is small"),
            clients: 2 + random.index(39),
            rotations: *random.pick(&[2, 5, 30]),
            sync_delay: Duration::from_millis(*random.pick(&[0, 2, 10])),
        }
    }

    /// Returns a cluster without running nodes, which will have these shards and disks.
    pub fn cluster(&self) -> Cluster {
        let mut cluster = Cluster::start(0);
        command::init(&cluster.data(1), self.shards);

        if !self.sync_delay.is_zero() {
            let library = cluster.directory().join("slow_sync.so");
            let delay = format!("-DDELAY={}", self.sync_delay.as_micros());
            let mut compile = Command::new("cc");
            compile.args(["-shared", "-fPIC", &delay, "-xc", "-", "-o"]).arg(&library);
            tool::run(&mut compile, SLOW_SYNC).expect_success();
            cluster.set_variable("LD_PRELOAD", text(&library));
        }
        cluster
    }
}
