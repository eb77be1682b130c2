//! SQL, from text to a typed plan or a plain description of what to do.
//!
//! # The life of a statement
//!
//! 1. [`parse`] splits a text into tokens once. The limits are checked here, before anything recursive runs, and
//!    names are folded.
//! 2. Each statement goes to the parser that knows it: `sqlparser` with our dialect for queries, INSERT, UPDATE and
//!    DELETE, after some tokens have been rewritten; our own small parsers for all else.
//! 3. [`bind`] looks names up in a [`Catalog`](crate::catalog::Catalog), chooses functions and casts, finds the types
//!    of parameters, and makes a [`Bound`]: a plan, a change, or a utility statement.
//!
//! Errors are PostgreSQL's: message, SQLSTATE, position, and hint where it gives one. Nothing that is written in a
//! statement is ignored: what is not offered is refused with 0A000.
//!
//! This module must never know how plans are run or how commands reach their aggregates.

mod bind;
mod bound;
mod copy_options;
mod named_relations;
mod parse;
mod statement;
mod utility;

pub use bind::privileges::{RequiredPrivileges, Requirement};
pub use bind::query::lock_marker::LockingQueryId;
pub use bind::query::row_locking::{LockWait, LockedTable, RowLocking};
pub use bind::{bind, bind_arguments, bind_arguments_within, bind_with_privileges};
pub use bound::*;
pub use copy_options::{CopyColumns, CopyConflict, CopyFormat, CopyHeader, CopyOptions, SsimLoad};
pub(crate) use named_relations::{named_relations, qualified};
pub use parse::lex::{NAME_BYTES_MAX, STATEMENT_BYTES_MAX};
pub use parse::limits::{
    DEPTH_MAX, JOIN_CHAIN_MAX, LIST_ITEMS_MAX, NESTING_MAX, OPERATOR_CHAIN_MAX, PARSE_BYTES_MAX,
};
pub use parse::{parse, parse_within};
pub use statement::{Arguments, Effect, Statement};
pub use utility::*;
