//! Tests of single nodes and clusters through the crate's public API, on disk and on in-memory storage that can lose
//! unsynced writes.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod accounts;
mod clocks;
mod cluster;
mod deciding;
mod failing;
mod forwarding;
mod growing;
mod history;
mod restarting;
mod series;
mod sockets;
mod transactions;
mod versions;
mod world;
