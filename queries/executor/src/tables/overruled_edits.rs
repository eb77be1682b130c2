//! The function `overruled_edits`: the planners' edits that an import replaced with the carrier's values.
//!
//! Nothing is stored for it. The histories give each leg and its filing before and after the change.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    FieldGroup, FiledLegs, FlightDesignator, FlightId, Leg, LegField, LegId, RotationId,
    leg_of_event,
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

/// The fields that usually change along with the planned ones. They are listed only if none of those is.
const DEPENDENT: &[FieldGroup] = &[FieldGroup::Day, FieldGroup::Offsets, FieldGroup::Numbers];

/// Returns the fields in which a planner's leg `before` differs from the `filed` one, and that an import has changed
/// again. `after` is `None` if the import has cancelled the leg.
pub fn overruled_fields(
    filed: &Leg,
    before: &Leg,
    after: Option<&Leg>,
) -> impl Iterator<Item = LegField> {
    let is_overruled = move |field: &LegField| {
        field.differs(filed, before) && after.is_none_or(|it| field.differs(before, it))
    };
    let dependent = if LegField::planned().any(|it| is_overruled(&it)) { &[] } else { DEPENDENT };
    LegField::planned().chain(LegField::of(dependent)).filter(is_overruled)
}

/// Returns the fields that an import has changed in a leg without filed values, all of which are a planner's.
pub fn overwritten_fields(before: &Leg, after: &Leg) -> impl Iterator<Item = LegField> {
    LegField::planned().filter(|it| it.differs(before, after))
}

/// Filed legs by their flight and id.
type FiledById = BTreeMap<(FlightId, LegId), Leg>;

fn filed_key(leg: &Leg) -> (FlightId, LegId) {
    (leg.designator.flight, leg.id)
}

fn row(
    id: LegId,
    fields: impl Iterator<Item = LegField>,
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
        Datum::text(fields.map(LegField::name).collect::<Vec<_>>().join(", ")),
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
            let mut fields: Vec<LegField> = match (filed, leg) {
                (Some(filed), _) => overruled_fields(filed, edited, leg).collect(),
                (None, Some(leg)) => overwritten_fields(edited, leg).collect(),
                (None, None) => continue,
            };

            // A further edit by a planner differs from the filing, and a planner's cancellation leaves the filing intact.
            let now_filed = filed_after.get(&filed_key(leg.unwrap_or(edited)));
            fields.retain(|field| match (leg, now_filed) {
                (Some(leg), Some(filed)) => !field.differs(leg, filed),
                (leg, filed) => leg.is_none() && filed.is_none(),
            });
            if !fields.is_empty() {
                rows.push(row(*id, fields.into_iter(), filed, Some(placed), after.get(id))?);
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
                rows.push(row(leg.id, LegField::planned(), filed, None, Some(placed))?);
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
