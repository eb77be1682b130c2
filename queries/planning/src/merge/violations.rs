//! Counts the violations that an import's changes to rotations add and end.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    AggregateId, AirportCode, ChildRow, GroundTimeRule, Leg, LegId, Registration, RotationId,
};
use rotabase_projection::{
    AirplaneMaintenance, AirplaneRow, AirportRow, LegOwner, LegRow, OtherEnds, Period, RotationLeg,
    Snapshot, recompute_with,
};
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use super::counts::ImportCounts;

/// An airport's row, if it is registered, and its rules.
type Airport = (Option<AirportRow>, Vec<(AirportCode, GroundTimeRule)>);

/// The rotations that an import has replanned so far.
pub(super) struct ViolationCounter<'a> {
    snapshot: &'a Snapshot,
    airports: FxHashMap<AirportCode, Airport>,
    /// The new first and last legs of assigned rotations.
    ends: OtherEnds,
    /// The new legs of the rotations of each airplane that has maintenance periods.
    maintained: BTreeMap<Registration, BTreeMap<RotationId, Vec<RotationLeg>>>,
}

impl<'a> ViolationCounter<'a> {
    pub(super) fn new(snapshot: &'a Snapshot) -> Self {
        let (airports, ends, maintained) = Default::default();
        Self { snapshot, airports, ends, maintained }
    }

    /// Counts the changed violations within a rotation whose legs were `before` and become `after`.
    pub(super) fn replanned(
        &mut self,
        rotation: RotationId,
        [before, after]: [&[Leg]; 2],
        counts: &mut ImportCounts,
    ) -> Result<()> {
        let airplanes = self.snapshot.airplanes_of_rotation(rotation)?;
        let old = self.within(rotation, before, &airplanes)?;
        counts.count_violations(&old, &self.within(rotation, after, &airplanes)?);
        if !airplanes.is_empty() {
            let by_departure = |leg: &&Leg| (leg.block.departure(), leg.id);
            let first = after.iter().min_by_key(by_departure).copied();
            self.ends.insert(rotation, first.zip(after.iter().max_by_key(by_departure).copied()));
        }
        for airplane in airplanes {
            if !Period::read_all(self.snapshot, airplane.registration)?.is_empty() {
                let legs = after.iter().map(|leg| RotationLeg::of(rotation, leg)).collect();
                self.maintained.entry(airplane.registration).or_default().insert(rotation, legs);
            }
        }
        Ok(())
    }

    /// Counts the changed violations that depend on several rotations: between them, and of maintenance periods.
    pub(super) fn finish(self, counts: &mut ImportCounts) -> Result<()> {
        let (appeared, ended) = self.snapshot.steps_changed(&self.ends)?;
        counts.counts.appeared += appeared;
        counts.counts.ended += ended;
        for (registration, replanned) in self.maintained {
            let mut before = Vec::new();
            for assigned in self.snapshot.rotations_of_airplane(registration)? {
                let rows = self.snapshot.legs_of_rotation(assigned.rotation)?;
                before.extend(rows.iter().map(|row| RotationLeg::of(assigned.rotation, &row.leg)));
            }
            let mut after = before.clone();
            after.retain(|leg| !replanned.contains_key(&leg.rotation));
            after.extend(replanned.into_values().flatten());
            let periods = Period::read_all(self.snapshot, registration)?;
            let [before, after] =
                [before, after].map(|legs| AirplaneMaintenance::check(legs, &periods));
            let number = |count: usize| u64::try_from(count).expect("usize fits in u64");
            counts.counts.appeared += number(after.without(&before).count());
            counts.counts.ended += number(before.without(&after).count());
        }
        Ok(())
    }

    /// Computes the violations that a rotation would have with `legs`. Each is a flag (`true` for continuity, `false`
    /// for ground time) and the two legs.
    fn within(
        &mut self,
        rotation: RotationId,
        legs: &[Leg],
        airplanes: &[AirplaneRow],
    ) -> Result<BTreeSet<(bool, LegId, LegId)>> {
        let (mut airports, mut rules) = (Vec::new(), Vec::new());
        for code in legs.iter().map(|leg| leg.arrival_airport).collect::<BTreeSet<_>>() {
            let (row, own_rules) = match self.airports.entry(code) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => unknown.insert(read_airport(self.snapshot, code)?),
            };
            airports.extend(*row);
            rules.extend_from_slice(own_rules);
        }
        let row = |leg: &Leg| LegRow {
            leg: *leg,
            owner: LegOwner::Rotation(rotation),
            claimed: Timestamp::default(),
            rivals: 0,
        };
        let legs: Vec<LegRow> = legs.iter().map(row).collect();
        let assigned: Vec<_> = airplanes.iter().map(|it| (it.registration, rotation)).collect();
        let found = recompute_with(&airports, airplanes, &assigned, &legs, (&rules, &[]));
        let continuity = found.continuity.iter().map(|it| (true, it.leg, it.next_leg));
        let ground_time = found.ground_time.iter().map(|it| (false, it.leg, it.next_leg));
        Ok(continuity.chain(ground_time).collect())
    }
}

fn read_airport(snapshot: &Snapshot, code: AirportCode) -> Result<Airport> {
    let children = snapshot.children(AggregateId::Airport(code))?;
    let rules = children.rows().filter_map(|row| match row {
        ChildRow::Rule(rule) => Some((code, *rule)),
        ChildRow::Period(_) => None,
    });
    Ok((snapshot.airport(code)?, rules.collect()))
}
