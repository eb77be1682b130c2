//! Interrupts a program at a chosen storage operation: a sync, a rename or a deletion. It needs Linux and `cc`.

use std::process::Command;

use tempfile::TempDir;

use crate::files::in_repository;
use crate::tool;

/// The number of SIGKILL.
pub const KILL: u8 = 9;

/// The number of SIGTERM.
pub const TERMINATE: u8 = 15;

/// The compiled form of `interruption.c`.
#[derive(Debug)]
pub struct Interrupter(TempDir);

impl Interrupter {
    /// Compiles the library.
    pub fn build() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).arg(directory.path().join("library.so"));
        compiler.arg(in_repository("tests/src/interruption.c")).arg("-ldl");
        tool::run(&mut compiler, "").expect_success();
        Self(directory)
    }

    /// Makes `program` receive `signal` before its storage operation with this number, counted from 0.
    pub fn arm(&self, program: &mut Command, operation: usize, signal: u8) {
        let marker = self.0.path().join("fired");
        let _ = std::fs::remove_file(&marker);

        program.env("LD_PRELOAD", self.0.path().join("library.so")).env("INTERRUPT_MARKER", marker);
        program
            .env("INTERRUPT_AT", operation.to_string())
            .env("INTERRUPT_SIGNAL", signal.to_string());
    }

    /// Returns whether the last armed program has reached its operation.
    pub fn has_fired(&self) -> bool {
        self.0.path().join("fired").exists()
    }
}
