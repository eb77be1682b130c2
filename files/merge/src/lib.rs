//! The three-way merge of an SSIM file, a sheet or messages into a schedule that planners may have edited.
//!
//! ```text
//! records ──by flight──▶ legs ──flight──▶ changes to open legs ──▶ commands
//!                         ▲            ├▶ changes in rotations ──rotation──▶ commands
//!        last filing and stored legs   └▶ the new filing ──filing──▶ commands
//! ```
//!
//! Each flight stores the values from the last file (its filing). They are the merge base, which distinguishes the
//! new file's changes from the planners' edits. `flight` merges each flight, `doubts` decides its conflicts, and
//! `rotation` then applies the changes to legs in rotations.
//!
//! [`merge_file`], [`SheetMerge`] and [`merge_messages`] send their commands to a [`MergeSink`], and report the effects. The caller parses
//! the input, checks privileges and stores the commands. Exports read the filings through [`FiledAttributes`].
//!
//! "Laws" in `docs/reference/merging.md` lead to these choices:
//!
//! - A renumbered leg counts as a deletion and an entry, so that a file can reuse its number.
//! - A cancelled flight leaves the filing, so a leg that stays is a planner's. A derived id that no filing has ever
//!   contained counts as imported, because it comes from a dump or an old release.
//! - For a carrier without any legs, a file's deleted legs load again, because programs start afresh with DELETE.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod ad_hoc;
mod attributes;
mod boundary;
mod commands;
mod conflicts;
mod counts;
mod coverage;
mod doubts;
mod edits;
mod file;
mod filed_runs;
mod filing;
mod filing_history;
mod flight;
mod former_filing;
mod import;
mod known;
mod log_reader;
mod matching;
mod message_conflicts;
mod messages;
mod missed_changes;
mod moves;
mod offsets;
mod omissions;
mod options;
mod outcomes;
mod report;
mod retiming;
mod rotation;
mod sheet;
mod sheet_doubts;
mod sheet_flight;
mod violations;
mod warnings;
mod wiped;
mod wording;

pub use attributes::FiledAttributes;
pub use commands::MergeSink;
pub use conflicts::{Conflict, ConflictKind, Conflicts, Decision, FileQuestion};
pub use file::{BadRows, SsimFile, merge_file};
pub use filed_runs::{FiledRun, filed_seats};
pub use filing::filed_legs;
pub use messages::{MergedMessages, MessageRejection, merge_messages};
pub use offsets::with_offsets;
pub use omissions::{FlightList, Omissions, Span};
pub use options::FileOptions;
pub use report::{AffectedEdit, LegCounts, MergeReport};
pub use rotabase_executor::tables::affected_edits::EditOutcome;
pub use sheet::{CompleteSheet, SheetMerge, SheetSurvey};
pub use sheet_flight::{Assignment, SheetLeg};
pub use wording::describe;

/// The items that only the tests need.
#[doc(hidden)]
pub mod internal {
    pub use crate::filing::{FileLeg, dated, of as filing_of};
    pub use crate::rotation::{Replanned, RotationLegChange, replan};
}
