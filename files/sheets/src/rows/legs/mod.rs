//! Reads a sheet of legs or a timetable.

mod cell_dates;
mod checks;
mod dates;
mod exported;
mod fitting_mode;
mod leg_order;
mod private_codes;
mod through_rows;
mod timing;
mod unnumbered;
mod weekdays;

use std::collections::{BTreeMap, BTreeSet};

use checks::{Checks, ReadLeg};
use dates::Dates;
use private_codes::PrivateCodes;
use rotabase_engine::schedule::AirportCode;
use rotabase_values::Datum;
use rotabase_values::datetime::HOUR;
use rotabase_values::error::{Result, SqlError, SqlState};
use rustc_hash::FxHashMap;
use timing::TimeColumns;

use super::plain::{PlainColumns, compare_values};
use super::{DatedLeg, Known, LEG_COLUMNS, Order, Rows, Value};
use crate::budget::Budget;
use crate::cells::{UTC, index, whole_number};
use crate::checks::ask_to_load;
use crate::columns::{ASSIGNMENTS, Flights, Sheet, StatedZones};
use crate::error::bad_file;
use crate::report::{listed, quoted};
use crate::tables::{Column, ColumnId, Kind};

/// The maximum number of legs that one sheet yields. No transaction can hold more.
const LEGS_MAX: usize = 8_000_000;

/// The longest stop of a through flight.
const STOP_MAX: i64 = 6 * HOUR;

/// The number of a flight's preceding legs among which a leg's previous one is searched.
const PRECEDING_LEGS_MAX: usize = 16;

/// The errors of rows that only their legs reveal, by line.
type BadRows = BTreeMap<u32, String>;

fn is_plain(column: &Column) -> bool {
    matches!(column.kind, Kind::Id | Kind::Name | Kind::Registration | Kind::AircraftType)
        || matches!(
            column.id,
            ColumnId::ServiceType
                | ColumnId::OperatingCarrier
                | ColumnId::ItineraryVariation
                | ColumnId::Revision
                | ColumnId::IsPinned
        )
}

/// Returns the numbers of days that a period has before and after one of its dates.
fn days_around(((first, last), date): ((i64, i64), i64)) -> [i32; 2] {
    [date - first, last - date].map(|days| i32::try_from(days).unwrap_or_default())
}

fn leg_sequence(text: &str) -> Option<i32> {
    whole_number(text).parse().ok()
}

fn empty_rows(sheet: &Sheet<'_>, flights: &Flights<'_>, plain: &PlainColumns<'_>) -> Rows {
    let mut rows = Rows::new(sheet.table, LEG_COLUMNS.into_iter().chain(plain.ids()).collect());
    rows.has_suffixes = flights.have_suffixes() || !sheet.has(ColumnId::Id);
    rows.is_edit = sheet.has_edits();
    rows
}

pub(crate) fn read(sheet: &Sheet<'_>, known: &mut Known, budget: &mut Budget<'_>) -> Result<Rows> {
    let flights = Flights::read(sheet)?;
    let times = TimeColumns::read(sheet, known)?;
    let dates = Dates::read(sheet, &times.times[0], known.horizon)?;
    let plain = PlainColumns::read(sheet, known, is_plain)?;
    let sequences = sheet.parse(ColumnId::LegSequence, "a whole number", leg_sequence);
    let stamps = exported::parse(sheet);
    let mut checks = Checks::new(sheet, &times, &dates)?;
    let mut rows = empty_rows(sheet, &flights, &plain);
    sheet.ask_zones(times.missing_zones());
    if sheet.has_questions() {
        return Ok(rows);
    }
    let no_sequence = if sequences.field.is_some() { Value::Empty } else { Value::Absent };
    let (mut legs, mut values, mut days, mut without_zone) =
        (Vec::new(), Vec::new(), Vec::new(), BTreeSet::new());
    let mut private_codes = PrivateCodes::default();
    sheet.each_row(|row| {
        values.clear();
        let (flight, mut cells, sequence) = (flights.of(row)?, times.of(row)?, sequences.get(row)?);
        if stamps.get(row)?.is_some() && exported::is_unedited(sheet, row) {
            cells.keep_offsets();
        }
        plain.push(row, &mut values)?;
        let period = dates.of(row, |date| times.date_of_weekday(&cells, date), &mut days)?;
        let timings: Vec<_> =
            days.iter().map(|date| times.timing(row, &cells, *date)).collect::<Result<_>>()?;
        check_count(legs.len() + timings.len())?;
        private_codes.add(&cells, timings.first(), &times.zones);
        budget
            .charge(size_of_val(values.as_slice()) + timings.len() * 2 * size_of::<DatedLeg>())?;
        for (timing, date) in timings.into_iter().zip(&days) {
            checks.check(&ReadLeg { row, date: *date, cells: &cells, timing: &timing });
            rows.has_utc_dates &= timing.origin.is_none()
                && *times.date_base.as_ref().unwrap_or(cells.base(0)) == UTC;
            if timing.origin.is_none() && !cells.places[0].has_zone() {
                without_zone.insert(cells.places[0].airport);
            }
            legs.push(DatedLeg {
                row: u32::try_from(rows.lines.len()).unwrap_or(u32::MAX),
                flight,
                airports: cells.places.map(|it| it.airport),
                times: timing.times,
                offsets: timing.offsets,
                origin: i32::try_from(timing.origin.unwrap_or(timing.local_date))
                    .unwrap_or_default(),
                series: period.zip(*date).map(days_around),
                is_origin_stated: timing.origin.is_some(),
                sequence: sequence.map_or(no_sequence.clone(), |it| Value::Stated(*it)),
            });
        }
        rows.lines.push(sheet.grid.lines[row]);
        rows.values.append(&mut values);
        Ok(())
    })?;
    remove_rows(sheet, checks.finish(), &mut rows, &mut legs);
    state_missing_zones(sheet, &without_zone);
    private_codes.ask(sheet, &times.zones);
    number_flights(sheet, &flights, &mut legs, &rows, known)?;
    sort_by_flight(&mut legs, &rows);
    through_rows::check(sheet, &mut legs, &rows);
    remove_rows(sheet, leg_order::shared_stops(&legs, &rows), &mut rows, &mut legs);

    note_bad_flights(sheet, &flights, &mut rows);
    check_airplanes(sheet, &rows);
    rows.export.series = exported::series(sheet, &stamps, &rows.lines);
    let movements = legs.iter().flat_map(|leg| leg.airports.into_iter().zip(leg.times));
    StatedZones::read(sheet).check(&times.zones, movements);
    Ok(with_legs(sheet, rows, legs))
}

/// Records bad rows that have been read, and removes them with their legs.
fn remove_rows(sheet: &Sheet<'_>, bad_rows: BadRows, rows: &mut Rows, legs: &mut Vec<DatedLeg>) {
    if bad_rows.is_empty() {
        return;
    }

    let lines = rows.lines.clone();
    let width = rows.values.len() / lines.len();
    let mut line_of_value = lines.iter().flat_map(|line| std::iter::repeat_n(line, width));
    rows.values.retain(|_| line_of_value.next().is_some_and(|it| !bad_rows.contains_key(it)));
    rows.lines.retain(|it| !bad_rows.contains_key(it));
    legs.retain_mut(|leg| {
        let row = rows.lines.binary_search(&lines[index(leg.row)]);
        row.map(|row| leg.row = u32::try_from(row).unwrap_or(u32::MAX)).is_ok()
    });

    for (line, message) in bad_rows {
        sheet.findings.borrow_mut().bad_row(line, bad_file(message));
    }
}

/// Records the flights of the sheet's rows that `rows` lacks.
fn note_bad_flights(sheet: &Sheet<'_>, flights: &Flights<'_>, rows: &mut Rows) {
    for &row in &sheet.rows {
        let line = sheet.grid.lines[row];
        if rows.lines.binary_search(&line).is_ok() {
            continue;
        }
        match flights.of(row) {
            Ok(flight) => drop(rows.bad_flights.insert(flight)),
            Err(_) => drop(rows.unattributed_line.get_or_insert(line)),
        }
    }
}

/// Gives a flight number to each leg that lacks one, and keeps the sheet's numbers from the later sheets.
fn number_flights(
    sheet: &Sheet<'_>,
    flights: &Flights<'_>,
    legs: &mut [DatedLeg],
    rows: &Rows,
    known: &mut Known,
) -> Result<()> {
    known.flight_numbers.extend(flights.numbers());
    known.has_numbered |= sheet.rows.iter().any(|row| flights.is_unnumbered(*row));
    unnumbered::number(sheet, flights, legs, rows, known)
}

/// Completes the rows with their legs, in the order of their flights.
fn with_legs(sheet: &Sheet<'_>, mut rows: Rows, mut legs: Vec<DatedLeg>) -> Rows {
    rows.export.has_headings = exported::has_export_headings(sheet);

    arrange(&mut legs, &rows, numbering(sheet));
    leg_order::check_numbers(sheet, &legs, &rows);
    Rows { order: Order::Legs(legs), ..rows }
}

fn check_count(legs: usize) -> Result<()> {
    if legs <= LEGS_MAX {
        return Ok(());
    }
    let message = format!("the file describes more than {LEGS_MAX} legs");
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).with_hint("Split the file."))
}

fn state_missing_zones(sheet: &Sheet<'_>, airports: &BTreeSet<AirportCode>) {
    if !airports.is_empty() {
        sheet.state_reading(format!(
            "No time zone is known for {}, so the day of origin there is the date of the written time.",
            listed(airports.iter())
        ));
    }
}

/// Converts the position of a leg in its through flight to its leg sequence.
type Numbering = fn(i32) -> Value<i32>;

/// An export does not renumber the stored legs, nor does a complete schedule the filed ones.
fn numbering(sheet: &Sheet<'_>) -> Numbering {
    match (sheet.has(ColumnId::Id), sheet.has(ColumnId::ExportStamp) || sheet.is_whole_schedule()) {
        (true, _) => |_| Value::Absent,
        (_, true) => Value::Derived,
        _ => Value::Stated,
    }
}

fn sort_by_flight(legs: &mut [DatedLeg], rows: &Rows) {
    let key = |leg: &DatedLeg| (leg.flight, leg.times, leg.airports, leg.origin);
    legs.sort_unstable_by(|one, other| {
        key(one)
            .cmp(&key(other))
            .then_with(|| compare_values(rows.own(one.row), rows.own(other.row)))
    });
}

/// Joins the legs of through flights, which are sorted by flight and time. Then sorts them by their rotation, if any.
fn arrange(legs: &mut [DatedLeg], rows: &Rows, numbering: Numbering) {
    for flight in legs.chunk_by_mut(|one, other| one.flight == other.flight) {
        join_through_flight(flight, numbering);
    }
    if let Some(ranks) = owner_ranks(rows) {
        legs.sort_by_key(|leg| (ranks[index(leg.row)], leg.times[0]));
    }
}

/// Joins the through flights of a complete schedule again, because their legs can be in different sheets.
pub(crate) fn join_across_sheets(sheets: &mut [Rows]) {
    let mut legs: Vec<&mut DatedLeg> = Vec::new();
    for rows in sheets {
        if let Order::Legs(own) = &mut rows.order {
            legs.extend(own);
        }
    }
    legs.sort_by_key(|leg| (leg.flight, leg.times, leg.airports, leg.origin));

    for flight in legs.chunk_by_mut(|one, other| one.flight == other.flight) {
        let mut joined: Vec<DatedLeg> = flight.iter().map(|leg| DatedLeg::clone(leg)).collect();
        for leg in joined.iter_mut().filter(|it| matches!(it.sequence, Value::Derived(_))) {
            leg.sequence = Value::Absent;
        }
        join_through_flight(&mut joined, Value::Derived);
        for (leg, joined) in flight.iter_mut().zip(joined) {
            **leg = joined;
        }
    }
}

/// Returns the rank of each row's rotation or airplane among all, unless the sheet has no such column.
fn owner_ranks(rows: &Rows) -> Option<Vec<usize>> {
    let columns: Vec<usize> = ASSIGNMENTS
        .into_iter()
        .filter_map(|id| Some(rows.position(id)? - LEG_COLUMNS.len()))
        .collect();
    if columns.is_empty() {
        return None;
    }
    let owner = |row: u32| {
        let mut values = columns.iter().map(|at| &rows.own(row)[*at]);
        std::slice::from_ref(
            values.find(|it| matches!(it, Value::Stated(_))).unwrap_or(&Value::Empty),
        )
    };
    let by_owner = |one: &u32, other: &u32| compare_values(owner(*one), owner(*other));
    let mut order: Vec<u32> = (0..).take(rows.lines.len()).collect();
    order.sort_unstable_by(by_owner);

    let mut ranks = vec![0; order.len()];
    for (rank, group) in order.chunk_by(|one, other| by_owner(one, other).is_eq()).enumerate() {
        for row in group {
            ranks[index(*row)] = rank;
        }
    }
    Some(ranks)
}

/// Gives a leg the day of origin of the one that it continues, and the next leg sequence. `legs` are ordered by departure.
fn join_through_flight(legs: &mut [DatedLeg], numbering: Numbering) {
    // The leg that each one continues, and whether it is continued itself.
    let mut links: Vec<(Option<usize>, bool)> = vec![(None, false); legs.len()];
    for at in 1..legs.len() {
        let leg = &legs[at];
        let chain = |last: usize| std::iter::successors(Some(last), |it| links[*it].0);
        let is_previous = |before: &usize| {
            let previous = &legs[*before];
            previous.airports[1] == leg.airports[0]
                && (0..=STOP_MAX).contains(&(leg.times[0] - previous.times[1]))
                && (!leg.is_origin_stated || leg.origin == previous.origin)
                && !links[*before].1
                // A flight leaves each airport only once.
                && chain(*before).all(|it| legs[it].airports[0] != leg.airports[0])
        };
        let Some(before) = (at.saturating_sub(PRECEDING_LEGS_MAX)..at).rev().find(is_previous)
        else {
            continue;
        };
        let number = i32::try_from(chain(before).count()).unwrap_or(0);
        (links[at].0, links[before].1, legs[at].origin) = (Some(before), true, legs[before].origin);
        for (at, number) in [(before, number), (at, number + 1)] {
            if legs[at].sequence == Value::Absent {
                legs[at].sequence = numbering(number);
            }
        }
    }
}

/// Asks which column counts if the legs of one rotation have different airplanes.
fn check_airplanes(sheet: &Sheet<'_>, rows: &Rows) {
    let at = |id| Some(rows.position(id)? - LEG_COLUMNS.len()).zip(sheet.field(id));
    let (Some((rotation, names)), Some((registration, airplanes))) =
        (at(ColumnId::Rotation), at(ColumnId::Registration))
    else {
        return;
    };
    let mut first = BTreeMap::new();
    for (row, line) in (0..).zip(&rows.lines) {
        let own = rows.own(row);
        let (Value::Stated(Datum::Text(name)), Value::Stated(Datum::Text(airplane))) =
            (&own[rotation], &own[registration])
        else {
            continue;
        };
        let key: String =
            name.split_whitespace().flat_map(str::chars).flat_map(char::to_lowercase).collect();
        let (other, other_line) = *first.entry(key).or_insert((airplane, line));
        if other != airplane {
            let text = format!(
                "rotation {} has another airplane in line {line} than in line {other_line}",
                quoted(name)
            );
            let choices = vec![
                sheet.choice_to_ignore(names, "assign the legs by their airplanes"),
                sheet.choice_to_ignore(airplanes, "leave the rotations on their airplanes"),
            ];
            return sheet.ask_as(SqlState::INVALID_TEXT_REPRESENTATION, text, choices);
        }
    }
}

/// Asks about a sheet that gives other times to a leg of an earlier sheet, as another version of the schedule does.
pub(crate) fn check_versions(
    sheet: &Sheet<'_>,
    rows: &Rows,
    (earlier, name): (&Rows, Option<&str>),
) {
    let (Order::Legs(legs), Order::Legs(others), None, false) =
        (&rows.order, &earlier.order, &sheet.layout.table, rows.export.is_beside_legs)
    else {
        return;
    };
    let key = |leg: &DatedLeg| (leg.flight, leg.origin, leg.airports[0]);
    let own: FxHashMap<_, _> = legs.iter().map(|leg| (key(leg), leg)).collect();
    let differing = others.iter().find_map(|other| {
        own.get(&key(other))
            .filter(|leg| (leg.times, leg.airports) != (other.times, other.airports))
    });
    if let Some(leg) = differing {
        let (line, name) = (rows.lines[index(leg.row)], quoted(name.unwrap_or_default()));
        ask_to_load(sheet, format!("line {line} is another version of a leg in sheet {name}"));
    }
}
