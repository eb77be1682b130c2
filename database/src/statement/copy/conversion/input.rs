//! Converts spooled COPY input into commands, on a blocking thread.

use std::cell::Cell;
use std::io::Read;

use rotabase_engine::schedule::DayOfOrigin;
use rotabase_queries::error::{Result, SqlState, invalid};
use rotabase_queries::exec::Cancel;
use rotabase_queries::sql::{CopyFormat, CopyHeader, CopyTarget, LEG_ROTATIONS_COLUMNS, SsimLoad};
use rotabase_queries::tables::Target;
use rotabase_queries::types::{Datum, PgType, TextFile};
use rotabase_sheets::Counts;
use rotabase_ssim::{MessageOptions, SsimOptions};

use super::converter::{CopyConverter, ReadRows, located};
use super::leg_rotations::{self, LegRotations};
use super::pipeline;
use super::sheets::assignments::assign_filed;
use super::table::RowDecoder;
use super::table_rows::TableRows;
use crate::node::copy_progress::Entry;
use crate::statement::copy::formats::header::{InputHead, InputShape};
use crate::statement::copy::formats::parser::RecordParser;
use crate::statement::copy::formats::record::Record;
use crate::statement::copy::formats::spool::{disk_error, read_head};
use crate::statement::ssim_merge;
use crate::statement::ssim_merge::{CompleteFlights, LoadOptions};

const READ_BYTES: usize = 256 << 10;

/// A reader over the input of a COPY.
type Input = Box<dyn Read + Send>;

/// COPY input with its target table and columns.
struct RecordInput {
    reader: Input,
    table: &'static str,
    shape: InputShape<'static>,
}

impl CopyConverter {
    /// Converts the whole input.
    pub(crate) fn run(mut self, reader: Input, entry: &Entry) -> Result<ReadRows> {
        let rows = match self.copy.target.clone() {
            CopyTarget::Ssim => {
                let options = self.load_options()?;
                let reader = Box::new(self.text(reader));
                let Self { snapshot, output, cancel, .. } = &mut self;
                ssim_merge::load(reader, &options, snapshot, output, entry, cancel)?
            }
            // The sheets and SSIM files of `COPY schedule` have other targets by now.
            CopyTarget::Messages | CopyTarget::Schedule(_) => self.load_messages(reader)?,
            CopyTarget::Table { table, columns } => {
                let target = Target::of_write(table.schema())?;
                let all = (0..target.columns().len()).collect();
                let given = if self.copy.named { columns.clone() } else { all };
                let text = self.begin(reader, (target.table(), target.columns()), given)?;
                let decoder = RowDecoder::new(&table, target, &columns, &text.shape, &self);
                let mut rows = TableRows::new(&table, target, &mut self, false)?;
                let count = self.read_records(
                    text,
                    entry,
                    |record| decoder.decode(record),
                    |this, record, row| decoder.put(&mut rows, this, record, row),
                )?;
                rows.finish(&mut self)?;
                count
            }
            CopyTarget::LegRotations(columns) => {
                let text =
                    self.begin(reader, (leg_rotations::TABLE, &LEG_ROTATIONS_COLUMNS), columns)?;
                let mut rotations = LegRotations::new(&text.shape.columns);
                let rows = self.read_records(
                    text,
                    entry,
                    |_| Ok(()),
                    |this, record, ()| rotations.row(this, record).map(|()| true),
                )?;
                rotations.flush(&mut self)?;
                rows
            }
        };
        entry.rows(rows);
        self.finish(Counts::stored(rows, 0, 0))
    }

    /// Converts the flights of a file's sheets, unless they are edits.
    pub(crate) fn merge(mut self, flights: &CompleteFlights, entry: &Entry) -> Result<ReadRows> {
        let (snapshot, cancel) = (self.snapshot.clone(), self.cancel.clone());
        self.output.claim(flights.periods())?;
        let mut merge = flights.prepare(&snapshot, &cancel)?;
        assign_filed(flights.legs(), &mut merge, &mut self)?;
        let rows = flights.load(&merge, &mut self.output)?;
        entry.rows(rows);
        self.finish(Counts::stored(rows, 0, 0))
    }

    /// Returns the statement's options for an SSIM import.
    fn load_options(&self) -> Result<LoadOptions> {
        let SsimLoad { horizon, overwrite, replace, partial, strict } = &self.copy.options.ssim;
        if *replace && *partial {
            return Err(invalid("COPY PARTIAL cannot be used with REPLACE"));
        }
        let horizon = self.date_option(horizon.as_deref())?;
        let ssim = SsimOptions { horizon, strict: *strict, ..SsimOptions::default() };
        let skips_errors = self.copy.options.messages.skips_errors == Some(true);
        Ok(LoadOptions {
            ssim,
            overwrite: *overwrite,
            replace: *replace,
            partial: *partial,
            skips_errors,
        })
    }

    fn date_option(&self, text: Option<&str>) -> Result<Option<DayOfOrigin>> {
        Ok(match text.map(|text| self.fields.parse(PgType::Date, text)).transpose()? {
            Some(Datum::Date(day)) => Some(DayOfOrigin(day)),
            _ => None,
        })
    }

    /// Applies SSM and ASM messages, and returns the number of affected legs.
    fn load_messages(&mut self, reader: Input) -> Result<u64> {
        let options = MessageOptions {
            sent_on: self.date_option(self.copy.options.messages.sent_on.as_deref())?,
            horizon: self.date_option(self.copy.options.ssim.horizon.as_deref())?,
        };
        let skips_errors = self.copy.options.messages.skips_errors == Some(true);
        let messages =
            ssim_merge::read_messages(Box::new(self.text(reader)), options, skips_errors)?;
        if let Some(trace) = &mut self.output.trace {
            trace.note_time_modes(
                messages.instructions.iter().map(rotabase_ssim::Instruction::is_in_utc),
            );
        }
        ssim_merge::apply_messages(
            &messages,
            skips_errors,
            &self.snapshot,
            &mut self.output,
            &self.cancel,
        )
    }

    fn text(&self, reader: Input) -> TextFile<Input> {
        TextFile::new(reader, self.copy.options.encoding.unwrap_or(self.fields.settings.encoding))
    }

    /// Decodes text, and determines the columns from the first line.
    fn begin(
        &self,
        mut reader: Input,
        (table, names): (&'static str, &'static [&'static str]),
        columns: Vec<usize>,
    ) -> Result<RecordInput> {
        let located = |error| located(error, table, 1);
        let options = &self.copy.options;
        let mut beginning = InputHead::default();
        if options.format != CopyFormat::Binary {
            reader = Box::new(self.text(reader).of_copy(table));
            let head = read_head(&mut reader, READ_BYTES)?;
            beginning = InputHead::of(&head, options);
            reader = Box::new(std::io::Cursor::new(head).chain(reader));
        }
        let shape =
            InputShape::of((table, names), columns, &self.copy, beginning).map_err(located)?;
        Ok(RecordInput { reader, table, shape })
    }

    /// Splits the input into records, calls `decode` and `take` for each, and returns the number of copied rows.
    ///
    /// `take` runs in input order, and returns whether the record counts as a copied row. The errors of both are recorded
    /// as bad records.
    fn read_records<T: Send>(
        &mut self,
        records: RecordInput,
        entry: &Entry,
        decode: impl Fn(&Record) -> Result<T> + Sync,
        mut take: impl FnMut(&mut Self, &Record, T) -> Result<bool>,
    ) -> Result<u64> {
        let RecordInput { reader, table, shape } = records;
        let mut options = self.copy.options.clone();
        let matches_header = options.header == CopyHeader::Match;
        if shape.heading {
            options.header = CopyHeader::Present;
        }
        // The fields of `leg_rotations` are decoded in `take`.
        let is_parallel =
            matches!(self.copy.target, CopyTarget::Table { .. }) && pipeline::has_second_core();

        let (cancel, rows) = (self.cancel.clone(), Cell::new(0));
        let read = |push: &mut dyn FnMut(&Record) -> Result<()>| {
            let mut is_header = matches_header;
            let mut each = |record: &Record| {
                if !std::mem::take(&mut is_header) {
                    return push(record);
                }
                shape.check_header(record).map_err(|error| located(error, table, record.line))
            };
            let progress = || entry.rows(rows.get());
            split(reader, RecordParser::new(&options), table, &cancel, progress, &mut each)
        };
        let decode = |record: &Record| {
            shape.check_count(record)?;
            decode(record)
        };

        let mut is_first = true;
        pipeline::run(is_parallel, read, decode, |record, values: Result<T>| {
            let is_first = std::mem::take(&mut is_first);
            match values.and_then(|values| take(self, record, values)) {
                Ok(taken) => rows.set(rows.get() + u64::from(taken)),
                Err(error) if error.state == SqlState::QUERY_CANCELED => {
                    return Err(located(error, table, record.line));
                }
                // Ignore blank records, which spreadsheets write for cleared rows.
                Err(_) if options.format != CopyFormat::Binary && record.is_blank() => {}
                Err(mut error) => {
                    if is_first {
                        error = shape.explain(&options, error);
                    }
                    self.output.fault(located(error, table, record.line), record.line);
                }
            }
            Ok(())
        })?;
        cancel.check()?;
        entry.rows(rows.get());
        Ok(rows.get())
    }
}

/// Calls `each` for every record of the input, and `progress` after every read.
pub(crate) fn split(
    mut reader: Input,
    mut parser: RecordParser,
    table: &str,
    cancel: &Cancel,
    progress: impl Fn(),
    each: &mut dyn FnMut(&Record) -> Result<()>,
) -> Result<()> {
    let mut buffer = vec![0; READ_BYTES];
    loop {
        cancel.check()?;
        let read = reader.read(&mut buffer).map_err(|error| disk_error(&error))?;
        let result =
            if read == 0 { parser.finish(each) } else { parser.feed(&buffer[..read], each) };

        // After a framing error the record boundaries are unknown, so reading stops.
        result.map_err(|error| match error.context {
            Some(_) => error,
            None => located(error, table, parser.line()),
        })?;
        if read == 0 {
            return Ok(());
        }
        progress();
    }
}
