//! `COPY schedule_messages TO STDOUT`: writes the difference between the schedule at two points in time as SSM and ASM.
//!
//! The log yields the flights that may have changed, so the cost does not depend on the size of the schedule. Only a
//! new, cancelled or retimed leg reads the other legs of its dates, because onward flights have no index.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateId, DayOfOrigin, FlightId, Leg};
use rotabase_merge::with_offsets;
use rotabase_queries::as_of::last_timestamp;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::exec::{AggregateKind, Evaluator, ExecContext};
use rotabase_queries::plan::Expr;
use rotabase_queries::projection::{LegRow, Snapshot};
use rotabase_queries::sql::CopyOptions;
use rotabase_queries::tables::legs;
use rotabase_queries::types::{Datum, PgType, text};
use rotabase_ssim::{ExportDefaults, FlightVersions, MessageWriter, SsimAttributes};

use super::message_receiver::{add_former_legs, unsent_notice};
use super::onward::{OnwardCheck, inbound_legs};
use super::review::Review;
use super::spooled::{Written, export};
use super::unwritable::Unwritable;
use crate::context::api::Execution;
use crate::context::cause::LastCause;
use crate::context::outcome::{ChangedFlight, Listed, count};
use crate::node::copy_progress::Entry;
use crate::node::roles::Privilege;
use crate::node::running;
use crate::node::sqlstate::date;
use crate::statement::copy::formats::spool::Spool;
use crate::statement::published::{Published, PublishedAttributes, parse_defaults};
use crate::statement::read::{PastReads, reading, snapshot_as_of, wait_until_current};
use crate::statement::ssim_merge::missing_zones;
use crate::transaction::StatementContext;

/// The longest wait for an `UNTIL` that is in this node's future, because it comes from another clock.
const UNTIL_WAIT_MAX: Duration = Duration::from_secs(2);

/// The maximum number of changed flights that are described.
const CHANGED_FLIGHTS_MAX: usize = 500;

/// Starts an export of the changes to the legs that match `filter`.
pub(super) async fn copy_messages_out(
    context: &mut StatementContext,
    filter: Option<&Expr>,
    options: &CopyOptions,
    statement: running::StatementGuard,
) -> Result<Execution> {
    use AggregateKind::{Airport, Flight, Rotation};
    context.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;
    let defaults = parse_defaults(&options.export)?;
    let (encoding, options) = (options.encoding, &options.messages);

    let settings = context.settings.shared();
    let read = text::ReadContext { settings: &settings, now: context.now() };
    let parse = |ty, option: &Option<String>| {
        option.as_deref().map(|it| text::read(ty, it, &read)).transpose()
    };
    let time = |option| -> Result<Option<i64>> {
        let Some(Datum::TimestampTz(time)) = parse(PgType::TimestampTz, option)? else {
            return Ok(None);
        };
        Ok(Some(time))
    };
    let since =
        time(&options.since)?.ok_or_else(|| SqlError::internal("SINCE is not a timestamp"))?;
    let until = time(&options.until)?;
    let asm_until = if let Some(Datum::Date(day)) = parse(PgType::Date, &options.asm_until)? {
        Some(DayOfOrigin(day))
    } else {
        None
    };
    if until.is_some_and(|until| until < since) {
        bail!(INVALID_PARAMETER_VALUE, "UNTIL is before SINCE");
    }
    let since = last_timestamp(since);
    context.transaction.note_unconditional_reads(&[Airport, Rotation, Flight]);
    // The past snapshot is taken first, so that the current one contains all of its changes.
    wait_until_current(context, &statement).await?;
    let end = match until {
        Some(until) => Some(final_snapshot(context, until, &statement).await?),
        None => None,
    };
    let past = snapshot_as_of(context, since, &statement).await?;
    let exec = reading(context, PastReads::default(), &statement, Vec::new()).await?;
    if let Some(reads) = &exec.reads {
        reads.note_all_legs();
    }
    let filter = filter.map(|filter| Evaluator::new(std::slice::from_ref(filter), &exec));
    let messages = MessageExport {
        filter: filter.transpose()?,
        end: end.unwrap_or_else(|| exec.snapshot.clone()),
        exec,
        past,
        since,
        asm_until,
        utc: options.utc != Some(false),
        defaults,
        cause: context.cause.clone(),
    };
    export(context, "schedule_messages", encoding, statement, move |spool, entry| {
        messages.write(spool, entry)
    })
    .await
}

/// Returns the schedule at `until`, once no change can get a timestamp up to that time. An export that starts there then
/// misses nothing.
async fn final_snapshot(
    context: &mut StatementContext,
    until: i64,
    statement: &running::StatementGuard,
) -> Result<Snapshot> {
    let ahead = until.saturating_sub(context.database.shared().config.clock.now_microseconds());
    if let Ok(ahead) = u64::try_from(ahead).map(Duration::from_micros) {
        if ahead > UNTIL_WAIT_MAX {
            return Err(error!(INVALID_PARAMETER_VALUE, "UNTIL is in the future")
                .with_detail(
                    "An export since that time would miss the changes that are made before it.",
                )
                .with_hint("Use a result of SELECT now()."));
        }
        statement.wait(tokio::time::sleep(ahead)).await?;
    }
    let until = last_timestamp(until);
    let positions = statement.wait(context.database.instant_barrier(until)).await??;
    context.visibility.wait_for(&positions, statement).await?;
    snapshot_as_of(context, until, statement).await
}

/// The inputs of one export.
struct MessageExport {
    filter: Option<Evaluator>,
    exec: ExecContext,
    /// The schedule at `since`.
    past: Snapshot,
    since: Timestamp,
    /// The schedule at the end of the export's period.
    end: Snapshot,
    asm_until: Option<DayOfOrigin>,
    utc: bool,
    defaults: ExportDefaults,
    cause: LastCause,
}

impl MessageExport {
    fn write(&self, spool: &mut Spool, entry: &Entry) -> Result<Written> {
        let (past, now, cancel) = (&self.past, &self.end, &self.exec.eval.cancel);
        let flights = now.flights_changed_since(past, self.since, &|| cancel.check().is_err())?;
        cancel.check()?;

        // The receiver may lack an onward flight that operates again, although its inbound leg is unchanged.
        let (mut onward_then, mut restored) = (OnwardCheck::new(past), BTreeSet::new());
        for (row, onward) in inbound_legs(&flights, [now, past], &self.defaults, cancel)? {
            cancel.check()?;
            if onward_then.has_ended(&row.leg, None, onward)? {
                restored.insert(row.leg.designator.flight);
            }
        }

        // The receiver's legs are taken to come from an export with the same options.
        let mut published_then = PublishedAttributes::new(past, cancel, self.defaults.clone());
        let mut published_now = PublishedAttributes::new(now, cancel, self.defaults.clone());
        let mut review = Review::new(now, cancel)?;
        let mut changed_flights = Listed::default();
        let mut unwritable = Unwritable::of_messages();
        let (written, unsent) = with_offsets(&self.exec.snapshot, |offsets| {
            let mut writer = MessageWriter::new(self.utc, offsets);
            for &flight in flights.union(&restored) {
                cancel.check()?;
                let before = self.legs(past, flight, &mut published_then)?;
                let after = self.legs(now, flight, &mut published_now)?;
                let versions = self.versions(&before, &after, restored.contains(&flight));
                let Some(mut versions) = versions else { continue };
                blank_ended_onward(&mut versions, &after, past, &mut review)?;
                for (row, _) in &after {
                    unwritable.add(&row.leg);
                }
                writer.flight(flight, &versions);

                let days = writer.changed_days(flight);
                add_changed_flight(&mut changed_flights, flight, &versions, &days);
                for (row, published) in &after {
                    if days.contains(&row.leg.designator.day_of_origin) {
                        review.add_leg(&row.leg, row.rotation(), published)?;
                    }
                }
                self.review_delays(&before, &after, &mut review)?;
            }

            // A leg that gets no message can still name a cancelled or retimed leg as its onward flight.
            for (row, onward) in inbound_legs(&flights, [past, now], &self.defaults, cancel)? {
                cancel.check()?;
                let (flight, day) = (row.leg.designator.flight, row.leg.designator.day_of_origin);
                if !writer.changed_days(flight).contains(&day) && self.is_selected(now, &row)? {
                    review.add_onward(&row.leg, row.rotation(), onward)?;
                }
            }
            add_former_legs(&mut writer, &self.exec, past, self.asm_until)?;
            Ok(writer.finish_with_unsent())
        })?;
        if !written.missing_zones.is_empty() {
            return Err(missing_zones(&written.missing_zones, true, &self.cause));
        }
        unwritable.check(&written.left_out, &self.exec.snapshot, &self.cause)?;
        spool.write(written.text.as_bytes())?;
        entry.rows(written.legs);

        let notices = [unsent_notice(&unsent), published_now.notice(), review.finish()?];
        let notices = notices.into_iter().flatten().collect();
        Ok(Written { legs: written.legs, notices, changed_flights })
    }

    /// Reviews the legs of one flight that arrive later, and still name the same onward flight.
    fn review_delays(
        &self,
        before: &[(LegRow, Published)],
        after: &[(LegRow, Published)],
        review: &mut Review<'_>,
    ) -> Result<()> {
        let before: BTreeMap<_, _> =
            before.iter().map(|(row, it)| (row.leg.designator, (&row.leg, it.onward))).collect();
        let mut past = OnwardCheck::new(&self.past);

        for (row, published) in after {
            if let Some(&(old, Some(onward))) = before.get(&row.leg.designator)
                && published.onward == Some(onward)
                && old.block.arrival() < row.leg.block.arrival()
                && let Some(departure) = past.departure(old, onward)?
            {
                review.add_delayed(row, onward, &departure)?;
            }
        }
        Ok(())
    }

    /// Returns the two versions of a flight, unless they are equal and no onward flight needs to be restored.
    fn versions(
        &self,
        before: &[(LegRow, Published)],
        after: &[(LegRow, Published)],
        restores_onward: bool,
    ) -> Option<FlightVersions> {
        let [before, after] = [before, after].map(|legs| {
            legs.iter().map(|(row, it)| (row.leg, it.attributes.clone())).collect::<Vec<_>>()
        });
        let mut pairs = before.iter().zip(&after);
        if !restores_onward
            && before.len() == after.len()
            && pairs.all(|(old, new)| old.0.eq_as_filed(&new.0) && old.1 == new.1)
        {
            return None;
        }

        let days = before.iter().chain(&after).map(|(leg, _)| leg.designator.day_of_origin);
        let ad_hoc_days = days.filter(|day| Some(*day) <= self.asm_until).collect();
        Some(FlightVersions { before, after, ad_hoc_days })
    }

    /// Returns the legs of a flight that match the condition, with their attributes.
    fn legs(
        &self,
        snapshot: &Snapshot,
        flight: FlightId,
        published: &mut PublishedAttributes,
    ) -> Result<Vec<(LegRow, Published)>> {
        let mut legs = Vec::new();
        for row in snapshot.legs_of_flight(flight)? {
            if self.is_selected(snapshot, &row)? {
                legs.push((row, published.of(&row.leg)?.clone()));
            }
        }
        Ok(legs)
    }

    fn is_selected(&self, snapshot: &Snapshot, row: &LegRow) -> Result<bool> {
        let Some(filter) = &self.filter else { return Ok(true) };
        let mut values = legs::leg_row(&row.leg, row.owner.rotation());
        values[legs::VERSION] = Datum::Int8(snapshot.version(&row.owner.aggregate())?.to_i64());
        filter.holds(&values)
    }
}

/// Removes ended onward flights from both versions of a leg, so that they cause no message. One that had ended only at
/// `past` is sent again, because a file of that time omitted it. `after` has the legs of `versions.after`.
fn blank_ended_onward(
    versions: &mut FlightVersions,
    after: &[(LegRow, Published)],
    past: &Snapshot,
    review: &mut Review<'_>,
) -> Result<()> {
    let mut named = BTreeMap::new();
    for ((row, published), (_, attributes)) in after.iter().zip(&mut versions.after) {
        let blanked = review.without_ended_onward(&row.leg, row.rotation(), published)?;
        named.extend(published.onward.map(|onward| (row.leg.id, (onward, blanked.is_some()))));
        if let Some(blanked) = blanked {
            *attributes = blanked.attributes;
        }
    }

    let mut past = OnwardCheck::new(past);
    for (leg, attributes) in &mut versions.before {
        if let Some(&(onward, has_ended)) = named.get(&leg.id)
            && attributes.onward_flight() == Some(onward)
            && (has_ended || past.has_ended(leg, None, onward)?)
        {
            *attributes = attributes.without_onward_flight();
        }
    }
    Ok(())
}

/// Adds a flight to the list, if it has `days` that get a message.
fn add_changed_flight(
    flights: &mut Listed<ChangedFlight>,
    flight: FlightId,
    versions: &FlightVersions,
    days: &BTreeSet<DayOfOrigin>,
) {
    let Some((first, last)) = days.first().zip(days.last()) else { return };
    flights.count += 1;
    if flights.items.len() == CHANGED_FLIGHTS_MAX {
        return;
    }

    let days_of = |legs: &[(Leg, SsimAttributes)]| -> BTreeSet<DayOfOrigin> {
        let all = legs.iter().map(|(leg, _)| leg.designator.day_of_origin);
        all.filter(|day| days.contains(day)).collect()
    };
    let before = days_of(&versions.before);
    let after = days_of(&versions.after);

    flights.items.push(ChangedFlight {
        flight: AggregateId::Flight(flight).to_string(),
        first_day: date(first.0),
        last_day: date(last.0),
        added: count(after.difference(&before).count()),
        changed: count(after.intersection(&before).count()),
        cancelled: count(before.difference(&after).count()),
    });
}
