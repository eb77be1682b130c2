//! Receives an uploaded file, recognises its type and stores it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::sync::Arc;

use axum::body::{Body, BodyDataStream, Bytes};
use encoding_rs::{Encoding, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};
use futures::StreamExt as _;
use parking_lot::Mutex;
use rotabase_database::session::{Notice, Session, SessionApi as _};
use rotabase_queries::error::{Result, SqlError, SqlState};
use serde::Deserialize;
use tokio::sync::oneshot;

use super::layout::{HEAD_ROWS, HeadingRow, Layout, Mapping, find_headings};
use super::source::{CsvRows, Source, TextDecoder, encoding_of};
use super::table_import::{TableImport, layouts};
use super::tables::{Table, TimeMode};
use super::workbook_limits::{FILE_BYTES_MAX, too_large};
use super::workbook_reader::Workbook;
use super::{WORKBOOK_PERMITS, bad_file, blocking, date_literal, temporary_file_error};

/// The number of leading bytes from which the file's type and delimiter are recognised.
const HEAD_BYTES: usize = 16 << 10;

/// The maximum size of a CSV file. The rows of a larger one exceed the limit of a statement.
const CSV_BYTES_MAX: u64 = 4 << 30;

const DELIMITERS: &[u8] = b",;\t|";

/// The query parameters of an import.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent query parameter")]
pub(crate) struct ImportOptions {
    /// `ssim`, `messages`, `xlsx`, `csv`, or `auto` to recognise the type from the content.
    format: String,
    /// The table of a CSV file. Defaults to `legs`.
    table: Option<String>,
    /// The delimiter of a CSV file. By default, it is recognised from the headings.
    delimiter: String,
    encoding: String,
    /// Whether to roll the import back.
    pub(crate) preview: bool,
    /// For tables, whether to update existing rows. For SSIM, whether the file replaces the whole schedule of its
    /// carriers.
    pub(super) replace: bool,
    /// Whether to update existing rows. Unlike `replace`, it is safe for a file of unknown type.
    pub(super) update: bool,
    /// Whether to update rows that have changed since the file was exported.
    pub(super) overwrite: bool,
    /// The last day of open-ended periods.
    horizon: String,
    /// The day on which messages were sent.
    sent_on: String,
    /// Whether to skip the messages that have errors.
    skip: bool,
    /// `dmy` or `mdy`, for dates that do not show their order.
    date_order: String,
    /// `utc` or `local`, for times whose heading specifies neither.
    time_mode: String,
    /// The carrier of the flights that have none.
    carrier: String,
    /// The user's [`Mapping`] as JSON.
    mapping: Option<String>,
    /// The import target, which can only be `plan`. A scenario is part of the address instead.
    into: Option<String>,
    /// The reason for the import, stored as `rotabase.note`.
    pub(crate) note: Option<String>,
}

fn malformed(message: String) -> SqlError {
    SqlError::new(SqlState::PROTOCOL_VIOLATION, message)
}

impl ImportOptions {
    /// Returns the session settings for the import, which has no statement timeout.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let note = self.note.clone().map(|note| ("rotabase.note".to_owned(), note));
        let timeout = ("statement_timeout".to_owned(), "0".to_owned());
        let plan = self.into.as_ref().map(|_| ("rotabase.scenario".to_owned(), String::new()));
        [timeout].into_iter().chain(note).chain(plan).collect()
    }

    /// Returns the COPY statement for an SSIM file or for messages.
    fn schedule_statement(&self, file_type: FileType) -> Result<String> {
        let date = |option: &str, name: &str, value: &str| -> Result<Option<String>> {
            Ok(date_literal(name, value)?.map(|date| format!("{option} {date}")))
        };
        let (target, own) = match file_type {
            FileType::Messages => {
                let skip = self.skip.then(|| "ON_ERROR ignore".to_owned());
                ("schedule_messages", [date("SENT_ON", "sent_on", &self.sent_on)?, skip])
            }
            _ => ("ssim", [self.replace.then(|| "REPLACE".to_owned()), None]),
        };
        let horizon = date("HORIZON", "horizon", &self.horizon)?;
        let options = own.into_iter().flatten().chain(horizon).collect::<Vec<_>>().join(", ");
        let options = if options.is_empty() { options } else { format!(" WITH ({options})") };
        Ok(format!("COPY {target} FROM STDIN{options}"))
    }

    pub(super) fn day_first(&self) -> Result<Option<bool>> {
        match self.date_order.as_str() {
            "" => Ok(None),
            order @ ("dmy" | "mdy") => Ok(Some(order == "dmy")),
            other => Err(malformed(format!("unknown date order \"{other}\": use dmy or mdy"))),
        }
    }

    pub(super) fn time_mode(&self) -> Result<Option<TimeMode>> {
        TimeMode::parse(&self.time_mode)
    }

    pub(super) fn carrier(&self) -> Option<String> {
        Some(self.carrier.trim().to_owned()).filter(|it| !it.is_empty())
    }

    fn mapping(&self) -> Result<Mapping> {
        let mapping = serde_json::from_str(self.mapping.as_deref().unwrap_or("{}"));
        mapping.map_err(|error| malformed(format!("invalid mapping: {error}")))
    }

    /// Returns the encoding of a text file that begins with `head`.
    fn encoding(&self, head: &[u8]) -> &'static Encoding {
        let legacy =
            [("WIN1250", WINDOWS_1250), ("WIN1251", WINDOWS_1251), ("WIN1252", WINDOWS_1252)];
        encoding_of(head, legacy.into_iter().find(|it| it.0 == self.encoding).map(|it| it.1))
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum FileType {
    Ssim,
    Messages,
    Workbook,
    Csv(&'static Table),
}

impl FileType {
    /// Returns the value of the `format` parameter or, for a CSV file, the name of its table.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ssim => "ssim",
            Self::Messages => "messages",
            Self::Workbook => "xlsx",
            Self::Csv(table) => table.name,
        }
    }

    /// Returns whether such a file can add, change or cancel legs.
    pub(crate) fn has_legs(self) -> bool {
        !matches!(self, Self::Csv(table) if !table.has_legs())
    }
}

/// The result of one COPY.
#[derive(Default)]
pub(crate) struct Copied {
    /// The table, or `None` for an SSIM file and for messages.
    pub(crate) table: Option<&'static Table>,
    pub(crate) sheet: Option<String>,
    /// The number of rows or legs.
    pub(crate) rows: u64,
    /// The number of rows that the table gained, if they were counted.
    pub(crate) new: Option<u64>,
    /// The number of existing rows that got other values.
    pub(crate) changed: u64,
}

/// The result of an import.
#[derive(Default)]
pub(crate) struct Imported {
    pub(crate) parts: Vec<Copied>,
    /// The names of the sheets that have content and are not imported.
    pub(crate) skipped: Vec<String>,
    /// The notices that precede those of the session.
    pub(crate) notices: Vec<Notice>,
}

/// The request of an import, which is closed once the browser has dropped it.
pub(super) struct Request(oneshot::Sender<()>);

impl Request {
    /// Fails if the browser has cancelled. A cancellation reaches the session only while a statement is running.
    pub(super) fn check(&self) -> Result<()> {
        if self.0.is_closed() { Err(interrupted("the browser disconnected")) } else { Ok(()) }
    }

    /// Executes the COPY if its input was `sent` completely, and aborts it otherwise. Returns its row count.
    pub(super) async fn end_copy(&self, session: &mut Session, sent: Result<()>) -> Result<u64> {
        if let Err(error) = sent.and_then(|()| self.check()) {
            session.copy_abort();
            return Err(error);
        }
        let tag = session.finish_copy().await.map_err(with_location)?;
        Ok(tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0))
    }
}

/// A file whose beginning has been received.
pub(crate) struct Upload {
    options: ImportOptions,
    pub(crate) file_type: FileType,
    /// Whether to count the new rows of each table, which requires SELECT.
    pub(crate) counts_new_rows: bool,
    /// Receives the layouts of the sheets, even if the import fails later.
    pub(crate) layouts: Arc<Mutex<Vec<Layout>>>,
    head: Bytes,
    rest: BodyDataStream,
    request: Request,
}

impl Upload {
    /// Receives the beginning of a file. Dropping the returned receiver cancels the import unless it has committed.
    pub(crate) async fn open(
        options: ImportOptions,
        body: Body,
    ) -> Result<(Self, oneshot::Receiver<()>)> {
        if options.into.as_deref().is_some_and(|into| into != "plan") {
            return Err(SqlError::unsupported("\"into\" can only be \"plan\"")
                .with_hint("Begin the path with /scenario:NAME to import into a scenario."));
        }
        let (mut head, mut rest) = (Vec::new(), body.into_data_stream());
        while head.len() < HEAD_BYTES
            && let Some(chunk) = rest.next().await
        {
            head.extend_from_slice(&chunk.map_err(interrupted)?);
        }
        let file_type = match options.format.as_str() {
            "auto" => recognise(&head)?,
            "ssim" => FileType::Ssim,
            "messages" => FileType::Messages,
            "xlsx" => FileType::Workbook,
            "csv" => {
                let name = options.table.as_deref().unwrap_or("legs");
                let unknown = || malformed(format!("table \"{name}\" cannot be imported"));
                FileType::Csv(Table::find(name).ok_or_else(unknown)?)
            }
            other => {
                let known = "auto, ssim, messages, xlsx or csv";
                return Err(malformed(format!("unknown format \"{other}\": use {known}")));
            }
        };
        let (request, guard) = oneshot::channel();
        let (head, layouts, request) = (head.into(), Arc::default(), Request(request));
        Ok((
            Self { options, file_type, counts_new_rows: false, layouts, head, rest, request },
            guard,
        ))
    }

    /// Stores the file as one change, in the session's transaction if one is open. After an error, the caller must
    /// roll back.
    pub(crate) async fn store(mut self, session: &mut Session) -> Result<Imported> {
        let table = match self.file_type {
            FileType::Workbook => None,
            FileType::Csv(table) => Some(table),
            FileType::Ssim | FileType::Messages => {
                session.begin_copy(&self.options.schedule_statement(self.file_type)?).await?;
                let sent = self.send_schedule(session).await;
                let rows = self.request.end_copy(session, sent).await?;
                return Ok(Imported {
                    parts: vec![Copied { rows, ..Copied::default() }],
                    ..Imported::default()
                });
            }
        };
        let (mapping, encoding) = (self.options.mapping()?, self.options.encoding(&self.head));
        let delimiter = table.map(|table| self.delimiter(table));
        let file = self.spool().await?;
        if session.transaction_status() == b'I' {
            wait_for_other_imports(session).await?;
        }
        let _permit = if table.is_none() { WORKBOOK_PERMITS.acquire().await.ok() } else { None };
        let opened = blocking(move || {
            let mut source = match delimiter {
                Some(delimiter) => Source::Csv { file, delimiter, encoding },
                None => Source::Workbook(Box::new(Workbook::open(file)?)),
            };
            layouts(&mut source, table, &mapping).map(|layouts| (source, layouts))
        });
        let (source, layouts) = opened.await?;
        self.layouts.lock().clone_from(&layouts);
        let import = TableImport {
            session,
            options: &self.options,
            request: &self.request,
            source: Arc::new(Mutex::new(source)),
            counts_new_rows: self.counts_new_rows,
            imported: Imported::default(),
            errors: Vec::new(),
        };
        import.run(&layouts).await
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>> {
        if self.head.is_empty() {
            return self.rest.next().await.transpose().map_err(interrupted);
        }
        Ok(Some(std::mem::take(&mut self.head)))
    }

    /// Sends an SSIM file unchanged, and messages as UTF-8.
    async fn send_schedule(&mut self, session: &mut Session) -> Result<()> {
        let is_text = matches!(self.file_type, FileType::Messages);
        let mut decoder = is_text.then(|| TextDecoder::new(self.options.encoding(&self.head)));
        while let Some(chunk) = self.next_chunk().await? {
            match decoder.as_mut().map(|it| it.decode(&chunk, false)) {
                Some((_, Some(error))) => return Err(error),
                Some((text, None)) => session.copy_piece(text.as_bytes()).await?,
                None => session.copy_piece(&chunk).await?,
            }
        }
        Ok(())
    }

    /// Receives the rest of the file into a temporary one.
    async fn spool(&mut self) -> Result<File> {
        let (mut file, mut size) =
            (blocking(|| tempfile::tempfile().map_err(temporary_file_error)).await?, 0);
        while let Some(chunk) = self.next_chunk().await? {
            size += u64::try_from(chunk.len()).unwrap_or(0);
            if matches!(self.file_type, FileType::Workbook) && size > FILE_BYTES_MAX {
                return Err(too_large(&format!("is larger than {} MiB", FILE_BYTES_MAX >> 20)));
            }
            if size > CSV_BYTES_MAX {
                let message = format!("the file is larger than {} GiB", CSV_BYTES_MAX >> 30);
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                    .with_hint("Split the file."));
            }
            file = blocking(move || {
                file.write_all(&chunk).map(|()| file).map_err(temporary_file_error)
            })
            .await?;
        }
        Ok(file)
    }

    /// Returns the requested delimiter, or else the one that gives the best headings, or else the most frequent one.
    fn delimiter(&self, table: &Table) -> u8 {
        let frequency = |delimiter: &u8| self.head.split(|it| it == delimiter).count();
        match self.options.delimiter.as_bytes() {
            [asked] if DELIMITERS.contains(asked) => *asked,
            _ => csv_headings(&self.head, Some(table))
                .map(|it| it.0)
                .or(DELIMITERS.iter().copied().rev().max_by_key(frequency))
                .unwrap_or(b','),
        }
    }
}

/// Waits until the node's other imports of tables have ended. Otherwise two uploads of one file would each find its legs
/// missing, and add them. Call this before the import's transaction takes its snapshot. The request's end unlocks.
pub(crate) async fn wait_for_other_imports(session: &mut Session) -> Result<()> {
    session.run_text("SELECT pg_advisory_lock(hashtext('rotabase.import'))", &[], 1).await.map(drop)
}

/// Moves the line and column of a COPY error into its detail, unless that already lists them.
fn with_location(mut error: SqlError) -> SqlError {
    error.detail = match (error.context.take(), error.detail.take()) {
        (Some(location), Some(detail)) if !detail.contains(&location) => {
            Some(format!("{location}\n{detail}"))
        }
        (location, detail) => detail.or(location),
    };
    error
}

fn interrupted(cause: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, format!("the upload was interrupted: {cause}"))
}

/// Returns the beginning of a text file. Invalid bytes do not matter for recognising it.
fn decoded_head(head: &[u8]) -> String {
    TextDecoder::new(encoding_of(head, None)).decode(&head[..head.len().min(HEAD_BYTES)], false).0
}

/// Finds the delimiter with which the beginning of a CSV file has the best headings.
fn csv_headings(head: &[u8], table: Option<&Table>) -> Option<(u8, HeadingRow)> {
    let head = decoded_head(head) + "\n";
    let candidates = DELIMITERS.iter().filter_map(|&delimiter| {
        let mut rows = Vec::new();
        let mut take = |row| {
            rows.push(row);
            Ok(())
        };
        CsvRows::new(delimiter, encoding_rs::UTF_8).feed(head.as_bytes(), &mut take).ok()?;
        rows.truncate(HEAD_ROWS);
        Some((delimiter, find_headings(&rows, table)?))
    });
    candidates.min_by_key(|(_, row)| std::cmp::Reverse(row.fit))
}

fn recognise(head: &[u8]) -> Result<FileType> {
    if head.starts_with(b"PK\x03\x04") {
        return Ok(FileType::Workbook);
    }
    let (row, text) = (csv_headings(head, None).map(|(_, row)| row), decoded_head(head));
    // A teletype envelope can precede the line with the message's kind, and separate it by a control character.
    let is_message = || {
        rotabase_database::ssim::is_schedule_message(
            text.replace(char::is_control, "\n").as_bytes(),
        )
    };
    match row {
        Some(row) if row.fit.is_complete => Ok(FileType::Csv(row.table)),
        _ if is_message() => Ok(FileType::Messages),
        Some(row) => Ok(FileType::Csv(row.table)),
        None if text.trim_start().starts_with(|it| ('0'..='5').contains(&it)) => Ok(FileType::Ssim),
        None => Err(bad_file("the type of the file was not recognised").with_hint(
            "Choose an SSIM file, SSM or ASM messages, an Excel workbook or a CSV file, or select the file's type.",
        )),
    }
}
