//! The Flights page, which lists the view `flight_series`, and the pages that create, edit, copy and cancel a series.

mod edit;
mod form;
mod list;
mod row;
mod statements;

pub(super) use edit::{form_page, submit};
pub(super) use list::page;
