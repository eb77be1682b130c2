//! Integration tests of the log store: a model of the log, crashes, corruption, group commit, aggregates and rebuilds.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod aggregates;
mod corruption;
mod db;
mod derived;
mod file_boundaries;
mod identity;
mod log;
mod repair;
mod support;
mod writer;
