//! `COPY ssim TO STDOUT`: exports the schedule as an SSIM file. Fields without a column in `legs` come from each
//! flight's filing, and from the options.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_engine::schedule::{AggregateId, FlightId, UtcTime};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::{AggregateKind, Cursor, ExecContext};
use rotabase_queries::plan::{Expr, Plan};
use rotabase_queries::relation::{self, Bound, Relation};
use rotabase_queries::sql::CopyOptions;
use rotabase_queries::tables::legs;
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::{first_lines, listed};
use rotabase_ssim::{
    CarrierOptions, ERRORS_MAX, ExportDefaults, SsimLeftOut, SsimOptions, SsimReader, SsimWriter,
    SsimWritten,
};
use tokio::sync::mpsc;

use super::periods::{declare_periods, incomplete_period};
use super::review::Review;
use crate::state::blocking::blocking;
use crate::state::node::copy_progress::Entry;
use crate::state::roles::Privilege;
use crate::state::session::api::{
    CopyOut, CopyRows, CopySource, CopyStep, Execution, Notice, Severity,
};
use crate::state::session::notices::MessageLevel;
use crate::state::session::notices::TypedNotice;
use crate::state::session::outcome::{ChangedFlight, Listed};
use crate::state::session::running;
use crate::statement::published::{PublishedAttributes, parse_defaults};
use crate::statement::read::{PastReads, reading};
use crate::transaction::StatementContext;

/// The number of legs scanned at a time.
const SCAN_ROWS: usize = 4096;

/// The maximum number of output chunks queued for the client.
const PIECES_WAITING_MAX: usize = 4;

/// Starts an SSIM export of the legs that the plan `selection` returns for `condition`, or of all legs.
pub(crate) async fn copy_ssim_out(
    context: &mut StatementContext,
    selection: Option<Arc<Plan>>,
    condition: Option<&Expr>,
    options: &CopyOptions,
    statement: running::StatementGuard,
) -> Result<Execution> {
    context.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;
    let utc = options.messages.utc == Some(true);
    let defaults = parse_defaults(&options.export)?;
    let mut carrier_options = CarrierOptions::default();
    carrier_options.is_confirmed = options.export.is_confirmed == Some(true);
    carrier_options.e_ticketing = options.export.e_ticketing;

    context.transaction.note_unconditional_reads(&[AggregateKind::Rotation, AggregateKind::Flight]);
    let exec = reading(context, PastReads::default(), &statement, Vec::new()).await?;
    // The scans of a selection record their own rows.
    if let Some(reads) = exec.reads.as_ref().filter(|_| selection.is_none()) {
        reads.note_all_legs();
    }
    let legs = context.database.shared().relation("legs")?;
    let entry = context.database.shared().copies.begin(
        context.settings.shared().backend_pid,
        "ssim",
        "COPY TO",
    );
    let created = UtcTime(context.now());
    let condition = condition.cloned();
    Ok(stream(context, statement, move |pieces| {
        let writer = SsimWriter::new(created).with_options(carrier_options);
        let mut writer = if utc { writer.in_utc() } else { writer };
        let exported = || exported_flights(&legs, selection.clone(), &exec);
        let restriction = condition.as_ref().zip(selection.as_deref());
        let selected = declare_periods(&exec, &*legs, restriction, &exported, utc, &mut writer)?;
        let mut written = write(&legs, selection, &exec, writer, defaults, pieces, &entry)?;
        written.notices.splice(0..0, selected.ferry_notice());
        if (selected.selects_flights && written.legs > 0)
            || selected.divides_days()
            || (utc && selected.divides_utc_dates())
        {
            written.notices.insert(0, incomplete_period());
        }
        Ok(written)
    }))
}

/// The result of an export.
pub(super) struct Written {
    pub(super) legs: u64,
    /// The warnings about omitted legs and fields, and last the notice of the [`Review`].
    pub(super) notices: Vec<TypedNotice>,
    pub(super) changed_flights: Listed<ChangedFlight>,
}

/// The rows of one batch.
type BatchRows<'b, 'r> = &'b mut dyn Iterator<Item = &'r [Datum]>;

/// Calls `visit` with each batch of the exported rows of `legs`, in flight order.
fn each_batch(
    legs: &Arc<dyn Relation>,
    selection: Option<Arc<Plan>>,
    exec: &ExecContext,
    visit: &mut dyn FnMut(BatchRows<'_, '_>) -> Result<()>,
) -> Result<()> {
    if let Some(plan) = selection {
        let mut cursor = Cursor::open(plan, exec.clone())?;
        while let Some(batch) = cursor.next()? {
            visit(&mut batch.iter())?;
        }
        return Ok(());
    }
    let schema = legs.schema();
    let index =
        schema.indexes.iter().position(|index| index.columns.first() == Some(&legs::CARRIER));
    let index = index.ok_or_else(|| SqlError::internal("legs have an index by designator"))?;
    let access_path = relation::AccessPath::Index {
        index,
        prefix: Vec::new(),
        lower: Bound::Open,
        upper: Bound::Open,
        backward: false,
    };
    // Scan all columns in table order, except the version, which costs a lookup and is not part of SSIM.
    let mut columns: Vec<usize> = (0..schema.columns.len()).collect();
    columns[legs::VERSION] = legs::ID;
    let mut scan = legs.scan(exec, &access_path, &columns)?;
    let (mut rows, mut more) = (Vec::new(), true);
    while more {
        exec.eval.cancel.check()?;
        rows.clear();
        more = scan.next(SCAN_ROWS, &mut rows)?;
        visit(&mut rows.chunks_exact(columns.len()))?;
    }
    Ok(())
}

fn exported_flights(
    legs: &Arc<dyn Relation>,
    selection: Option<Arc<Plan>>,
    exec: &ExecContext,
) -> Result<BTreeSet<FlightId>> {
    let mut flights = BTreeSet::new();
    each_batch(legs, selection, exec, &mut |rows| {
        for row in rows {
            flights.insert(legs::read_leg(row)?.0.designator.flight);
        }
        Ok(())
    })?;
    Ok(flights)
}

/// Writes the schedule as SSIM and sends it to `pieces` in chunks.
fn write(
    legs: &Arc<dyn Relation>,
    selection: Option<Arc<Plan>>,
    exec: &ExecContext,
    mut writer: SsimWriter,
    defaults: ExportDefaults,
    pieces: &Pieces,
    entry: &Entry,
) -> Result<Written> {
    let mut published = PublishedAttributes::new(&exec.snapshot, &exec.eval.cancel, defaults);
    let mut review = Review::new(&exec.snapshot, &exec.eval.cancel)?;
    let mut strict =
        SsimReader::new(SsimOptions { horizon: None, legs_max: u64::MAX, strict: true });
    let mut send = |bytes: Vec<u8>| {
        strict.feed_records(&bytes, &mut drop);
        pieces.send(bytes)
    };

    let mut out = Vec::new();
    let mut count = 0;
    let mut flight: Option<FlightId> = None;
    each_batch(legs, selection, exec, &mut |rows| {
        for row in rows {
            let (leg, rotation) = legs::read_leg(row)?;
            let resolved = published.of(&leg)?;
            review.add_leg(&leg, rotation, resolved)?;
            writer.leg_with(&leg, Some(&resolved.attributes), &mut out);
            if flight.replace(leg.designator.flight) != Some(leg.designator.flight) {
                writer.set_filing(published.current_filing());
            }
            count += 1;
        }
        entry.rows(count);
        send(std::mem::take(&mut out))
    })?;
    let written = writer.finish_with_report(&mut out);
    send(out)?;

    if let Err(refused) = strict.finish_records(&mut drop) {
        review.add_refused(&refused, &written);
    }
    let notices = [
        warning(&written.left_out),
        published.warning(),
        repeated_warning(&written.repeated_flights),
        ended_segments_warning(&written),
    ];
    let notices = notices.into_iter().flatten().map(TypedNotice::from);
    Ok(Written {
        legs: count - written.left_out.count,
        notices: notices.chain(review.finish()?).collect(),
        changed_flights: Listed::default(),
    })
}

/// Returns a warning about the flights that appear under several carrier records of one period, if there are any.
fn repeated_warning(flights: &BTreeSet<FlightId>) -> Option<Notice> {
    if flights.is_empty() {
        return None;
    }

    let flights = listed(flights.iter().map(|it| AggregateId::Flight(*it)), ERRORS_MAX);
    let error = error!(WARNING, "flights have more series than SSIM has itinerary variations")
        .with_detail(format!(
            "The file repeats the carrier record for {flights}. \
             Another system may keep only the last series of these flights."
        ))
        .with_hint("Export a shorter range of days of origin.");
    Some(Notice { severity: Severity::Warning, error })
}

/// Returns a warning about the segment data that the file omits, if there is any.
fn ended_segments_warning(written: &SsimWritten) -> Option<Notice> {
    if written.ended_segment_count == 0 {
        return None;
    }

    let error = error!(WARNING, "the file omits the data of segments that are no longer flown")
        .with_detail(first_lines(written.ended_segments.clone(), written.ended_segment_count))
        .with_hint(
            "If the data applies to the new route, import a file or an RPL message with it.",
        );
    Some(Notice { severity: Severity::Warning, error })
}

/// Returns a warning about the legs that could not be written as SSIM, if there are any.
pub(super) fn warning(left_out: &SsimLeftOut) -> Option<Notice> {
    let first = left_out.first.first()?;
    let message = match left_out.count {
        1 => first.to_string(),
        more => format!("could not write {more} legs as SSIM"),
    };
    let lines: Vec<String> = left_out.first.iter().map(ToString::to_string).collect();
    let error = SqlError::new(SqlState::WARNING, message).with_detail(lines.join("\n"));
    Some(Notice { severity: Severity::Warning, error })
}

/// The queue of output chunks of an export. Each chunk consists of whole lines.
pub(super) struct Pieces(mpsc::Sender<Vec<u8>>);

impl Pieces {
    /// Queues a chunk, and blocks while the queue is full.
    pub(super) fn send(&self, bytes: Vec<u8>) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.0
            .blocking_send(bytes)
            .map_err(|_| error!(QUERY_CANCELED, "canceling statement due to user request"))
    }
}

/// Runs `write` on a blocking thread, and streams its lines to the client.
pub(super) fn stream(
    context: &StatementContext,
    statement: running::StatementGuard,
    write: impl FnOnce(&Pieces) -> Result<Written> + Send + 'static,
) -> Execution {
    let (pieces, waiting) = mpsc::channel(PIECES_WAITING_MAX);
    let writing = tokio::spawn(blocking(move || write(&Pieces(pieces))));
    let level = context.settings.message_level();
    let source = SsimExport {
        waiting,
        writing: Some(writing),
        notices: Vec::new(),
        changed_flights: Listed::default(),
        level,
        statement,
    };
    Execution::CopyOut(CopyOut { binary: false, columns: 1, source: Box::new(source) })
}

/// The output stream of an SSIM export, which a blocking thread fills.
struct SsimExport {
    waiting: mpsc::Receiver<Vec<u8>>,
    writing: Option<tokio::task::JoinHandle<Result<Written>>>,
    notices: Vec<TypedNotice>,
    changed_flights: Listed<ChangedFlight>,
    level: MessageLevel,
    statement: running::StatementGuard,
}

impl SsimExport {
    async fn step(&mut self) -> Result<CopyStep> {
        if let Some(bytes) = self.statement.wait(self.waiting.recv()).await? {
            let ends = memchr::memchr_iter(b'\n', &bytes).map(|at| at + 1).collect();
            return Ok(CopyStep::Rows(CopyRows { bytes, ends }));
        }
        let Some(writing) = self.writing.take() else {
            return Err(SqlError::internal("the SSIM export has already finished"));
        };
        let written = writing
            .await
            .map_err(|error| SqlError::internal(format!("COPY worker thread failed: {error}")))?;
        let Written { legs, notices, changed_flights } =
            written.map_err(|error| self.statement.explain(error))?;
        self.changed_flights = changed_flights;
        self.notices.extend(notices.into_iter().filter(|it| self.level.admits(it.notice.severity)));
        Ok(CopyStep::Done(format!("COPY {legs}")))
    }
}

impl CopySource for SsimExport {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }

    fn take_notices(&mut self) -> Vec<Notice> {
        self.notices.drain(..).map(|it| it.notice).collect()
    }

    fn take_typed_notices(&mut self) -> Vec<TypedNotice> {
        std::mem::take(&mut self.notices)
    }

    fn take_changed_flights(&mut self) -> Listed<ChangedFlight> {
        std::mem::take(&mut self.changed_flights)
    }
}
