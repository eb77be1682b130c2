//! The tables that can be exported, and the SQL that an export needs besides their columns.

use rotabase_queries::tables::Target;
use rotabase_sheets::tables::Kind::{Date, Number, Text, Time};
use rotabase_sheets::tables::{self, Column, Kind, Table, Usage};

use crate::format::{description, plan_tables};

const fn column(name: &'static str, headings: &'static [&'static str], kind: Kind) -> Column {
    tables::column(name, headings, kind, Usage::Optional)
}

/// The violations with their legs. They can only be exported.
pub(super) static VIOLATIONS: Table = tables::table(
    "violations",
    "Violations",
    &[
        column("kind", &["Kind"], Text),
        column("carrier", &["Carrier"], Text),
        column("flight_number", &["Flight number"], Number),
        column("suffix", &["Suffix"], Text),
        column("day_of_origin", &["Day of origin"], Date),
        column("departure_airport", &["From"], Text),
        column("arrival_airport", &["To"], Text),
        column("departure_time", &["STD"], Time("departure_utc_offset")),
        column("arrival_time", &["STA"], Time("arrival_utc_offset")),
        column("registration", &["Registration"], Text),
        column("rotation", &["Rotation"], Text),
        column("detail", &["Description"], Text),
        column("leg_id", &["Leg ID"], Text),
        column("other_leg_id", &["Other leg ID"], Text),
    ],
);

/// Returns the tables that can be exported, in the order of a workbook's sheets.
pub(crate) fn exported_tables() -> impl Iterator<Item = &'static Table> {
    let tables = plan_tables().into_iter().map(Target::table).filter_map(Table::find);
    let (children, others): (Vec<_>, Vec<_>) = tables.partition(|it| is_child(it));
    others.into_iter().chain(Table::find("timetable")).chain(children).chain([&VIOLATIONS])
}

/// Returns whether the table's rows belong to airplanes or airports.
pub(super) fn is_child(table: &Table) -> bool {
    Target::of_table(table.name).is_some_and(|it| description(it).is_child)
}

/// Returns the columns by which the rows of an exported table are sorted.
pub(super) fn sort_order(table: &Table) -> &'static str {
    match Target::of_table(table.name) {
        Some(Target::Airports) => "code",
        Some(Target::Rotations) => "name, first_departure, id",
        Some(Target::Airplanes) => "registration",
        Some(Target::Legs) => "carrier, flight_number, suffix, day_of_origin, departure_time, id",
        Some(Target::AirplaneRotations) => "registration, first_departure, rotation_id",
        Some(Target::MaintenancePeriods) => "registration, starts_at, id",
        Some(Target::GroundTimeRules) => "airport, aircraft_type",
        None if table.name == "timetable" => "carrier, flight_number, suffix, series_number",
        None => "departure_time, kind, leg_id, other_leg_id, registration",
    }
}

/// Returns the SQL expression for a column that follows from other tables.
pub(super) fn derived_expression(column: &Column) -> &'static str {
    match column.name {
        "rotation_read_only" => "(SELECT r.name FROM rotations r WHERE r.id = legs.rotation_id)",
        "aircraft" => {
            "(SELECT string_agg(a.registration, ' ' ORDER BY a.registration)
                FROM airplane_rotations a WHERE a.rotation_id = legs.rotation_id)"
        }
        name => name,
    }
}
