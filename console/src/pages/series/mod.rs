//! The Flights page, which lists the view `flight_series`. The board's forms edit a series.

mod editor;
mod list;
mod row;

pub(super) use editor::open;
pub(super) use list::page;
