//! Writes an SSIM file or a set of messages completely, and only then streams it to the client.

use std::io::{BufRead as _, BufReader};
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_queries::error::Result;
use rotabase_queries::types::Encoding;
use rotabase_raft::offload;
use rotabase_sheets::Seekable;

use crate::context::api::{CopyOut, CopyRows, CopySource, CopyStep, Execution};
use crate::context::notices::TypedNotice;
use crate::context::outcome::{ChangedFlight, Listed};
use crate::node::blocking::blocking_for;
use crate::node::copy_progress::Entry;
use crate::node::running;
use crate::statement::copy::formats::spool::{Spool, Spooled, disk_error};
use crate::transaction::StatementContext;

/// The size at which a chunk of output ends with its current line.
const CHUNK_BYTES: usize = 256 << 10;

/// The result of an export.
pub(super) struct Written {
    pub(super) legs: u64,
    pub(super) notices: Vec<TypedNotice>,
    pub(super) changed_flights: Listed<ChangedFlight>,
}

/// Runs `write` on a blocking thread. If it succeeds, returns the stream of its lines. `source` names the relation.
pub(super) async fn export(
    context: &mut StatementContext,
    source: &'static str,
    encoding: Option<Encoding>,
    statement: running::StatementGuard,
    write: impl FnOnce(&mut Spool, &Entry) -> Result<Written> + Send + 'static,
) -> Result<Execution> {
    let shared = context.database.shared();
    let entry = shared.copies.begin(context.settings.shared().backend_pid, source, "COPY TO");
    let encoding = encoding.unwrap_or(context.settings.shared().encoding);
    let [mut spool, encoded] = [(); 2].map(|()| Spool::sparing(shared.spill_reserve.clone()));
    let work = move || {
        let written = write(&mut spool, &entry)?;
        Ok((written, encode(spool.complete()?, encoding, encoded)?.reader()?, entry))
    };
    let (Written { legs, mut notices, changed_flights }, reader, entry) =
        blocking_for(&statement, work).await?;

    let level = context.settings.message_level();
    notices.retain(|it| level.admits(it.notice.severity));
    let lines = BufReader::new(reader);
    let source = Box::new(SpooledExport { lines, legs, statement, _entry: entry });
    Ok(Execution::CopyOut(CopyOut { binary: false, columns: 1, source, notices, changed_flights }))
}

/// Converts `text` from UTF-8, so that a character that `encoding` lacks fails the export before its first line.
fn encode(text: Spooled, encoding: Encoding, mut out: Spool) -> Result<Spooled> {
    if encoding.is_utf8() {
        return Ok(text);
    }
    let (mut lines, mut line, mut bytes) =
        (BufReader::new(text.reader()?), String::new(), Vec::new());
    while lines.read_line(&mut line).map_err(|it| disk_error(&it))? > 0 {
        encoding.encode(&line, &mut bytes)?;
        out.write(&bytes)?;
        line.clear();
        bytes.clear();
    }
    out.complete()
}

struct SpooledExport {
    lines: BufReader<Box<dyn Seekable + Send>>,
    legs: u64,
    statement: running::StatementGuard,
    /// Lists the export in `pg_stat_progress_copy` until the client has read it.
    _entry: Arc<Entry>,
}

impl SpooledExport {
    fn step(&mut self) -> Result<CopyStep> {
        self.statement.cancel().check().map_err(|error| self.statement.explain(error))?;

        let mut rows = CopyRows::default();
        while rows.bytes.len() < CHUNK_BYTES
            && self.lines.read_until(b'\n', &mut rows.bytes).map_err(|it| disk_error(&it))? > 0
        {
            rows.ends.push(rows.bytes.len());
        }
        if rows.ends.is_empty() {
            return Ok(CopyStep::Done(format!("COPY {}", self.legs)));
        }
        Ok(CopyStep::Rows(rows))
    }
}

impl CopySource for SpooledExport {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        async { offload::run(|| self.step()) }.boxed()
    }
}
