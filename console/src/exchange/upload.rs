//! Recognises an uploaded file and stores it with COPY.

use std::collections::BTreeMap;

use axum::body::{Body, BodyDataStream, Bytes};
use encoding_rs::{Decoder, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use futures::StreamExt as _;
use rotabase_database::session::{Session, SessionApi as _};
use rotabase_queries::error::{Result, SqlError, SqlState};
use serde::Deserialize;
use tokio::sync::oneshot;

use super::csv::{Parser, Record};
use super::rows::{RowConverter, Source};
use super::tables::{HeadingRow, Table, find_headings};
use super::workbook_reader::{self, FILE_BYTES_MAX, in_sheet, too_large};
use super::{bad_file, convert_workbook, date_literal};
use crate::sessions::texts;

/// The number of leading bytes from which the file's type and headings are recognised.
const HEAD_BYTES: usize = 16 << 10;

/// The maximum size of a line in a CSV file.
const LINE_BYTES_MAX: usize = 1 << 20;

/// The size of the chunks in which a converted sheet is passed to COPY.
const CHUNK_BYTES: usize = 1 << 20;

const DELIMITERS: &[u8] = b",;\t|";

/// The accepted encodings of a CSV file other than UTF-8 and UTF-16.
const ENCODINGS: [&str; 3] = ["WIN1250", "WIN1251", "WIN1252"];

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
    replace: bool,
    /// Whether to update existing rows. Unlike `replace`, it is safe for a file of unknown type.
    update: bool,
    /// Whether to update rows that have changed since the file was exported.
    overwrite: bool,
    /// The last day of open-ended periods.
    horizon: String,
    /// The day on which messages were sent.
    sent_on: String,
    /// The import target. Only `plan` is supported. Other values are reserved for scenarios.
    into: Option<String>,
    /// The reason for the import, stored as `rotabase.note`.
    note: Option<String>,
}

impl ImportOptions {
    /// Returns the session settings for the import, which has no statement timeout.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let note = self.note.clone().map(|note| ("rotabase.note".to_owned(), note));
        let timeout = ("statement_timeout".to_owned(), "0".to_owned());
        [timeout].into_iter().chain(note).collect()
    }

    /// Returns the COPY statement for an SSIM file or for messages.
    fn schedule_statement(&self, file_type: FileType) -> Result<String> {
        let date = |option: &str, name: &str, value: &str| -> Result<Option<String>> {
            Ok(date_literal(name, value)?.map(|date| format!("{option} {date}")))
        };
        let (target, option) = match file_type {
            FileType::Messages => ("schedule_messages", date("SENT_ON", "sent_on", &self.sent_on)?),
            _ => ("ssim", self.replace.then(|| "REPLACE".to_owned())),
        };
        let horizon = date("HORIZON", "horizon", &self.horizon)?;
        let options = option.into_iter().chain(horizon).collect::<Vec<_>>().join(", ");
        let options = if options.is_empty() { options } else { format!(" WITH ({options})") };
        Ok(format!("COPY {target} FROM STDIN{options}"))
    }

    fn table_statement(&self, table: &Table, encoding: &str) -> String {
        // Repeating an assignment is not a conflict, so these tables need no `ON_CONFLICT`.
        let updates = (self.replace || self.update) && !table.name.ends_with("_rotations");
        let conflicts = if updates { ", ON_CONFLICT update" } else { "" };
        let name = table.name;
        format!(
            "COPY {name} FROM STDIN WITH (FORMAT csv, HEADER, ENCODING '{encoding}'{conflicts})"
        )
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
        !matches!(self, Self::Csv(table) if table.name != "legs")
    }
}

/// The result of one COPY.
pub(crate) struct Copied {
    /// The table, or `None` for an SSIM file and for messages.
    pub(crate) table: Option<&'static Table>,
    /// The number of rows or legs.
    pub(crate) rows: u64,
    /// The number of rows that the table gained, if they were counted.
    pub(crate) new: Option<u64>,
}

/// The result of an import.
#[derive(Default)]
pub(crate) struct Imported {
    pub(crate) parts: Vec<Copied>,
    /// The sheets without known headings.
    pub(crate) skipped: Vec<String>,
}

/// A file whose beginning has been received.
pub(crate) struct Upload {
    options: ImportOptions,
    pub(crate) file_type: FileType,
    /// Whether to count the new rows of each table, which requires SELECT.
    pub(crate) counts_new_rows: bool,
    head: Bytes,
    rest: BodyDataStream,
    /// Closed once the request has been dropped.
    request: oneshot::Sender<()>,
}

impl Upload {
    /// Receives the beginning of a file. Dropping the returned receiver cancels the import unless it has committed.
    pub(crate) async fn open(
        options: ImportOptions,
        body: Body,
    ) -> Result<(Self, oneshot::Receiver<()>)> {
        if options.into.as_deref().is_some_and(|into| into != "plan") {
            return Err(SqlError::unsupported("scenarios are not supported"));
        }
        let (mut head, mut rest) = (Vec::new(), body.into_data_stream());
        while head.len() < HEAD_BYTES
            && let Some(chunk) = rest.next().await
        {
            head.extend_from_slice(&chunk.map_err(interrupted)?);
        }
        let malformed = |message: String| SqlError::new(SqlState::PROTOCOL_VIOLATION, message);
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
        let head = head.into();
        Ok((Self { options, file_type, counts_new_rows: false, head, rest, request }, guard))
    }

    /// Stores the file as one change, in the session's transaction if one is open. After an error, the caller must
    /// roll back.
    pub(crate) async fn store(mut self, session: &mut Session) -> Result<Imported> {
        let part = match self.file_type {
            FileType::Workbook => return self.store_workbook(session).await,
            FileType::Csv(table) => self.store_csv(session, table).await?,
            FileType::Ssim | FileType::Messages => {
                session.begin_copy(&self.options.schedule_statement(self.file_type)?).await?;
                let sent = self.send_unchanged(session).await;
                Copied { table: None, rows: self.end_copy(session, sent).await?, new: None }
            }
        };
        Ok(Imported { parts: vec![part], skipped: Vec::new() })
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>> {
        if self.head.is_empty() {
            return self.rest.next().await.transpose().map_err(interrupted);
        }
        Ok(Some(std::mem::take(&mut self.head)))
    }

    async fn send_unchanged(&mut self, session: &mut Session) -> Result<()> {
        while let Some(chunk) = self.next_chunk().await? {
            session.copy_piece(&chunk).await?;
        }
        Ok(())
    }

    /// Executes the COPY if its input was `sent` completely, and aborts it otherwise. Returns its row count.
    async fn end_copy(&mut self, session: &mut Session, sent: Result<()>) -> Result<u64> {
        if let Err(error) = sent.and_then(|()| self.check_request()) {
            session.copy_abort();
            return Err(error);
        }
        let tag = session.finish_copy().await.map_err(with_location)?;
        Ok(tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0))
    }

    /// Fails if the browser has cancelled. A cancellation reaches the session only while a statement is running.
    fn check_request(&self) -> Result<()> {
        if self.request.is_closed() { Err(interrupted("the browser disconnected")) } else { Ok(()) }
    }

    async fn store_csv(&mut self, session: &mut Session, table: &'static Table) -> Result<Copied> {
        let asked = self.options.delimiter.as_bytes();
        let is_valid = matches!(asked, [delimiter] if DELIMITERS.contains(delimiter));
        let found =
            csv_headings(&self.head, if is_valid { asked } else { DELIMITERS }, Some(table));
        let (delimiter, row, headings) = found.ok_or_else(|| {
            bad_file(format!("the file has no headings of {}", table.title))
                .with_hint("Add a line with the column headings, or select another file type.")
        })?;
        let converter = RowConverter::new(row, &headings, Source::Csv, self.options.overwrite)?;
        if converter.has_utc_times() {
            session.run_text(UTC, &[], 0).await?;
        }
        let (decoder, mark) = CsvDecoder::of(&self.head);
        let is_unicode = mark > 0 || decoder.0.is_some();
        let encoding = ENCODINGS.into_iter().find(|it| *it == self.options.encoding && !is_unicode);
        self.head = self.head.slice(mark..);
        let before = count_rows(session, table, self.counts_new_rows).await?;
        session
            .begin_copy(&self.options.table_statement(table, encoding.unwrap_or("UTF8")))
            .await?;
        let parser = Parser::new(delimiter, LINE_BYTES_MAX);
        let sent = self.send_csv(session, decoder, parser, converter).await;
        let rows = self.end_copy(session, sent).await?;
        copied(session, table, rows, before).await
    }

    async fn send_csv(
        &mut self,
        session: &mut Session,
        mut decoder: CsvDecoder,
        mut parser: Parser,
        mut converter: RowConverter,
    ) -> Result<()> {
        let mut convert = |records: Vec<Record>| -> Result<Vec<u8>> {
            let mut out = Vec::new();
            records.into_iter().try_for_each(|record| converter.convert(record, &mut out))?;
            Ok(out)
        };
        while let Some(chunk) = self.next_chunk().await? {
            session.copy_piece(&convert(parser.feed(&decoder.decode(chunk)?)?)?).await?;
        }
        session.copy_piece(&convert(parser.finish()?.into_iter().collect())?).await
    }

    async fn store_workbook(&mut self, session: &mut Session) -> Result<Imported> {
        let mut file = Vec::new();
        while let Some(chunk) = self.next_chunk().await? {
            if file.len() + chunk.len() > FILE_BYTES_MAX {
                return Err(too_large(&format!("is larger than {} MiB", FILE_BYTES_MAX >> 20)));
            }
            file.extend_from_slice(&chunk);
        }
        // Tail assignments raise an airplane's revision. If a new fleet began at the exported revisions, it would count as
        // changed since the export.
        let (all, is_new_fleet) = (self.options.overwrite, has_no_airplanes(session).await?);
        let overwrite = move |table: &Table| all || is_new_fleet && table.name == "airplanes";
        let sheets = convert_workbook(move || workbook_reader::read(&file, &overwrite)).await?;
        session.run_text(UTC, &[], 0).await?;
        let commits = session.transaction_status() == b'I';
        if commits {
            session.run_text("BEGIN", &[], 0).await?;
        }
        let mut parts = Vec::new();
        for sheet in sheets.tables {
            let stored = self.store_sheet(session, sheet.table, &sheet.csv).await;
            parts.push(stored.map_err(|error| in_sheet(&sheet.name, error))?);
        }
        if commits {
            self.check_request()?;
            session.run_text("COMMIT", &[], 0).await?;
        }
        Ok(Imported { parts, skipped: sheets.skipped })
    }

    async fn store_sheet(
        &mut self,
        session: &mut Session,
        table: &'static Table,
        csv: &[u8],
    ) -> Result<Copied> {
        let before = count_rows(session, table, self.counts_new_rows).await?;
        session.begin_copy(&self.options.table_statement(table, "UTF8")).await?;
        for chunk in csv.chunks(CHUNK_BYTES) {
            session.copy_piece(chunk).await?;
        }
        let rows = self.end_copy(session, Ok(())).await?;
        copied(session, table, rows, before).await
    }
}

/// Makes the session read times without an offset as UTC, regardless of the role's default.
const UTC: &str = "SET TimeZone = 'UTC'";

/// Returns whether the role can see that the fleet is empty.
async fn has_no_airplanes(session: &mut Session) -> Result<bool> {
    const MAY_READ: &str = "SELECT 1 WHERE has_table_privilege('airplanes', 'SELECT')";
    const ANY_AIRPLANE: &str = "SELECT 1 FROM airplanes LIMIT 1";
    Ok(!texts(session, MAY_READ, &[]).await?.is_empty()
        && texts(session, ANY_AIRPLANE, &[]).await?.is_empty())
}

async fn count_rows(session: &mut Session, table: &Table, is_wanted: bool) -> Result<Option<u64>> {
    // `leg_rotations` exists only as a target of COPY.
    if !is_wanted || table.name == "leg_rotations" {
        return Ok(None);
    }
    let rows = texts(session, &format!("SELECT count(*) FROM {}", table.name), &[]).await?;
    Ok(rows.into_iter().flatten().flatten().next().and_then(|count| count.parse().ok()))
}

async fn copied(
    session: &mut Session,
    table: &'static Table,
    rows: u64,
    before: Option<u64>,
) -> Result<Copied> {
    let after = count_rows(session, table, before.is_some()).await?;
    let new = after.zip(before).map(|(after, before)| after.saturating_sub(before));
    Ok(Copied { table: Some(table), rows, new })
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

/// Transcodes UTF-16 to UTF-8. Other encodings pass through, and COPY validates them.
struct CsvDecoder(Option<Decoder>);

impl CsvDecoder {
    /// Returns the decoder for a file that begins with `head`, and the length of its byte order mark.
    fn of(head: &[u8]) -> (Self, usize) {
        let (encoding, mark) = Encoding::for_bom(head).unwrap_or(match head {
            [1..=255, 0, ..] => (UTF_16LE, 0),
            [0, 1..=255, ..] => (UTF_16BE, 0),
            _ => (UTF_8, 0),
        });
        (Self((encoding != UTF_8).then(|| encoding.new_decoder_without_bom_handling())), mark)
    }

    fn decode(&mut self, chunk: Bytes) -> Result<Bytes> {
        let Some(decoder) = &mut self.0 else { return Ok(chunk) };
        let mut text =
            String::with_capacity(decoder.max_utf8_buffer_length(chunk.len()).unwrap_or(0));
        let (_, _, is_invalid) = decoder.decode_to_string(&chunk, &mut text, false);
        if is_invalid {
            let message = "invalid byte sequence for encoding \"UTF-16\"";
            return Err(SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message));
        }
        Ok(text.into())
    }
}

/// Returns the beginning of a text file without a byte order mark, in a superset of ASCII.
fn decoded_head(head: &[u8]) -> Bytes {
    let (mut decoder, mark) = CsvDecoder::of(head);
    let head = Bytes::copy_from_slice(&head[mark..head.len().min(HEAD_BYTES)]);
    decoder.decode(head).unwrap_or_default()
}

/// Finds the delimiter with which the beginning of a CSV file has the best headings.
fn csv_headings(
    head: &[u8],
    delimiters: &[u8],
    table: Option<&Table>,
) -> Option<(u8, HeadingRow, Record)> {
    let head = decoded_head(head);
    let candidates = delimiters.iter().filter_map(|&delimiter| {
        let mut parser = Parser::new(delimiter, LINE_BYTES_MAX);
        let mut records = parser.feed(&head).ok()?;
        records.extend(parser.finish().ok().flatten());
        let row = find_headings(&records, table)?;
        Some((delimiter, row, records.swap_remove(row.index)))
    });
    candidates.min_by_key(|(_, row, _)| std::cmp::Reverse(row.fit))
}

fn recognise(head: &[u8]) -> Result<FileType> {
    if head.starts_with(b"PK\x03\x04") {
        return Ok(FileType::Workbook);
    }
    let row = csv_headings(head, DELIMITERS, None).map(|(_, row, _)| row);
    let text = decoded_head(head);
    // A teletype envelope can precede the line with the message's kind, and separate it by a control character.
    let is_kind =
        |line: &[u8]| [b"SSM", b"ASM"].iter().any(|it| line.trim_ascii().eq_ignore_ascii_case(*it));
    match row {
        Some(row) if row.fit.is_complete => Ok(FileType::Csv(row.table)),
        _ if text.split(u8::is_ascii_control).any(is_kind) => Ok(FileType::Messages),
        Some(row) => Ok(FileType::Csv(row.table)),
        None if matches!(text.trim_ascii_start(), [b'0'..=b'5', ..]) => Ok(FileType::Ssim),
        None => Err(bad_file("the type of the file was not recognised").with_hint(
            "Choose an SSIM file, SSM or ASM messages, an Excel workbook, or a CSV file with column headings.",
        )),
    }
}
