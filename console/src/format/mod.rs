//! Formats numbers, times and addresses. This layer runs no statements.

mod address;
mod numbers;
pub(crate) mod time;

pub(crate) use address::{Address, SCENARIO_PREFIX, encoded};
pub(crate) use numbers::{checksum, counted, grouped};
pub(crate) use time::{minutes, shift};
