//! Items of earlier releases that Rotabase no longer uses. Programs reach them through `Database::projections`.

#![expect(deprecated, reason = "the deprecated items refer to each other")]

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AirportCode, Leg, LegId, MinimumGroundTime, PeriodId, Registration, RotationId, UtcTime,
};

use crate::history::read::records;
use crate::history::state::until;
use crate::history::{HistoryChange, Row, Subject};
use crate::layout::count::Count;
use crate::layout::key::REGISTRATION_BYTES;
use crate::layout::row::Fields;
use crate::layout::rows::{Direction, ReadRows as _, Result};
use crate::rules::maintenance::{MaintenanceProblem, MaintenanceViolation, Period};
use crate::rules::short_turn::RequiredBy;
use crate::store::snapshot::Snapshot;

/// A leg whose arrival airport differs from the next leg's departure airport.
#[deprecated(note = "query the view `continuity_violations` in SQL")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContinuityViolation {
    /// The rotation that holds `leg`.
    pub rotation: RotationId,
    /// The airplane, if `next_leg` is the first leg of that airplane's next rotation.
    pub registration: Option<Registration>,
    /// The earlier leg.
    pub leg: LegId,
    /// The leg that follows `leg`.
    pub next_leg: LegId,
    /// The arrival airport of `leg`.
    pub arrival_airport: AirportCode,
    /// The departure airport of `next_leg`.
    pub next_departure_airport: AirportCode,
}

/// A ground time between two legs that is below the minimum.
#[deprecated(note = "query the view `ground_time_violations` in SQL")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroundTimeViolation {
    /// The rotation that holds `leg`.
    pub rotation: RotationId,
    /// The airplane, or `None` if the rotation is unassigned.
    pub registration: Option<Registration>,
    /// The earlier leg.
    pub leg: LegId,
    /// The leg that follows `leg`.
    pub next_leg: LegId,
    /// The arrival airport of `leg`.
    pub airport: AirportCode,
    /// The time from the arrival of `leg` to the departure of `next_leg`, in microseconds.
    pub ground_time_microseconds: i64,
    /// The larger of the airport's and the airplane's minimum, in the units in which it was entered.
    pub required: MinimumGroundTime,
    /// The source of `required`.
    pub required_by: RequiredBy,
}

impl Count {
    /// The first 14 variants, in discriminant order.
    #[deprecated(note = "name the variants")]
    pub const ALL: [Self; 14] = *Self::MAINTAINED.first_chunk().expect("counts are only appended");
}

impl MaintenanceViolation {
    /// Decodes a violation as projections of version 10 stored it.
    #[deprecated(note = "query the view `maintenance_violations` in SQL")]
    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        let mut value = Fields(value);
        let registration = key.code(REGISTRATION_BYTES)?;
        let id = PeriodId(key.uuid()?);
        let rotation = RotationId(value.uuid()?);
        let departure = UtcTime(value.int8()?);
        let elsewhere = value.optional_code(3)?;
        let (time, airport) = value.period()?;
        let problem = elsewhere.map_or(MaintenanceProblem::Overlap, MaintenanceProblem::Location);
        let period = Period { registration, id, time, airport };
        Ok(Self { period, rotation, leg: LegId(key.uuid()?), departure, problem })
    }
}

/// A value that a leg had from some point in time.
#[deprecated(note = "query the table `events` in SQL")]
#[derive(Clone, Copy, Debug)]
pub struct LegEdit {
    /// The timestamp of the change.
    pub timestamp: Timestamp,
    /// The leg after the change.
    pub leg: Leg,
}

impl Snapshot {
    /// Returns the values that the legs `ids` have had up to time `at`, leg by leg and in time order.
    #[deprecated(note = "query the table `events` in SQL")]
    pub fn leg_edits(
        &self,
        ids: impl Iterator<Item = LegId>,
        at: Timestamp,
    ) -> Result<Vec<LegEdit>> {
        let Some(feed) = self.feed() else { return Ok(Vec::new()) };
        let mut rows = Vec::new();
        for id in ids {
            self.visit(&until(Subject::Leg(id), at), Direction::Forward, &mut |key, value| {
                rows.push(Row::decode(key, value)?);
                Ok(ControlFlow::Continue(()))
            })?;
        }
        let records = records(&**feed, &rows)?.into_iter();
        Ok(records
            .filter_map(|(_, it)| Some(LegEdit { timestamp: it.timestamp, leg: *it.event.leg()? }))
            .collect())
    }

    /// Returns the last values of the most recently deleted legs, in the order of their ids. The result is incomplete
    /// if `stopped` returns true.
    #[deprecated(note = "use `visit_former_legs`")]
    pub fn deleted_legs(&self, stopped: &dyn Fn() -> bool) -> Result<Vec<Leg>> {
        let mut former = BTreeSet::new();
        self.visit_former_legs(stopped, &mut |leg| -> Result<()> {
            former.insert(leg.id);
            Ok(())
        })?;
        let former: Vec<LegId> = former.into_iter().collect();
        let stored = self.legs(&former)?;
        let deleted = former.into_iter().zip(stored).filter(|(_, leg)| leg.is_none());
        let at = self.as_of().unwrap_or_else(|| self.newest());
        let mut legs = Vec::new();
        for (id, _) in deleted.take_while(|_| !stopped()) {
            legs.extend(self.leg_edits(std::iter::once(id), at)?.pop().map(|edit| edit.leg));
        }
        Ok(legs)
    }

    /// The former form of [`Self::try_visit_change`], whose visitor fails only with errors of the store.
    #[deprecated(note = "use `try_visit_change`")]
    pub fn visit_change(
        &self,
        change: &HistoryChange,
        visit: &mut dyn FnMut(&CommittedEntry) -> Result<()>,
    ) -> Result<()> {
        self.try_visit_change(change, visit)
    }
}
