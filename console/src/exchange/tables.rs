//! The tables that files can contain, and the headings by which their columns are recognised.

use std::cmp::Reverse;

use super::csv::{Record, is_blank};

/// The number of leading rows that are searched for the headings. The rows above the headings are a title.
pub(super) const TITLE_ROWS_MAX: usize = 20;

/// The representation of a column's values in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Number,
    /// An interval. A number without a unit means minutes.
    Minutes,
    Date,
    /// A timestamp, with the name of the column that holds its UTC offset.
    Time(&'static str),
}

/// The directions in which a column is exchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Usage {
    /// The column identifies a file as this table.
    Required,
    Optional,
    /// An import stores the column, but a workbook omits it.
    ImportOnly,
    /// A workbook shows the value of this SQL expression, and an import ignores it.
    ReadOnly(&'static str),
    /// Other exports and the console's pages have the column, and an import ignores it.
    Ignored,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: &'static str,
    /// The heading in a workbook, followed by the other accepted headings.
    pub(super) headings: &'static [&'static str],
    pub(super) kind: Kind,
    pub(super) usage: Usage,
}

/// A table that is exchanged as a CSV file or as a sheet of a workbook.
#[derive(Debug)]
pub(crate) struct Table {
    /// The name in SQL and in URLs.
    pub(crate) name: &'static str,
    /// The name on the page, and of the sheet.
    pub(crate) title: &'static str,
    pub(super) columns: &'static [Column],
    /// The sort order of a sheet.
    pub(super) order: &'static str,
}

const fn column(
    name: &'static str,
    headings: &'static [&'static str],
    kind: Kind,
    usage: Usage,
) -> Column {
    Column { name, headings, kind, usage }
}

use Kind::{Date, Minutes, Number, Text, Time};
use Usage::{Ignored, ImportOnly, Optional, ReadOnly, Required};

const VERSION: Column = column("version", &[], Number, Ignored);
const REVISION: Column = column("revision", &["Revision"], Number, Optional);
const FIRST_DEPARTURE: Column = column("first_departure", &[], Text, Ignored);
const LAST_ARRIVAL: Column = column("last_arrival", &[], Text, Ignored);
const GROUND_TIME: Column = column(
    "minimum_ground_time",
    &["Minimum ground time (min)", "Minimum ground time", "Ground time", "MGT"],
    Minutes,
    Optional,
);
const REGISTRATION: Column =
    column("registration", &["Registration", "Aircraft", "Tail"], Text, Required);
const AIRCRAFT_TYPE: Column = column("aircraft_type", &["Aircraft type", "Type"], Text, Optional);
const CARRIER: Column = column("carrier", &["Carrier", "Airline"], Text, Required);
const FLIGHT_NUMBER: Column =
    column("flight_number", &["Flight number", "Flight"], Number, Required);
const SUFFIX: Column = column("suffix", &["Suffix"], Text, Optional);
const DAY: Column = column("day_of_origin", &["Day of origin", "Date", "Day"], Date, Required);
const FROM: Column = column("departure_airport", &["From", "Origin"], Text, Required);
const TO: Column = column("arrival_airport", &["To", "Destination"], Text, Required);
const STD: Column =
    column("departure_time", &["STD", "Departure"], Time("departure_utc_offset"), Required);
const STA: Column =
    column("arrival_time", &["STA", "Arrival"], Time("arrival_utc_offset"), Required);

/// The importable tables, each after those that it refers to.
pub(crate) static TABLES: [Table; 6] = [
    Table {
        name: "airports",
        title: "Airports",
        columns: &[
            column("code", &["Airport", "IATA code", "Station"], Text, Required),
            GROUND_TIME,
            column("time_zone", &["Time zone", "Timezone"], Text, Optional),
            REVISION,
            VERSION,
        ],
        order: "code",
    },
    Table {
        name: "rotations",
        title: "Rotations",
        columns: &[
            column("name", &["Rotation"], Text, Required),
            column("legs", &["Legs (read-only)"], Number, ReadOnly("legs")),
            column("id", &["Rotation ID"], Text, Optional),
            column("aircraft", &[], Text, Ignored),
            REVISION,
            VERSION,
            FIRST_DEPARTURE,
            LAST_ARRIVAL,
        ],
        order: "name, first_departure, id",
    },
    Table {
        name: "airplanes",
        title: "Fleet",
        columns: &[
            REGISTRATION,
            AIRCRAFT_TYPE,
            GROUND_TIME,
            REVISION,
            column("rotation_id", &[], Text, ImportOnly),
            VERSION,
        ],
        order: "registration",
    },
    Table {
        name: "legs",
        title: "Legs",
        columns: &[
            CARRIER,
            FLIGHT_NUMBER,
            SUFFIX,
            DAY,
            FROM,
            TO,
            STD,
            STA,
            AIRCRAFT_TYPE,
            column("service_type", &["Service type", "Service"], Text, Optional),
            column("operating_carrier", &["Operating carrier"], Text, Optional),
            column("rotation_read_only", &["Rotation (read-only)"], Text, ReadOnly(ROTATION_NAME)),
            column("aircraft_read_only", &["Aircraft (read-only)"], Text, ReadOnly(AIRCRAFT)),
            column("departure_utc_offset", &["Departure UTC offset (min)"], Number, Optional),
            column("arrival_utc_offset", &["Arrival UTC offset (min)"], Number, Optional),
            column("leg_sequence", &["Leg sequence"], Number, Optional),
            column("itinerary_variation", &["Itinerary variation"], Number, Optional),
            column("id", &["Leg ID"], Text, Optional),
            column("rotation_id", &["Rotation ID"], Text, Optional),
            REVISION,
            VERSION,
        ],
        order: "carrier, flight_number, suffix, day_of_origin, departure_time, id",
    },
    Table {
        name: "leg_rotations",
        title: "Rotation legs",
        columns: &[
            column("rotation", &["Rotation", "Rotation ID", "Rotation name"], Text, Required),
            CARRIER,
            FLIGHT_NUMBER,
            SUFFIX,
            FROM,
            DAY,
        ],
        order: "",
    },
    Table {
        name: "airplane_rotations",
        title: "Tail assignment",
        columns: &[
            REGISTRATION,
            column("rotation", &["Rotation", "Rotation name"], Text, Optional),
            column("rotation_id", &["Rotation ID"], Text, Optional),
            FIRST_DEPARTURE,
            LAST_ARRIVAL,
        ],
        order: "registration, first_departure, rotation_id",
    },
];

const ROTATION_NAME: &str = "(SELECT r.name FROM rotations r WHERE r.id = legs.rotation_id)";
const AIRCRAFT: &str = "(SELECT string_agg(a.registration, ' ' ORDER BY a.registration)
    FROM airplane_rotations a WHERE a.rotation_id = legs.rotation_id)";

/// The violations with their legs. They can only be exported.
pub(crate) static VIOLATIONS: Table = Table {
    name: "violations",
    title: "Violations",
    columns: &[
        column("kind", &["Kind"], Text, Optional),
        CARRIER,
        FLIGHT_NUMBER,
        SUFFIX,
        DAY,
        FROM,
        TO,
        STD,
        STA,
        REGISTRATION,
        column("rotation", &["Rotation"], Text, Optional),
        column("detail", &["Description"], Text, Optional),
        column("leg_id", &["Leg ID"], Text, Optional),
        column("other_leg_id", &["Other leg ID"], Text, Optional),
    ],
    order: "departure_time, kind, leg_id, other_leg_id, registration",
};

/// The time mode that a heading such as `STD (local)` specifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TimeMode {
    Utc,
    Local,
}

impl Table {
    /// Returns the importable table with this SQL name.
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        TABLES.iter().find(|table| table.name == name)
    }

    /// Returns whether `sheet` is this table's name or title, in any spelling.
    pub(super) fn is_named(&self, sheet: &str) -> bool {
        [self.name, self.title].map(folded).contains(&folded(sheet))
    }

    /// Returns the column that a heading names, and the time mode that it specifies.
    pub(super) fn column(&self, heading: &[u8]) -> Option<(&'static Column, Option<TimeMode>)> {
        const ENDINGS: [(&str, Option<TimeMode>); 6] = [
            ("", None),
            ("utc", Some(TimeMode::Utc)),
            ("local", Some(TimeMode::Local)),
            ("lt", Some(TimeMode::Local)),
            ("min", None),
            ("minutes", None),
        ];
        let heading = folded(&String::from_utf8_lossy(heading));
        ENDINGS.into_iter().find_map(|(ending, mode)| {
            let stem = heading.strip_suffix(ending)?;
            let matches = |column: &&Column| {
                column.headings.iter().chain([&column.name]).any(|it| folded(it) == stem)
            };
            Some((self.columns.iter().find(matches)?, mode))
        })
    }

    /// Rates a record as the headings of this table. Returns `None` if it names no column.
    fn fit(&self, record: &Record) -> Option<Fit> {
        let headings = record.iter().flatten().filter(|it| !is_blank(Some(it)));
        let columns: Vec<_> = headings.map(|it| Some(self.column(it)?.0)).collect();
        // A file with aircraft and rotations is a tail assignment, although two other tables have both columns too.
        let known = columns
            .iter()
            .flatten()
            .filter(|it| it.usage != ImportOnly && it.name != "aircraft")
            .count();
        let unknown = Reverse(columns.iter().filter(|it| it.is_none()).count());
        let mut required = self.columns.iter().filter(|column| column.usage == Required);
        let is_complete =
            required.all(|column| columns.iter().flatten().any(|it| it.name == column.name));
        (known > 0).then_some(Fit { known, is_complete, unknown })
    }
}

/// How well a record matches a table's headings. A better match compares greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fit {
    /// The number of headings that name a column.
    known: usize,
    /// Whether all required columns are among them.
    pub(super) is_complete: bool,
    unknown: Reverse<usize>,
}

/// The row of a file that holds a table's headings.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeadingRow {
    pub(super) table: &'static Table,
    /// The number of rows above it.
    pub(super) index: usize,
    pub(super) fit: Fit,
}

/// Finds the headings of `table`, or of any table, among the first records of a file.
pub(super) fn find_headings(records: &[Record], table: Option<&Table>) -> Option<HeadingRow> {
    let candidates = records.iter().take(TITLE_ROWS_MAX).enumerate().flat_map(|(index, record)| {
        let tables = TABLES.iter().filter(move |it| table.is_none_or(|only| only.name == it.name));
        tables.filter_map(move |table| Some(HeadingRow { table, index, fit: table.fit(record)? }))
    });
    // The first of equally good candidates wins.
    candidates.min_by_key(|it| Reverse(it.fit))
}

/// Reduces a heading to its letters and digits, in lower case.
fn folded(heading: &str) -> String {
    heading.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}
