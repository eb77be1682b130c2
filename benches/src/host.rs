//! Describes the hardware and software that a report's figures depend on.

use std::process::Command;

use rotabase_tests::server::binary;
use rotabase_tests::tool;

use crate::report::Report;

/// Adds the command line, the hardware and the versions to the report's notes.
pub(crate) fn describe(report: &mut Report) {
    report.note("arguments", &std::env::args().skip(1).collect::<Vec<_>>().join(" "));
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let (model, memory) = (proc_field("cpuinfo", "model name"), proc_field("meminfo", "MemTotal"));
    report.note("host", &format!("{cores} cores of {model}, {memory} of memory"));
    for (name, program) in
        [("Rotabase", binary()), ("PostgreSQL", tool::postgres_program("postgres"))]
    {
        if let Ok(output) = Command::new(program).arg("--version").output() {
            let version = String::from_utf8_lossy(&output.stdout);
            report.note(name, &version.lines().collect::<Vec<_>>().join("; "));
        }
    }
}

/// Returns the first value with this name in a file of `/proc`.
fn proc_field(file: &str, name: &str) -> String {
    let text = std::fs::read_to_string(format!("/proc/{file}")).unwrap_or_default();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.split_once(':'));
    value.map_or("unknown", |(_, value)| value.trim()).to_owned()
}
