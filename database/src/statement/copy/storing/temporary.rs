//! Loads COPY input into a temporary table. Unlike an import into the schedule, it follows PostgreSQL in every detail: a
//! header does not select columns, an empty cell does not select the default, and the first bad record ends the load.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Evaluator, ExecContext, evaluate};
use rotabase_queries::relation::{Column, RelationSchema};
use rotabase_queries::sql::{CopyFormat, CopyHeader, CopyOptions, CopyTarget, TemporaryCopy};
use rotabase_queries::temporary::TableWriter;
use rotabase_queries::types::context::Meter;
use rotabase_queries::types::datetime::interval;
use rotabase_queries::types::text::ReadContext;
use rotabase_queries::types::typmod::IntervalFields;
use rotabase_queries::types::{Datum, PgType, TextFile};

use crate::node::blocking::blocking_for;
use crate::node::copy_progress::Entry;
use crate::node::running;
use crate::statement::copy::conversion::converter::located;
use crate::statement::copy::conversion::input::split;
use crate::statement::copy::formats::field::{applies_to, read_binary, read_text};
use crate::statement::copy::formats::header::{InputHead, InputShape};
use crate::statement::copy::formats::parser::RecordParser;
use crate::statement::copy::formats::record::Record;
use crate::statement::copy::formats::spool::Spooled;
use crate::statement::read::exec_context_on;
use crate::transaction::StatementContext;

/// The complete input of a COPY into a temporary table.
pub(crate) struct TemporaryInput {
    pub(crate) bound: Arc<TemporaryCopy>,
    pub(crate) spooled: Spooled,
    pub(crate) entry: Arc<Entry>,
}

impl TemporaryInput {
    /// Appends the rows to the table, and returns the command tag.
    pub(crate) async fn store(
        self,
        context: &mut StatementContext,
        statement: &running::StatementGuard,
    ) -> Result<String> {
        let CopyTarget::Table { table, columns } = self.bound.copy.target.clone() else {
            return Err(SqlError::internal("the target of COPY is not a table"));
        };
        // Defaults and the condition have no subqueries, so any snapshot will do.
        let snapshot = context.database.projections().snapshot();
        let exec = exec_context_on(context, snapshot, statement, Vec::new());
        let (schema, oid) = (Arc::clone(table.schema()), table.schema().oid);
        let mut writer = context.temporary.current().writer(&schema, &exec)?;
        let load = move || {
            let count = self.load(&schema, &columns, &exec, &mut writer)?;
            Ok((count, writer.finish()?))
        };
        let (count, rows) = blocking_for(statement, load).await?;
        context.change_temporary(|schema| schema.rows.set(oid, rows));
        Ok(format!("COPY {count}"))
    }

    /// Converts the records, which have these `columns` of the table, and returns the number of appended rows.
    fn load(
        &self,
        table: &RelationSchema,
        columns: &[usize],
        exec: &ExecContext,
        writer: &mut TableWriter,
    ) -> Result<u64> {
        let TemporaryCopy { copy, row: expressions } = &*self.bound;
        let names: Vec<&str> = table.columns.iter().map(|column| &*column.name).collect();
        let shape =
            InputShape::of((&table.name, &names), columns.to_vec(), copy, InputHead::default())?;
        let complete = Evaluator::new(expressions, exec)?;
        let filter = copy.filter.as_ref().map(|it| std::slice::from_ref(&it.predicate));
        let filter = filter.map(|it| Evaluator::new(it, exec)).transpose()?;
        let reading =
            ReadContext { settings: &exec.eval.settings, now: exec.eval.transaction_time };
        let mut is_header = copy.options.header == CopyHeader::Match;
        let (mut fields, mut row, mut count) = (Vec::new(), Vec::new(), 0);
        self.each_record(&table.name, exec, &mut |record| {
            if std::mem::take(&mut is_header) {
                return shape.check_header(record);
            }
            shape.check_count(record)?;
            exec.eval.cancel.check()?;
            fields.clear();
            let mut meter = Meter::new(&exec.eval);
            for (at, column) in columns.iter().enumerate() {
                let value =
                    field(record, at, &table.columns[*column], &copy.options, &reading, &mut meter);
                let named = |error| SqlError { column: Some(names[*column].to_owned()), ..error };
                fields.push(value.map_err(named)?);
            }
            drop(meter);

            row.clear();
            complete.evaluate(&fields, &mut row).map_err(|error| {
                let fails =
                    |column: &&usize| evaluate(&expressions[**column], &fields, exec).is_err();
                let column = columns.iter().find(fails).map(|column| names[*column].to_owned());
                SqlError { column, ..error }
            })?;
            if let Some(filter) = &filter {
                // The row has no `ctid` yet.
                row.push(Datum::Null);
                filter.evaluate(&row, &mut fields)?;
                row.pop();
                if !matches!(fields.last(), Some(Datum::Bool(true))) {
                    return Ok(());
                }
            }
            writer.append(&row)?;
            count += 1;
            self.entry.rows(count);
            Ok(())
        })?;
        Ok(count)
    }

    /// Calls `take` for each record, and adds the line number to errors.
    fn each_record(
        &self,
        table: &str,
        exec: &ExecContext,
        take: &mut dyn FnMut(&Record) -> Result<()>,
    ) -> Result<()> {
        let options = &self.bound.copy.options;
        let mut reader: Box<dyn std::io::Read + Send> = self.spooled.reader()?;
        if options.format != CopyFormat::Binary {
            let encoding = options.encoding.unwrap_or(exec.eval.settings.encoding);
            reader = Box::new(TextFile::new(reader, encoding).of_copy(table));
        }
        let mut take =
            |record: &Record| take(record).map_err(|error| located(error, table, record.line));
        split(reader, RecordParser::new(options), table, &exec.eval.cancel, || (), &mut take)
    }
}

/// Decodes the field at index `at`.
fn field(
    record: &Record,
    at: usize,
    column: &Column,
    options: &CopyOptions,
    read_context: &ReadContext<'_>,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    if options.format == CopyFormat::Binary {
        let read = |bytes| read_binary(column.ty, bytes, read_context.settings.encoding, meter);
        return record.field(at).map_or(Ok(Datum::Null), read);
    }
    let is_in = |option| applies_to(option, at);
    let mut read = |value: &str| {
        if column.ty == PgType::Interval {
            // The fields of `interval minute` determine the unit of a bare number.
            if column.typmod < 0 {
                interval::require_unit(value)?;
            }
            let fields = IntervalFields::of(column.typmod);
            return interval::read(value, fields, read_context.settings.interval_style)
                .map(Datum::Interval);
        }
        read_text(column.ty, value, read_context, meter)
    };
    match record.text(at)? {
        None if is_in(&options.force_not_null) => read(&options.null),
        None => Ok(Datum::Null),
        Some(value) if is_in(&options.force_null) && value == options.null => Ok(Datum::Null),
        Some(value) => read(value),
    }
}
