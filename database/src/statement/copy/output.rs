//! COPY TO STDOUT: rows in PostgreSQL's text, csv and binary formats.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Batch, Settings};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::{
    self, CopyColumns, CopyFormat, CopyHeader, CopyOptions, CopyTo, Followed,
};
use rotabase_queries::types::binary::{self, recode};
use rotabase_queries::types::{Datum, text};

use super::binary::SIGNATURE;
use super::messages::copy_messages_out;
use super::ssim::copy_ssim_out;
use crate::state::node::copy_progress::Entry;
use crate::state::session::api::{
    CopyOut, CopyRows, CopySource, CopyStep, Execution, ResultRows, RowsTag,
};
use crate::state::session::bound::BoundStatement;
use crate::state::session::running;
use crate::statement::read::{Stream, reading};
use crate::statement::subscriptions::entries::copy_entries;
use crate::statement::subscriptions::events::copy_subscription;
use crate::statement::subscriptions::legs::copy_leg_changes;
use crate::transaction::Access;

/// Starts a COPY TO STDOUT for a query, an SSIM export, schedule messages or a subscription.
pub(crate) async fn copy_to(
    access: &mut Access,
    copy: &CopyTo,
    bound: &Arc<BoundStatement>,
    statement: running::Statement,
) -> Result<Execution> {
    let pid = access.settings.shared().backend_pid;
    match &copy.source {
        sql::CopySource::Ssim(selection) => {
            let plan = bound.rows.as_ref().map(|rows| Arc::clone(&rows.plan));
            let utc = copy.options.messages.utc == Some(true);
            let condition = selection.as_ref().map(|(_, condition)| condition);
            return copy_ssim_out(access, plan, condition, utc, statement).await;
        }
        sql::CopySource::Messages(filter) => {
            let options = &copy.options.messages;
            return Box::pin(copy_messages_out(access, filter.as_ref(), options, statement)).await;
        }
        sql::CopySource::Subscribe(subscribe) => {
            return match &subscribe.followed {
                Followed::Events(events) => {
                    copy_subscription(access, copy, subscribe, events, statement).await
                }
                Followed::LegChanges { with_snapshot } => {
                    let start =
                        copy_leg_changes(access, copy, subscribe, *with_snapshot, statement);
                    Box::pin(start).await
                }
                Followed::Entries => copy_entries(access, copy, subscribe, statement),
            };
        }
        sql::CopySource::Plan(_) => {}
    }
    let rows = bound.rows()?;
    let context = reading(access, &rows.instants, &statement, Vec::new()).await?;
    let columns = Arc::clone(&rows.plan.columns);
    let permits = Arc::clone(&access.database.shared().queries);
    let stream = Stream::open(rows, context, statement, permits).await?;
    let rows = stream.into_rows(Arc::clone(&columns), RowsTag::Counted("COPY"));
    let encoder =
        Encoder::new(copy.options.clone(), Arc::clone(&columns), access.settings.shared());
    let entry = access.database.shared().copies.begin(pid, "", "COPY TO");
    let (binary, columns) = (copy.options.format == CopyFormat::Binary, columns.len());
    let source =
        EncodedRows { rows, encoder, entry, count: 0, section: Section::Header, rest: None };
    Ok(Execution::CopyOut(CopyOut { binary, columns, source: Box::new(source) }))
}

/// The stream of a query's rows in a COPY format.
struct EncodedRows {
    rows: ResultRows,
    encoder: Encoder,
    entry: Arc<Entry>,
    count: u64,
    section: Section,
    /// A partly encoded batch and the index of its next row.
    rest: Option<(Batch, usize)>,
}

/// The number of encoded bytes after which the rows are sent.
const SENT_TOGETHER_BYTES: usize = 1 << 20;

/// The section of the output that is being written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Header,
    Rows,
    Trailer,
}

impl EncodedRows {
    async fn step(&mut self) -> Result<CopyStep> {
        let mut out = CopyRows::default();
        if self.section == Section::Header {
            self.encoder.header(&mut out)?;
            self.section = Section::Rows;
        }
        if self.section == Section::Rows {
            let rest = match self.rest.take() {
                Some(rest) => Some(rest),
                None => self.rows.next_batch().await?.map(|batch| (batch, 0)),
            };
            match rest {
                Some((batch, first)) => {
                    let next = self.encoder.rows_from(&batch, first, &mut out)?;
                    self.count += u64::try_from(next - first).unwrap_or(u64::MAX);
                    self.entry.rows(self.count);
                    self.rest = (next < batch.rows).then_some((batch, next));
                }
                None => {
                    self.encoder.trailer(&mut out);
                    self.section = Section::Trailer;
                }
            }
            return Ok(CopyStep::Rows(out));
        }
        Ok(CopyStep::Done(format!("COPY {}", self.count)))
    }
}

impl CopySource for EncodedRows {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }
}

/// Encodes rows in the text, CSV or binary COPY format.
pub(crate) struct Encoder {
    options: CopyOptions,
    columns: Arc<[OutputColumn]>,
    settings: Arc<Settings>,
    /// A scratch buffer for one unescaped field.
    field: Vec<u8>,
    /// Whether the binary file header is still to be written. It shares a message with the first row, or with the
    /// trailer if there are no rows.
    unsigned: bool,
}

impl Encoder {
    pub(crate) fn new(
        options: CopyOptions,
        columns: Arc<[OutputColumn]>,
        settings: Arc<Settings>,
    ) -> Self {
        let unsigned = options.format == CopyFormat::Binary;
        Self { options, columns, settings, field: Vec::new(), unsigned }
    }

    /// Writes the header line, if the options request one.
    pub(crate) fn header(&mut self, out: &mut CopyRows) -> Result<()> {
        if self.options.format == CopyFormat::Binary || self.options.header == CopyHeader::None {
            return Ok(());
        }
        let start = out.bytes.len();
        for (at, column) in Arc::clone(&self.columns).iter().enumerate() {
            self.separate(at, out);
            self.field.clear();
            self.field.extend_from_slice(column.name.as_bytes());
            self.escaped(false, out);
        }
        self.end_line(start, out)?;
        out.ends.push(out.bytes.len());
        Ok(())
    }

    pub(crate) fn rows(&mut self, batch: &Batch, out: &mut CopyRows) -> Result<()> {
        let mut next = 0;
        while next < batch.rows {
            next = self.rows_from(batch, next, out)?;
        }
        Ok(())
    }

    /// Encodes rows from index `first` until `out` reaches [`SENT_TOGETHER_BYTES`], and at least one. Returns the index
    /// of the next row.
    fn rows_from(&mut self, batch: &Batch, first: usize, out: &mut CopyRows) -> Result<usize> {
        let mut next = first;
        for row in batch.iter().skip(first) {
            match self.options.format {
                CopyFormat::Binary => self.binary_row(row, out)?,
                CopyFormat::Text | CopyFormat::Csv => self.text_row(row, out)?,
            }
            out.ends.push(out.bytes.len());
            next += 1;
            if out.bytes.len() >= SENT_TOGETHER_BYTES {
                break;
            }
        }
        Ok(next)
    }

    fn trailer(&mut self, out: &mut CopyRows) {
        if self.options.format == CopyFormat::Binary {
            self.sign(out);
            out.bytes.extend_from_slice(&(-1_i16).to_be_bytes());
            out.ends.push(out.bytes.len());
        }
    }

    fn sign(&mut self, out: &mut CopyRows) {
        if std::mem::take(&mut self.unsigned) {
            out.bytes.extend_from_slice(SIGNATURE);
            out.bytes.extend_from_slice(&[0; 8]);
        }
    }

    fn binary_row(&mut self, row: &[Datum], out: &mut CopyRows) -> Result<()> {
        self.sign(out);
        let count = i16::try_from(row.len())
            .map_err(|_| SqlError::internal("too many columns for COPY"))?;
        out.bytes.extend_from_slice(&count.to_be_bytes());
        for (value, column) in row.iter().zip(self.columns.iter()) {
            if value.is_null() {
                out.bytes.extend_from_slice(&(-1_i32).to_be_bytes());
                continue;
            }
            self.field.clear();
            binary::write(value, column.ty, &mut self.field);
            if !self.settings.encoding.is_utf8() {
                self.field = recode::encode(column.ty, &self.field, self.settings.encoding)?;
            }
            let length = i32::try_from(self.field.len())
                .map_err(|_| SqlError::internal("a value is too long for COPY"))?;
            out.bytes.extend_from_slice(&length.to_be_bytes());
            out.bytes.extend_from_slice(&self.field);
        }
        Ok(())
    }

    fn text_row(&mut self, row: &[Datum], out: &mut CopyRows) -> Result<()> {
        let start = out.bytes.len();
        let columns = Arc::clone(&self.columns);
        for (at, (value, column)) in row.iter().zip(columns.iter()).enumerate() {
            self.separate(at, out);
            if value.is_null() {
                out.bytes.extend_from_slice(self.options.null.as_bytes());
                continue;
            }
            self.field.clear();
            text::write(value, column.ty, &self.settings, &mut self.field);
            self.escaped(self.force_quote(at), out);
        }
        self.end_line(start, out)
    }

    /// Terminates the line that begins at offset `start`, and transcodes it to the output encoding.
    fn end_line(&self, start: usize, out: &mut CopyRows) -> Result<()> {
        out.bytes.push(b'\n');
        let encoding = self.options.encoding.unwrap_or(self.settings.encoding);
        if !encoding.is_utf8() {
            let utf8 = out.bytes.split_off(start);
            encoding.encode(&String::from_utf8_lossy(&utf8), &mut out.bytes)?;
        }
        Ok(())
    }

    fn force_quote(&self, at: usize) -> bool {
        match &self.options.force_quote {
            CopyColumns::None => false,
            CopyColumns::All => true,
            CopyColumns::Some(columns) => columns.contains(&at),
        }
    }

    fn separate(&self, at: usize, out: &mut CopyRows) {
        if at > 0 {
            out.bytes.push(self.options.delimiter);
        }
    }

    /// Appends `self.field`, escaped or quoted as the format requires.
    fn escaped(&self, force_quote: bool, out: &mut CopyRows) {
        if self.options.format == CopyFormat::Csv {
            return self.quoted(force_quote, &mut out.bytes);
        }
        // Most fields need no escape.
        let delimiter = self.options.delimiter;
        let is_special = |byte: u8| byte < b' ' || byte == b'\\' || byte == delimiter;
        if !self.field.iter().any(|byte| is_special(*byte)) {
            return out.bytes.extend_from_slice(&self.field);
        }
        for byte in &self.field {
            let escape = match byte {
                b'\\' => b'\\',
                8 => b'b',
                12 => b'f',
                b'\n' => b'n',
                b'\r' => b'r',
                b'\t' => b't',
                11 => b'v',
                byte if *byte == self.options.delimiter => *byte,
                byte => {
                    out.bytes.push(*byte);
                    continue;
                }
            };
            out.bytes.extend_from_slice(&[b'\\', escape]);
        }
    }

    fn quoted(&self, force: bool, out: &mut Vec<u8>) {
        let options = &self.options;
        let special = |byte: &u8| {
            *byte == options.delimiter || *byte == options.quote || *byte == b'\n' || *byte == b'\r'
        };
        let is_end_marker = self.columns.len() == 1 && self.field == b"\\.";
        if !force
            && !is_end_marker
            && self.field != options.null.as_bytes()
            && !self.field.iter().any(special)
        {
            out.extend_from_slice(&self.field);
            return;
        }
        out.push(options.quote);
        for byte in &self.field {
            if *byte == options.quote || *byte == options.escape {
                out.push(options.escape);
            }
            out.push(*byte);
        }
        out.push(options.quote);
    }
}
