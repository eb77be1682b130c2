//! The read side of Rotabase: tables projected from the event log, and the SQL engine that queries them.
//!
//! This crate only re-exports the four crates that implement it: `rotabase-values`, `rotabase-projection`,
//! `rotabase-executor` and `rotabase-sql`.
//!
//! # Stages of a query
//!
//! 1. [`sql`] parses the text and binds it into a typed [`plan`], with PostgreSQL's names, types, coercions and errors.
//! 2. [`optimize`] orders joins and chooses access paths: a key lookup, an index range, a maintained count or a scan.
//! 3. [`exec`] runs the plan in batches of rows against one consistent snapshot.
//!
//! A relation is either a [`projection`] or a virtual table of the [`catalog`]. Both implement the same trait.
//! [`types`] provides PostgreSQL's data types, functions, operators and casts.
//!
//! The read side also binds statements that write and converts their rows into commands ([`tables::command`]). The
//! database crate submits those commands.
//!
//! # Boundaries
//!
//! The read side does not depend on sockets or Raft. It receives committed log entries through the engine's feed trait.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release. The exception is the types that `rotabase-database` documents,
//! such as `SqlError`. That crate's documentation states the promise for them.

pub use rotabase_executor::{
    as_of, budget, entry_cache, exec, optimize, plan, relation, subscription, tables, temporary,
};
pub use rotabase_projection::{column, memory_pool, statistics};
pub use rotabase_sql::{self as sql, catalog};
pub use rotabase_values::{self as types, error};

/// The tables that are derived from the feed. Their storage layout is visible only to the crates of the read side.
pub mod projection {
    pub use rotabase_projection::history::assignment_events;
    pub use rotabase_projection::readers::without_readers;
    pub use rotabase_projection::violations::ViolationScan;
    pub use rotabase_projection::{
        AirplaneLegs, AirplaneMaintenance, AirplaneRow, AirplaneViolation, AirportMinimum,
        AirportMinimums, AirportRow, AssignedRotation, CHANGES_MAX, Changes, Count, Days,
        DesignatorLegs, DesignatorViolation, Ends, EntryVersion, Estimates, FoldCaches, Folded,
        HiddenLeg, HistoryChange, IdempotencyKey, KeyUse, LegCommits, LegIdChanges, LegOwner,
        LegReader, LegRow, LogComparison, MaintenanceProblem, MaintenanceViolation,
        NEW_VIOLATIONS_MAX, NewLegIds, OnFailure, OtherEnds, PACKED_BYTES_DEFAULT,
        PAST_BYTES_DEFAULT, PAST_STORES_MAX, PROJECTION_VERSION, PastError, PastScope, Period,
        ProjectionOptions, ProjectionStatus, Projections, Ready, Report, RequiredBy, Retention,
        Reversal, RotationLeg, RotationRow, ScenarioRow, Since, Snapshot, Stepped, TURN_RULES,
        TimeZones, TooManyWaiters, Touched, TurnRule, Verdict, ViolationListener, WaitGuard,
        charging_growth, child_part, compare_with_log, delete_projections, packed, part_of,
        past_directory, verify, verify_rows,
    };
}
