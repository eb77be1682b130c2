//! Produces the downloads: the schedule as SSIM or messages, tables as CSV, and workbooks.

use axum::body::{Body, Bytes};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::StreamExt as _;
use rotabase_database::internal::session::outcome::{ChangedFlight, Listed};
use rotabase_database::internal::session::{Cause, CopyStep, Session, TypedNotice};
use rotabase_queries::error::SqlError;
use rotabase_sheets::TimeMode;
use rotabase_sheets::stamps::{STAMP, STAMPED};
use rotabase_sheets::tables::{Column, Kind, Table, Usage};
use serde::Deserialize;
use tokio::sync::{Semaphore, mpsc};

use super::filter::{FilterTerm, condition, selects_whole_carriers};
use super::parameters::{date_literal, literal, parse_time_mode};
use super::tables::{VIOLATIONS, derived_expression, exported_tables, is_child, sort_order};
use super::workbook_writer;
use super::workbook_writer::Content;
use crate::error::{HttpError, Result};
use crate::sessions::{
    AuthenticatedRequest, SessionResult, Settings, ask, ask_optional, copied_rows, settings,
};

/// The maximum number of row batches queued for the writer of a workbook.
const BATCHES_MAX: usize = 4;

/// The maximum number of rows in such a batch.
const BATCH_ROWS: usize = 1024;

/// The maximum number of attempts to omit unwritable legs. An error names only the first of the rarer ones.
const OMISSIONS_MAX: usize = 8;

/// Limits the number of workbooks that the process writes at a time, and with it their memory.
static WORKBOOK_PERMITS: Semaphore = Semaphore::const_new(2);

const WORKBOOK: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";

const MAY_READ_ZONES: &str = "SELECT 1 WHERE has_table_privilege('airports', 'SELECT')";

/// The violations, each with the columns of its leg.
const VIOLATION_ROWS: &str = "(SELECT v.kind, v.registration, v.detail, v.leg_id, v.other_leg_id, r.name AS rotation, l.*
    FROM schedule_violations v JOIN legs l ON l.id = v.leg_id LEFT JOIN rotations r ON r.id = l.rotation_id) violations";

/// The query parameters of an export.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ExportOptions {
    /// `ssim`, `ssm`, `csv` or `xlsx`.
    pub(crate) format: String,
    /// The table. A CSV file defaults to `legs`, and a workbook to all tables.
    pub(crate) table: Option<String>,
    /// The board's filter terms as JSON.
    pub(crate) filter: Option<String>,
    pub(crate) carrier: String,
    /// The first and the last day of origin.
    pub(crate) from: String,
    pub(crate) to: String,
    /// Whether an SSIM file or messages omit the legs with the service type P.
    pub(crate) omit_ferries: bool,
    /// Whether an SSIM file or messages omit the legs that SSIM cannot represent, instead of failing.
    omit_unwritable: bool,
    /// The conditions that omit these legs, from the errors of earlier attempts.
    #[serde(skip)]
    omissions: Vec<String>,
    /// The point in time of an SSIM file, in UTC. The default is the present.
    #[serde(skip)]
    pub(crate) as_of: Option<String>,
    /// `utc` or `local`. The default is local time for SSIM and UTC for workbooks.
    pub(crate) time_mode: String,
    /// Whether a timetable in CSV has export stamps. One in a workbook always has them.
    stamps: bool,
    /// The start and the end of the changes that messages describe, in UTC.
    pub(crate) since: String,
    pub(crate) until: String,
    /// The last day of origin that is written as an ASM.
    pub(crate) asm_until: String,
    #[serde(flatten)]
    pub(crate) publishing: PublishingOptions,
}

/// The values of the COPY options with the same names. An empty one is not specified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct PublishingOptions {
    pub(crate) configurations: String,
    pub(crate) terminals: String,
    pub(crate) status: String,
    pub(crate) e_ticketing: String,
}

impl PublishingOptions {
    /// Returns the name and the value of each option that applies to a format.
    pub(crate) fn of_format(&self, format: &str) -> Vec<(&'static str, &str)> {
        let mut options =
            vec![("configurations", &*self.configurations), ("terminals", &*self.terminals)];
        if format == "ssim" {
            options.push(("status", &*self.status));
            options.push(("e_ticketing", &*self.e_ticketing));
        }
        options
    }
}

/// The content of an SSIM file or a set of messages.
pub(crate) struct ExportSummary {
    pub(crate) legs: u64,
    pub(crate) changed_flights: Listed<ChangedFlight>,
    /// The checksum of an SSIM file's records.
    pub(crate) checksum: u32,
    /// The checksum of those records and the notices.
    pub(crate) fingerprint: u32,
}

impl ExportOptions {
    fn time_mode(&self) -> Result<Option<TimeMode>> {
        Ok(parse_time_mode(&self.time_mode)?)
    }

    fn filter_terms(&self) -> Result<Vec<FilterTerm>> {
        serde_json::from_str(self.filter.as_deref().unwrap_or("[]"))
            .map_err(|error| HttpError::malformed(format!("invalid filter: {error}")))
    }

    /// Returns whether whole days are selected, apart from ferry flights. Any other SSIM file lacks cancellations: it marks
    /// the days with omitted legs as incomplete, and its period does not cover the days that have lost all legs.
    pub(crate) fn selects_whole_days(&self) -> Result<bool> {
        Ok(self.omissions.is_empty() && selects_whole_carriers(&self.filter_terms()?))
    }

    /// Returns the session settings for an SSIM file or for messages.
    fn schedule_settings(&self) -> Settings {
        let mut settings = without_timeout(settings());
        settings
            .extend(self.as_of.iter().map(|it| ("rotabase.as_of".to_owned(), format!("{it}Z"))));
        settings
    }

    /// With `omit_unwritable`, adds the conditions with which an SSIM file or messages can be written.
    pub(crate) async fn find_omissions(&mut self, request: &AuthenticatedRequest) -> Result<()> {
        let is_wanted = self.omit_unwritable && matches!(self.format.as_str(), "ssim" | "ssm");
        while is_wanted && self.omissions.len() < OMISSIONS_MAX {
            let Err(refusal) = try_schedule(request, self).await else { break };
            match refusal.cause.as_deref() {
                Some(Cause::UnwritableLegs { condition }) => self.omissions.push(condition.clone()),
                _ => return Err(refusal),
            }
        }
        Ok(())
    }

    /// Returns the COPY statement for an SSIM file or for messages.
    fn schedule_statement(&self) -> Result<String> {
        let mut options =
            Vec::from_iter(self.time_mode()?.map(|_| format!("TIME_MODE {}", self.time_mode)));
        if self.format == "ssm" {
            if self.since.trim().is_empty() {
                return Err(HttpError::malformed(
                    "messages need the time since which they describe the changes",
                )
                .with_hint(
                    "Download an SSIM file for the partner first, or enter \"Changes since\".",
                ));
            }
            let times = [("SINCE", &self.since), ("UNTIL", &self.until)]
                .into_iter()
                .filter(|it| !it.1.is_empty());
            options.extend(times.map(|(option, time)| format!("{option} {}", literal(time))));
            options.extend(
                date_literal("asm_until", &self.asm_until)?.map(|date| format!("ASM_UNTIL {date}")),
            );
        }
        for (name, value) in self.publishing.of_format(&self.format) {
            if !value.is_empty() {
                options.push(format!("{name} {}", literal(value)));
            }
        }

        let source = if self.format == "ssm" { "schedule_messages" } else { "ssim" };
        options.push("ENCODING 'UTF8'".to_owned());
        let options = options.join(", ");
        Ok(format!("COPY {source} TO STDOUT WITH ({options}){}", self.where_clause("legs")?))
    }

    fn table(&self) -> Result<Option<&'static Table>> {
        let Some(name) = &self.table else { return Ok(None) };
        let table = exported_tables().find(|table| table.name == name);
        let unknown = || HttpError::malformed(format!("table \"{name}\" cannot be exported"));
        table.map(Some).ok_or_else(unknown)
    }

    /// Returns the conditions on legs for the carrier, the period and the ferry flights.
    fn selection(&self) -> Result<Vec<String>> {
        let carrier = self.carrier.trim().to_uppercase().replace('\'', "''");
        let (from, to) = (date_literal("from", &self.from)?, date_literal("to", &self.to)?);
        if from.is_some() && to.is_some() && from > to {
            return Err(HttpError::malformed("the period ends before it begins"));
        }
        let is_published = matches!(self.format.as_str(), "ssim" | "ssm");
        let conditions = [
            (!carrier.is_empty()).then(|| format!("carrier = '{carrier}'")),
            from.map(|day| format!("day_of_origin >= {day}")),
            to.map(|day| format!("day_of_origin <= {day}")),
            (self.omit_ferries && is_published).then(|| "service_type <> 'P'".to_owned()),
        ];
        Ok(conditions.into_iter().flatten().chain(self.omissions.iter().cloned()).collect())
    }

    /// Returns the WHERE clause for the table `name`. Rotations are selected by their legs, and airports and airplanes
    /// are always complete.
    pub(crate) fn where_clause(&self, name: &str) -> Result<String> {
        let terms = self.filter_terms()?;
        let (mut of_legs, mut of_table) = (self.selection()?, Vec::new());
        // The filter of a CSV file refers to the columns of its own table.
        if self.format == "csv" { &mut of_table } else { &mut of_legs }.extend(condition(&terms)?);
        let rotations =
            format!("IN (SELECT rotation_id FROM legs WHERE {})", of_legs.join(" AND "));
        match name {
            _ if of_legs.is_empty() => {}
            "legs" | "violations" => of_table.extend(of_legs),
            "rotations" => of_table.push(format!("id {rotations}")),
            "timetable" => of_table.push(format!(
                "EXISTS (SELECT FROM (SELECT carrier AS own_carrier, flight_number AS \
                        own_number, suffix AS own_suffix,
                        min(day_of_origin) AS first_day, max(day_of_origin) AS last_day \
                        FROM legs WHERE {} GROUP BY 1, 2, 3) selected
                    WHERE own_carrier = carrier AND own_number = flight_number \
                    AND own_suffix = suffix
                        AND first_day <= period_to AND last_day >= period_from)",
                of_legs.join(" AND ")
            )),
            "airplane_rotations" => of_table.push(format!("rotation_id {rotations}")),
            _ => {}
        }
        let conditions = of_table.join(" AND ");
        Ok(if conditions.is_empty() { conditions } else { format!(" WHERE {conditions}") })
    }

    /// Returns the query for a table's rows, sorted for a reader.
    fn query(&self, table: &Table, expressions: &[String]) -> Result<String> {
        let source = match table.name {
            "violations" => VIOLATION_ROWS,
            "timetable" => "flight_series timetable",
            name => name,
        };
        let (expressions, condition) = (expressions.join(", "), self.where_clause(table.name)?);
        let order: Vec<String> =
            sort_order(table).split(", ").map(|it| format!("{}.{it}", table.name)).collect();
        Ok(format!("SELECT {expressions} FROM {source}{condition} ORDER BY {}", order.join(", ")))
    }

    fn csv_query(&self, table: &Table, source: &str) -> Result<String> {
        let is_local = self.time_mode()? == Some(TimeMode::Local);
        if table.name == "timetable" {
            let (time_mode, suffix) =
                if is_local { (TimeMode::Local, "_local") } else { (TimeMode::Utc, "_utc") };
            let named = |it: &Column| {
                let mode = if matches!(it.kind, Kind::Time(_)) { suffix } else { "" };
                format!("{} AS {}{mode}", series_expression(it.name, time_mode, source), it.name)
            };
            let shown = table.columns.iter().filter(|it| {
                !matches!(it.usage, Usage::Interpreted | Usage::ImportOnly)
                    && (self.stamps || it.name != STAMP)
            });
            return self.query(table, &shown.map(named).collect::<Vec<_>>());
        }
        if table.name != VIOLATIONS.name && !(is_local && table.name == "legs") {
            return Ok(format!("SELECT * FROM {}{}", table.name, self.where_clause(table.name)?));
        }
        let expression = |column: &Column| match (column.kind, column.name) {
            (Kind::Time(offset), name) if is_local => format!(
                "({})::text || CASE WHEN {offset} < 0 THEN '-' \
                    ELSE '+' END || lpad((abs({offset}) / 60)::text, 2, '0')
                    || ':' || lpad((abs({offset}) % 60)::text, 2, '0') AS {name}",
                local_time(name, offset)
            ),
            (_, name) => name.to_owned(),
        };
        let stored = table.columns.iter().filter(|it| {
            !matches!(it.usage, Usage::ReadOnly | Usage::Derived | Usage::Interpreted)
        });
        self.query(table, &stored.map(expression).collect::<Vec<_>>())
    }

    /// Returns the columns of a table's sheet, and the query for its rows. With `uses_zones`, local times follow the
    /// airports' time zones, as they do in an import. A leg's own offsets can differ from these.
    fn sheet(
        &self,
        table: &'static Table,
        time_mode: TimeMode,
        uses_zones: bool,
        source: &str,
    ) -> Result<SheetQuery> {
        let is_shown = |it: &&Column| {
            !matches!(it.usage, Usage::ImportOnly | Usage::Interpreted | Usage::Ignored)
        };
        let columns: Vec<&Column> = table.columns.iter().filter(is_shown).collect();
        let expression = |column: &&Column| match (column.usage, column.kind, time_mode) {
            _ if table.name == "timetable" => series_expression(column.name, time_mode, source),
            (Usage::ReadOnly | Usage::Derived, ..) => derived_expression(column).to_owned(),
            (_, Kind::Time(offset), TimeMode::Local) if uses_zones => format!(
                "coalesce({0} AT TIME ZONE (SELECT time_zone FROM airports WHERE code = {1}), {2})",
                column.name,
                column.name.replace("time", "airport"),
                local_time(column.name, offset)
            ),
            (_, Kind::Time(offset), TimeMode::Local) => local_time(column.name, offset),
            (_, Kind::Time(_), TimeMode::Utc) | (_, Kind::Instant, _) => {
                format!("{} AT TIME ZONE 'UTC'", column.name)
            }
            _ => column.name.to_owned(),
        };
        let query = self.query(table, &columns.iter().map(expression).collect::<Vec<_>>())?;
        Ok(SheetQuery { title: table.title, columns, query })
    }
}

pub(super) struct SheetQuery {
    pub(super) title: &'static str,
    pub(super) columns: Vec<&'static Column>,
    pub(super) query: String,
}

fn local_time(time: &str, offset: &str) -> String {
    format!("({time} AT TIME ZONE 'UTC') + {offset} * interval '1 minute'")
}

/// Returns the expression for a column of the timetable, over `flight_series`. Its day offsets count from the day of
/// origin in either time mode. `source` names the database in the export stamp.
fn series_expression(name: &str, time_mode: TimeMode, source: &str) -> String {
    if name == STAMP {
        let cells =
            STAMPED.map(|it| series_expression(it.name(), time_mode, source)).join(", '|', ");
        let row = "row_number() OVER (ORDER BY carrier, flight_number, suffix, series_number)";
        let mode = time_mode.name();
        return format!("concat('{mode}|{source}|', {row}, '|', count(*) OVER (), '|', {cells})");
    }
    let (end, rest) = name.split_once('_').unwrap_or_default();
    let clock = if end == "departure" { "std" } else { "sta" };
    let offset = if time_mode == TimeMode::Utc {
        format!(" - {end}_utc_offset * interval '1 minute'")
    } else {
        String::new()
    };
    let time = format!("(period_from + {end}_day_offset + {clock}{offset})");
    match rest {
        "time" => format!("{time}::time"),
        "day_offset" => format!("{time}::date - period_from"),
        _ => name.to_owned(),
    }
}

/// Returns the tables of a whole workbook. It omits the child tables in which the role sees no rows.
async fn workbook_tables(request: &AuthenticatedRequest) -> Result<Vec<&'static Table>> {
    let found = request.work(Settings::new(), |session| {
        Box::pin(async move {
            let mut found = Vec::new();
            for table in exported_tables().collect::<Vec<_>>() {
                let any = format!("SELECT revision FROM {} LIMIT 1", table.name);
                let is_wanted = !is_child(table)
                    || ask_optional(session, &any, &[])
                        .await?
                        .is_some_and(|it| !it.rows.is_empty());
                found.extend(is_wanted.then_some(table));
            }
            Ok(found)
        })
    });
    Ok(found.await?.value)
}

/// Returns the file that `options` describe, as a download.
pub(crate) async fn download(
    request: &AuthenticatedRequest,
    options: &ExportOptions,
) -> Result<Response> {
    let (time_mode, source) = (options.time_mode()?, request.console.database.stamp_source());
    // Without a time mode, a CSV file follows the role's time zone and output styles, as it does in psql.
    let uses_defaults = options.format == "csv" && time_mode.is_none() && !options.stamps;
    let settings = without_timeout(if uses_defaults { Settings::new() } else { settings() });
    let (content_type, name, body) = match options.format.as_str() {
        "ssim" | "ssm" => {
            let (sql, settings) = (options.schedule_statement()?, options.schedule_settings());
            let body = request.download(settings, Session::copy_out, sql).await?;
            ("text/plain; charset=us-ascii", "schedule", body)
        }
        "csv" => {
            let table = options.table()?.or_else(|| Table::find("legs"));
            let table = table.ok_or_else(|| SqlError::internal("legs cannot be exported"))?;
            let query = options.csv_query(table, &source)?;
            let body = request.download(settings, Session::csv_out, query).await?;
            ("text/csv; charset=utf-8", table.name, body)
        }
        "xlsx" => {
            let (table, time_mode) = (options.table()?, time_mode.unwrap_or(TimeMode::Utc));
            let uses_zones =
                time_mode == TimeMode::Local && request.finds(MAY_READ_ZONES, &[]).await?;
            let tables = match table {
                Some(only) => vec![only],
                None => workbook_tables(request).await?,
            };
            let sheets = tables
                .into_iter()
                .map(|it| options.sheet(it, time_mode, uses_zones, &source))
                .collect::<Result<_>>()?;
            let body = workbook(request, settings, sheets, time_mode).await?;
            (WORKBOOK, table.map_or("schedule", |it| it.name), body.into())
        }
        other => {
            return Err(HttpError::malformed(format!(
                "unknown format \"{other}\": use ssim, ssm, csv or xlsx"
            )));
        }
    };
    Ok(attachment(request, (name, &options.format), content_type, body))
}

/// Returns a workbook as a download.
pub(super) async fn workbook_download(
    request: &AuthenticatedRequest,
    name: &str,
    sheets: Vec<SheetQuery>,
) -> Result<Response> {
    let body = workbook(request, without_timeout(settings()), sheets, TimeMode::Utc).await?;
    Ok(attachment(request, (name, "xlsx"), WORKBOOK, body.into()))
}

fn attachment(
    request: &AuthenticatedRequest,
    (name, format): (&str, &str),
    content_type: &str,
    body: Body,
) -> Response {
    // The name keeps a scenario's file from being taken for the plan.
    let plain = |it: &String| {
        format!("-scenario-{}", it.replace(|it: char| !it.is_ascii_alphanumeric(), "-"))
    };
    let scenario = request.scenario.as_ref().map_or_default(plain);
    let disposition = format!("attachment; filename=\"{name}{scenario}.{format}\"");
    let content_type = (header::CONTENT_TYPE, content_type.to_owned());
    ([content_type, (header::CONTENT_DISPOSITION, disposition)], body).into_response()
}

fn without_timeout(mut settings: Settings) -> Settings {
    settings.insert("statement_timeout".to_owned(), "0".to_owned());
    settings
}

/// Runs the export of an SSIM file or of messages without keeping it. Returns its summary and its notices.
pub(crate) async fn try_schedule(
    request: &AuthenticatedRequest,
    options: &ExportOptions,
) -> Result<SessionResult<ExportSummary>> {
    let sql = options.schedule_statement()?;
    let tried = request.work(options.schedule_settings(), move |session| {
        Box::pin(async move {
            let mut copy = session.copy_out(&sql).await?;
            let mut checksum = 0;
            let legs = loop {
                match copy.source.next().await? {
                    CopyStep::Rows(rows) => checksum = extend_checksum(checksum, &rows.bytes),
                    CopyStep::Done(tag) => break copied_rows(&tag)?,
                }
            };

            let (notices, changed_flights) = (copy.notices, copy.changed_flights);
            let mut fingerprint = checksum;
            for TypedNotice { notice, .. } in &notices {
                let text = notice.error.detail.as_ref().unwrap_or(&notice.error.message);
                fingerprint = crc32c::crc32c_append(fingerprint, text.as_bytes());
            }

            Ok((ExportSummary { legs, changed_flights, checksum, fingerprint }, notices))
        })
    });
    let SessionResult { value: (value, notices), position, .. } = tried.await?;
    Ok(SessionResult { value, position, notices })
}

/// Adds whole SSIM records to a checksum, without the creation date and time of carrier records.
fn extend_checksum(mut checksum: u32, lines: &[u8]) -> u32 {
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        checksum = match (line.first(), line.get(..28), line.get(35..190)) {
            (Some(b'2'), Some(before_date), Some(before_time)) => {
                crc32c::crc32c_append(crc32c::crc32c_append(checksum, before_date), before_time)
            }
            _ => crc32c::crc32c_append(checksum, line),
        };
    }
    checksum
}

/// Makes the download of an SSIM file fail at its end, unless the file has the `expected` checksum.
pub(crate) fn verified(file: Body, expected: u32) -> Body {
    let mut checksum = 0;
    let chunks = file.into_data_stream().map(Some).chain(futures::stream::iter([None]));
    Body::from_stream(chunks.map(move |chunk| match chunk {
        Some(Ok(bytes)) => {
            checksum = extend_checksum(checksum, &bytes);
            Ok(bytes)
        }
        Some(Err(error)) => Err(error),
        None if checksum == expected => Ok(Bytes::new()),
        None => Err(axum::Error::new("the schedule has changed since its review")),
    }))
}

/// Writes a workbook whose sheets all show the same point in time.
async fn workbook(
    request: &AuthenticatedRequest,
    settings: Settings,
    sheets: Vec<SheetQuery>,
    time_mode: TimeMode,
) -> Result<Vec<u8>> {
    let directory = request.console.database.path().to_owned();
    let written = request.work(settings, move |session| {
        Box::pin(async move {
            let (sender, receiver) = mpsc::channel(BATCHES_MAX);
            let _permit = WORKBOOK_PERMITS.acquire().await;
            let writing = tokio::task::spawn_blocking(move || {
                workbook_writer::write(receiver, time_mode, &directory)
            });
            let (read, written) = tokio::join!(send_sheets(session, sheets, sender), writing);
            let failed = |error| SqlError::internal(format!("could not convert the file: {error}"));
            read.and(written.map_err(failed)?)
        })
    });
    Ok(written.await?.value)
}

async fn send_sheets(
    session: &mut Session,
    sheets: Vec<SheetQuery>,
    writer: mpsc::Sender<Content>,
) -> std::result::Result<(), SqlError> {
    session.run_text("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", &[], 0).await?;
    // If sending fails, the writer has stopped and returns the cause.
    for SheetQuery { title, columns, query } in sheets {
        if writer.send(Content::Sheet(title, columns)).await.is_err() {
            return Ok(());
        }
        ask(session, &format!("DECLARE sheet NO SCROLL CURSOR FOR {query}"), &[]).await?;
        loop {
            let batch = ask(session, &format!("FETCH {BATCH_ROWS} FROM sheet"), &[]).await?;
            if writer.send(Content::Rows(batch.text_rows(session))).await.is_err() {
                return Ok(());
            }
            if batch.rows.len() < BATCH_ROWS {
                break;
            }
        }
        ask(session, "CLOSE sheet", &[]).await?;
    }
    Ok(())
}
