//! A model of the carrier's changes that legs miss while they have another number or day.

use std::collections::BTreeMap;

use super::database::Legs;
use super::timetable::Leg;

/// For each group of values that a merge compares together, returns the first leg with the values of the second.
const UNITS: [fn(Leg, Leg) -> Leg; 4] = [
    |leg, it| Leg { airports: it.airports, times: it.times, offsets: it.offsets, ..leg },
    |leg, it| Leg { sequence: it.sequence, ..leg },
    |leg, it| Leg { variation: it.variation, ..leg },
    |leg, it| Leg { aircraft_type: it.aircraft_type, ..leg },
];

/// Maps a leg's id and the number and day that it has left to its filed values, and to the legs that took its place.
#[derive(Default)]
pub(super) struct Absences(BTreeMap<(String, i64, i64), Vec<Leg>>);

fn has_designator_of(leg: &Leg, other: &Leg) -> bool {
    leg.has_day_of(other) && leg.airports[0] == other.airports[0]
}

impl Absences {
    /// Records the legs that have another number or day than the `filed` one, before an import.
    pub(super) fn note(&mut self, legs: &Legs, filed: &[(String, Leg)]) {
        for (id, filed) in filed {
            if legs.get(id).is_some_and(|it| !it.has_day_of(filed)) {
                let successors = legs.values().filter(|it| has_designator_of(it, filed));
                let known = || successors.chain([filed]).cloned().collect();
                self.0.entry((id.clone(), filed.number, filed.day)).or_insert_with(known);
            }
        }
    }

    /// Returns a leg with the `filed` values that the carrier has changed during its absence.
    pub(super) fn with_missed_changes(&self, id: &str, leg: &Leg, filed: &[(String, Leg)]) -> Leg {
        let own = filed.iter().find(|it| it.0 == id && it.1.has_day_of(leg));
        let filed = own.or_else(|| filed.iter().find(|it| has_designator_of(&it.1, leg)));
        let known = self.0.get(&(id.to_owned(), leg.number, leg.day));
        let Some(((_, filed), known)) = filed.zip(known) else { return leg.clone() };

        let mut leg = leg.clone();
        for copied in UNITS {
            if known.iter().all(|it| copied(it.clone(), filed.clone()) != *it) {
                leg = copied(leg, filed.clone());
            }
        }
        leg
    }
}
