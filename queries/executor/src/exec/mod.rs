//! The query executor. It runs optimised plans in batches of rows, within a memory budget, and checks for cancellation
//! between batches.
//!
//! The binder has already resolved names and overloads, and table rows come from [`crate::relation::Relation`], so this
//! module deals with neither SQL text nor table storage.
//!
//! # Execution model
//!
//! [`Cursor::open`] compiles an optimised [`crate::plan::Plan`] into a tree of operators, substituting parameters and
//! other statement-level constants into the expressions. Each [`Cursor::next`] pulls one batch from the root, which
//! pulls from its inputs. A cursor is owned and `Send`, and only advances when called, so it can stay open as long as
//! its portal.
//!
//! The outer rows of correlated subqueries and lateral joins are passed down with each call and never stored in the
//! tree. One compiled tree therefore serves all rows of the outer query.
//!
//! Key lookups, short index ranges and maintained counts bypass the operator tree. [`direct`] recognises them at
//! planning time, and [`DirectPlan::run`] executes them on the caller's thread.
//!
//! # Stack usage
//!
//! Compilation and evaluation recurse over expressions and plans, so they must run on threads with [`EXEC_STACK_BYTES`]
//! of stack. Nesting too deep for that stack fails with 54001. Only [`DirectPlan::run`] is shallow enough for any
//! thread.

mod build;
mod builder;
mod calls;
mod columnar;
mod condition;
mod conflicts;
mod context;
mod cursor;
mod direct;
mod environment;
mod evaluator;
pub mod explain;
pub(crate) mod expression;
mod joined_reads;
mod key;
mod key_lookup;
mod large_values;
mod matched_versions;
mod operators;
mod position;
mod read_ahead;
mod reads;
mod row_reads;
mod row_table;
pub(crate) mod search;
mod spill;
mod tracked;

pub use condition::Condition;
pub use conflicts::{Conflict, ConflictCheck, Footprint, is_overtaken, touched};
pub use context::{BATCH_BYTES_MAX, BATCH_ROWS, Batch, ExecContext, Resources, Threads};
pub use cursor::Cursor;
pub use direct::{DIRECT_ROWS_MAX, DirectPlan, direct};
pub use evaluator::{Evaluator, evaluate};
pub use key_lookup::KeyLookup;
pub use matched_versions::Versioned;
pub use read_ahead::{ReadAhead, Remainder};
pub use reads::{
    AggregateKind, CONDITIONS_MAX, PartsRead, READ_AGGREGATES_MAX, READ_ROWS_MAX, ReadSet, Reads,
};
pub use rotabase_projection::memory::{Reservation, UNPOOLED_BYTES};
pub use rotabase_projection::readers::EXEC_STACK_BYTES;
pub use rotabase_values::context::{
    Cancel, EvalContext, Notifications, REQUESTED_SETTINGS_MAX, RequestedSetting,
    RequestedSettings, SETTINGS_BYTES_MAX, Settings, notifications, settings_too_long,
};
pub use row_reads::{Part, RowKeys};
pub use tracked::is_derived_from_legs;
