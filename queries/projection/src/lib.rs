//! Projections: the tables that queries read, derived from the committed events of the feed. This crate applies events
//! to rows, maintains violations and histories, and stores the result in RocksDB. It is independent of SQL, sessions
//! and replication.
//!
//! *Folding* means applying events, in order, to the projection rows. The *feed* delivers each shard's committed log
//! entries in order.
//!
//! # From event to query
//!
//! 1. The follower ([`Projections`]) reads committed entries from the feed, shard by shard.
//! 2. The [`fold`] turns each event into row changes. It is pure and generic over [`rows`], and reads its own unwritten
//!    changes from the [`batch`](store::batch), or from an [`overlay`](store::overlay) in an open transaction. Large batches take a faster path
//!    that produces the same rows (`fold/bulk/`).
//! 3. The [`store`] writes the batch atomically: rows, violations, counts and the log position of each shard. Each
//!    event therefore takes effect exactly once, even if it is delivered again. The batch is readable from the
//!    write buffer at once, and reaches the disk later.
//! 4. When no transaction is partially applied (`follower/partial_transactions.rs`), a new [`Snapshot`] is published and the
//!    readers waiting for its positions are woken.
//! 5. Statements read snapshots through the SQL relations or typed lookups ([`lookup`]).
//!    Time-travel queries read a reconstructed snapshot ([`past`]).
//!
//! # Invariants
//!
//! - The rows depend only on the set of applied entries, which the positions and the [waiting entries](waiting_entries)
//!   identify. Crashes and the interleaving of shards have no effect. Rebuilding a store produces the same bytes.
//! - A published snapshot contains all of a transaction or none of it.
//! - After every batch, the maintained violations equal those [recomputed](mod@verify) from scratch.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

// # Layers
//
// Each layer imports only from those below it, which `tidy.rs` enforces.
//
// | Module | Purpose |
// | --- | --- |
// | `projections` | The thread that keeps a node's store current, and the readers that wait for it |
// | `verify` | The offline check, with its own computation of all violations |
// | `past` | Time travel |
// | `follower` | Reads the feed, and applies whole transactions in batches |
// | `uncommitted` | Events on top of a snapshot: transactions, scenarios and trials |
// | `verdict` | The violations that a change introduced and ended |
// | `fold` | Turns events into row changes |
// | `violations` | Reads and describes the stored violations |
// | `lookup` | Typed reads of a snapshot |
// | `history` | The indexes of the log |
// | `rules` | The validation rules |
// | `statistics` | Samples for the optimiser |
// | `store` | RocksDB, the write buffer, the caches and snapshots |
// | `packed` | Compressed copies of tables in memory |
// | `layout` | Keys, rows and their encodings |
// | `resources` | Memory budgets and threads |

mod fold;
mod follower;
mod layout;
mod lookup;
pub mod packed;
mod past;
mod projections;
mod resources;
mod rules;
pub mod statistics;
mod store;
#[cfg(test)]
mod tests;
mod uncommitted;
mod verify;

// The storage layout and the building blocks of queries, for the other crates of the read side.
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod violations;

pub use fold::caches::FoldCaches;
pub use follower::Folded;
pub use follower::log_check::{LogComparison, compare_with_log};
pub use follower::new_violations::{NEW_VIOLATIONS_MAX, ViolationListener};
pub use follower::waiting_entries;
pub use history::{HistoryChange, IdempotencyKey, KeyUse, Retention, Touched};
pub use layout::count::{Count, Estimates};
pub use layout::days::Days;
pub use layout::row::{
    AirplaneRow, AirportRow, LegOwner, LegRow, LegState, RotationLeg, RotationRow,
};
pub use layout::{column, count, encoded, key, row, rows};
pub use lookup::DesignatorLegs;
pub use lookup::changes::{CHANGES_MAX, Changes, Since, child_part, part_of};
pub use lookup::flights;
pub use lookup::leg_ids::{HiddenLeg, LegIdChanges, NewLegIds};
pub use lookup::leg_reader::LegReader;
pub use lookup::scenarios::{EntryVersion, ScenarioRow};
pub use lookup::time_zones::TimeZones;
pub use past::{PAST_BYTES_DEFAULT, PAST_STORES_MAX, PastError};
pub use past::{PastKey, PastScope};
pub use projections::waiters::{Ready, TooManyWaiters, WaitGuard};
pub use projections::{
    OnFailure, ProjectionOptions, ProjectionStatus, Projections, Stepped, delete_projections,
    past_directory,
};
pub use resources::{memory, memory_pool, readers};
pub use rules::assignment::{AssignedRotation, Ends};
pub use rules::children::AirportMinimums;
pub use rules::conflicts::{AirplaneViolation, DesignatorViolation};
pub use rules::maintenance::{AirplaneLegs, MaintenanceProblem, MaintenanceViolation, Period};
pub use rules::maintenance_rows::AirplaneMaintenance;
pub use rules::short_turn::{AirportMinimum, RequiredBy, ShortTurn, days_and_rest};
pub use rules::turn_rules::{NamedLeg, TURN_RULES, TurnRule};
pub use rules::turn_violation::{TurnAirplane, TurnViolation, check_turn};
pub use rules::{assignment, children};
pub use store::PROJECTION_VERSION;
pub use store::checked_overlay::{GrowthCheck, charging_growth};
pub use store::packed_cache::PACKED_BYTES_DEFAULT;
pub use store::snapshot::Snapshot;
pub use store::{packed_loader, snapshot};
pub use uncommitted::commits::Commits;
pub use uncommitted::trial::{OtherEnds, violations_between};
pub use uncommitted::{LegCommits, Reversal};
pub use verdict::Verdict;
pub use verify::{Report, verify, verify_rows};
