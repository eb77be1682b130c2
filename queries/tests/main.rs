//! Integration tests of the query engine. They form one executable, because shared code dominates the build time.

#![allow(clippy::unwrap_used, reason = "a test may unwrap")]

mod binding;
mod catalog;
mod common;
mod execution;
mod expressions;
mod hostile;
mod join_work;
mod nesting;
mod operands;
mod random_select;
mod read_ahead;
mod rewrites;
mod select;
mod spilling;
mod streaming_windows;
mod violation_work;
