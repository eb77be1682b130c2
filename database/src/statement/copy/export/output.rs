//! COPY TO STDOUT: rows in PostgreSQL's text, csv and binary formats.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_queries::error::Result;
use rotabase_queries::exec::Batch;
use rotabase_queries::sql::{self, CopyFormat, CopyTo, Followed};
use rotabase_queries::types::functions::estimate::{INLINE_VALUE_BYTES_MAX, sent_bytes};
use rotabase_raft::offload;

use super::messages::copy_messages_out;
use super::ssim::copy_ssim_out;
use crate::context::api::{
    CopyOut, CopyRows, CopySource, CopyStep, Execution, ResultRows, RowsTag,
};
use crate::node::bound::BoundStatement;
use crate::node::copy_progress::Entry;
use crate::node::running;
use crate::node::running::Conversion;
use crate::statement::copy::formats::encoder::Encoder;
use crate::statement::read::{READ_AHEAD_DURATION_MAX, Stream, reading};
use crate::statement::subscriptions::entries::copy_entries;
use crate::statement::subscriptions::events::copy_subscription;
use crate::statement::subscriptions::legs::copy_leg_changes;
use crate::statement::subscriptions::view::copy_view_changes;
use crate::transaction::StatementContext;

/// Starts a COPY TO STDOUT for a query, an SSIM export, schedule messages or a subscription.
pub(crate) async fn copy_to(
    context: &mut StatementContext,
    copy: &CopyTo,
    bound: &Arc<BoundStatement>,
    statement: running::StatementGuard,
) -> Result<Execution> {
    let pid = context.settings.shared().backend_pid;
    match &copy.source {
        sql::CopySource::Ssim(selection) => {
            let plan = bound.rows.as_ref().map(|rows| Arc::clone(&rows.plan));
            let condition = selection.as_ref().map(|(_, condition)| condition);
            return copy_ssim_out(context, plan, condition, &copy.options, statement).await;
        }
        sql::CopySource::Messages(filter) => {
            let options = &copy.options;
            return Box::pin(copy_messages_out(context, filter.as_ref(), options, statement)).await;
        }
        sql::CopySource::Subscribe(subscribe) => {
            return match &subscribe.followed {
                Followed::Events => copy_subscription(context, copy, subscribe, statement).await,
                Followed::LegChanges { with_snapshot } => {
                    let start =
                        copy_leg_changes(context, copy, subscribe, *with_snapshot, statement);
                    Box::pin(start).await
                }
                Followed::View(view) => {
                    Box::pin(copy_view_changes(context, copy, subscribe, view, statement)).await
                }
                Followed::Entries => copy_entries(context, copy, subscribe, statement),
            };
        }
        sql::CopySource::Plan(_) => {}
    }
    let rows = bound.rows()?;
    let exec = reading(context, rows.into(), &statement, Vec::new()).await?;
    let columns = Arc::clone(&rows.plan.columns);
    let permits = Arc::clone(&context.database.shared().queries);
    let begin_conversion = Box::new(statement.conversions(&context.resources.memory_pool));
    let stream = Stream::open(rows, exec, statement, permits, READ_AHEAD_DURATION_MAX).await?;
    let rows = stream.into_rows(Arc::clone(&columns), RowsTag::Counted("COPY"));
    let mut encoder =
        Encoder::new(copy.options.clone(), Arc::clone(&columns), context.settings.shared());
    encoder.is_for_spreadsheets = context.copies_for_spreadsheets;
    let entry = context.database.shared().copies.begin(pid, "", "COPY TO");
    let (binary, columns) = (copy.options.format == CopyFormat::Binary, columns.len());
    let source = EncodedRows {
        rows,
        encoder,
        begin_conversion,
        entry,
        count: 0,
        section: Section::Header,
        rest: None,
    };
    Ok(Execution::CopyOut(CopyOut::new(binary, columns, Box::new(source))))
}

/// The stream of a query's rows in a COPY format.
struct EncodedRows {
    rows: ResultRows,
    encoder: Encoder,
    begin_conversion: Box<dyn Fn() -> Conversion + Send + Sync>,
    entry: Arc<Entry>,
    count: u64,
    section: Section,
    /// A partly encoded batch and the index of its next row.
    rest: Option<(Batch, usize)>,
}

/// The section of the output that is being written.
enum Section {
    Header,
    Rows,
    Trailer,
}

impl EncodedRows {
    /// Returns the query's next batch. If it has a large value, its encoding becomes cancellable.
    async fn next_batch(&mut self) -> Result<Option<Batch>> {
        self.encoder.conversion = None;
        let Some(batch) = self.rows.next_batch().await? else { return Ok(None) };

        let is_binary = self.encoder.is_binary();
        let is_large =
            batch.values.iter().any(|it| sent_bytes(it, is_binary) > INLINE_VALUE_BYTES_MAX);
        self.encoder.conversion = is_large.then(&self.begin_conversion);
        Ok(Some(batch))
    }

    async fn step(&mut self) -> Result<CopyStep> {
        let mut out = match self.section {
            Section::Header => self.encoder.header()?,
            Section::Rows => CopyRows::default(),
            Section::Trailer => return Ok(CopyStep::Done(format!("COPY {}", self.count))),
        };
        self.section = Section::Rows;
        let rest = match self.rest.take() {
            Some(rest) => Some(rest),
            None => self.next_batch().await?.map(|batch| (batch, 0)),
        };
        if let Some((batch, first)) = rest {
            let is_large = self.encoder.conversion.is_some();
            let mut encode = || self.encoder.rows_from(&batch, first, &mut out);
            let next = if is_large { offload::run(encode) } else { encode() }?;
            self.count += u64::try_from(next - first).unwrap_or(u64::MAX);
            self.entry.rows(self.count);
            self.rest = (next < batch.rows).then_some((batch, next));
        } else {
            self.encoder.trailer(&mut out);
            self.section = Section::Trailer;
        }
        Ok(CopyStep::Rows(out))
    }
}

impl CopySource for EncodedRows {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }
}
