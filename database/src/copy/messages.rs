//! `COPY schedule_messages TO STDOUT`: writes the difference between a past and the current schedule as SSM and ASM.
//!
//! The log yields the flights that may have changed, so the cost does not depend on the size of the schedule.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{DayOfOrigin, FilingLayer, FlightId, Leg, LegId};
use rotabase_queries::as_of::last_timestamp;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{AggregateKind, Evaluator, ExecContext};
use rotabase_queries::plan::Expr;
use rotabase_queries::projection::{LegEdit, LegRow, Snapshot};
use rotabase_queries::sql::MessageCopy;
use rotabase_queries::tables::legs;
use rotabase_queries::types::{Datum, PgType, text};
use rotabase_ssim::{FlightVersions, MessageWriter, SsimAttributes};

use super::progress::Entry;
use super::ssim::{Pieces, Written, stream, warning};
use crate::read::{reading, snapshot_as_of, wait_until_current};
use crate::roles::Privilege;
use crate::session::access::Access;
use crate::session::api::Execution;
use crate::session::running;
use crate::ssim_merge::{FiledAttributes, filing, missing_zones, with_offsets};

/// The number of lines per output chunk.
const LINES_TOGETHER: usize = 4096;

/// Fails with 55000 during a rolling upgrade while some node would misread the filings that an ASM leaves.
pub(super) fn require_ad_hoc_layer(access: &Access) -> Result<()> {
    if access.database.node().supports(rotabase_raft::Feature::AdHocFilings) {
        return Ok(());
    }
    let message = "applying an ASM requires a newer version on all nodes of the cluster";
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("Finish the rolling upgrade, and retry when all nodes are connected."))
}

/// Starts an export of the changes to the legs that match `filter`.
pub(super) async fn copy_messages_out(
    access: &mut Access,
    filter: Option<&Expr>,
    options: &MessageCopy,
    statement: running::Statement,
) -> Result<Execution> {
    use AggregateKind::{Airport, Flight, Rotation};
    access.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;
    let settings = access.settings.shared();
    let read = text::ReadContext { settings: &settings, now: access.now() };
    let since =
        text::read(PgType::TimestampTz, options.since.as_deref().unwrap_or_default(), &read)?;
    let Datum::TimestampTz(since) = since else {
        return Err(SqlError::internal("SINCE is not a timestamp"));
    };
    let since = last_timestamp(since);
    access.transaction.note_unconditional_reads(&[Airport, Rotation, Flight]);
    // The past snapshot is taken first, so that the current one contains all of its changes.
    wait_until_current(access, &statement).await?;
    let past = snapshot_as_of(access, since, &statement).await?;
    let context = reading(access, &[], &statement, Vec::new()).await?;
    let filter = filter.map(|filter| Evaluator::new(std::slice::from_ref(filter), &context));
    let export = MessageExport {
        filter: filter.transpose()?,
        context,
        past,
        since,
        utc: options.utc != Some(false),
    };
    let entry =
        access.database.shared().copies.begin(settings.backend_pid, "schedule_messages", "COPY TO");
    Ok(stream(statement, move |pieces| export.write(pieces, &entry)))
}

/// The inputs of one export.
struct MessageExport {
    filter: Option<Evaluator>,
    context: ExecContext,
    /// The schedule at `since`.
    past: Snapshot,
    since: Timestamp,
    utc: bool,
}

impl MessageExport {
    fn write(&self, pieces: &Pieces, entry: &Entry) -> Result<Written> {
        let (now, cancel) = (&self.context.snapshot, &self.context.eval.cancel);
        let flights =
            now.flights_changed_since(&self.past, self.since, &|| cancel.check().is_err())?;
        cancel.check()?;
        let (mut filed_then, mut filed_now) =
            (FiledAttributes::new(&self.past), FiledAttributes::new(now));
        let written = with_offsets(now, |offsets| {
            let mut writer = MessageWriter::new(self.utc, offsets);
            for flight in flights {
                cancel.check()?;
                let before = self.legs(&self.past, flight, &mut filed_then)?;
                let after = self.legs(now, flight, &mut filed_now)?;
                let is_same = |(old, new): (&(Leg, _), &(Leg, _))| {
                    old.0.eq_ignoring_revision(&new.0) && old.1 == new.1
                };
                if before.len() != after.len() || !before.iter().zip(&after).all(is_same) {
                    let ad_hoc_days = self.ad_hoc_days(flight, &before, &after)?;
                    writer.flight(flight, &FlightVersions { before, after, ad_hoc_days });
                }
            }
            Ok(writer.finish())
        })?;
        if !written.missing_zones.is_empty() {
            return Err(missing_zones(&written.missing_zones));
        }
        let lines: Vec<&str> = written.text.split_inclusive('\n').collect();
        for chunk in lines.chunks(LINES_TOGETHER) {
            pieces.send(chunk.concat().into_bytes())?;
        }
        entry.rows(written.legs);
        Ok((
            written.legs,
            warning(&written.left_out).into_iter().chain(filed_now.warning()).collect(),
        ))
    }

    /// Returns the legs of a flight that match the condition, with their attributes.
    fn legs(
        &self,
        snapshot: &Snapshot,
        flight: FlightId,
        filed: &mut FiledAttributes<'_>,
    ) -> Result<Vec<(Leg, SsimAttributes)>> {
        let mut legs = Vec::new();
        for row in snapshot.legs_of_flight(flight)? {
            if self.is_selected(snapshot, &row)? {
                legs.push((
                    row.leg,
                    filed.of(&row.leg)?.cloned().unwrap_or_else(SsimAttributes::blank),
                ));
            }
        }
        Ok(legs)
    }

    fn is_selected(&self, snapshot: &Snapshot, row: &LegRow) -> Result<bool> {
        let Some(filter) = &self.filter else { return Ok(true) };
        let mut values = legs::leg_row(&row.leg, row.owner.rotation());
        values[legs::VERSION] = Datum::Int8(snapshot.version(&row.owner.aggregate())?.to_i64());
        let mut result = Vec::with_capacity(1);
        filter.evaluate(&values, &mut result)?;
        Ok(matches!(result.first(), Some(Datum::Bool(true))))
    }

    /// Returns the days for which an earlier export may have written an ASM. Rotabase does not record exports, so these
    /// are the days that were changed on their own before `since`.
    fn ad_hoc_days(
        &self,
        flight: FlightId,
        before: &[(Leg, SsimAttributes)],
        after: &[(Leg, SsimAttributes)],
    ) -> Result<BTreeSet<DayOfOrigin>> {
        let day = |leg: &Leg| leg.designator.day_of_origin;
        let ids = before.iter().map(|(leg, _)| leg.id);
        let mut days = days_edited_alone(&self.context.snapshot.leg_edits(ids, self.since)?);
        let mut counts: BTreeMap<DayOfOrigin, usize> = BTreeMap::new();
        for (leg, _) in before {
            *counts.entry(day(leg)).or_default() += 1;
        }
        let count = |day: DayOfOrigin, later: i32| {
            counts.get(&DayOfOrigin(day.0.saturating_add(later))).copied().unwrap_or(0)
        };
        // A day with fewer legs than the same weekday before and after it has had a cancellation.
        let is_gap = |day: &DayOfOrigin| count(*day, 0) < count(*day, -7).min(count(*day, 7));
        days.extend(before.iter().chain(after).map(|(leg, _)| day(leg)).filter(is_gap));
        let mut filed: BTreeMap<DayOfOrigin, usize> = BTreeMap::new();
        for leg in filing::dated(&self.past.filing(flight)?)? {
            if FilingLayer::split(&leg.attributes).0 == FilingLayer::Basic {
                *filed.entry(day(&leg.leg)).or_default() += 1;
            } else {
                days.insert(day(&leg.leg));
            }
        }
        let is_short =
            |day: DayOfOrigin| filed.get(&day).is_some_and(|filed| count(day, 0) < *filed);
        let is_alone =
            |day: &DayOfOrigin| [-7, -1, 1, 7].iter().all(|it| !is_short(DayOfOrigin(day.0 + it)));
        days.extend(filed.keys().copied().filter(|day| is_short(*day)).filter(is_alone));
        Ok(days)
    }
}

/// Returns the days on which a change gave a leg values that it gave to no other day of the flight.
fn days_edited_alone(edits: &[LegEdit]) -> BTreeSet<DayOfOrigin> {
    const DAY_MICROSECONDS: i64 = 86_400_000_000;
    let values = |leg: &Leg| {
        let times = [leg.block.departure(), leg.block.arrival()]
            .map(|it| it.0.rem_euclid(DAY_MICROSECONDS));
        let route = (leg.flight(), leg.designator.departure_airport, leg.arrival_airport);
        (route, times, leg.service_type, leg.aircraft_type, leg.operating_carrier)
    };
    let mut changes: BTreeMap<_, BTreeSet<DayOfOrigin>> = BTreeMap::new();
    let mut latest: BTreeMap<LegId, _> = BTreeMap::new();
    for LegEdit { timestamp, leg } in edits {
        let earlier = latest.insert(leg.id, values(leg));
        if earlier != Some(values(leg)) {
            let key = (*timestamp, earlier.map(|_| values(leg)));
            changes.entry(key).or_default().insert(leg.designator.day_of_origin);
        }
    }
    // If every day was created on its own, the flight was entered row by row and is still a series.
    let has_series = changes.iter().any(|((_, values), days)| values.is_none() && days.len() > 1);
    changes.retain(|(_, values), days| days.len() == 1 && (values.is_some() || has_series));
    changes.into_values().flatten().collect()
}
