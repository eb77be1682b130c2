//! The operating system's clock, random source and disks. The lower crates receive these through traits, so that tests
//! can simulate them.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use rotabase_engine::db::{Disk, DiskSpace};
use rotabase_engine::env::{Clock, Random};
use rotabase_queries::exec::Threads;
use tokio::runtime::{Handle, RuntimeFlavor};

/// The seconds from the Unix epoch to 2000-01-01 UTC.
pub(super) const UNIX_TO_2000_SECONDS: i64 = 946_684_800;

/// The system's wall clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_microseconds(&self) -> i64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        i64::try_from(since.as_micros()).unwrap_or(i64::MAX) - UNIX_TO_2000_SECONDS * 1_000_000
    }
}

/// Measures the space of the file system that contains a path.
#[derive(Clone, Debug)]
pub struct FileSystem(PathBuf);

impl FileSystem {
    /// Creates a handle for the file system of `path`, which need not exist yet.
    pub fn of(path: &Path) -> Self {
        Self(path.to_owned())
    }
}

impl Disk for FileSystem {
    fn space(&self) -> io::Result<DiskSpace> {
        let space = rustix::fs::statvfs(&self.0)?;
        let bytes = |blocks: u64| blocks.saturating_mul(space.f_frsize);
        // `f_bavail` excludes the blocks reserved for root.
        Ok(DiskSpace { total: bytes(space.f_blocks), free: bytes(space.f_bavail) })
    }
}

/// Returns whether two paths are on the same file system.
pub(crate) fn are_on_one_disk(one: &Path, other: &Path) -> bool {
    let device = |path| std::fs::metadata(path).map(|it: std::fs::Metadata| it.dev()).ok();
    device(one).is_some_and(|first| Some(first) == device(other))
}

/// The number of random words fetched per system call.
const STOCK_WORDS: usize = 128;

/// The operating system's cryptographically secure random source, buffered.
#[derive(Debug, Default)]
pub struct SystemRandom {
    stock: Mutex<Vec<u64>>,
}

impl Random for SystemRandom {
    fn next_u64(&self) -> u64 {
        let mut stock = self.stock.lock();
        if let Some(word) = stock.pop() {
            return word;
        }
        let mut bytes = [0; STOCK_WORDS * 8];
        getrandom::fill(&mut bytes)
            .expect("the operating system provides randomness, which secure keys require");
        stock.extend(bytes.as_chunks::<8>().0.iter().map(|word| u64::from_be_bytes(*word)));
        stock.pop().expect("the buffer was just filled")
    }
}

/// The threads of a Tokio runtime, whose workers must not block.
#[derive(Debug)]
pub(crate) struct TokioThreads;

impl Threads for TokioThreads {
    fn run_blocking(&self, work: &mut dyn FnMut()) {
        match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
            Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
            _ => work(),
        }
    }

    fn assert_may_block(&self) {
        // `block_on` panics within an asynchronous task.
        if let Ok(runtime) = Handle::try_current() {
            runtime.block_on(std::future::ready(()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_counts_from_2000() {
        let day = SystemClock.now_microseconds() / 86_400_000_000;
        assert!((9000..40_000).contains(&day), "{day} days since 2000-01-01");
    }

    #[test]
    fn random_words_do_not_repeat() {
        let random = SystemRandom::default();
        let mut words: Vec<u64> = (0..1000).map(|_| random.next_u64()).collect();
        words.sort_unstable();
        words.dedup();
        assert_eq!(words.len(), 1000);
    }
}
