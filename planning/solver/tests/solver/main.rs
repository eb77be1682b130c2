//! Tests of the solver through its public API.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod brute_force;
mod curfews;
mod season;
