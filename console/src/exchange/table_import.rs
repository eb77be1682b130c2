//! Stores the sheets of a workbook, or a CSV file, with one COPY each.
//!
//! The import continues after a bad sheet, so that one error lists the problems of the whole file.

use std::fs::File;
use std::io::{BufWriter, Read as _, Seek as _};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_database::session::{Notice, Session, SessionApi as _, Severity};
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::types::datetime::{DateOrder, zone};

use super::findings::{Findings, combined, notice, quoted};
use super::layout::{HEAD_ROWS, Layout, Mapping};
use super::rows::{Context, RowConverter};
use super::source::Source;
use super::tables::{TABLES, Table};
use super::upload::{Copied, ImportOptions, Imported, Request};
use super::{bad_file, blocking, temporary_file_error};
use crate::sessions::texts;

/// The size of the chunks in which a converted sheet is passed to COPY.
const CHUNK_BYTES: u64 = 1 << 20;

/// Determines the layout of each sheet that has content. `table` is that of a CSV file.
pub(super) fn layouts(
    source: &mut Source,
    table: Option<&'static Table>,
    mapping: &Mapping,
) -> Result<Vec<Layout>> {
    let sheets =
        if let Source::Workbook(workbook) = source { workbook.sheets.clone() } else { Vec::new() };
    let mut head = |sheet, last| {
        let mut rows = Vec::new();
        let read = source.each_row(sheet, last, &mut |row| {
            if rows.len() < HEAD_ROWS {
                rows.push(row);
            }
            Ok(())
        });
        read.map(|()| rows)
    };
    if let Some(table) = table {
        return Ok(vec![Layout::of_csv(table, &head(0, HEAD_ROWS)?, mapping)?]);
    }
    let mut layouts = Vec::new();
    for (index, sheet) in sheets.iter().enumerate() {
        let mut rows = head(index, HEAD_ROWS).map_err(|error| in_sheet(Some(&sheet.0), error))?;
        if rows.is_empty() {
            // A sheet whose content starts further down is skipped, but not silently.
            rows = head(index, usize::MAX).map_err(|error| in_sheet(Some(&sheet.0), error))?;
        }
        if !rows.is_empty() {
            layouts.push(Layout::of_sheet(index, sheet, &rows, mapping)?);
        }
    }
    // An exported workbook has its flights in both forms.
    if layouts
        .iter()
        .any(|it| it.table.is_ok_and(|it| it.name == "legs") && it.heading("id").is_some())
    {
        let is_timetable = |it: &&mut Layout| {
            it.table.is_ok_and(|table| {
                table.name == "timetable" && it.sheet.as_deref() == Some(table.title)
            })
        };
        for layout in layouts
            .iter_mut()
            .filter(is_timetable)
            .filter(|it| !mapping.contains_key(&it.index.to_string()))
        {
            layout.table = Err("the sheet of legs has the same flights");
        }
    }
    Ok(layouts)
}

/// Adds the name of a sheet to a message.
fn in_sheet(sheet: Option<&String>, mut error: SqlError) -> SqlError {
    if let Some(name) = sheet {
        error.message = format!("sheet \"{name}\": {}", error.message);
    }
    error
}

/// One import of tables.
pub(super) struct TableImport<'a> {
    pub(super) session: &'a mut Session,
    pub(super) options: &'a ImportOptions,
    pub(super) request: &'a Request,
    pub(super) source: Arc<Mutex<Source>>,
    /// Whether to count the new rows of each table, which requires SELECT.
    pub(super) counts_new_rows: bool,
    pub(super) imported: Imported,
    pub(super) errors: Vec<SqlError>,
}

/// A sheet as COPY input.
struct Converted {
    context: Context,
    file: File,
    /// The file's line for each line of the input.
    lines: Vec<usize>,
}

impl TableImport<'_> {
    /// Stores all sheets as one change, in the session's transaction if one is open.
    pub(super) async fn run(mut self, layouts: &[Layout]) -> Result<Imported> {
        let mut sheets = Vec::new();
        for layout in layouts {
            match (layout.table, &layout.sheet) {
                (Ok(table), _) => sheets.push((table, layout)),
                (Err(reason), name) => {
                    let name = name.clone().unwrap_or_default();
                    self.imported
                        .notices
                        .push(notice(format!("sheet \"{name}\" is skipped, because {reason}")));
                    self.imported.skipped.push(name);
                }
            }
        }
        if sheets.is_empty() {
            return Err(bad_file("the workbook has no sheet that can be imported").with_hint(
                "Select the table of a sheet, or use the headings of an exported workbook.",
            ));
        }
        sheets.sort_shared_by_key(|(table, _)| TABLES.iter().position(|it| it.name == table.name));
        // Tail assignments raise an airplane's revision. If a new fleet began at the exported revisions, it would count as
        // changed since the export.
        let is_new_fleet = sheets[0].1.sheet.is_some() && self.has_no_airplanes().await?;
        let (commits, count) = (self.session.transaction_status() == b'I', sheets.len());
        for (table, layout) in sheets {
            if count > 1 {
                self.begin().await?;
            }
            let overwrites = self.options.overwrite || (is_new_fleet && table.name == "airplanes");
            let Err(error) = self.store(table, layout, overwrites).await else { continue };
            // Other errors, such as a cancellation, are not about the file.
            if !["21", "22", "23", "40"].iter().any(|class| error.state.0.starts_with(class)) {
                return Err(in_sheet(layout.sheet.as_ref(), error));
            }
            // A missing row may be the result of an earlier error.
            if self.errors.is_empty() || error.state != SqlState::FOREIGN_KEY_VIOLATION {
                self.errors.push(in_sheet(layout.sheet.as_ref(), error));
            }
            if self.session.transaction_status() == b'E' {
                self.session.run_text("ROLLBACK", &[], 0).await?;
            }
        }
        combined(std::mem::take(&mut self.errors)).map_or(Ok(()), Err)?;
        if commits && self.session.transaction_status() != b'I' {
            self.request.check()?;
            self.session.run_text("COMMIT", &[], 0).await?;
        }
        Ok(self.imported)
    }

    /// Opens a transaction, unless one is open. A single COPY needs none, and can then be larger.
    async fn begin(&mut self) -> Result<()> {
        if self.session.transaction_status() == b'I' {
            self.session.run_text("BEGIN", &[], 0).await?;
        }
        Ok(())
    }

    async fn store(
        &mut self,
        table: &'static Table,
        layout: &Layout,
        overwrites: bool,
    ) -> Result<()> {
        let context = self.context(table, overwrites).await?;
        let mut converted = self.convert(table, layout, context).await?;
        let context = &mut converted.context;
        let is_decided_late =
            context.times.undecided.is_some() && context.times.day_first.is_some();
        let lacks_suffixes = context.has_suffixes
            && layout.heading("suffix").is_none()
            && layout.heading("id").is_some();
        let has_assignments = !context.legs.assignments.is_empty();
        if has_assignments {
            self.begin().await?;
            self.imported.notices.extend(context.legs.assignments.store(self.session).await?);
        }
        if is_decided_late || lacks_suffixes || has_assignments {
            (context.times.undecided, context.findings) = (None, Findings::default());
            context.legs.previous.clear();
            converted = self.convert(table, layout, converted.context).await?;
        }
        let Converted { mut context, file, lines } = converted;
        if !self.errors.is_empty() {
            // The time zones may be in the sheet that has failed.
            context.findings.missing_zones.clear();
        }
        let undecided = context.times.undecided.as_deref().map(undecided_order);
        // COPY would complain about the times that rest on a guess.
        let is_copied = undecided.is_none() && context.findings.missing_zones.is_empty();
        let errors = undecided.into_iter().chain(context.findings.errors());
        self.errors.extend(errors.map(|error| in_sheet(layout.sheet.as_ref(), error)));
        if !self.errors.is_empty() {
            self.begin().await?;
        }
        if is_copied {
            let mut notices = context.findings.notices();
            let copied = self.copy(table, file, &mut notices, &lines).await?;
            let earlier = self
                .imported
                .parts
                .iter()
                .find(|it| it.table.is_some_and(|it| it.target().name == table.target().name));
            if let Some(earlier) =
                earlier.and_then(|it| it.sheet.as_ref()).filter(|_| copied.changed > 0)
            {
                let message = format!(
                    "existing rows are changed, which can include those of sheet \"{earlier}\""
                );
                notices.push(Notice {
                    severity: Severity::Warning,
                    error: SqlError::new(SqlState::WARNING, message),
                });
            }
            self.imported.parts.push(Copied { sheet: layout.sheet.clone(), ..copied });
            let located =
                |it: Notice| Notice { error: in_sheet(layout.sheet.as_ref(), it.error), ..it };
            self.imported.notices.extend(notices.into_iter().map(located));
        }
        Ok(())
    }

    /// Prepares the conversion of a sheet, with the time zones that earlier sheets have stored.
    async fn context(&mut self, table: &Table, overwrites: bool) -> Result<Context> {
        const ZONES: &str = "SELECT code, time_zone FROM airports WHERE time_zone IS NOT NULL";
        let mut context =
            Context { overwrites, carrier: self.options.carrier(), ..Context::default() };
        let is_dmy = self.session.settings().date_style.order == DateOrder::Dmy;
        context.times.day_first = self.options.day_first()?.or(is_dmy.then_some(true));
        context.times.counts_from_1904 =
            matches!(&*self.source.lock(), Source::Workbook(it) if it.counts_from_1904());
        context.legs.time_mode = self.options.time_mode()?;
        if table.has_legs() && super::may_read(self.session, "airports").await? {
            for row in texts(self.session, ZONES, &[]).await? {
                let [Some(code), Some(name)] = row.as_slice() else { continue };
                context.legs.zones.extend(zone::find(name).map(|zone| (code.clone(), zone)));
            }
        }
        Ok(context)
    }

    async fn convert(
        &mut self,
        table: &'static Table,
        layout: &Layout,
        mut context: Context,
    ) -> Result<Converted> {
        let (source, layout) = (Arc::clone(&self.source), layout.clone());
        blocking(move || {
            let out = BufWriter::new(tempfile::tempfile().map_err(temporary_file_error)?);
            let mut converter = RowConverter::new(table, &layout, &mut context, out)?;
            source.lock().each_row(layout.index, usize::MAX, &mut |row| converter.convert(&row))?;
            let (out, lines) = converter.finish();
            let mut file =
                out.into_inner().map_err(|error| temporary_file_error(error.into_error()))?;
            file.rewind().map_err(temporary_file_error)?;
            Ok(Converted { context, file, lines })
        })
        .await
    }

    /// Runs the COPY of a sheet, and adds its notices to `notices`.
    async fn copy(
        &mut self,
        table: &'static Table,
        file: File,
        notices: &mut Vec<Notice>,
        lines: &[usize],
    ) -> Result<Copied> {
        let name = table.target().name;
        // Repeating an assignment is not a conflict, so these tables need no `ON_CONFLICT`.
        let updates =
            (self.options.replace || self.options.update) && !name.ends_with("_rotations");
        let conflicts = if updates { ", ON_CONFLICT update" } else { "" };
        let before = self.count_rows(name).await?;
        self.imported.notices.extend(self.session.take_notices());
        let statement =
            format!("COPY {name} FROM STDIN WITH (FORMAT csv, HEADER, ENCODING 'UTF8'{conflicts})");
        self.session.begin_copy(&statement).await?;
        let sent = send(self.session, Arc::new(file)).await;
        let rows = self
            .request
            .end_copy(self.session, sent)
            .await
            .map_err(|error| relocated(error, lines))?;
        let mut changed = None;
        for Notice { severity, error } in self.session.take_notices() {
            match error
                .message
                .strip_prefix("existing rows: ")
                .and_then(|it| it.split(' ').next()?.parse().ok())
            {
                Some(count) => changed = Some(count),
                None => notices.push(Notice { severity, error: relocated(error, lines) }),
            }
        }
        let new = self
            .count_rows(name)
            .await?
            .zip(before)
            .map(|(after, before)| after.saturating_sub(before));
        Ok(Copied { table: Some(table), sheet: None, rows, new, changed: changed.unwrap_or(0) })
    }

    async fn count_rows(&mut self, table: &str) -> Result<Option<u64>> {
        // `leg_rotations` exists only as a target of COPY.
        if !self.counts_new_rows || table == "leg_rotations" {
            return Ok(None);
        }
        let rows = texts(self.session, &format!("SELECT count(*) FROM {table}"), &[]).await?;
        Ok(rows.into_iter().flatten().flatten().next().and_then(|count| count.parse().ok()))
    }

    /// Returns whether the role can see that the fleet is empty.
    async fn has_no_airplanes(&mut self) -> Result<bool> {
        Ok(super::may_read(self.session, "airplanes").await?
            && texts(self.session, "SELECT 1 FROM airplanes LIMIT 1", &[]).await?.is_empty())
    }
}

fn undecided_order(date: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_DATETIME_FORMAT,
        format!("the date {} can begin with the day or with the month", quoted(date)),
    )
    .with_hint("Select the order of dates in the import's options.")
}

async fn send(session: &mut Session, file: Arc<File>) -> Result<()> {
    loop {
        let file = Arc::clone(&file);
        let chunk = blocking(move || {
            let mut chunk = Vec::new();
            file.take(CHUNK_BYTES)
                .read_to_end(&mut chunk)
                .map(|_| chunk)
                .map_err(temporary_file_error)
        });
        match chunk.await?.as_slice() {
            [] => return Ok(()),
            chunk => session.copy_piece(chunk).await?,
        }
    }
}

/// Replaces the line numbers of COPY's input with those of the planner's file.
fn relocated(mut error: SqlError, lines: &[usize]) -> SqlError {
    const MARK: &str = " line ";
    let relocate = |text: &str| {
        let mut parts = text.split(MARK);
        let mut out = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|it: char| it.is_ascii_digit());
            let line = part[..part.len() - rest.len()]
                .parse::<usize>()
                .ok()
                .and_then(|it| lines.get(it.checked_sub(1)?));
            out.push_str(MARK);
            out.push_str(&line.map_or_else(|| part.to_owned(), |line| format!("{line}{rest}")));
        }
        // The legs of a timetable's row have the same error.
        let mut distinct: Vec<&str> = out.lines().collect();
        distinct.dedup();
        distinct.join("\n")
    };
    for text in [&mut error.message].into_iter().chain(&mut error.detail) {
        *text = relocate(text);
    }
    error
}
