//! The tables that files can contain, and the headings by which their columns are recognised.

use Kind::{AircraftType, Airport, Date, Id, Instant, Minutes, Name, Number, Text, Time};
use Usage::{Ignored, ImportOnly, Interpreted, Optional, ReadOnly, Required};

use crate::stamps::STAMP;
use crate::words::folded;

/// The content of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// A short code or word.
    Text,
    /// Any text, which is stored as written.
    Name,
    /// A UUID.
    Id,
    /// A whole number.
    Number,
    /// A number with a fraction, which only reports have.
    Decimal,
    /// An airline's code.
    Carrier,
    /// A flight number, with or without its carrier and suffix.
    Flight,
    /// An airport's IATA or ICAO code.
    Airport,
    /// Two airports.
    Route,
    /// An airplane's registration.
    Registration,
    /// An aircraft type's code.
    AircraftType,
    /// One letter.
    Letter,
    /// A ground time. A number without a unit means minutes.
    Minutes,
    /// The duration of a leg.
    BlockTime,
    /// A UTC offset.
    Offset,
    /// A date.
    Date,
    /// The year, the month or the day of a date.
    DatePart,
    /// Days of the week.
    Days,
    /// The mark of one day of the week.
    Mark,
    /// A timestamp or a time of day, with the name of the column that holds its UTC offset.
    Time(&'static str),
    /// A timestamp of a maintenance period.
    Instant,
    /// The time of day of an [`Instant`].
    Clock,
}

/// The directions in which a column is exchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Usage {
    /// The column identifies a file as this table.
    Required,
    /// An import stores the column, and an export has it.
    Optional,
    /// An import stores the column, but an exported workbook omits it.
    ImportOnly,
    /// An import derives stored values from the column or checks them, and an export omits it.
    Interpreted,
    /// An exported workbook shows the column, and an import ignores it.
    ReadOnly,
    /// Other exports and the console's pages have the column, and an import ignores it.
    Ignored,
}

/// A column of a table in a file.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Column {
    /// The name in SQL and in a layout.
    pub name: &'static str,
    /// The heading in an exported workbook, followed by the other meanings that select the column, from the best to the
    /// worst. A heading has one of these meanings if its words do, in any spelling that the vocabulary knows.
    pub headings: &'static [&'static str],
    /// The content.
    pub kind: Kind,
    /// The directions in which it is exchanged.
    pub usage: Usage,
}

/// A table that is exchanged as a CSV file or as a sheet of a workbook.
#[derive(Debug)]
#[non_exhaustive]
pub struct Table {
    /// The name in SQL, in a layout and in URLs.
    pub name: &'static str,
    /// The name on a page, and of an exported sheet.
    pub title: &'static str,
    /// The columns, in the order of an export.
    pub columns: &'static [Column],
}

/// Returns a column with the given fields.
pub const fn column(
    name: &'static str,
    headings: &'static [&'static str],
    kind: Kind,
    usage: Usage,
) -> Column {
    Column { name, headings, kind, usage }
}

/// Returns a table with the given fields.
pub const fn table(name: &'static str, title: &'static str, columns: &'static [Column]) -> Table {
    Table { name, title, columns }
}

const VERSION: Column = column("version", &[], Number, Ignored);
const REVISION: Column = column("revision", &["Revision"], Number, Optional);
const FIRST_DEPARTURE: Column = column("first_departure", &["First departure"], Text, Ignored);
const LAST_ARRIVAL: Column = column("last_arrival", &["Last arrival"], Text, Ignored);
const GROUND_TIME: Column =
    column("minimum_ground_time", &["Minimum ground time (min)", "Ground"], Minutes, Optional);
const REGISTRATION: Column = column(
    "registration",
    &["Registration", "Aircraft registration", "Tail ID", "Aircraft ID", "Aircraft"],
    Kind::Registration,
    Required,
);
const AIRCRAFT_TYPE: Column = column(
    "aircraft_type",
    &["Aircraft type", "Fleet", "Fleet type", "Aircraft", "Type"],
    AircraftType,
    Optional,
);
const CARRIER: Column =
    column("carrier", &["Carrier", "Flight carrier", "Carrier ID"], Kind::Carrier, Optional);
const FLIGHT_NUMBER: Column = column(
    "flight_number",
    &[
        "Flight number",
        "Carrier flight",
        "Operating carrier flight",
        "Callsign",
        "Flight ID",
        "Number",
    ],
    Kind::Flight,
    Required,
);
const SUFFIX: Column = column("suffix", &["Suffix", "Flight suffix"], Kind::Letter, Optional);
const DAY: Column = column(
    "day_of_origin",
    &[
        "Day of origin",
        "Departure date",
        "Flight date",
        "Date",
        "Operating date",
        "Day",
        "Departure",
    ],
    Date,
    Optional,
);
const FROM: Column = column(
    "departure_airport",
    &[
        "From",
        "Departure airport",
        "Departure",
        "From airport",
        "Departure airport ID",
        "Departure ID",
    ],
    Airport,
    Required,
);
const TO: Column = column(
    "arrival_airport",
    &["To", "Arrival airport", "Arrival", "To airport", "Arrival airport ID", "Arrival ID"],
    Airport,
    Required,
);
const ROUTE: Column = column(
    "route",
    &["Route", "Departure arrival", "From to", "Leg", "Flight route"],
    Kind::Route,
    Interpreted,
);
const STD: Column = column(
    "departure_time",
    &[
        "STD",
        "Departure",
        "Departure date time",
        "Departure date",
        "Flight departure time",
        "From time",
        "From",
        "Time",
        "Date time",
    ],
    Time("departure_utc_offset"),
    Required,
);
const STA: Column = column(
    "arrival_time",
    &[
        "STA",
        "Arrival",
        "Arrival date time",
        "Arrival date",
        "Flight arrival time",
        "To time",
        "To",
    ],
    Time("arrival_utc_offset"),
    Required,
);
const BLOCK_TIME: Column = column(
    "block_time",
    &["Block time", "Block", "Flight block", "Flight block time", "Flight time"],
    Kind::BlockTime,
    Interpreted,
);
const DEPARTURE_DAY: Column =
    column("departure_day_offset", &["Departure day offset"], Number, Optional);
const ARRIVAL_DAY: Column = column(
    "arrival_day_offset",
    &["Arrival day offset", "Day offset", "Arrival day"],
    Number,
    Optional,
);
const SERVICE_TYPE: Column =
    column("service_type", &["Service type", "Service"], Kind::Letter, Optional);
const OPERATING_CARRIER: Column =
    column("operating_carrier", &["Operating carrier", "Operating"], Kind::Carrier, Optional);
const DEPARTURE_OFFSET: Column =
    column("departure_utc_offset", &["Departure UTC offset (min)"], Kind::Offset, Optional);
const ARRIVAL_OFFSET: Column =
    column("arrival_utc_offset", &["Arrival UTC offset (min)"], Kind::Offset, Optional);
const LEG_SEQUENCE: Column = column("leg_sequence", &["Leg sequence"], Number, Optional);
const VARIATION: Column = column("itinerary_variation", &["Itinerary variation"], Number, Optional);
const ROTATION: Column = column("rotation", &["Rotation", "Line of flying"], Name, Interpreted);
const DAYS: Column = column(
    "days_of_operation",
    &[
        "Days",
        "Operating days",
        "Day of week",
        "Flight days",
        "Departure days",
        "Frequency",
        "Operating",
    ],
    Kind::Days,
    Optional,
);

/// The names of the columns of a timetable that has one for each day of operation.
pub(crate) const WEEKDAY_COLUMNS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// The importable tables, each after those that it refers to.
pub static TABLES: [Table; 9] = [
    Table {
        name: "airports",
        title: "Airports",
        columns: &[
            column("code", &["Airport", "Code", "Airport ID"], Airport, Required),
            GROUND_TIME,
            column("time_zone", &["Time zone", "Zone"], Text, Optional),
            REVISION,
            VERSION,
        ],
    },
    Table {
        name: "rotations",
        title: "Rotations",
        columns: &[
            column("name", &["Rotation"], Name, Required),
            column("legs", &["Legs (read-only)"], Number, ReadOnly),
            column("id", &["Rotation ID"], Id, Optional),
            column("aircraft", &[], Text, Ignored),
            REVISION,
            VERSION,
            FIRST_DEPARTURE,
            LAST_ARRIVAL,
        ],
    },
    Table {
        name: "airplanes",
        title: "Fleet",
        columns: &[
            REGISTRATION,
            AIRCRAFT_TYPE,
            GROUND_TIME,
            REVISION,
            column("rotation_id", &[], Id, ImportOnly),
            VERSION,
        ],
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
            SERVICE_TYPE,
            OPERATING_CARRIER,
            column("rotation_read_only", &["Rotation (read-only)"], Text, ReadOnly),
            column("aircraft_read_only", &["Aircraft (read-only)"], Text, ReadOnly),
            DEPARTURE_OFFSET,
            ARRIVAL_OFFSET,
            LEG_SEQUENCE,
            VARIATION,
            column("id", &["Leg ID"], Id, Optional),
            column("rotation_id", &["Rotation ID"], Id, Optional),
            REVISION,
            VERSION,
            Column { headings: &["Rotation", "Line of flying", "Rotation ID"], ..ROTATION },
            Column { usage: Interpreted, ..REGISTRATION },
            Column { usage: Interpreted, ..DEPARTURE_DAY },
            Column { usage: Interpreted, ..ARRIVAL_DAY },
            Column { usage: Interpreted, ..DAYS },
            ROUTE,
            BLOCK_TIME,
            column("arrival_date", &["Arrival date", "Arrival day", "Arrival"], Date, Interpreted),
            column("year", &["Year"], Kind::DatePart, Interpreted),
            column("month", &["Month"], Kind::DatePart, Interpreted),
            column("day", &["Day of month", "Day", "Date"], Kind::DatePart, Interpreted),
        ],
    },
    Table {
        name: "timetable",
        title: "Timetable",
        columns: &[
            CARRIER,
            FLIGHT_NUMBER,
            SUFFIX,
            column(
                "period_from",
                &[
                    "Period from",
                    "From date",
                    "Period from date",
                    "From",
                    "Period",
                    "Period date",
                    "Operating from",
                    "First date",
                    "Date",
                ],
                Date,
                Optional,
            ),
            column(
                "period_to",
                &["Period to", "To date", "Period to date", "To", "Operating to", "Last date"],
                Date,
                Optional,
            ),
            DAYS,
            column("frequency_rate", &["Every n weeks"], Number, Optional),
            FROM,
            TO,
            STD,
            STA,
            DEPARTURE_DAY,
            ARRIVAL_DAY,
            AIRCRAFT_TYPE,
            SERVICE_TYPE,
            OPERATING_CARRIER,
            DEPARTURE_OFFSET,
            ARRIVAL_OFFSET,
            // A series has the numbers of an SSIM export, which can differ from those of its legs.
            Column { usage: ImportOnly, ..LEG_SEQUENCE },
            Column { usage: ImportOnly, ..VARIATION },
            column("legs", &["Legs (read-only)"], Number, ReadOnly),
            column(STAMP, &["Export stamp"], Text, Optional),
            ROTATION,
            Column { usage: Interpreted, ..REGISTRATION },
            ROUTE,
            BLOCK_TIME,
            column(WEEKDAY_COLUMNS[0], &["Monday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[1], &["Tuesday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[2], &["Wednesday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[3], &["Thursday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[4], &["Friday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[5], &["Saturday"], Kind::Mark, Interpreted),
            column(WEEKDAY_COLUMNS[6], &["Sunday"], Kind::Mark, Interpreted),
        ],
    },
    Table {
        name: "leg_rotations",
        title: "Rotation legs",
        columns: &[
            column("rotation", &["Rotation", "Rotation ID"], Name, Required),
            CARRIER,
            FLIGHT_NUMBER,
            SUFFIX,
            FROM,
            Column { usage: Required, ..DAY },
        ],
    },
    Table {
        name: "airplane_rotations",
        title: "Tail assignment",
        columns: &[
            REGISTRATION,
            column("rotation", &["Rotation"], Name, Optional),
            column("rotation_id", &["Rotation ID"], Name, Optional),
            FIRST_DEPARTURE,
            LAST_ARRIVAL,
        ],
    },
    Table {
        name: "maintenance_periods",
        title: "Maintenance",
        columns: &[
            REGISTRATION,
            column("airport", &["Airport"], Airport, Optional),
            column(
                "starts_at",
                &["Start", "Start date", "Start date time", "Start time"],
                Instant,
                Required,
            ),
            column("ends_at", &["End", "End date", "End date time", "End time"], Instant, Required),
            column("description", &["Description", "Check"], Name, Optional),
            column("id", &["Period ID"], Id, Optional),
            REVISION,
            column("start_time", &["Start time", "Start"], Kind::Clock, Interpreted),
            column("end_time", &["End time", "End"], Kind::Clock, Interpreted),
        ],
    },
    Table {
        name: "ground_time_rules",
        title: "Ground time rules",
        columns: &[
            column("airport", &["Airport", "Code"], Airport, Required),
            Column { usage: Required, ..AIRCRAFT_TYPE },
            Column { usage: Required, ..GROUND_TIME },
            REVISION,
        ],
    },
];

impl Kind {
    /// Returns whether an exported workbook has the values in text cells.
    pub fn is_text(self) -> bool {
        use Kind::{Carrier, Days, Letter, Mark, Registration, Route};
        matches!(
            self,
            Text | Name
                | Id
                | Carrier
                | Airport
                | Route
                | Registration
                | AircraftType
                | Letter
                | Days
                | Mark
        )
    }
}

impl Column {
    /// Returns whether an export has the values as numbers.
    pub fn is_number(&self) -> bool {
        matches!(self.kind, Number | Kind::Decimal | Kind::Flight | Kind::Offset)
    }

    /// Returns the heading in an exported workbook.
    pub fn title(&self) -> &'static str {
        self.headings.first().unwrap_or(&self.name)
    }

    /// Returns whether an import uses the values.
    pub fn is_imported(&self) -> bool {
        !matches!(self.usage, ReadOnly | Ignored)
    }
}

impl Table {
    /// Returns the importable table with this SQL name.
    pub fn find(name: &str) -> Option<&'static Self> {
        TABLES.iter().find(|table| table.name == name)
    }

    /// Returns the column with this SQL name.
    pub fn column(&self, name: &str) -> Option<&'static Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Returns whether the table's rows describe legs.
    pub fn has_legs(&self) -> bool {
        matches!(self.name, "legs" | "timetable")
    }

    /// Returns the name of the COPY target that stores the rows.
    pub fn target(&self) -> &'static str {
        if self.has_legs() { "legs" } else { self.name }
    }

    /// Returns the position in [`TABLES`]. A table can refer only to those before it.
    pub fn rank(&self) -> usize {
        TABLES.iter().position(|it| it.name == self.name).unwrap_or(TABLES.len())
    }

    /// Returns whether `sheet` is this table's name or title, in any spelling.
    pub(crate) fn is_named(&self, sheet: &str) -> bool {
        [self.name, self.title].map(folded).contains(&folded(sheet))
    }

    /// Returns the required columns that a sheet lacks. A route replaces the airports, and a block time the arrival.
    pub(crate) fn missing(&self, has: impl Fn(&str) -> bool) -> Vec<&'static Column> {
        let is_replaced = |name: &str| match name {
            "departure_airport" | "arrival_airport" => has("route"),
            "arrival_time" => has("block_time"),
            "name" => has("id"),
            _ => false,
        };
        let required = self.columns.iter().filter(|column| column.usage == Required);
        required.filter(|column| !has(column.name) && !is_replaced(column.name)).collect()
    }
}
