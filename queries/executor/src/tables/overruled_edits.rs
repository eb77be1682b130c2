//! The function `overruled_edits`: the planners' edits that an import replaced with the carrier's values.
//!
//! Nothing is stored for it. The histories give each leg and its filing before and after the change.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{FiledLegs, FlightId, Leg, LegId, RotationId, leg_of_event};
use rotabase_projection::history::Subject;
use rotabase_projection::history::read::states;
use rotabase_projection::history::state::{HistoricalState, newest};
use rotabase_projection::row::corrupted;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};
use uuid::Uuid;

use super::history::leg_jsonb;
use crate::exec::{Cancel, ExecContext, Reservation};

/// The number of legs that are compared per batch.
const LEGS_TOGETHER: usize = 4096;

pub(super) const COLUMNS: &[(&str, PgType)] = &[
    ("leg_id", PgType::Uuid),
    ("fields", PgType::Text),
    ("filed", PgType::Jsonb),
    ("before", PgType::Jsonb),
    ("after", PgType::Jsonb),
];

/// Returns whether two legs are equal in one field.
type SameField = fn(&Leg, &Leg) -> bool;

/// The fields that planners edit and that files specify.
const FIELDS: [(&str, SameField); 7] = [
    ("departure_airport", |a, b| a.designator.departure_airport == b.designator.departure_airport),
    ("arrival_airport", |a, b| a.arrival_airport == b.arrival_airport),
    ("departure_time", |a, b| a.block.departure() == b.block.departure()),
    ("arrival_time", |a, b| a.block.arrival() == b.block.arrival()),
    ("service_type", |a, b| a.service_type == b.service_type),
    ("aircraft_type", |a, b| a.aircraft_type == b.aircraft_type),
    ("operating_carrier", |a, b| a.operating_carrier == b.operating_carrier),
];

/// Returns the fields in which a planner's leg `before` differs from the `filed` one, and that an import has changed
/// again. `after` is `None` if the import has cancelled the leg.
pub fn overruled_fields(
    filed: &Leg,
    before: &Leg,
    after: Option<&Leg>,
) -> impl Iterator<Item = &'static str> {
    let is_overruled =
        move |same: SameField| !same(filed, before) && after.is_none_or(|it| !same(before, it));
    FIELDS.into_iter().filter(move |(_, same)| is_overruled(*same)).map(|(name, _)| name)
}

/// A leg with its rotation, if any.
type PlacedLeg = (Option<RotationId>, Leg);

/// A scan of the legs of one change.
pub(super) struct OverruledScan {
    snapshot: Snapshot,
    cancel: Cancel,
    timestamp: Timestamp,
    legs: std::collections::btree_set::IntoIter<LegId>,
    /// The memory of `legs`.
    _memory: Reservation,
}

impl OverruledScan {
    pub(super) fn new(context: &ExecContext, id: Uuid, mut memory: Reservation) -> Result<Self> {
        let (snapshot, cancel) = (context.snapshot.plan().clone(), context.eval.cancel.clone());
        let (mut legs, mut timestamp) = (BTreeSet::new(), Timestamp(0));
        if let Some(change) = snapshot.change(id)? {
            timestamp = change.timestamp;
            snapshot.try_visit_change(&change, &mut |committed| {
                cancel.check()?;
                let (entry, known) = (&committed.entry, legs.len());
                let is_own = |metadata: u16| {
                    entry
                        .metadata
                        .get(usize::from(metadata))
                        .is_some_and(|it| it.transaction == Some(id))
                };
                let own = entry.events.iter().filter(|event| is_own(event.metadata));
                legs.extend(own.filter_map(|event| leg_of_event(event.kind, event.payload)));
                memory.grow((legs.len() - known) * 2 * size_of::<LegId>())
            })?;
        }
        Ok(Self { snapshot, cancel, timestamp, legs: legs.into_iter(), _memory: memory })
    }

    /// Returns the rows for the next batch of legs, or `None` after the last.
    pub(super) fn next_batch(&mut self) -> Result<Option<Vec<Vec<Datum>>>> {
        let ids: Vec<LegId> = self.legs.by_ref().take(LEGS_TOGETHER).collect();
        if ids.is_empty() {
            return Ok(None);
        }
        let earlier = Timestamp(self.timestamp.0.saturating_sub(1));
        let (before, after) = (self.legs_at(&ids, earlier)?, self.legs_at(&ids, self.timestamp)?);
        let flights =
            before.values().chain(after.values()).map(|(_, leg)| leg.designator.flight).collect();
        let filed_before = self.filed_at(&flights, &ids, earlier)?;
        let filed_after = self.filed_at(&flights, &ids, self.timestamp)?;
        let mut rows = Vec::new();
        for (id, (rotation, edited)) in &before {
            let Some(filed) = filed_before.get(&(edited.designator.flight, *id)) else { continue };
            let result = after.get(id);
            let leg = result.map(|(_, leg)| leg);
            let now_filed = filed_after.get(&(leg.unwrap_or(edited).designator.flight, *id));
            // A further edit by a planner differs from the filing, and a planner's cancellation leaves the filing intact.
            let is_as_filed = |name: &&str| match (leg, now_filed) {
                (Some(leg), Some(filed)) => {
                    FIELDS.iter().any(|(field, same)| field == name && same(leg, filed))
                }
                (leg, filed) => leg.is_none() && filed.is_none(),
            };
            let fields: Vec<&str> =
                overruled_fields(filed, edited, leg).filter(is_as_filed).collect();
            if !fields.is_empty() {
                rows.push(vec![
                    Datum::Uuid(id.0),
                    Datum::text(fields.join(", ")),
                    leg_jsonb(None, filed)?,
                    leg_jsonb(*rotation, edited)?,
                    result.map_or(Ok(Datum::Null), |(rotation, leg)| leg_jsonb(*rotation, leg))?,
                ]);
            }
        }
        Ok(Some(rows))
    }

    fn states_at(
        &self,
        subjects: impl Iterator<Item = Subject>,
        at: Timestamp,
    ) -> Result<BTreeMap<Subject, HistoricalState>> {
        let Some(feed) = self.snapshot.feed() else { return Ok(BTreeMap::new()) };
        let found =
            states(&self.snapshot, &**feed, subjects, at, &|| self.cancel.check().is_err())?;
        self.cancel.check()?;
        Ok(found.unwrap_or_default())
    }

    fn legs_at(&self, ids: &[LegId], at: Timestamp) -> Result<BTreeMap<LegId, PlacedLeg>> {
        let states = self.states_at(ids.iter().copied().map(Subject::Leg), at)?;
        let placed = |state| match state {
            HistoricalState::Leg(claims) => {
                newest(&claims).map(|(owner, _, leg)| (leg.id, (owner.rotation(), leg)))
            }
            _ => None,
        };
        Ok(states.into_values().filter_map(placed).collect())
    }

    /// Returns the filed values of the legs `ids`, which are sorted.
    fn filed_at(
        &self,
        flights: &BTreeSet<FlightId>,
        ids: &[LegId],
        at: Timestamp,
    ) -> Result<BTreeMap<(FlightId, LegId), Leg>> {
        let mut filed = BTreeMap::new();
        for state in self.states_at(flights.iter().copied().map(Subject::Filing), at)?.into_values()
        {
            let HistoricalState::Filing(filing) = state else { continue };
            let runs = filing.effective_legs().map_err(|error| corrupted(&error.to_string()))?;
            let legs = runs
                .iter()
                .flat_map(FiledLegs::dated)
                .filter(|leg| ids.binary_search(&leg.id).is_ok());
            filed.extend(legs.map(|leg| ((leg.designator.flight, leg.id), leg)));
        }
        Ok(filed)
    }
}
