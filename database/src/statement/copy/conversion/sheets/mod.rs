//! Converts the typed rows that `rotabase_sheets` has read.

mod assignments;
mod cancelled_legs;
pub(crate) mod complete;
mod later_legs;
pub(crate) mod next_version;
mod positions;
mod row;
pub(crate) mod sheet;
mod stored_days;
mod timetable;
pub(crate) mod workbook;
