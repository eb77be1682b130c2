//! The entry point of the `rotabase` executable.

#[cfg(target_os = "linux")]
mod allocator;

use std::io::Write as _;
use std::process::ExitCode;

use rotabase::cli::{self, Arguments};

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    allocator::configure();

    match cli::run(Arguments::from_command_line()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}
