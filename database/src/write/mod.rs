//! The write side of a session: turns INSERT, UPDATE, DELETE and TRUNCATE into commands for aggregates.
//!
//! A statement's plan produces its input rows, and each row becomes commands ([`rotabase_queries::tables::command`]).
//! All commands are decided before any event is stored. If a row has changed since it was read, its aggregate rejects
//! the command and the statement is recomputed ([`recompute`]). An UPDATE therefore never overwrites a change that it
//! has not seen.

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
