//! Writing: INSERT, UPDATE and DELETE as commands to aggregates.
//!
//! The rows that a statement works on come from its plan, like a query's; each becomes commands
//! ([`rotabase_queries::tables::command`]); all commands are decided before any is stored. What was read may have
//! changed by the time the aggregate decides. Then the aggregate says so, and the statement is computed again
//! ([`recompute`]): an UPDATE never overwrites what it has not seen.

mod cascade;
mod change;
mod flown;
mod insert;
mod parts;
mod recompute;
mod rows;
mod series;
mod submit;
mod target;
mod truncate;
mod with;

pub(crate) use cascade::missing_cascade;
pub(crate) use change::update_or_delete;
pub(crate) use flown::{SEVERAL, keep_flown};
pub(crate) use insert::insert;
pub(crate) use parts::StatementParts;
pub(crate) use recompute::{in_one_write, recompute_if_late};
pub(crate) use series::{insert_series, takes_series};
pub(crate) use submit::send;
pub(crate) use truncate::truncate;
pub(crate) use with::{needs_open_write, run_all_parts};
