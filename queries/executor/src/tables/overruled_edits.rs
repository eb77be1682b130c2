//! The function `overruled_edits`: the planners' edits that an import replaced with the carrier's values.
//!
//! Nothing is stored for it. The histories give each leg and its filing before and after the change.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    FiledLegs, FlightDesignator, FlightId, Leg, LegId, RotationId, leg_of_event,
};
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

/// The fields that usually change along with those in [`FIELDS`]. They are listed only if none of those is.
const DEPENDENT_FIELDS: [(&str, SameField); 5] = [
    ("day_of_origin", |a, b| a.designator.day_of_origin == b.designator.day_of_origin),
    ("departure_utc_offset", |a, b| {
        a.departure_utc_offset_minutes == b.departure_utc_offset_minutes
    }),
    ("arrival_utc_offset", |a, b| a.arrival_utc_offset_minutes == b.arrival_utc_offset_minutes),
    ("leg_sequence", |a, b| a.leg_sequence == b.leg_sequence),
    ("itinerary_variation", |a, b| a.itinerary_variation == b.itinerary_variation),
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
    let has_main_field = FIELDS.iter().any(|(_, same)| is_overruled(*same));
    let fields: &[_] = if has_main_field { &FIELDS } else { &DEPENDENT_FIELDS };
    fields.iter().filter(move |(_, same)| is_overruled(*same)).map(|(name, _)| *name)
}

/// Returns the fields that an import has changed in a leg without filed values, all of which are a planner's.
pub fn overwritten_fields(before: &Leg, after: &Leg) -> impl Iterator<Item = &'static str> {
    FIELDS.into_iter().filter(|(_, same)| !same(before, after)).map(|(name, _)| name)
}

/// Filed legs by their flight and id.
type FiledById = BTreeMap<(FlightId, LegId), Leg>;

fn filed_key(leg: &Leg) -> (FlightId, LegId) {
    (leg.designator.flight, leg.id)
}

fn row(
    id: LegId,
    fields: &[&str],
    filed: Option<&Leg>,
    before: Option<&PlacedLeg>,
    after: Option<&PlacedLeg>,
) -> Result<Vec<Datum>> {
    let placed = |leg: Option<&PlacedLeg>| {
        leg.map_or(Ok(Datum::Null), |(rotation, leg)| leg_jsonb(*rotation, leg))
    };
    let filed = filed.map_or(Ok(Datum::Null), |leg| leg_jsonb(None, leg))?;
    Ok(vec![
        Datum::Uuid(id.0),
        Datum::text(fields.join(", ")),
        filed,
        placed(before)?,
        placed(after)?,
    ])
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
        let (snapshot, cancel) = (context.snapshot.committed_plan(), context.eval.cancel.clone());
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
        let added: Vec<&PlacedLeg> =
            after.values().filter(|(_, leg)| !before.contains_key(&leg.id)).collect();
        let designators: BTreeSet<FlightDesignator> =
            added.iter().map(|(_, leg)| leg.designator).collect();
        let is_needed =
            |leg: &Leg| ids.binary_search(&leg.id).is_ok() || designators.contains(&leg.designator);
        let filed_before = self.filed_at(&flights, &is_needed, earlier)?;

        // A deleted leg can stay filed under another designator, as after a retiming across midnight.
        let is_needed_after =
            |leg: &Leg| is_needed(leg) || filed_before.contains_key(&filed_key(leg));
        let filed_after = self.filed_at(&flights, &is_needed_after, self.timestamp)?;

        let mut rows = self.restored(&added, &filed_before, &filed_after, earlier)?;
        for (id, placed @ (_, edited)) in &before {
            let filed = filed_before.get(&filed_key(edited));
            let leg = after.get(id).map(|(_, leg)| leg);
            let mut fields: Vec<&str> = match (filed, leg) {
                (Some(filed), _) => overruled_fields(filed, edited, leg).collect(),
                (None, Some(leg)) => overwritten_fields(edited, leg).collect(),
                (None, None) => continue,
            };

            // A further edit by a planner differs from the filing, and a planner's cancellation leaves the filing intact.
            let now_filed = filed_after.get(&filed_key(leg.unwrap_or(edited)));
            fields.retain(|name| match (leg, now_filed) {
                (Some(leg), Some(filed)) => FIELDS
                    .iter()
                    .chain(&DEPENDENT_FIELDS)
                    .any(|(field, same)| field == name && same(leg, filed)),
                (leg, filed) => leg.is_none() && filed.is_none(),
            });
            if !fields.is_empty() {
                rows.push(row(*id, &fields, filed, Some(placed), after.get(id))?);
            }
        }
        Ok(Some(rows))
    }

    /// Returns the rows for the `added` legs that replace a filed leg which was deleted at the time `earlier`.
    fn restored(
        &self,
        added: &[&PlacedLeg],
        filed_before: &FiledById,
        filed_after: &FiledById,
        earlier: Timestamp,
    ) -> Result<Vec<Vec<Datum>>> {
        // A leg can return under another id.
        let dropped =
            filed_before.values().filter(|leg| !filed_after.contains_key(&filed_key(leg)));
        let dropped: Vec<&Leg> = dropped.collect();
        let existing =
            self.legs_at(&dropped.iter().map(|leg| leg.id).collect::<Vec<_>>(), earlier)?;
        let deleted = dropped.into_iter().filter(|leg| !existing.contains_key(&leg.id));
        let deleted: BTreeMap<FlightDesignator, &Leg> =
            deleted.map(|leg| (leg.designator, leg)).collect();

        let mut rows = Vec::new();
        for placed @ (_, leg) in added.iter().copied() {
            let filed =
                filed_before.get(&filed_key(leg)).or_else(|| deleted.get(&leg.designator).copied());
            let is_as_filed =
                filed_after.get(&filed_key(leg)).is_some_and(|it| it.eq_ignoring_revision(leg));
            if filed.is_some() && is_as_filed {
                rows.push(row(leg.id, &FIELDS.map(|(name, _)| name), filed, None, Some(placed))?);
            }
        }
        Ok(rows)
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

    /// Returns the filed values of the needed legs of `flights`.
    fn filed_at(
        &self,
        flights: &BTreeSet<FlightId>,
        is_needed: &dyn Fn(&Leg) -> bool,
        at: Timestamp,
    ) -> Result<FiledById> {
        let mut filed = BTreeMap::new();
        for state in self.states_at(flights.iter().copied().map(Subject::Filing), at)?.into_values()
        {
            let HistoricalState::Filing(filing) = state else { continue };
            let runs = filing.effective_legs().map_err(|error| corrupted(&error.to_string()))?;
            let legs = runs.iter().flat_map(FiledLegs::dated).filter(is_needed);
            filed.extend(legs.map(|leg| (filed_key(&leg), leg)));
        }
        Ok(filed)
    }
}
