//! Tests of single nodes and clusters through the crate's public API, on disk and on in-memory storage that can lose
//! unsynced writes.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod accounts;
mod clocks;
mod cluster;
mod deposed_leader;
mod diverged;
mod failover;
mod forwarding;
mod founder;
mod history;
mod membership;
mod open_prepares;
mod pacing;
mod pipelining;
mod read_values;
mod restart;
mod round_trips;
mod row_locks;
mod single_node;
mod sockets;
mod stalled_leader;
mod transactions;
mod versions;
mod world;
mod write_nodes;
