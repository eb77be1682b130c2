//! Formats numbers, times and addresses, and describes tables. This layer runs no statements.

mod address;
mod kinds;
mod numbers;
mod optional;
mod tables;
pub(crate) mod time;

pub(crate) use address::{Address, SCENARIO_PREFIX, encoded};
pub(crate) use kinds::{KINDS, ViolationKind};
pub(crate) use numbers::{Digest, checksum, counted, grouped};
pub(crate) use optional::{blank_if_none, or_blank};
pub(crate) use tables::{description, plan_tables};
pub(crate) use time::{minutes, shift};
