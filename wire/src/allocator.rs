//! The executable's allocator, and its options under a limit on the address space.

use std::env;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use rustix::process::{Resource, getrlimit};

/// RocksDB also uses this allocator. It returns the memory of a bulk load to the OS within ten seconds, whereas the
/// system allocator keeps it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The options that keep the allocator from mapping much more than it uses.
const FRUGAL_OPTIONS: [(&str, &str); 3] = [
    // An arena is never unmapped, and has 1 GiB by default.
    ("MIMALLOC_ARENA_RESERVE", "32MiB"),
    // A larger block gets its own mapping, which ends when the block is freed.
    ("MIMALLOC_ARENA_MAX_OBJECT_SIZE", "16MiB"),
    // By default, a large block that grows maps twice its new size.
    ("MIMALLOC_REMAP_THRESHOLD", "0"),
];

/// Prepares the allocator. Call it first, because it can restart the program in the same process.
pub(crate) fn configure() {
    let is_limited = |resource| getrlimit(resource).current.is_some();
    if is_limited(Resource::As) || is_limited(Resource::Data) {
        // If the restart fails, the program only maps more memory.
        let _ = restart_with_frugal_options();
    }
    rotabase_queries::memory_pool::set_allocator_purge(|| mimalloc::collect(true));
}

/// Sets the options that the environment lacks. That needs a restart, because the first arena precedes `main`.
fn restart_with_frugal_options() -> io::Result<()> {
    let is_missing = |(name, _): &(&str, &str)| env::var_os(name).is_none();
    let missing: Vec<_> = FRUGAL_OPTIONS.into_iter().filter(is_missing).collect();
    let mut arguments = env::args_os();
    let Some(name) = arguments.next().filter(|_| !missing.is_empty()) else { return Ok(()) };
    Err(Command::new(env::current_exe()?).arg0(name).args(arguments).envs(missing).exec())
}
