//! Converts the typed rows that `rotabase_sheets` has read.

pub(super) mod assignments;
mod cancelled_legs;
pub(crate) mod complete;
mod edits;
mod later_legs;
mod moved_periods;
mod positions;
mod row;
mod row_skipper;
pub(crate) mod sheet;
mod timetable;
pub(crate) mod workbook;
