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
//!    changes from the [`batch`], or from an [`overlay`] in an open transaction. Large batches take a faster path
//!    that produces the same rows (`fold/bulk/`).
//! 3. The [`store`] writes the batch atomically: rows, violations, counts and the log position of each shard. Each
//!    event therefore takes effect exactly once, even if it is delivered again. The batch is readable from the
//!    [`write_buffer`] at once, and reaches the disk later.
//! 4. When no transaction is partially applied ([`partial_transactions`]), a new [`Snapshot`] is published and the
//!    readers waiting for its positions are woken.
//! 5. Statements read snapshots through the SQL relations or typed lookups ([`lookup`]).
//!    Time-travel queries read a reconstructed snapshot ([`past`]).
//!
//! # Invariants
//!
//! - The rows depend only on the set of applied entries, which the positions and the [waiting entries](waiting_entries)
//!   identify. Crashes and the interleaving of shards have no effect. Rebuilding a store produces the same bytes.
//! - A published snapshot contains all of a transaction or none of it.
//! - After every batch, the maintained violations equal those [recomputed](mod@recompute) from scratch.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release. Name the types that `rotabase-database` exposes through
//! `rotabase-queries`.

pub(crate) mod absent;
mod apply;
mod archive_wait;
mod background;
mod batch;
mod changes;
mod checked_overlay;
pub mod column;
mod commits;
mod dated_legs;
mod days;
mod deprecated;
mod flight_changes;
mod fold_pacing;
pub(crate) mod follower;
mod leg_ids;
mod log_check;
mod lookup;
mod maintenance_rows;
pub mod memory_pool;
mod nearby_rotations;
mod neighbours;
mod new_violations;
pub(crate) mod overlay;
pub mod packed;
mod packed_cache;
#[cfg(test)]
mod packed_loader_tests;
mod parallel;
mod partial_transactions;
mod past;
mod projections;
mod recompute;
mod resumed_transactions;
mod row_cache;
mod scenario_rows;
mod scenarios;
mod short_turn;
pub(crate) mod snapshot_caches;
mod sorted_changes;
pub mod statistics;
pub(crate) mod store;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_transactions;
mod time_zones;
mod turn_rules;
mod turn_violation;
mod uncommitted;
mod verify;
mod violation;
mod waiters;
mod write_buffer;
mod write_numbers;
mod zone_table;

// The storage layout and the building blocks of queries, for the other crates of the read side.
#[doc(hidden)]
pub mod assignment;
#[doc(hidden)]
pub mod children;
#[doc(hidden)]
pub mod count;
#[doc(hidden)]
pub mod encoded;
#[doc(hidden)]
pub mod finding;
#[doc(hidden)]
pub mod finding_lookup;
#[doc(hidden)]
pub mod finding_renderer;
#[doc(hidden)]
pub mod finding_scan;
#[doc(hidden)]
pub mod flights;
#[doc(hidden)]
pub mod fold;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod key;
#[doc(hidden)]
pub mod maintenance;
#[doc(hidden)]
pub mod memory;
#[doc(hidden)]
pub mod packed_loader;
#[doc(hidden)]
pub mod readers;
#[doc(hidden)]
pub mod row;
#[doc(hidden)]
pub mod rows;
#[doc(hidden)]
pub mod snapshot;
#[doc(hidden)]
pub mod trial;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod waiting_entries;

pub use assignment::{AssignedRotation, Ends, OtherEnds};
pub use changes::{CHANGES_MAX, Changes, Since, child_part, part_of};
pub use checked_overlay::{GrowthCheck, charging_growth};
pub use children::AirportMinimums;
pub use commits::Commits;
pub use count::{Count, Estimates};
pub use days::Days;
#[expect(deprecated, reason = "the types stay public")]
pub use deprecated::{ContinuityViolation, GroundTimeViolation, LegEdit};
pub use fold::caches::FoldCaches;
pub use follower::Folded;
pub use history::{HistoryChange, IdempotencyKey, KeyUse, Retention, Touched};
pub use leg_ids::{HiddenLeg, LegIdChanges, NewLegIds};
pub use log_check::entry_missing_from_log;
pub use lookup::DesignatorLegs;
pub use maintenance::{AirplaneLegs, MaintenanceProblem, MaintenanceViolation, Period};
pub use maintenance_rows::AirplaneMaintenance;
pub use new_violations::{NEW_VIOLATIONS_MAX, ViolationListener};
pub use packed_cache::PACKED_BYTES_DEFAULT;
pub use past::{PAST_BYTES_DEFAULT, PAST_STORES_MAX, PastError};
pub use past::{PastKey, PastScope};
pub use projections::{
    OnFailure, ProjectionOptions, ProjectionStatus, Projections, Stepped, delete_projections,
    past_directory,
};
pub use row::{AirplaneRow, AirportRow, LegOwner, LegRow, LegState, RotationLeg, RotationRow};
pub use scenarios::{EntryVersion, ScenarioRow};
pub use short_turn::{AirportMinimum, RequiredBy, ShortTurn, days_and_rest};
pub use snapshot::Snapshot;
pub use store::PROJECTION_VERSION;
pub use time_zones::TimeZones;
pub use turn_rules::{NamedLeg, TURN_RULES, TurnRule};
pub use turn_violation::{TurnAirplane, TurnViolation, check_turn};
pub use uncommitted::{LegCommits, Reversal};
pub use verdict::Verdict;
pub use verify::{Report, verify, verify_rows};
pub use violation::{AirplaneViolation, DesignatorViolation};
pub use waiters::{Ready, TooManyWaiters, WaitGuard};
