//! Collects the commands, bad records and warnings that a conversion produces.

pub(super) mod chunk;
pub(super) mod leg_warnings;
mod refusals;
pub(super) mod sink;
pub(super) mod unregistered_airports;
