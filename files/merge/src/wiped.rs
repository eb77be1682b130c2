//! Decides whether a file's deleted legs were cancelled, or removed so that the schedule can be loaded again.
//!
//! The evidence is a *survivor*: a leg of the carrier that was stored throughout the deletion. Only the committed log
//! shows survivors. Within a transaction or a scenario, a leg that was deleted and loaded again looks like one, and a
//! scenario's merge logs neither step.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Carrier, FlightId, Leg};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_projection::history::{Row, Subject};
use rotabase_values::error::Result;

use crate::coverage::{Coverage, flight_dates};
use crate::filing;
use crate::log_reader::LogReader;

/// The fate of the deleted legs that a file has for one carrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deletions {
    /// A leg of the file is still stored, or the carrier has a survivor on the file's dates.
    Stay,
    /// All legs of the carrier, or of the file's periods, were deleted. Other parts may have been loaded again since.
    End,
    /// Either can be meant, so the legs are a conflict.
    AreInDoubt,
}

/// Returns the fate of a carrier's deleted legs. The file has the flights `listed`, each with its legs.
pub(crate) fn deletions(
    snapshot: &Snapshot,
    cancel: &Cancel,
    (carrier, coverage): (Carrier, &Coverage),
    listed: impl Iterator<Item = (FlightId, impl Iterator<Item = Leg>)>,
) -> Result<Deletions> {
    if !snapshot.has_legs_between(carrier, i32::MIN, i32::MAX)? {
        return Ok(Deletions::End);
    }

    let (log, committed) = (LogReader::new(snapshot, cancel), snapshot.committed_plan());
    let (mut deletion, mut is_uncommitted) = (None, false);
    for (flight, legs) in listed.filter(|(flight, _)| flight.carrier == carrier) {
        cancel.check()?;
        let days: BTreeSet<i32> = legs.map(|it| it.designator.day_of_origin.0).collect();
        let filed = filing::dated(&snapshot.filing(flight)?)?;
        let is_new = committed.filing(flight)?.is_empty();
        for id in filed.iter().filter(|it| days.contains(&it.day())).map(|it| it.leg.id) {
            match snapshot.leg(id)? {
                Some(row) if row.leg.carrier() == carrier => return Ok(Deletions::Stay),
                Some(_) => continue,
                None => is_uncommitted |= is_new || committed.leg(id)?.is_some(),
            }
            // A new leg that KEEP has withheld has no history, so its conflict does not return.
            let history = log.rows(Subject::Leg(id))?;
            deletion =
                history.last().copied().into_iter().chain(deletion).max_by_key(|it| it.first);
        }
    }

    let has_deletions = is_uncommitted || deletion.is_some();
    if has_deletions && coverage.partial_sheet.is_none() && is_cleared(snapshot, carrier, coverage)?
    {
        return Ok(Deletions::End);
    }

    match deletion {
        _ if is_uncommitted => Ok(Deletions::AreInDoubt),
        Some(row) => by_survivors(snapshot, &log, (carrier, coverage), &row),
        None => Ok(Deletions::Stay),
    }
}

/// Returns whether the carrier has no leg in the periods that a file states.
fn is_cleared(snapshot: &Snapshot, carrier: Carrier, coverage: &Coverage) -> Result<bool> {
    for flight in snapshot.flights_of_carrier(carrier)? {
        let rows = snapshot.legs_of_flight(flight)?;
        let mut dates = flight_dates(rows.iter().map(|row| &row.leg)).into_iter();
        if dates.any(|date| coverage.has_date(date)) {
            return Ok(false);
        }
    }
    Ok(!coverage.periods.is_empty())
}

/// Judges a committed `deletion` by the stored legs of the carrier.
fn by_survivors(
    snapshot: &Snapshot,
    log: &LogReader,
    (carrier, coverage): (Carrier, &Coverage),
    deletion: &Row,
) -> Result<Deletions> {
    let deleted_at = deletion.first.timestamp;
    let mut is_in_doubt = false;
    for flight in snapshot.flights_of_carrier(carrier)? {
        let rows = snapshot.legs_of_flight(flight)?;
        let legs = || rows.iter().map(|row| &row.leg);
        let dated = legs().zip(flight_dates(legs()));
        let (inside, outside): (Vec<_>, Vec<_>) =
            dated.partition(|(_, date)| coverage.periods.is_empty() || coverage.has_date(*date));

        // The commit of the deletion can also have loaded a leg again, with its first revision.
        let is_survivor = |leg: &Leg| -> Result<bool> {
            let versions = log.versions(leg)?;
            Ok(versions.first().is_some_and(|it| it.at < deleted_at)
                && versions.iter().all(|it| it.at != deleted_at || it.leg.revision > 1))
        };
        for (leg, _) in &inside {
            if is_survivor(leg)? {
                let is_merge = log.is_merge(deletion)?;
                return Ok(if is_merge { Deletions::AreInDoubt } else { Deletions::Stay });
            }
        }

        // A new leg may replace a deleted one, and a survivor on another date shows that only these dates were cleared.
        let created = snapshot.plan().legs_created(inside.iter().map(|(leg, _)| leg.id))?;
        is_in_doubt = is_in_doubt
            || created.iter().any(|it| it.is_none_or(|at| at >= deleted_at))
            || outside.first().map_or(Ok(false), |(leg, _)| is_survivor(leg))?;
    }
    Ok(if is_in_doubt { Deletions::AreInDoubt } else { Deletions::End })
}
