//! COPY: bulk import and export in PostgreSQL's formats or as SSIM.
//!
//! # COPY FROM
//!
//! Input is spooled as it arrives ([`spool`]). After the client has sent all of it, a thread converts the records into
//! commands ([`input`]) while the session decides them chunk by chunk ([`store`]). Nothing is committed until every
//! command is decided. Bad input therefore stores nothing, and a slow client blocks no other session.
//!
//! `COPY schedule` first recognises its file, and reads the rows of a CSV file or a workbook ([`schedule`]). Each sheet then
//! takes the same path.
//!
//! # COPY TO
//!
//! Rows are encoded one batch at a time as the client consumes them ([`output`]). The endless streams of SUBSCRIBE are
//! in [`crate::statement::subscriptions`].

mod airplane_rotations;
mod binary;
mod copy_in;
mod encoding;
#[cfg(any(fuzzing, clippy))]
pub(crate) mod fuzzing;
mod header;
mod identity;
pub(crate) mod input;
mod leg_rotations;
mod leg_warnings;
mod listed_legs;
mod messages;
mod moved_legs;
mod on_conflict;
pub(crate) mod output;
mod record;
mod refusals;
mod rotation_names;
mod schedule;
mod sink;
pub(crate) mod spool;
mod ssim;
mod store;
mod table;
mod table_rows;
mod warnings;

pub(crate) use copy_in::{CompleteCopy, CopyIn, complete_copy, copy_from, finish_copy};
pub(crate) use leg_warnings::{SuspiciousLegs, offset_warning};
pub(crate) use output::copy_to;
pub(crate) use sink::CommandSink;
pub(crate) use warnings::{MaintenanceAirports, ground_times_given};
