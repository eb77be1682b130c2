//! Turns all sheets of flights in a file into the input of one merge.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{FlightDesignator, Leg, LegField, LegId, RotationId};
use rotabase_merge::{Assignment, CompleteSheet, SheetLeg};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::sql::{CopyOptions, ScheduleLoad};
use rotabase_queries::tables::{Target, legs};
use rotabase_queries::types::Datum;
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Import, Options, Report, Rows, Value, flight_dates, given_days, in_sheet};
use uuid::Uuid;

use super::row::SheetRow;
use super::row_skipper::RowSkipper;
use crate::statement::copy::conversion::identity::leg_id;

/// The memory for one leg: as read, and with its missing values.
pub(crate) const LEG_BYTES: usize = 2 * size_of::<SheetLeg>();

/// Rejects the options that contradict each other, or no longer exist.
pub(crate) fn check_options(options: &CopyOptions, load: &ScheduleLoad) -> Result<()> {
    if load.baseline.is_some() {
        return Err(error!(INVALID_PARAMETER_VALUE, "COPY BASELINE no longer exists")
            .with_hint("To file the previous version, load it with PARTIAL, KEEP 'all'."));
    }
    let is_partial = options.ssim.partial;
    if load.cancel_limit.is_some() && load.complete.is_none() {
        return Err(error!(INVALID_PARAMETER_VALUE, "COPY CANCEL_LIMIT requires COMPLETE")
            .with_hint("Add the period, as in COMPLETE '2027-03-28/2027-10-30'."));
    }
    if is_partial && load.complete.is_some() {
        return Err(error!(INVALID_PARAMETER_VALUE, "COPY PARTIAL cannot be used with COMPLETE"));
    }
    Ok(())
}

/// Removes the sheets of flights from `import`, and returns their legs. `complete` is the period of that option.
pub(crate) fn take_flights(
    import: &mut Import,
    complete: Option<&str>,
    options: &Options,
    report: &mut Report,
    cancel: &Cancel,
) -> Result<CompleteSheet> {
    let (mut legs, mut utc) = (Vec::new(), true);
    let mut has_export_headings = false;
    let mut skipper = RowSkipper::new(options.skips_errors);
    for sheet in &mut report.sheets {
        let Some(rows) = import.sheets.iter().find(|it| it.sheet == sheet.index) else { continue };
        let name = sheet.name.as_deref();
        if rows.table.has_legs() {
            let read = skipper.add_sheet(rows, complete.is_some());
            read.and_then(|()| read_legs(rows, &mut legs, &mut skipper, cancel))
                .map_err(|error| in_sheet(name, error))?;
            utc &= rows.has_utc_dates;
            has_export_headings |= rows.export.has_headings;
            sheet.counts.rows = u64::try_from(rows.count()).unwrap_or(u64::MAX);
        }
    }
    let stated_dates = flight_dates(&import.sheets);
    import.sheets.retain(|it| !it.table.has_legs());

    let Some(((first, last), stated_dates)) = report.flight_dates.as_ref().zip(stated_dates) else {
        return Err(error!(BAD_COPY_FILE_FORMAT, "the file has no flights")
            .with_hint("The file needs a sheet of legs or a timetable with rows."));
    };
    let day = |day: i64| {
        i32::try_from(day).map_err(|_| error!(DATETIME_FIELD_OVERFLOW, "date out of range"))
    };
    let period = match complete {
        Some(days) => {
            let (from, to) = given_days("COMPLETE", days, options).map_err(|error| {
                error.with_detail(format!("The file has flights from {first} to {last}."))
            })?;
            Some((day(from)?, day(to)?))
        }
        None => None,
    };

    sort_distinct(&mut legs, &mut skipper)?;
    import.messages.extend(skipper.warning());
    Ok(CompleteSheet {
        legs,
        period,
        utc,
        stated_dates,
        has_export_headings,
        bad_rows: skipper.bad_rows,
        edit_id,
    })
}

/// Returns the id that a sheet of edits gives to a new leg.
pub(crate) fn edit_id(designator: &FlightDesignator) -> LegId {
    LegId(leg_id(designator, 0))
}

/// Orders legs by flight and departure. A row that repeats a leg, as in overlapping periods, is a bad row.
fn sort_distinct(legs: &mut Vec<SheetLeg>, skipper: &mut RowSkipper) -> Result<()> {
    let key = |it: &SheetLeg| {
        let Leg { designator, block, arrival_airport, .. } = it.leg;
        (designator.flight, block.departure(), block.arrival(), designator, arrival_airport)
    };
    legs.sort_unstable_by_key(|it| (key(it), it.line));

    for [one, other] in legs.array_windows().filter(|[one, other]| key(one) == key(other)) {
        let error =
            error!(CARDINALITY_VIOLATION, "leg {} appears twice in the file", one.leg.label())
                .with_detail(format!("It is in line {} and in line {}.", one.line, other.line))
                .with_hint("Keep this day in only one of these rows.");
        skipper.skip(other.line, other.leg.designator.flight, error)?;
    }
    legs.dedup_by_key(|it| key(it));
    Ok(())
}

fn read_legs(
    rows: &Rows,
    legs: &mut Vec<SheetLeg>,
    skipper: &mut RowSkipper,
    cancel: &Cancel,
) -> Result<()> {
    let position = |id: &ColumnId| Target::Legs.columns().iter().position(|it| *it == id.name());
    let columns: Vec<Option<usize>> = rows.columns.iter().map(position).collect();
    let offsets =
        [ColumnId::DepartureUtcOffset, ColumnId::ArrivalUtcOffset].map(|id| rows.position(id));

    let assigning = [ColumnId::Rotation, ColumnId::RotationId, ColumnId::Registration]
        .map(|id| rows.position(id));

    let (mut values, mut missing, mut assignments) = (Vec::new(), None, BTreeSet::new());
    for at in 0..rows.count() {
        cancel.check()?;
        let line = rows.read(at, &mut values);
        let leg = match leg_of(&columns, &values) {
            Ok(leg) => leg,
            Err(error) => {
                let error = SqlError { context: Some(format!("line {line}")), ..error };
                let designator = SheetRow { at, line, values: &values }.designator(rows);
                let Some(designator) = designator else { return Err(error) };
                skipper.skip(line, designator.flight, error)?;
                continue;
            }
        };
        let is_known = |at: usize| matches!(values[at], Value::Stated(_) | Value::Derived(_));
        legs.push(SheetLeg {
            leg: leg.as_filed(),
            is_pinned: leg.is_pinned,
            line,
            missing: Arc::clone(missing.get_or_insert_with(|| missing_fields(rows, &values))),
            derives_origin: rows.derives_origin(at),
            has_offsets: offsets.map(|at| at.is_some_and(is_known)),
            series: rows.series(at),
            assignment: assignment(
                &SheetRow { at, line, values: &values },
                assigning,
                &mut assignments,
            ),
        });
    }
    Ok(())
}

/// Returns the assignment in the `columns` of a row. The rows with equal cells share one of the `known` ones.
fn assignment(
    row: &SheetRow<'_>,
    [name, id, registration]: [Option<usize>; 3],
    known: &mut BTreeSet<Arc<Assignment>>,
) -> Option<Arc<Assignment>> {
    let own = Assignment {
        name: row.text(name).map(str::to_owned),
        id: if let Some(Datum::Uuid(id)) = row.datum(id) { Some(RotationId(*id)) } else { None },
        registration: row.text(registration).and_then(|it| it.parse().ok()),
    };
    if own == Assignment::default() {
        return None;
    }
    if !known.contains(&own) {
        known.insert(Arc::new(own.clone()));
    }
    known.get(&own).cloned()
}

/// Returns the leg that an INSERT of a row would store. `columns` has the position of each value in `legs`.
fn leg_of(columns: &[Option<usize>], values: &[Value]) -> Result<Leg> {
    let mut row = vec![None; Target::Legs.columns().len()];
    for (column, value) in columns.iter().zip(values) {
        if let (Some(column), Value::Stated(datum) | Value::Derived(datum)) = (column, value) {
            row[*column] = Some(datum.clone());
        }
    }
    let inserted = Target::Legs.insert(&row, true, &mut Uuid::nil)?;
    Ok(legs::read_leg(&inserted.row)?.0)
}

/// Returns the fields for which a sheet has no column, judging by the `values` of any row.
fn missing_fields(rows: &Rows, values: &[Value]) -> Arc<[LegField]> {
    let is_missing = |field: &LegField| {
        let at = rows.columns.iter().position(|it| it.name() == field.name());
        at.is_none_or(|at| matches!(values[at], Value::Derived(_) | Value::Absent))
    };
    LegField::FILED.iter().copied().filter(is_missing).collect()
}
