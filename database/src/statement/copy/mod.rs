//! COPY: bulk import and export in PostgreSQL's formats or as SSIM.
//!
//! # COPY FROM
//!
//! Input is spooled as it arrives ([`formats`]). After the client has sent all of it, a thread converts the records into
//! commands ([`conversion`]) while the session decides them chunk by chunk ([`storing`]). Nothing is committed until every
//! command is decided. Bad input therefore stores nothing, and a slow client blocks no other session.
//!
//! `COPY schedule` first recognises its file, and reads the rows of a CSV file or a workbook ([`schedule_file`]). Each sheet then
//! takes the same path, except that the flights of all sheets are merged together, unless they are a planner's edits.
//!
//! # COPY TO
//!
//! Rows are encoded one batch at a time as the client consumes them ([`export`]). An SSIM file or a set of messages is
//! spooled first, so that a failed export sends nothing. The endless streams of SUBSCRIBE are in
//! [`crate::statement::subscriptions`].

mod commands;
mod conversion;
mod copy_in;
mod export;
pub(crate) mod formats;
mod schedule_file;
mod storing;

pub(crate) use commands::chunk::CarrierPeriod;
pub(crate) use commands::leg_warnings::{LegList, SuspiciousLegs};
pub(crate) use commands::sink::CommandSink;
pub(crate) use commands::unregistered_airports::MaintenanceAirports;
pub(crate) use copy_in::{CopyIn, complete_copy, copy_from, finish_copy};
pub(crate) use export::output::copy_to;
pub(crate) use storing::parts::CompleteCopy;
