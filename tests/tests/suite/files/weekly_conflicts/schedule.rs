//! The stored and the filed legs, the planners' random edits, and the guarantees of one import.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;

use super::carrier::{DAY_MINUTES, FLIGHT_MAX, LAST_DAY, Leg, STEADY_FLIGHT, Timetable, below};

/// The columns that an entered leg takes from another one.
const COPIED: &str = "carrier, day_of_origin, departure_airport, arrival_airport, \
                      departure_time, arrival_time, aircraft_type";

/// Legs by their id.
type Legs = BTreeMap<String, Leg>;

/// The comparisons of the fields that an edit can change.
const FIELDS: [fn(&Leg, &Leg) -> bool; 4] = [
    |one, other| one.flight == other.flight,
    |one, other| one.route == other.route,
    |one, other| one.departure == other.departure,
    |one, other| one.aircraft_type == other.aircraft_type,
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    stored: Legs,
    filed: Legs,
}

async fn read_legs(client: &TestClient, id: &str, table: &str) -> Vec<(String, Leg)> {
    let query = format!(
        "SELECT {id}, flight_number, day_of_origin - date '2026-10-31', departure_airport, arrival_airport,
             extract(epoch FROM departure_time - timestamptz '2026-10-31 00:00+01')::int / 60, aircraft_type
         FROM {table}"
    );
    let leg = |row: &String| {
        let cells: Vec<&str> = row.split('|').collect();
        let [flight, day, departure] = [1, 2, 5].map(|at| cells[at].parse().unwrap());
        let [id, from, to, aircraft_type] = [0, 3, 4, 6].map(|at| cells[at].to_owned());
        (id, Leg { flight, day, route: (from, to), departure, aircraft_type })
    };
    client.rows(&query).await.iter().map(leg).collect()
}

/// Returns whether two legs fly one route within 12 hours.
fn are_twins(one: &Leg, other: &Leg) -> bool {
    one.route == other.route && one.departure.abs_diff(other.departure) < DAY_MINUTES / 2
}

impl Schedule {
    pub(super) async fn read(client: &TestClient) -> Self {
        let stored: Legs = read_legs(client, "id", "legs").await.into_iter().collect();
        let mut rows = read_legs(client, "leg_id", "filed_legs").await;

        // Two flights can name one id. It belongs to the one that has the leg, and the other's leg counts as deleted.
        rows.sort_by_key(|(id, leg)| {
            (!stored.get(id).is_some_and(|it| it.is_on_day_of(leg)), leg.clone())
        });
        let mut filed = Legs::new();
        for (id, leg) in rows {
            let key = if filed.contains_key(&id) { format!("{id} of {leg:?}") } else { id };
            filed.insert(key, leg);
        }
        Self { stored, filed }
    }

    /// Returns a statement that edits, deletes or enters a leg, or that ends such a change.
    pub(super) fn random_edit(&self, random: &SplitMix) -> String {
        let mut legs: Vec<_> =
            self.stored.iter().filter(|it| it.1.flight != STEADY_FLIGHT).collect();
        // Ids can be random, and must not influence the choice.
        legs.sort_by_key(|(_, leg)| *leg);
        if legs.is_empty() {
            return String::new();
        }
        let &(id, leg) = random.pick(&legs);
        let update = |set: &str| format!("UPDATE legs SET {set} WHERE id = '{id}' -- {leg:?}");
        let later = |by: &str| {
            format!(
                "departure_time = departure_time + interval '{by}', arrival_time = arrival_time + interval '{by}'"
            )
        };

        let flight = 1 + below(random, FLIGHT_MAX + 3);
        let is_free = |flight, day| legs.iter().all(|it| (it.1.flight, it.1.day) != (flight, day));
        match below(random, 8) {
            _ if !self.filed.contains_key(id) && random.chance(500) => {
                format!("DELETE FROM legs WHERE id = '{id}' -- {leg:?}")
            }
            0 | 1 => format!("DELETE FROM legs WHERE id = '{id}' -- {leg:?}"),
            2 | 3 if is_free(flight, leg.day) => update(&format!("flight_number = {flight}")),
            4 if leg.day < LAST_DAY && is_free(leg.flight, leg.day + 1) => {
                update(&format!("day_of_origin = day_of_origin + 1, {}", later("24 hours")))
            }
            5 if is_free(flight, leg.day) => format!(
                "INSERT INTO legs (flight_number, {COPIED}) \
                 SELECT {flight}, {COPIED} FROM legs WHERE id = '{id}' -- {leg:?}"
            ),
            6 => update("aircraft_type = '319'"),
            _ => update(&later("25 minutes")),
        }
    }

    /// Checks that the file is filed, under either answer.
    pub(super) fn check_filing(&self, timetable: &Timetable) {
        let [filed, stated]: [BTreeSet<Leg>; 2] =
            [self.filed.values().cloned().collect(), timetable.legs().into_iter().collect()];
        let differences: Vec<_> = filed.symmetric_difference(&stated).collect();
        assert!(differences.is_empty(), "the filing differs from the file: {differences:?}");
    }

    /// Checks that the legs without an edit or a conflict follow the file.
    pub(super) fn check_file_applies(&self, before: &Self, answered: &BTreeSet<u32>) {
        for (id, old) in before.filed.iter().filter(|it| before.stored.get(it.0) == Some(it.1)) {
            if !answered.contains(&old.flight) {
                // The flight that a leg has left still names its id after the leg is cancelled.
                let filed = self.filed.get(id).filter(|it| it.flight == old.flight);
                assert_eq!(self.stored.get(id), filed, "the former {old:?}");
            }
        }

        let edited = before.filed.iter().filter(|it| before.stored.get(it.0) != Some(it.1));
        let edited: BTreeSet<u32> = edited.map(|(_, leg)| leg.flight).collect();
        for (id, leg) in &self.filed {
            let may_be_absent = edited.contains(&leg.flight) || answered.contains(&leg.flight);
            assert!(self.stored.contains_key(id) || may_be_absent, "{leg:?} is not loaded");
        }
    }

    /// Checks that no new leg flies beside a stored one of its flight, or one that a planner has renumbered from it.
    pub(super) fn check_no_doubles(&self, before: &Self, answered: &BTreeSet<u32>) {
        let added = self.stored.iter().filter(|(id, _)| !before.stored.contains_key(*id));
        for (_, new) in added.filter(|(_, leg)| !answered.contains(&leg.flight)) {
            for (id, other) in self.stored.iter().filter(|it| before.stored.contains_key(it.0)) {
                let former = before.filed.get(id).unwrap_or(other);
                let is_doubled = [other, former].iter().any(|it| it.flight == new.flight)
                    && are_twins(new, other)
                    && !answered.contains(&other.flight)
                    // The file itself can have both.
                    && self.filed.get(id).is_none_or(|it| !it.is_on_day_of(other));
                assert!(!is_doubled, "{new:?} doubles {other:?}");
            }
        }
    }

    /// Checks that each edit, deletion and entered leg survives, unless `overruled_edits()` has `listed` its id.
    pub(super) fn check_edits_survive(
        &self,
        before: &Self,
        listed: &[String],
        answered: &BTreeSet<u32>,
    ) {
        for (id, edited) in before.stored.iter().filter(|(id, _)| !listed.contains(id)) {
            let (filed, now) = (before.filed.get(id), self.stored.get(id));
            for is_equal in FIELDS {
                let is_edited = filed.is_none_or(|filed| !is_equal(filed, edited));
                let is_kept = now.is_some_and(|now| is_equal(now, edited));
                assert!(!is_edited || is_kept, "{edited:?}, filed as {filed:?}, is now {now:?}");
            }
        }

        let deleted = before.filed.iter().filter(|(id, _)| !before.stored.contains_key(*id));
        for (_, deleted) in deleted.filter(|it| !listed.contains(it.0)) {
            let mut added = self.stored.iter().filter(|(id, _)| !before.stored.contains_key(*id));
            let restored = added.find(|(id, new)| {
                new.flight == deleted.flight
                    && are_twins(new, deleted)
                    && !listed.contains(id)
                    && !answered.contains(&new.flight)
            });
            assert_eq!(restored, None, "{deleted:?} was deleted");
        }
    }
}
