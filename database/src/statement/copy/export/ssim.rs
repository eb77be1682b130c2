//! `COPY ssim TO STDOUT`: exports the schedule as an SSIM file. Fields without a column in `legs` come from each
//! flight's filing, and from the options.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{FlightId, UtcTime};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::{AggregateKind, Cursor, ExecContext};
use rotabase_queries::plan::{Expr, Plan};
use rotabase_queries::relation::{self, Relation};
use rotabase_queries::sql::CopyOptions;
use rotabase_queries::tables::legs;
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::first_lines;
use rotabase_ssim::{
    CarrierOptions, ExportDefaults, SsimOptions, SsimReader, SsimWriter, SsimWritten,
};

use super::offsets::FormerZones;
use super::periods::{declare_periods, incomplete_period};
use super::review::Review;
use super::spooled::{Written, export};
use super::unwritable::Unwritable;
use crate::context::api::Execution;
use crate::context::cause::LastCause;
use crate::context::notices::TypedNotice;
use crate::context::outcome::Listed;
use crate::node::copy_progress::Entry;
use crate::node::roles::Privilege;
use crate::node::running;
use crate::statement::copy::formats::spool::Spool;
use crate::statement::published::{PublishedAttributes, parse_defaults};
use crate::statement::read::{PastReads, reading};
use crate::transaction::StatementContext;

/// The number of legs scanned at a time.
const SCAN_ROWS: usize = 4096;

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
    let cause = context.cause.clone();
    let created = UtcTime(context.now());
    let condition = condition.cloned();
    export(context, "ssim", options.encoding, statement, move |spool, entry| {
        let writer = SsimWriter::new(created).with_options(carrier_options);
        let mut writer = if utc { writer.in_utc() } else { writer };
        let exported = || exported_flights(&legs, selection.clone(), &exec);
        let restriction = condition.as_ref().zip(selection.as_deref());
        let selected = declare_periods(&exec, &*legs, restriction, &exported, utc, &mut writer)?;
        let mut written = write(&legs, selection, &exec, writer, defaults, (spool, entry), &cause)?;
        written.notices.splice(0..0, selected.ferry_notice());
        if (selected.selects_flights && written.legs > 0)
            || selected.divides_days()
            || (utc && selected.divides_utc_dates())
        {
            written.notices.insert(0, incomplete_period());
        }
        Ok(written)
    })
    .await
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
    let access_path = relation::AccessPath::with_prefix(index, Vec::new());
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

/// Writes the schedule as SSIM into `spool`.
fn write(
    legs: &Arc<dyn Relation>,
    selection: Option<Arc<Plan>>,
    exec: &ExecContext,
    mut writer: SsimWriter,
    defaults: ExportDefaults,
    (spool, entry): (&mut Spool, &Entry),
    cause: &LastCause,
) -> Result<Written> {
    let mut published = PublishedAttributes::new(&exec.snapshot, &exec.eval.cancel, defaults);
    let mut review = Review::new(&exec.snapshot, &exec.eval.cancel)?;
    let mut strict =
        SsimReader::new(SsimOptions { horizon: None, legs_max: u64::MAX, strict: true });
    let mut send = |bytes: Vec<u8>| {
        strict.feed_records(&bytes, &mut drop);
        spool.write(&bytes)
    };

    let mut out = Vec::new();
    let mut count = 0;
    let mut unwritable = Unwritable::default();
    let mut former_zones = FormerZones::new(&exec.snapshot)?;
    let mut flight: Option<FlightId> = None;
    each_batch(legs, selection, exec, &mut |rows| {
        for row in rows {
            let (leg, rotation) = legs::read_leg(row)?;
            unwritable.add(&leg);
            former_zones.check(&leg)?;
            let resolved = published.of(&leg)?;
            let blanked = review.without_ended_onward(&leg, rotation, resolved)?;
            let resolved = blanked.as_ref().unwrap_or(resolved);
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
    unwritable.check(&written.left_out, &exec.snapshot, cause)?;
    send(out)?;

    if let Err(refused) = strict.finish_records(&mut drop) {
        review.add_refused(&refused, &written);
    }
    let notices = [published.notice(), ended_segments_notice(&written), review.finish()?];
    let notices = notices.into_iter().flatten().collect();
    Ok(Written { legs: count, notices, changed_flights: Listed::default() })
}

/// Returns a notice about the segment data that the file omits, if there is any.
fn ended_segments_notice(written: &SsimWritten) -> Option<TypedNotice> {
    if written.ended_segment_count == 0 {
        return None;
    }

    let error = error!(
        SUCCESSFUL_COMPLETION,
        "the file omits the data of segments that are no longer flown"
    )
    .with_detail(first_lines(written.ended_segments.clone(), written.ended_segment_count))
    .with_hint("If the data applies to the new route, import a file or an RPL message with it.");
    Some(TypedNotice::new(error, None))
}
