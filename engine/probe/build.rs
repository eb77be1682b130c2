//! Announces that the build will compile RocksDB. Cargo repeats the warnings in later builds.

#[path = "src/lib.rs"]
pub mod probe;

use probe::Library;

const WAIT: &str = "The first build compiles RocksDB, which takes about 25 minutes on two cores";

fn main() {
    for name in probe::VARIABLES {
        println!("cargo:rerun-if-env-changed={name}");
    }

    match Library::select() {
        Library::System { header, .. } => println!("cargo:rerun-if-changed={}", header.display()),
        Library::Bundled => println!(
            "cargo:warning={WAIT}, because ROCKSDB_COMPILE is set or ROCKSDB_LIB_DIR is not."
        ),
        Library::Fallback { reason } => {
            println!("cargo:warning={WAIT}, because {reason}.");
            println!("cargo:warning=To avoid the wait, install a recent RocksDB (librocksdb-dev).");

            // A later installation must end the warnings. Watching a missing header would rerun every build.
            for directory in probe::include_directories() {
                println!("cargo:rerun-if-changed={}", directory.display());
            }
        }
    }
}
