//! Projections: tables folded from the feed, their violations, and the store that keeps them.
//!
//! # The life of a row
//!
//! 1. The follower ([`Projections`]) reads committed entries from the feed, shard by shard.
//! 2. The [`fold`] turns each event into changes of rows. It is pure and generic over [`rows`]; within a batch
//!    it sees its own changes through an [`overlay`].
//!    A batch of many events is folded as a whole, which gives the same rows (`fold/bulk/`).
//! 3. The batch goes to the [`store`] in one write: rows, violations, counts, and the position vector that says
//!    what they were folded from. Each event counts exactly once, however often it is delivered.
//! 4. A [`Snapshot`] of the new state is published once no transaction is folded in part ([`partial_transactions`]), and whoever
//!    waited for its positions is told.
//! 5. A snapshot of a past instant is replayed from the feed where it has to be ([`past`]).
//! 6. Statements read snapshots: through SQL's relations ([`tables`](crate::tables)) or by typed look-ups ([`lookup`]).
//!
//! # Invariants
//!
//! - The rows are a function of the entries that are folded, which the position vector and what is [waiting](waiting_entries) say:
//!   whatever the interleaving of shards, whatever crashed. Deleting a store and folding again gives the same bytes.
//! - What is published holds all of a transaction or nothing of it.
//! - Maintained violations equal recomputed ones ([`recompute`](mod@recompute)) after every event.
//!
//! # What this module must never know
//!
//! SQL text and plans, sessions, and how the feed comes about.

pub(crate) mod apply;
mod batch;
mod changes;
pub(crate) mod columns;
pub(crate) mod count;
pub(crate) mod finding;
pub(crate) mod flights;
pub(crate) mod flown;
pub(crate) mod fold;
mod fold_pacing;
pub(crate) mod follower;
pub(crate) mod history;
pub(crate) mod key;
mod leg_ids;
mod lookup;
mod merge;
mod new_violations;
mod overlay;
mod parallel;
mod partial_transactions;
mod past;
mod projections;
mod recompute;
pub(crate) mod row;
mod row_cache;
pub(crate) mod rows;
pub(crate) mod snapshot;
mod sorted_changes;
pub(crate) mod store;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_transactions;
mod time_zones;
pub(crate) mod verdict;
mod verify;
pub(crate) mod violation;
mod waiters;
pub(crate) mod waiting_entries;
mod zone_table;

pub use changes::{CHANGES_MAX, Changes, Since, part_of};
pub use count::{Count, Estimates};
pub use flown::{Ends, FlownRotation, OtherEnds};
pub use follower::Folded;
pub use history::{Change, Retention, Touched};
pub use leg_ids::{HiddenLeg, LegIdChanges, NewLegIds, key_lock_aggregate};
pub use lookup::DesignatorLegs;
pub use new_violations::{NEW_VIOLATIONS_MAX, ViolationListener};
pub use past::{PAST_BYTES_DEFAULT, PAST_STORES_MAX, PastError};
pub use projections::{
    OnFailure, ProjectionOptions, ProjectionStatus, Projections, Stepped, delete_projections,
    past_directory,
};
pub use recompute::{Violations, recompute};
pub use row::{AirplaneRow, AirportRow, LegOwner, LegRow, RotationLeg, RotationRow};
pub use snapshot::Snapshot;
pub use store::PROJECTION_VERSION;
pub use time_zones::TimeZones;
pub use verdict::Verdict;
pub use verify::{Report, verify};
pub use violation::{
    AirplaneViolation, ContinuityViolation, DesignatorViolation, GroundTimeViolation, RequiredBy,
    check_continuity, check_ground_time,
};
pub use waiters::{Ready, TooManyWaiters, WaitGuard};
