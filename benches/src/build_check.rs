//! Detects a server binary whose speed is not that of the shipped build.

use std::path::Path;
use std::process::Command;

use rotabase_tests::server::binary;
use rotabase_tests::tool;

use crate::report::Report;

/// Warns at once and in the report if the server or the baseline is a development build.
#[expect(clippy::print_stderr, reason = "the report appears only after all measurements")]
pub(crate) fn warn_if_unoptimised(baseline: Option<&Path>, report: &mut Report) {
    for program in [binary().as_path()].into_iter().chain(baseline) {
        let version = tool::run(Command::new(program).arg("--version"), "").expect_success();
        if let Some(line) = version.lines().find(|line| line.starts_with("development build")) {
            let warning = format!(
                "{} is a {line}, so its figures are too low; build it with `--release`",
                program.display()
            );
            eprintln!("WARNING: {warning}");
            report.note("WARNING", &warning);
        }
    }
}
