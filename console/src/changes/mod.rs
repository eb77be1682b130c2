//! Previews, saves and describes changes. Every page and API that changes the plan calls [`save::preview_or_save`].

mod action;
mod aircraft;
mod breaches;
mod difference;
mod disconnect;
mod effects;
mod fixes;
pub(crate) mod history;
pub(crate) mod house_rules;
pub(crate) mod overruled;
mod save;
pub(crate) mod scenarios;
pub(crate) mod search;

pub(crate) use action::{Action, Confirmation, Outcome, Precondition, Preview, stale, stale_row};
pub(crate) use breaches::{BreachChanges, BreachList, BreachSeries};
pub(crate) use difference::{
    Difference, by_airplane, field_verbs, flight, given_name, leg_verbs, other_name, phrases,
    registrations, text,
};
pub(crate) use disconnect::{describe_save, finish_saves, record_failure};
pub(crate) use effects::counts::Counts;
pub(crate) use effects::select::by_keys;
pub(crate) use effects::series::{DaysBySeries, Pattern, ViolationSeries};
pub(crate) use effects::summary::Departed;
pub(crate) use effects::{Detail, Effects};
pub(crate) use fixes::{DayFix, FIXES, SeriesFix};
pub(crate) use history::{CHANGES, ChangeRow, Extent, IMPORT_NOTE, LEGS_MAX};
pub(crate) use overruled::{Authors, EditBase, Overruled, overruled_by_transaction};
pub(crate) use save::{Applied, BEGIN_SNAPSHOT, Ending, Transaction, preview_or_save};
