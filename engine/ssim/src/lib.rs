//! SSIM Chapter 7 files: what airlines exchange their schedules in. Records of 200 bytes, each a *period* of
//! equal legs, become dated legs and back.
//!
//! # Reading
//!
//! [`SsimReader`] takes the bytes in whatever pieces they come. `reader` cuts them into lines, and `line` makes records
//! of them; `grammar` checks each record's place in the file and its serial number; `leg_fields` reads a flight leg
//! record (type 3) field by field, and `leg_record` checks it against its carrier and the leg before it; `assembly`
//! puts it together with its segment data (type 4). The caller gets it as a [`SsimRecord`], which `expansion` turns into
//! dated legs, or these legs one by one. Nothing is kept of a leg; what is kept of a record is some 100 bytes, until
//! its carrier block ends.
//!
//! The day of origin of a leg is the local date on which its flight's first leg departs, whatever the file's time mode.
//!
//! A file that deviates from the standard and still has one meaning is read, and each kind of deviation is a
//! [`SsimWarning`]; [`SsimOptions::strict`] refuses it. What could be read in two ways is refused always. The reader goes
//! on after a bad record to find the others, but gives no more legs, and the load is refused as a whole.
//!
//! Some bounds of ours have codes of their own: `E329`, a period longer than [`PERIOD_DAYS_MAX`], `E010`, more dated
//! legs than the load may have, `E011`, more records that wait for others than are kept, and `E012`, more segment data
//! than a leg may have.
//!
//! # Writing
//!
//! [`SsimWriter`] takes legs flight by flight, each with its [`SsimAttributes`], which are what its record said beside
//! what a leg holds. `chain` joins the legs of a flight that depart on one day of origin; `series` covers the days of
//! equal chains by periods and days of operation; `writer` writes the records, in local time. What is written reads back
//! as the same legs, ids included, as far as they came from SSIM: an id is derived from what the file says ([`leg_id`]).
//! A leg that SSIM cannot say is left out and reported.
//!
//! The aircraft type `EQV` ("equipment varies") stands for a leg without one, both ways.

mod assembly;
mod attributes;
mod carrier_record;
mod chain;
mod error;
mod expansion;
mod findings;
mod grammar;
mod leg_fields;
mod leg_id;
mod leg_record;
mod line;
mod operation;
mod operator;
mod reader;
mod record;
mod segment;
mod series;
mod value;
mod waiting;
mod writer;

pub use attributes::{NoSsimAttributes, SsimAttributes};
pub use carrier_record::SsimCarrier;
pub use error::{ERRORS_MAX, SsimError, SsimRefused, SsimWarning};
pub use expansion::{PERIOD_DAYS_MAX, SsimRecord};
pub use leg_id::{is_from_ssim, leg_id, leg_id_bounds, named_leg_id};
pub use reader::{LEGS_MAX, SsimOptions, SsimReader, SsimSummary};
pub use writer::{SsimExportError, SsimLeftOut, SsimWriter};
