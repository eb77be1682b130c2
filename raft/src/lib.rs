//! Replicas agree: shards as Raft groups whose log is the event store.
//!
//! # The life of a command
//!
//! 1. [`Node::execute`] finds the shard of each aggregate ([`placement`]). A statement for one shard goes into the
//!    queue of that shard's leader task in one step; one for several goes the longer way of [`transactions`].
//! 2. The leader task takes what has queued, reads the aggregates that are not in memory, and decides command
//!    after command on the speculative state: what is committed, and what is on its way. The events of the whole
//!    batch are encoded into one entry.
//! 3. The entry is proposed to openraft, at most a few at a time. [`replica::log`] queues it for the engine's writer,
//!    where one sync makes the entries of many shards durable, while [`transport`] carries it to the other voters.
//!    Where there are no other voters and can be none, the leader task asks the writer itself (`replica/sole_voter.rs`).
//! 4. When a majority has it, each client is answered with versions and a position. A refusal that rested on
//!    something not yet committed waits for that, too.
//! 5. [`replica::state_machine`] applies it on every replica: it checks that the entry follows the one it was decided on,
//!    writes the index behind the log, and publishes it to the [`feed`].
//!
//! # Invariants
//!
//! - What was acknowledged is in the log of a majority. What was refused is in no log, or void in all.
//! - An entry counts only if it directly follows the one it was decided on. So versions have no gaps, even when a
//!   leader accepts a proposal after having refused the one before it.
//! - The times of an aggregate's events never go back. Those of a shard's entries do not either, but for outcomes, which
//!   carry the time at which their transaction was decided, and after a clock that was ahead (`leader/times.rs`).
//! - What is stored in several entries is prepared, decided in one log, and concluded (`transactions/commit.rs`): all
//!   of it happens or nothing, whatever crashes, and what nobody concludes `transactions/resolve.rs` does.
//! - A client that hears "nothing was stored" can rely on it; where nobody knows, it hears that.
//! - All queues are bounded, and every call returns within its deadline.
//!
//! # What this crate must never know
//!
//! SQL, projections, the domain's rules, and whether there is only one node.

pub mod cluster;
mod error;
pub mod feed;
mod hybrid_clock;
mod leader;
pub mod metrics;
pub mod net;
pub mod node;
pub mod placement;
pub mod remote;
pub mod replica;
pub mod request;
mod row_locks;
pub mod runtime;
mod shard;
pub mod storage;
pub mod transactions;
pub mod transport;

pub use error::{NodeError, WriteError};
pub use feed::row_subscription::RowSubscription;
pub use feed::subscription::Subscription;
pub use metrics::{COMMIT_BOUNDS_MICROSECONDS, NodeMetrics};
pub use node::computed::{Computed, Unstored};
pub use node::follower::is_follower;
pub use node::refound::{found_anew, origins};
pub use node::{Environment, Node, NodeConfig};
pub use replica::{config, type_config};
pub use request::{Decided, Outcome, Patience, Request, Subject};
pub use row_locks::held_rows::HeldRows;
pub use row_locks::{LockError, Row, RowLock};
pub use shard::ShardStatus;
pub use storage::committed_end::committed_end;
pub use storage::directory::DirectoryStore;
pub use transactions::key_locks::KeyLocks;
pub use transactions::write::{PIECE_REQUESTS_MAX, Write};
pub use transport::{router, simulated};
