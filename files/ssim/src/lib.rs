//! Reads and writes IATA SSIM chapter 7 files, the format in which airlines exchange schedules.
//!
//! Each flight leg record has 200 bytes and describes one leg over a period of operation. This crate converts between
//! records and dated legs. It does no I/O: `COPY ssim` in `rotabase-database` supplies the bytes and stores the legs.
//!
//! # Reading
//!
//! [`SsimReader`] accepts input in chunks of any size, and passes it through these modules:
//!
//! 1. `reader` splits the input into lines, and `line` normalises each line into a record.
//! 2. `grammar` checks the order and the serial numbers of the records.
//! 3. `leg_fields` parses a flight leg record (type 3). `leg_record` checks it against its carrier and the previous
//!    leg.
//! 4. `assembly` attaches the segment data (type 4), which yields a [`SsimRecord`].
//! 5. `expansion` turns that record into dated legs.
//!
//! The reader retains no legs, and about 100 bytes per record until the carrier block ends.
//!
//! A leg's day of origin is the local departure date of its flight's first leg, in either time mode.
//!
//! A deviation from the standard that has only one interpretation produces a [`SsimWarning`], or an error under
//! [`SsimOptions::strict`]. Ambiguous input is always an error. After an error the reader continues in order to report
//! other bad records, but returns no more legs and rejects the whole file.
//!
//! Rotabase's own limits have these error codes:
//!
//! | code | limit exceeded |
//! | --- | --- |
//! | `E010` | dated legs per file |
//! | `E011` | records deferred until a later record arrives |
//! | `E012` | segment data per leg |
//! | `E329` | days per period ([`PERIOD_DAYS_MAX`]) |
//!
//! # Writing
//!
//! [`SsimWriter`] takes the legs of one flight at a time, each with its [`SsimAttributes`]. `chain` joins the legs that
//! share a day of origin, `series` groups equal chains into periods and days of operation, `variations` numbers them,
//! and `writer` emits the records in local time or UTC. A leg that keeps its numbers survives a round trip with its id,
//! which is derived from the record ([`leg_id`]). A leg that SSIM cannot represent is omitted and reported.
//! [`ExportDefaults`] adapts the filed seats and terminals to a planner's edits, for files and messages.
//!
//! In both directions, the aircraft type `EQV` ("equipment varies") means a leg without an aircraft type.
//!
//! # Messages
//!
//! [`parse_messages`] reads SSM and ASM messages (chapters 4 and 5), [`MessageSchedule`] applies them to filed legs, and
//! [`MessageWriter`] writes the difference between two schedules as messages.
//!
//! # Stability
//!
//! This crate is public as `rotabase_database::ssim`, and that crate's section "Stability" applies.

mod assembly;
mod attributes;
mod carrier_record;
mod chain;
mod codeshare;
mod details;
mod error;
mod expansion;
mod export_defaults;
mod export_scope;
mod findings;
mod grammar;
mod grouping;
mod leg_fields;
mod leg_id;
mod leg_record;
mod line;
mod message;
mod operation;
mod operator;
mod reader;
mod record;
mod sections;
mod segment;
mod series;
mod skipped;
mod value;
mod variations;
mod waiting;
mod writer;

pub use attributes::{NoSsimAttributes, SsimAttributes};
#[doc(hidden)]
pub use carrier_record::CarrierBlock;
pub use carrier_record::SsimCarrier;
pub use details::SsimDetails;
pub use error::{ERRORS_MAX, SsimError, SsimRefused, SsimWarning};
pub use expansion::{PERIOD_DAYS_MAX, SsimRecord};
pub use export_defaults::{ExportDefaults, InvalidDefault};
#[doc(hidden)]
pub use export_scope::ExportScope;
pub use grouping::{FlightSeries, flight_series};
#[doc(hidden)]
pub use leg_id::has_id_of_its_day;
pub use leg_id::{flight_of_leg_id, leg_id, leg_id_bounds, named_leg_id};
pub use message::{
    FlightVersions, Instruction, LayeredLeg, Leftovers, MESSAGE_LEGS_MAX, MessageError,
    MessageErrorKind, MessageFindings, MessageOptions, MessageOutcome, MessageReport,
    MessageSchedule, MessageWriter, Messages, MessagesRefused, PlannerEdit,
    RETIMING_MICROSECONDS_MAX, Reasons, SKIPPED_MESSAGES_MAX, SourceLeg, SuppressedChange,
    UnsentField, UnusedInput, UtcOffsets, WrittenMessages, displaced_legs, is_far_apart,
    is_retimed_across_midnight, is_schedule_message, parse_messages, parse_valid_messages,
};
#[doc(hidden)]
pub use operation::needs_arrival_day;
pub use reader::{LEGS_MAX, SsimOptions, SsimReader, SsimSummary};
#[doc(hidden)]
pub use skipped::SkippedRecords;
pub use writer::{CarrierOptions, SsimExportError, SsimLeftOut, SsimWriter, SsimWritten};

/// The items that only the tests need. Any release may change or remove them.
#[doc(hidden)]
pub mod internal {
    pub use crate::expansion::Period;
    pub use crate::series::cover;
    pub use crate::value::{
        Limit, OPEN_DATE, arrival_time, date, date_text, days, days_moved, days_text,
        flight_number, limit, time, time_text, variation, variation_text,
    };
}
