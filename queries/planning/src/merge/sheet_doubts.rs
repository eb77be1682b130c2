//! Finds the legs that a complete sheet probably doubles, cuts from their through flight, or gives the values of another
//! flight. The merge stays as it is.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Carrier, FiledLegs, Filing, FlightId, Leg, LegField, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_ssim::{SsimDetails, is_far_apart};
use rotabase_values::datetime::HOUR;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use super::coverage::Period;
use super::filed_runs::has_same_route;
use super::filing::{FileLeg, malformed, on_day};
use super::import::MergedFlight;
use super::sheet_flight::SheetLeg;
use super::warnings::{LegWarning, LegWarnings};

/// The longest stop across which the reader of sheets joins two rows into a through flight.
const STOP_MAX: i64 = 6 * HOUR;

/// Warns about the cancelled legs that a file would also lack if its rows were selected by their date of departure.
pub(super) fn warn_of_cut_legs(period: Period, merged: &MergedFlight, warnings: &mut LegWarnings) {
    for cancelled in merged.cancelled().filter(|it| !period.includes_departure(it)) {
        let stated = on_day(&merged.compared.filed, cancelled.designator.day_of_origin.0);
        let previous = stated.iter().filter(|it| it.record > 0).map(|it| it.leg).find(|it| {
            it.leg_sequence < cancelled.leg_sequence
                && it.arrival_airport == cancelled.designator.departure_airport
        });
        if let Some(previous) = previous.filter(|it| period.includes_departure(it)) {
            warnings.push(&LegWarning::CutOff { cancelled: *cancelled, previous });
        }
    }
}

/// Warns about the cancelled legs before the `first` date of a sheet, which may only omit the days that have passed.
pub(super) fn warn_of_earlier_legs(
    period: Period,
    first: i32,
    merged: &MergedFlight,
    warnings: &mut LegWarnings,
) {
    for cancelled in merged.cancelled().filter(|it| period.date_of(it) < first) {
        warnings.push(&LegWarning::BeforeFirstDate { cancelled: *cancelled, first });
    }
}

/// Warns about the new legs that resemble or continue a stored leg which the file lacks.
pub(super) fn warn_of_new_legs(
    snapshot: &Snapshot,
    period: Period,
    flight: FlightId,
    merged: &MergedFlight,
    warnings: &mut LegWarnings,
) -> Result<()> {
    if merged.scheduled().next().is_none() {
        return Ok(());
    }
    let effective = || merged.compared.filed.iter().filter(|it| it.layer().is_effective());
    let filed: FxHashSet<LegId> = effective().map(|it| it.leg.id).collect();
    let stated = effective().filter(|it| it.record > 0).map(|it| &it.leg);
    let settled: FxHashSet<LegId> = stated.chain(merged.cancelled()).map(|it| it.id).collect();

    let stored = snapshot.legs_of_flight(flight)?;
    for other in stored.iter().map(|row| row.leg).filter(|it| !settled.contains(&it.id)) {
        for &added in merged.scheduled() {
            if resembles(&added, &other) && !filed.contains(&other.id) {
                warnings.push(&LegWarning::Unmatched { added, other });
            } else if is_repeated_outside(period, &added, &other) {
                warnings.push(&LegWarning::InBothPeriods { added, outside: other });
            }
            for (previous, next) in [(other, added), (added, other)] {
                if is_split(&previous, &next) && !period.includes_departure(&other) {
                    warnings.push(&LegWarning::Split { previous, next });
                }
            }
        }
    }
    Ok(())
}

/// Warns if a `row` has become `leg` with values that belong to the other route of its `source`.
pub(super) fn warn_of_inherited_values(
    row: &SheetLeg,
    leg: &FileLeg,
    source: &Leg,
    warnings: &mut LegWarnings,
) {
    if has_same_route(&leg.leg, source) {
        return;
    }

    let mut values = Vec::new();
    // A new leg would get the type J too.
    if row.lacks(LegField::ServiceType) && source.service_type.as_str() != "J" {
        values.push(format!("the service type {}", source.service_type));
    }
    if row.lacks(LegField::OperatingCarrier)
        && let Some(carrier) = source.operating_carrier
    {
        values.push(format!("the operating carrier {carrier}"));
    }
    let code_shares = leg.decoded().map_or_default(|it| SsimDetails::of(&it).code_shares);
    if !code_shares.is_empty() {
        values.push(format!("the code shares {}", code_shares.join(", ")));
    }

    if !values.is_empty() {
        warnings.push(&LegWarning::Inherited { leg: leg.leg, source: *source, values });
    }
}

/// Returns the carriers other than the `stated` ones that have filed legs in a period. One of them can be a typing error
/// of the previous version, whose flights this one does not cancel.
pub(super) fn other_carriers(
    snapshot: &Snapshot,
    cancel: &Cancel,
    period: Period,
    stated: &BTreeSet<Carrier>,
) -> Result<Vec<Carrier>> {
    let mut filed = BTreeSet::new();
    let mut visit = |carrier: Carrier, filing: &Filing| -> Result<()> {
        cancel.check()?;
        if stated.contains(&carrier) || filed.contains(&carrier) {
            return Ok(());
        }

        let runs = filing.effective_legs().map_err(malformed)?;
        let mut dates = runs.iter().flat_map(FiledLegs::dated).map(|leg| period.date_of(&leg));
        if dates.any(|it| (period.from..=period.to).contains(&it)) {
            filed.insert(carrier);
        }
        Ok(())
    };

    let mut visited = Ok(());
    snapshot.each_filing(&mut |flight, filing| {
        if visited.is_ok() {
            visited = visit(flight.carrier, filing);
        }
    })?;
    visited?;

    // Deleting the mistyped flights leaves their filings, but must end the notice.
    let margin = i32::from(period.utc);
    let mut carriers = Vec::new();
    for carrier in filed {
        if snapshot.has_legs_between(carrier, period.from - margin, period.to + margin)? {
            carriers.push(carrier);
        }
    }
    Ok(carriers)
}

fn resembles(one: &Leg, other: &Leg) -> bool {
    !is_far_apart(one, other)
        && (one.designator.departure_airport == other.designator.departure_airport
            || one.arrival_airport == other.arrival_airport)
}

fn is_repeated_outside(period: Period, added: &Leg, other: &Leg) -> bool {
    has_same_route(added, other)
        && !is_far_apart(added, other)
        && !period.includes_departure(added)
        && !period.includes_departure(other)
}

/// Returns whether `next` begins a flight, although it would continue `previous` within one file.
fn is_split(previous: &Leg, next: &Leg) -> bool {
    (next.leg_sequence == 1 || !next.has_flight_and_day_of(previous))
        && previous.arrival_airport == next.designator.departure_airport
        && (0..=STOP_MAX).contains(&(next.block.departure().0 - previous.block.arrival().0))
}
