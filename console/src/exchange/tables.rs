//! The tables that files can contain, and the headings by which their columns are recognised.

use rotabase_queries::error::{Result, SqlError, SqlState};

/// The representation of a column's values in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Number,
    /// A number with a fraction, which only reports have.
    Decimal,
    /// An interval. A number without a unit means minutes.
    Minutes,
    Date,
    /// A timestamp or a time of day, with the name of the column that holds its UTC offset.
    Time(&'static str),
    /// A timestamp that belongs to no airport. It is in UTC unless it has an offset.
    Instant,
}

/// The directions in which a column is exchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Usage {
    /// The column identifies a file as this table.
    Required,
    Optional,
    /// An import stores the column, but a workbook omits it.
    ImportOnly,
    /// An import derives stored values from the column, and a workbook omits it.
    Interpreted,
    /// A workbook shows the value of this SQL expression, and an import ignores it.
    ReadOnly(&'static str),
    /// Other exports and the console's pages have the column, and an import ignores it.
    Ignored,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Column {
    pub(crate) name: &'static str,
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
    pub(crate) columns: &'static [Column],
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

use Kind::{Date, Instant, Minutes, Number, Text, Time};
use Usage::{Ignored, ImportOnly, Interpreted, Optional, ReadOnly, Required};

const VERSION: Column = column("version", &[], Number, Ignored);
const REVISION: Column = column("revision", &["Revision"], Number, Optional);
const FIRST_DEPARTURE: Column = column("first_departure", &[], Text, Ignored);
const LAST_ARRIVAL: Column = column("last_arrival", &[], Text, Ignored);
const GROUND_TIME: Column = column(
    "minimum_ground_time",
    &[
        "Minimum ground time (min)",
        "Minimum ground time",
        "Ground time",
        "MGT",
        "Min ground time",
        "Turnaround",
        "Turn time",
    ],
    Minutes,
    Optional,
);
const REGISTRATION: Column = column(
    "registration",
    &[
        "Registration",
        "Aircraft",
        "Tail",
        "Reg",
        "Rego",
        "A/C",
        "A/C reg",
        "Aircraft registration",
        "Tail number",
        "Airplane",
    ],
    Text,
    Required,
);
const AIRCRAFT_TYPE: Column = column(
    "aircraft_type",
    &[
        "Aircraft type",
        "Type",
        "Aircraft",
        "A/C",
        "A/C type",
        "Equipment",
        "Equip",
        "Eqp",
        "Eqpt",
        "Fleet",
        "Subfleet",
    ],
    Text,
    Optional,
);
const CARRIER: Column = column(
    "carrier",
    &["Carrier", "Airline", "AL", "Airline code", "Carrier code"],
    Text,
    Optional,
);
const FLIGHT_NUMBER: Column = column(
    "flight_number",
    &[
        "Flight number",
        "Flight",
        "Flt",
        "Flight no",
        "Flt no",
        "Flight nr",
        "Flt nr",
        "Flt number",
        "Flight num",
        "Flt num",
    ],
    Number,
    Required,
);
const SUFFIX: Column = column("suffix", &["Suffix"], Text, Optional);
const DAY: Column = column(
    "day_of_origin",
    &[
        "Day of origin",
        "Date",
        "Day",
        "Flight date",
        "Flt date",
        "Dep date",
        "Departure date",
        "DOF",
    ],
    Date,
    Optional,
);
const FROM: Column = column(
    "departure_airport",
    &[
        "From",
        "Origin",
        "Orig",
        "Org",
        "Dep",
        "Departure",
        "Dep airport",
        "Dep station",
        "Dep stn",
        "Departure station",
        "ADEP",
    ],
    Text,
    Required,
);
const TO: Column = column(
    "arrival_airport",
    &[
        "To",
        "Destination",
        "Dest",
        "Dst",
        "Des",
        "Arr",
        "Arrival",
        "Arr airport",
        "Arr station",
        "Arr stn",
        "Arrival station",
        "ADES",
    ],
    Text,
    Required,
);
const STD: Column = column(
    "departure_time",
    &["STD", "Departure", "Dep", "Dep time", "Departs", "Scheduled departure", "ETD"],
    Time("departure_utc_offset"),
    Required,
);
const STA: Column = column(
    "arrival_time",
    &["STA", "Arrival", "Arr", "Arr time", "Arrives", "Scheduled arrival", "ETA"],
    Time("arrival_utc_offset"),
    Required,
);
const DEPARTURE_DAY: Column =
    column("departure_day_offset", &["Departure day offset"], Number, Optional);
const ARRIVAL_DAY: Column =
    column("arrival_day_offset", &["Arrival day offset", "Day change"], Number, Optional);
const SERVICE_TYPE: Column =
    column("service_type", &["Service type", "Service", "Svc", "Svc type"], Text, Optional);
const OPERATING_CARRIER: Column =
    column("operating_carrier", &["Operating carrier", "Operated by"], Text, Optional);
const DEPARTURE_OFFSET: Column =
    column("departure_utc_offset", &["Departure UTC offset (min)"], Number, Optional);
const ARRIVAL_OFFSET: Column =
    column("arrival_utc_offset", &["Arrival UTC offset (min)"], Number, Optional);
const LEG_SEQUENCE: Column = column("leg_sequence", &["Leg sequence"], Number, Optional);
const VARIATION: Column = column("itinerary_variation", &["Itinerary variation"], Number, Optional);
const ROTATION: Column =
    column("rotation", &["Rotation", "Rotation name", "Line of flying"], Text, Interpreted);

/// The columns of a timetable that has one for each day of operation.
pub(super) const WEEKDAY_COLUMNS: [Column; 7] = [
    column("monday", &["Monday", "Mon", "Mo"], Text, Interpreted),
    column("tuesday", &["Tuesday", "Tue", "Tu"], Text, Interpreted),
    column("wednesday", &["Wednesday", "Wed", "We"], Text, Interpreted),
    column("thursday", &["Thursday", "Thu", "Th"], Text, Interpreted),
    column("friday", &["Friday", "Fri", "Fr"], Text, Interpreted),
    column("saturday", &["Saturday", "Sat", "Sa"], Text, Interpreted),
    column("sunday", &["Sunday", "Sun", "Su"], Text, Interpreted),
];

/// The importable tables, each after those that it refers to.
pub(crate) static TABLES: [Table; 9] = [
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
            SERVICE_TYPE,
            OPERATING_CARRIER,
            column("rotation_read_only", &["Rotation (read-only)"], Text, ReadOnly(ROTATION_NAME)),
            column("aircraft_read_only", &["Aircraft (read-only)"], Text, ReadOnly(AIRCRAFT)),
            DEPARTURE_OFFSET,
            ARRIVAL_OFFSET,
            LEG_SEQUENCE,
            VARIATION,
            column("id", &["Leg ID"], Text, Optional),
            column("rotation_id", &["Rotation ID"], Text, Optional),
            REVISION,
            VERSION,
            ROTATION,
            Column { usage: Interpreted, ..REGISTRATION },
            Column { usage: Interpreted, ..DEPARTURE_DAY },
            Column { usage: Interpreted, ..ARRIVAL_DAY },
        ],
        order: "carrier, flight_number, suffix, day_of_origin, departure_time, id",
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
                    "Period",
                    "From",
                    "From date",
                    "Valid from",
                    "Validity",
                    "Effective",
                    "Effective from",
                    "Effective date",
                    "Eff",
                    "Eff date",
                    "Start",
                    "Start date",
                    "First date",
                ],
                Date,
                Required,
            ),
            column(
                "period_to",
                &[
                    "Period to",
                    "To",
                    "To date",
                    "Valid to",
                    "Valid until",
                    "Until",
                    "Effective to",
                    "Discontinue",
                    "Discontinue date",
                    "Disc",
                    "Disc date",
                    "End",
                    "End date",
                    "Last date",
                ],
                Date,
                Optional,
            ),
            column(
                "days_of_operation",
                &[
                    "Days",
                    "Day",
                    "Weekdays",
                    "Operating days",
                    "Op days",
                    "DOW",
                    "DOOP",
                    "Frequency",
                    "Freq",
                ],
                Text,
                Optional,
            ),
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
            column("legs", &["Legs (read-only)"], Number, ReadOnly("legs")),
            ROTATION,
            Column { usage: Interpreted, ..REGISTRATION },
            WEEKDAY_COLUMNS[0],
            WEEKDAY_COLUMNS[1],
            WEEKDAY_COLUMNS[2],
            WEEKDAY_COLUMNS[3],
            WEEKDAY_COLUMNS[4],
            WEEKDAY_COLUMNS[5],
            WEEKDAY_COLUMNS[6],
        ],
        order: "carrier, flight_number, suffix, series_number",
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
            Column { usage: Required, ..DAY },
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
    Table {
        name: "maintenance_periods",
        title: "Maintenance",
        columns: &[
            REGISTRATION,
            column("airport", &["Airport", "Station"], Text, Optional),
            column("starts_at", &["Start", "Starts", "Begin", "From"], Instant, Required),
            column("ends_at", &["End", "Ends", "Until", "To"], Instant, Required),
            column("description", &["Description", "Check"], Text, Optional),
            column("id", &["Period ID"], Text, Optional),
            REVISION,
        ],
        order: "registration, starts_at, id",
    },
    Table {
        name: "ground_time_rules",
        title: "Ground time rules",
        columns: &[
            column("airport", &["Airport", "Station"], Text, Required),
            column("aircraft_type", &["Aircraft type", "A/C type", "Equipment"], Text, Required),
            Column { usage: Required, ..GROUND_TIME },
            REVISION,
        ],
        order: "airport, aircraft_type",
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

impl TimeMode {
    /// Parses a request parameter, which may be empty.
    pub(super) fn parse(text: &str) -> Result<Option<Self>> {
        match text {
            "" => Ok(None),
            "utc" => Ok(Some(Self::Utc)),
            "local" => Ok(Some(Self::Local)),
            other => Err(SqlError::new(
                SqlState::PROTOCOL_VIOLATION,
                format!("unknown time mode \"{other}\": use utc or local"),
            )),
        }
    }
}

impl Column {
    pub(crate) fn is_number(&self) -> bool {
        matches!(self.kind, Number | Kind::Decimal)
    }

    pub(crate) fn is_date(&self) -> bool {
        self.kind == Date
    }

    pub(crate) fn title(&self) -> &'static str {
        self.headings.first().unwrap_or(&self.name)
    }

    pub(crate) fn is_imported(&self) -> bool {
        !matches!(self.usage, ReadOnly(_) | Ignored)
    }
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

    /// Returns whether the table's rows describe legs.
    pub(super) fn has_legs(&self) -> bool {
        matches!(self.name, "legs" | "timetable")
    }

    /// Returns whether the table's rows belong to airplanes or airports. Many schedules have none.
    pub(super) fn is_child(&self) -> bool {
        matches!(self.name, "maintenance_periods" | "ground_time_rules")
    }

    /// Returns the table that COPY stores the rows in.
    pub(super) fn target(&'static self) -> &'static Self {
        Self::find("legs").filter(|_| self.has_legs()).unwrap_or(self)
    }

    pub(super) fn required(&self) -> impl Iterator<Item = &'static Column> + use<> {
        self.columns.iter().filter(|column| column.usage == Required)
    }
}

/// Reduces a heading to its letters and digits, in lower case.
pub(super) fn folded(heading: &str) -> String {
    heading.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}
