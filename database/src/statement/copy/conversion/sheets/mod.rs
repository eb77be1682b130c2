//! Converts the typed rows that `rotabase_sheets` has read.

mod assignments;
mod cancelled_legs;
mod later_legs;
mod row;
pub(crate) mod sheet;
mod stored_days;
mod timetable;
