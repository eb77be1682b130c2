//! Converts spooled COPY input into commands, on a blocking thread.

use std::cell::RefCell;
use std::io::Read;
use std::sync::Arc;

use rotabase_engine::env::{Clock, Random};
use rotabase_engine::schedule::{DayOfOrigin, Schedule};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{Cancel, Evaluator, ExecContext, Settings};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{
    CopyConflict, CopyFormat, CopyFrom, CopyHeader, CopyOptions, CopyTarget, LEG_ROTATIONS_COLUMNS,
    SsimLoad,
};
use rotabase_queries::types::binary::recode;
use rotabase_queries::types::datetime::DateOrder;
use rotabase_queries::types::{Datum, Encoding, PgType, text};
use rotabase_raft::Request;
use rotabase_sheets::Counts;
use rotabase_ssim::{Instruction, MessageOptions, SsimOptions};
use tokio::sync::mpsc;

use super::binary::BinaryRecords;
use super::copy_in::Chunk;
use super::encoding::utf8;
use super::header::{InputHead, InputShape};
use super::leg_rotations::{self, LegRotations};
use super::record::{self, Format, Record};
use super::sink::CommandSink;
use super::spool::disk_error;
use super::table::{TableRecords, layouts};
use super::warnings::{SuspiciousValues, is_ambiguous_date};
use crate::state::node::copy_progress::Entry;
use crate::state::session::api::Notice;
use crate::state::session::notices::TypedNotice;
use crate::state::session::running;
use crate::statement::read::exec_context;
use crate::statement::ssim_merge;
use crate::statement::ssim_merge::LoadOptions;
use crate::statement::write::{SEVERAL_ROTATIONS_FEATURE, target_of};
use crate::transaction::Access;
use crate::transaction::newest_snapshot;

const READ_BYTES: usize = 256 << 10;

/// A reader over the input of a COPY.
type Input = Box<dyn Read + Send>;

/// The result of reading a COPY's input.
#[derive(Debug, Default)]
pub(crate) struct ReadRows {
    pub(crate) counts: Counts,
    /// The notices to send to the client.
    pub(crate) notices: Vec<TypedNotice>,
}

/// COPY input with its target table and column layouts.
struct RecordInput {
    reader: Input,
    table: &'static str,
    shape: InputShape,
}

/// Reads the records of a COPY and converts them into commands.
pub(crate) struct CopyConverter {
    pub(crate) copy: CopyFrom,
    pub(crate) output: CommandSink,
    settings: Arc<Settings>,
    now: i64,
    pub(crate) snapshot: Snapshot,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    /// The compiled WHERE clause, and the default values of the columns that the input omits.
    filter: Option<(Evaluator, Vec<Datum>)>,
    /// The context for looking up existing rows, if the statement has `ON_CONFLICT`, and whether it runs in a transaction.
    pub(crate) existing: Option<(ExecContext, bool)>,
    /// `Ok` if all nodes support airplanes with several rotations, and otherwise the error to report.
    pub(crate) several_rotations: Result<()>,
    /// `Ok` if all nodes can read the ad hoc layer of filings, and otherwise the error to report.
    ad_hoc_layer: Result<()>,
    /// Ambiguous dates that were read month first.
    dates: RefCell<SuspiciousValues>,
    pub(super) cancel: Cancel,
}

impl CopyConverter {
    /// Creates a converter with the session's settings and current snapshot.
    pub(crate) fn new(
        access: &mut Access,
        copy: &CopyFrom,
        chunks: mpsc::Sender<Chunk>,
        statement: &running::Statement,
    ) -> Result<Self> {
        let filter = match &copy.filter {
            Some(filter) => {
                let context = exec_context(access, statement, Vec::new())?;
                let mut defaults = Vec::with_capacity(filter.defaults.len());
                Evaluator::new(&filter.defaults, &context)?.evaluate(&[], &mut defaults)?;
                let predicate = std::slice::from_ref(&filter.predicate);
                Some((Evaluator::new(predicate, &context)?, defaults))
            }
            None => None,
        };
        let existing = match copy.options.on_conflict {
            CopyConflict::Refuse => None,
            CopyConflict::Update | CopyConflict::Ignore => {
                Some(exec_context(access, statement, Vec::new())?)
            }
        };
        let snapshot = newest_snapshot(access)?;
        let shared = access.database.shared();
        Ok(Self {
            copy: copy.clone(),
            output: CommandSink::new(chunks, access),
            settings: access.settings.shared(),
            now: access.now(),
            snapshot,
            clock: Arc::clone(&shared.config.clock),
            random: Arc::clone(&shared.config.random),
            filter,
            existing: existing.map(|context| (context, access.transaction.open().is_some())),
            several_rotations: access.require_planning(SEVERAL_ROTATIONS_FEATURE),
            ad_hoc_layer: super::messages::require_ad_hoc_layer(access),
            dates: RefCell::default(),
            cancel: statement.cancel(),
        })
    }

    /// Converts the whole input.
    pub(crate) fn run(mut self, reader: Input, entry: &Entry) -> Result<ReadRows> {
        let rows = match self.copy.target.clone() {
            CopyTarget::Ssim => {
                let options = self.load_options()?;
                let Self { snapshot, output, cancel, .. } = &mut self;
                ssim_merge::load(reader, &options, snapshot, output, entry, cancel)?
            }
            CopyTarget::Messages => self.load_messages(reader, false)?,
            // Sheets have been read by now, and an SSIM file needs no time zones.
            CopyTarget::Schedule(_) => self.load_messages(reader, true)?,
            CopyTarget::Table { table, columns } => {
                let (name, target) = (table.schema().name, target_of(&table)?);
                let layouts = if self.copy.named { vec![columns.clone()] } else { layouts(target) };
                let text = self.begin(reader, (name, target.columns()), layouts)?;
                let mut rows = TableRecords::new(&table, target, &columns, &text.shape, &mut self)?;
                let count = self.read_records(text, entry, &mut |this, record, layout| {
                    rows.record(this, record, layout)
                })?;
                rows.finish(&mut self)?;
                count
            }
            CopyTarget::LegRotations(columns) => {
                let text = self.begin(
                    reader,
                    (leg_rotations::TABLE, &LEG_ROTATIONS_COLUMNS),
                    vec![columns],
                )?;
                let mut rotations = LegRotations::new(&text.shape.layouts[0]);
                let rows = self.read_records(text, entry, &mut |this, record, _| {
                    rotations.row(this, record).map(|()| true)
                })?;
                rotations.flush(&mut self)?;
                rows
            }
        };
        entry.rows(rows);
        let dates = self.dates.take().notice(
            "date",
            "Write dates as 2026-11-02, or SET DateStyle = 'ISO, DMY' to read the day first.",
        );
        if let Some(notice) = dates {
            self.notice(notice);
        }
        self.finish(Counts::stored(rows, 0, 0))
    }

    /// Sends the last commands, and returns the result or the bad records.
    pub(super) fn finish(self, counts: Counts) -> Result<ReadRows> {
        Ok(ReadRows { counts, notices: self.output.finish(&self.snapshot)? })
    }

    /// Returns the statement's options for an SSIM import.
    fn load_options(&self) -> Result<LoadOptions> {
        let SsimLoad { horizon, overwrite, replace, strict } = &self.copy.options.ssim;
        let horizon = self.date_option(horizon.as_deref())?;
        let ssim = SsimOptions { horizon, strict: *strict, ..SsimOptions::default() };
        Ok(LoadOptions { ssim, overwrite: *overwrite, replace: *replace })
    }

    fn date_option(&self, text: Option<&str>) -> Result<Option<DayOfOrigin>> {
        Ok(match text.map(|text| self.parse(PgType::Date, text)).transpose()? {
            Some(Datum::Date(day)) => Some(DayOfOrigin(day)),
            _ => None,
        })
    }

    /// Applies SSM and ASM messages, and returns the number of affected legs.
    fn load_messages(&mut self, reader: Input, uses_known_zones: bool) -> Result<u64> {
        let options = MessageOptions {
            sent_on: self.date_option(self.copy.options.messages.sent_on.as_deref())?,
            horizon: self.date_option(self.copy.options.ssim.horizon.as_deref())?,
        };
        let skips_errors = self.copy.options.messages.skips_errors == Some(true);
        let messages = ssim_merge::read_messages(
            utf8(reader, self.copy.options.encoding.unwrap_or(Encoding::UTF8))?,
            options,
            skips_errors,
        )?;
        if messages.instructions.iter().any(Instruction::is_ad_hoc) {
            self.ad_hoc_layer.clone()?;
        }
        ssim_merge::apply_messages(
            &messages,
            skips_errors,
            &self.snapshot,
            &mut self.output,
            &self.cancel,
            uses_known_zones,
        )
    }

    /// Detects the encoding and determines the columns from the first line.
    fn begin(
        &self,
        mut reader: Input,
        (table, names): (&'static str, &'static [&'static str]),
        layouts: Vec<Vec<usize>>,
    ) -> Result<RecordInput> {
        let located = |error| located(error, table, 1);
        let options = &self.copy.options;
        let mut beginning = InputHead::default();
        if options.format != CopyFormat::Binary {
            let encoding = options.encoding.unwrap_or(self.settings.encoding);
            reader = utf8(reader, encoding).map_err(located)?;
            let mut head = Vec::new();
            let limit = u64::try_from(READ_BYTES).unwrap_or(u64::MAX);
            let read = (&mut reader).take(limit).read_to_end(&mut head);
            read.map_err(|error| disk_error(&error))?;
            beginning = InputHead::of(&head, options);
            reader = Box::new(std::io::Cursor::new(head).chain(reader));
        }
        let shape =
            InputShape::of((table, names), layouts, &self.copy, beginning).map_err(located)?;
        Ok(RecordInput { reader, table, shape })
    }

    /// Splits the input into records, calls `take` for each, and returns the number of copied rows.
    ///
    /// `take` returns whether the record counts as a copied row, and its errors are recorded as bad records. The first
    /// record selects the layout for all of them.
    fn read_records(
        &mut self,
        records: RecordInput,
        entry: &Entry,
        take: &mut dyn FnMut(&mut Self, &Record, usize) -> Result<bool>,
    ) -> Result<u64> {
        let RecordInput { mut reader, table, shape } = records;
        let mut options = self.copy.options.clone();
        let mut header = options.header == CopyHeader::Match;
        if shape.heading {
            options.header = CopyHeader::Present;
        }
        let mut source = RecordParser::new(&options);
        let (mut rows, mut layout, mut is_first) = (0, None, true);
        let mut buffer = vec![0; READ_BYTES];
        loop {
            self.cancel.check()?;
            let read = reader.read(&mut buffer).map_err(|error| disk_error(&error))?;
            let mut each = |record: &Record| {
                let layout = *layout.get_or_insert_with(|| shape.layout_of(record, header));
                if std::mem::take(&mut header) {
                    return shape
                        .check_header(record, layout)
                        .map_err(|error| located(error, table, record.line));
                }
                let is_first = std::mem::take(&mut is_first);
                let taken = shape.check_count(record, layout);
                match taken.and_then(|()| take(self, record, layout)) {
                    Ok(taken) => rows += u64::from(taken),
                    Err(error) if error.state == SqlState::QUERY_CANCELED => return Err(error),
                    // Ignore blank records, which spreadsheets write for cleared rows.
                    Err(_) if options.format != CopyFormat::Binary && record.is_blank() => {}
                    Err(mut error) => {
                        if is_first {
                            error = shape.explain(&options, error);
                        }
                        self.output.fault(located(error, table, record.line));
                    }
                }
                Ok(())
            };
            let result = if read == 0 {
                source.finish(&mut each)
            } else {
                source.feed(&buffer[..read], &mut each)
            };
            // After a framing error the record boundaries are unknown, so reading stops.
            result.map_err(|error| match error.context {
                Some(_) => error,
                None => located(error, table, source.line()),
            })?;
            entry.rows(rows);
            if read == 0 {
                return Ok(rows);
            }
        }
    }

    /// Queues the commands of the record on `line`.
    pub(crate) fn send(
        &mut self,
        line: u64,
        requests: impl IntoIterator<Item = Request<Schedule>>,
    ) -> Result<()> {
        self.output.send(line, requests)
    }

    /// Queues a notice, which the client gets if the statement succeeds.
    pub(crate) fn notice(&mut self, notice: Notice) {
        self.output.notice(notice.severity, notice.error);
    }

    /// Records the error of a bad record.
    pub(crate) fn fault(&mut self, error: SqlError, table: &str, line: u64) {
        let error = match self.output.line_noun {
            Some(noun) => SqlError { context: Some(format!("{noun} {line}")), ..error },
            None => located(error, table, line),
        };
        self.output.fault(error);
    }

    /// Decodes the field at index `at` as a value of type `ty`.
    pub(crate) fn value(&self, record: &Record, at: usize, ty: PgType) -> Result<Datum> {
        if self.copy.options.format == CopyFormat::Binary {
            let read = |bytes| recode::read(ty, bytes, self.settings.encoding);
            return record.field(at).map_or(Ok(Datum::Null), read);
        }
        let Some(text) = record.text(at)? else { return Ok(Datum::Null) };
        let value = self.parse(ty, text)?;
        // Most dates are in ISO format, which the hyphen at offset 4 identifies cheaply.
        if matches!(ty, PgType::Date | PgType::TimestampTz)
            && text.as_bytes().get(4) != Some(&b'-')
            && self.settings.date_style.order == DateOrder::Mdy
            && is_ambiguous_date(text)
        {
            self.dates.borrow_mut().note(record.line, text, &value, ty);
        }
        Ok(value)
    }

    /// Parses text as a value of type `ty`.
    pub(crate) fn parse(&self, ty: PgType, value: &str) -> Result<Datum> {
        text::read(ty, value, &text::ReadContext { settings: &self.settings, now: self.now })
    }

    /// Returns whether a row passes the WHERE clause, if there is one. Omitted columns take their defaults; generated
    /// values are not available yet.
    pub(crate) fn wants(&self, row: &[Option<Datum>]) -> Result<bool> {
        let Some((predicate, defaults)) = &self.filter else { return Ok(true) };
        let whole: Vec<Datum> = row
            .iter()
            .zip(defaults)
            .map(|(value, default)| value.clone().unwrap_or_else(|| default.clone()))
            .collect();
        let mut held = Vec::with_capacity(1);
        predicate.evaluate(&whole, &mut held)?;
        Ok(matches!(held.first(), Some(Datum::Bool(true))))
    }

    /// Generates a version 7 UUID.
    pub(crate) fn new_id(&self) -> uuid::Uuid {
        self.random.uuid_v7(self.clock.now_microseconds())
    }
}

/// The record parser for the input's format.
pub(super) enum RecordParser {
    Text(Box<record::Records>),
    Binary(BinaryRecords),
}

impl RecordParser {
    pub(super) fn new(options: &CopyOptions) -> Self {
        if options.format == CopyFormat::Binary {
            return Self::Binary(BinaryRecords::default());
        }
        let format = Format::of(options, options.header == CopyHeader::Present);
        Self::Text(Box::new(record::Records::new(format)))
    }

    pub(super) fn feed(
        &mut self,
        bytes: &[u8],
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        match self {
            Self::Text(records) => records.feed(bytes, take),
            Self::Binary(records) => records.feed(bytes, take),
        }
    }

    pub(super) fn finish(&mut self, take: &mut dyn FnMut(&Record) -> Result<()>) -> Result<()> {
        match self {
            Self::Text(records) => records.finish(take),
            Self::Binary(records) => records.finish(),
        }
    }

    fn line(&self) -> u64 {
        match self {
            Self::Text(records) => records.line(),
            Self::Binary(records) => records.number(),
        }
    }
}

/// Sets an error's context, such as `COPY legs, line 3, column carrier`.
fn located(mut error: SqlError, table: &str, line: u64) -> SqlError {
    let column =
        error.column.as_ref().map(|column| format!(", column {column}")).unwrap_or_default();
    error.context = Some(format!("COPY {table}, line {line}{column}"));
    error
}
