//! Checks `affected_edits()` against the import's notice, and against the legs and filings around the import.

use std::collections::BTreeSet;

use super::database::{Legs, Report};
use super::laws::Airline;
use super::timetable::Leg;

/// The state before an import.
pub(super) struct Baseline {
    change: String,
    legs: Legs,
    filed: Vec<(String, Leg)>,
}

impl Airline {
    /// Imports a file, checks its list of edits, and returns the number of overruled ones.
    pub(super) async fn load_and_check(&mut self, file: &str, options: &str) -> usize {
        let before = self.baseline().await;
        let report = self.database.import(file, options).await;
        self.check_affected_edits(&before, &report).await;
        report.overruled
    }

    pub(super) async fn baseline(&self) -> Baseline {
        let database = &self.database;
        let change = database.last_change().await;
        Baseline { change, legs: database.legs().await, filed: database.filed().await }
    }

    /// The second part of law 4, for the import that has just returned `report`.
    pub(super) async fn check_affected_edits(&mut self, before: &Baseline, report: &Report) {
        let change = self.database.last_change().await;
        let query = format!(
            "SELECT outcome, leg_id, coalesce(filed ->> 'id', '') FROM affected_edits('{change}')"
        );
        let rows = if change == before.change {
            Vec::new()
        } else {
            self.database.client.rows(&query).await
        };
        let rows: Vec<Vec<&str>> = rows.iter().map(|row| row.split('|').collect()).collect();
        let (overruled, surviving): (Vec<_>, Vec<_>) =
            rows.iter().partition(|it| it[0] == "overruled");
        if (rows.len(), overruled.len()) != (report.affected, report.overruled) {
            self.violate("law 4: the notice counts the affected edits", &(report, &rows));
        }

        let overruled: BTreeSet<&str> = overruled.iter().flat_map(|it| [it[1], it[2]]).collect();
        let filed = self.database.filed().await;
        let mut expected = Vec::new();
        for (id, old) in before.filed.iter().filter(|(id, _)| !overruled.contains(id.as_str())) {
            let is_edited = before.legs.get(id).is_none_or(|it| !is_alike(it, old));
            if is_edited && !filed.iter().any(|(own, new)| own == id && is_alike(new, old)) {
                expected.push(id.as_str());
            }
        }

        let mut listed: Vec<&str> = surviving.iter().map(|it| it[1]).collect();
        expected.sort_unstable();
        listed.sort_unstable();
        self.require_same("law 4: an edit with other filed values is listed", &expected, &listed);
    }
}

/// Returns whether two legs differ at most in their leg sequence and itinerary variation.
fn is_alike(one: &Leg, other: &Leg) -> bool {
    Leg { sequence: other.sequence, variation: other.variation, ..one.clone() } == *other
}
