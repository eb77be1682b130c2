//! Counts, filters and sorts violations for the Violations page. It reads the keys of all violations, and the details
//! of only the displayed ones.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::address::Address;
use super::{array, read, values};
use crate::error::Result;
use crate::logins::AuthenticatedRequest;

/// The maximum number of violations that the page reads.
const FINDINGS_MAX: usize = 20_000;

/// The kinds of violations: the SQL name, the symbol on the board and the display name.
pub(super) const KINDS: [(&str, &str, &str); 4] = [
    ("ground_time", "▲", "Ground time"),
    ("continuity", "≠", "Continuity"),
    ("designator", "=", "Designator"),
    ("airplane", "‖", "Overlap"),
];

/// The time filters: the URL value, the display name and the range of days until the leg departs.
pub(super) const TIMES: [(&str, &str, std::ops::Range<i64>); 5] = [
    ("3", "Next 3 days", 0..3),
    ("7", "Next 7 days", 0..7),
    ("30", "Next 30 days", 0..30),
    ("later", "Later", 30..i64::MAX),
    ("past", "Past", i64::MIN..0),
];

/// The query parameters that filter the violations.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    pub(super) kind: String,
    pub(super) airport: String,
    pub(super) airplane: String,
    /// A rotation id.
    pub(super) rotation: String,
    pub(super) time: String,
    /// A substring of an airport code, a registration or a rotation name.
    pub(super) find: String,
    /// The page number, starting at 0.
    pub(super) page: usize,
}

impl Filter {
    /// Returns the URL of the first page with this filter.
    pub(super) fn address(&self) -> Address {
        let Self { kind, airport, airplane, rotation, time, find, page: _ } = self;
        Address::new(
            "/violations",
            [
                ("kind", kind.as_str()),
                ("airport", airport),
                ("airplane", airplane),
                ("rotation", rotation),
                ("time", time),
                ("find", find),
            ],
        )
    }

    /// Returns whether a violation matches the filter, ignoring the criterion named by `but`.
    fn takes(&self, finding: &ViolationKey, but: &str) -> bool {
        let days = || TIMES.iter().find(|(name, _, _)| *name == self.time);
        let is =
            |name: &str, wanted: &str, has: &str| name == but || wanted.is_empty() || wanted == has;
        is("kind", &self.kind, &finding.kind)
            && is("airport", &self.airport, &finding.airport)
            && is("airplane", &self.airplane, &finding.registration)
            && is("rotation", &self.rotation, &finding.rotation)
            && (but == "time" || days().is_none_or(|(_, _, days)| days.contains(&finding.days)))
            && (self.find.is_empty() || finding.has(&self.find.trim().to_uppercase()))
    }
}

/// A violation's key and the attributes by which it can be filtered.
#[derive(Clone, Debug, Default)]
pub(super) struct ViolationKey {
    pub(super) kind: String,
    pub(super) rotation: String,
    pub(super) leg: String,
    pub(super) other: String,
    pub(super) registration: String,
    pub(super) rotation_name: String,
    /// The airport at which the violation occurs.
    pub(super) airport: String,
    /// The leg's departure time, as text that sorts chronologically.
    pub(super) departure: String,
    /// The number of days from now to the departure, negative for the past.
    days: i64,
}

impl ViolationKey {
    fn has(&self, part: &str) -> bool {
        [&self.airport, &self.registration, &self.rotation_name]
            .iter()
            .any(|it| it.to_uppercase().contains(part))
    }
}

/// Reads the violations: upcoming ones first, then past ones, each sorted by distance from now.
pub(super) async fn all(visit: &AuthenticatedRequest) -> Result<Vec<ViolationKey>> {
    const VIOLATIONS: &str = "SELECT kind, rotation_id, leg_id, other_leg_id, registration FROM schedule_violations LIMIT $1";
    // Looking up legs and rotations by an array of ids is faster than a join.
    const LEGS: &str = "SELECT id, departure_airport, arrival_airport, departure_time,
            floor(extract(epoch FROM departure_time - now()) / 86400)::int8
        FROM legs WHERE id = ANY (ARRAY(SELECT leg_id FROM schedule_violations LIMIT $1))";
    const ROTATIONS: &str = "SELECT id, name FROM rotations
        WHERE id = ANY (ARRAY(SELECT DISTINCT rotation_id FROM schedule_violations WHERE rotation_id IS NOT NULL))";
    let limit = vec![Some(FINDINGS_MAX.to_string())];
    let [violations, legs, rotations] =
        read(visit, [(VIOLATIONS, limit.clone()), (LEGS, limit), (ROTATIONS, Vec::new())]).await?;
    let legs: BTreeMap<String, [String; 4]> =
        legs.into_iter().map(values).map(|[id, rest @ ..]: [_; 5]| (id, rest)).collect();
    let names: BTreeMap<String, String> =
        rotations.into_iter().map(values).map(|[id, name]| (id, name)).collect();
    let finding = |[kind, rotation, leg, other, registration]: [String; 5]| {
        let [from, to, departure, days] = legs.get(&leg).cloned().unwrap_or_default();
        let is_at_end = matches!(kind.as_str(), "ground_time" | "continuity");
        ViolationKey {
            airport: if is_at_end { to } else { from },
            rotation_name: names.get(&rotation).cloned().unwrap_or_default(),
            days: days.parse().unwrap_or_default(),
            kind,
            rotation,
            leg,
            other,
            registration,
            departure,
        }
    };
    let mut findings: Vec<ViolationKey> = violations.into_iter().map(values).map(finding).collect();
    findings.sort_by(|one, other| {
        let is_past = |it: &ViolationKey| it.days < 0;
        let by_time = one.departure.cmp(&other.departure);
        let by_time = if is_past(one) { by_time.reverse() } else { by_time };
        is_past(one).cmp(&is_past(other)).then(by_time)
    });
    Ok(findings)
}

/// A facet: the number of violations for each value of one criterion, with the other criteria applied.
pub(super) struct Group {
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    /// Each value with its label and count, most frequent first.
    pub(super) values: Vec<(String, String, usize)>,
}

/// Extracts a facet's value and label from a violation.
type Value = fn(&ViolationKey) -> (&str, &str);

/// Counts violations by airport, airplane and rotation.
pub(super) fn groups(findings: &[ViolationKey], filter: &Filter) -> Vec<Group> {
    let all: [(&str, &str, Value); 3] = [
        ("airport", "Airports", |it| (&it.airport, &it.airport)),
        ("airplane", "Aircraft", |it| (&it.registration, &it.registration)),
        ("rotation", "Rotations", |it| (&it.rotation, &it.rotation_name)),
    ];
    all.into_iter()
        .map(|(name, title, value)| {
            let mut counts: BTreeMap<(&str, &str), usize> = BTreeMap::new();
            for finding in findings.iter().filter(|it| filter.takes(it, name)) {
                *counts.entry(value(finding)).or_default() += 1;
            }
            let mut values: Vec<_> = counts
                .into_iter()
                .filter(|((value, _), _)| !value.is_empty())
                .map(|((value, shown), count)| (value.to_owned(), shown.to_owned(), count))
                .collect();
            values.sort_by_key(|(_, _, count)| std::cmp::Reverse(*count));
            Group { name, title, values }
        })
        .collect()
}

/// Returns how many violations would match if the `kind` or `time` criterion were set to `value`.
pub(super) fn count(
    findings: &[ViolationKey],
    filter: &Filter,
    name: &'static str,
    value: &str,
) -> usize {
    let mut wanted = filter.clone();
    match name {
        "kind" => value.clone_into(&mut wanted.kind),
        _ => value.clone_into(&mut wanted.time),
    }
    findings.iter().filter(|it| wanted.takes(it, "")).count()
}

/// Returns the violations that match the filter.
pub(super) fn wanted<'f>(findings: &'f [ViolationKey], filter: &Filter) -> Vec<&'f ViolationKey> {
    findings.iter().filter(|it| filter.takes(it, "")).collect()
}

/// The details of a displayed violation.
#[derive(Clone, Debug, Default)]
pub(super) struct Details {
    pub(super) leg: Leg,
    pub(super) other: Leg,
    /// The actual and required ground times in minutes, and whether the airport or the airplane sets the requirement.
    pub(super) ground: Option<[String; 3]>,
}

/// A leg's flight and airports, for display.
#[derive(Clone, Debug, Default)]
pub(super) struct Leg {
    pub(super) designator: String,
    pub(super) from: String,
    pub(super) to: String,
}

/// Reads the details of the displayed violations.
pub(super) async fn details(
    visit: &AuthenticatedRequest,
    findings: &[&ViolationKey],
) -> Result<Vec<Details>> {
    const LEGS: &str =
        "SELECT id, carrier || flight_number || suffix, departure_airport, arrival_airport
        FROM legs WHERE id = ANY ($1::uuid[])";
    const GROUND: &str = "SELECT leg_id, extract(epoch FROM ground_time)::int8 / 60, extract(epoch FROM required)::int8 / 60,
        required_by FROM ground_time_violations WHERE rotation_id = ANY ($1::uuid[])";
    let legs = array(findings.iter().flat_map(|it| [it.leg.as_str(), it.other.as_str()]));
    let short = findings.iter().filter(|it| it.kind == "ground_time");
    let short = array(short.map(|it| it.rotation.as_str()));
    let [legs, ground] = read(visit, [(LEGS, vec![legs]), (GROUND, vec![short])]).await?;
    let leg = |[id, designator, from, to]: [String; 4]| (id, Leg { designator, from, to });
    let legs: BTreeMap<String, Leg> = legs.into_iter().map(values).map(leg).collect();
    let ground: BTreeMap<String, [String; 3]> =
        ground.into_iter().map(values).map(|[id, rest @ ..]: [_; 4]| (id, rest)).collect();
    let details = |finding: &&ViolationKey| Details {
        leg: legs.get(&finding.leg).cloned().unwrap_or_default(),
        other: legs.get(&finding.other).cloned().unwrap_or_default(),
        ground: ground.get(&finding.leg).filter(|_| finding.kind == "ground_time").cloned(),
    };
    Ok(findings.iter().map(details).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(kind: &str, airport: &str, days: i64) -> ViolationKey {
        let rotation_name = format!("{airport} 1");
        ViolationKey {
            kind: kind.to_owned(),
            airport: airport.to_owned(),
            rotation_name,
            days,
            ..ViolationKey::default()
        }
    }

    #[test]
    fn facet_counts_ignore_their_own_criterion() {
        let all = [
            finding("continuity", "FRA", 1),
            finding("continuity", "DEL", 40),
            finding("designator", "FRA", -1),
        ];
        let filter =
            Filter { kind: "continuity".into(), airport: "DEL".into(), ..Filter::default() };
        assert_eq!(wanted(&all, &filter).len(), 1);
        let groups = groups(&all, &filter);
        let airports: Vec<_> =
            groups[0].values.iter().map(|(value, _, count)| (value.as_str(), *count)).collect();
        assert_eq!(airports, [("DEL", 1), ("FRA", 1)]);
        assert_eq!(count(&all, &filter, "time", "7"), 0);
        assert_eq!(count(&all, &filter, "time", "later"), 1);
    }

    #[test]
    fn search_matches_substrings_ignoring_case() {
        let all = [finding("continuity", "FRA", 1), finding("continuity", "DEL", 1)];
        let filter = Filter { find: "fra 1".into(), ..Filter::default() };
        assert_eq!(wanted(&all, &filter).len(), 1);
    }
}
