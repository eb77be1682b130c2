//! Finds the effect that events or other legs would have on violations, without storing them.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, Event, Leg, MinimumGroundTime, Registration, RotationId,
};

use super::fold_uncommitted;
use crate::fold::caches::FoldCaches;
use crate::layout::key::{Key, table};
use crate::layout::row::RotationLeg;
use crate::layout::rows::{Range, ReadRows as _, Result};
use crate::rules::assignment::{AssignedRotation, Ends, assignments_of, check_rotations};
use crate::rules::maintenance_rows::AirplaneMaintenance;
use crate::rules::short_turn::ShortTurn;
use crate::store::overlay::Overlay;
use crate::store::snapshot::Snapshot;
use crate::violations::{Identity, Kind, Violation};

/// The violations that events would add and end, identified as in verdicts.
#[derive(Debug)]
pub struct Trial {
    /// The new violations. Legs that begin to overlap count even if their ground time was too short before.
    pub added: Vec<Violation>,
    /// The violations that no longer exist.
    pub ended: BTreeSet<Identity>,
}

/// Hypothetical first and last legs for some rotations. `None` means that the rotation has no legs.
pub type OtherEnds = BTreeMap<RotationId, Option<(Leg, Leg)>>;

impl Snapshot {
    /// Applies events as [`Snapshot::with`] does, and returns only their effect on violations.
    pub fn trial(&self, events: &[(AggregateId, Version, Event)]) -> Result<Trial> {
        let mut added = Vec::new();
        let mut ended = Vec::new();
        let mut trial = self.trial_with(events, &mut |before, after| {
            added.extend(after.without(before).map(Violation::Maintenance));
            ended.extend(before.without(after).map(|it| Identity::of(&Violation::Maintenance(it))));
        })?;
        trial.added.extend(added);
        trial.ended.extend(ended);
        Ok(trial)
    }

    /// Returns the numbers of violations that [`Self::trial`] would list as added and as ended.
    pub fn trial_counts(&self, events: &[(AggregateId, Version, Event)]) -> Result<(usize, usize)> {
        let mut added = 0;
        let mut ended = 0;
        let trial = self.trial_with(events, &mut |before, after| {
            added += after.without(before).count();
            ended += before.without(after).count();
        })?;
        Ok((added + trial.added.len(), ended + trial.ended.len()))
    }

    /// Passes each affected airplane's maintenance violations before and after the events to `compare`, and returns the
    /// effect on the other kinds.
    fn trial_with(
        &self,
        events: &[(AggregateId, Version, Event)],
        compare: &mut dyn FnMut(&AirplaneMaintenance, &AirplaneMaintenance),
    ) -> Result<Trial> {
        let rows = Overlay::new(self.clone());
        let caches = &mut FoldCaches::default();
        let rows = fold_uncommitted(rows, self.newest(), events, caches, &mut |_| true)?;
        let changes = &rows.pending;
        let periods = Range::table(table::MAINTENANCE);
        let periods: Vec<Key> = changes.range(&periods).map(|(key, _)| key.clone()).collect();
        for airplane in AirplaneMaintenance::read_changed(self, &rows, &periods) {
            let (before, after) = airplane?;
            compare(&before, &after);
        }
        let mut added = Vec::new();
        let mut ended = BTreeSet::new();
        let tables: Vec<_> = Kind::with_rows().map(|it| Range::table(it.table)).collect();
        for (key, value) in tables.iter().flat_map(|table| changes.range(table)) {
            let was = self.row(key, Violation::decode)?;
            ended.extend(was.as_ref().map(Identity::of));
            added.extend(value.map(|value| Violation::decode(key, value)).transpose()?);
        }
        let remaining: BTreeSet<Identity> = added.iter().map(Identity::of).collect();
        added.retain(|violation| {
            let overlaps = |it: ShortTurn| it.ground_time_microseconds < 0;
            matches!(violation, Violation::Turn(it) if it.short_turn().is_some_and(overlaps))
                || !ended.contains(&Identity::of(violation))
        });
        Ok(Trial { added, ended: &ended - &remaining })
    }

    /// Returns how many violations between rotations would be added and how many resolved if the rotations in `others`
    /// had the given first and last legs.
    pub fn steps_changed(&self, others: &OtherEnds) -> Result<(u64, u64)> {
        let mut airplanes = BTreeMap::new();
        for rotation in others.keys() {
            let flying = self.airplanes_of_rotation(*rotation)?;
            airplanes
                .extend(flying.into_iter().map(|it| (it.registration, it.minimum_ground_time)));
        }

        let mut appeared = 0;
        let mut ended = 0;
        for (registration, minimum) in airplanes {
            let before = assignments_of(self, registration)?;
            let mut after = before.clone();
            for assigned in &mut after {
                let Some(ends) = others.get(&assigned.rotation) else { continue };
                assigned.ends = ends.as_ref().map(|(first, last)| Ends {
                    first: RotationLeg::of(assigned.rotation, first),
                    last: RotationLeg::of(assigned.rotation, last),
                });
            }

            let identities = |assigned| -> Result<BTreeSet<Identity>> {
                let found = violations_between(self, registration, minimum, assigned)?;
                Ok(found.iter().map(Identity::of).collect())
            };
            let before = identities(before)?;
            let after = identities(after)?;
            let number = |count: usize| u64::try_from(count).expect("usize fits in u64");
            appeared += number(after.difference(&before).count());
            ended += number(before.difference(&after).count());
        }
        Ok((appeared, ended))
    }
}

/// Returns the violations between an airplane's rotations, if it had those in `assigned`.
pub fn violations_between(
    snapshot: &Snapshot,
    registration: Registration,
    minimum: MinimumGroundTime,
    assigned: Vec<AssignedRotation>,
) -> Result<Vec<Violation>> {
    let mut airport = |leg: &RotationLeg| {
        Ok(snapshot.airport_minimums(leg.arrival_airport)?.after(leg.aircraft_type))
    };
    let rows = check_rotations(registration, minimum, assigned, &mut airport)?;
    rows.iter().map(|(key, value)| Violation::decode(key, value)).collect()
}
