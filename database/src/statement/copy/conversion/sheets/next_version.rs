//! Warns if ordinary sheets with `ON_CONFLICT update` have the faults that `COMPLETE` avoids: they keep omitted legs,
//! revert edits or restore deleted legs. All sheets of a workbook count together.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rotabase_engine::schedule::{Carrier, FlightDesignator, FlightId, Leg, LegId};
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Cancel;
use rotabase_queries::planning::merge::{FlightList, filed_legs};
use rotabase_queries::planning::season::is_automatic;
use rotabase_queries::projection::{Count, Snapshot};
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::DAY;
use rotabase_queries::types::wording::date;
use rotabase_sheets::tables::{ColumnId, TableId};
use rotabase_sheets::{Rows, flight_dates};

use super::row::{SheetRow, has_values_of};
use super::stored_days::RETIMING_MAX;
use crate::state::session::notice_cause::NoticeCause;
use crate::state::session::notices::TypedNotice;
use crate::statement::copy::commands::leg_warnings::LegList;
use crate::statement::copy::conversion::identity::leg_id;

const EDITS_HINT: &str = "Check these legs. PARTIAL keeps the planners' edits, \
    if the previous version was loaded with COMPLETE or BASELINE.";

/// A leg of the file.
struct StatedLeg<'r> {
    rows: &'r Rows,
    at: usize,
    line: u64,
    designator: FlightDesignator,
    departure: i64,
}

/// The comparison of a file with the stored legs.
struct Comparison<'s> {
    snapshot: &'s Snapshot,
    /// The file's dates, and whether they are in UTC.
    dates: RangeInclusive<i64>,
    utc: bool,
    /// The number of stored legs that the file has.
    repeated: u64,
    omitted: FlightList,
    omitted_count: u64,
    reverted: LegList,
    reverted_flights: FlightList,
    restored: LegList,
}

/// Returns the warnings, which reveal stored legs. With `overwrite`, the user has accepted the loss of edits.
pub(crate) fn warnings(
    sheets: &[Rows],
    overwrite: bool,
    snapshot: &Snapshot,
    cancel: &Cancel,
) -> Result<Vec<TypedNotice>> {
    let with_legs = || sheets.iter().filter(|it| it.table.has_legs());
    // An export has exact checks of its own.
    let is_export = |it: &Rows| it.position(ColumnId::Id).is_some() || !it.export.series.is_empty();
    let applies = !with_legs().any(is_export) && snapshot.count(Count::Legs)? > 0;
    let Some((first, last)) = flight_dates(sheets).filter(|_| applies) else {
        return Ok(Vec::new());
    };

    let mut comparison = Comparison {
        snapshot,
        dates: i64::from(first)..=i64::from(last),
        utc: with_legs().all(|it| it.has_utc_dates),
        repeated: 0,
        omitted: FlightList::default(),
        omitted_count: 0,
        reverted: LegList::default(),
        reverted_flights: FlightList::default(),
        restored: LegList::default(),
    };
    comparison.add_carriers(&by_flight(with_legs(), cancel)?, cancel)?;

    let Comparison { repeated, omitted, omitted_count, reverted, restored, .. } = comparison;
    let kept = omitted.message(|legs| {
        let mut warning = error!(WARNING, "the import keeps {legs} that the file omits");
        warning.table = Some("filed_legs".into());
        warning.with_hint(format!(
            "If the file is the whole schedule, undo this import, and load it with COMPLETE and \
             its period. Its flights span '{}/{}'.",
            date(first),
            date(last)
        ))
    });
    let kept = kept.map(|it| TypedNotice::new(it, Some(NoticeCause::KeptOmittedLegs(omitted))));

    let reverted =
        reverted.warning("new values that could not be checked against later edits", EDITS_HINT);
    let restored = restored.warning("a cancellation that this file reverts", EDITS_HINT);
    let unchecked = NoticeCause::UncheckedEdits(comparison.reverted_flights);
    let edits = [
        reverted.map(|it| TypedNotice::new(it, Some(unchecked))),
        restored.map(|it| TypedNotice::new(it, Some(NoticeCause::RestoredLegs))),
    ];
    // A file that repeats no leg is a reload after a deletion.
    let edits = edits.into_iter().flatten().filter(|_| !overwrite && repeated > 0);
    Ok(kept.filter(|_| repeated > omitted_count).into_iter().chain(edits).collect())
}

/// The legs of each flight, ordered by designator.
type Flights<'r> = BTreeMap<FlightId, Vec<StatedLeg<'r>>>;

fn by_flight<'r>(sheets: impl Iterator<Item = &'r Rows>, cancel: &Cancel) -> Result<Flights<'r>> {
    let (mut flights, mut values) = (Flights::new(), Vec::new());
    for rows in sheets {
        for at in 0..rows.count() {
            cancel.check()?;
            let line = rows.read(at, &mut values);
            let row = SheetRow { at, line, values: &values };
            if let (Some(designator), Some(&Datum::TimestampTz(departure))) =
                (row.designator(rows), row.datum(rows.position(ColumnId::DepartureTime)))
            {
                let leg = StatedLeg { rows, at, line, designator, departure };
                flights.entry(designator.flight).or_default().push(leg);
            }
        }
    }
    for legs in flights.values_mut() {
        legs.sort_by_key(|it| it.designator);
    }
    Ok(flights)
}

/// Returns the index of the row that updates a stored leg.
fn row_of(leg: &Leg, stated: &[StatedLeg<'_>]) -> Option<usize> {
    let [mut from, mut to] = [leg.designator; 2];
    from.day_of_origin.0 -= 1;
    to.day_of_origin.0 += 1;
    let near = stated.partition_point(|it| it.designator < from)
        ..stated.partition_point(|it| it.designator <= to);

    let distance = |at: &usize| (stated[*at].departure - leg.block.departure().0).abs();
    // The range also has the other legs of a through flight.
    near.filter(|at| stated[*at].designator.departure_airport == leg.designator.departure_airport)
        .filter(|at| stated[*at].designator == leg.designator || distance(at) <= RETIMING_MAX)
        .min_by_key(distance)
}

impl Comparison<'_> {
    fn add_carriers(&mut self, flights: &Flights<'_>, cancel: &Cancel) -> Result<()> {
        for (flight, stated) in flights {
            cancel.check()?;
            self.add_flight(*flight, stated)?;
        }

        let carriers: BTreeSet<Carrier> = flights.keys().map(|it| it.carrier).collect();
        for carrier in carriers {
            for flight in self.snapshot.flights_of_carrier(carrier)? {
                cancel.check()?;
                // A small correction must not cost a scan of the whole schedule.
                if self.omitted_count >= self.repeated {
                    return Ok(());
                }
                if !flights.contains_key(&flight) {
                    self.add_flight(flight, &[])?;
                }
            }
        }
        Ok(())
    }

    fn add_flight(&mut self, flight: FlightId, stated: &[StatedLeg<'_>]) -> Result<()> {
        let mut changed = Vec::new();
        let mut added: BTreeSet<usize> = (0..stated.len()).collect();
        for leg in self.snapshot.legs_of_flight(flight)?.iter().map(|row| &row.leg) {
            let Some(index) = row_of(leg, stated) else {
                self.add_omitted(leg);
                continue;
            };
            self.repeated += 1;
            added.remove(&index);

            // The rows of a timetable get this warning when they are compared with their stamps.
            let StatedLeg { rows, at, line, .. } = stated[index];
            let is_unchecked =
                rows.table.id == TableId::Legs && rows.position(ColumnId::Revision).is_none();
            if is_unchecked && leg.revision > 1 && !has_values_of(rows, at, leg, true) {
                changed.push((line, *leg));
            }
        }
        if added.is_empty() && changed.is_empty() {
            return Ok(());
        }

        let filed = filed_legs(&self.snapshot.filing(flight)?)?;
        for (line, leg) in changed {
            // Assignments and merges raise the revision too.
            if !filed.iter().any(|it| it.eq_ignoring_revision(&leg)) {
                self.reverted.add(|| format!("Line {line} changes leg {}.", leg.label()));
                self.reverted_flights.add(&leg);
            }
        }

        let filed: BTreeSet<FlightDesignator> = filed.iter().map(|it| it.designator).collect();
        for StatedLeg { line, designator, .. } in added.into_iter().map(|at| &stated[at]) {
            if filed.contains(designator)
                || self.snapshot.has_leg_history(LegId(leg_id(designator, 0)))?
            {
                self.restored.add(|| format!("Line {line} restores leg {}.", designator.label()));
            }
        }
        Ok(())
    }

    fn add_omitted(&mut self, leg: &Leg) {
        let date = if self.utc {
            leg.block.departure().0.div_euclid(DAY)
        } else {
            i64::from(leg.designator.day_of_origin.0)
        };
        if self.dates.contains(&date) && !is_automatic(leg) {
            self.omitted.add(leg);
            self.omitted_count += 1;
        }
    }
}
