//! The state that all conversions of COPY input share.

use std::sync::Arc;

use rotabase_engine::env::{Clock, Random};
use rotabase_engine::schedule::AggregateId;
use rotabase_planning::check::ImportTrace;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Cancel, Evaluator, ExecContext, Part};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyConflict, CopyFormat, CopyFrom, CopyTarget};
use rotabase_queries::types::Datum;
use rotabase_sheets::Counts;
use tokio::sync::mpsc;

use super::fields::FieldDecoder;
use crate::context::notices::TypedNotice;
use crate::node::running;
use crate::statement::copy::commands::chunk::Chunk;
use crate::statement::copy::commands::sink::CommandSink;
use crate::statement::read::exec_context;
use crate::transaction::{StatementContext, WriteMode, newest_snapshot};

/// The result of reading a COPY's input.
#[derive(Debug, Default)]
pub(crate) struct ReadRows {
    pub(crate) counts: Counts,
    /// The notices to send to the client.
    pub(crate) notices: Vec<TypedNotice>,
    /// The notices that reveal no stored row.
    pub(crate) input_notices: Vec<TypedNotice>,
    pub(crate) trace: Option<ImportTrace>,
    /// The rows of [`CommandSink::keep`].
    pub(crate) kept: Vec<(AggregateId, Part)>,
}

/// The settings, the snapshot and the sink with which one input is converted.
pub(crate) struct CopyConverter {
    pub(crate) copy: CopyFrom,
    pub(crate) output: CommandSink,
    pub(super) fields: FieldDecoder,
    pub(crate) snapshot: Snapshot,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    /// The compiled WHERE clause, and the default values of the columns that the input omits.
    filter: Option<(Evaluator, Vec<Datum>)>,
    /// The context for looking up existing rows, if the statement has `ON_CONFLICT`, and the statement's mode.
    pub(crate) existing: Option<(ExecContext, WriteMode)>,
    pub(super) cancel: Cancel,
}

impl CopyConverter {
    /// Creates a converter with the session's settings and current snapshot.
    pub(crate) fn new(
        context: &mut StatementContext,
        copy: &CopyFrom,
        chunks: mpsc::Sender<Chunk>,
        statement: &running::StatementGuard,
    ) -> Result<Self> {
        let filter = match &copy.filter {
            Some(filter) => {
                let exec = exec_context(context, statement, Vec::new())?;
                let mut defaults = Vec::with_capacity(filter.defaults.len());
                Evaluator::new(&filter.defaults, &exec)?.evaluate(&[], &mut defaults)?;
                let predicate = std::slice::from_ref(&filter.predicate);
                Some((Evaluator::new(predicate, &exec)?, defaults))
            }
            None => None,
        };
        let finds_existing = copy.options.on_conflict != CopyConflict::Refuse;
        let existing =
            finds_existing.then(|| exec_context(context, statement, Vec::new())).transpose()?;
        let snapshot = newest_snapshot(context)?;
        let (shared, mode) = (context.database.shared(), WriteMode::of(context));
        Ok(Self {
            copy: copy.clone(),
            output: CommandSink::new(chunks, &copy.options, context, mode)?,
            fields: FieldDecoder {
                settings: context.settings.shared(),
                now: context.now(),
                is_binary: copy.options.format == CopyFormat::Binary,
                null: copy.options.null.clone(),
                cancel: statement.cancel(),
                memory_pool: Arc::clone(&context.resources.memory_pool),
            },
            snapshot,
            clock: Arc::clone(&shared.config.clock),
            random: Arc::clone(&shared.config.random),
            filter,
            existing: existing.map(|exec| (exec, mode)),
            cancel: statement.cancel(),
        })
    }

    /// Sends the last commands, and returns the result or the bad records.
    pub(super) fn finish(mut self, counts: Counts) -> Result<ReadRows> {
        let mut trace = self.output.trace.take();
        if let (Some(trace), CopyTarget::LegRotations(_)) = (&mut trace, &self.copy.target) {
            // These lines only assign legs that another file defines.
            trace.lines.clear();
        }
        let kept = self.output.kept.take().unwrap_or_default();
        let input_notices = std::mem::take(&mut self.output.input_notices);
        let notices = self.output.finish(&self.snapshot)?;
        Ok(ReadRows { counts, notices, input_notices, trace, kept })
    }

    /// Records the error of a bad record.
    pub(crate) fn fault(&mut self, error: SqlError, table: &str, line: u64) {
        let error = match self.output.line_noun {
            Some(noun) => SqlError { context: Some(format!("{noun} {line}")), ..error },
            None => located(error, table, line),
        };
        self.output.fault(error, line);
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
        predicate.holds(&whole)
    }

    /// Generates a version 7 UUID.
    pub(crate) fn new_id(&self) -> uuid::Uuid {
        self.random.uuid_v7(self.clock.now_microseconds())
    }
}

/// Sets an error's context, such as `COPY legs, line 3, column carrier`.
pub(crate) fn located(mut error: SqlError, table: &str, line: u64) -> SqlError {
    let column = error.column.as_ref().map_or_default(|column| format!(", column {column}"));
    error.context = Some(format!("COPY {table}, line {line}{column}"));
    error
}
