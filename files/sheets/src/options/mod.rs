//! The facts that a caller adds to a file: the options of the statement, and the stored rows that the file refers to.

pub mod layout;

use std::collections::{BTreeMap, BTreeSet};

use layout::Layout;
use rotabase_engine::schedule::{
    AircraftType, AirportCode, Carrier, FlightNumber, Registration, TimeZoneName,
};
use rotabase_values::error::Result;

/// The options of `COPY schedule` that concern sheets.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The delimiter of a CSV file. By default, it is recognised from the headings.
    pub delimiter: Option<u8>,
    /// The time mode of the times for which the file states none.
    pub time_mode: Option<TimeMode>,
    /// The order of the dates that do not show it.
    pub date_order: Option<DateOrder>,
    /// The order that the session's `DateStyle` states. It applies to the dates that are valid in it.
    pub session_date_order: Option<DateOrder>,
    /// The carrier of the flights that have none.
    pub carrier: Option<String>,
    /// The date or the period of a file without dates, as unparsed text.
    pub days: Option<String>,
    /// The last day of open-ended periods, as unparsed text.
    pub horizon: Option<String>,
    /// The user's choices of tables, columns and notations.
    pub layout: Layout,
    /// Whether bad rows are listed and skipped. Otherwise they refuse the file.
    pub skips_errors: bool,
    /// Whether the flights are the whole schedule of their carriers, or a part of it, as with `COMPLETE` and `PARTIAL`.
    pub is_complete: bool,
    /// Whether the flights are a planner's edits, as with `ON_CONFLICT` alone.
    pub has_edits: bool,
}

/// The stored rows that complete a file.
#[derive(Default)]
pub struct Stored {
    /// The time zones of the registered airports. Only a layout overrules them.
    pub zones: BTreeMap<AirportCode, TimeZoneName>,
    /// The registrations of the fleet, which a file may write without their hyphens.
    pub registrations: Vec<Registration>,
    /// The source of further rows, or `None` without a database.
    pub lookup: Option<Box<dyn Lookup>>,
}

/// Reads the stored rows that only some files need. A table that the role may not read appears empty.
pub trait Lookup {
    /// Returns the aircraft types of all legs and airplanes.
    fn aircraft_types(&self) -> Result<BTreeSet<AircraftType>>;

    /// Returns the flight numbers that a carrier uses. A flight that only a sheet of edits has created on one route
    /// comes with that route.
    fn flight_numbers(
        &self,
        carrier: Carrier,
    ) -> Result<Vec<(FlightNumber, Option<[AirportCode; 2]>)>>;
}

/// The clock in which times are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeMode {
    /// UTC.
    Utc,
    /// The local time of each airport.
    Local,
}

impl TimeMode {
    /// Returns the value of the option `TIME_MODE`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Utc => "utc",
            Self::Local => "local",
        }
    }

    /// Parses the value of the option `TIME_MODE`.
    pub fn find(name: &str) -> Option<Self> {
        [Self::Utc, Self::Local].into_iter().find(|it| it.name().eq_ignore_ascii_case(name))
    }
}

/// The order of the numbers in a date such as `02/11/26`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DateOrder {
    /// Day, month, year.
    #[default]
    Dmy,
    /// Month, day, year.
    Mdy,
    /// Year, month, day.
    Ymd,
}

impl DateOrder {
    /// Returns the value of the option `DATE_ORDER`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Dmy => "dmy",
            Self::Mdy => "mdy",
            Self::Ymd => "ymd",
        }
    }

    /// Parses the value of the option `DATE_ORDER`.
    pub fn find(name: &str) -> Option<Self> {
        [Self::Dmy, Self::Mdy, Self::Ymd]
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    }
}
