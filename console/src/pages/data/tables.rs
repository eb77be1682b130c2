//! Defines the tables of the Data page: their columns and the statements that read and change them.

use rotabase_queries::error::error;
use rotabase_sheets::parse_ground_time;

use crate::error::SqlResult;
use crate::format::time;

/// A column as the page shows and edits it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Column {
    /// The name of the column's form field.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) kind: Kind,
    /// The placeholder of an empty field.
    pub(super) example: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Set on insert and not editable afterwards.
    Key,
    Text,
    /// An interval. A number without a unit means minutes.
    Minutes,
    /// A timestamp that the user enters in the time zone of the page.
    Time,
    /// A read-only timestamp. Like `Number`, it is maintained by the database.
    Instant,
    Number,
    /// Read-only text.
    Derived,
}

impl Kind {
    /// Returns whether the user enters values of this kind.
    pub(super) fn is_entered(self) -> bool {
        matches!(self, Self::Key | Self::Text | Self::Minutes | Self::Time)
    }
}

/// An editable table. `insert` takes the values of [`Table::fields`] in order, and `update` those of
/// [`Table::changing`].
#[derive(Debug)]
pub(super) struct Table {
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) columns: &'static [Column],
    /// Selects the row's key, its revision and the columns. `$1` is the search text, and a non-empty `$2` selects a
    /// single key instead.
    pub(super) select: &'static str,
    /// The default ORDER BY list for `select`.
    pub(super) order: &'static str,
    pub(super) insert: &'static str,
    /// `$1` is the row's key and `$2` its expected revision. Empty if rows cannot be updated.
    pub(super) update: &'static str,
    pub(super) delete: &'static str,
    /// A link to a related page: the URL prefix for the row's key, and the label.
    pub(super) link: Option<(&'static str, &'static str)>,
}

const fn column(
    name: &'static str,
    title: &'static str,
    kind: Kind,
    example: &'static str,
) -> Column {
    Column { name, title, kind, example }
}

impl Column {
    /// Returns the heading on a page whose times are in `zone`, or else in UTC.
    pub(super) fn title_in(&self, zone: Option<&str>) -> &'static str {
        self.title.strip_suffix(" (UTC)").filter(|_| zone.is_some()).unwrap_or(self.title)
    }
}

impl Table {
    pub(super) fn find(name: &str) -> Option<&'static Self> {
        TABLES.iter().find(|table| table.name == name)
    }

    /// Returns the columns that the user enters on insert.
    pub(super) fn fields(&self) -> impl Iterator<Item = &'static Column> {
        self.columns.iter().filter(|column| column.kind.is_entered())
    }

    pub(super) fn has_times(&self) -> bool {
        self.columns.iter().any(|column| matches!(column.kind, Kind::Time | Kind::Instant))
    }

    /// Returns the columns that the user can update.
    pub(super) fn changing(&self) -> impl Iterator<Item = &'static Column> {
        self.fields().filter(|column| column.kind != Kind::Key)
    }
}

pub(super) static TABLES: [Table; 6] = [
    Table {
        name: "airports",
        title: "Airports",
        columns: &[
            column("code", "Airport", Kind::Key, "FRA"),
            column("minimum_ground_time", "Minimum ground time", Kind::Minutes, "0:45"),
            column("time_zone", "Time zone", Kind::Text, "Europe/Berlin"),
        ],
        select: "SELECT code, revision, code, minimum_ground_time, time_zone FROM airports
            WHERE CASE WHEN $2 <> '' THEN code = $2 \
                ELSE strpos(upper(concat_ws(' ', code, time_zone)), upper($1)) > 0 END",
        order: "code",
        insert: "INSERT INTO airports (code, minimum_ground_time, time_zone) \
                 VALUES (upper($1), coalesce($2::interval, '0'), $3)",
        update: "UPDATE airports SET minimum_ground_time = coalesce($3::interval, '0'), \
                 time_zone = $4 WHERE code = $1 AND revision = $2",
        delete: "DELETE FROM airports WHERE code = $1 AND revision = $2",
        link: Some(("/violations?airport=", "Violations")),
    },
    Table {
        name: "ground_time_rules",
        title: "Ground time rules",
        columns: &[
            column("airport", "Airport", Kind::Key, "FRA"),
            column("aircraft_type", "Arriving type", Kind::Key, "359"),
            column("minimum_ground_time", "Minimum ground time", Kind::Minutes, "1:30"),
        ],
        select: "SELECT airport || ' ' || aircraft_type, revision, airport, aircraft_type, \
                minimum_ground_time FROM ground_time_rules
            WHERE CASE WHEN $2 <> '' THEN airport || ' ' || aircraft_type = $2
                ELSE strpos(airport || ' ' || aircraft_type, upper($1)) > 0 END",
        order: "airport, aircraft_type",
        insert: "INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time) \
                 VALUES (upper($1), upper($2), $3::interval)",
        update: "UPDATE ground_time_rules SET minimum_ground_time = $3::interval
            WHERE airport = split_part($1, ' ', 1) AND aircraft_type = split_part($1, ' ', 2) \
                AND revision = $2",
        delete: "DELETE FROM ground_time_rules
            WHERE airport = split_part($1, ' ', 1) AND aircraft_type = split_part($1, ' ', 2) \
                AND revision = $2",
        link: None,
    },
    Table {
        name: "airplanes",
        title: "Fleet",
        columns: &[
            column("registration", "Registration", Kind::Key, "D-RBAA, D-RBAB, …"),
            column("aircraft_type", "Type", Kind::Text, "359"),
            column("minimum_ground_time", "Minimum ground time", Kind::Minutes, "0:45"),
        ],
        select: "SELECT registration, revision, registration, aircraft_type, minimum_ground_time \
            FROM airplanes
            WHERE CASE WHEN $2 <> '' THEN registration = $2
                ELSE strpos(upper(concat_ws(' ', registration, aircraft_type)), \
                    upper($1)) > 0 END",
        order: "registration",
        insert: "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time)
            SELECT upper(trim(entered)), $2::text, coalesce($3::interval, '0')
            FROM unnest(string_to_array(coalesce(nullif(rtrim($1, ', '), ''), ' '), ',')) entered",
        update: "UPDATE airplanes SET aircraft_type = $3, \
                minimum_ground_time = coalesce($4::interval, '0')
            WHERE registration = $1 AND revision = $2",
        delete: "DELETE FROM airplanes WHERE registration = $1 AND revision = $2",
        link: Some(("/data/airplane_rotations?find=", "Rotations")),
    },
    Table {
        name: "maintenance_periods",
        title: "Maintenance",
        columns: &[
            column("registration", "Aircraft", Kind::Key, "D-RBAA"),
            column("starts_at", "Start (UTC)", Kind::Time, "YYYY-MM-DD HH:MM"),
            column("ends_at", "End (UTC)", Kind::Time, "YYYY-MM-DD HH:MM"),
            column("airport", "Airport", Kind::Text, "Any"),
            column("description", "Description", Kind::Text, "A check"),
        ],
        select: "SELECT registration || ' ' || id, revision, registration, starts_at, ends_at,
                airport, description FROM maintenance_periods
            WHERE CASE WHEN $2 <> '' THEN registration || ' ' || id = $2
                ELSE strpos(upper(concat_ws(' ', registration, airport, description)),
                    upper($1)) > 0 END",
        order: "ends_at < now(), starts_at, registration, id",
        insert: "INSERT INTO maintenance_periods
                (registration, starts_at, ends_at, airport, description)
            VALUES (upper($1), $2::timestamptz, $3::timestamptz, upper($4), $5)",
        update: "UPDATE maintenance_periods SET starts_at = $3::timestamptz,
                ends_at = $4::timestamptz, airport = upper($5), description = $6
            WHERE registration = split_part($1, ' ', 1) AND id = split_part($1, ' ', 2)::uuid
                AND revision = $2",
        delete: "DELETE FROM maintenance_periods
            WHERE registration = split_part($1, ' ', 1) AND id = split_part($1, ' ', 2)::uuid
                AND revision = $2",
        link: None,
    },
    Table {
        name: "rotations",
        title: "Rotations",
        columns: &[
            column("name", "Rotation", Kind::Text, "Asia 1"),
            column("aircraft", "Aircraft", Kind::Derived, ""),
            column("legs", "Legs", Kind::Number, ""),
            column("first_departure", "First departure (UTC)", Kind::Instant, ""),
            column("last_arrival", "Last arrival (UTC)", Kind::Instant, ""),
        ],
        select: "SELECT id, revision, name, aircraft, legs, first_departure, last_arrival \
            FROM rotations
            LEFT JOIN (SELECT rotation_id, string_agg(registration, ', ' ORDER BY registration) \
                AS aircraft
                FROM airplane_rotations GROUP BY 1) assigned ON rotation_id = id
            WHERE CASE WHEN $2 <> '' THEN id = nullif($2, '')::uuid \
                ELSE strpos(upper(concat_ws(' ', name, aircraft)), upper($1)) > 0 END",
        order: "name, first_departure, id",
        insert: "INSERT INTO rotations (name) VALUES ($1)",
        update: "UPDATE rotations SET name = $3 WHERE id = $1::uuid AND revision = $2",
        delete: "DELETE FROM rotations WHERE id = $1::uuid AND revision = $2",
        link: Some(("/?rotation=", "Board")),
    },
    Table {
        name: "airplane_rotations",
        title: "Tail assignment",
        columns: &[
            column("registration", "Aircraft", Kind::Key, "D-RBAA"),
            column("rotation", "Rotation", Kind::Key, "Asia 1"),
            column("first_departure", "First departure (UTC)", Kind::Instant, ""),
            column("last_arrival", "Last arrival (UTC)", Kind::Instant, ""),
        ],
        select: "SELECT registration || ' ' || rotation_id, 0, registration, rotation, \
                first_departure, last_arrival FROM airplane_rotations
            WHERE $2 = '' AND strpos(upper(concat_ws(' ', registration, rotation)), \
                upper($1)) > 0",
        order: "registration, first_departure, rotation_id",
        insert: "INSERT INTO airplane_rotations (registration, rotation) VALUES (upper($1), $2)",
        update: "",
        delete: "DELETE FROM airplane_rotations
            WHERE registration = split_part($1, ' ', 1) AND rotation_id = split_part($1, ' ', \
                2)::uuid AND $2 = 0",
        link: None,
    },
];

/// Converts a form value to an SQL parameter. An empty value becomes NULL.
pub(super) fn given(kind: Kind, text: &str) -> SqlResult<Option<String>> {
    Ok(match text.trim() {
        "" => None,
        text if kind == Kind::Minutes => Some(format!("{} microseconds", parse_ground_time(text)?)),
        text if kind == Kind::Time => Some(checked_time(text)?),
        text => Some(text.to_owned()),
    })
}

/// Requires a time of day after an ISO date, or after a date as the table shows it. SQL would read `05/04/2027` as a day
/// in May, and end a period before its last day if that has no time.
fn checked_time(text: &str) -> SqlResult<String> {
    let iso = time::with_iso_day(text).unwrap_or_else(|| text.to_owned());
    let has_date_and_time = time::day_number(&iso).is_some() && iso.contains(':');
    if has_date_and_time || matches!(text, "infinity" | "-infinity") {
        return Ok(iso);
    }
    Err(error!(INVALID_DATETIME_FORMAT, "\"{text}\" is not a valid date and time")
        .with_hint("Enter a time such as 2027-04-05 22:00."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_take_the_fields_of_their_tables() {
        for table in &TABLES {
            let parameters =
                |sql: &str| (1..=9).filter(|number| sql.contains(&format!("${number}"))).count();
            assert_eq!(parameters(table.insert), table.fields().count(), "{}", table.insert);
            if !table.update.is_empty() {
                assert_eq!(
                    parameters(table.update),
                    2 + table.changing().count(),
                    "{}",
                    table.update
                );
            }
            assert_eq!(parameters(table.delete), 2, "{}", table.delete);
        }
    }
}
