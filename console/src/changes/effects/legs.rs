//! Compares the legs that a transaction affects, including those that change aircraft with their rotation.

use std::collections::BTreeMap;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::{Side, WrittenRows};
use rotabase_engine::schedule::LegField;
use serde::{Deserialize, Serialize};

use super::counts::LegCounts;
use super::rotations::{Aircraft, RotationChanges, Rotations, is_same_fleet};
use super::select::{KEYS_MAX, SIDES, by_keys, distinct};
use super::summary::{Departed, Placements};
use crate::error::SqlResult;
use crate::format::{Digest, blank_if_none, minutes};
use crate::sessions::finds;

/// The maximum number of legs in each list of changed legs, and of listed groups of type mismatches.
const LISTED_MAX: usize = 50;

/// The maximum number of changed legs that the board draws.
const DRAWN_MAX: usize = 2_000;

const LEGS: &str = "SELECT id, rotation_id AS rotation, carrier || flight_number::text || suffix AS flight,
        carrier AS flight_parts, flight_number, suffix, day_of_origin AS day, departure_airport AS from, arrival_airport AS to,
        departure_time AS departure, arrival_time AS arrival, aircraft_type, service_type,
        departure_utc_offset AS offsets, arrival_utc_offset, operating_carrier AS others, leg_sequence, itinerary_variation,
        departure_time < now() AS has_departed, is_pinned
    FROM legs WHERE id = ANY ($1::uuid[])";
const _: () = assert!(LegField::ALL.len() == 16, "add the field to LEGS and to Leg::others");

const OF_ROTATIONS: &str = "SELECT id FROM legs WHERE rotation_id = ANY ($1::uuid[])";

/// A leg in one state.
#[derive(Clone, Debug, Deserialize, Serialize)]
struct Leg {
    #[serde(skip_serializing)]
    id: String,
    #[serde(serialize_with = "blank_if_none")]
    rotation: Option<String>,
    flight: String,
    /// The carrier, the flight number and the suffix.
    flight_parts: [String; 3],
    day: String,
    from: String,
    to: String,
    departure: String,
    arrival: String,
    #[serde(serialize_with = "blank_if_none")]
    aircraft_type: Option<String>,
    service_type: String,
    /// The UTC offsets, which follow from the times.
    offsets: [String; 2],
    /// The remaining writable columns.
    #[serde(skip_serializing)]
    others: [Option<String>; 3],
    #[serde(skip_deserializing)]
    aircraft: Vec<Aircraft>,
    has_departed: bool,
    is_pinned: bool,
}

impl Leg {
    fn designator(&self) -> [&str; 3] {
        [&self.flight, &self.day, &self.from]
    }

    /// Returns whether the legs agree in all but their times, rotation and aircraft.
    fn has_attributes_of(&self, other: &Self) -> bool {
        self.designator() == other.designator()
            && self.to == other.to
            && self.aircraft_type == other.aircraft_type
            && self.service_type == other.service_type
            && self.others == other.others
    }

    /// Returns the planned type, and the registration and type of the leg's first aircraft of another type, by the rule of
    /// the view `type_mismatches`.
    fn mismatch(&self) -> Option<[String; 3]> {
        if matches!(self.service_type.as_str(), "U" | "V") {
            return None;
        }

        let planned = self.aircraft_type.as_ref()?;
        self.aircraft.iter().find_map(|aircraft| {
            let actual = aircraft.aircraft_type.as_ref().filter(|it| *it != planned)?;
            Some([planned, &aircraft.registration, actual].map(String::clone))
        })
    }
}

/// The reason why a changed leg would not be flown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Loss {
    Cancelled,
    /// The leg loses its aircraft or its rotation.
    Unassigned,
}

impl Loss {
    fn between(before: Option<&Leg>, after: Option<&Leg>) -> Option<Self> {
        let Some(after) = after else { return Some(Self::Cancelled) };
        let is_opened = after.rotation.is_none() && before.is_some_and(|it| it.rotation.is_some());
        let loses_aircraft =
            after.aircraft.is_empty() && before.is_some_and(|it| !it.aircraft.is_empty());
        (is_opened || loses_aircraft).then_some(Self::Unassigned)
    }
}

/// A leg that differs between the two states.
#[derive(Clone, Debug, Serialize)]
pub(super) struct ChangedLeg {
    id: String,
    before: Option<Leg>,
    after: Option<Leg>,
    loss: Option<Loss>,
}

impl ChangedLeg {
    fn changes_aircraft(&self) -> bool {
        let (Some(before), Some(after)) = (&self.before, &self.after) else { return false };
        let is_flown = !before.aircraft.is_empty() && !after.aircraft.is_empty();
        is_flown && !is_same_fleet(&before.aircraft, &after.aircraft)
    }
}

/// Changed legs in the order of a number of minutes and their id.
type Ranking = BTreeMap<(i64, String), ChangedLeg>;

/// Adds a leg to a ranking that keeps the first `limit`.
fn rank(ranking: &mut Ranking, limit: usize, minutes: i64, leg: &ChangedLeg) {
    if ranking.len() < limit || ranking.last_key_value().is_some_and(|(last, _)| minutes < last.0) {
        ranking.insert((minutes, leg.id.clone()), leg.clone());
    }
    if ranking.len() > limit {
        ranking.pop_last();
    }
}

/// A number of legs that are planned for one type and newly flown by an aircraft of another.
#[derive(Debug, Serialize)]
pub(super) struct TypeMismatch {
    planned_type: String,
    registration: String,
    aircraft_type: String,
    legs: usize,
}

/// The differences between the two states of the affected legs.
#[derive(Default)]
pub(super) struct LegChanges {
    pub(super) counts: LegCounts,
    /// Covers the changed legs before the change, including those that only follow their rotation.
    pub(super) digest: Digest,
    /// The first changed legs by departure. There is one list for each loss and for whether the leg has departed, so
    /// that other changes cannot displace them.
    listed: BTreeMap<(Option<Loss>, bool), Ranking>,
    /// The first legs that move from one aircraft to another.
    pub(super) moved: Ranking,
    /// The rotations that gain or lose legs, or lose their aircraft, by id.
    pub(super) rotations: BTreeMap<String, RotationChanges>,
    pub(super) departed: Departed,
    /// The changed legs nearest to the board's view.
    pub(super) drawn: Ranking,
    /// Whether the change can add or resolve a duplicate flight number.
    pub(super) affects_designators: bool,
    pub(super) placements: Placements,
    /// The number of legs by planned type, registration and aircraft type.
    mismatches: BTreeMap<[String; 3], usize>,
}

impl LegChanges {
    pub(super) async fn read(
        session: &mut Session,
        written: &WrittenRows,
        rotations: &Rotations,
        drawn_around: Option<i64>,
    ) -> SqlResult<Self> {
        let ids = affected_ids(session, written, rotations).await?;
        Self::compare(session, &ids, rotations, drawn_around).await
    }

    /// Counts the changed legs that have departed, without comparing the others.
    pub(super) async fn count_departed(
        session: &mut Session,
        written: &WrittenRows,
        rotations: &Rotations,
    ) -> SqlResult<Departed> {
        const ANY_DEPARTED: &str = "SELECT 1 FROM legs WHERE departure_time < now() LIMIT 1";
        const DEPARTED: &str =
            "SELECT id FROM legs WHERE id = ANY ($1::uuid[]) AND departure_time < now()";
        let affects_legs = !written.legs.is_empty() || !rotations.with_other_aircraft().is_empty();
        if !affects_legs || !finds(session, Side::Before, ANY_DEPARTED, &[]).await? {
            return Ok(Departed::default());
        }
        let ids = affected_ids(session, written, rotations).await?;
        let ids = by_keys(session, Side::Before, DEPARTED, &ids).await?;
        Ok(Self::compare(session, &ids, rotations, None).await?.departed)
    }

    async fn compare(
        session: &mut Session,
        ids: &[String],
        rotations: &Rotations,
        drawn_around: Option<i64>,
    ) -> SqlResult<Self> {
        let mut changes = Self::default();
        for ids in ids.chunks(KEYS_MAX) {
            let mut states: BTreeMap<String, [Option<Leg>; 2]> = BTreeMap::new();
            for (index, side) in SIDES.into_iter().enumerate() {
                for mut leg in by_keys::<Leg>(session, side, LEGS, ids).await? {
                    if let Some(rotation) = &leg.rotation {
                        leg.aircraft = rotations.aircraft(index, rotation).to_vec();
                    }
                    let state = states.entry(leg.id.clone()).or_default();
                    state[index] = Some(leg);
                }
            }
            for (id, [before, after]) in states {
                let loss = Loss::between(before.as_ref(), after.as_ref());
                changes.add(&ChangedLeg { id, before, after, loss }, drawn_around);
            }
        }
        Ok(changes)
    }

    /// Returns the listed legs by departure.
    pub(super) fn listed(&self) -> Vec<ChangedLeg> {
        let all: BTreeMap<_, _> = self.listed.values().flatten().collect();
        all.into_values().cloned().collect()
    }

    /// Returns the first groups of new type mismatches.
    pub(super) fn mismatches(&self) -> Vec<TypeMismatch> {
        let group = |(key, &legs): (&[String; 3], &usize)| {
            let [planned_type, registration, aircraft_type] = key.clone();
            TypeMismatch { planned_type, registration, aircraft_type, legs }
        };
        self.mismatches.iter().take(LISTED_MAX).map(group).collect()
    }

    fn add(&mut self, leg: &ChangedLeg, drawn_around: Option<i64>) {
        self.count_mismatch(leg);
        self.affects_designators |=
            leg.before.as_ref().map(Leg::designator) != leg.after.as_ref().map(Leg::designator);
        let departure = match (&leg.before, &leg.after) {
            (None, None) => return,
            (None, Some(after)) => {
                self.counts.added += 1;
                self.placements.added_ferries +=
                    usize::from(after.service_type == "P" && !after.aircraft.is_empty());
                self.placements.added_unassigned += usize::from(after.aircraft.is_empty());
                self.counts.open += usize::from(after.rotation.is_none());
                &after.departure
            }
            (Some(before), None) => {
                self.counts.cancelled += 1;
                self.placements.removed_ferries += usize::from(before.service_type == "P");
                &before.departure
            }
            (Some(before), Some(after)) => {
                if !self.count_differences(before, after) {
                    return;
                }
                &after.departure
            }
        };
        self.counts.total += 1;
        if let Some(before) = &leg.before {
            self.digest.add(&(before.designator(), &before.to, &before.departure, &before.arrival));
        }
        self.placements.unassigned += usize::from(leg.loss == Some(Loss::Unassigned));
        let has_departed = leg.before.as_ref().is_some_and(|it| it.has_departed);
        if has_departed {
            match leg.loss {
                Some(Loss::Cancelled) => self.departed.cancelled += 1,
                Some(Loss::Unassigned) => self.departed.unassigned += 1,
                None => self.departed.others += 1,
            }
        }
        let departure = minutes(departure);
        rank(self.listed.entry((leg.loss, has_departed)).or_default(), LISTED_MAX, departure, leg);
        self.add_rotations(leg);
        if leg.changes_aircraft() {
            rank(&mut self.moved, LISTED_MAX, departure, leg);
        }
        if let Some(around) = drawn_around {
            rank(&mut self.drawn, DRAWN_MAX, (departure - around).abs(), leg);
        }
    }

    fn add_rotations(&mut self, leg: &ChangedLeg) {
        let [before, after] = [&leg.before, &leg.after].map(|it| it.as_ref()?.rotation.as_ref());
        if let Some(id) = after.filter(|_| before != after) {
            self.rotations.entry(id.clone()).or_default().added += 1;
        }

        let leaves = before != after || leg.loss.is_some() || leg.changes_aircraft();
        let Some(id) = before.filter(|_| leaves) else { return };
        let changes = self.rotations.entry(id.clone()).or_default();
        match leg.loss {
            Some(Loss::Cancelled) => changes.cancelled += 1,
            Some(Loss::Unassigned) => changes.unassigned += 1,
            None if leg.changes_aircraft() => changes.reassigned += 1,
            None => changes.moved += 1,
        }
    }

    /// Counts the kinds of differences between two states of a leg, and returns whether there are any.
    fn count_differences(&mut self, before: &Leg, after: &Leg) -> bool {
        let is_retimed = before.departure != after.departure || before.arrival != after.arrival;
        let is_reassigned = !is_same_fleet(&before.aircraft, &after.aircraft);
        let is_moved = !is_reassigned && before.rotation != after.rotation;
        let is_edited =
            !before.has_attributes_of(after) || (!is_retimed && before.offsets != after.offsets);
        if is_reassigned && !after.aircraft.is_empty() {
            let [from, to] = [before, after].map(|leg| {
                let names = leg.aircraft.iter().map(|it| it.registration.clone());
                names.reduce(|all, name| format!("{all} and {name}"))
            });
            self.placements.aircraft.add(from.as_deref(), to.as_deref(), 1);
        }
        self.placements.moved += usize::from(is_moved && after.rotation.is_some());
        for (shift, is_arrival) in [
            (minutes(&after.departure) - minutes(&before.departure), false),
            (minutes(&after.arrival) - minutes(&before.arrival), true),
        ] {
            // A departure wins a tie, so that the result does not depend on the order of the legs.
            if (shift.abs(), !is_arrival) > (self.counts.shift.abs(), !self.counts.shifts_arrival) {
                (self.counts.shift, self.counts.shifts_arrival) = (shift, is_arrival);
            }
        }
        self.counts.open += usize::from(after.rotation.is_none() && before.rotation.is_some());
        if is_reassigned {
            self.counts.released += usize::from(before.is_pinned && !before.aircraft.is_empty());
        } else {
            self.counts.pinned += usize::from(after.is_pinned && !before.is_pinned);
            self.counts.unpinned += usize::from(before.is_pinned && !after.is_pinned);
        }
        self.counts.retimed += usize::from(is_retimed);
        self.counts.reassigned += usize::from(is_reassigned);
        self.counts.moved += usize::from(is_moved);
        self.counts.edited += usize::from(is_edited);
        is_retimed || is_reassigned || is_moved || is_edited
    }

    fn count_mismatch(&mut self, ChangedLeg { before, after, .. }: &ChangedLeg) {
        if let Some(new) = after.as_ref().and_then(Leg::mismatch)
            && before.as_ref().and_then(Leg::mismatch).as_ref() != Some(&new)
        {
            self.counts.mismatched += 1;
            *self.mismatches.entry(new).or_default() += 1;
        }
    }
}

/// Returns the ids of the written legs, and of the legs whose rotation changes its aircraft.
async fn affected_ids(
    session: &mut Session,
    written: &WrittenRows,
    rotations: &Rotations,
) -> SqlResult<Vec<String>> {
    // A leg that is in such a rotation in only one state is among the written legs.
    let reassigned = rotations.with_other_aircraft();
    let mut ids: Vec<String> = by_keys(session, Side::Before, OF_ROTATIONS, &reassigned).await?;
    ids.extend(written.legs.iter().map(ToString::to_string));
    Ok(distinct(ids))
}
