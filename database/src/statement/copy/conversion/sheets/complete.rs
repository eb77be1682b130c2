//! The options `COMPLETE`, `PARTIAL` and `BASELINE`: turns all sheets of flights in a file into the input of one merge.

use std::sync::Arc;

use rotabase_engine::schedule::{Leg, LegField, LegId};
use rotabase_queries::error::{Remedy, Result, SqlError, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::planning::merge::{CompleteSheet, SheetLeg};
use rotabase_queries::sql::{CopyOptions, ScheduleLoad, SheetVersion};
use rotabase_queries::tables::{Target, command, legs};
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Counts, Format, Import, Options, Report, Rows, Value, given_days, in_sheet};
use uuid::Uuid;

use crate::statement::copy::conversion::identity::leg_id;

/// The memory for one leg: as read, and with its missing values.
pub(crate) const LEG_BYTES: usize = 2 * size_of::<SheetLeg>();

/// Rejects the options and the types of files that cannot be part of a complete schedule.
pub(crate) fn check_options(
    options: &CopyOptions,
    load: &ScheduleLoad,
    format: Format,
) -> Result<()> {
    let is_partial = load.version == Some(SheetVersion::Partial);
    if load.cancel_limit.is_some() && (is_partial || load.version.is_none()) {
        return Err(error!(INVALID_PARAMETER_VALUE, "COPY CANCEL_LIMIT requires COMPLETE")
            .with_hint("Add the period, as in COMPLETE '2027-03-28/2027-10-30'."));
    }
    let Some(option) = load.version.as_ref().map(SheetVersion::option) else { return Ok(()) };

    if !matches!(format, Format::Csv | Format::Workbook) {
        let noun = format.noun();
        let advice = if is_partial { "omit it" } else { "use REPLACE" };
        return Err(error!(INVALID_PARAMETER_VALUE, "COPY {option} cannot be used with {noun}")
            .with_hint(format!(
                "It applies to CSV files and workbooks. For an SSIM file, {advice}."
            )));
    }
    if options.messages.skips_errors == Some(true) {
        let error =
            error!(INVALID_PARAMETER_VALUE, "COPY {option} cannot be used with ON_ERROR ignore");
        let detail = if is_partial {
            "A skipped row could split a through flight."
        } else {
            "A skipped row would count as a cancelled flight."
        };
        return Err(error.with_detail(detail).with_hint("Correct the bad rows instead."));
    }
    Ok(())
}

/// Replaces the reader's advice to skip bad rows.
pub(crate) fn without_skipping(error: SqlError) -> SqlError {
    if error.remedy() != Some(Remedy::SkipErrors) {
        return error;
    }
    SqlError { constraint: None, ..error }
        .with_hint("Correct these rows. A complete or partial schedule cannot skip them.")
}

/// Removes the sheets of flights from `import`, and returns their legs. For a baseline, it removes the other sheets too.
pub(crate) fn take_flights(
    import: &mut Import,
    version: &SheetVersion,
    options: &Options,
    report: &mut Report,
    cancel: &Cancel,
) -> Result<CompleteSheet> {
    let is_baseline = matches!(version, SheetVersion::Baseline(_));
    let (mut legs, mut utc) = (Vec::new(), true);
    let mut has_export_headings = false;
    for sheet in &mut report.sheets {
        let Some(rows) = import.sheets.iter().find(|it| it.sheet == sheet.index) else { continue };
        let name = sheet.name.as_deref();
        if rows.table.has_legs() {
            read_legs(rows, &mut legs, cancel).map_err(|error| in_sheet(name, error))?;
            utc &= rows.has_utc_dates;
            has_export_headings |= rows.export.has_headings;
            sheet.counts = Counts::stored(u64::try_from(rows.count()).unwrap_or(u64::MAX), 0, 0);
        } else if is_baseline {
            let notice = error!(SUCCESSFUL_COMPLETION, "a baseline does not store this table");
            import.messages.push(in_sheet(name, notice));
        }
    }
    let timetable_start = import.sheets.iter().filter_map(|it| it.timetable_start).min();
    import.sheets.retain(|it| !it.table.has_legs() && !is_baseline);

    let Some((first, last)) = &report.flight_dates else {
        return Err(error!(BAD_COPY_FILE_FORMAT, "the file has no flights")
            .with_hint("The file needs a sheet of legs or a timetable with rows."));
    };
    let day = |day: i64| {
        i32::try_from(day).map_err(|_| error!(DATETIME_FIELD_OVERFLOW, "date out of range"))
    };
    let period = match version {
        SheetVersion::Complete(days) | SheetVersion::Baseline(days) => {
            let (from, to) = given_days(version.option(), days, options).map_err(|error| {
                error.with_detail(format!("The file has flights from {first} to {last}."))
            })?;
            Some((day(from)?, day(to)?))
        }
        SheetVersion::Partial => None,
    };

    sort_distinct(&mut legs)?;
    Ok(CompleteSheet {
        legs,
        period,
        utc,
        timetable_start: timetable_start.map(day).transpose()?,
        has_export_headings,
        ordinary_id: |designator| LegId(leg_id(designator, 0)),
    })
}

/// Orders legs by flight and departure. Fails if two rows have the same leg, as overlapping periods do.
fn sort_distinct(legs: &mut [SheetLeg]) -> Result<()> {
    let key = |it: &SheetLeg| {
        let Leg { designator, block, arrival_airport, .. } = it.leg;
        (designator.flight, block.departure(), block.arrival(), designator, arrival_airport)
    };
    legs.sort_unstable_by_key(|it| (key(it), it.line));

    let Some([one, other]) = legs.windows(2).find(|it| key(&it[0]) == key(&it[1])) else {
        return Ok(());
    };
    Err(error!(CARDINALITY_VIOLATION, "leg {} appears twice in the file", one.leg.label())
        .with_detail(format!("It is in line {} and in line {}.", one.line, other.line))
        .with_hint("Keep this day in only one of these rows."))
}

fn read_legs(rows: &Rows, legs: &mut Vec<SheetLeg>, cancel: &Cancel) -> Result<()> {
    let position = |id: &ColumnId| Target::Legs.columns().iter().position(|it| *it == id.name());
    let columns: Vec<Option<usize>> = rows.columns.iter().map(position).collect();
    let offsets =
        [ColumnId::DepartureUtcOffset, ColumnId::ArrivalUtcOffset].map(|id| rows.position(id));

    let (mut values, mut missing) = (Vec::new(), None);
    for at in 0..rows.count() {
        cancel.check()?;
        let line = rows.read(at, &mut values);
        let leg = leg_of(&columns, &values)
            .map_err(|error| SqlError { context: Some(format!("line {line}")), ..error })?;
        let is_known = |at: usize| matches!(values[at], Value::Stated(_) | Value::Derived(_));
        legs.push(SheetLeg {
            leg,
            line,
            missing: Arc::clone(missing.get_or_insert_with(|| missing_fields(rows, &values))),
            derives_origin: rows.derives_origin(at),
            has_offsets: offsets.map(|at| at.is_some_and(is_known)),
        });
    }
    Ok(())
}

/// Returns the leg that an INSERT of a row would store. `columns` has the position of each value in `legs`.
fn leg_of(columns: &[Option<usize>], values: &[Value]) -> Result<Leg> {
    let mut row = vec![None; Target::Legs.columns().len()];
    for (column, value) in columns.iter().zip(values) {
        if let (Some(column), Value::Stated(datum) | Value::Derived(datum)) = (column, value) {
            row[*column] = Some(datum.clone());
        }
    }
    let inserted = command::insert(Target::Legs, &row, true, &mut Uuid::nil)?;
    Ok(Leg { revision: 1, ..legs::read_leg(&inserted.row)?.0 })
}

/// Returns the fields for which a sheet has no column, judging by the `values` of any row.
fn missing_fields(rows: &Rows, values: &[Value]) -> Arc<[LegField]> {
    let is_missing = |field: &LegField| {
        let at = rows.columns.iter().position(|it| it.name() == field.name());
        at.is_none_or(|at| matches!(values[at], Value::Derived(_) | Value::Absent))
    };
    LegField::ALL.iter().copied().filter(is_missing).collect()
}
