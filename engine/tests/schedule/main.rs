//! Tests of the schedule's domain rules, its encodings and the log entry format.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod arbitrary;
mod entry;
mod golden;
mod properties;
mod scripts;
