//! The parts that several pages share. They import no page.

pub(crate) mod alarm;
pub(crate) mod breaches;
pub(crate) mod fields;
mod form;
mod labels;
pub(crate) mod layout;
pub(crate) mod listing;
pub(crate) mod preview;
mod reader;
pub(crate) mod saved;
mod selector;
pub(crate) mod times;
mod unassigned;
pub(crate) mod unsaved;
pub(crate) mod wording;

pub(crate) use alarm::{LAG_MAX, is_lagging};
pub(crate) use form::{KEY_FIELD, key_and_version, key_field};
pub(crate) use labels::sign;
pub(crate) use layout::named;
pub(crate) use listing::{ROWS, SortColumn};
pub(crate) use preview::{Submitted, type_mismatches};
pub(crate) use reader::{Reader, accepts_html, wants_page};
pub(crate) use times::{Times, axis_zone};
pub(crate) use unassigned::{COUNT_UNASSIGNED, IS_SCHEDULE_OVER, PLAN_SEASON, plan_season_button};
