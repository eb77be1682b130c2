//! Tests of the reader of sheets through its public API.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod days;
mod hostile;
mod notations;
mod workbooks;
