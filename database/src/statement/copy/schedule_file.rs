//! `COPY schedule FROM STDIN`: recognises the type of a file, and turns it into the parts of a COPY.
//!
//! An SSIM file and messages are one part each, which stays spooled. The crate `rotabase_sheets` reads a CSV file or a workbook
//! into typed rows, with one part for each sheet ([`SheetInput`]). The flights share one part, unless they are a planner's edits.

use std::sync::Arc;

use rotabase_merge::CompleteSheet;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::projection::Count;
use rotabase_queries::sql::{
    CopyConflict, CopyFrom, CopyOptions, CopyTarget, LOADING_HINT, ScheduleLoad,
};
use rotabase_queries::types::{Encoding, TextFile, datetime};
use rotabase_sheets::tables::{TABLES, TableId};
use rotabase_sheets::{
    DateOrder, Format, HEAD_BYTES, Import, Input, Layout, Options, Report, Rows, Stored, TimeMode,
    Topic,
};

use super::conversion::sheets::sheet::SheetInput;
use super::conversion::sheets::{complete, workbook};
use super::formats::spool::{Spooled, read_head};
use super::storing::parts::{CompleteCopy, CopyPart, PartInput, check_privileges};
use super::storing::sheet_lookup::SheetLookup;
use crate::context::notices::TypedNotice;
use crate::node::blocking::blocking_for;
use crate::node::copy_progress::Entry;
use crate::node::running;
use crate::statement::read::wait_until_latest;
use crate::statement::ssim_merge::{CompleteFlights, SheetMode};
use crate::transaction::StatementContext;
use crate::transaction::newest_snapshot;

/// Returns whether the client is asked for a binary transfer, without which psql truncates a workbook. A text format keeps the
/// line `\.` working, which ends the data within a script.
pub(super) fn is_binary(load: &ScheduleLoad) -> bool {
    load.format.as_deref().is_none_or(|name| Format::find(name) == Some(Format::Workbook))
}

/// Recognises a file, and reads its sheets if it has any.
pub(super) async fn read(
    context: &mut StatementContext,
    (copy, load): (&CopyFrom, &ScheduleLoad),
    spooled: Spooled,
    entry: Arc<Entry>,
    statement: &running::StatementGuard,
) -> Result<CompleteCopy> {
    let encoding = encoding_of(context, &copy.options);
    let recognised = Format::of(&read_head(spooled.reader()?, HEAD_BYTES)?, encoding);
    let format = load.format.as_deref().and_then(Format::find).unwrap_or(recognised);
    context.import_report = Some(Report::new(format));
    if recognised != Format::Workbook {
        // Invalid bytes can hide the file's type, so their error precedes those about its options.
        read_head(TextFile::new(spooled.reader()?, encoding), HEAD_BYTES)?;
    } else if !is_binary(load) {
        return Err(error!(BAD_COPY_FILE_FORMAT, "the file is a workbook")
            .with_hint("Omit FORMAT, or use FORMAT xlsx."));
    }
    complete::check_options(&copy.options, load)?;
    // A check gives the same options to all its files.
    let ignored = match foreign_options(&copy.options, load, format) {
        Some(error) if context.import_traces.is_none() => return Err(error),
        error => error.map(|it| SqlError { state: SqlState::WARNING, hint: None, ..it }),
    };
    let (parts, mut notices) = match format {
        Format::Csv | Format::Workbook => {
            read_sheets(context, (copy, load), (format, spooled), statement).await?
        }
        Format::Ssim | Format::Messages => {
            check_privileges(context, &CopyFrom { target: CopyTarget::Ssim, ..copy.clone() })?;
            let target =
                if format == Format::Ssim { CopyTarget::Ssim } else { copy.target.clone() };
            let options = CopyOptions { on_conflict: CopyConflict::Refuse, ..copy.options.clone() };
            let part = CopyPart {
                copy: CopyFrom { target, options, ..copy.clone() },
                input: PartInput::Spooled(spooled),
            };
            let text = format!("read the file as {}", format.noun());
            let reading = Topic::Reading.message(SqlState::SUCCESSFUL_COMPLETION, text);
            (vec![part], vec![TypedNotice::new(reading, None)])
        }
    };
    notices.extend(ignored.map(|it| TypedNotice::new(it, None)));
    Ok(CompleteCopy { parts, notices, entry })
}

fn encoding_of(context: &StatementContext, options: &CopyOptions) -> Encoding {
    options.encoding.unwrap_or(context.settings.shared().encoding)
}

/// Points to `COPY schedule` if another COPY has rejected its input, and that input is a file for another target.
pub(super) fn with_file_type(error: SqlError, part: &CopyPart) -> SqlError {
    let PartInput::Spooled(spooled) = &part.input else { return error };
    if !error.state.0.starts_with("22") {
        return error;
    }
    let head = spooled.reader().and_then(|input| read_head(input, HEAD_BYTES));
    let Ok(head) = head else { return error };

    // A long row that begins with a digit resembles a record of SSIM, but has delimiters.
    let mut first_line = head.iter().take_while(|byte| **byte != b'\n');
    let has_fields = first_line.any(|byte| *byte == part.copy.options.delimiter);
    let format = Format::of(&head, part.copy.options.encoding.unwrap_or_default());
    let is_foreign = match (format, &part.copy.target) {
        (Format::Csv, CopyTarget::Ssim | CopyTarget::Messages)
        | (Format::Messages, CopyTarget::Ssim)
        | (Format::Ssim, CopyTarget::Messages) => {
            return SqlError { hint: error.hint.or(Some(LOADING_HINT.to_owned())), ..error };
        }
        (Format::Csv, _)
        | (Format::Ssim, CopyTarget::Ssim)
        | (Format::Messages, CopyTarget::Messages) => false,
        (Format::Workbook, _) => true,
        _ => !has_fields,
    };
    if !is_foreign {
        return error;
    }

    // The errors of the single lines all have this cause.
    error.with_detail(format!("The input looks like {}.", format.noun())).with_hint(LOADING_HINT)
}

/// Returns an error about the options that have no meaning for a file's type.
fn foreign_options(options: &CopyOptions, load: &ScheduleLoad, format: Format) -> Option<SqlError> {
    let is_sheet = matches!(format, Format::Csv | Format::Workbook);
    let foreign = [
        ("TIME_MODE", options.messages.utc.is_some() && !is_sheet),
        ("DATE_ORDER", load.date_order.is_some() && !is_sheet),
        ("CARRIER", load.carrier.is_some() && !is_sheet),
        ("DATE or PERIOD", load.days.is_some() && !is_sheet),
        ("LAYOUT", load.layout.is_some() && !is_sheet),
        ("ON_CONFLICT", options.on_conflict != CopyConflict::Refuse && !is_sheet),
        ("DELIMITER", load.delimiter.is_some() && format != Format::Csv),
        ("SENT_ON", options.messages.sent_on.is_some() && format != Format::Messages),
        ("OVERWRITE", options.ssim.overwrite && format == Format::Messages),
        ("COMPLETE", load.complete.is_some() && !is_sheet),
        ("PARTIAL", options.ssim.partial && format == Format::Messages),
        ("REPLACE", options.ssim.replace && format != Format::Ssim),
        ("STRICT", options.ssim.strict && format != Format::Ssim),
    ];
    let foreign: Vec<&str> = foreign.into_iter().filter(|it| it.1).map(|it| it.0).collect();
    if foreign.is_empty() {
        return None;
    }

    let hint = if options.ssim.replace && is_sheet {
        "To cancel the flights that a sheet omits, specify its period, \
         as in COMPLETE '2027-03-28/2027-10-30'."
    } else if load.complete.is_some() && format == Format::Ssim {
        "To cancel the flights that an SSIM file omits, use REPLACE."
    } else {
        "Remove these options."
    };
    let (noun, names) = (format.noun(), foreign.join(", "));
    Some(
        error!(INVALID_PARAMETER_VALUE, "these options do not apply to {noun}: {names}")
            .with_hint(hint),
    )
}

fn sheet_options(
    context: &StatementContext,
    options: &CopyOptions,
    load: &ScheduleLoad,
) -> Result<Options> {
    let date_order = |name: &String| {
        DateOrder::find(name).ok_or_else(|| {
            error!(INVALID_PARAMETER_VALUE, "COPY DATE_ORDER \"{name}\" not recognized")
                .with_hint("Valid values are dmy, mdy and ymd.")
        })
    };
    let is_complete = load.complete.is_some() || options.ssim.partial;
    // A check combines its files row by row, and reports the rows that repeat a leg.
    let has_edits = options.on_conflict != CopyConflict::Refuse || context.import_traces.is_some();
    Ok(Options {
        delimiter: load.delimiter,
        time_mode: options
            .messages
            .utc
            .map(|is_utc| if is_utc { TimeMode::Utc } else { TimeMode::Local }),
        date_order: load.date_order.as_ref().map(date_order).transpose()?,
        // Month first is the default, so it is no evidence about the user's files.
        session_date_order: (context.settings.shared().date_style.order
            == datetime::DateOrder::Dmy)
            .then_some(DateOrder::Dmy),
        carrier: load.carrier.clone(),
        days: load.days.clone(),
        horizon: options.ssim.horizon.clone(),
        layout: load.layout.as_deref().map(Layout::parse).transpose()?.unwrap_or_default(),
        skips_errors: options.messages.skips_errors == Some(true),
        is_complete,
        has_edits: has_edits && !is_complete,
    })
}

async fn read_sheets(
    context: &mut StatementContext,
    (copy, load): (&CopyFrom, &ScheduleLoad),
    (format, spooled): (Format, Spooled),
    statement: &running::StatementGuard,
) -> Result<(Vec<CopyPart>, Vec<TypedNotice>)> {
    let options = sheet_options(context, &copy.options, load)?;
    let copy = &with_default_update(context, copy);
    wait_until_latest(context, statement).await?;
    let (snapshot, cancel) = (newest_snapshot(context)?, statement.cancel());
    let encoding = encoding_of(context, &copy.options);
    // Tail assignments raise an airplane's revision. If a new fleet began at the exported revisions, it would count as changed
    // since the export.
    let is_new_fleet = format == Format::Workbook && snapshot.count(Count::Airplanes)? == 0;
    let mut memory = PoolShare::new(&context.resources.memory_pool);
    let (period, overwrite) = (load.complete.clone(), copy.options.ssim.overwrite);

    let lookup = SheetLookup::new(context, snapshot.clone(), statement);
    let read = move || {
        let stored = Stored {
            zones: snapshot.time_zone_names()?.into_iter().collect(),
            registrations: snapshot.registrations()?,
            lookup: Some(Box::new(lookup)),
        };
        let (mut reader, mut report) = (spooled.reader()?, Report::new(format));
        let mut meter = |bytes| cancel.check().and_then(|()| memory.resize(bytes));
        let input = match format {
            Format::Workbook => Input::Workbook(&mut reader),
            _ => Input::Csv(&mut TextFile::new(reader, encoding)),
        };
        let import = rotabase_sheets::read(input, &options, stored, &mut meter, &mut report);

        let import = import.and_then(|mut it| {
            let has_edits = options.has_edits || it.sheets.iter().any(|it| it.is_edit);
            if !options.is_complete && (has_edits || report.flight_dates.is_none()) {
                workbook::compare(&mut it.sheets, overwrite, &snapshot, &cancel)?;
                memory.resize(it.sheets.iter().map(Rows::bytes).sum())?;
                return Ok((it, None));
            }
            let bytes = |rows: &Rows| rows.bytes() + rows.count() * complete::LEG_BYTES;
            memory.resize(it.sheets.iter().map(bytes).sum())?;
            let flights =
                complete::take_flights(&mut it, period.as_deref(), &options, &mut report, &cancel)?;
            Ok((it, Some(flights)))
        });
        Ok((import, report, memory))
    };
    let (import, report, memory) = blocking_for(statement, read).await?;
    let report = context.import_report.insert(report).clone();
    let (Import { sheets, messages }, flights) =
        import.map_err(|error| statement.explain(error))?;

    let memory = Arc::new(memory);
    let part = |rows: Rows| {
        let ignores_revisions =
            copy.options.ssim.overwrite || is_new_fleet && rows.table.id == TableId::Airplanes;
        let copy = sheet_copy(context, copy, &rows)?;
        check_privileges(context, &copy)?;
        let sources = context.database.stamp_sources();
        let sheet = SheetInput::new(rows, &report, ignores_revisions, sources, &memory);
        Ok(CopyPart { copy, input: PartInput::Sheet(Arc::new(sheet)) })
    };

    // The flights follow their airports, and precede their assignments.
    let rank = TABLES.iter().take_while(|it| !it.has_legs()).count();
    let flights_at = sheets.partition_point(|it| it.table.rank() < rank);
    let mut parts: Vec<CopyPart> = sheets.into_iter().map(part).collect::<Result<_>>()?;
    if let Some(flights) = flights {
        parts.insert(flights_at, flights_part(context, (copy, load), flights, &memory)?);
    }
    parts.extend(position_parts(context, copy, &parts)?);
    Ok((parts, messages.into_iter().map(|it| TypedNotice::new(it, None)).collect()))
}

/// Applies the session's default for `ON_CONFLICT`, which does not affect whether flights are edits.
fn with_default_update(context: &StatementContext, copy: &CopyFrom) -> CopyFrom {
    let mut copy = copy.clone();
    if context.updates_imported_rows && copy.options.on_conflict == CopyConflict::Refuse {
        copy.options.on_conflict = CopyConflict::Update;
    }
    copy
}

/// Returns a part for each fleet list that has positions. These follow all other parts, whose legs and checks can
/// contradict a position.
fn position_parts(
    context: &StatementContext,
    copy: &CopyFrom,
    parts: &[CopyPart],
) -> Result<Vec<CopyPart>> {
    let mut positions = Vec::new();
    for part in parts {
        if let PartInput::Sheet(sheet) = &part.input
            && sheet.has_positions()
        {
            let table = context.database.shared().relation(TableId::MaintenancePeriods.name())?;
            let target = CopyTarget::Table { table, columns: Vec::new() };
            let options = CopyOptions { on_conflict: CopyConflict::Update, ..copy.options.clone() };
            let copy = CopyFrom { target, options, ..copy.clone() };
            positions.push(CopyPart { copy, input: PartInput::Positions(Arc::clone(sheet)) });
        }
    }
    Ok(positions)
}

/// Returns the part that merges the flights of all sheets, as an SSIM file is merged.
fn flights_part(
    context: &StatementContext,
    (copy, load): (&CopyFrom, &ScheduleLoad),
    flights: CompleteSheet,
    memory: &Arc<PoolShare>,
) -> Result<CopyPart> {
    let options = CopyOptions { on_conflict: CopyConflict::Refuse, ..copy.options.clone() };
    let mode = SheetMode {
        is_stated: load.complete.is_some() || options.ssim.partial,
        overwrite: options.ssim.overwrite,
        cancel_limit: load.cancel_limit,
    };

    let copy = CopyFrom { target: CopyTarget::Ssim, options, ..copy.clone() };
    check_privileges(context, &copy)?;
    let flights = Arc::new(CompleteFlights::new(flights, mode, memory));
    Ok(CopyPart { copy, input: PartInput::Flights(flights) })
}

/// Returns the COPY that stores the rows of a sheet.
fn sheet_copy(context: &StatementContext, copy: &CopyFrom, rows: &Rows) -> Result<CopyFrom> {
    let target = match rows.table.id {
        TableId::LegRotations => CopyTarget::LegRotations(Vec::new()),
        _ => CopyTarget::Table {
            table: context.database.shared().relation(rows.table.target())?,
            columns: Vec::new(),
        },
    };
    // Repeating an assignment is not a conflict.
    let on_conflict = if matches!(rows.table.id, TableId::LegRotations | TableId::AirplaneRotations)
    {
        CopyConflict::Refuse
    } else if rows.export.is_beside_legs && copy.options.on_conflict == CopyConflict::Refuse {
        // The sheet of legs has just added the legs that the timetable edits.
        CopyConflict::Update
    } else {
        copy.options.on_conflict
    };
    Ok(CopyFrom {
        target,
        options: CopyOptions { on_conflict, ..copy.options.clone() },
        ..copy.clone()
    })
}
