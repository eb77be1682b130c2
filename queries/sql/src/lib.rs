//! The SQL front end, which turns statement text into a typed plan or a utility command.
//!
//! # Stages of a statement
//!
//! 1. [`parse`] tokenises the text once, folds the case of identifiers, and checks the size limits before any recursive
//!    code runs.
//! 2. `sqlparser` parses queries, INSERT, UPDATE and DELETE, with a custom dialect and after some token rewrites. Small
//!    hand-written parsers handle all other statements.
//! 3. [`bind`] resolves names in a [`Catalog`](crate::catalog::Catalog), chooses functions and casts, and infers
//!    parameter types. It returns a [`Bound`]: a query plan, a write or a utility statement.
//!
//! A text that differs from an earlier one only in its literals can skip all three stages with a [`Template`].
//!
//! Errors match PostgreSQL's in message, SQLSTATE, position and hint. No clause is silently ignored: unsupported syntax
//! fails with SQLSTATE 0A000, and a clause without effect has a warning in [`Remarks`].
//!
//! This crate does not execute plans or submit commands.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod bind;
mod bound;
pub mod catalog;
mod copy_options;
pub mod dump;
mod named_relations;
mod parse;
mod pgbench;
mod renamed_event;
mod shape;
mod statement;
mod template;
mod temporary;
mod topics;
mod utility;
mod version_conditions;
mod view_references;
mod view_text;

pub use bind::copy_schedule::selects_schedule;
pub use bind::hints::show_hint;
pub use bind::privileges::{RequiredPrivileges, Requirement};
pub use bind::query::house_rules::{bind_closures, check_house_rule};
pub use bind::query::lock_marker::LockingQueryId;
pub use bind::query::row_locking::{LockWait, LockedTable, RowLocking};
pub use bind::remarks::{Remarks, SettingCall, no_effect};
pub use bind::stored_view::{ResolvedQuery, check_replacement, resolve_view_query, view_columns};
pub use bind::temporary_view::{
    dependents_error, temporary_dependencies, with_temporary_dependents,
};
pub use bind::write::conditions::Overwrite;
pub use bind::{bind, bind_arguments, bind_with_privileges, bind_with_remarks};
pub use bound::*;
pub use copy_options::{
    ConflictAnswers, CopyColumns, CopyConflict, CopyFormat, CopyHeader, CopyOptions, MessageCopy,
    ScheduleExport, ScheduleLoad, SsimLoad,
};
pub(crate) use named_relations::{named_relations, qualified};
pub use parse::lex::{NAME_BYTES_MAX, STATEMENT_BYTES_MAX};
pub use parse::limits::{
    DEPTH_MAX, JOIN_CHAIN_MAX, LIST_ITEMS_MAX, NESTING_MAX, OPERATOR_CHAIN_MAX, PARSE_BYTES_MAX,
};
pub use parse::scan::normal_form::without_literals;
pub use parse::{parse, parse_retained, parse_within};
pub use pgbench::pgbench_hint;
pub use renamed_event::{EventNames, with_current_event_name};
pub use shape::{SHAPE_BYTES_MAX, Shape};
pub use statement::{Arguments, CopyDirection, Effect, ParsedStatement};
pub use template::{Template, depends_on_values, fill_slots, suits_all_values};
pub use temporary::{
    CreateTable, CreateTemporaryView, OnCommit, TemporaryCopy, TemporaryStatement,
};
pub use topics::LOADING_HINT;
pub use utility::*;
pub use view_references::{
    pin_built_in_columns, pin_columns, reads_view, rename_view_in, sees_new_column,
};

/// The items that only the tests need.
#[doc(hidden)]
pub mod internal {
    pub use crate::parse::operand::parse_simple_operand;
}
